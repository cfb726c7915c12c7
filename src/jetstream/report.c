// Summarizes streams and consumers for the monitoring pages and metrics.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/report.h"

#include <inttypes.h>

#include "jetstream/copy/copy.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/gateway/gateway.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/lifecycle/info.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/meta/group.h"
#include "jetstream/restore_mark.h"
#include "jetstream/spread/spread.h"
#include "jetstream/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/stream.h"
#include "jetstream/survey.h"
#include "lib/base/exposition.h"
#include "lib/base/units.h"

/* --- /jsz ------------------------------------------------------------------------------------- */

struct sums {
    uint64_t of[JETSTREAM_SUM_COUNT];
};

static bool is_open(const struct jetstream_stream *stream)
{
    return stream->stage == JETSTREAM_STAGE_OPEN;
}

static void count_stream(const struct jetstream_stream *stream, uint64_t *sums)
{
    bool is_memory = stream->config->storage == JETSTREAM_STORAGE_MEMORY;
    struct jetstream_index_state state;
    sums[JETSTREAM_SUM_STREAMS]++;
    sums[JETSTREAM_SUM_LED]++;
    sums[JETSTREAM_SUM_REPLICATED] += stream->config->replicas > 1;
    if (!is_open(stream))
        return;
    jetstream_index_state(stream->index, &state);
    sums[JETSTREAM_SUM_CONSUMERS] += jetstream_dispatcher_count(stream);
    sums[JETSTREAM_SUM_MESSAGES] += state.messages;
    sums[is_memory ? JETSTREAM_SUM_MEMORY : JETSTREAM_SUM_STORAGE] += state.bytes;
    sums[is_memory ? JETSTREAM_SUM_RESERVED_MEMORY : JETSTREAM_SUM_RESERVED_STORAGE] +=
        (uint64_t)MAX(stream->config->max_bytes, INT64_C(0));
}

static void add_account(const struct jetstream_account *account, struct sums *sums)
{
    struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    sums->of[JETSTREAM_SUM_REQUESTS] += account->request_count;
    sums->of[JETSTREAM_SUM_ERRORS] += account->error_count;
    for (; stream; stream = jetstream_stream_after(account, stream->name))
        if (!stream->is_placeholder) /* the stream has a row */
            count_stream(stream, sums->of);
}

/* Adds the rows of one account, or with a null name those of all. */
static void add_rows(const struct jetstream_survey *survey, struct slice account, struct sums *sums)
{
    for (size_t i = 0; i < survey->count; i++)
        if (!account.data || slice_equal(survey->rows[i].account, account))
            for (size_t sum = 0; sum < JETSTREAM_SUM_COUNT; sum++)
                sums->of[sum] += survey->rows[i].sums[sum];
}

static uint64_t size_of(const struct sums *sums)
{
    return sums->of[JETSTREAM_SUM_STORAGE] + sums->of[JETSTREAM_SUM_MEMORY];
}

/* The strings of a stream's part. */
enum { JSZ_STREAM, JSZ_CONSUMERS };

static void add_consumer(struct jetstream_dispatcher *dispatcher,
                         const struct jetstream_report_options *options, struct text *list)
{
    text_add_text(list, list->size > 0 ? "," : "");
    struct json_writer *w = JSON_WRITER(list, JSON_GO);
    json_object(w, NULL);
    jetstream_info_consumer(w, dispatcher,
                            options->is_brief ? JETSTREAM_INFO_BRIEF : JETSTREAM_INFO_REQUESTED);
    json_end(w);
}

static void add_stream(struct json_writer *w, const struct jetstream_stream *stream,
                       const struct jetstream_report_options *options, struct slice consumers)
{
    json_object(w, NULL);
    json_string(w, "name", stream->name);
    jetstream_json_time(w, "created", stream->created_ns);
    if (stream->js->role == JETSTREAM_ROLE_HOME)
        stream->js->upcalls->cluster_write(w, stream, false);
    else
        jetstream_info_cluster(w, stream->js);
    if (options->config) {
        json_key(w, "config");
        jetstream_stream_config_write(stream->config, JETSTREAM_METADATA_REQUIRED, w->out);
    }
    if (is_open(stream)) {
        jetstream_info_state(w, "state", stream, NULL);
        if (options->consumers) {
            json_array(w, "consumer_detail");
            json_raw(w, NULL, consumers);
            json_end(w);
        }
        jetstream_copy_info_write(w, stream);
    }
    json_end(w);
}

