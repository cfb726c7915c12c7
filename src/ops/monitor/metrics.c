// Collects the counters of all rooms under the metric names that existing dashboards use.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/metrics.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/forecast.h"
#include "jetstream/report.h"
#include "kafka/report.h"
#include "lib/base/exposition.h"
#include "mqtt/session/session.h"
#include "mqtt/shard/shard.h"
#include "nats/report/report.h"
#include "ops/bucket/bucket.h"
#include "ops/monitor/health.h"
#include "ops/repair/repair.h"
#include "sql/continuous/report.h"
#include "sql/postgres/postgres.h"
#include "state/telemetry/telemetry.h"

/* A scrape in flight, waiting for the topic statistics and the kernel's process statistics. */
struct metrics {
    struct core_work work;
    struct server_process process;
    struct text pushed; /* client telemetry as received; the worker thread sorts it into `sorted` */
    struct text sorted;
    struct text jetstream;
    struct monitor_health health;
    bool lacks_health; /* memory ran out */
    struct os *os;
    struct monitor_pages *pages;
    struct admin_call *call;
    enum admin_topics_names names;
};

/* Sums over all cores. */
struct totals {
    uint64_t accepted;
    uint64_t bytes_in;
    uint64_t bytes_out;
    uint64_t turns;
    uint64_t moved;
    uint64_t connections;
};

static struct totals totals_of(const struct monitor_pages *pages)
{
    struct reactor *reactor = pages->options.reactor;
    struct totals totals = {0};
    for (unsigned i = 0; i < reactor_core_count(reactor); i++) {
        const struct core_metrics *core = core_metrics(reactor_core(reactor, i));
        totals.accepted += metric_get(&core->accepted);
        totals.bytes_in += metric_get(&core->bytes_in);
        totals.bytes_out += metric_get(&core->bytes_out);
        totals.turns += metric_get(&core->turns);
        totals.moved += metric_get(&core->moved_in);
        totals.connections += metric_get(&core->connections);
    }
    return totals;
}

void monitor_metrics_usage(struct monitor_pages *pages, struct nats_report_process *out)
{
    struct core *core = reactor_core(pages->options.reactor, 0);
    monitor_usage_read(&pages->usage, core_os(core), core_now_ns(core), pages->options.started_ns);
    *out = (struct nats_report_process){
        .http_port = pages->options.http_port,
        .memory_bytes = pages->usage.memory_bytes,
        .cpu_percent = pages->usage.cpu_percent,
    };
}

/* --- histograms ------------------------------------------------------------------------------- */

/* Writes a histogram of nanosecond values. labels is empty, or like "handler=\"fetch\"". */
static void add_times(struct text *out, const char *name, const char *labels,
                      const struct histogram *times)
{
    /* Each bound is about 2.5 times the previous one. */
    static const uint64_t bounds_us[] = {50,    100,   250,   500,    1000,   2500,    5000,
                                         10000, 25000, 50000, 100000, 250000, 1000000, 10000000};
    const char *comma = labels[0] ? "," : "";
    uint64_t count = histogram_count_upto(times, UINT64_MAX);
    for (size_t i = 0; i < COUNT_OF(bounds_us); i++)
        text_add_format(out, "%s_bucket{%s%sle=\"%g\"} %" PRIu64 "\n", name, labels, comma,
                        (double)bounds_us[i] / 1e6,
                        histogram_count_upto(times, bounds_us[i] * 1000));
    text_add_format(out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, comma, count);
    const char *open = labels[0] ? "{" : "";
    const char *close = labels[0] ? "}" : "";
    text_add_format(out, "%s_sum%s%s%s %.6f\n%s_count%s%s%s %" PRIu64 "\n", name, open, labels,
                    close, (double)metric_get(&times->sum) / 1e9, name, open, labels, close, count);
}

static void add_commit_times(const struct monitor_pages *pages, struct text *out)
{
    static const char name[] = "leat_journal_commit_seconds";
    struct histogram *times = calloc(1, sizeof(*times));
    if (!times) {
        out->failed = true;
        return;
    }
    store_commit_times(pages->options.store, times);
    exposition_family(out, name, "histogram",
                      "Duration of a journal write with its sync, in seconds.");
    add_times(out, name, "", times);
    free(times);
}

