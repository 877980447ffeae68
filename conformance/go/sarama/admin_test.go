package sarama_test

import (
	"testing"

	"github.com/IBM/sarama"

	. "tidemill/conformance/fixture"
)

// Admin tests start at Version 1.0: Kafka 4 removed the versions of CreateTopics and DescribeConfigs that 0.11 uses.

func TestAdminTopics(t *testing.T) {
	forVersions(t, sarama.V1_0_0_0, func(t *testing.T, config *sarama.Config) {
		topic, admin := Name(), newAdmin(t, config)
		partitions := func() int {
			described, err := admin.DescribeTopics([]string{topic})
			Check(t, err)
			return len(described[0].Partitions)
		}
		detail := &sarama.TopicDetail{NumPartitions: 2, ReplicationFactor: 1}
		Check(t, admin.CreateTopic(topic, detail, true))
		Check(t, admin.CreateTopic(topic, detail, false))
		ErrorIs(t, admin.CreateTopic(topic, detail, false), sarama.ErrTopicAlreadyExists)
		Eventually(t, "partitions", partitions, 2)
		Check(t, admin.CreatePartitions(topic, 3, nil, false))
		Eventually(t, "partitions after CreatePartitions", partitions, 3)
		ErrorIs(t, admin.CreatePartitions(topic, 1, nil, false), sarama.ErrInvalidPartitions)
		Check(t, admin.DeleteTopic(topic))
		Eventually(t, "partitions after DeleteTopics", partitions, 0)
	})
}

// ListTopics sends DescribeConfigs without keys and returns the configs that are not defaults.
func TestAdminListTopicsWithConfigs(t *testing.T) {
	forVersions(t, sarama.V2_1_0_0, func(t *testing.T, config *sarama.Config) {
		topic := Topic(t, 2, "retention.ms=123456")
		topics, err := newAdmin(t, config).ListTopics()
		Check(t, err)
		Equal(t, "partitions", topics[topic].NumPartitions, 2)
		Equal(t, "retention.ms", topics[topic].ConfigEntries["retention.ms"], new("123456"))
	})
}

func TestAdminConfigs(t *testing.T) {
	forVersions(t, sarama.V2_1_0_0, func(t *testing.T, config *sarama.Config) {
		topic, admin := Topic(t, 1), newAdmin(t, config)
		retention := func() string {
			entries, err := admin.DescribeConfig(sarama.ConfigResource{Type: sarama.TopicResource, Name: topic})
			Check(t, err)
			for _, entry := range entries {
				if entry.Name == "retention.ms" {
					return entry.Value
				}
			}
			return "missing"
		}
		Equal(t, "default retention.ms", retention(), "604800000")
		Check(t, admin.AlterConfig(sarama.TopicResource, topic, map[string]*string{"retention.ms": new("123456")}, false))
		Eventually(t, "retention.ms after AlterConfigs", retention, "123456")
		if config.Version.IsAtLeast(sarama.V2_3_0_0) {
			Check(t, admin.IncrementalAlterConfig(sarama.TopicResource, topic, map[string]sarama.IncrementalAlterConfigsEntry{
				"retention.ms": {Operation: sarama.IncrementalAlterConfigsOperationDelete},
			}, false))
			Eventually(t, "retention.ms after IncrementalAlterConfigs", retention, "604800000")
		}
	})
}

func TestAdminGroups(t *testing.T) {
	forVersions(t, sarama.V2_1_0_0, func(t *testing.T, config *sarama.Config) {
		topic, group, admin := Topic(t, 1), Name(), newAdmin(t, config)
		Check(t, newProducer(t, config).SendMessages(messages(topic, 0, "a")))
		consumer := join(t, config, group, topic)
		consumer.expect(t, "a")
		groups, err := admin.ListConsumerGroups()
		Check(t, err)
		Equal(t, "protocol type", groups[group], "consumer")
		described, err := admin.DescribeConsumerGroups([]string{group})
		Check(t, err)
		Equal(t, "state", described[0].State, "Stable")
		Equal(t, "members", len(described[0].Members), 1)
		for _, description := range described[0].Members {
			assignment, err := description.GetMemberAssignment()
			Check(t, err)
			Equal(t, "assignment", assignment.Topics, map[string][]int32{topic: {0}})
		}
		ErrorIs(t, admin.DeleteConsumerGroup(group), sarama.ErrNonEmptyGroup)
		consumer.leave()
		Check(t, admin.DeleteConsumerGroup(group))
		Equal(t, "offset of the deleted group", committed(t, admin, group, topic).Offset, -1)
	})
}

func TestAdminDeleteRecords(t *testing.T) {
	forVersions(t, sarama.V1_0_0_0, func(t *testing.T, config *sarama.Config) {
		topic := Topic(t, 1)
		Check(t, newProducer(t, config).SendMessages(messages(topic, 0, "a", "b", "c")))
		Check(t, newAdmin(t, config).DeleteRecords(topic, map[int32]int64{0: 2}))
		Equal(t, "first value", valuesOf(consume(t, config, topic, 1)), []string{"c"})
	})
}

func TestAdminDescribeCluster(t *testing.T) {
	forVersions(t, sarama.V1_0_0_0, func(t *testing.T, config *sarama.Config) {
		brokers, controller, err := newAdmin(t, config).DescribeCluster()
		Check(t, err)
		Equal(t, "brokers", len(brokers), 1)
		Equal(t, "address", brokers[0].Addr(), Address(t))
		Equal(t, "controller", controller, brokers[0].ID())
	})
}