static void add_part(struct json_writer *w, const struct jetstream_stream *stream,
                     struct jetstream_draft *draft)
{
    if (!is_open(stream)) {
        add_stream(w, stream, draft->options, SLICE_NULL);
        return;
    }
    const struct text *texts = jetstream_draft_part(draft, stream);
    if (texts)
        json_raw(w, NULL, text_slice(&texts[JSZ_STREAM]));
    w->out->failed |= !texts;
}

static void add_stats(struct json_writer *w, const struct sums *sums, uint64_t accounts)
{
    json_uint(w, "memory", sums->of[JETSTREAM_SUM_MEMORY]);
    json_uint(w, "storage", sums->of[JETSTREAM_SUM_STORAGE]);
    json_uint(w, "reserved_memory", sums->of[JETSTREAM_SUM_RESERVED_MEMORY]);
    json_uint(w, "reserved_storage", sums->of[JETSTREAM_SUM_RESERVED_STORAGE]);
    json_uint(w, "accounts", accounts);
    json_uint(w, "ha_assets", sums->of[JETSTREAM_SUM_REPLICATED]);
    json_object(w, "api");
    json_int(w, "level", JETSTREAM_API_LEVEL);
    json_uint(w, "total", sums->of[JETSTREAM_SUM_REQUESTS]);
    json_uint(w, "errors", sums->of[JETSTREAM_SUM_ERRORS]);
    json_end(w);
}

/* Writes the account's rows from *at on. If `last` has a name, it stops after that stream. */
static void add_stream_rows(struct json_writer *w, const struct jetstream_survey *survey,
                            const struct jetstream_survey_row *last, size_t *at)
{
    for (; *at < survey->count; ++*at) {
        const struct jetstream_survey_row *row = &survey->rows[*at];
        if (!row->text.data || !slice_equal(row->account, last->account))
            continue;
        if (last->name.data && slice_compare(row->name, last->name) > 0)
            return;
        json_raw(w, NULL, row->text);
    }
}

static void add_details(struct json_writer *w, const struct jetstream_account *account,
                        const struct jetstream_survey *survey, struct jetstream_draft *draft)
{
    struct sums sums = {0};
    struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    add_account(account, &sums);
    add_rows(survey, account->name, &sums);
    /* nats-server reports an account's limits in these fields, with -1 (no limit) as 2^64 - 1. */
    sums.of[JETSTREAM_SUM_RESERVED_MEMORY] = (uint64_t)account->limits.memory_size_max;
    sums.of[JETSTREAM_SUM_RESERVED_STORAGE] = (uint64_t)account->limits.storage_size_max;
    json_object(w, NULL);
    json_string(w, "name", account->name);
    json_string(w, "id", account->name);
    add_stats(w, &sums, 0);
    if (draft->options->streams || draft->options->consumers) {
        json_array(w, "stream_detail");
        size_t at = 0;
        for (; stream; stream = jetstream_stream_after(account, stream->name)) {
            struct jetstream_survey_row last = {.account = account->name, .name = stream->name};
            if (stream->is_placeholder)
                add_stream_rows(w, survey, &last, &at);
            else
                add_part(w, stream, draft);
        }
        add_stream_rows(w, survey, &(struct jetstream_survey_row){.account = account->name}, &at);
        json_end(w);
    }
    json_end(w);
}

/* Returns the number of accounts that have JetStream enabled. */
static uint64_t add_accounts(const struct jetstream *js, const struct jetstream_survey *survey,
                             struct sums *sums)
{
    const struct jetstream_account *account = jetstream_account_after(js, NULL);
    uint64_t count = 0;
    for (; account; account = jetstream_account_after(js, account)) {
        add_account(account, sums);
        count += account->limits.has_jetstream;
    }
    add_rows(survey, SLICE_NULL, sums);
    return count;
}

/* Dashboards divide by the maximum, so the capacity is reported if no limit is set. */
static uint64_t memory_max(const struct jetstream *js)
{
    int64_t limit = js->options.memory_size_max;
    return limit >= 0 ? (uint64_t)limit : MIN(js->budget->size_max, (uint64_t)INT64_MAX);
}

