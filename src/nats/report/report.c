// Collects what every core knows and writes nats-server's JSON.
// SPDX-License-Identifier: Apache-2.0
#include "nats/report/report.h"

#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/exposition.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"
#include "lib/security/ocsp.h"
#include "lib/security/tls_pin.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/output.h"
#include "nats/report/account_stats.h"
#include "nats/report/closed.h"
#include "nats/report/parts.h"
#include "nats/report/rows.h"
#include "nats/resolver/resolver.h"
#include "nats/route/route.h"

#define TLS_TIMEOUT_S 2.0 /* that nats-server tells without TLS */

struct totals {
    uint64_t connections;
    uint64_t opened;
    uint64_t subscriptions;
    uint64_t in_messages;
    uint64_t in_bytes;
    uint64_t out_messages;
    uint64_t out_bytes;
    uint64_t stalls;
    uint64_t dropped;
    uint64_t closed[NATS_REASON_COUNT];
};

static struct totals totals_of(const struct nats *nats)
{
    struct totals totals = {0};
    for (unsigned i = 0; i < nats->core_count; i++) {
        const struct nats_counters *counters = &nats->cores[i].counters;
        totals.connections += metric_get(&counters->here);
        totals.opened += metric_get(&counters->opened);
        totals.subscriptions += metric_get(&counters->subscriptions);
        totals.in_messages += metric_get(&counters->in_messages);
        totals.in_bytes += metric_get(&counters->in_bytes);
        totals.out_messages += metric_get(&counters->out_messages);
        totals.out_bytes += metric_get(&counters->out_bytes);
        totals.stalls += metric_get(&counters->stalls);
        totals.dropped += metric_get(&counters->dropped);
        for (unsigned reason = 0; reason < NATS_REASON_COUNT; reason++)
            totals.closed[reason] += metric_get(&counters->closed[reason]);
    }
    totals.connections -= MIN(totals.connections, (uint64_t)nats->leaf_count);
    return totals;
}

uint64_t nats_report_client_count(const struct nats *nats)
{
    return totals_of(nats).connections;
}

void nats_report_duration(struct json_writer *w, const char *key, uint64_t seconds)
{
    struct text *out = w->out;
    json_raw(w, key, SLICE_LITERAL("\""));
    if (seconds >= 86400)
        text_add_format(out, "%" PRIu64 "d", seconds / 86400);
    if (seconds >= 3600)
        text_add_format(out, "%" PRIu64 "h", seconds / 3600 % 24);
    if (seconds >= 60)
        text_add_format(out, "%" PRIu64 "m", seconds / 60 % 60);
    text_add_format(out, "%" PRIu64 "s\"", seconds % 60);
}

static void add_limits(struct json_writer *w, const struct nats_config *config)
{
    json_int(w, "max_connections", config->connections_max);
    json_uint_nonzero(w, "max_subscriptions", config->subscriptions_max);
    json_uint(w, "ping_interval", config->ping_interval_ms * (uint64_t)1000000);
    json_uint(w, "ping_max", config->ping_max);
    json_uint(w, "max_control_line", config->control_line_size_max);
    json_uint(w, "max_payload", config->payload_size_max);
    json_uint(w, "max_pending", config->pending_size_max);
    JSON_FORMAT(w, "auth_timeout", "%g", config->auth_timeout_ms / 1000.0);
    json_uint(w, "write_deadline", config->write_deadline_ms * (uint64_t)1000000);
}

static void add_kinds(struct json_writer *w, const char *name, uint64_t clients, uint64_t routes,
                      uint64_t gateways)
{
    json_object(w, name);
    json_uint(w, "clients", clients);
    json_uint(w, "routes", routes);
    json_uint(w, "gateways", gateways);
    json_uint(w, "leafs", 0);
    json_end(w);
}

