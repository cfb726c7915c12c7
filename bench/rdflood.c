// Loads a Kafka broker at full speed with librdkafka, as steady/flood.go does with franz-go.
// SPDX-License-Identifier: Apache-2.0
#include <getopt.h>
#include <inttypes.h>
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/stats.h"

#define POLL_MS 100

struct flood {
    const char *mode, *brokers, *topic;
    const char *window, *fetch_bytes; /* as librdkafka's settings take them */
    int64_t partitions, records, record_bytes, producers;
    char *value;
    pthread_barrier_t ready;
};

struct consumer {
    const struct flood *flood;
    int64_t *offsets_next;
    int64_t count;
};

static int64_t positive(const char *text)
{
    char *end;
    int64_t number = strtoll(text, &end, 10);
    if (number < 1 || number > INT32_MAX || *end)
        stats_die_of("'%s' is not a positive number of 32 bits", text);
    return number;
}

static void options_read(struct flood *flood, int argc, char **argv)
{
    static const struct option options[] = {
        {"mode", required_argument, NULL, 0},        {"brokers", required_argument, NULL, 0},
        {"topic", required_argument, NULL, 0},       {"window", required_argument, NULL, 0},
        {"fetch-bytes", required_argument, NULL, 0}, {"partitions", required_argument, NULL, 0},
        {"records", required_argument, NULL, 0},     {"record-bytes", required_argument, NULL, 0},
        {"producers", required_argument, NULL, 0},   {0}};
    const char *values[COUNT_OF(options) - 1] = {0};
    int index = 0;
    while (getopt_long(argc, argv, "", options, &index) == 0)
        values[index] = optarg;
    for (size_t i = 0; i < COUNT_OF(values); i++) {
        if (!values[i])
            stats_die_of("--%s is missing; steady/flood.go describes the options", options[i].name);
    }
    *flood = (struct flood){.mode = values[0],
                            .brokers = values[1],
                            .topic = values[2],
                            .window = values[3],
                            .fetch_bytes = values[4],
                            .partitions = positive(values[5]),
                            .records = positive(values[6]),
                            .record_bytes = positive(values[7]),
                            .producers = positive(values[8])};
    if (flood->records % flood->producers)
        stats_die_of("--records must be a multiple of --producers");
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char error[256];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof(error)) != RD_KAFKA_CONF_OK)
        stats_die_of("%s", error);
}

static rd_kafka_t *client_new(const struct flood *flood, rd_kafka_type_t type,
                              rd_kafka_conf_t *take_conf)
{
    char error[256];
    set(take_conf, "bootstrap.servers", flood->brokers);
    set(take_conf, "socket.nagle.disable", "true");
    rd_kafka_t *client = rd_kafka_new(type, take_conf, error, sizeof(error));
    if (!client)
        stats_die_of("%s", error);
    return client;
}

static rd_kafka_topic_t *topic_new(const struct flood *flood, rd_kafka_t *client)
{
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, flood->topic, NULL);
    if (!topic)
        stats_die_of("%s: %s", flood->topic, rd_kafka_err2str(rd_kafka_last_error()));
    return topic;
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque)
{
    (void)client;
    if (message->err)
        stats_die_of("produce: %s", rd_kafka_err2str(message->err));
    --*(int64_t *)opaque;
}

/* Returns when all records are acknowledged. on_delivery() decrements `pending`. */
static void send_records(const struct flood *flood, rd_kafka_t *client, int64_t *pending,
                         int64_t count)
{
    rd_kafka_topic_t *topic = topic_new(flood, client);
    int64_t window = positive(flood->window);
    while (count > 0 || *pending > 0) {
        for (; count > 0 && *pending < window; count--, ++*pending) {
            if (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, 0, flood->value,
                                 (size_t)flood->record_bytes, NULL, 0, NULL) != 0)
                stats_die_of("produce: %s", rd_kafka_err2str(rd_kafka_last_error()));
        }
        rd_kafka_poll(client, POLL_MS);
    }
}