static uint64_t storage_max(const struct jetstream *js)
{
    int64_t limit = js->options.storage_size_max;
    return limit >= 0 ? (uint64_t)limit : js->options.disk_size;
}

/* sync_interval is the value that nats-server reports when it is set to sync always. */
static void add_config(struct json_writer *w, const struct jetstream *js)
{
    json_object(w, "config");
    json_uint(w, "max_memory", memory_max(js));
    json_uint(w, "max_storage", storage_max(js));
    json_text(w, "store_dir", js->options.data_dir);
    json_int(w, "sync_interval", INT64_C(120000000000));
    json_bool(w, "sync_always", true);
    json_string_nonnull(w, "domain", js->options.domain);
    json_bool(w, "strict", true);
    json_end(w);
}

static void add_limits(struct json_writer *w, const struct jetstream *js)
{
    const struct jetstream_server_limits *limits = &js->options.limits;
    const struct {
        const char *name;
        int64_t value;
    } fields[] = {
        {"max_request_batch", limits->request_batch_max},
        {"max_ack_pending", limits->ack_pending_max},
        {"max_duplicate_window", limits->duplicate_window_ms_max * NS_PER_MS_SIGNED},
        {"max_batch_inflight_per_stream", limits->stream_batches_max},
        {"max_batch_inflight_total", limits->batches_max},
        {"max_batch_size", limits->batch_messages_max},
        {"max_batch_timeout", limits->batch_timeout_ms * NS_PER_MS_SIGNED},
    };
    json_object(w, "limits");
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        if (fields[i].value > 0)
            json_int(w, fields[i].name, fields[i].value);
    json_int(w, "default_max_consumers", limits->consumers_max > 0 ? limits->consumers_max : -1);
    json_end(w);
}

static void write_summary(struct jetstream *js, const struct jetstream_survey *survey,
                          struct text *out)
{
    struct sums sums = {0};
    uint64_t count = add_accounts(js, survey, &sums);
    struct json_writer *w = JSON_WRITER(out, JSON_GO);
    json_object(w, NULL);
    add_config(w, js);
    json_object(w, "stats");
    add_stats(w, &sums, count);
    json_end(w);
    if (js->role == JETSTREAM_ROLE_FRONT)
        jetstream_group_write_meta(w, "meta", js);
    add_limits(w, js);
    json_end(w);
}

/* Only the meta leader polls the other regions, so only it knows which are silent. */
static void add_regions(struct json_writer *w, struct jetstream_gateway *gateway)
{
    size_t conflicts = jetstream_gateway_conflict_count(gateway);
    if (conflicts > 0)
        json_uint(w, "region_conflicts", conflicts);
    json_array(w, "silent_regions");
    for (const struct jetstream_gateway_region *at = NULL;
         (at = jetstream_gateway_next(gateway, at));)
        if (at->is_connected && at->is_silent && at->state != JETSTREAM_GATEWAY_ABSENT)
            json_string(w, NULL, at->name);
    json_end(w);
}

static void write_jsz(struct jetstream_draft *draft, const struct jetstream_survey *survey,
                      struct text *out)
{
    struct jetstream *js = draft->js;
    const struct jetstream_report_options *options = draft->options;
    struct sums sums = {0};
    const struct jetstream_account *account;
    uint64_t count = add_accounts(js, survey, &sums);
    struct json_writer *w = JSON_WRITER(out, JSON_GO);
    add_config(w, js);
    add_limits(w, js);
    add_stats(w, &sums, count);
    json_uint(w, "streams", sums.of[JETSTREAM_SUM_STREAMS]);
    json_uint(w, "streams_leader", sums.of[JETSTREAM_SUM_LED]);
    json_uint(w, "consumers", sums.of[JETSTREAM_SUM_CONSUMERS]);
    json_uint(w, "messages", sums.of[JETSTREAM_SUM_MESSAGES]);
    json_uint(w, "bytes", size_of(&sums));
    json_uint(w, "total", count);
    if (js->role == JETSTREAM_ROLE_FRONT)
        jetstream_group_write_meta(w, "meta_cluster", js);
    if (js->gateway)
        add_regions(w, js->gateway);
    if (options->accounts || options->streams || options->consumers || options->account.data) {
        uint64_t at = 0;
        uint64_t shown = 0;
        json_array(w, "account_details");
        account = jetstream_account_after(js, NULL);
        for (; account && shown < options->limit; account = jetstream_account_after(js, account)) {
            bool is_selected = options->account.data ? slice_equal(account->name, options->account)
                                                     : account->limits.has_jetstream;
            if (!is_selected || at++ < options->offset)
                continue;
            add_details(w, account, survey, draft);
            shown++;
        }
        json_end(w);
    }
    json_end(w);
}

