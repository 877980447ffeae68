import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Produces and consumes records for each JSON line on stdin. round_trips.py describes the format. */
public class RoundTrip {
    public record Request(Map<String, Object> config, String topic, List<byte[]> values, long pauseMs) {}

    public static void main(String[] arguments) throws Exception {
        var json = new ObjectMapper();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            var request = json.readValue(line, Request.class);
            Map<String, Object> response;
            try {
                response = Map.of("reauthentications", produce(request), "values", consume(request));
            } catch (Exception error) {
                response = Map.of("error", error + "; cause: " + error.getCause());
            }
            System.out.println(json.writeValueAsString(response));
        }
    }

    /** Returns the number of successful re-authentications. */
    private static double produce(Request request) throws Exception {
        var config = new HashMap<>(request.config());
        config.putAll(Map.of("max.block.ms", 30_000, "request.timeout.ms", 20_000, "delivery.timeout.ms", 30_000));
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (byte[] value : request.values()) {
                producer.send(new ProducerRecord<>(request.topic(), value)).get();
                Thread.sleep(request.pauseMs());
            }
            return producer.metrics().values().stream()
                    .filter(metric -> metric.metricName().name().equals("successful-reauthentication-total"))
                    .mapToDouble(metric -> (double) metric.metricValue())
                    .sum();
        }
    }

    private static List<byte[]> consume(Request request) {
        var config = new HashMap<>(request.config());
        config.putAll(Map.of("group.id", request.topic(), "auto.offset.reset", "earliest", "fetch.max.wait.ms", 50));
        var values = new ArrayList<byte[]>();
        long deadline = System.nanoTime() + Duration.ofSeconds(30).toNanos();
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(request.topic()));
            while (values.size() < request.values().size() && System.nanoTime() < deadline) {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
            }
        }
        return values;
    }
}
