// Turns requests for pages into reports, and reports into answers.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/pages.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "broker/loss.h"
#include "broker/registry/registry.h"
#include "broker/staleness.h"
#include "broker/tenant.h"
#include "cluster/verdict.h"
#include "jetstream/report.h"
#include "lib/base/subject.h"
#include "nats/leaf/leaf.h"
#include "nats/report/report.h"
#include "ops/bucket/bucket.h"
#include "ops/monitor/health.h"
#include "ops/monitor/metrics.h"
#include "sql/continuous/report.h"

#define CONNZ_LIMIT_DEFAULT 1024
#define DAMAGE_NAMED_MAX    5
#define HIDDEN_REASON       "log in as a user who may monitor the server to see the reason"

static const char *const health_names[] = {"account", "stream", "consumer"};

static void report_is_there(void *arg, struct slice body)
{
    struct admin_call *call = arg;
    if (body.data)
        admin_answer(call, 200, body);
    else
        admin_answer(call, 503, SLICE_LITERAL("out of memory\n"));
}

/* An empty or negative value leaves the default, as in nats-server. */
static bool read_number(struct slice query, const char *name, uint64_t *out)
{
    struct slice text;
    int64_t number;
    return !admin_http_query(query, name, &text) || text.size == 0 || text_parse_u64(text, out) ||
           text_parse_i64(text, &number);
}

