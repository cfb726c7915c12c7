// Sends parameters of every type and all metadata calls with JDBC for sql_drivers.py.
// SPDX-License-Identifier: Apache-2.0
import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.Date;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Timestamp;
import java.sql.Types;
import java.time.LocalDate;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import org.postgresql.util.PGInterval;
import org.postgresql.util.PGobject;

public class PostgresCompared {
    /** Prints a key, a tab, and the result or the error. */
    static void print(String key, Callable<Object> result) {
        String text;
        try {
            text = String.valueOf(result.call());
        } catch (Exception error) {
            text = "error " + error;
        }
        System.out.println(key + "\t" + text.replaceAll("\\s", " "));
    }

    /** Returns the named columns, or all. */
    static List<List<String>> rows(ResultSet rows, String... names) throws SQLException {
        List<List<String>> found = new ArrayList<>();
        while (rows.next()) {
            List<String> row = new ArrayList<>();
            for (String name : names) {
                row.add(rows.getString(name));
            }
            for (int i = 1; names.length == 0 && i <= rows.getMetaData().getColumnCount(); i++) {
                row.add(rows.getString(i));
            }
            found.add(row);
        }
        return found;
    }

    static void parameters(Connection connection, String mode) throws SQLException {
        OffsetDateTime at = OffsetDateTime.parse("2026-07-01T12:00:00.000012+02:00");
        UUID id = UUID.fromString("0000abc0-0000-0000-0000-000000000001");
        String text = "\u00e4'\\\" ]; {x},\n";
        Date day = Date.valueOf("2026-12-24");
        PGobject json = new PGobject();
        json.setType("jsonb");
        json.setValue("{\"k\": \"b\"}");
        Object[] cases = {
            "b = ?", false, "i = ?", (short) 7, "i = ?", 7, "i = ?", 1L << 40, "i = ?", null,
            "r = ?", 0.5f, "r = ?", 0.1, "d = ?", new BigDecimal("-12345678901234567890.05"),
            "t = ?", text, "y = ?", new byte[] {0, -1}, "day = ?", day,
            "day = ?", LocalDate.of(1969, 12, 31), "at >= ?", Date.valueOf("2026-07-02"),
            "at = ?", Timestamp.from(at.toInstant()), "at = ?", at,
            "at = ?", at.atZoneSameInstant(ZoneId.systemDefault()).toLocalDateTime(),
            "clock = ?", LocalTime.of(12, 30), "u = ?", id, "j ->> 'k' = ? ->> 'k'", json,
            "at > '2026-07-01 10:00:00Z'::timestamptz + ?", new PGInterval(0, 0, 1, 1, 59, 59.5),
            "b = ANY(?)", new boolean[] {false}, "i = ANY(?)", new long[] {7, 1L << 40},
            "i = ANY(?)", new int[0], "r = ANY(?)", new double[] {0.1, -1e300},
            "t = ANY(?)", new String[] {"NULL", text, null},
            "y = ANY(?)", connection.createArrayOf("bytea", new byte[][] {{0, -1}}),
            "d = ANY(?)", connection.createArrayOf("numeric", new Object[] {new BigDecimal("1.5")}),
            "day = ANY(?)", connection.createArrayOf("date", new Object[] {day}),
            "at = ANY(?)", connection.createArrayOf("timestamptz", new Object[] {at}),
            "u = ANY(?)", connection.createArrayOf("uuid", new Object[] {id})};
        for (int i = 0; i < cases.length; i += 2) {
            PreparedStatement statement = connection.prepareStatement(
                "SELECT id, b, i, d, t, day FROM things WHERE " + cases[i] + " ORDER BY id");
            if (cases[i + 1] == null) {
                statement.setNull(1, Types.BIGINT);
            } else {
                statement.setObject(1, cases[i + 1]);
            }
            print(mode + " " + i / 2 + " " + cases[i], () -> rows(statement.executeQuery()));
        }
    }

    static void metadata(DatabaseMetaData all) {
        String[] kinds = {"TABLE", "MATERIALIZED VIEW", "INDEX"};
        print("tables", () -> rows(all.getTables(null, "public", "%", kinds)).stream()
            .filter(row -> !row.contains("sums.dead")).toList());
        print("schemas", () -> rows(all.getSchemas(null, "pub%")));
        print("catalogs", () -> rows(all.getCatalogs()).contains(List.of("postgres")));
        for (String table : List.of("things", "Pairs.eu", "plain")) {
            print("columns " + table, () -> rows(all.getColumns(null, "public", table, "%"),
                      "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "COLUMN_SIZE", "DECIMAL_DIGITS",
                      "IS_NULLABLE", "IS_AUTOINCREMENT").stream()
                .filter(row -> !row.get(0).matches("_.*|u|clock")).toList());
            print("keys " + table, () -> rows(all.getPrimaryKeys(null, "public", table)));
            print("indexes " + table, () -> rows(all.getIndexInfo(null, null, table, true, true),
                "NON_UNIQUE", "INDEX_NAME", "TYPE", "ORDINAL_POSITION", "COLUMN_NAME",
                "ASC_OR_DESC", "FILTER_CONDITION"));
            print("identifier " + table,
                  () -> rows(all.getBestRowIdentifier(null, "public", table, 0, false)));
        }
        print("imported", () -> rows(all.getImportedKeys(null, "public", "things")));
        print("exported", () -> rows(all.getExportedKeys(null, "public", "things")));
        print("crossed", () -> rows(all.getCrossReference(null, null, "a", null, null, "b")));
        print("types", () -> rows(all.getTypeInfo(), "TYPE_NAME", "DATA_TYPE").stream()
            .filter(row -> row.get(0).matches("_?(int8|text|numeric|timestamptz|json|uuid)"))
            .map(String::valueOf).sorted().toList());
        print("keywords", () -> List.of(all.getSQLKeywords().split(",")).contains("limit"));
        print("functions", () -> rows(all.getFunctions(null, "public", "%")));
        print("arguments", () -> rows(all.getFunctionColumns(null, "public", "%", "%")));
        print("procedures", () -> rows(all.getProcedures(null, "public", "%")));
        print("user types", () -> rows(all.getUDTs(null, "public", "absent", null)));
        print("rights", () -> rows(all.getTablePrivileges(null, "public", "plain"), "PRIVILEGE")
            .contains(List.of("SELECT")));
        print("column rights", () -> rows(all.getColumnPrivileges(null, "public", "plain", "n"),
                                          "PRIVILEGE").contains(List.of("SELECT")));
        print("isolation", all::getDefaultTransactionIsolation);
        print("index keys", all::getMaxColumnsInIndex);
        print("name size", () -> all.getMaxTableNameLength() >= 63);
    }

    public static void main(String[] arguments) throws SQLException {
        // The first has text parameters, and the second binary ones and binary results.
        for (String mode : List.of("binaryTransfer=false", "prepareThreshold=-1")) {
            try (Connection connection = DriverManager.getConnection(arguments[0] + "&" + mode)) {
                parameters(connection, mode);
            }
        }
        try (Connection connection = DriverManager.getConnection(arguments[0])) {
            metadata(connection.getMetaData());
        }
    }
}