static void add_totals(struct json_writer *w, const struct nats *nats, const struct totals *totals)
{
    const struct nats_routes *routes = nats->routes, *gateways = nats->gateways;
    struct nats_traffic routed = nats_route_report_traffic(nats);
    uint64_t pending = totals->closed[NATS_REASON_SLOW_CONSUMER_PENDING];
    uint64_t deadline = totals->closed[NATS_REASON_SLOW_CONSUMER_DEADLINE];
    add_kinds(w, "slow_consumer_stats", pending + deadline, routes ? routes->slow_count : 0,
              gateways ? gateways->slow_count : 0);
    add_kinds(w, "stale_connection_stats", totals->closed[NATS_REASON_STALE],
              routes ? routes->stale_count : 0, gateways ? gateways->stale_count : 0);
    json_uint(w, "connections", totals->connections);
    json_uint(w, "total_connections", totals->opened);
    json_uint(w, "in_msgs", totals->in_messages + routed.in_messages);
    json_uint(w, "out_msgs", totals->out_messages + routed.out_messages);
    json_uint(w, "in_bytes", totals->in_bytes + routed.in_bytes);
    json_uint(w, "out_bytes", totals->out_bytes + routed.out_bytes);
    json_uint(w, "in_client_msgs", totals->in_messages);
    json_uint(w, "out_client_msgs", totals->out_messages);
    json_uint(w, "in_client_bytes", totals->in_bytes);
    json_uint(w, "out_client_bytes", totals->out_bytes);
    json_uint(w, "slow_consumers", pending + deadline);
    json_uint(w, "stale_connections", totals->closed[NATS_REASON_STALE]);
    json_uint(w, "stalled_clients", totals->stalls);
    json_uint(w, "subscriptions", totals->subscriptions + nats_route_report_subscriptions(nats));
}

static void add_names(struct json_writer *w, const struct nats *nats)
{
    const struct nats_config *config = nats->cores[0].config;
    struct slice id = slice_text(nats->id);
    json_string(w, "server_id", id);
    json_string(w, "server_name", config->server_name.data ? config->server_name : id);
    json_text(w, "version", NATS_VERSION);
    json_uint(w, "proto", 1);
    json_text(w, "go", nats->options.software);
    json_text(w, "host", nats->host);
    json_uint(w, "port", nats->port);
    json_flag(w, "auth_required", nats_config_needs_login(config));
    json_flag(w, "tls_required", config->tls.is_on && !config->tls.is_optional);
    json_flag(w, "tls_verify", config->tls.verifies);
    JSON_FORMAT(w, "tls_timeout", "%g",
                config->tls.is_on ? config->tls.timeout_ms / 1000.0 : TLS_TIMEOUT_S);
}

static void add_ocsp_cache(struct json_writer *w, const struct security_ocsp_cache *cache)
{
    if (!cache || !cache->is_on || !cache->is_needed)
        return;
    json_object(w, "ocsp_peer_cache");
    json_text(w, "cache_type", "local");
    json_uint_nonzero(w, "cache_hits", cache->hits);
    json_uint_nonzero(w, "cache_misses", cache->misses);
    json_uint_nonzero(w, "cached_responses",
                      cache->good_count + cache->revoked_count + cache->unknown_count);
    json_uint_nonzero(w, "cached_revoked_responses", cache->revoked_count);
    json_uint_nonzero(w, "cached_good_responses", cache->good_count);
    json_uint_nonzero(w, "cached_unknown_responses", cache->unknown_count);
    json_end(w);
}

static void answer(struct text *text, nats_report_fn fn, void *arg)
{
    fn(arg, text->failed ? SLICE_NULL : text_slice(text));
    text_deinit(text);
}

void nats_report_varz(struct nats *nats, const struct nats_report_process *process,
                      nats_report_fn fn, void *arg)
{
    struct totals totals = totals_of(nats);
    struct core *core = nats->cores[0].core;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    add_names(w, nats);
    if (process->shows_claims)
        nats_describe_labels(&nats->cores[0], w);
    add_limits(w, nats->cores[0].config);
    nats_websocket_report(nats, w);
    nats_mqtt_report(nats, w);
    nats_leaf_report_varz(nats, process->shows_claims, w);
    json_uint(w, "http_port", process->http_port);
    json_uint(w, "cores", nats->core_count);
    json_uint(w, "mem", process->memory_bytes);
    JSON_FORMAT(w, "cpu", "%.1f", process->cpu_percent);
    json_uint(w, "gomaxprocs", nats->core_count);
    json_raw(w, "jetstream",
             process->jetstream.size > 0 ? process->jetstream : SLICE_LITERAL("{}"));
    nats_route_report_varz(nats, w);
    nats_gateway_report_varz(nats, w);
    nats_resolver_report(nats, process->shows_claims, w);
    json_uint(w, "leafnodes", nats->leaf_count);
    json_string(w, "system_account", nats->cores[0].config->system_account);
    nats_describe_time(w, "config_load_time", nats->configured_ms);
    add_ocsp_cache(w, nats->options.ocsp_cache);
    nats_describe_time(w, "start", nats->opened_ms);
    nats_describe_time(w, "now", core_wall_ms(core));
    nats_report_duration(w, "uptime", (core_now_ns(core) - nats->opened_ns) / NS_PER_S);
    add_totals(w, nats, &totals);
    json_end(w);
    answer(&text, fn, arg);
}