/* --- /healthz --------------------------------------------------------------------------------- */

/* Appends a prefix, then the name quoted as nats-server does. */
static void add_quoted(struct text *out, const char *prefix, struct slice name)
{
    text_add_text(out, prefix);
    json_quote(out, name, JSON_PLAIN);
}

static int health_not_found(struct text *out, struct slice account, struct slice stream,
                            struct slice consumer)
{
    if (consumer.data) {
        add_quoted(out, "JetStream consumer ", consumer);
        add_quoted(out, " not found for stream ", stream);
    } else if (stream.data) {
        add_quoted(out, "JetStream stream ", stream);
        text_add_text(out, " not found");
    } else {
        add_quoted(out, "JetStream account ", account);
        text_add_text(out, " not found");
        return 404;
    }
    add_quoted(out, " on account ", account);
    return 404;
}

static int health_offline(const struct jetstream_stream *stream, struct text *out)
{
    add_quoted(out, "JetStream stream ", stream->name);
    add_quoted(out, " cannot be read on account ", stream->account->name);
    return 503;
}

static int health_of_account(const struct jetstream_account *account, struct text *out)
{
    const struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    for (; stream; stream = jetstream_stream_after(account, stream->name))
        if (stream->lifecycle->failures > 0)
            return health_offline(stream, out);
    return 0;
}

static int health_of_all(const struct jetstream *js, struct text *out)
{
    const struct jetstream_account *account = jetstream_account_after(js, NULL);
    int status = 0;
    for (; account && !status; account = jetstream_account_after(js, account))
        status = health_of_account(account, out);
    return status;
}

static int health_of_streams(const struct jetstream *js,
                             const struct jetstream_report_options *options, struct text *out)
{
    struct slice name = options->account, stream_name = options->stream,
                 consumer = options->consumer;
    if (!name.size)
        return health_of_all(js, out);
    const struct jetstream_account *account = jetstream_account_after(js, NULL);
    while (account && !slice_equal(account->name, name))
        account = jetstream_account_after(js, account);
    if (js->role == JETSTREAM_ROLE_GUESTS &&
        (!account || (stream_name.size && !jetstream_stream_find(account, stream_name))))
        return 0; /* core 0 knows whether they exist */
    if (!account)
        return health_not_found(out, name, SLICE_NULL, SLICE_NULL);
    if (!stream_name.size)
        return health_of_account(account, out);
    const struct jetstream_stream *stream = jetstream_stream_find(account, stream_name);
    if (!stream &&
        (js->role == JETSTREAM_ROLE_HOME || jetstream_account_config(account, stream_name)))
        return 0; /* the home at its leader checks it */
    if (!stream)
        return health_not_found(out, name, stream_name, SLICE_NULL);
    if (stream->lifecycle->failures > 0)
        return health_offline(stream, out);
    if (stream->is_suspended || jetstream_restore_mark_is_doubtful(stream)) {
        add_quoted(out, "JetStream stream ", stream_name);
        text_add_text(out,
                      stream->is_suspended ? " may have lost consumers" : " may be incomplete");
        add_quoted(out, " and awaits STREAM.CONFIRM on account ", name);
        return 503;
    }
    if (consumer.size && is_open(stream) && !jetstream_dispatcher_find(stream, consumer))
        return health_not_found(out, name, stream_name, consumer);
    return 0;
}

static int write_health(const struct jetstream *js, const struct jetstream_report_options *options,
                        struct text *out)
{
    enum err load_err = jetstream_state_main(js)->load_err;
    if (!options->account.size && options->stream.size) {
        text_add_text(out, "\"account\" must not be empty when checking stream health");
        return 400;
    }
    if (!options->stream.size && options->consumer.size) {
        text_add_text(out, "\"stream\" must not be empty when checking consumer health");
        return 400;
    }
    if (load_err) {
        text_add_format(out, "JetStream consumers cannot be read: %s", err_text(load_err));
        return 503;
    }
    return health_of_streams(js, options, out);
}

