import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies a topic in transactions, with the default timeouts of an exactly-once Tidemill application,
 * and recreates its clients after any error. Arguments: bootstrap servers, input topic, output topic.
 */
public final class Copier {
    private static final Logger LOG = LoggerFactory.getLogger(Copier.class);
    private static final Duration COMMIT_INTERVAL = Duration.ofMillis(100);

    private Copier() {}

    public static void main(String[] arguments) throws InterruptedException {
        String bootstrap = arguments[0];
        while (true) {
            Producer<String, String> producer = newProducer(bootstrap);
            Consumer<String, String> consumer = newConsumer(bootstrap);
            boolean hasMetadata = false;
            try {
                producer.initTransactions();
                hasMetadata = !producer.partitionsFor(arguments[2]).isEmpty();
                consumer.subscribe(List.of(arguments[1]));
                while (true) {
                    copyBatch(consumer, producer, arguments[2]);
                }
            } catch (KafkaException | IllegalStateException error) {
                LOG.warn("Recreating the clients", error);
                bootstrap = hasMetadata ? leaders(producer, arguments[2], arguments[0]) : arguments[0];
            } finally {
                producer.close(Duration.ZERO);
                consumer.close(CloseOptions.timeout(Duration.ZERO));
            }
            Thread.sleep(COMMIT_INTERVAL.toMillis());
        }
    }

    /**
     * Returns the last known partition leaders. A new client picks a bootstrap server at random, so a
     * suspended node in the list would add one request timeout to some runs and not to others.
     */
    private static String leaders(Producer<String, String> producer, String topic, String fallback) {
        try {
            String leaders = producer.partitionsFor(topic).stream()
                    .map(PartitionInfo::leader)
                    .filter(leader -> leader != null && !leader.isEmpty())
                    .map(leader -> leader.host() + ":" + leader.port())
                    .distinct()
                    .collect(Collectors.joining(","));
            return leaders.isEmpty() ? fallback : leaders;
        } catch (KafkaException error) {
            LOG.warn("The partition leaders are unknown", error);
            return fallback;
        }
    }

    private static void copyBatch(Consumer<String, String> consumer, Producer<String, String> producer, String topic) {
        ConsumerRecords<String, String> records = consumer.poll(COMMIT_INTERVAL);
        if (records.isEmpty()) {
            return;
        }
        producer.beginTransaction();
        for (ConsumerRecord<String, String> record : records) {
            producer.send(new ProducerRecord<>(topic, record.partition(), record.key(), record.value()));
        }
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
    }

    private static Map<String, Object> connectionConfig(String bootstrap) {
        Map<String, Object> config = new HashMap<>();
        config.put("bootstrap.servers", bootstrap);
        config.put("request.timeout.ms", 30_000);
        config.put("socket.connection.setup.timeout.ms", 10_000);
        return config;
    }

    private static Producer<String, String> newProducer(String bootstrap) {
        Map<String, Object> config = connectionConfig(bootstrap);
        config.put("transactional.id", "java-control");
        config.put("transaction.timeout.ms", 10_100);
        config.put("delivery.timeout.ms", 120_000);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    private static Consumer<String, String> newConsumer(String bootstrap) {
        Map<String, Object> config = connectionConfig(bootstrap);
        config.put("group.id", "java-control");
        // A recreated static member does not wait for the session of its predecessor to expire.
        config.put("group.instance.id", "java-control");
        config.put("session.timeout.ms", 45_000);
        config.put("heartbeat.interval.ms", 3_000);
        config.put("default.api.timeout.ms", 60_000);
        config.put("enable.auto.commit", false);
        config.put("auto.offset.reset", "earliest");
        config.put("isolation.level", "read_committed");
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }
}
