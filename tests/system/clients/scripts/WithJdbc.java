// The JDBC driver with DatabaseMetaData. From its fifth execution on, a statement is prepared on the server and binary.

import java.math.BigDecimal;
import java.net.URI;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Arrays;
import java.util.List;

void print(ResultSet rows, String... columns) throws SQLException {
    while (rows.next()) {
        var line = new StringBuilder();
        for (String column : columns) {
            line.append(rows.getObject(column) instanceof byte[] bytes ? Arrays.toString(bytes) : rows.getString(column)).append('|');
        }
        IO.println(line);
    }
}

void follow(Connection connection) throws SQLException {
    // The driver fetches in steps only inside a transaction.
    connection.setAutoCommit(false);
    Statement statement = connection.createStatement();
    statement.execute("SET 'auto.offset.reset' = 'earliest'");
    statement.setFetchSize(100);
    ResultSet changes = statement.executeQuery("SELECT id FROM items EMIT CHANGES");
    for (int count = 0; count < 3 && changes.next(); count++) {
        IO.println(changes.getInt(1));
    }
}

void describe(DatabaseMetaData catalog) throws SQLException {
    print(catalog.getSchemas(), "TABLE_SCHEM");
    print(catalog.getTables(null, "public", "%", null), "TABLE_NAME", "TABLE_TYPE", "REMARKS");
    print(catalog.getColumns(null, "public", "%", "%"), "TABLE_NAME", "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "COLUMN_SIZE",
            "DECIMAL_DIGITS", "IS_NULLABLE", "COLUMN_DEF", "ORDINAL_POSITION");
    print(catalog.getPrimaryKeys(null, "public", "orders"), "COLUMN_NAME", "KEY_SEQ", "PK_NAME");
    print(catalog.getIndexInfo(null, "public", "orders", false, false), "INDEX_NAME", "COLUMN_NAME", "NON_UNIQUE", "ASC_OR_DESC");
    print(catalog.getImportedKeys(null, "public", "orders"), "FK_NAME");
    print(catalog.getFunctions(null, "public", "%"), "FUNCTION_NAME");
    print(catalog.getProcedures(null, "public", "%"), "PROCEDURE_NAME");
    print(catalog.getUDTs(null, "public", "none", null), "TYPE_NAME");
    IO.println(List.of(catalog.getTypeInfo().next(), catalog.getCatalogs().next(), catalog.getSQLKeywords().isEmpty()));
    IO.println(catalog.getMaxColumnNameLength());
}

void query(Connection connection) throws SQLException {
    ResultSet first = connection.createStatement().executeQuery("SELECT * FROM items WHERE id = 1");
    first.next();
    for (int column = 1; column <= first.getMetaData().getColumnCount(); column++) {
        String name = first.getMetaData().getColumnName(column);
        PreparedStatement statement = connection.prepareStatement("SELECT id, %1$s, %1$s::text AS shown FROM items WHERE %1$s = ?".formatted(name));
        IO.println(first.getMetaData().getColumnTypeName(column));
        for (int run = 0; run < 10; run++) {
            statement.setObject(1, first.getObject(column));
            print(statement.executeQuery(), "id", name, "shown");
        }
    }
    PreparedStatement product = connection.prepareStatement("SELECT quantity * ? AS product FROM orders WHERE item = 1 AND line = 1");
    for (Object factor : List.of(1, 2, 3, 4, 5, 6, 7, 5_000_000_000L, new BigDecimal("1.5"))) {
        product.setObject(1, factor);
        print(product.executeQuery(), "product");
    }
}

void main(String[] arguments) throws SQLException {
    URI url = URI.create(arguments[0]);
    try (Connection connection = DriverManager.getConnection("jdbc:postgresql://%s:%d%s?user=postgres".formatted(url.getHost(), url.getPort(), url.getPath()))) {
        if (arguments.length > 1) {
            follow(connection);
            return;
        }
        connection.setSchema("public");
        connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        IO.println(List.of(connection.getSchema(), connection.isValid(10), connection.getTransactionIsolation()));
        describe(connection.getMetaData());
        query(connection);
    }
}
