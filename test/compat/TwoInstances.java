// Two Kafka Streams instances share a group's tasks (KIP-1071); the server and one get killed.
// SPDX-License-Identifier: Apache-2.0
// usage: java -cp JARS TwoInstances.java LEATD FOLDER THIS_FILE [static]; exits with 1 if a count
// is wrong. With "static", the instances are static members, and one of them is restarted.
import java.io.File;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.StreamsGroupDescription;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Produced;

public class TwoInstances {
    static final String[] WORDS = {"leat", "mill", "water", "wheel", "stone", "flour"};
    static final String GROUP = "shared-words";
    static boolean isStatic;
    static final int LINES = 1000;
    static final int TASKS = 8;
    static final long DEADLINE_MS = 300_000;

    interface Condition {
        boolean holds() throws Exception;
    }

    static Properties common(String bootstrap) {
        Properties p = new Properties();
        p.put("bootstrap.servers", bootstrap);
        return p;
    }

    static void await(String what, Condition condition) throws Exception {
        long until = System.currentTimeMillis() + DEADLINE_MS;
        while (!condition.holds()) {
            if (System.currentTimeMillis() > until) {
                throw new IllegalStateException("in vain: " + what);
            }
            Thread.sleep(50);
        }
    }

    /* Runs one instance of the application until stdin closes. */
    static void work(String bootstrap, String folder) throws Exception {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("shared-lines")
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word)
            .count()
            .toStream()
            .to("shared-counts", Produced.with(Serdes.String(), Serdes.Long()));
        Properties p = common(bootstrap);
        p.put(StreamsConfig.APPLICATION_ID_CONFIG, GROUP);
        p.put(StreamsConfig.STATE_DIR_CONFIG, folder);
        p.put("group.protocol", "streams");
        p.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        p.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 100);
        p.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        p.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        p.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        p.put("auto.offset.reset", "earliest");
        if (isStatic) {
            p.put("group.instance.id", new File(folder).getName());
        }
        KafkaStreams streams = new KafkaStreams(builder.build(), p);
        streams.start();
        while (System.in.read() >= 0) {
        }
        streams.close(Duration.ofSeconds(30));
        System.exit(0);
    }

    static Process process(String log, String... command) throws Exception {
        return new ProcessBuilder(command)
            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
            .redirectError(ProcessBuilder.Redirect.appendTo(new File(log)))
            .start();
    }

    static Process instance(String source, String bootstrap, String folder) throws Exception {
        return process(folder + ".log", "java", "-XX:TieredStopAtLevel=1", "-cp",
                       System.getProperty("java.class.path"), source, "work", bootstrap, folder,
                       isStatic ? "static" : "dynamic");
    }

    static Process server(String leatd, String bootstrap, String folder) throws Exception {
        Process server = process(folder + "-server.log", leatd, "--nats-listen", "none", "--data",
                                 folder + "-data", "--listen", bootstrap);
        int port = Integer.parseInt(bootstrap.split(":")[1]);
        await("the server listens", () -> {
            try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
                return true;
            } catch (java.io.IOException e) {
                return false;
            }
        });
        return server;
    }

    static void produce(String bootstrap, Map<String, Long> wanted, int seed) {
        Random random = new Random(seed);
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(
                 common(bootstrap), new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < LINES; i++) {
                StringBuilder line = new StringBuilder();
                for (int j = 0; j < 3; j++) {
                    String word = WORDS[random.nextInt(WORDS.length)];
                    wanted.merge(word, 1L, Long::sum);
                    line.append(j == 0 ? "" : " ").append(word);
                }
                producer.send(
                    new ProducerRecord<>("shared-lines", Integer.toString(i), line.toString()));
            }
        }
    }

    /* Each word's count must increase in steps of one, whichever instance counted it. */
    static boolean read(KafkaConsumer<String, Long> consumer, Map<String, Long> seen,
                        Map<String, Long> wanted) {
        for (ConsumerRecord<String, Long> record : consumer.poll(Duration.ofMillis(100))) {
            long before = seen.getOrDefault(record.key(), 0L);
            if (record.value() != before + 1) {
                throw new IllegalStateException(
                    record.key() + ": " + record.value() + " after " + before);
            }
            seen.put(record.key(), record.value());
        }
        return seen.equals(wanted);
    }

    /* Returns whether all tasks are assigned to `members` members, each with at least one. */
    static boolean isShared(Admin admin, int members) throws Exception {
        StreamsGroupDescription group =
            admin.describeStreamsGroups(List.of(GROUP)).describedGroups().get(GROUP).get();
        int tasks = group.members().stream()
            .flatMap(member -> member.assignment().activeTasks().stream())
            .mapToInt(ids -> ids.partitions().size()).sum();
        return group.members().size() == members && tasks == TASKS
            && group.groupState().toString().equals("Stable")
            && group.members().stream().noneMatch(m -> m.assignment().activeTasks().isEmpty());
    }

    static int epoch(Admin admin) throws Exception {
        return admin.describeStreamsGroups(List.of(GROUP)).describedGroups().get(GROUP).get()
            .groupEpoch();
    }

    /* Returns the number of members that have left, but whose places are kept. */
    static long absent(Admin admin) throws Exception {
        return admin.describeStreamsGroups(List.of(GROUP)).describedGroups().get(GROUP).get()
            .members().stream().filter(member -> member.memberEpoch() == -2).count();
    }

    /* processes: server, instances */
    static long run(String leatd, String folder, String source, List<Process> processes)
        throws Exception {
        String bootstrap;
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            bootstrap = "127.0.0.1:" + free.getLocalPort();
        }
        processes.add(server(leatd, bootstrap, folder));
        Map<String, Long> wanted = new HashMap<>();
        Map<String, Long> seen = new HashMap<>();
        Properties p = common(bootstrap);
        p.put("group.id", "shared-reader");
        p.put("isolation.level", "read_committed");
        p.put("auto.offset.reset", "earliest");
        try (Admin admin = Admin.create(common(bootstrap));
             KafkaConsumer<String, Long> consumer =
                 new KafkaConsumer<>(p, new StringDeserializer(), new LongDeserializer())) {
            admin.createTopics(List.of(new NewTopic("shared-lines", 4, (short) 1),
                                       new NewTopic("shared-counts", 1, (short) 1))).all().get();
            consumer.subscribe(List.of("shared-counts"));
            processes.add(instance(source, bootstrap, folder + "-one"));
            produce(bootstrap, wanted, 0);
            await("the first instance counts", () -> read(consumer, seen, wanted));
            processes.add(instance(source, bootstrap, folder + "-two"));
            await("two instances share the tasks", () -> isShared(admin, 2));
            produce(bootstrap, wanted, 1);
            await("both count", () -> read(consumer, seen, wanted));
            int epoch = epoch(admin);
            if (isStatic) {
                processes.get(1).getOutputStream().close();
                processes.get(1).waitFor();
                await("the first keeps its place", () -> absent(admin) == 1);
                processes.set(1, instance(source, bootstrap, folder + "-one"));
                produce(bootstrap, wanted, 2);
                await("both count after the restart", () -> read(consumer, seen, wanted));
                if (epoch(admin) != epoch || !isShared(admin, 2)) {
                    throw new IllegalStateException("the restart moved tasks");
                }
                return sum(wanted);
            }
            processes.get(0).destroyForcibly().waitFor();
            processes.set(0, server(leatd, bootstrap, folder));
            produce(bootstrap, wanted, 2);
            await("both count after the server's end", () -> read(consumer, seen, wanted));
            if (epoch(admin) != epoch) {
                throw new IllegalStateException("the server's end moved tasks");
            }
            processes.get(1).destroyForcibly().waitFor();
            produce(bootstrap, wanted, 3);
            await("the second goes on alone", () -> read(consumer, seen, wanted));
            await("the first is out", () -> isShared(admin, 1));
            processes.set(1, instance(source, bootstrap, folder + "-one"));
            await("the first is back", () -> isShared(admin, 2));
            produce(bootstrap, wanted, 4);
            await("both count again", () -> read(consumer, seen, wanted));
            for (Process instance : processes.subList(1, 3)) {
                instance.getOutputStream().close();
                instance.waitFor();
            }
            admin.deleteStreamsGroups(List.of(GROUP)).all().get();
        }
        return sum(wanted);
    }

    static long sum(Map<String, Long> counts) {
        return counts.values().stream().mapToLong(n -> n).sum();
    }

    public static void main(String[] arguments) throws Exception {
        isStatic = arguments.length > 3 && arguments[3].equals("static");
        if (arguments[0].equals("work")) {
            work(arguments[1], arguments[2]);
        }
        List<Process> processes = new ArrayList<>();
        try {
            System.out.println(
                "shared " + run(arguments[0], arguments[1], arguments[2], processes));
        } finally {
            processes.forEach(Process::destroyForcibly);
        }
        System.exit(0);
    }
}
