package kafkago_test

import (
	"testing"
	"time"

	"github.com/segmentio/kafka-go"

	. "tidemill/conformance/fixture"
)

// Conn sends the last record's timestamp as the batch's maxTimestamp, even if an earlier record is newer.
// The broker must derive the value from the records.

func writeBatchAt(t *testing.T, conn *kafka.Conn, codec kafka.Compression, timestamps ...time.Time) {
	t.Helper()
	batch := messages(Values(len(timestamps))...)
	for i := range batch {
		batch[i].Time = timestamps[i]
	}
	_, err := conn.WriteCompressedMessages(codec.Codec(), batch...)
	Check(t, err)
}

func TestOffsetForTimestamp(t *testing.T)           { offsetForTimestamp(t, 0) }
func TestOffsetForTimestampCompressed(t *testing.T) { offsetForTimestamp(t, kafka.Gzip) }

func offsetForTimestamp(t *testing.T, codec kafka.Compression) {
	conn, start := dial(t, Topic(t, 1)), Now().Add(-time.Hour)
	writeBatchAt(t, conn, codec, start, start.Add(time.Minute), start.Add(time.Second))
	for after, want := range map[time.Duration]int64{0: 0, 30 * time.Second: 1, time.Minute: 1, 2 * time.Minute: -1} {
		offset, err := conn.ReadOffset(start.Add(after))
		Check(t, err)
		Equal(t, "offset at start + "+after.String(), offset, want)
	}
}

func TestRetentionKeepsFreshRecords(t *testing.T) {
	topic := Topic(t, 1)
	conn := dial(t, topic)
	writeBatchAt(t, conn, 0, Now(), Now().Add(-8*24*time.Hour))
	AwaitRetentionCheck(t)
	first, last, err := conn.ReadOffsets()
	Check(t, err)
	Equal(t, "log start and end offsets", []int64{first, last}, []int64{0, 2})
	Equal(t, "fresh value", string(fetch(t, newReader(t, topic, "")).Value), Values(1)[0])
}

func TestRetentionDeletesOldRecords(t *testing.T) {
	topic := Topic(t, 1)
	writeBatchAt(t, dial(t, topic), 0, Now().Add(-8*24*time.Hour), Now().Add(-9*24*time.Hour))
	AwaitLogStartOffset(t, topic, 2)
}