/* --- Leat's names ----------------------------------------------------------------------------- */

static void add_cores(const struct monitor_pages *pages, struct text *out)
{
    struct totals totals = totals_of(pages);
    exposition_gauge(out, "leat_connections", "Open connections.", totals.connections);
    exposition_counter(out, "leat_connections_accepted_total",
                       "Connections accepted since startup.", totals.accepted);
    exposition_counter(out, "leat_bytes_received_total", "Bytes received from clients.",
                       totals.bytes_in);
    exposition_counter(out, "leat_bytes_sent_total", "Bytes sent to clients.", totals.bytes_out);
    exposition_counter(out, "leat_turns_total", "Turns of the event loops of all cores.",
                       totals.turns);
    exposition_counter(out, "leat_connections_moved_total",
                       "Connections handed from one core to another.", totals.moved);
}

static void add_resources(const struct monitor_pages *pages, struct text *out)
{
    struct reactor *reactor = pages->options.reactor;
    struct budget *budget = reactor_budget(reactor);
    uint64_t total, left;
    exposition_gauge(out, "leat_memory_bytes",
                     "Memory in use by buffers, queues and caches, in bytes.",
                     budget_total(budget));
    exposition_gauge(out, "leat_memory_limit_bytes",
                     "Memory limit for buffers, queues and caches, in bytes.", budget->size_max);
    broker_space(reactor_core(reactor, 0), &total, &left);
    exposition_gauge(out, "leat_disk_bytes", "Size of the data directory's file system, in bytes.",
                     total);
    exposition_gauge(out, "leat_disk_free_bytes",
                     "Free space on the data directory's file system, in bytes.", left);
    exposition_gauge(out, "leat_disk_full",
                     "Whether the disk is full, so that writes are refused: 1 or 0.",
                     store_lacks_space(pages->options.store));
    exposition_gauge(out, "leat_disk_stalled_seconds",
                     "Time for which a write has been waiting for the disk; 0 below 5 seconds.",
                     store_stalled_s(pages->options.store));
    int64_t full_in_ms = broker_forecast_full_in_ms(reactor_core(reactor, 0));
    exposition_family(out, "leat_disk_full_in_seconds", "gauge",
                      "Forecast of the time until the disk is full; +Inf if none is foreseen.");
    if (full_in_ms < 0)
        text_add_text(out, "leat_disk_full_in_seconds +Inf\n");
    else
        text_add_format(out, "leat_disk_full_in_seconds %" PRId64 "\n", full_in_ms / 1000);
}

static double age_of(const struct monitor_pages *pages)
{
    const struct core *core = reactor_core(pages->options.reactor, 0);
    return (double)(core_now_ns(core) - pages->options.started_ns) / 1e9;
}

/* Uses the names that all Prometheus client libraries share. */
static void add_process(const struct monitor_pages *pages, const struct server_process *process,
                        struct text *out)
{
    const struct core *core = reactor_core(pages->options.reactor, 0);
    exposition_family(out, "leat_build_info", "gauge", "Always 1; its label is the version.");
    text_add_text(out, "leat_build_info{version=\"" LEAT_VERSION "\"} 1\n");
    exposition_family(out, "process_cpu_seconds_total", "counter",
                      "CPU time of all threads, in seconds.");
    text_add_format(out, "process_cpu_seconds_total %.2f\n", (double)process->cpu_ns / 1e9);
    exposition_gauge(out, "process_resident_memory_bytes", "Resident memory, in bytes.",
                     process->memory_bytes);
    exposition_gauge(out, "process_open_fds", "Open file descriptors.", process->open_files);
    exposition_gauge(out, "process_max_fds", "Limit on open file descriptors.",
                     pages->options.open_files_max);
    exposition_family(out, "process_start_time_seconds", "gauge",
                      "Start time of the process, in seconds since 1970.");
    text_add_format(out, "process_start_time_seconds %.2f\n",
                    (double)core_wall_ms(core) / 1e3 - age_of(pages));
}

