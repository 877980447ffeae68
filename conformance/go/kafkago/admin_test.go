package kafkago_test

import (
	"errors"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"

	. "tidemill/conformance/fixture"
)

func TestAdminTopics(t *testing.T) {
	topic, client := Topic(t, 2), Client(t)
	partitions := func() int {
		metadata, err := client.Metadata(t.Context(), &kafka.MetadataRequest{Topics: []string{topic}})
		Check(t, err)
		return len(metadata.Topics[0].Partitions)
	}
	Equal(t, "partitions", partitions(), 2)
	created, err := client.CreateTopics(t.Context(), &kafka.CreateTopicsRequest{
		Topics: []kafka.TopicConfig{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}},
	})
	Check(t, err)
	ErrorIs(t, created.Errors[topic], kafka.TopicAlreadyExists)
	grown, err := client.CreatePartitions(t.Context(), &kafka.CreatePartitionsRequest{
		Topics: []kafka.TopicPartitionsConfig{{Name: topic, Count: 3}},
	})
	Check(t, err)
	Check(t, grown.Errors[topic])
	Eventually(t, "partitions after CreatePartitions", partitions, 3)
	deleted, err := client.DeleteTopics(t.Context(), &kafka.DeleteTopicsRequest{Topics: []string{topic}})
	Check(t, err)
	Check(t, deleted.Errors[topic])
	Eventually(t, "partitions after DeleteTopics", partitions, 0)
}

func TestAdminDescribeConfigsWithNullKeys(t *testing.T)  { describeAllConfigs(t, nil) }
func TestAdminDescribeConfigsWithEmptyKeys(t *testing.T) { describeAllConfigs(t, []string{}) }

func describeAllConfigs(t *testing.T, keys []string) {
	configs := Configs(t, Client(t), Topic(t, 1, "retention.ms=123456"), keys)
	Equal(t, "retention.ms", configs["retention.ms"], "123456")
	Equal(t, "cleanup.policy", configs["cleanup.policy"], "delete")
}

// A deletion is not a disk failure: kafka-go's Reader returns KAFKA_STORAGE_ERROR to the application instead of reconnecting.
func TestTopicDeletedDuringFetch(t *testing.T) {
	topic := Topic(t, 1)
	conn := dial(t, topic)
	_, err := conn.Seek(0, kafka.SeekAbsolute|kafka.SeekDontCheck)
	Check(t, err)
	fetched := make(chan error, 1)
	go func() {
		fetched <- conn.ReadBatchWith(kafka.ReadBatchConfig{MinBytes: 1, MaxBytes: 1 << 20, MaxWait: 5 * time.Second}).Close()
	}()
	// No API shows whether a fetch is waiting in the broker.
	time.Sleep(time.Second)
	deleted, err := Client(t).DeleteTopics(t.Context(), &kafka.DeleteTopicsRequest{Topics: []string{topic}})
	Check(t, err)
	Check(t, deleted.Errors[topic])
	if err := <-fetched; !errors.Is(err, kafka.NotLeaderForPartition) {
		ErrorIs(t, err, kafka.UnknownTopicOrPartition)
	}
}
