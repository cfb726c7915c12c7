// Runs the controllers of many test clusters in one JVM. See ../controllers.py.
// SPDX-License-Identifier: Apache-2.0
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.common.message.BrokerRegistrationRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsTopic;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*; // has Exit from Kafka 4.4 on
import org.apache.kafka.controller.BrokerIdAndEpoch;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.metadata.placement.PartitionAssignment;
import org.apache.kafka.metadata.placement.ReplicaPlacer;
import org.apache.kafka.metadata.placement.TopicAssignment;
import scala.Option;

/** One run of bin/java. A controller's threads belong to this group, which identifies them. */
public class Host extends ThreadGroup implements Runnable {
    /** A controller must have stopped before its successor opens the same directory. */
    private static final Map<Path, Object> LOCKS = new ConcurrentHashMap<>();

    private final Socket client;
    private List<String> words;

    private Host(Socket client) {
        super("controller");
        this.client = client;
    }

    private void finish(int status, Object message) {
        try (client) {
            client.getOutputStream().write((status + " " + message + "\n").getBytes());
        } catch (IOException killed) {
            // The process that would have exited with this status is gone.
        }
    }

    /** A fatal error ends its own controller, not the others. */
    private static void exit(int status, String message) {
        if (Thread.currentThread().getThreadGroup() instanceof Host host) {
            host.finish(status, "the controller exited: " + message);
        }
        throw new IllegalStateException("a controller exited with status " + status);
    }

    /** Returns a variable that bin/java has passed on, or null. */
    private String variable(String name) {
        return words.stream().filter(word -> word.startsWith(name + "=")).findFirst()
                .map(word -> word.substring(name.length() + 1)).orElse(null);
    }

    /** The JVM has one working directory and one environment, so references are resolved here. */
    private Properties settings(Path directory, String file) throws IOException {
        Properties settings = Utils.loadProps(directory.resolve(file).toString());
        settings.replaceAll((name, value) -> value.toString().startsWith("${env:")
                ? variable(value.toString().replaceAll("^[$][{]env:|[}]$", "")) : value);
        settings.replaceAll((name, value) -> name.toString().matches(".*[.](dirs?|location)")
                ? directory.resolve(value.toString()).toString() : value);
        return settings;
    }

    private void format(Path directory, List<String> arguments) throws IOException {
        int at = arguments.indexOf("--config") + 1;
        Path file = Files.createTempFile("leat-format-", ".properties");
        try {
            try (OutputStream out = Files.newOutputStream(file)) {
                settings(directory, arguments.set(at, file.toString())).store(out, null);
            }
            finish(StorageTool.execute(arguments.toArray(String[]::new),
                    new PrintStream(OutputStream.nullOutputStream())), "formatted");
        } finally {
            Files.delete(file);
        }
    }

    private void serve(Properties settings) throws IOException, ReflectiveOperationException {
        Arrangement arrangement = null;
        if (variable("LEAT_CONTROLLER_ARRANGED") != null) {
            arrangement = new Arrangement();
            settings.putAll(Arrangement.SETTINGS);
        }
        KafkaRaftServer server = new KafkaRaftServer(KafkaConfig.fromProps(settings, false),
                arrangement == null ? Time.SYSTEM : arrangement);
        try {
            if (arrangement != null) {
                arrangement.attach(server);
            }
            server.startup();
            client.getInputStream().read();
        } finally {
            server.shutdown();
        }
    }

    @Override
    public void run() {
        try {
            BufferedReader reader = new BufferedReader(
                    new InputStreamReader(client.getInputStream(), StandardCharsets.UTF_8));
            words = new ArrayList<>(reader.lines().takeWhile(s -> !s.isEmpty()).toList());
            if (words.isEmpty()) {
                finish(1, "no command");
                return;
            }
            Path directory = Path.of(words.get(0));
            int tool = words.indexOf("kafka.tools.StorageTool");
            synchronized (LOCKS.computeIfAbsent(directory, each -> new Object())) {
                if (words.size() == 1) {
                    finish(0, "no controller uses the directory");
                } else if (tool >= 0) {
                    format(directory, words.subList(tool + 1, words.size()));
                } else {
                    serve(settings(directory, words.get(words.indexOf("kafka.Kafka") + 1)));
                }
            }
        } catch (IOException | ReflectiveOperationException | RuntimeException error) {
            finish(1, error);
        }
    }

    public static void main(String[] arguments) throws IOException {
        Exit.setExitProcedure(Host::exit);
        Exit.setHaltProcedure(Host::exit);
        try (ServerSocket listener = new ServerSocket(Integer.parseInt(arguments[0]), 100,
                InetAddress.getLoopbackAddress())) {
            while (true) {
                Host host = new Host(listener.accept());
                new Thread(host, host).start();
            }
        }
    }
}

/**
 * Gives every new partition the three replicas of lib/modes/nodes.py. The controller is the one place
 * that all creations pass, whichever client or protocol began them. Kafka has no setting for this.
 */
