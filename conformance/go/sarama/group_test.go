package sarama_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/IBM/sarama"

	. "tidemill/conformance/fixture"
)

// member is a group member that commits each record before it hands the record to the test.
type member struct {
	topic    string
	records  chan *sarama.ConsumerMessage
	assigned atomic.Value
	leave    func()
}

func join(t *testing.T, config *sarama.Config, groupID, topic string) *member {
	t.Helper()
	group, err := sarama.NewConsumerGroupFromClient(groupID, newClient(t, config))
	Check(t, err)
	m := &member{topic: topic, records: make(chan *sarama.ConsumerMessage, 100)}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			if err := group.Consume(ctx, []string{topic}, m); err != nil && ctx.Err() == nil {
				t.Errorf("Consume: %v", err)
				return
			}
		}
	})
	m.leave = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		if err := group.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
	})
	t.Cleanup(m.leave)
	return m
}

func (m *member) Setup(session sarama.ConsumerGroupSession) error {
	m.assigned.Store(session.Claims()[m.topic])
	return nil
}

func (m *member) Cleanup(sarama.ConsumerGroupSession) error {
	m.assigned.Store([]int32(nil))
	return nil
}

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		session.MarkMessage(record, "metadata")
		session.Commit()
		m.records <- record
	}
	return nil
}

func (m *member) partitions() []int32 {
	partitions, _ := m.assigned.Load().([]int32)
	return slices.Sorted(slices.Values(partitions))
}

func (m *member) expect(t *testing.T, values ...string) {
	t.Helper()
	for _, value := range values {
		select {
		case record := <-m.records:
			Equal(t, "value", string(record.Value), value)
		case <-time.After(Timeout):
			t.Fatalf("did not receive %q", value)
		}
	}
}

func TestGroupResumesFromCommittedOffset(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		topic, group, producer := Topic(t, 1), Name(), newProducer(t, config)
		Check(t, producer.SendMessages(messages(topic, 0, "a", "b", "c")))
		first := join(t, config, group, topic)
		first.expect(t, "a", "b", "c")
		first.leave()
		offset := committed(t, newAdmin(t, config), group, topic)
		Equal(t, "committed offset", offset.Offset, 3)
		Equal(t, "committed metadata", offset.Metadata, "metadata")
		Check(t, producer.SendMessages(messages(topic, 0, "d", "e")))
		join(t, config, group, topic).expect(t, "d", "e")
	})
}

func TestGroupRebalances(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		topic, group, all := Topic(t, 4), Name(), []int32{0, 1, 2, 3}
		first := join(t, config, group, topic)
		Eventually(t, "partitions of the only member", first.partitions, all)
		second := join(t, config, group, topic)
		Eventually(t, "partition counts", func() []int { return []int{len(first.partitions()), len(second.partitions())} }, []int{2, 2})
		Equal(t, "assigned partitions", slices.Sorted(slices.Values(append(first.partitions(), second.partitions()...))), all)
		second.leave()
		Eventually(t, "partitions of the remaining member", first.partitions, all)
	})
}
