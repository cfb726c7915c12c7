// Queries Leat with the JDBC driver for sql_postgres.py, and prints one line for each result.
// SPDX-License-Identifier: Apache-2.0
import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.time.Instant;
import org.postgresql.util.PGInterval;

public class PostgresJdbc {
    static void print(String label, ResultSet rows, String... columns) throws SQLException {
        while (rows.next()) {
            StringBuilder line = new StringBuilder(label);
            for (String column : columns) {
                Object value = rows.getObject(column);
                line.append(' ').append(value instanceof Timestamp time ? time.toInstant() : value);
            }
            System.out.println(line);
        }
    }

    static void query(Connection connection) throws SQLException {
        PreparedStatement statement = connection.prepareStatement(
            "SELECT id, total, paid, at FROM sales WHERE at > ? AND total > ? AND shop = ?");
        // The driver changes to a named statement and to binary results after five runs.
        for (int run = 0; run < 7; run++) {
            statement.setTimestamp(1, Timestamp.from(Instant.parse("2026-01-01T00:00:30Z")));
            statement.setBigDecimal(2, new BigDecimal("1.995"));
            statement.setString(3, "a");
            print("row", statement.executeQuery(), "id", "total", "paid", "at");
        }
        ResultSet span = connection.createStatement().executeQuery(
            "SELECT max(at) - min(at) FROM sales");
        span.next();
        System.out.println("span " + ((PGInterval) span.getObject(1)).getMinutes());
    }

    static void describe(DatabaseMetaData catalog) throws SQLException {
        print("schema", catalog.getSchemas(), "TABLE_SCHEM");
        print("table", catalog.getTables(null, "public", "sal%", new String[] {"TABLE"}),
              "TABLE_NAME", "TABLE_TYPE");
        print("column", catalog.getColumns(null, null, "sales", "to%"),
              "COLUMN_NAME", "TYPE_NAME", "COLUMN_SIZE", "DECIMAL_DIGITS");
        print("column", catalog.getColumns(null, "public", "sales", "\\_times%"),
              "COLUMN_NAME", "TYPE_NAME");
        print("key", catalog.getPrimaryKeys(null, "public", "sales"), "COLUMN_NAME");
    }

    static void follow(Connection connection) throws SQLException {
        Statement statement = connection.createStatement();
        statement.executeUpdate("CREATE MATERIALIZED VIEW counts AS "
            + "SELECT page, sum(n) AS n FROM clicks GROUP BY page");
        statement.setFetchSize(1);
        try (ResultSet rows = statement.executeQuery("SUBSCRIBE counts")) {
            for (int i = 0; i < 2 && rows.next(); i++) {
                System.out.println(
                    rows.getString("_op") + " " + rows.getString("page") + " " + rows.getLong("n"));
            }
        }
        connection.commit();
    }

    public static void main(String[] arguments) throws SQLException {
        try (Connection connection = DriverManager.getConnection(arguments[0])) {
            System.out.println("valid " + connection.isValid(60) + " " + connection.getSchema());
            query(connection);
            describe(connection.getMetaData());
            connection.setAutoCommit(false);
            Statement statement = connection.createStatement();
            statement.setFetchSize(2);
            print("fetched", statement.executeQuery("SELECT n FROM plain ORDER BY n"), "n");
            connection.commit();
            statement.setQueryTimeout(1);
            try {
                statement.executeQuery("SELECT n FROM plain EMIT CHANGES");
            } catch (SQLException error) {
                System.out.println("cancel " + error.getSQLState());
            }
            connection.rollback();
            statement.executeUpdate("CREATE SOURCE IF NOT EXISTS other (n INTEGER)");
            follow(connection);
        }
    }
}