void nats_report_head(const struct nats *nats, struct json_writer *w)
{
    json_object(w, NULL);
    json_text(w, "server_id", nats->id);
    nats_describe_time(w, "now", core_wall_ms(nats->cores[0].core));
}

void nats_report_no_jetstream(struct nats *nats, nats_report_fn fn, void *arg)
{
    static const char fields[] =
        "\"disabled\":true,\"config\":{\"max_memory\":0,\"max_storage\":0},\"memory\":0,"
        "\"storage\":0,\"reserved_memory\":0,\"reserved_storage\":0,\"accounts\":0,"
        "\"ha_assets\":0,\"api\":{\"total\":0,\"errors\":0},\"streams\":0,\"consumers\":0,"
        "\"messages\":0,\"bytes\":0,\"total\":0}";
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    nats_report_head(nats, w);
    json_raw(w, NULL, slice_text(fields));
    answer(&text, fn, arg);
}

/* --- every core in turn ----------------------------------------------------------------------- */

/* Goes from core to core and home again. It would miss or repeat a connection that changes cores
 * meanwhile, so it then begins again. That ends, because no further move begins during a walk. */
struct walk {
    struct core_message message;
    struct nats *nats;
    struct nats_report_options options;
    uint8_t *texts; /* the bytes of the options */
    nats_report_fn fn;
    void *arg;
    int64_t started_ms;
    uint64_t arrival_count; /* when it began */
    unsigned next;
    bool is_conns;
    bool failed;
    uint32_t account; /* options.account is given: its number; UINT32_MAX: nobody is there */
    struct nats_rows rows;
    struct interest_stats stats;
};

static void walk_step(struct core *core, struct core_message *message);

/* As nats-server shows a subscription; has_tag: in the list of all. */
static void add_sub(struct json_writer *w, struct nats_sub_facts sub, struct slice account,
                    uint64_t conn_id, bool has_tag)
{
    json_object(w, NULL);
    json_string(w, "account", account);
    if (has_tag)
        json_string(w, "account_tag", account);
    json_string(w, "subject", sub.subject);
    json_string_nonempty(w, "qgroup", sub.queue);
    json_string(w, "sid", sub.sid);
    json_uint(w, "msgs", sub.delivered);
    json_uint_nonzero(w, "max", sub.max);
    json_uint(w, "cid", conn_id);
    json_end(w);
}

static void add_subscriptions(struct json_writer *w, const struct nats_conn_facts *facts,
                              const struct nats_conn *conn, bool detail)
{
    struct nats_sids_walk at_sub = {0};
    json_array(w, detail ? "subscriptions_list_detail" : "subscriptions_list");
    for (size_t i = 0; i < facts->subscription_count; i++) {
        struct nats_sub_facts sub =
            conn ? nats_closed_sub_facts(nats_sids_next(&conn->subs, &at_sub)) : facts->subs[i];
        if (detail)
            add_sub(w, sub, conn ? conn->principal->account : facts->account, facts->id, false);
        else
            json_string(w, NULL, sub.subject);
    }
    json_end(w);
}

