import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.utils.Exit;

/** Runs the main class of one of Apache Kafka's tools for each JSON line on stdin. See kafka_tool in java.py. */
public class KafkaTools {
    public record Request(String tool, String[] arguments) {}

    public static void main(String[] unused) throws Exception {
        var json = new ObjectMapper();
        var requests = new BufferedReader(new InputStreamReader(System.in));
        var responses = System.out;
        // Scala reads System.out only once, so all requests share one stream.
        var output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true));
        System.setErr(System.out);
        for (String line; (line = requests.readLine()) != null; ) {
            output.reset();
            int status = run(json.readValue(line, Request.class));
            responses.println(json.writeValueAsString(Map.of("status", status, "output", output.toString())));
        }
    }

    /** Returns the status of the first exit, because a tool may catch the exception that replaces it and exit again. */
    static int run(Request request) throws ReflectiveOperationException {
        List<Integer> statuses = new ArrayList<>();
        Exit.setExitProcedure((status, message) -> {
            statuses.add(status);
            if (message != null) {
                System.out.println(message);
            }
            throw new IllegalStateException("exit with status " + status);
        });
        try {
            Class.forName(request.tool()).getMethod("main", String[].class).invoke(null, (Object) request.arguments());
        } catch (InvocationTargetException error) {
            if (statuses.isEmpty()) {
                error.getCause().printStackTrace();
                return 1;
            }
        }
        return statuses.isEmpty() ? 0 : statuses.get(0);
    }
}