static void *produce(void *opaque)
{
    struct flood *flood = opaque;
    int64_t pending = 0;
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "enable.idempotence", "true");
    /* A request has only one partition's batch, so the others keep the default linger of 5 ms. */
    if (positive(flood->window) == 1)
        set(conf, "linger.ms", "0");
    rd_kafka_conf_set_opaque(conf, &pending);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_t *client = client_new(flood, RD_KAFKA_PRODUCER, conf);
    send_records(flood, client, &pending, 1);
    pthread_barrier_wait(&flood->ready);
    send_records(flood, client, &pending, flood->records / flood->producers - 1);
    return NULL;
}

static void on_record(rd_kafka_message_t *message, void *opaque)
{
    struct consumer *consumer = opaque;
    if (message->err)
        stats_die_of("fetch: %s", rd_kafka_message_errstr(message));
    if (message->offset != consumer->offsets_next[message->partition]++ ||
        message->len != (size_t)consumer->flood->record_bytes)
        stats_die_of("partition %" PRId32 " has a wrong record at offset %" PRId64,
                     message->partition, message->offset);
    consumer->count++;
}

/* Reads the topic from its start, which must yield exactly the records of the flood. */
static void consume(const struct flood *flood)
{
    struct consumer consumer = {.flood = flood,
                                .offsets_next = calloc((size_t)flood->partitions, sizeof(int64_t))};
    if (!consumer.offsets_next)
        stats_die("calloc");
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "fetch.max.bytes", flood->fetch_bytes);
    set(conf, "message.max.bytes", flood->fetch_bytes); /* it must not be the greater one */
    set(conf, "check.crcs", "true");
    /* The client stops fetching for a second whenever its queue is full. */
    set(conf, "queued.min.messages", "10000000");
    set(conf, "queued.max.messages.kbytes", "2000000");
    rd_kafka_t *client = client_new(flood, RD_KAFKA_CONSUMER, conf);
    rd_kafka_topic_t *topic = topic_new(flood, client);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(client);
    for (int32_t partition = 0; partition < flood->partitions; partition++) {
        if (rd_kafka_consume_start_queue(topic, partition, 0, queue) != 0)
            stats_die_of("consume: %s", rd_kafka_err2str(rd_kafka_last_error()));
    }
    while (consumer.count < flood->records)
        rd_kafka_consume_callback_queue(queue, POLL_MS, on_record, &consumer);
    if (consumer.count != flood->records)
        stats_die_of("%" PRId64 " records arrived, expected %" PRId64, consumer.count,
                     flood->records);
    free(consumer.offsets_next);
}

/* The clock starts when each producer has the acknowledgement of one record. The clients are not
 * destroyed, because that would be charged to the server. */
int main(int argc, char **argv)
{
    struct flood flood;
    options_read(&flood, argc, argv);
    bool is_tail = !strcmp(flood.mode, "flood-tail");
    bool produces = is_tail || !strcmp(flood.mode, "flood");
    bool consumes = is_tail || !strcmp(flood.mode, "flood-read");
    if (!produces && !consumes)
        stats_die_of("unknown mode '%s'", flood.mode);
    int64_t thread_count = produces ? flood.producers : 0;
    pthread_t *threads = calloc((size_t)flood.producers, sizeof(*threads));
    flood.value = malloc((size_t)flood.record_bytes);
    if (!threads || !flood.value)
        stats_die("malloc");
    memset(flood.value, 'x', (size_t)flood.record_bytes);
    pthread_barrier_init(&flood.ready, NULL, (unsigned)thread_count + 1);
    for (int64_t i = 0; i < thread_count; i++) {
        if (pthread_create(&threads[i], NULL, produce, &flood) != 0)
            stats_die_of("cannot start a producer's thread");
    }
    pthread_barrier_wait(&flood.ready);
    uint64_t start_ns = stats_now_ns(), start_cpu_ns = stats_cpu_ns(getpid());
    if (consumes)
        consume(&flood);
    for (int64_t i = 0; i < thread_count; i++)
        pthread_join(threads[i], NULL);
    double taken_ns = (double)(stats_now_ns() - start_ns);
    printf("{\"records_s\": %.1f, \"client_busy\": %.3f}\n",
           (double)(flood.records - thread_count) * 1e9 / taken_ns,
           (double)(stats_cpu_ns(getpid()) - start_cpu_ns) / taken_ns);
    fflush(stdout);
    _exit(0); /* exit() would run the libraries' destructors under the clients' threads */
}