static void add_conn(struct json_writer *w, const struct nats_conn_facts *facts,
                     const struct nats_conn *conn, const struct nats_report_options *options)
{
    json_object(w, NULL);
    json_uint(w, "cid", facts->id);
    json_text(w, "kind", "Client");
    json_text(w, "type", nats_config_client_type(facts->kind));
    json_text(w, "ip", facts->ip);
    json_uint(w, "port", facts->port);
    nats_describe_time(w, "start", facts->opened_ms);
    nats_describe_time(w, "last_activity", facts->now_ms - (int64_t)(facts->idle_ns / 1000000));
    if (facts->reason != NATS_REASON_NONE) {
        nats_describe_time(w, "stop", facts->now_ms);
        json_text(w, "reason", nats_error_reason_text(facts->reason));
    }
    if (facts->rtt_ns > 0)
        JSON_FORMAT(w, "rtt", "\"%gµs\"", (double)facts->rtt_ns / 1000);
    nats_report_duration(w, "uptime",
                         (uint64_t)MAX(facts->now_ms - facts->opened_ms, (int64_t)0) / 1000);
    nats_report_duration(w, "idle", facts->idle_ns / NS_PER_S);
    json_uint(w, "pending_bytes", facts->pending_bytes);
    if (conn && conn->output) {
        json_uint_nonzero(w, "pending_memory", conn->output->memory_size);
        json_flag(w, "slow", conn->output->is_slow);
    }
    json_uint(w, "in_msgs", facts->in_messages);
    json_uint(w, "out_msgs", facts->out_messages);
    json_uint(w, "in_bytes", facts->in_bytes);
    json_uint(w, "out_bytes", facts->out_bytes);
    json_uint(w, "subscriptions", facts->subscription_count);
    json_string_nonempty(w, "name", facts->name);
    if (nats_config_is_mqtt(facts->kind))
        json_string_nonempty(w, "mqtt_client", facts->name);
    json_string_nonempty(w, "lang", facts->lang);
    json_string_nonempty(w, "version", facts->version);
    if (options->auth) {
        json_string_nonempty(w, "authorized_user", facts->user);
        json_string_nonempty(w, "account", facts->account);
        json_string_nonempty(w, "name_tag", facts->account);
    }
    const struct ssl_st *ssl = conn ? conn_tls(conn->conn) : NULL;
    struct security_tls_info tls;
    if (ssl) {
        security_tls_describe(ssl, &tls);
        json_text(w, "tls_version", tls.version);
        json_text(w, "tls_cipher_suite", tls.cipher);
        json_flag(w, "tls_first", conn->is_tls_first);
        if (options->certificates)
            security_tls_pin_describe(ssl, "tls_peer_certs", w);
    }
    if ((conn || facts->subs) && (options->subscriptions || options->detail))
        add_subscriptions(w, facts, conn, options->detail);
    json_end(w);
}

/* The words that come first have the greatest. */
static uint64_t reason_weight(enum nats_reason reason)
{
    uint64_t weight = 0;
    for (unsigned i = 0; i < NATS_REASON_COUNT; i++)
        weight +=
            strcmp(nats_error_reason_text((enum nats_reason)i), nats_error_reason_text(reason)) > 0;
    return weight;
}

static uint64_t weight_of(const struct walk *walk, const struct nats_conn_facts *facts)
{
    int64_t end_ms = facts->reason == NATS_REASON_NONE ? walk->started_ms : facts->now_ms;
    switch (walk->options.sort) {
    case NATS_REPORT_BY_SUBSCRIPTIONS:
        return facts->subscription_count;
    case NATS_REPORT_BY_PENDING:
        return facts->pending_bytes;
    case NATS_REPORT_BY_MESSAGES_TO:
        return facts->out_messages;
    case NATS_REPORT_BY_MESSAGES_FROM:
        return facts->in_messages;
    case NATS_REPORT_BY_BYTES_TO:
        return facts->out_bytes;
    case NATS_REPORT_BY_BYTES_FROM:
        return facts->in_bytes;
    case NATS_REPORT_BY_LAST:
        return (uint64_t)(facts->now_ms - (int64_t)(facts->idle_ns / 1000000));
    case NATS_REPORT_BY_IDLE:
        return facts->idle_ns;
    case NATS_REPORT_BY_UPTIME:
        return (uint64_t)(INT64_MAX / 2 - (end_ms - facts->opened_ms));
    case NATS_REPORT_BY_RTT:
        return facts->rtt_ns;
    case NATS_REPORT_BY_STOP:
        return (uint64_t)facts->now_ms;
    case NATS_REPORT_BY_REASON:
        return reason_weight(facts->reason);
    default:
        return 0;
    }
}