/* --- /metrics --------------------------------------------------------------------------------- */

/* A metric family with one line per stream or per consumer. */
struct family {
    const char *name;
    const char *help;
};

static void add_labels(const struct jetstream_stream *stream,
                       const struct jetstream_dispatcher *dispatcher, struct text *out)
{
    text_add_text(out, "{account=");
    exposition_label(out, stream->account->name);
    text_add_text(out, ",stream_name=");
    exposition_label(out, stream->name);
    if (dispatcher) {
        text_add_text(out, ",consumer_name=");
        exposition_label(out, dispatcher->name);
    }
    text_add_text(out, "} ");
}

static const struct family stream_families[] = {
    {"nats_stream_total_messages", "Messages in the stream."},
    {"nats_stream_total_bytes", "Bytes of the messages in the stream."},
    {"nats_stream_first_seq", "Sequence of the first message."},
    {"nats_stream_last_seq", "Sequence of the last message."},
    {"nats_stream_subject_count", "Subjects with messages."},
    {"nats_stream_consumer_count", "Consumers of the stream."},
    {"nats_stream_limit_bytes", "The stream's max_bytes, or 0 if unlimited."},
    {"nats_stream_limit_messages", "The stream's max_msgs, or 0 if unlimited."},
};

#define NEVER UINT64_MAX /* omits the line */

static uint64_t seconds_since(int64_t then_ns, int64_t now_ns)
{
    return then_ns > 0 ? (uint64_t)(MAX(now_ns - then_ns, INT64_C(0)) / 1000000000) : NEVER;
}

static const struct family consumer_families[] = {
    {"nats_consumer_delivered_consumer_seq", "Consumer sequence of the last delivery."},
    {"nats_consumer_delivered_stream_seq", "Stream sequence of the last delivery."},
    {"nats_consumer_ack_floor_consumer_seq", "Consumer sequence of the acknowledgement floor."},
    {"nats_consumer_ack_floor_stream_seq", "Stream sequence of the acknowledgement floor."},
    {"nats_consumer_num_ack_pending", "Messages that were delivered and not acknowledged."},
    {"nats_consumer_num_pending", "Messages that have not been delivered yet."},
    {"nats_consumer_num_redelivered", "Unacknowledged messages that were redelivered."},
    {"nats_consumer_num_waiting", "Pull requests that are waiting for messages."},
    {"nats_consumer_last_delivery_seconds", "Time since the last delivery, in seconds."},
    {"nats_consumer_last_ack_seconds", "Time since the last acknowledgement, in seconds."},
};

#define FAMILY_COUNT (COUNT_OF(stream_families) + COUNT_OF(consumer_families))
_Static_assert(FAMILY_COUNT == JETSTREAM_DRAFT_TEXTS, "each family has a text");

/* The families of streams come first, and then those of consumers. */
static const struct family *family_at(size_t index)
{
    size_t count = COUNT_OF(stream_families);
    return index < count ? &stream_families[index] : &consumer_families[index - count];
}

/* Adds a line to each family of the consumer, or without one, of the stream. */
static void add_values(const struct jetstream_stream *stream,
                       const struct jetstream_dispatcher *dispatcher, const uint64_t *values,
                       struct text *texts)
{
    size_t first = dispatcher ? COUNT_OF(stream_families) : 0;
    size_t end = dispatcher ? FAMILY_COUNT : COUNT_OF(stream_families);
    struct text labels = {0};
    add_labels(stream, dispatcher, &labels);
    for (size_t i = first; i < end; i++) {
        if (dispatcher && values[i - first] == NEVER)
            continue;
        text_add_text(&texts[i], family_at(i)->name);
        text_add(&texts[i], text_slice(&labels));
        text_add_format(&texts[i], "%" PRIu64 "\n", values[i - first]);
    }
    texts[first].failed |= labels.failed;
    text_deinit(&labels);
}

