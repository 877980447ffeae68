import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The consumers of one group. Each has its own thread, and commits when its partitions are revoked. */
class Application {
    enum Protocol {
        CONSUMER(null),
        EAGER("RangeAssignor"),
        COOPERATIVE("CooperativeStickyAssignor");

        final String assignor;

        Protocol(String assignor) {
            this.assignor = assignor;
        }
    }

    final String group;
    final List<Member> members = new ArrayList<>();
    /** The exceptions of consumers, their lost partitions and failed commits, and partitions that had two owners. */
    final List<String> problems = new CopyOnWriteArrayList<>();
    /** The number of times that each record was received. */
    final Map<String, Integer> deliveries = new ConcurrentHashMap<>();
    private final Map<TopicPartition, Member> owners = new ConcurrentHashMap<>();
    private final Calls calls;
    private final BiConsumer<KafkaConsumer<String, String>, ConsumerRebalanceListener> subscribe;

    Application(Calls calls, String group, String topic) {
        this(calls, group, (consumer, listener) -> consumer.subscribe(List.of(topic), listener));
    }

    Application(Calls calls, String group, BiConsumer<KafkaConsumer<String, String>, ConsumerRebalanceListener> subscribe) {
        this.calls = calls;
        this.group = group;
        this.subscribe = subscribe;
    }

    /** Starts a member, which is dynamic if instanceId is null. */
    Member start(Protocol protocol, String instanceId) {
        Map<String, Object> config = new HashMap<>();
        config.put("bootstrap.servers", calls.address);
        config.put("group.id", group);
        config.put("client.id", group + "-" + protocol);
        config.put("enable.auto.commit", false);
        config.put("auto.offset.reset", "earliest");
        config.put("fetch.max.wait.ms", 100);
        config.put("metadata.max.age.ms", 1000);
        if (protocol == Protocol.CONSUMER) {
            config.put("group.protocol", "consumer");
        } else {
            config.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer." + protocol.assignor);
            config.put("heartbeat.interval.ms", 200);
        }
        if (instanceId != null) {
            config.put("group.instance.id", instanceId);
        }
        var member = new Member(new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer()));
        members.add(member);
        member.start();
        return member;
    }

    void stop(Member member) throws InterruptedException {
        members.remove(member);
        member.isStopping = true;
        member.join();
    }

    void stopAll() throws InterruptedException {
        while (!members.isEmpty()) {
            stop(members.get(0));
        }
    }

    /** Waits until each member owns this many partitions and the group is stable, or until a member has failed. */
    void awaitShare(int partitions) throws InterruptedException {
        Calls.await(partitions + " partitions for each member of " + group, () -> {
            boolean isEven = members.stream().allMatch(member -> member.partitionCount() == partitions);
            boolean hasFailed = !members.stream().allMatch(Member::isAlive);
            return hasFailed || (isEven && state().equals("Stable"));
        });
    }

    String state() throws Exception {
        return calls.admin.describeConsumerGroups(List.of(group)).all().get().get(group).groupState().toString();
    }

    class Member extends Thread implements ConsumerRebalanceListener {
        volatile ConsumerGroupMetadata metadata;
        private final KafkaConsumer<String, String> consumer;
        private final Map<TopicPartition, OffsetAndMetadata> positions = new HashMap<>();
        private volatile boolean isStopping;

        Member(KafkaConsumer<String, String> consumer) {
            this.consumer = consumer;
        }

        long partitionCount() {
            return owners.values().stream().filter(this::equals).count();
        }

        @Override
        public void run() {
            try (consumer) {
                subscribe.accept(consumer, this);
                while (!isStopping) {
                    for (var record : consumer.poll(Duration.ofMillis(100))) {
                        var partition = new TopicPartition(record.topic(), record.partition());
                        deliveries.merge(partition + "@" + record.offset(), 1, Integer::sum);
                        positions.put(partition, new OffsetAndMetadata(record.offset() + 1));
                    }
                    metadata = consumer.groupMetadata();
                }
            } catch (RuntimeException error) {
                error.printStackTrace();
                problems.add(error.getClass().getSimpleName());
            }
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            for (var partition : partitions) {
                if (owners.put(partition, this) != null) {
                    problems.add("two owners of " + partition);
                }
            }
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            var offsets = new HashMap<>(positions);
            offsets.keySet().retainAll(partitions);
            try {
                consumer.commitSync(offsets);
            } catch (CommitFailedException error) {
                problems.add("failed commit");
            } finally {
                release(partitions);
            }
        }

        @Override
        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            problems.add("lost partitions");
            release(partitions);
        }

        private void release(Collection<TopicPartition> partitions) {
            positions.keySet().removeAll(partitions);
            partitions.forEach(partition -> owners.remove(partition, this));
        }
    }
}