/* conn: as long as it is open. */
static void walk_conn(struct walk *walk, const struct nats_conn_facts *facts,
                      const struct nats_conn *conn)
{
    const struct nats_report_options *options = &walk->options;
    if ((options->id != 0 && options->id != facts->id) ||
        (options->user.data && !slice_equal(options->user, facts->user)) ||
        (options->mqtt_client.size > 0 &&
         !(nats_config_is_mqtt(facts->kind) && slice_equal(options->mqtt_client, facts->name))) ||
        (options->account.data && !slice_equal(options->account, facts->account)))
        return;
    struct text *row = nats_rows_offer(&walk->rows, weight_of(walk, facts), facts->id);
    if (!row)
        return;
    add_conn(JSON_WRITER(row, JSON_PLAIN), facts, conn, options);
    walk->failed |= row->failed;
}

static void walk_conns(struct walk *walk, struct nats_core *home)
{
    const struct nats_report_options *options = &walk->options;
    struct nats_conn_facts facts;
    if (options->state != NATS_REPORT_OPEN && core_id(home->core) == 0) {
        list_for_each (node, &home->nats->closed->entries) {
            const struct nats_closed *closed = LIST_ENTRY(node, struct nats_closed, node);
            walk_conn(walk, &closed->facts, NULL);
        }
    }
    if (options->state == NATS_REPORT_CLOSED)
        return;
    list_for_each (node, &home->conns) {
        const struct nats_conn *conn = LIST_ENTRY(node, struct nats_conn, node);
        if (!nats_conn_is_open(conn) || nats_config_is_leaf(conn->kind))
            continue;
        nats_describe_conn(conn, &facts);
        walk_conn(walk, &facts, conn);
    }
}

static void walk_subs(struct walk *walk, const struct nats_conn *conn)
{
    struct slice test = walk->options.test;
    struct nats_sids_walk at_sub = {0};
    const struct nats_sub *sub;
    if (walk->options.account.data && conn->account != walk->account)
        return;
    while ((sub = nats_sids_next(&conn->subs, &at_sub)) != NULL) {
        if (test.data && !subject_matches(test, interest_subject(&sub->interest)))
            continue;
        struct text *row = nats_rows_offer(&walk->rows, 0, conn->id);
        if (!row)
            continue;
        add_sub(JSON_WRITER(row, JSON_PLAIN), nats_closed_sub_facts(sub), conn->principal->account,
                conn->id, true);
        walk->failed |= row->failed;
    }
}

static void walk_interest(struct walk *walk, const struct interest *interest)
{
    struct interest_stats stats;
    interest_stats(interest, &stats);
    walk->stats.subs += stats.subs;
    walk->stats.inserts += stats.inserts;
    walk->stats.removes += stats.removes;
    walk->stats.matches += stats.matches;
    walk->stats.cache_hits += stats.cache_hits;
    walk->stats.cache_entries += stats.cache_entries;
}

/* Those below the view's prefix are subscriptions like any other. */
static void walk_stats(struct walk *walk, struct nats_core *home)
{
    bool is_one = walk->options.account.data != NULL;
    if (!is_one || walk->account == 0)
        walk_interest(walk, home->global.interest);
    for (uint32_t i = 0; i < home->account_state_count; i++)
        if (home->account_states[i] && (!is_one || walk->account == i))
            walk_interest(walk, home->account_states[i]->interest);
    if (!is_one || walk->account == 0)
        walk_interest(walk, home->view_interest);
    if (!walk->options.subscriptions)
        return;
    list_for_each (node, &home->conns)
        walk_subs(walk, LIST_ENTRY(node, struct nats_conn, node));
}

/* So many rows from the offset on, sorted; returns how many. */
static uint64_t rows_shown(struct walk *walk, uint64_t *out_first)
{
    nats_rows_cut(&walk->rows);
    *out_first = MIN(walk->options.offset, (uint64_t)walk->rows.count);
    return walk->rows.count - *out_first;
}

static void add_rows(struct json_writer *w, const char *key, const struct walk *walk,
                     uint64_t first, uint64_t count)
{
    json_array(w, key);
    for (uint64_t i = 0; i < count; i++)
        json_raw(w, NULL, text_slice(&walk->rows.list[first + i].text));
    json_end(w);
}