static void add_mqtt(const struct mqtt_service *service, struct text *out)
{
    const struct mqtt_shard_stats *stats = mqtt_service_stats(service);
    if (!stats)
        return;
    exposition_gauge(out, "leat_mqtt_sessions", "MQTT sessions on all nodes.", stats->sessions);
    exposition_gauge(out, "leat_mqtt_sessions_connected", "MQTT sessions with a connection.",
                     stats->connected);
    exposition_gauge(out, "leat_mqtt_queued_messages",
                     "Messages that wait for MQTT sessions or their acknowledgements.",
                     stats->queued);
    exposition_gauge(out, "leat_mqtt_retained_messages", "Retained MQTT messages.",
                     stats->retained);
    exposition_gauge(out, "leat_mqtt_stored_bytes", "Size of the queued and retained messages.",
                     stats->message_bytes);
    exposition_gauge(out, "leat_mqtt_memory_bytes", "Memory of the MQTT sessions and their cache.",
                     stats->memory_bytes);
    exposition_counter(out, "leat_mqtt_queue_deliveries_total",
                       "Messages sent from the queues of MQTT sessions.", stats->delivered);
    exposition_counter(out, "leat_mqtt_queue_drops_total",
                       "Messages dropped from queues that reached leat_max_queued.",
                       stats->dropped);
    exposition_counter(out, "leat_mqtt_expired_total", "Queued and retained messages that expired.",
                       stats->expired);
    exposition_counter(
        out, "leat_mqtt_refused_total",
        "Sessions, subscriptions and messages refused for lack of memory or storage.",
        stats->refused);
    exposition_counter(out, "leat_mqtt_lost_total",
                       "MQTT messages and sessions whose records are damaged.", stats->lost);
    exposition_counter(out, "leat_mqtt_wills_total", "Wills published.", stats->wills);
}

static void add_leat(const struct metrics *metrics, struct text *out)
{
    struct monitor_pages *pages = metrics->pages;
    struct nats_report_process process;
    monitor_metrics_usage(pages, &process);
    add_process(pages, &metrics->process, out);
    add_cores(pages, out);
    add_resources(pages, out);
    add_commit_times(pages, out);
    kafka_report_metrics(pages->options.kafka, out);
    nats_report_metrics(pages->options.nats, &process, out);
    text_add(out, text_slice(&metrics->jetstream));
    if (pages->options.continuous)
        continuous_report_metrics(pages->options.continuous, out);
    postgres_report_metrics(pages->options.postgres, out);
    add_mqtt(pages->options.mqtt, out);
    bucket_report_metrics(pages->options.bucket, out);
    repair_report_metrics(pages->options.repair, out);
    text_add(out, text_slice(&metrics->sorted));
}

/* --- Kafka's names ---------------------------------------------------------------------------- */

/* Returns the fraction of time that the cores are idle. It is reported in place of the idle ratio
 * of Kafka's threads. */
static double idle_of(struct monitor_pages *pages)
{
    struct nats_report_process process;
    monitor_metrics_usage(pages, &process);
    double busy = process.cpu_percent / 100 / reactor_core_count(pages->options.reactor);
    return busy < 1 ? 1 - busy : 0;
}

static void add_ratio(struct text *out, const char *name, const char *help, double value)
{
    exposition_family(out, name, "gauge", help);
    text_add_format(out, "%s %.4f\n", name, value);
}

/* Reports the same as DescribeQuorum. A standalone node is the only voter, and its metadata has no
 * offsets and no traffic. In a cluster the node is an observer of the controllers. */
