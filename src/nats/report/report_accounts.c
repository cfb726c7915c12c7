// Writes nats-server's account monitoring endpoints, /accountz and /accstatz.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "nats/auth/account.h"
#include "nats/auth/claims.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/reply.h"
#include "nats/report/account_stats.h"
#include "nats/report/events.h"
#include "nats/report/report.h"

/* A request that waits for the account statistics. */
struct query {
    struct nats *nats;
    bool has_unused;
    bool shows_claims;
    nats_report_fn fn;
    void *arg;
    size_t names_size;
    uint8_t names[] COUNTED_BY(names_size); /* one per line; empty selects all accounts */
};

static void query_start(const struct query *params, struct slice names,
                        nats_account_stats_fn counts_fn)
{
    struct query *query = malloc(sizeof(*query) + names.size);
    if (!query) {
        params->fn(params->arg, SLICE_NULL);
        return;
    }
    *query = *params;
    query->names_size = names.size;
    if (names.size > 0)
        memcpy(query->names, names.data, names.size);
    nats_account_stats_collect(query->nats, counts_fn, query);
}

static void respond(struct query *query, struct text *text)
{
    query->fn(query->arg, text->failed ? SLICE_NULL : text_slice(text));
    text_deinit(text);
    free(query);
}

/* Iterates over the current accounts: $G first, then the system account even if it is unused. Sets
 * out_account to NULL for $G and for an account without users. */
static bool next_account(const struct nats_config *config, size_t *position, unsigned *stage,
                         struct slice *out_name, const struct nats_account **out_account)
{
    *out_account = NULL;
    if (*stage == 0) {
        *out_name = SLICE_LITERAL("$G");
        *stage = nats_config_account(config, config->system_account) ? 2 : 1;
        return true;
    }
    if (*stage == 1) {
        *out_name = config->system_account;
        *stage = 2;
        return true;
    }
    const struct nats_account *account = map_next(&config->accounts, position);
    *out_account = account;
    if (account)
        *out_name = account->name;
    return account != NULL;
}

/* --- /accstatz -------------------------------------------------------------------------------- */

static bool is_selected(const struct query *query, struct slice name)
{
    struct slice rest = slice_make(query->names, query->names_size);
    while (rest.size > 0) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        size_t size = end ? (size_t)(end - rest.data) : rest.size;
        if (slice_equal(slice_make(rest.data, size), name))
            return true;
        rest = slice_make(rest.data + size + (end != NULL), rest.size - size - (end != NULL));
    }
    return query->names_size == 0;
}

static void on_accstatz(void *arg, const struct nats_account_stats *counts)
{
    static const struct nats_account_stat unused;
    struct query *query = arg;
    const struct nats_config *config = query->nats->cores[0].config;
    const struct nats_account *account;
    struct slice name;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    size_t position = 0;
    unsigned stage = 0;
    nats_report_head(query->nats, w);
    json_array(w, "account_statz");
    while (counts && next_account(config, &position, &stage, &name, &account)) {
        bool is_known = account || slice_equal_text(name, "$G");
        const struct nats_account_stat *found =
            is_known ? nats_account_stats_get(counts, account ? account->shared->number : 0) : NULL;
        if (!found)
            found = &unused;
        if (!is_selected(query, name) || (found->conns + found->leaves == 0 && !query->has_unused))
            continue;
        json_object(w, NULL);
        nats_account_stats_write(found, name, w);
        json_end(w);
    }
    json_end(w);
    json_end(w);
    text.failed |= !counts;
    respond(query, &text);
}

void nats_report_accstatz(struct nats *nats, struct slice names, bool has_unused, nats_report_fn fn,
                          void *arg)
{
    query_start(&(struct query){.nats = nats, .has_unused = has_unused, .fn = fn, .arg = arg},
                names, on_accstatz);
}

/* --- /accountz -------------------------------------------------------------------------------- */

static void add_head(const struct nats *nats, struct json_writer *w)
{
    nats_report_head(nats, w);
    json_string(w, "system_account", nats->cores[0].config->system_account);
}

static void add_exports(const struct nats_config *config, const struct nats_account *account,
                        bool shows_latency, struct json_writer *w)
{
    size_t count = 0;
    for (const struct nats_export *export = config->exports; export; export = export->next) {
        if (export->account != account)
            continue;
        if (count++ == 0)
            json_array(w, "exports");
        json_object(w, NULL);
        json_string(w, "subject", export->subject);
        json_text(w, "type", export->is_service ? "service" : "stream");
        if (export->is_service)
            json_text(w, "response_type", export->is_streamed ? "Streamed" : "Singleton");
        json_int_nonzero(w, "account_token_position", export->token_position);
        if (export->latency_subject.data && shows_latency) {
            json_object(w, "service_latency");
            if (export->latency_percent > 0)
                json_uint(w, "sampling", export->latency_percent);
            else
                json_text(w, "sampling", "headers");
            json_string(w, "results", export->latency_subject);
            json_end(w);
        }
        if (export->importer_count > 0) {
            json_array(w, "approved_accounts");
            for (size_t i = 0; i < export->importer_count; i++)
                json_string(w, NULL, export->importers[i]);
            json_end(w);
        }
        json_end(w);
    }
    if (count > 0)
        json_end(w);
}

