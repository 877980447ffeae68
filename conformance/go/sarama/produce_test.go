package sarama_test

import (
	"testing"
	"time"

	"github.com/IBM/sarama"

	. "tidemill/conformance/fixture"
)

func TestCodecNone(t *testing.T)   { roundTrip(t, sarama.CompressionNone, sarama.V0_11_0_0) }
func TestCodecGzip(t *testing.T)   { roundTrip(t, sarama.CompressionGZIP, sarama.V0_11_0_0) }
func TestCodecSnappy(t *testing.T) { roundTrip(t, sarama.CompressionSnappy, sarama.V0_11_0_0) }
func TestCodecLz4(t *testing.T)    { roundTrip(t, sarama.CompressionLZ4, sarama.V0_11_0_0) }
func TestCodecZstd(t *testing.T)   { roundTrip(t, sarama.CompressionZSTD, sarama.V2_1_0_0) }

func roundTrip(t *testing.T, codec sarama.CompressionCodec, oldest sarama.KafkaVersion) {
	forVersions(t, oldest, func(t *testing.T, config *sarama.Config) {
		config.Producer.Compression = codec
		config.Producer.Flush.Frequency = 20 * time.Millisecond
		config.Net.MaxOpenRequests = 1
		topic, values, start := Topic(t, 1), Values(200), Now().Add(-time.Minute)
		sent := messages(topic, 0, values...)
		for i, message := range sent {
			message.Timestamp = start.Add(time.Duration(i) * time.Millisecond)
		}
		Check(t, newProducer(t, config).SendMessages(sent))
		for i, record := range consume(t, config, topic, len(values)) {
			Equal(t, "acknowledged offset", sent[i].Offset, int64(i))
			Equal(t, "offset", record.Offset, int64(i))
			Equal(t, "value", string(record.Value), values[i])
			Equal(t, "timestamp", record.Timestamp.UnixMilli(), start.UnixMilli()+int64(i))
		}
	})
}

func TestHeadersKeysAndTombstones(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		topic := Topic(t, 1)
		headers := []sarama.RecordHeader{
			{Key: []byte("repeated"), Value: []byte("first")},
			{Key: []byte("repeated"), Value: []byte{0, 255}},
			{Key: []byte("empty"), Value: []byte{}},
			{Key: []byte("null")},
		}
		Check(t, newProducer(t, config).SendMessages([]*sarama.ProducerMessage{
			{Topic: topic, Key: sarama.StringEncoder("key"), Headers: headers},
			{Topic: topic, Value: sarama.ByteEncoder{}},
		}))
		records := consume(t, config, topic, 2)
		var received []sarama.RecordHeader
		for _, header := range records[0].Headers {
			received = append(received, *header)
		}
		Equal(t, "headers", received, headers)
		Equal(t, "key and null value", [][]byte{records[0].Key, records[0].Value}, [][]byte{[]byte("key"), nil})
		Equal(t, "null key and empty value", [][]byte{records[1].Key, records[1].Value}, [][]byte{nil, {}})
	})
}

func TestOversizedRecordIsRejected(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		topic := Topic(t, 1, "max.message.bytes=100")
		_, _, err := newProducer(t, config).SendMessage(messages(topic, 0, Values(1)...)[0])
		ErrorIs(t, err, sarama.ErrMessageSizeTooLarge)
	})
}

func TestIdempotentProducer(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		config.Producer.Idempotent = true
		config.Producer.Flush.MaxMessages = 20
		config.Net.MaxOpenRequests = 1
		topic, values := Topic(t, 1), Values(200)
		Check(t, newProducer(t, config).SendMessages(messages(topic, 0, values...)))
		Equal(t, "values", valuesOf(consume(t, config, topic, len(values))), values)
		Equal(t, "log end offset", offsetAt(t, newClient(t, config), topic, sarama.OffsetNewest), int64(len(values)))
	})
}

func TestRetriedBatchIsDeduplicated(t *testing.T) {
	forVersions(t, sarama.MaxVersion, func(t *testing.T, config *sarama.Config) {
		topic, client := Topic(t, 1), newClient(t, config)
		var id *sarama.InitProducerIDResponse
		Eventually(t, "error of InitProducerId", func() sarama.KError {
			var err error
			id, err = client.InitProducerID()
			Check(t, err)
			return id.Err
		}, sarama.ErrNoError)
		send := func(sequence int32) *sarama.ProduceResponseBlock {
			return produceBatch(t, client, topic, &sarama.RecordBatch{
				Version: 2, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, FirstSequence: sequence,
				FirstTimestamp: Now(), Records: []*sarama.Record{{Value: []byte("value")}},
			})
		}
		for _, sequence := range []int32{0, 1, 1, 0} {
			response := send(sequence)
			Equal(t, "error", response.Err, sarama.ErrNoError)
			Equal(t, "offset", response.Offset, int64(sequence))
		}
		Equal(t, "error after a sequence gap", send(5).Err, sarama.ErrOutOfOrderSequenceNumber)
		Equal(t, "log end offset", offsetAt(t, client, topic, sarama.OffsetNewest), 2)
	})
}