static void add_connections(struct json_writer *w, struct walk *walk)
{
    uint64_t first;
    uint64_t count = rows_shown(walk, &first);
    json_uint(w, "num_connections", count);
    json_uint(w, "total", walk->rows.total);
    json_uint(w, "offset", walk->options.offset);
    json_uint(w, "limit", walk->options.limit);
    add_rows(w, "connections", walk, first, count);
}

static void add_stats(struct json_writer *w, struct walk *walk)
{
    const struct nats_report_options *options = &walk->options;
    if (!options->account.data)
        walk->stats.subs += nats_route_report_subscriptions(walk->nats);
    nats_account_stats_write_sublist(&walk->stats, w);
    json_uint(w, "total", options->subscriptions ? walk->rows.total : 0);
    json_uint(w, "offset", options->offset);
    json_uint(w, "limit", options->limit);
    if (options->subscriptions) {
        uint64_t first;
        uint64_t count = rows_shown(walk, &first);
        add_rows(w, "subscriptions_list", walk, first, count);
    }
}

static void walk_end(struct walk *walk)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    nats_report_head(walk->nats, w);
    if (walk->is_conns)
        add_connections(w, walk);
    else
        add_stats(w, walk);
    json_end(w);
    text.failed |= walk->failed || walk->rows.failed;
    answer(&text, walk->fn, walk->arg);
    nats_rows_deinit(&walk->rows);
    free(walk->texts);
    free(walk);
}

static void walk_begin(struct walk *walk)
{
    struct core *core = walk->nats->cores[0].core;
    nats_rows_init(&walk->rows, walk->options.offset, walk->options.limit);
    walk->stats = (struct interest_stats){0};
    walk->arrival_count = walk->nats->arrival_count;
    walk->next = 1;
    walk->started_ms = core_wall_ms(core);
    core_send(core, 0, &walk->message);
}

static void walk_step(struct core *core, struct core_message *message)
{
    struct walk *walk = CONTAINER_OF(message, struct walk, message);
    struct nats_core *home = nats_state_of(core);
    if (walk->next > walk->nats->core_count && walk->nats->departure_count != walk->arrival_count) {
        nats_rows_deinit(&walk->rows);
        walk_begin(walk);
        return;
    }
    if (walk->next > walk->nats->core_count) {
        walk->nats->survey_count--;
        walk_end(walk);
        return;
    }
    if (walk->is_conns)
        walk_conns(walk, home);
    else
        walk_stats(walk, home);
    unsigned to = walk->next++;
    core_send(core, to < walk->nats->core_count ? to : 0, message);
}

/* Moves a text of the options behind the others. */
static void keep_text(struct slice *text, uint8_t **at)
{
    if (!text->data)
        return;
    memcpy(*at, text->data, text->size);
    text->data = *at;
    *at += text->size;
}

static void walk_start(struct nats *nats, const struct walk *how, nats_report_fn fn, void *arg)
{
    struct walk *walk = malloc(sizeof(*walk));
    uint8_t *bytes = malloc(how->options.test.size + how->options.user.size +
                            how->options.account.size + how->options.mqtt_client.size + 1);
    if (!walk || !bytes) {
        free(walk);
        free(bytes);
        fn(arg, SLICE_NULL);
        return;
    }
    *walk = *how;
    walk->message.run = walk_step;
    walk->nats = nats;
    walk->texts = bytes;
    keep_text(&walk->options.test, &bytes);
    keep_text(&walk->options.user, &bytes);
    keep_text(&walk->options.mqtt_client, &bytes);
    keep_text(&walk->options.account, &bytes);
    walk->fn = fn;
    walk->arg = arg;
    nats->survey_count++;
    walk_begin(walk);
}

void nats_report_connz(struct nats *nats, const struct nats_report_options *options,
                       nats_report_fn fn, void *arg)
{
    walk_start(nats, &(struct walk){.options = *options, .is_conns = true}, fn, arg);
}

void nats_report_subsz(struct nats *nats, const struct nats_report_options *options,
                       nats_report_fn fn, void *arg)
{
    struct slice name = options->account;
    const struct nats_account *account =
        name.data ? nats_config_account(nats->cores[0].config, name) : NULL;
    uint32_t number = account                        ? account->shared->number
                      : slice_equal_text(name, "$G") ? 0
                                                     : UINT32_MAX;
    walk_start(nats, &(struct walk){.options = *options, .account = number}, fn, arg);
}

/* --- Prometheus ------------------------------------------------------------------------------- */

