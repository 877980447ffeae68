package sarama_test

import (
	"errors"
	"testing"

	"github.com/IBM/sarama"

	. "tidemill/conformance/fixture"
)

func newTransactionalProducer(t *testing.T, config sarama.Config, id string) sarama.SyncProducer {
	t.Helper()
	config.Producer.Idempotent = true
	config.Producer.Transaction.ID = id
	config.Producer.Retry.Max = 50
	config.Net.MaxOpenRequests = 1
	client := newClient(t, &config)
	var producer sarama.SyncProducer
	var err error
	// sarama 1.43 does not retry InitProducerId while the coordinator aborts a predecessor's transaction.
	Eventually(t, "CONCURRENT_TRANSACTIONS", func() bool {
		producer, err = sarama.NewSyncProducerFromClient(client)
		return errors.Is(err, sarama.ErrConcurrentTransactions)
	}, false)
	Check(t, err)
	t.Cleanup(func() { producer.Close() })
	return producer
}

func beginAndSend(t *testing.T, producer sarama.SyncProducer, topic string, values ...string) {
	t.Helper()
	Check(t, producer.BeginTxn())
	for _, message := range messages(topic, 0, values...) {
		_, _, err := producer.SendMessage(message)
		Check(t, err)
	}
}

func consumeWithIsolation(t *testing.T, config sarama.Config, level sarama.IsolationLevel, topic string, count int) []string {
	t.Helper()
	config.Consumer.IsolationLevel = level
	return valuesOf(consume(t, &config, topic, count))
}

func TestTransactionCommitAndAbort(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		topic, producer := Topic(t, 1), newTransactionalProducer(t, *config, Name())
		beginAndSend(t, producer, topic, "a", "b")
		Check(t, producer.CommitTxn())
		beginAndSend(t, producer, topic, "aborted")
		Check(t, producer.AbortTxn())
		beginAndSend(t, producer, topic, "c")
		Check(t, producer.CommitTxn())
		Equal(t, "read_committed", consumeWithIsolation(t, *config, sarama.ReadCommitted, topic, 3), []string{"a", "b", "c"})
		Equal(t, "read_uncommitted", consumeWithIsolation(t, *config, sarama.ReadUncommitted, topic, 4), []string{"a", "b", "aborted", "c"})
	})
}

func TestTransactionCommitsOffsets(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		input, output, group := Topic(t, 1), Topic(t, 1), Name()
		producer, admin := newTransactionalProducer(t, *config, Name()), newAdmin(t, config)
		addOffset := func(offset int64) {
			beginAndSend(t, producer, output, "value")
			Check(t, producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{input: {{Offset: offset}}}, group))
		}
		addOffset(7)
		Check(t, producer.CommitTxn())
		addOffset(9)
		Check(t, producer.AbortTxn())
		// The next transaction cannot begin on the coordinator before the abort markers are written.
		beginAndSend(t, producer, output, "value")
		Check(t, producer.CommitTxn())
		Equal(t, "committed offset", committed(t, admin, group, input).Offset, 7)
	})
}

func TestTransactionalProducerIsFenced(t *testing.T) {
	forVersions(t, sarama.V0_11_0_0, func(t *testing.T, config *sarama.Config) {
		topic, id := Topic(t, 1), Name()
		fenced := newTransactionalProducer(t, *config, id)
		beginAndSend(t, fenced, topic, "fenced")
		successor := newTransactionalProducer(t, *config, id)
		if err := fenced.CommitTxn(); !errors.Is(err, sarama.ErrProducerFenced) {
			// EndTxn before version 2 has no PRODUCER_FENCED.
			ErrorIs(t, err, sarama.ErrInvalidProducerEpoch)
		}
		beginAndSend(t, successor, topic, "committed")
		Check(t, successor.CommitTxn())
		Equal(t, "read_committed", consumeWithIsolation(t, *config, sarama.ReadCommitted, topic, 1), []string{"committed"})
	})
}