static bool is_word(struct slice text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

static bool read_flag(struct slice query, const char *name)
{
    struct slice text;
    return admin_http_query(query, name, &text) &&
           (is_word(text, "1") || is_word(text, "t") || is_word(text, "true"));
}

static bool wants_detail(struct slice query)
{
    struct slice text;
    return admin_http_query(query, "subs", &text) && is_word(text, "detail");
}

/* A request without a peer comes from the system account, over NATS. */
static bool has_logged_in(const struct admin_call *call)
{
    return !admin_peer(call) || admin_principal(call)->login != SECURITY_LOGIN_NONE;
}

/* Users with permissions on subjects see the server if they are of the system account. */
static bool may_describe(const struct monitor_pages *pages, const struct admin_call *call)
{
    const struct security_principal *principal = admin_principal(call);
    const struct core *core = reactor_core(pages->options.reactor, 0);
    struct broker_caller caller;
    if (!admin_peer(call) || !pages->options.asks_login || principal->is_system)
        return true;
    broker_authorizer_caller(principal, admin_peer(call), &caller);
    return !principal->permissions &&
           broker_tenant_allows_server(core, &caller, SECURITY_ACL_DESCRIBE);
}

/* /healthz needs no login, but gives names only to a user who may read the other pages. */
static bool hides_names(const struct monitor_pages *pages, const struct admin_call *call)
{
    return !pages->options.is_nats_server &&
           (admin_is_stranger(call) || !may_describe(pages, call));
}

/* A request for a page that waits for JetStream's report. */
struct wait {
    struct monitor_pages *pages;
    struct admin_call *call;
};

/* Calls done with a struct wait, which done frees. Without JetStream the report is empty. */
static void ask_jetstream(struct monitor_pages *pages,
                          const struct jetstream_report_options *options, jetstream_report_fn done,
                          struct admin_call *call)
{
    struct wait *wait = malloc(sizeof(*wait));
    if (!wait) {
        report_is_there(call, SLICE_NULL);
        return;
    }
    *wait = (struct wait){pages, call};
    if (pages->options.jetstream)
        jetstream_report(pages->options.jetstream, options, done, wait);
    else
        done(wait, 0, SLICE_NULL);
}

static void varz_continue(void *arg, int status, struct slice jetstream)
{
    struct wait *wait = arg;
    struct nats_report_process process;
    monitor_metrics_usage(wait->pages, &process);
    process.jetstream = jetstream;
    process.shows_claims = has_logged_in(wait->call);
    nats_report_varz(wait->pages->options.nats, &process, report_is_there, wait->call);
    free(wait);
}

static void varz(void *arg, struct slice query, struct admin_call *call)
{
    const struct jetstream_report_options options = {.kind = JETSTREAM_REPORT_SUMMARY};
    ask_jetstream(arg, &options, varz_continue, call);
}

static bool wants(struct slice query, const char *key)
{
    struct slice value;
    return admin_http_query(query, key, &value) && !is_word(value, "0") && !is_word(value, "f") &&
           !is_word(value, "false");
}

static void routez(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    nats_route_report_page(pages->options.nats, wants(query, "subs"), has_logged_in(call),
                           report_is_there, call);
}

static void gatewayz(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    uint8_t memory[2][ADMIN_HTTP_HEAD_SIZE_MAX];
    struct nats_report_gateways options = {.has_accounts = wants(query, "accs"),
                                           .has_subscriptions = wants(query, "subs")};
    struct slice text;
    if ((admin_http_query(query, "gw_name", &text) && text.size > 0 &&
         !admin_http_decode(text, memory[0], &options.name)) ||
        (admin_http_query(query, "acc_name", &text) && text.size > 0 &&
         !admin_http_decode(text, memory[1], &options.account)))
        admin_answer(call, 400, SLICE_LITERAL("gw_name and acc_name must be names\n"));
    else
        nats_gateway_report_page(pages->options.nats, &options, report_is_there, call);
}

static void leafz(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    struct slice account = SLICE_NULL, text;
    if (admin_http_query(query, "acc", &text) && !admin_http_decode(text, memory, &account))
        admin_answer(call, 400, SLICE_LITERAL("acc must be an account name\n"));
    else
        nats_leaf_report(pages->options.nats, account, wants(query, "subs"), report_is_there, call);
}

static bool read_window(struct slice query, struct nats_report_options *options)
{
    options->limit = CONNZ_LIMIT_DEFAULT;
    bool is_right = read_number(query, "limit", &options->limit) &&
                    read_number(query, "offset", &options->offset);
    if (options->limit == 0)
        options->limit = CONNZ_LIMIT_DEFAULT;
    return is_right;
}

static void jsz_continue(void *arg, int status, struct slice report)
{
    struct wait *wait = arg;
    struct text text = {0};
    nats_report_head(wait->pages->options.nats, JSON_WRITER(&text, JSON_PLAIN));
    text_add_text(&text, ",");
    text_add(&text, report);
    report_is_there(wait->call, text.failed || !report.data ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
    free(wait);
}

static void jsz(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    struct jetstream_report_options options = {
        .accounts = read_flag(query, "accounts"),
        .streams = read_flag(query, "streams"),
        .consumers = read_flag(query, "consumers"),
        .config = read_flag(query, "config"),
        .limit = CONNZ_LIMIT_DEFAULT,
    };
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    if (!pages->options.jetstream) {
        nats_report_no_jetstream(pages->options.nats, report_is_there, call);
        return;
    }
    bool is_right = read_number(query, "limit", &options.limit) &&
                    read_number(query, "offset", &options.offset);
    if (admin_http_query(query, "acc", &options.account))
        is_right &= admin_http_decode(options.account, memory, &options.account);
    if (!is_right) {
        admin_answer(call, 400,
                     SLICE_LITERAL("limit and offset must be numbers, and acc an account name\n"));
        return;
    }
    ask_jetstream(pages, &options, jsz_continue, call);
}

static void subsz(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    struct nats_report_options options = {0};
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    struct slice text;
    bool is_right = read_window(query, &options);
    options.subscriptions = read_flag(query, "subs");
    if (admin_http_query(query, "acc", &text))
        is_right &= admin_http_decode(text, memory, &options.account) &&
                    nats_report_has_account(pages->options.nats, options.account);
    if (admin_http_query(query, "test", &text))
        is_right &= admin_http_decode(text, memory + options.account.size, &options.test) &&
                    subject_is_literal(options.test);
    if (is_right)
        nats_report_subsz(pages->options.nats, &options, report_is_there, call);
    else
        admin_answer(call, 400,
                     SLICE_LITERAL("limit and offset must be numbers, test a literal subject, and "
                                   "acc an account name\n"));
}

static void accountz(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    struct slice name = SLICE_NULL;
    struct slice text;
    bool is_right = !admin_http_query(query, "acc", &text) || text.size == 0 ||
                    admin_http_decode(text, memory, &name);
    if (is_right && (!name.data || nats_report_has_account(pages->options.nats, name))) {
        nats_report_accountz(pages->options.nats, name, has_logged_in(call), report_is_there, call);
        return;
    }
    struct text words;
    text_init(&words);
    text_add_text(&words, "Account ");
    text_add(&words, is_right ? name : text);
    text_add_text(&words, " does not exist");
    admin_answer(call, 400, text_slice(&words));
    text_deinit(&words);
}

static void accstatz(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    struct slice rest = query;
    struct slice name;
    size_t size = 0;
    while (admin_http_query(rest, "acc", &name)) {
        const uint8_t *end = name.data + name.size;
        rest = slice_make(end, (size_t)(query.data + query.size - end));
        if (!admin_http_decode(name, memory + size, &name)) {
            admin_answer(call, 400, SLICE_LITERAL("acc must be an account name\n"));
            return;
        }
        size += name.size;
        memory[size++] = '\n';
    }
    nats_report_accstatz(pages->options.nats, slice_make(memory, size), read_flag(query, "unused"),
                         report_is_there, call);
}

static bool read_sort(struct slice query, enum nats_report_sort *out)
{
    static const char *const names[] = {
        [NATS_REPORT_BY_ID] = "cid",
        [NATS_REPORT_BY_START] = "start",
        [NATS_REPORT_BY_SUBSCRIPTIONS] = "subs",
        [NATS_REPORT_BY_PENDING] = "pending",
        [NATS_REPORT_BY_MESSAGES_TO] = "msgs_to",
        [NATS_REPORT_BY_MESSAGES_FROM] = "msgs_from",
        [NATS_REPORT_BY_BYTES_TO] = "bytes_to",
        [NATS_REPORT_BY_BYTES_FROM] = "bytes_from",
        [NATS_REPORT_BY_LAST] = "last",
        [NATS_REPORT_BY_IDLE] = "idle",
        [NATS_REPORT_BY_UPTIME] = "uptime",
        [NATS_REPORT_BY_RTT] = "rtt",
        [NATS_REPORT_BY_STOP] = "stop",
        [NATS_REPORT_BY_REASON] = "reason",
    };
    struct slice text;
    if (!admin_http_query(query, "sort", &text) || text.size == 0)
        return true;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (!slice_equal_text(text, names[i]))
            continue;
        *out = (enum nats_report_sort)i;
        return true;
    }
    return false;
}

static bool read_state(struct slice query, struct nats_report_options *options)
{
    static const struct {
        const char *name;
        enum nats_report_state state;
    } states[] = {{"open", NATS_REPORT_OPEN},
                  {"0", NATS_REPORT_OPEN},
                  {"closed", NATS_REPORT_CLOSED},
                  {"any", NATS_REPORT_ANY},
                  {"all", NATS_REPORT_ANY}};
    struct slice text;
    bool is_right = !admin_http_query(query, "state", &text) || text.size == 0;
    for (size_t i = 0; i < COUNT_OF(states) && !is_right; i++) {
        is_right = is_word(text, states[i].name);
        options->state = states[i].state;
    }
    bool is_of_closed =
        options->sort == NATS_REPORT_BY_STOP || options->sort == NATS_REPORT_BY_REASON;
    return is_right && (options->state == NATS_REPORT_CLOSED || !is_of_closed);
}

/* Whose connections; the names are decoded into memory. */
static bool read_owner(struct slice query, struct nats_report_options *options,
                       uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX])
{
    struct slice text;
    if (admin_http_query(query, "acc", &text)) {
        if (!admin_http_decode(text, memory, &options->account))
            return false;
        memory += options->account.size;
    }
    if (admin_http_query(query, "mqtt_client", &text)) {
        if (!admin_http_decode(text, memory, &options->mqtt_client))
            return false;
        memory += options->mqtt_client.size;
    }
    return !admin_http_query(query, "user", &text) ||
           admin_http_decode(text, memory, &options->user);
}

