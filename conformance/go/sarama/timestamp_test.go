package sarama_test

import (
	"testing"
	"time"

	"github.com/IBM/sarama"

	. "tidemill/conformance/fixture"
)

// sarama before 1.45.1 sends -1 as a batch's maxTimestamp. The broker must derive the value from the records.

func produceAt(t *testing.T, config *sarama.Config, topic string, timestamps ...time.Time) {
	t.Helper()
	config.Producer.Flush.Messages = len(timestamps)
	config.Producer.Flush.Frequency = time.Second
	sent := messages(topic, 0, Values(len(timestamps))...)
	for i, message := range sent {
		message.Timestamp = timestamps[i]
	}
	Check(t, newProducer(t, config).SendMessages(sent))
}

func TestOffsetForTimestamp(t *testing.T)           { offsetForTimestamp(t, sarama.CompressionNone) }
func TestOffsetForTimestampCompressed(t *testing.T) { offsetForTimestamp(t, sarama.CompressionGZIP) }

func offsetForTimestamp(t *testing.T, codec sarama.CompressionCodec) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		config.Producer.Compression = codec
		topic, start := Topic(t, 1), Now().Add(-time.Hour)
		produceAt(t, config, topic, start, start.Add(time.Minute), start.Add(time.Second))
		client := newClient(t, config)
		for after, want := range map[time.Duration]int64{0: 0, 30 * time.Second: 1, time.Minute: 1, 2 * time.Minute: -1} {
			Equal(t, "offset at start + "+after.String(), offsetAt(t, client, topic, start.Add(after).UnixMilli()), want)
		}
	})
}

func TestRetentionKeepsFreshRecords(t *testing.T) {
	forVersions(t, sarama.MaxVersion, func(t *testing.T, config *sarama.Config) {
		// The limit is set last, so that the old record cannot expire before the fresh one joins its segment.
		topic := Topic(t, 1, "retention.ms=-1")
		Append(t, topic, Now().Add(-2*time.Hour))
		produceAt(t, config, topic, Now())
		SetConfig(t, topic, "retention.ms", "3600000")
		AwaitRetentionCheck(t)
		Equal(t, "log start offset", offsetAt(t, newClient(t, config), topic, sarama.OffsetOldest), 0)
		Equal(t, "fresh value", valuesOf(consume(t, config, topic, 2))[1], Values(1)[0])
	})
}

func TestRetentionDeletesOldRecords(t *testing.T) {
	forVersions(t, sarama.MaxVersion, func(t *testing.T, config *sarama.Config) {
		topic := Topic(t, 1, "retention.ms=3600000")
		produceAt(t, config, topic, Now().Add(-3*time.Hour), Now().Add(-2*time.Hour))
		AwaitLogStartOffset(t, topic, 2)
	})
}

// A segment without timestamps expires by the modification time of its file.
func TestRetentionOfRecordsWithoutTimestamps(t *testing.T) {
	forVersions(t, sarama.MaxVersion, func(t *testing.T, config *sarama.Config) {
		topic, client := Topic(t, 1, "retention.ms=3600000"), newClient(t, config)
		response := produceBatch(t, client, topic, &sarama.RecordBatch{
			Version: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, Records: []*sarama.Record{{Value: []byte("value")}},
		})
		Equal(t, "error", response.Err, sarama.ErrNoError)
		AwaitRetentionCheck(t)
		Equal(t, "log start offset", offsetAt(t, client, topic, sarama.OffsetOldest), 0)
		SetConfig(t, topic, "retention.ms", "1000")
		AwaitLogStartOffset(t, topic, 1)
	})
}
