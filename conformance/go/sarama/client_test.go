// Package sarama_test runs with both pinned releases of sarama: go.mod and sarama-1.43.mod.
package sarama_test

import (
	"slices"
	"testing"
	"time"

	"github.com/IBM/sarama"

	. "tidemill/conformance/fixture"
)

// sarama chooses its request versions from Config.Version. 0.11 is the first with record batches.
var versions = slices.Compact([]sarama.KafkaVersion{
	sarama.V0_11_0_0, sarama.V1_0_0_0, sarama.V2_1_0_0, sarama.V2_4_0_0, sarama.V2_8_0_0, sarama.V3_6_0_0, sarama.MaxVersion,
})

// forVersions runs test as a subtest for each Config.Version from oldest on.
func forVersions(t *testing.T, oldest sarama.KafkaVersion, test func(*testing.T, *sarama.Config)) {
	for _, version := range versions {
		if !version.IsAtLeast(oldest) {
			continue
		}
		t.Run(version.String(), func(t *testing.T) {
			t.Parallel()
			config := sarama.NewConfig()
			config.Version = version
			config.Metadata.AllowAutoTopicCreation = false
			config.Metadata.Retry.Max = 20
			config.Producer.RequiredAcks = sarama.WaitForAll
			config.Producer.Return.Successes = true
			config.Producer.Partitioner = sarama.NewManualPartitioner
			config.Consumer.Return.Errors = true
			config.Consumer.MaxWaitTime = 100 * time.Millisecond
			config.Consumer.Offsets.Initial = sarama.OffsetOldest
			config.Consumer.Offsets.AutoCommit.Enable = false
			config.Consumer.Group.Heartbeat.Interval = 200 * time.Millisecond
			test(t, config)
		})
	}
}

func newClient(t *testing.T, config *sarama.Config) sarama.Client {
	t.Helper()
	client, err := sarama.NewClient([]string{Address(t)}, config)
	Check(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

func newProducer(t *testing.T, config *sarama.Config) sarama.SyncProducer {
	t.Helper()
	producer, err := sarama.NewSyncProducerFromClient(newClient(t, config))
	Check(t, err)
	t.Cleanup(func() { producer.Close() })
	return producer
}

func newAdmin(t *testing.T, config *sarama.Config) sarama.ClusterAdmin {
	t.Helper()
	admin, err := sarama.NewClusterAdminFromClient(newClient(t, config))
	Check(t, err)
	return admin
}

func messages(topic string, partition int32, values ...string) []*sarama.ProducerMessage {
	var result []*sarama.ProducerMessage
	for _, value := range values {
		result = append(result, &sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.StringEncoder(value)})
	}
	return result
}

// consume returns the first count records of partition 0.
func consume(t *testing.T, config *sarama.Config, topic string, count int) []*sarama.ConsumerMessage {
	t.Helper()
	consumer, err := sarama.NewConsumerFromClient(newClient(t, config))
	Check(t, err)
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	Check(t, err)
	defer partition.Close()
	var records []*sarama.ConsumerMessage
	for len(records) < count {
		select {
		case record := <-partition.Messages():
			records = append(records, record)
		case err := <-partition.Errors():
			t.Fatal(err)
		case <-time.After(Timeout):
			t.Fatalf("received %d of %d records", len(records), count)
		}
	}
	return records
}

func valuesOf(records []*sarama.ConsumerMessage) []string {
	var values []string
	for _, record := range records {
		values = append(values, string(record.Value))
	}
	return values
}

// offsetAt looks up a timestamp, OffsetOldest or OffsetNewest in partition 0.
func offsetAt(t *testing.T, client sarama.Client, topic string, timestamp int64) int64 {
	t.Helper()
	offset, err := client.GetOffset(topic, 0, timestamp)
	Check(t, err)
	return offset
}

// committed returns a group's offset for partition 0.
func committed(t *testing.T, admin sarama.ClusterAdmin, group, topic string) *sarama.OffsetFetchResponseBlock {
	t.Helper()
	response, err := admin.ListConsumerGroupOffsets(group, map[string][]int32{topic: {0}})
	Check(t, err)
	block := response.GetBlock(topic, 0)
	if block == nil {
		t.Fatalf("OffsetFetch did not return the partition: %+v", response)
	}
	Equal(t, "error of OffsetFetch", block.Err, sarama.ErrNoError)
	return block
}

// produceBatch sends a batch to partition 0 exactly as given.
func produceBatch(t *testing.T, client sarama.Client, topic string, batch *sarama.RecordBatch) *sarama.ProduceResponseBlock {
	t.Helper()
	leader, err := client.Leader(topic, 0)
	Check(t, err)
	request := &sarama.ProduceRequest{Version: 3, RequiredAcks: sarama.WaitForAll, Timeout: int32(Timeout.Milliseconds())}
	request.AddBatch(topic, 0, batch)
	response, err := leader.Produce(request)
	Check(t, err)
	return response.GetBlock(topic, 0)
}