static void connz(void *arg, struct slice query, struct admin_call *call)
{
    struct monitor_pages *pages = arg;
    struct nats_report_options options = {0};
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    bool is_right = read_window(query, &options) && read_number(query, "cid", &options.id) &&
                    read_sort(query, &options.sort) && read_state(query, &options) &&
                    read_owner(query, &options, memory);
    options.subscriptions = read_flag(query, "subs");
    options.auth = read_flag(query, "auth");
    options.certificates = options.auth && has_logged_in(call);
    options.detail = wants_detail(query);
    if (is_right)
        nats_report_connz(pages->options.nats, &options, report_is_there, call);
    else
        admin_answer(call, 400,
                     SLICE_LITERAL("limit, offset and cid must be numbers; sort must be one of "
                                   "cid, start, subs, pending, msgs_to, msgs_from, bytes_to, "
                                   "bytes_from, last, idle, uptime and rtt (for closed connections "
                                   "also stop and reason); state must be open, closed or any\n"));
}

#define FULL_DISK_REASON "the disk is full, so writes are refused"

/* The one reason why it is not well; NULL: it is. */
static const char *complaint(const struct monitor_pages *pages, bool allows_full_disk)
{
    struct core *core = reactor_core(pages->options.reactor, 0);
    if (*pages->options.draining)
        return "the server is draining";
    const char *halt = cluster_verdict_halt(pages->options.cluster);
    if (halt)
        return halt;
    if (*pages->options.starting)
        return "the server is starting: creating the topics of the configuration";
    if (!allows_full_disk && store_lacks_space(pages->options.store))
        return FULL_DISK_REASON;
    if (store_stalled_s(pages->options.store) > 0)
        return "the disk does not respond, so writes wait";
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    for (; topic; topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, topic->name))
        for (uint32_t i = 0; i < topic->partition_count; i++)
            if (broker_partition_is_offline(topic->partitions[i]))
                return "partitions are offline after a failed disk write";
    return NULL;
}

