// Kafka Streams counts numbers by their last digit, exactly once, with either group protocol.
// SPDX-License-Identifier: Apache-2.0
// usage: java -cp JARS Counts.java BOOTSTRAP FOLDER TOPIC; runs until stdin closes.
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler;

public class Counts {
    /* Writes every count update to counts-PROTOCOL, so lost or duplicate updates are visible. */
    static KafkaStreams start(String bootstrap, String folder, String topic, String protocol) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(topic)
            .groupBy((key, value) -> value.substring(value.length() - 1))
            .count()
            .toStream()
            .mapValues(count -> Long.toString(count))
            .to("counts-" + protocol);
        Properties p = new Properties();
        p.put("bootstrap.servers", bootstrap);
        p.put("group.protocol", protocol);
        p.put("auto.offset.reset", "earliest");
        p.put("topic.min.insync.replicas", "2");
        p.put(StreamsConfig.APPLICATION_ID_CONFIG, "by-digit-" + protocol);
        p.put(StreamsConfig.STATE_DIR_CONFIG, folder + "/" + protocol);
        p.put(StreamsConfig.REPLICATION_FACTOR_CONFIG, 3);
        p.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        p.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 1000);
        p.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        p.put(StreamsConfig.producerPrefix("transaction.timeout.ms"), 120_000);
        p.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        p.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        KafkaStreams streams = new KafkaStreams(builder.build(), p);
        streams.setStateListener((now, before) -> {
            System.out.println(protocol + " " + now);
            if (now == KafkaStreams.State.ERROR) {
                System.exit(1);
            }
        });
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            return StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.start();
        return streams;
    }

    public static void main(String[] arguments) throws Exception {
        List<KafkaStreams> all = new ArrayList<>();
        for (String protocol : List.of("classic", "streams")) {
            all.add(start(arguments[0], arguments[1], arguments[2], protocol));
        }
        while (System.in.read() >= 0) {
        }
        for (KafkaStreams streams : all) {
            streams.close(Duration.ofSeconds(30));
        }
    }
}
