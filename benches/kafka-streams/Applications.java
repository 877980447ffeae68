import java.io.BufferedReader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import java.util.concurrent.atomic.LongAdder;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * The measured applications in the words of Kafka Streams; applications.rs has the same in Tidemill's.
 *
 * <pre>Applications NAME BOOTSTRAP APPLICATION_ID STATE_DIR RECORDS GUARANTEE [KEY=VALUE]</pre>
 *
 * Prints one line of JSON: what it took to process the records after the first quarter, in which the machine's code is
 * compiled; for "restore" what it took until everything ran.
 */
public final class Applications {
    private static final Serde<Long> KEY = Serdes.Long();
    private static final Serde<byte[]> VALUE = Serdes.ByteArray();
    private static final long POLL_MS = 5;
    private static final long QUIET_NANOS = 1_500_000_000L;

    private final LongAdder read = new LongAdder();

    public static void main(String[] arguments) throws Exception {
        new Applications().run(arguments);
    }

    private void run(String[] arguments) throws Exception {
        String name = arguments[0];
        long records = Long.parseLong(arguments[4]);
        boolean exactlyOnce = arguments[5].equals("exactly_once_v2");
        Properties config = new Properties();
        config.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[1]);
        config.put(StreamsConfig.APPLICATION_ID_CONFIG, arguments[2]);
        config.put(StreamsConfig.STATE_DIR_CONFIG, arguments[3]);
        config.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, arguments[5]);
        config.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, exactlyOnce ? 100 : 30_000);
        config.put("auto.offset.reset", "earliest");
        for (int index = 6; index < arguments.length; index++) {
            String[] setting = arguments[index].split("=", 2);
            config.put(setting[0], setting[1]);
        }
        StreamsBuilder builder = new StreamsBuilder();
        define(name, builder);
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        Mark first = Mark.now();
        streams.start();
        if (name.equals("restore")) {
            while (streams.state() != KafkaStreams.State.RUNNING) {
                Thread.sleep(POLL_MS);
            }
            Mark last = Mark.now();
            var store = streams.store(StoreQueryParameters.fromNameAndType("latest", QueryableStoreTypes.<Long, byte[]>keyValueStore()));
            for (long number = 0; number < records; number += 997) {
                if (store.get(number * 0x9E3779B97F4A7C15L) == null) {
                    System.out.println("key " + number + " was not restored");
                    Runtime.getRuntime().halt(1);
                }
            }
            print(first, last, records);
        } else if (name.equals("follow")) {
            while (read.sum() < records) {
                Thread.sleep(POLL_MS);
            }
            print(first, Mark.now(), records);
        } else {
            while (read.sum() < records / 4) {
                Thread.sleep(POLL_MS);
            }
            first = Mark.now();
            long before = read.sum();
            // Reading the metrics costs CPU, so it starts only after the last source record.
            while (read.sum() < records) {
                Thread.sleep(POLL_MS);
            }
            Mark last = Mark.now();
            double processed = 0;
            while (System.nanoTime() - last.nanos < QUIET_NANOS) {
                Thread.sleep(POLL_MS);
                double now = processed(streams);
                if (now != processed) {
                    processed = now;
                    last = Mark.now();
                }
            }
            Mark idle = Mark.now();
            streams.close(Duration.ofSeconds(60));
            // Closing commits what the last interval held back.
            print(first, last.plus(idle, Mark.now()), records - before);
        }
        // Nothing is to be tidied away: the folder is not used again.
        Runtime.getRuntime().halt(0);
    }

    private void define(String name, StreamsBuilder builder) {
        switch (name) {
            case "filter-map" -> source(builder, "left")
                .filter((key, value) -> key % 2 == 0)
                .map((key, value) -> KeyValue.pair(key + 1, Arrays.copyOf(value, 50)))
                .to("out", Produced.with(KEY, VALUE));
            case "count" -> source(builder, "left")
                .groupByKey(Grouped.with(KEY, VALUE))
                .count(Materialized.as("counts"))
                .toStream()
                .to("out", Produced.with(KEY, Serdes.Long()));
            case "windowed-count" -> source(builder, "left")
                .groupByKey(Grouped.with(KEY, VALUE))
                .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofSeconds(10)).advanceBy(Duration.ofSeconds(5)))
                .count(Materialized.as("counts"))
                .toStream()
                .to("out", Produced.with(new WindowedSerdes.TimeWindowedSerde<>(KEY, 10_000), Serdes.Long()));
            case "stream-join" -> source(builder, "left")
                .join(
                    source(builder, "right"),
                    Applications::joined,
                    JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofSeconds(10)),
                    StreamJoined.with(KEY, VALUE, VALUE))
                .to("out", Produced.with(KEY, VALUE));
            case "table-join" -> table(builder, "left")
                .join(table(builder, "right"), Applications::joined)
                .toStream()
                .to("out", Produced.with(KEY, VALUE));
            case "foreign-key-join" -> table(builder, "left")
                .join(
                    table(builder, "right"),
                    value -> ByteBuffer.wrap(value).getLong(),
                    Applications::joined,
                    Materialized.<Long, byte[], KeyValueStore<Bytes, byte[]>>as("joined").withKeySerde(KEY).withValueSerde(VALUE))
                .toStream()
                .to("out", Produced.with(KEY, VALUE));
            case "follow" -> source(builder, "left")
                .groupByKey(Grouped.with(KEY, VALUE))
                .reduce((old, value) -> value, Materialized.as("latest"))
                .toStream()
                .to("out", Produced.with(KEY, VALUE));
            case "restore" -> source(builder, "left")
                .groupByKey(Grouped.with(KEY, VALUE))
                .reduce((old, value) -> value, Materialized.as("latest"));
            default -> throw new IllegalArgumentException("no application " + name);
        }
    }

    private KStream<Long, byte[]> source(StreamsBuilder builder, String topic) {
        return builder.stream(topic, Consumed.with(KEY, VALUE)).peek((key, value) -> read.increment());
    }

    private KTable<Long, byte[]> table(StreamsBuilder builder, String topic) {
        return source(builder, topic)
            .toTable(Materialized.<Long, byte[], KeyValueStore<Bytes, byte[]>>as(topic + "-table").withKeySerde(KEY).withValueSerde(VALUE));
    }

    private static byte[] joined(byte[] left, byte[] right) {
        byte[] both = Arrays.copyOf(left, 16);
        System.arraycopy(right, 0, both, 8, 8);
        return both;
    }

    private static double processed(KafkaStreams streams) {
        double sum = 0;
        for (Metric metric : streams.metrics().values()) {
            if (metric.metricName().name().equals("process-total")
                && metric.metricName().group().equals("stream-thread-metrics")) {
                sum += ((Number) metric.metricValue()).doubleValue();
            }
        }
        return sum;
    }

    private static void print(Mark first, Mark last, long records) throws IOException {
        System.out.printf(
            "{\"records\":%d,\"seconds\":%.3f,\"user_seconds\":%.2f,\"system_seconds\":%.2f,\"peak_bytes\":%d}%n",
            records, (last.nanos - first.nanos) / 1e9, last.user - first.user, last.system - first.system, peakBytes());
    }

    private static long peakBytes() throws IOException {
        try (BufferedReader status = Files.newBufferedReader(Path.of("/proc/self/status"))) {
            String line = status.lines().filter(one -> one.startsWith("VmHWM:")).findFirst().orElseThrow();
            return Long.parseLong(line.replaceAll("[^0-9]", "")) * 1024;
        }
    }

    /** A point in time, and the CPU seconds of this process up to it: all threads, compiler and collector included. */
    private record Mark(long nanos, double user, double system) {
        static Mark now() throws IOException {
            String stat = Files.readString(Path.of("/proc/self/stat"));
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
            return new Mark(System.nanoTime(), Long.parseLong(fields[11]) / 100.0, Long.parseLong(fields[12]) / 100.0);
        }

        Mark plus(Mark from, Mark to) {
            return new Mark(nanos + to.nanos - from.nanos, user + to.user - from.user, system + to.system - from.system);
        }
    }
}