struct damages {
    struct core *core;
    struct text words;
    size_t count;
};

static void damage_name(void *arg, struct slice topic, uint32_t partition, int64_t first,
                        int64_t next)
{
    struct damages *damages = arg;
    const struct broker_span span = {first, next};
    if (!broker_loss_is_open(damages->core, topic, (int32_t)partition, span) ||
        damages->count++ >= DAMAGE_NAMED_MAX)
        return;
    text_add_format(&damages->words, "%s%.*s partition %u (offsets %" PRId64 " to %" PRId64 ")",
                    damages->count > 1 ? ", " : "records are damaged or missing on disk: ",
                    (int)topic.size, (const char *)topic.data, partition, first, next - 1);
}

/* Lost records, full memory, a failing bucket and paused queries are warnings: the server still
 * serves, and a restart fixes none of them. */
static void add_warning(const struct monitor_pages *pages, const struct admin_call *call,
                        struct json_writer *w)
{
    struct core *core = reactor_core(pages->options.reactor, 0);
    struct damages damages = {.core = core};
    text_init(&damages.words);
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    for (; topic; topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, topic->name))
        for (uint32_t i = 0; i < topic->partition_count; i++) {
            struct broker_span damage = broker_damage_of(topic->partitions[i]);
            damage_name(&damages, topic->name, i, damage.first, damage.next);
        }
    if (pages->options.cluster)
        cluster_report_damage(pages->options.cluster, damage_name, &damages);
    if (damages.count > DAMAGE_NAMED_MAX)
        text_add_format(&damages.words, ", and %zu more", damages.count - DAMAGE_NAMED_MAX);
    const struct budget *budget = reactor_budget(pages->options.reactor);
    if (budget_is_full(budget))
        text_add_format(&damages.words, "%sthe memory limit is reached, so new state is refused",
                        damages.count > 0 ? "; " : "");
    size_t wanted_size = budget_wanted_size(budget);
    if (wanted_size > 0)
        text_add_format(&damages.words, ": set 'memory' to %zu MiB", wanted_size >> 20);
    if (store_lacks_space(pages->options.store))
        text_add_format(&damages.words, "%s" FULL_DISK_REASON, damages.words.size > 0 ? "; " : "");
    bucket_report_warning(pages->options.bucket, &damages.words);
    struct continuous *continuous = pages->options.continuous;
    size_t halted_count = continuous ? continuous_report_count_halted(continuous) : 0;
    if (halted_count > 0)
        text_add_format(&damages.words,
                        "%squeries that have paused themselves: %zu; leat doctor gives the reasons",
                        damages.words.size > 0 ? "; " : "", halted_count);
    bool is_hidden = damages.words.size > 0 && hides_names(pages, call);
    json_string_nonempty(w, "warning",
                         is_hidden ? SLICE_LITERAL(HIDDEN_REASON) : text_slice(&damages.words));
    w->out->failed |= damages.words.failed;
    text_deinit(&damages.words);
}