static void add_stream_values(const struct jetstream_stream *stream, struct text *texts)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    const uint64_t values[COUNT_OF(stream_families)] = {
        state.messages,
        state.bytes,
        state.first_seq,
        state.last_seq,
        state.subject_count,
        jetstream_dispatcher_count(stream),
        (uint64_t)MAX(stream->config->max_bytes, INT64_C(0)),
        (uint64_t)MAX(stream->config->max_msgs, INT64_C(0)),
    };
    add_values(stream, NULL, values, texts);
}

static void add_consumer_values(struct jetstream_dispatcher *dispatcher, struct text *texts)
{
    struct jetstream_consumer_state state;
    int64_t now_ns = jetstream_state_now_ns(dispatcher->stream->js);
    jetstream_consumer_state(dispatcher->consumer, now_ns, &state);
    const uint64_t values[COUNT_OF(consumer_families)] = {
        state.delivered.consumer_seq,
        state.delivered.stream_seq,
        state.ack_floor.consumer_seq,
        state.ack_floor.stream_seq,
        state.ack_pending,
        state.pending,
        state.redelivered,
        state.waiting,
        seconds_since(state.delivered.last_active_ns, now_ns),
        seconds_since(state.ack_floor.last_active_ns, now_ns),
    };
    add_values(dispatcher->stream, dispatcher, values, texts);
}

/* Fills an array with a pointer to the part of each open stream. */
static void list_parts(struct jetstream_draft *draft, struct text *parts)
{
    const struct jetstream_account *account = jetstream_account_after(draft->js, NULL);
    for (; account; account = jetstream_account_after(draft->js, account)) {
        const struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name)) {
            if (!is_open(stream))
                continue;
            const struct text *texts = jetstream_draft_part(draft, stream);
            parts->failed |= !texts;
            text_add(parts, slice_make(&texts, sizeof(void *)));
        }
    }
}

static void add_lines(const struct text *parts, size_t family, struct text *out)
{
    const struct text *const *list = (const void *)parts->data;
    out->failed |= parts->failed;
    for (size_t i = 0; !out->failed && i < parts->size / sizeof(void *); i++)
        text_add(out, text_slice(&list[i][family]));
}

static void write_metrics(struct jetstream_draft *draft, const struct jetstream_survey *survey,
                          struct text *out)
{
    const struct jetstream *js = draft->js;
    struct text parts = {0};
    struct sums sums = {0};
    (void)add_accounts(js, survey, &sums);
    exposition_gauge(out, "nats_varz_jetstream_config_max_memory",
                     "Limit on streams in memory, in bytes.", memory_max(js));
    exposition_gauge(out, "nats_varz_jetstream_config_max_storage",
                     "Limit on streams on disk, in bytes.", storage_max(js));
    exposition_gauge(out, "nats_varz_jetstream_stats_memory",
                     "Size of streams in memory, in bytes.", sums.of[JETSTREAM_SUM_MEMORY]);
    exposition_gauge(out, "nats_varz_jetstream_stats_storage", "Size of streams on disk, in bytes.",
                     sums.of[JETSTREAM_SUM_STORAGE]);
    exposition_gauge(out, "nats_server_total_streams", "Streams of all accounts.",
                     sums.of[JETSTREAM_SUM_STREAMS]);
    exposition_gauge(out, "nats_server_total_consumers", "Consumers of all streams.",
                     sums.of[JETSTREAM_SUM_CONSUMERS]);
    exposition_gauge(out, "nats_server_total_messages", "Messages in all streams.",
                     sums.of[JETSTREAM_SUM_MESSAGES]);
    exposition_gauge(out, "nats_server_total_message_bytes", "Bytes of all messages in streams.",
                     size_of(&sums));
    struct jetstream_spread_counts spread = jetstream_spread_counts(js);
    exposition_gauge(out, "leat_streams_spread", "Local streams that have left the first core.",
                     spread.away);
    exposition_counter(out, "leat_streams_moved_total",
                       "Moves of local streams from one core to another.", spread.moves);
    list_parts(draft, &parts);
    for (size_t index = 0; index < FAMILY_COUNT; index++) {
        const struct family *family = family_at(index);
        exposition_family(out, family->name, "gauge", family->help);
        add_lines(&parts, index, out);
        for (size_t i = 0; i < survey->count && !survey->rows[i].account.data; i++)
            if (slice_equal_text(survey->rows[i].name, family->name))
                text_add(out, survey->rows[i].text);
    }
    text_deinit(&parts);
}