struct import {
    struct slice exporter;
    struct slice local; /* the subject in the importing account */
    bool is_service;
    bool is_shared; /* the exporter sees the requester's details */
};

/* subject is the subject in the exporting account. */
static void add_import(struct json_writer *w, struct slice subject, const struct import *import)
{
    json_object(w, NULL);
    json_string(w, "subject", subject);
    json_string(w, "account", import->exporter);
    if (import->is_service)
        json_string(w, "to", import->local);
    json_string(w, "local_subject", import->local);
    json_text(w, "type", import->is_service ? "service" : "stream");
    json_bool(w, "invalid", false);
    json_bool(w, "share", import->is_shared);
    json_bool(w, "tracking", false);
    json_end(w);
}

/* Lists the services available in every account, which nats-server shows as system imports. */
static void add_services(const struct nats_config *config, struct slice importer,
                         bool has_jetstream, struct json_writer *w)
{
    static const struct {
        const char *local;
        const char *kind; /* as in $SYS.REQ.kind.importer.name */
        const char *name;
        bool is_shared;
    } all[] = {
        {"$SYS.REQ.ACCOUNT.PING.CONNZ", "ACCOUNT", "CONNZ", false},
        {"$SYS.REQ.SERVER.PING.CONNZ", "ACCOUNT", "CONNZ", false},
        {"$SYS.REQ.ACCOUNT.PING.STATZ", "ACCOUNT", "STATZ", false},
        {"$SYS.REQ.USER.INFO", "USER", "INFO", true},
        {"$JS.API.>", NULL, NULL, true},
    };
    struct text subject;
    text_init(&subject);
    for (size_t i = 0; i < COUNT_OF(all) - !has_jetstream; i++) {
        text_clear(&subject);
        text_add_text(&subject, all[i].kind ? "$SYS.REQ." : all[i].local);
        if (all[i].kind) {
            text_add_format(&subject, "%s.", all[i].kind);
            text_add(&subject, importer);
            text_add_format(&subject, ".%s", all[i].name);
        }
        add_import(w, text_slice(&subject),
                   &(struct import){config->system_account, slice_text(all[i].local), true,
                                    all[i].is_shared});
    }
    w->out->failed |= subject.failed;
    text_deinit(&subject);
}

/* Lists the imports of an account. All accounts are searched, because a route is stored with the
 * publishing account: the importer of a service or the exporter of a stream. For the system
 * account, an empty "imports" array is omitted. */
static void add_imports(const struct nats_config *config, struct slice name,
                        const struct nats_account *importer, bool has_jetstream,
                        struct json_writer *w)
{
    const struct nats_account *account;
    size_t position = 0;
    bool is_open = !slice_equal(name, config->system_account);
    if (is_open) {
        json_array(w, "imports");
        add_services(config, name, has_jetstream, w);
    }
    while (importer && (account = map_next(&config->accounts, &position)) != NULL)
        for (const struct nats_import_route *one = account->import_routes; one; one = one->next) {
            if ((one->is_service ? one->from : one->to) != importer)
                continue;
            if (!is_open)
                json_array(w, "imports");
            is_open = true;
            if (one->is_service)
                add_import(w, one->to_filter,
                           &(struct import){one->to->name, one->from_filter, true, one->is_shared});
            else
                add_import(w, one->from_filter,
                           &(struct import){one->from->name, one->to_filter, false, false});
        }
    if (is_open)
        json_end(w);
}

static void add_mappings(const struct nats_mapping *mapping, struct json_writer *w)
{
    if (!mapping)
        return;
    json_object(w, "mappings");
    for (; mapping; mapping = mapping->next) {
        unsigned upto = 0;
        json_key_string(w, mapping->source);
        json_array(w, NULL);
        for (size_t i = 0; i < mapping->destination_count; i++) {
            const struct nats_destination *destination = &mapping->destinations[i];
            json_object(w, NULL);
            json_string(w, "subject", destination->target);
            json_uint(w, "weight", destination->upto - upto);
            json_end(w);
            upto = destination->upto;
        }
        json_end(w);
    }
    json_end(w);
}