class Arrangement implements Time {
    /**
     * No controller fails here, so only the first election has to be quick. Empty records cost CPU
     * time in every idle cluster, and JMX has one lock for all controllers of the JVM.
     */
    static final Map<String, String> SETTINGS = Map.of(
            "controller.quorum.election.timeout.ms", "500",
            "controller.quorum.fetch.timeout.ms", "20000",
            "metadata.max.idle.interval.ms", "0",
            "metric.reporters", "",
            "metrics.jmx.exclude", ".*",
            "num.io.threads", "2",
            "num.network.threads", "1");

    private static final List<Integer> LED = List.of(2, 3, 1), COORDINATED = List.of(3, 2, 1);
    private static final String COORDINATORS_TOPICS =
            "__(leat_metadata|consumer_offsets|transaction_state|share_group_state)";

    private volatile ControllerServer starting;

    private static Field field(Object owner, String name) throws NoSuchFieldException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    /** An invalid assignment is kept, so that the controller refuses it. */
    private static List<Integer> replicas(String topic, List<Integer> asked) {
        if (asked.isEmpty() || !LED.containsAll(asked)
                || asked.stream().distinct().count() < asked.size()) {
            return asked;
        }
        return topic.matches(COORDINATORS_TOPICS) ? COORDINATED : LED;
    }

    private static void reassign(Object request) {
        if (request instanceof CreateTopicsRequestData creation) {
            creation.topics().forEach(topic -> topic.assignments().forEach(
                    each -> each.setBrokerIds(replicas(topic.name(), each.brokerIds()))));
        } else if (request instanceof CreatePartitionsTopic topic && topic.assignments() != null) {
            topic.assignments().forEach(
                    each -> each.setBrokerIds(replicas(topic.name(), each.brokerIds())));
        } else if (request instanceof List<?> requests) {
            requests.forEach(Arrangement::reassign);
        }
    }

    /** A node restarts only after its process has ended, so it need not wait out its session. */
    private static void endSession(Object brokers, int id) throws ReflectiveOperationException {
        Object heartbeats = field(brokers, "heartbeatManager").get(brokers);
        if (heartbeats != null) { // in the active controller
            Object tracker = field(heartbeats, "tracker").get(heartbeats);
            ((Map<?, ?>) field(tracker, "contactTimes").get(tracker)).keySet()
                    .removeIf(broker -> ((BrokerIdAndEpoch) broker).id() == id);
        }
    }

    /** The loader applies ACLs and tokens after the response. The barrier waits for that here. */
    private static void awaitLoader(Object loader) throws ReflectiveOperationException {
        var wait = loader.getClass().getDeclaredMethod("waitForAllEventsToBeHandled");
        wait.setAccessible(true);
        wait.invoke(loader);
    }

    void attach(KafkaRaftServer server) throws ReflectiveOperationException {
        starting = (ControllerServer) ((Option<?>) field(server, "controller").get(server)).get();
    }

    /** Requests arrive before startup() returns, but their handlers read the clock first. */
    @Override
    public long nanoseconds() {
        if (starting != null) {
            synchronized (this) {
                if (starting != null && starting.controllerApis() != null) {
                    try {
                        install(starting);
                    } catch (ReflectiveOperationException error) {
                        throw new IllegalStateException(error);
                    }
                    starting = null;
                }
            }
        }
        return Time.SYSTEM.nanoseconds();
    }

    @Override
    public long milliseconds() {
        return Time.SYSTEM.milliseconds();
    }

    @Override
    public void sleep(long ms) {
        Time.SYSTEM.sleep(ms);
    }

    @Override
    public void waitObject(Object object, Supplier<Boolean> condition, long deadlineMs)
            throws InterruptedException {
        Time.SYSTEM.waitObject(object, condition, deadlineMs);
    }

    private static void install(ControllerServer server) throws ReflectiveOperationException {
        Controller controller = server.controller();
        Object brokers = field(controller, "clusterControl").get(controller);
        var placer = (ReplicaPlacer) field(brokers, "replicaPlacer").get(brokers);
        // Kafka's placer still refuses an impossible replication factor.
        field(brokers, "replicaPlacer").set(brokers, (ReplicaPlacer) (wanted, cluster) ->
                new TopicAssignment(Collections.nCopies(
                        placer.place(wanted, cluster).assignments().size(),
                        new PartitionAssignment(LED, cluster))));
        field(server.controllerApis(), "controller").set(server.controllerApis(),
                Proxy.newProxyInstance(Controller.class.getClassLoader(),
                        new Class<?>[] {Controller.class}, (proxy, method, arguments) -> {
                            if (method.getName().matches("create(Topics|Partitions)")) {
                                reassign(arguments[1]);
                            } else if (method.getName().equals("registerBroker")) {
                                endSession(brokers,
                                        ((BrokerRegistrationRequestData) arguments[1]).brokerId());
                            } else if (method.getName().equals("listPartitionReassignments")) {
                                awaitLoader(server.sharedServer().loader());
                            }
                            try {
                                return method.invoke(controller, arguments);
                            } catch (InvocationTargetException error) {
                                throw error.getCause();
                            }
                        }));
    }
}
