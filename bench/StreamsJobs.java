// The queries of streaming.py as Kafka Streams applications, exactly once.
// SPDX-License-Identifier: Apache-2.0
//
// The argument names a pipe with one command on each line:
//   START query prefix address commit_ms   runs a query over the topics that begin with the prefix
//   STOP                                   closes it
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;

public class StreamsJobs {
    @JsonIgnoreProperties(ignoreUnknown = true)
    public static class Event {
        public long ts;
        public long id;
        public String shop;
        public long total;
    }

    private static final ObjectReader READER = new ObjectMapper().readerFor(Event.class);
    private static final Serde<String> TEXT = Serdes.String();
    private static final Duration DELAY = Duration.ofSeconds(1);

    private static Event parse(String topic, byte[] value) {
        try {
            return READER.readValue(value);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static KStream<String, Event> events(StreamsBuilder builder, String topic) {
        Serde<Event> json = Serdes.serdeFrom((name, event) -> null, StreamsJobs::parse);
        return builder.stream(topic, Consumed.with(TEXT, json).withTimestampExtractor(
            (record, previous) -> ((Event) record.value()).ts));
    }

    // The input is already keyed by the column that a query groups or joins by.
    private static KStream<String, String> query(StreamsBuilder builder, String name,
                                                 String prefix) {
        KStream<String, Event> orders = events(builder, prefix + "_orders");
        return switch (name) {
            case "filter" -> orders.filter((key, order) -> order.total > 900).mapValues(order ->
                "{\"id\":" + order.id + ",\"shop\":\"" + order.shop + "\",\"total\":" + order.total
                + "}");
            case "sum" -> orders.mapValues(order -> order.total).groupByKey()
                .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), DELAY))
                .reduce(Long::sum, Materialized.with(TEXT, Serdes.Long()))
                .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
                .toStream().map((key, total) -> KeyValue.pair(key.key(),
                    "{\"shop\":\"" + key.key() + "\",\"total\":" + total + "}"));
            case "join" -> orders.mapValues(order -> order.total).join(
                events(builder, prefix + "_payments").mapValues(payment -> payment.total),
                (id, total, paid) -> "{\"id\":" + id + ",\"total\":" + total + ",\"paid\":" + paid
                    + "}",
                JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(10), DELAY)
                    .before(Duration.ZERO),
                StreamJoined.with(TEXT, Serdes.Long(), Serdes.Long()));
            default -> throw new IllegalArgumentException(name);
        };
    }

    private static KafkaStreams start(String name, String prefix, String address, String commitMs) {
        Properties settings = new Properties();
        settings.put("application.id", prefix);
        settings.put("bootstrap.servers", address);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("commit.interval.ms", commitMs);
        if (name.equals("join")) {
            // Without this wait, a join reads ahead in one topic and misses the other's records.
            settings.put("max.task.idle.ms", "1000");
        } else {
            // The join keeps RocksDB, because a store in memory visits every time within the span.
            settings.put("dsl.store.suppliers.class",
                         BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
        }
        StreamsBuilder builder = new StreamsBuilder();
        query(builder, name, prefix).to(prefix + "_out", Produced.with(TEXT, TEXT));
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.start();
        return streams;
    }

    public static void main(String[] arguments) throws IOException {
        KafkaStreams streams = null;
        try (BufferedReader lines = new BufferedReader(new FileReader(arguments[0]))) {
            for (String line; (line = lines.readLine()) != null;) {
                String[] words = line.split(" ");
                if (words[0].equals("START")) {
                    streams = start(words[1], words[2], words[3], words[4]);
                } else {
                    streams.close();
                }
            }
        }
    }
}
