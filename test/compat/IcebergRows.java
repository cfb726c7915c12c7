// Reads the table default.t with Apache Iceberg's Java library, for iceberg_readers.py.
// SPDX-License-Identifier: Apache-2.0
//
// Each line of input is a JSON object with the catalogue's properties, and optionally a filter.
// The response is a line with the rows, whose values have the forms of an ad-hoc query.
import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.temporal.Temporal;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.expressions.ExpressionParser;
import org.apache.iceberg.io.CloseableIterable;
import org.apache.iceberg.rest.RESTCatalog;
import org.apache.iceberg.util.ByteBuffers;

public class IcebergRows {
    private static final ObjectMapper JSON = new ObjectMapper();

    private static Object plain(Object value) {
        if (value instanceof ByteBuffer bytes)
            return Map.of("base64", ByteBuffers.toByteArray(bytes));
        return value instanceof Temporal || value instanceof BigDecimal ? value.toString() : value;
    }

    private static List<List<Object>> read(JsonNode request) throws IOException {
        List<List<Object>> rows = new ArrayList<>();
        try (RESTCatalog catalog = new RESTCatalog()) {
            catalog.initialize("leat", JSON.convertValue(
                request.get("properties"), new TypeReference<Map<String, String>>() {}));
            try (CloseableIterable<Record> records =
                     IcebergGenerics.read(catalog.loadTable(TableIdentifier.of("default", "t")))
                         .where(ExpressionParser.fromJson(request.get("filter").toString()))
                         .build()) {
                for (Record record : records) {
                    List<Object> row = new ArrayList<>();
                    for (int i = 0; i < record.size(); i++)
                        row.add(plain(record.get(i)));
                    rows.add(row);
                }
            }
        }
        return rows;
    }

    public static void main(String[] args) throws IOException {
        BufferedReader input =
            new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null;) {
            System.out.write(JSON.writeValueAsBytes(read(JSON.readTree(line))));
            System.out.println();
        }
    }
}
