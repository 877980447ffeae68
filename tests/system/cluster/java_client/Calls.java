import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs one scenario against a broker, and prints the outcome of each call as a JSON object.
 *
 * <p>An outcome is the call's result or the class of its exception. It omits generated ids, addresses, times and error
 * messages, so that two brokers can be compared. The arguments are the broker's address and the scenario.
 */
public class Calls {
    static final long TIMEOUT_MS = 60_000;

    final String address;
    final Admin admin;
    private final Map<String, String> outcomes = new LinkedHashMap<>();

    Calls(String address) {
        this.address = address;
        this.admin = Admin.create(Map.of("bootstrap.servers", address));
    }

    public static void main(String[] arguments) throws Exception {
        var calls = new Calls(arguments[0]);
        try {
            switch (arguments[1]) {
                case "admin" -> new AdminCalls(calls).run();
                case "groups" -> new GroupCalls(calls).run();
                case "rolling" -> new ProtocolChange(calls).run();
                case "policy" -> new ProtocolChange(calls).runWithoutMigration();
                default -> throw new IllegalArgumentException("unknown scenario " + arguments[1]);
            }
        } catch (Exception error) {
            // The threads of open consumers would keep the process alive.
            System.err.println(calls.outcomes);
            error.printStackTrace();
            System.exit(1);
        }
        System.out.println(new ObjectMapper().writeValueAsString(calls.outcomes));
        System.exit(0);
    }

    /** Records the outcome of a call. A future is awaited. */
    void record(String name, Callable<Object> call) {
        if (outcomes.put(name, outcomeOf(call)) != null) {
            throw new IllegalArgumentException("two calls are named " + name);
        }
    }

    static String outcomeOf(Callable<Object> call) {
        try {
            Object result = call.call();
            result = result instanceof KafkaFuture<?> future ? future.get() : result;
            return result == null ? "ok" : result.toString();
        } catch (ExecutionException error) {
            return error.getCause().getClass().getSimpleName();
        } catch (Exception error) {
            return error.getClass().getSimpleName();
        }
    }

    /** Waits for a condition. Apache Kafka applies metadata changes after its response, so exceptions are retried too. */
    static void await(String description, Callable<Boolean> condition) throws InterruptedException {
        long deadline = System.currentTimeMillis() + TIMEOUT_MS;
        for (String outcome; !(outcome = outcomeOf(condition::call)).equals("true"); Thread.sleep(50)) {
            if (System.currentTimeMillis() > deadline) {
                throw new IllegalStateException("timed out waiting for " + description + ": " + outcome);
            }
        }
    }

    static <T> List<String> sorted(Collection<T> items, Function<T, Object> describe) {
        return items.stream().map(item -> String.valueOf(describe.apply(item))).sorted().toList();
    }

    KafkaProducer<String, String> producer(Map<String, Object> settings) {
        var config = new HashMap<>(settings);
        config.put("bootstrap.servers", address);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    /** Creates a topic. Record n of each partition has the timestamp 1000 * (n + 1), and never expires. */
    void createTopic(String name, int partitions, int recordsPerPartition) throws Exception {
        var topic = new NewTopic(name, partitions, (short) 1).configs(Map.of("retention.ms", "-1"));
        admin.createTopics(List.of(topic)).all().get();
        await("topic " + name, () -> admin.describeTopics(List.of(name)).allTopicNames().get() != null);
        try (var producer = producer(Map.of())) {
            for (int number = 0; number < recordsPerPartition; number++) {
                for (int partition = 0; partition < partitions; partition++) {
                    producer.send(new ProducerRecord<>(name, partition, 1000L * (number + 1), "key", "value")).get();
                }
            }
        }
    }
}
