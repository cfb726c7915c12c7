// Runs Flink SQL in a mini cluster, for flink.py and bench/streaming.py.
// SPDX-License-Identifier: Apache-2.0
//
// The argument names a file or a pipe with one command on each line:
//   SET key value       sets an option for later jobs
//   PRINT name SELECT   adds a query to the next job, which prints lines such as "name> +I[1, a]"
//   INSERT ...          adds the statement to the next job
//   START, AWAIT, STOP  starts the job, waits for its end, or cancels it
// Any other line is executed as SQL.
import java.io.BufferedReader;
import java.io.FileReader;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.StatementSet;
import org.apache.flink.table.api.TableDescriptor;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.api.TableResult;

public class FlinkSql {
    private final TableEnvironment tables =
        TableEnvironment.create(EnvironmentSettings.inStreamingMode());
    private StatementSet next = tables.createStatementSet();
    private TableResult job;

    private FlinkSql() {
        for (String key : new String[] {"rest.address", "rest.bind-address", "jobmanager.bind-host",
                 "jobmanager.rpc.address", "taskmanager.bind-host", "taskmanager.host"}) {
            tables.getConfig().set(key, "127.0.0.1");
        }
        tables.getConfig().set("parallelism.default", "1").set("table.local-time-zone", "UTC")
            .set("restart-strategy.type", "none");
    }

    private void execute(String line) throws Exception {
        String[] words = line.split(" ", 3);
        switch (words[0]) {
            case "SET" -> tables.getConfig().set(words[1], words[2]);
            case "PRINT" -> next.addInsert(
                TableDescriptor.forConnector("print").option("print-identifier", words[1]).build(),
                tables.sqlQuery(words[2]));
            case "INSERT" -> next.addInsertSql(line);
            case "START" -> {
                job = next.execute();
                next = tables.createStatementSet();
            }
            case "AWAIT" -> job.await();
            case "STOP" -> job.getJobClient().orElseThrow().cancel().get();
            default -> tables.executeSql(line);
        }
    }

    public static void main(String[] arguments) {
        try (BufferedReader lines = new BufferedReader(new FileReader(arguments[0]))) {
            FlinkSql flink = new FlinkSql();
            for (String line; (line = lines.readLine()) != null;) {
                flink.execute(line);
            }
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