/* Writes the form that details=true asks for. Other nodes report only a status and a message, so
 * the type of the error follows from these. */
static void add_health_errors(struct json_writer *w, struct slice query, int status,
                              const char *message)
{
    static const struct {
        const char *prefix;
        const char *type;
        size_t name_count;
    } kinds[] = {{"JetStream consumer ", "CONSUMER", 3},
                 {"JetStream stream ", "STREAM", 2},
                 {"JetStream account ", "ACCOUNT", 1},
                 {"JetStream ", "JETSTREAM", 0},
                 {"", "CONNECTION", 0}};
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    size_t kind = 0;
    while (strncmp(message, kinds[kind].prefix, strlen(kinds[kind].prefix)) != 0)
        kind++;
    json_array(w, "errors");
    json_object(w, NULL);
    json_text(w, "type", status == 400 ? "BAD_REQUEST" : kinds[kind].type);
    for (size_t i = 0; i < MIN(kinds[kind].name_count, COUNT_OF(health_names)); i++) {
        struct slice name;
        if (admin_http_query(query, health_names[i], &name) &&
            admin_http_decode(name, memory, &name))
            json_string_nonempty(w, health_names[i], name);
    }
    json_text(w, "error", message);
    json_end(w);
    json_end(w);
}

static void answer_health(const struct monitor_pages *pages, int status, const char *words,
                          struct admin_call *call)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    struct slice query = admin_request(call)->query;
    bool has_details = read_flag(query, "details");
    bool is_error = has_details || status == 400;
    json_text(w, "status", !words ? "ok" : is_error ? "error" : "unavailable");
    if (words && has_details)
        add_health_errors(w, query, status, words);
    else if (words)
        json_text(w, "error", words);
    else
        add_warning(pages, call, w);
    json_end(w);
    admin_answer(call, words ? status : 200, text_slice(&text));
    text_deinit(&text);
}

static void healthz_continue(void *arg, int status, struct slice why)
{
    struct wait *wait = arg;
    if (!why.data && wait->pages->options.jetstream)
        answer_health(wait->pages, 503, "out of memory", wait->call);
    else if (status && hides_names(wait->pages, wait->call))
        answer_health(wait->pages, status, HIDDEN_REASON, wait->call);
    else
        answer_health(wait->pages, status, status ? (const char *)why.data : NULL, wait->call);
    free(wait);
}

