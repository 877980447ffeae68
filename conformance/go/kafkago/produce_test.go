// Package kafkago_test covers both protocol implementations of kafka-go: Conn (used by Reader) and Client (used by Writer).
package kafkago_test

import (
	"context"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"

	. "tidemill/conformance/fixture"
)

func messages(values ...string) []kafka.Message {
	var result []kafka.Message
	for _, value := range values {
		result = append(result, kafka.Message{Value: []byte(value)})
	}
	return result
}

func write(t *testing.T, topic string, codec kafka.Compression, records ...kafka.Message) {
	t.Helper()
	client := Client(t)
	writer := kafka.Writer{
		Addr: client.Addr, Transport: client.Transport, Topic: topic,
		Compression: codec, RequiredAcks: kafka.RequireAll, BatchTimeout: 20 * time.Millisecond,
	}
	Check(t, writer.WriteMessages(t.Context(), records...))
	Check(t, writer.Close())
}

func dial(t *testing.T, topic string) *kafka.Conn {
	t.Helper()
	conn, err := kafka.DialLeader(t.Context(), "tcp", Address(t), topic, 0)
	Check(t, err)
	t.Cleanup(func() { conn.Close() })
	Check(t, conn.SetDeadline(time.Now().Add(2*Timeout)))
	return conn
}

// newReader returns a member of the group, or a reader of partition 0 if group is empty.
func newReader(t *testing.T, topic, group string) *kafka.Reader {
	t.Helper()
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{Address(t)}, Topic: topic, GroupID: group,
		MaxWait: 500 * time.Millisecond, HeartbeatInterval: 200 * time.Millisecond, JoinGroupBackoff: 200 * time.Millisecond,
	})
	t.Cleanup(func() { reader.Close() })
	return reader
}

func fetch(t *testing.T, reader *kafka.Reader) kafka.Message {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	record, err := reader.FetchMessage(ctx)
	Check(t, err)
	return record
}

func TestCodecNone(t *testing.T)   { roundTrip(t, 0) }
func TestCodecGzip(t *testing.T)   { roundTrip(t, kafka.Gzip) }
func TestCodecSnappy(t *testing.T) { roundTrip(t, kafka.Snappy) }
func TestCodecLz4(t *testing.T)    { roundTrip(t, kafka.Lz4) }
func TestCodecZstd(t *testing.T)   { roundTrip(t, kafka.Zstd) }

func roundTrip(t *testing.T, codec kafka.Compression) {
	topic, values := Topic(t, 1), Values(400)
	write(t, topic, codec, messages(values[:200]...)...)
	_, err := dial(t, topic).WriteCompressedMessages(codec.Codec(), messages(values[200:]...)...)
	Check(t, err)
	reader := newReader(t, topic, "")
	for i, value := range values {
		record := fetch(t, reader)
		Equal(t, "offset", record.Offset, int64(i))
		Equal(t, "value", string(record.Value), value)
	}
}

func TestHeadersKeysAndTimestamps(t *testing.T) {
	topic := Topic(t, 1)
	sent := kafka.Message{Key: []byte("key"), Value: []byte("value"), Time: Now().Add(-time.Minute), Headers: []kafka.Header{
		{Key: "repeated", Value: []byte("first")},
		{Key: "repeated", Value: []byte{0, 255}},
	}}
	write(t, topic, 0, sent)
	_, err := dial(t, topic).WriteMessages(sent)
	Check(t, err)
	reader := newReader(t, topic, "")
	for range 2 {
		record := fetch(t, reader)
		Equal(t, "key", record.Key, sent.Key)
		Equal(t, "headers", record.Headers, sent.Headers)
		Equal(t, "timestamp", record.Time.UnixMilli(), sent.Time.UnixMilli())
	}
}
