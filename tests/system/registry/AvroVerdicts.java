import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Prints Apache Avro's verdict on each line of stdin. A line is a JSON object with the schemas
 * "reader" and "writer", and with the registry's text of both in "readerText" and "writerText".
 */
public final class AvroVerdicts {
  private static final ObjectMapper JSON = new ObjectMapper();

  public static void main(String[] arguments) throws IOException {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      JsonNode pair = JSON.readTree(line);
      Schema reader = parse(pair, "reader");
      Schema writer = parse(pair, "writer");
      var verdict = Map.of(
          "backward", canRead(reader, writer),
          "forward", canRead(writer, reader),
          "equal", isEqual(reader, parse(pair, "readerText")) && isEqual(writer, parse(pair, "writerText")),
          "identical", reader.toString().equals(pair.get("readerText").asText())
              && writer.toString().equals(pair.get("writerText").asText()));
      System.out.println(JSON.writeValueAsString(verdict));
    }
  }

  private static Schema parse(JsonNode pair, String field) {
    try {
      return new Schema.Parser().parse(pair.get(field).asText());
    } catch (RuntimeException error) {
      throw new IllegalArgumentException(field + ": " + pair.get(field).asText(), error);
    }
  }

  private static boolean canRead(Schema reader, Schema writer) {
    return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
        == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
  }

  /** Schema.equals ignores aliases and documentation, so the JSON forms are compared as well. */
  private static boolean isEqual(Schema left, Schema right) throws IOException {
    return left.equals(right) && JSON.readTree(left.toString()).equals(JSON.readTree(right.toString()));
  }
}