static void add_quorum(const struct monitor_pages *pages, struct text *out)
{
    const struct cluster *cluster = pages->options.cluster;
    int id = broker_node_id(pages->options.broker);
    struct cluster_quorum_state state = {.leader_id = id};
    if (cluster)
        cluster_report_quorum(cluster, &state);
    const struct {
        const char *name;
        const char *help;
        int64_t value;
    } all[] = {
        {"current_leader", "Id of the active controller.", state.leader_id},
        {"current_vote", "Id of the controller that this node voted for.", cluster ? -1 : id},
        {"current_epoch", "Epoch of the leader.", state.epoch},
        {"high_watermark", "Committed offset of the metadata log.", state.offset},
        {"log_end_offset", "End offset of the metadata log.", state.offset},
        {"commit_latency_avg", "Time until metadata is committed, in milliseconds.", 0},
        {"append_records_rate", "Metadata records written per second.", 0},
        {"fetch_records_rate", "Metadata records read per second.", 0},
    };
    for (size_t i = 0; i < COUNT_OF(all); i++)
        text_add_format(
            out,
            "# HELP kafka_server_raftmetrics_%s %s\n"
            "# TYPE kafka_server_raftmetrics_%s gauge\nkafka_server_raftmetrics_%s %" PRId64 "\n",
            all[i].name, all[i].help, all[i].name, all[i].name, all[i].value);
    exposition_family(out, "kafka_server_raftmetrics_current_state", "gauge",
                      "Always 1; its label is the state of this node in the quorum.");
    text_add_format(out, "kafka_server_raftmetrics_current_state{current_state=\"%s\"} 1\n",
                    cluster ? "observer" : "leader");
    exposition_counter(out, "kafka_server_raftchannelmetrics_request_total",
                       "Metadata requests sent to controllers.", state.traffic.requests);
    exposition_counter(out, "kafka_server_raftchannelmetrics_response_total",
                       "Metadata responses received from controllers.", state.traffic.responses);
    exposition_counter(out, "kafka_server_raftchannelmetrics_outgoing_byte_total",
                       "Bytes of metadata requests sent to controllers.", state.traffic.bytes_out);
    exposition_counter(out, "kafka_server_raftchannelmetrics_incoming_byte_total",
                       "Bytes of metadata responses from controllers.", state.traffic.bytes_in);
}

static void add_kafka(const struct metrics *metrics, struct text *out)
{
    struct monitor_pages *pages = metrics->pages;
    struct slice address = kafka_report_address(pages->options.kafka);
    int id = broker_node_id(pages->options.broker);
    double idle = idle_of(pages);
    exposition_family(out, "kafka_broker_info", "gauge", "Always 1; its labels name the broker.");
    text_add_text(out, "kafka_broker_info{address=");
    exposition_label(out, address);
    text_add_format(out, ",id=\"%d\"} 1\n", id);
    add_ratio(out, "kafka_network_socketserver_networkprocessoravgidle_percent",
              "Fraction of time that the cores are idle.", idle);
    add_ratio(out, "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
              "Fraction of time that the cores are idle.", idle);
    exposition_gauge(out, "kafka_server_socket_server_metrics_connection_count",
                     "Connections of Kafka clients.",
                     kafka_report_connections(pages->options.kafka));
    exposition_gauge(out, "kafka_server_kafkaserver_linux_disk_read_bytes",
                     "Bytes that the process has read from disks.", metrics->process.disk_read);
    exposition_gauge(out, "kafka_server_kafkaserver_linux_disk_write_bytes",
                     "Bytes that the process has written to disks.", metrics->process.disk_written);
    add_quorum(pages, out);
}

/* --- Redpanda's names ------------------------------------------------------------------------- */

static void add_latencies(const struct monitor_pages *pages, struct text *out)
{
    static const struct {
        const char *name;
        const char *help;
        const char *labels[KAFKA_REPORT_TIMES];
    } families[] = {
        {"redpanda_kafka_request_latency_seconds",
         "Request latency, including the wait for records.",
         {"redpanda_request=\"produce\"", "redpanda_request=\"consume\""}},
        {"redpanda_kafka_handler_latency_seconds",
         "Request latency, by API.",
         {"handler=\"produce\"", "handler=\"fetch\""}},
        {"redpanda_rpc_request_latency_seconds",
         "Time until a Kafka produce request is acknowledged.",
         {"redpanda_server=\"kafka\"", NULL}},
    };
    struct histogram *times = calloc(KAFKA_REPORT_TIMES, sizeof(*times));
    if (!times) {
        out->failed = true;
        return;
    }
    for (int i = 0; i < KAFKA_REPORT_TIMES; i++)
        kafka_report_times(pages->options.kafka, (enum kafka_report_time)i, &times[i]);
    for (size_t f = 0; f < COUNT_OF(families); f++) {
        exposition_family(out, families[f].name, "histogram", families[f].help);
        for (int i = 0; i < KAFKA_REPORT_TIMES; i++)
            if (families[f].labels[i])
                add_times(out, families[f].name, families[f].labels[i], &times[i]);
    }
    free(times);
}