/* Returns false, without an answer, if every leaf remote has a link. */
static bool answer_unconnected(const struct monitor_pages *pages, struct slice query,
                               struct admin_call *call)
{
    struct diag why;
    if (!nats_leaf_find_unconnected(pages->options.nats, 0, &why))
        return false;
    bool is_hidden = hides_names(pages, call);
    if (is_hidden || !read_flag(query, "details")) {
        answer_health(pages, 503, is_hidden ? HIDDEN_REASON : why.text, call);
        return true;
    }
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "status", "error");
    json_array(w, "errors");
    for (size_t i = 0; nats_leaf_find_unconnected(pages->options.nats, i, &why); i++) {
        json_object(w, NULL);
        json_text(w, "type", "CONNECTION");
        json_text(w, "error", why.text);
        json_end(w);
    }
    json_end(w);
    json_end(w);
    admin_answer(call, 503, text_slice(&text));
    text_deinit(&text);
    return true;
}

/* The query may ask about parts of JetStream, as with nats-server. */
static void healthz(void *arg, struct slice query, struct admin_call *call)
{
    struct jetstream_report_options options = {
        .kind = JETSTREAM_REPORT_HEALTH,
        .is_server_only = read_flag(query, "js-server-only") || read_flag(query, "js-enabled-only"),
    };
    struct slice *values[] = {&options.account, &options.stream, &options.consumer};
    uint8_t memory[COUNT_OF(health_names)][ADMIN_HTTP_HEAD_SIZE_MAX];
    const struct monitor_pages *pages = arg;
    struct core *core = reactor_core(pages->options.reactor, 0);
    const char *words = complaint(pages, read_flag(query, "allow-full-disk"));
    if (!words && !options.is_server_only && broker_authorizer_is_enabled(core) &&
        broker_staleness_is_stale(core))
        words = BROKER_STALENESS_REASON;
    const struct cluster *cluster = pages->options.cluster;
    if (!words && cluster && read_flag(query, "caught-up"))
        words = cluster_verdict_lag(cluster, store_lacks_space(pages->options.store));
    struct diag why;
    if (!words && read_flag(query, "operators-valid") && monitor_health_has_lapsed(pages, &why))
        words = hides_names(pages, call) ? HIDDEN_REASON : why.text;
    if (words) {
        answer_health(arg, 503, words, call);
        return;
    }
    if (read_flag(query, "leaf-remotes-connected") && answer_unconnected(arg, query, call))
        return;
    for (size_t i = 0; i < COUNT_OF(health_names); i++)
        if (admin_http_query(query, health_names[i], values[i]) &&
            (hides_names(pages, call) || !admin_http_decode(*values[i], memory[i], values[i]))) {
            answer_health(arg, 400,
                          hides_names(pages, call) ? HIDDEN_REASON : "the query is not valid",
                          call);
            return;
        }
    ask_jetstream(arg, &options, healthz_continue, call);
}

static void metrics(void *arg, struct slice query, struct admin_call *call)
{
    monitor_metrics_respond(arg, ADMIN_TOPICS_LEAT, call);
}

static void metrics_kafka(void *arg, struct slice query, struct admin_call *call)
{
    monitor_metrics_respond(arg, ADMIN_TOPICS_KAFKA, call);
}

static void metrics_redpanda(void *arg, struct slice query, struct admin_call *call)
{
    monitor_metrics_respond(arg, ADMIN_TOPICS_REDPANDA, call);
}

/* A request for /clusterz that waits until this node has read the registry to its end. */
struct synchronization {
    struct broker_registry_call registry;
    struct cluster *cluster;
    struct admin_call *call;
};

static void synced(struct broker_registry_call *call)
{
    struct synchronization *wait = CONTAINER_OF(call, struct synchronization, registry);
    if (call->err)
        admin_answer(wait->call, 503,
                     SLICE_LITERAL("{\"error\":\"the meta leader does not respond\"}\n"));
    else
        cluster_report(wait->cluster, true, report_is_there, wait->call);
    free(wait);
}

static void clusterz(void *arg, struct slice query, struct admin_call *call)
{
    const struct monitor_pages *pages = arg;
    if (!pages->options.cluster) {
        admin_answer(call, 200, SLICE_LITERAL("{\"state\":\"none\"}\n"));
        return;
    }
    struct broker_registry *registry = broker_registry_of(reactor_core(pages->options.reactor, 0));
    if (!registry || !read_flag(query, "sync")) {
        cluster_report(pages->options.cluster, read_flag(query, "topics"), report_is_there, call);
        return;
    }
    struct synchronization *wait = malloc(sizeof(*wait));
    if (!wait) {
        report_is_there(call, SLICE_NULL);
        return;
    }
    *wait = (struct synchronization){{.done = synced}, pages->options.cluster, call};
    broker_registry_sync(registry, &wait->registry);
}