/* account is NULL for $G and for an account without users. */
static void add_account(const struct query *query, struct slice name,
                        const struct nats_account *account, const struct nats_account_stat *counts,
                        struct json_writer *w)
{
    const struct nats_config *config = query->nats->cores[0].config;
    bool is_global = slice_equal_text(name, "$G");
    bool has_jetstream =
        account ? account->jetstream.has_jetstream : is_global && config->has_jetstream;
    json_object(w, "account_detail");
    json_string(w, "account_name", name);
    nats_describe_time(w, "update_time", query->nats->configured_ms);
    json_flag(w, "is_system", slice_equal(name, config->system_account));
    const struct security_jwt *jwt = account && account->claims ? &account->claims->jwt : NULL;
    int64_t now_s = core_wall_ms(query->nats->cores[0].core) / 1000;
    json_bool(w, "expired", jwt && jwt->expires_s > 0 && jwt->expires_s <= now_s);
    json_bool(w, "complete", true);
    json_bool(w, "jetstream_enabled", has_jetstream);
    json_uint(w, "leafnode_connections", counts->leaves);
    json_uint(w, "client_connections", counts->conns);
    json_uint(w, "subscriptions", counts->interest.subs);
    add_mappings(account ? account->mappings : is_global ? config->mappings : NULL, w);
    if (account)
        add_exports(config, account, query->shows_claims, w);
    add_imports(config, name, account, has_jetstream, w);
    if (query->shows_claims && jwt && account->claims->token.data)
        json_string(w, "issuer_key", jwt->issuer);
    json_string(w, "name_tag", query->shows_claims ? nats_claims_name_tag(config, name) : name);
    json_object(w, "sublist_stats");
    nats_account_stats_write_sublist(&counts->interest, w);
    json_end(w);
    json_end(w);
}

static void on_accountz(void *arg, const struct nats_account_stats *counts)
{
    static const struct nats_account_stat unused;
    struct query *query = arg;
    const struct nats_config *config = query->nats->cores[0].config;
    struct slice name = slice_make(query->names, query->names_size);
    const struct nats_account *account = nats_config_account(config, name);
    bool is_known = account || slice_equal_text(name, "$G");
    const struct nats_account_stat *found =
        counts && is_known ? nats_account_stats_get(counts, account ? account->shared->number : 0)
                           : NULL;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    add_head(query->nats, w);
    add_account(query, name, account, found ? found : &unused, w);
    json_end(w);
    text.failed |= !counts;
    respond(query, &text);
}

bool nats_report_has_account(const struct nats *nats, struct slice name)
{
    const struct nats_config *config = nats->cores[0].config;
    return slice_equal_text(name, "$G") || slice_equal(name, config->system_account) ||
           nats_config_account(config, name);
}

void nats_report_accountz(struct nats *nats, struct slice name, bool shows_claims,
                          nats_report_fn fn, void *arg)
{
    const struct nats_account *account;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    size_t position = 0;
    unsigned stage = 0;
    if (name.data) {
        query_start(
            &(struct query){.nats = nats, .shows_claims = shows_claims, .fn = fn, .arg = arg}, name,
            on_accountz);
        return;
    }
    add_head(nats, w);
    json_array(w, "accounts");
    while (next_account(nats->cores[0].config, &position, &stage, &name, &account))
        json_string(w, NULL, name);
    json_end(w);
    json_end(w);
    fn(arg, text.failed ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
}

/* --- connections of one account --------------------------------------------------------------- */

/* A pending request for an account's connection count. */
struct conns_query {
    struct nats *nats;
    const struct nats_account_shared *shared;
    size_t reply_size;
    uint8_t reply[] COUNTED_BY(reply_size);
};

static void on_conns(void *arg, const struct nats_account_stats *counts)
{
    struct conns_query *query = arg;
    struct nats_core *home = &query->nats->cores[0];
    const struct nats_account_stat *account =
        counts ? nats_account_stats_get(counts, query->shared->number) : NULL;
    const struct nats_account *system =
        nats_config_account(home->config, home->config->system_account);
    if (account && account->conns > 0 && system) {
        struct nats_reply_sender sender = {.home = home, .account = system->shared->number};
        struct text json;
        text_init(&json);
        nats_events_write_count(home, query->shared, account, &json);
        nats_reply_add(&sender, slice_make(query->reply, query->reply_size), &json);
        nats_reply_end(&sender);
        text_deinit(&json);
    }
    free(query);
}

void nats_report_conns(struct nats *nats, struct slice account, struct slice reply)
{
    const struct nats_account_shared *shared = map_get(&nats->shared_accounts, account);
    struct conns_query *query = shared ? malloc(sizeof(*query) + reply.size) : NULL;
    if (!query)
        return;
    *query = (struct conns_query){.nats = nats, .shared = shared, .reply_size = reply.size};
    memcpy(query->reply, reply.data, reply.size);
    nats_account_stats_collect(nats, on_conns, query);
}

unsigned nats_report_active_accounts(const struct nats *nats)
{
    const struct nats_account_shared *shared;
    uint64_t conns = nats_conn_count(nats);
    unsigned count = 0;
    size_t position = 0;
    while ((shared = map_next(&nats->shared_accounts, &position))) {
        count += shared->conn_count > 0;
        conns -= MIN(conns, (uint64_t)shared->conn_count);
    }
    return count + (conns > 0);
}