static void add_varz(const struct nats *nats, const struct nats_report_process *process,
                     const struct totals *totals, struct text *out)
{
    const struct {
        const char *name;
        const char *help;
        double value;
    } fields[] = {
        {"connections", "Connected NATS clients.", (double)totals->connections},
        {"subscriptions", "Subscriptions of NATS clients.", (double)totals->subscriptions},
        {"in_msgs", "Messages from NATS clients.", (double)totals->in_messages},
        {"in_bytes", "Bytes of messages from NATS clients.", (double)totals->in_bytes},
        {"out_msgs", "Messages to NATS clients.", (double)totals->out_messages},
        {"out_bytes", "Bytes of messages to NATS clients.", (double)totals->out_bytes},
        {"slow_consumers", "Connections closed because the client did not read.",
         (double)(totals->closed[NATS_REASON_SLOW_CONSUMER_PENDING] +
                  totals->closed[NATS_REASON_SLOW_CONSUMER_DEADLINE])},
        {"mem", "Resident memory of the process, in bytes.", (double)process->memory_bytes},
        {"cpu", "CPU time of the process, in percent of a core.", process->cpu_percent},
    };
    struct nats_report_identity server;
    nats_report_identity(nats, &server);
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        text_add_format(out, "# HELP nats_varz_%s %s\n# TYPE nats_varz_%s gauge\n", fields[i].name,
                        fields[i].help, fields[i].name);
        text_add_format(out, "nats_varz_%s{server_id=", fields[i].name);
        exposition_label(out, server.id);
        text_add_text(out, ",server_name=");
        exposition_label(out, server.name);
        text_add_format(out, "} %.15g\n", fields[i].value);
    }
}

void nats_report_metrics(const struct nats *nats, const struct nats_report_process *process,
                         struct text *out)
{
    struct totals totals = totals_of(nats);
    add_varz(nats, process, &totals, out);
    exposition_gauge(out, "leat_nats_connections", "Connected NATS clients.", totals.connections);
    exposition_gauge(out, "leat_nats_subscriptions", "Subscriptions of NATS clients.",
                     totals.subscriptions);
    exposition_counter(out, "leat_nats_connections_total", "NATS clients connected since startup.",
                       totals.opened);
    exposition_counter(out, "leat_nats_messages_in_total", "Messages from NATS clients.",
                       totals.in_messages);
    exposition_counter(out, "leat_nats_bytes_in_total", "Bytes of messages from NATS clients.",
                       totals.in_bytes);
    exposition_counter(out, "leat_nats_messages_out_total", "Messages to NATS clients.",
                       totals.out_messages);
    exposition_counter(out, "leat_nats_bytes_out_total", "Bytes of messages to NATS clients.",
                       totals.out_bytes);
    exposition_counter(out, "leat_nats_stalls_total",
                       "Number of times a publisher was stalled by slow subscribers.",
                       totals.stalls);
    exposition_counter(out, "leat_nats_dropped_total",
                       "Messages dropped for lack of memory or refused by a topic.",
                       totals.dropped);
    exposition_family(out, "leat_nats_closed_total", "counter",
                      "Closed connections of NATS clients, by reason.");
    for (unsigned reason = 1; reason < NATS_REASON_COUNT; reason++)
        text_add_format(out, "leat_nats_closed_total{reason=\"%s\"} %" PRIu64 "\n",
                        nats_error_reason_text(reason), totals.closed[reason]);
    nats_output_metrics(nats, out);
    nats_gateway_report_metrics(nats, out);
}

void nats_report_identity(const struct nats *nats, struct nats_report_identity *out)
{
    const struct nats_config *config = nats->cores[0].config;
    *out = (struct nats_report_identity){
        .host = slice_text(nats->host),
        .id = slice_make(nats->id, NATS_ID_SIZE),
        .domain = nats->options.domain,
        .cluster = nats->routes ? nats->routes->cluster_name : SLICE_NULL,
        .tags = nats->options.config->tags,
        .tag_count = nats->options.config->tag_count,
    };
    out->name = config->server_name.data ? config->server_name : out->id;
}

void nats_report_server(const struct nats *nats, struct json_writer *w)
{
    json_object(w, NULL);
    nats_describe_server(&nats->cores[0], true, w);
}