static void root(void *arg, struct slice query, struct admin_call *call)
{
    admin_answer(
        call, 200,
        SLICE_LITERAL("<html><body><h1>Leat</h1><a href=\"/varz\">varz</a> <a "
                      "href=\"/connz\">connz</a> <a href=\"/subsz\">subsz</a> <a "
                      "href=\"/accountz\">accountz</a> <a href=\"/accstatz\">accstatz</a> <a "
                      "href=\"/healthz\">healthz</a> <a href=\"/metrics\">metrics</a> "
                      "<a href=\"/metrics/kafka\">metrics/kafka</a> "
                      "<a href=\"/public_metrics\">public_metrics</a>"
                      "</body></html>\n"));
}

static void pass_gate(void *arg, struct slice query, struct admin_call *call)
{
    const struct monitor_pages_gate *gate = arg;
    if (may_describe(gate->pages, call))
        gate->fn(gate->pages, query, call);
    else
        admin_answer(
            call, 403,
            SLICE_LITERAL(
                "monitoring requires DESCRIBE on the cluster, or a user of the system account\n"));
}

void monitor_pages_init(struct monitor_pages *pages, const struct monitor_pages_options *options)
{
    static const char json[] = "application/json";
    static const char prometheus[] = "text/plain; version=0.0.4";
    static const struct {
        const char *path;
        const char *content_type;
        admin_fn fn;
        unsigned rules; /* only the pages that nats-server has too are shared */
    } all[MONITOR_PAGES_COUNT] = {
        {"/", "text/html; charset=utf-8", root, 0},
        {"/varz", json, varz, ADMIN_SHARED},
        {"/connz", json, connz, ADMIN_SHARED},
        {"/subsz", json, subsz, ADMIN_SHARED},
        {"/subscriptionsz", json, subsz, ADMIN_SHARED},
        {"/routez", json, routez, ADMIN_SHARED},
        {"/gatewayz", json, gatewayz, ADMIN_SHARED},
        {"/leafz", json, leafz, ADMIN_SHARED},
        {"/accountz", json, accountz, ADMIN_SHARED},
        {"/accstatz", json, accstatz, ADMIN_SHARED},
        {"/jsz", json, jsz, ADMIN_SHARED},
        {"/healthz", json, healthz, ADMIN_SHARED},
        {"/clusterz", json, clusterz, 0},
        {"/metrics", prometheus, metrics, 0},
        {"/metrics/kafka", prometheus, metrics_kafka, 0},
        {"/public_metrics", prometheus, metrics_redpanda, 0},
    };
    *pages = (struct monitor_pages){.options = *options};
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        bool is_health = all[i].fn == healthz;
        bool is_public = all[i].fn == root || (options->is_nats_server && all[i].rules) ||
                         (is_health && !options->asks_login);
        bool is_open = is_public || is_health;
        bool is_known = !is_public && options->asks_login;
        pages->gates[i] = (struct monitor_pages_gate){pages, all[i].fn};
        pages->pages[i] = (struct admin_page){
            .path = all[i].path,
            .content_type = all[i].content_type,
            .fn = is_open ? all[i].fn : pass_gate,
            .arg = is_open ? (void *)pages : &pages->gates[i],
            .rules = all[i].rules | (is_public ? 0 : ADMIN_HOST) | (is_known ? ADMIN_KNOWN : 0) |
                     (is_open || !is_known ? ADMIN_OPEN : 0),
            .act = {.operation = is_open ? NULL : "describe", .resource = "page"},
        };
    }
    pages->set = (struct admin_pages){.pages = pages->pages, .count = COUNT_OF(all)};
}
