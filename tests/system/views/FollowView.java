// Creates, queries and follows a view through the Postgres JDBC driver: FollowView JDBC_URL

import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.Statement;
import java.time.LocalDateTime;

public class FollowView {
    public static void main(String[] arguments) throws Exception {
        try (Connection writer = DriverManager.getConnection(arguments[0]); Connection reader = DriverManager.getConnection(arguments[0])) {
            Statement statement = writer.createStatement();
            statement.execute("CREATE STREAM sales (item VARCHAR, amount DECIMAL(8, 2), sold TIMESTAMP) WITH (KAFKA_TOPIC='sales', FORMAT='JSON', PARTITIONS=2)");
            statement.execute("CREATE MATERIALIZED VIEW totals AS SELECT item, SUM(amount) AS total, MAX(sold) AS latest FROM sales GROUP BY item");

            // The driver fetches in steps only inside a transaction.
            reader.setAutoCommit(false);
            Statement follow = reader.createStatement();
            follow.execute("SET 'auto.offset.reset' = 'earliest'");
            follow.setFetchSize(100);
            PreparedStatement insert = writer.prepareStatement("INSERT INTO sales VALUES (?, ?, ?)");
            ResultSet changes = null;
            for (int day = 1; day <= 7; day++) {
                insert.setString(1, "tea");
                insert.setBigDecimal(2, new BigDecimal("1.25"));
                insert.setObject(3, LocalDateTime.of(2026, 1, day, 12, 0));
                insert.executeUpdate();
                changes = changes == null ? follow.executeQuery("SELECT * FROM totals EMIT CHANGES") : changes;
                changes.next();
                System.out.println(changes.getBigDecimal("total"));
            }

            // From the sixth execution on, the statement is prepared on the server and its results are binary.
            PreparedStatement query = writer.prepareStatement("SELECT total, latest FROM totals WHERE item = ?");
            for (int run = 0; run < 7; run++) {
                query.setString(1, "tea");
                ResultSet row = query.executeQuery();
                row.next();
                System.out.println(row.getBigDecimal(1) + " " + row.getObject(2, LocalDateTime.class));
            }
        }
    }
}