static void add_redpanda_machine(const struct metrics *metrics, struct text *out)
{
    struct monitor_pages *pages = metrics->pages;
    struct reactor *reactor = pages->options.reactor;
    const struct budget *budget = reactor_budget(reactor);
    uint64_t used = MIN(budget_total(budget), budget->size_max);
    uint64_t total, left;
    broker_space(reactor_core(reactor, 0), &total, &left);
    pages->memory_used_max = MAX(pages->memory_used_max, used);
    exposition_gauge(out, "redpanda_memory_allocated_memory", "Memory in use, in bytes.", used);
    exposition_gauge(out, "redpanda_memory_free_memory", "Memory that is free, in bytes.",
                     budget->size_max - used);
    exposition_gauge(out, "redpanda_memory_available_memory",
                     "Memory that is free or can be freed, in bytes.", budget->size_max - used);
    exposition_gauge(out, "redpanda_memory_available_memory_low_water_mark",
                     "Lowest available memory seen at any scrape, in bytes.",
                     budget->size_max - pages->memory_used_max);
    exposition_gauge(out, "redpanda_storage_disk_total_bytes",
                     "Size of the data directory's file system, in bytes.", total);
    exposition_gauge(out, "redpanda_storage_disk_free_bytes",
                     "Free space on the data directory's file system, in bytes.", left);
    exposition_gauge(out, "redpanda_storage_disk_free_space_alert",
                     "0: enough space; 1: low space; 2: full, so writes are refused.",
                     store_lacks_space(pages->options.store) ? 2 : left < total / 10);
    exposition_counter(out, "redpanda_io_queue_total_read_ops", "File read operations.",
                       metrics->process.reads);
    exposition_counter(out, "redpanda_io_queue_total_write_ops", "File write operations.",
                       metrics->process.writes);
}

static void add_registry(const struct monitor_pages_options *options, struct text *out)
{
    static const char *const statuses[] = {"3xx", "4xx", "5xx"};
    if (!options->schemas)
        return;
    exposition_family(out, "redpanda_schema_registry_request_latency_seconds", "histogram",
                      "Latency of schema registry requests.");
    add_times(out, "redpanda_schema_registry_request_latency_seconds", "",
              &options->registry_metrics->times);
    exposition_family(out, "redpanda_schema_registry_request_errors_total", "counter",
                      "Error responses of the schema registry, by status class.");
    for (size_t i = 0; i < COUNT_OF(statuses); i++)
        text_add_format(
            out,
            "redpanda_schema_registry_request_errors_total{redpanda_status=\"%s\"} %" PRIu64 "\n",
            statuses[i], metric_get(&options->registry_metrics->errors[i]));
    exposition_gauge(out, "redpanda_schema_registry_cache_schema_count",
                     "Schemas of the registry, all of which are in memory.",
                     schemas_count(options->schemas));
}

static void add_redpanda(const struct metrics *metrics, struct text *out)
{
    const struct monitor_pages *pages = metrics->pages;
    exposition_family(out, "redpanda_application_uptime_seconds_total", "gauge",
                      "Time since startup, in seconds.");
    text_add_format(out, "redpanda_application_uptime_seconds_total %.2f\n", age_of(pages));
    exposition_family(out, "redpanda_application_build", "gauge",
                      "Always 1; its label is the version.");
    text_add_text(out, "redpanda_application_build{redpanda_version=\"" LEAT_VERSION "\"} 1\n");
    exposition_family(out, "redpanda_cpu_busy_seconds_total", "counter",
                      "CPU time of all threads, in seconds.");
    text_add_format(out, "redpanda_cpu_busy_seconds_total %.2f\n",
                    (double)metrics->process.cpu_ns / 1e9);
    add_redpanda_machine(metrics, out);
    add_latencies(pages, out);
    add_registry(&pages->options, out);
    exposition_family(out, "redpanda_rpc_active_connections", "gauge",
                      "Connections of Kafka clients.");
    text_add_format(out, "redpanda_rpc_active_connections{redpanda_server=\"kafka\"} %" PRIu64 "\n",
                    kafka_report_connections(pages->options.kafka));
    exposition_family(out, "redpanda_rpc_request_errors_total", "counter",
                      "Kafka requests that caused their connection to be closed.");
    text_add_format(out,
                    "redpanda_rpc_request_errors_total{redpanda_server=\"kafka\"} %" PRIu64 "\n",
                    kafka_report_rejected(pages->options.kafka));
    exposition_counter(out, "redpanda_raft_leadership_changes",
                       "Leader changes; always 0 on a single node.", 0);
}