/* --- the parts of a report -------------------------------------------------------------------- */

void jetstream_report_consumer(struct jetstream_dispatcher *dispatcher,
                               const struct jetstream_report_options *options, struct text *texts)
{
    if (options->kind == JETSTREAM_REPORT_METRICS)
        add_consumer_values(dispatcher, texts);
    else
        add_consumer(dispatcher, options, &texts[JSZ_CONSUMERS]);
}

void jetstream_report_stream(const struct jetstream_stream *stream,
                             const struct jetstream_report_options *options, struct text *texts)
{
    if (options->kind == JETSTREAM_REPORT_METRICS)
        add_stream_values(stream, texts);
    else
        add_stream(JSON_WRITER(&texts[JSZ_STREAM], JSON_GO), stream, options,
                   text_slice(&texts[JSZ_CONSUMERS]));
}

static void add_row(struct jetstream_survey_row *row, struct text *text, struct text *out)
{
    row->text = text_slice(text);
    out->failed |= text->failed;
    jetstream_survey_add(out, row);
    text_clear(text);
}

static void add_account_rows(const struct jetstream_account *account, struct jetstream_draft *draft,
                             struct text *out)
{
    bool has_details = draft->options->kind == JETSTREAM_REPORT_JSZ &&
                       jetstream_draft_is_needed(draft->options, account->name);
    struct jetstream_survey_row row = {.account = account->name};
    struct text text = {0};
    row.sums[JETSTREAM_SUM_REQUESTS] = account->request_count;
    row.sums[JETSTREAM_SUM_ERRORS] = account->error_count;
    if (account->request_count > 0)
        add_row(&row, &text, out);
    const struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    for (; stream; stream = jetstream_stream_after(account, stream->name)) {
        row = (struct jetstream_survey_row){.account = account->name, .name = stream->name};
        count_stream(stream, row.sums);
        if (has_details)
            add_part(JSON_WRITER(&text, JSON_GO), stream, draft);
        add_row(&row, &text, out);
    }
    text_deinit(&text);
}

void jetstream_report_home(struct jetstream_draft *draft, struct text *out)
{
    const struct jetstream *home = draft->js;
    const struct jetstream_report_options *options = draft->options;
    struct jetstream_survey_row row = {0};
    struct text text = {0}, parts = {0};
    bool is_health = options->kind == JETSTREAM_REPORT_HEALTH;
    row.sums[JETSTREAM_SUM_ERRORS] =
        is_health ? (uint64_t)health_of_streams(home, options, &text) : 0;
    if (row.sums[JETSTREAM_SUM_ERRORS] != 0)
        add_row(&row, &text, out);
    const struct jetstream_account *account =
        is_health ? NULL : jetstream_account_after(home, NULL);
    for (; account; account = jetstream_account_after(home, account))
        add_account_rows(account, draft, out);
    if (options->kind == JETSTREAM_REPORT_METRICS)
        list_parts(draft, &parts);
    for (size_t i = 0; options->kind == JETSTREAM_REPORT_METRICS && i < FAMILY_COUNT; i++) {
        row.name = slice_text(family_at(i)->name);
        add_lines(&parts, i, &text);
        add_row(&row, &text, out);
    }
    text_deinit(&parts);
    text_deinit(&text);
}

int jetstream_report_write(struct jetstream_draft *draft, const struct jetstream_survey *survey,
                           struct text *out)
{
    struct jetstream *js = draft->js;
    const struct jetstream_report_options *options = draft->options;
    if (options->kind == JETSTREAM_REPORT_JSZ)
        write_jsz(draft, survey, out);
    else if (options->kind == JETSTREAM_REPORT_SUMMARY)
        write_summary(js, survey, out);
    else if (options->kind == JETSTREAM_REPORT_METRICS)
        write_metrics(draft, survey, out);
    if (options->kind != JETSTREAM_REPORT_HEALTH)
        return 0;
    int status = write_health(js, options, out);
    if (!status && js->role != JETSTREAM_ROLE_FRONT)
        return jetstream_survey_first_failure(survey, out);
    return status || options->is_server_only ? status
                                             : jetstream_survey_health(js, survey, options, out);
}
