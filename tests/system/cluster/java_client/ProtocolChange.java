import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Changes group.protocol in running groups, one member at a time. */
class ProtocolChange {
    private static final int PARTITIONS = 6;
    private static final int MEMBERS = 3;

    private final Calls calls;

    ProtocolChange(Calls calls) {
        this.calls = calls;
    }

    void run() throws Exception {
        for (var classic : List.of(Application.Protocol.EAGER, Application.Protocol.COOPERATIVE)) {
            roll(classic + "-dynamic", classic, false);
            roll(classic + "-static", classic, true);
        }
        commitInMixedGroup();
    }

    /** Upgrades and downgrades a group. Each restart is preceded by one new record in every partition. */
    private void roll(String name, Application.Protocol classic, boolean isStatic) throws Exception {
        calls.createTopic(name, PARTITIONS, 0);
        var application = new Application(calls, name, name);
        for (int index = 0; index < MEMBERS; index++) {
            application.start(classic, isStatic ? "instance-" + index : null);
        }
        application.awaitShare(PARTITIONS / MEMBERS);
        try (var producer = calls.producer(Map.of())) {
            for (var protocol : List.of(Application.Protocol.CONSUMER, classic)) {
                for (int index = 0; index < MEMBERS; index++) {
                    for (int partition = 0; partition < PARTITIONS; partition++) {
                        producer.send(new ProducerRecord<>(name, partition, "key", "value")).get();
                    }
                    application.stop(application.members.get(0));
                    if (!isStatic) {
                        // Otherwise the new member would race with the rebalance, and the outcomes could vary.
                        application.awaitShare(PARTITIONS / (MEMBERS - 1));
                    }
                    application.start(protocol, isStatic ? "instance-" + index : null);
                    application.awaitShare(PARTITIONS / MEMBERS);
                    if (protocol == classic && index == MEMBERS - 1) {
                        Calls.await("the downgrade", () -> GroupCalls.describe(calls, name).startsWith("Classic Stable"));
                    }
                    calls.record(name + ": " + (index + 1) + " changed to " + protocol, () -> GroupCalls.describe(calls, name));
                }
            }
        }
        int records = 2 * MEMBERS * PARTITIONS;
        Calls.await("all records", () -> application.deliveries.size() == records || !application.problems.isEmpty());
        // A consumer that closes during a rebalance reports its partitions as lost, so each rebalance ends first.
        while (!isStatic && application.members.size() > 1) {
            application.stop(application.members.get(0));
            application.awaitShare(PARTITIONS / application.members.size());
        }
        application.stopAll();
        calls.record(name + ": problems", () -> application.problems);
        calls.record(name + ": deliveries", () -> application.deliveries.values().stream().mapToInt(count -> count).sum());
    }

    private void commitInMixedGroup() throws Exception {
        calls.createTopic("mixed", 2, 0);
        var application = new Application(calls, "mixed", "mixed");
        var classic = application.start(Application.Protocol.EAGER, null);
        application.awaitShare(2);
        Calls.await("the first generation", () -> classic.metadata.generationId() > 0);
        var outdated = classic.metadata;
        var consumer = application.start(Application.Protocol.CONSUMER, null);
        application.awaitShare(1);
        Calls.await("the new epochs", () -> classic.metadata.generationId() == consumer.metadata.generationId());
        try (var producer = calls.producer(Map.of("transactional.id", "mixed"))) {
            producer.initTransactions();
            calls.record("mixed: transaction of the classic member", () -> commit(producer, classic.metadata));
            calls.record("mixed: transaction of the other member", () -> commit(producer, consumer.metadata));
            calls.record("mixed: transaction in an outdated generation", () -> commit(producer, outdated));
        }
        calls.record("mixed: list", () -> GroupCalls.list(calls, "mixed"));
        calls.record("mixed: delete", () -> calls.admin.deleteConsumerGroups(List.of("mixed")).all());
        application.stopAll();
    }

    private Object commit(KafkaProducer<String, String> producer, ConsumerGroupMetadata member) {
        var offsets = Map.of(new TopicPartition("mixed", 0), new OffsetAndMetadata(0),
                new TopicPartition("mixed", 1), new OffsetAndMetadata(0));
        producer.beginTransaction();
        producer.sendOffsetsToTransaction(offsets, member);
        producer.commitTransaction();
        return "committed";
    }

    /** Lets a member join a group of the other protocol, under a policy that forbids a direction or both. */
    void runWithoutMigration() throws Exception {
        calls.createTopic("events", 2, 0);
        for (var first : List.of(Application.Protocol.EAGER, Application.Protocol.CONSUMER)) {
            var second = first == Application.Protocol.EAGER ? Application.Protocol.CONSUMER : Application.Protocol.EAGER;
            String name = second + " joins " + first;
            var application = new Application(calls, first + "-group", "events");
            application.start(first, null);
            application.awaitShare(2);
            application.start(second, null);
            application.awaitShare(1);
            calls.record(name + ": problems", () -> application.problems);
            calls.record(name + ": group", () -> GroupCalls.describe(calls, application.group));
            application.stopAll();
        }
    }
}