/* --- the pages -------------------------------------------------------------------------------- */

static void on_topics(void *arg, struct text *topics)
{
    static void (*const adds[ADMIN_TOPICS_NAMES])(const struct metrics *, struct text *) = {
        [ADMIN_TOPICS_LEAT] = add_leat,
        [ADMIN_TOPICS_KAFKA] = add_kafka,
        [ADMIN_TOPICS_REDPANDA] = add_redpanda,
    };
    struct metrics *metrics = arg;
    struct text text;
    text_init(&text);
    adds[metrics->names](metrics, &text);
    monitor_health_write(&metrics->health, metrics->names, &text);
    text_add(&text, text_slice(topics));
    if (text.failed || topics->failed || metrics->sorted.failed || metrics->lacks_health)
        admin_answer(metrics->call, 503, SLICE_LITERAL("out of memory\n"));
    else
        admin_answer(metrics->call, 200, text_slice(&text));
    text_deinit(&text);
    text_deinit(topics);
    text_deinit(&metrics->pushed);
    text_deinit(&metrics->sorted);
    text_deinit(&metrics->jetstream);
    free(metrics);
}

/* Runs on a worker thread: listing descriptors and sorting telemetry are slow with many clients. */
static void worker_run(struct core_work *work)
{
    struct metrics *metrics = CONTAINER_OF(work, struct metrics, work);
    monitor_usage_process_read(&metrics->process, metrics->os);
    metrics->sorted.failed |=
        metrics->pushed.failed ||
        !exposition_sort(text_slice(&metrics->pushed), "Pushed by Kafka clients (KIP-714).",
                         &metrics->sorted);
}

static void topics_report(struct metrics *metrics)
{
    admin_topics_report(reactor_core(metrics->pages->options.reactor, 0), metrics->names,
                        metrics->health.is_first, on_topics, metrics);
}

static void on_cluster(void *arg, struct slice report)
{
    struct metrics *metrics = arg;
    metrics->lacks_health = !monitor_health_read(report, &metrics->health);
    topics_report(metrics);
}

static void on_jetstream(void *arg, int status, struct slice report)
{
    struct metrics *metrics = arg;
    text_add(&metrics->jetstream, report);
    if (metrics->pages->options.cluster)
        cluster_report(metrics->pages->options.cluster, false, on_cluster, metrics);
    else
        topics_report(metrics);
}

static void worker_done(struct core *core, struct core_work *work)
{
    struct metrics *metrics = CONTAINER_OF(work, struct metrics, work);
    const struct jetstream_report_options options = {.kind = JETSTREAM_REPORT_METRICS};
    if (metrics->pages->options.jetstream && metrics->names == ADMIN_TOPICS_LEAT)
        jetstream_report(metrics->pages->options.jetstream, &options, on_jetstream, metrics);
    else
        on_jetstream(metrics, 0, SLICE_NULL);
}

void monitor_metrics_respond(struct monitor_pages *pages, enum admin_topics_names names,
                             struct admin_call *call)
{
    struct core *core = reactor_core(pages->options.reactor, 0);
    struct metrics *metrics = malloc(sizeof(*metrics));
    if (!metrics) {
        admin_answer(call, 503, SLICE_LITERAL("out of memory\n"));
        return;
    }
    *metrics = (struct metrics){.work = {.run = worker_run, .done = worker_done},
                                .health = MONITOR_HEALTH_STANDALONE,
                                .os = core_os(core),
                                .pages = pages,
                                .call = call,
                                .names = names};
    text_init(&metrics->pushed);
    text_init(&metrics->sorted);
    if (names == ADMIN_TOPICS_LEAT)
        telemetry_report(core, &metrics->pushed);
    core_work_submit(core, CORE_LANE_COMPUTE, &metrics->work);
}
