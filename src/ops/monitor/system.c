// Serves $SYS requests over NATS from the HTTP monitoring pages.
// SPDX-License-Identifier: Apache-2.0
//
// nats-server takes the options of a page as a JSON object, whose names differ slightly from the
// page's query parameters.
#include "ops/monitor/system.h"

#include <stdlib.h>
#include <strings.h>

#include "lib/base/percent.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "nats/kick.h"
#include "nats/report/report.h"

#define SERVER        "$SYS.REQ.SERVER."
#define ACCOUNT       "$SYS.REQ.ACCOUNT."
#define REQUESTS_MAX  1000 /* pending requests */
#define STATSZ_MS     250  /* delay of the first STATSZ event; doubles after each */
#define STATSZ_MS_MAX 10000

struct monitor_system {
    const struct monitor_pages *pages;
    struct core *core; /* core 0 */
    struct bus *bus;
    struct nats *nats;
    struct bus_service service;  /* $SYS.REQ.SERVER.> */
    struct bus_service accounts; /* $SYS.REQ.ACCOUNT.> */
    struct list requests;        /* in order of arrival */
    struct core_task task;
    struct core_timer timer; /* schedules the next STATSZ event */
    unsigned statsz_ms;      /* current interval between events */
    struct text statsz;      /* subject of the event */
    size_t request_count;
    size_t account_size;
    uint8_t account[] COUNTED_BY(account_size);
};

enum kind {
    KIND_DATA,    /* {"server":...,"data":page} */
    KIND_HEALTHZ, /* the same, with status_code in the data */
    KIND_STATSZ,  /* {"server":...,"statsz":a part of /varz} */
    KIND_IDZ,
    KIND_DETAIL, /* data is the page's single account entry */
    KIND_STATZ,  /* like KIND_DATA, but no reply if the account has no clients */
    KIND_CONNS,  /* no page: the account's connections event */
    KIND_NONE,   /* no page: the feature does not exist, so data is empty */
    KIND_KICK,   /* no page: disconnects a client */
    KIND_LDM,    /* no page: puts a client into lame duck mode */
    KIND_RELOAD, /* no page: reloads the configuration */
};

struct page {
    const char *name;
    const char *path;
    enum kind kind;
};

static const struct page monitor_pages[] = {
    {"", "/varz", KIND_STATSZ},
    {"STATSZ", "/varz", KIND_STATSZ},
    {"IDZ", "/varz", KIND_IDZ},
    {"VARZ", "/varz", KIND_DATA},
    {"CONNZ", "/connz", KIND_DATA},
    {"SUBSZ", "/subsz", KIND_DATA},
    {"JSZ", "/jsz", KIND_DATA},
    {"HEALTHZ", "/healthz", KIND_HEALTHZ},
    {"ROUTEZ", "/routez", KIND_DATA},
    {"LEAFZ", "/leafz", KIND_DATA},
    {"GATEWAYZ", "/gatewayz", KIND_DATA},
    {"ACCOUNTZ", "/accountz", KIND_DATA},
    {"RAFTZ", "", KIND_NONE},
    {"KICK", "", KIND_KICK},
    {"LDM", "", KIND_LDM},
    {"RELOAD", "", KIND_RELOAD},
};
static const struct page account_pages[] = {
    {"CONNZ", "/connz", KIND_DATA}, {"SUBSZ", "/subsz", KIND_DATA},
    {"LEAFZ", "/leafz", KIND_DATA}, {"STATZ", "/accstatz", KIND_STATZ},
    {"JSZ", "/jsz", KIND_DETAIL},   {"INFO", "/accountz", KIND_DETAIL},
    {"CONNS", "", KIND_CONNS},
};

struct request {
    struct list node;
    struct monitor_system *system;
    struct buf *buf; /* a reference that backs subject, reply and body */
    struct slice subject;
    struct slice reply;
    struct slice body;
    struct slice account; /* the account in question; null for all */
    const struct page *page;
    struct monitor_reload_waiter wait; /* waits for a reload */
    struct arena arena;
};

static void request_free(struct request *request)
{
    request->system->request_count--;
    list_remove(&request->node);
    buf_unref(request->buf);
    arena_deinit(&request->arena);
    free(request);
}

/* --- replies ---------------------------------------------------------------------------------- */

static void send_reply(struct request *request, const struct text *text)
{
    struct bus *bus = request->system->bus;
    struct bus_outbound_message letter = {.account = request->system->service.account,
                                          .to = request->reply,
                                          .payload = text_slice(text)};
    if (!text->failed)
        (void)bus->ops->publish(bus, &letter);
}

/* Returns the raw value of a top-level member, or null if absent. For an array, returns the
 * elements without the brackets. */
static struct slice member_of(struct slice object, const char *name)
{
    struct json_token token;
    if (!json_find(object, name, &token))
        return SLICE_NULL;
    return token.kind == JSON_ARRAY ? slice_make(token.source.data + 1, token.source.size - 2)
                                    : token.source;
}

static void copy_member(struct json_writer *w, const char *name, struct slice page,
                        const char *from)
{
    struct slice value = member_of(page, from);
    json_raw(w, name, value.data ? value : SLICE_LITERAL("0"));
}

static void add_traffic(struct json_writer *w, const char *name, struct slice page,
                        const char *messages, const char *bytes)
{
    json_object(w, name);
    copy_member(w, "msgs", page, messages);
    copy_member(w, "bytes", page, bytes);
    json_end(w);
}

static void add_statsz(const struct monitor_system *system, struct slice varz,
                       struct json_writer *w)
{
    static const char *const names[] = {"start", "mem",         "cores",
                                        "cpu",   "connections", "total_connections"};
    json_object(w, "statsz");
    for (size_t i = 0; i < COUNT_OF(names); i++)
        copy_member(w, names[i], varz, names[i]);
    json_uint(w, "active_accounts", nats_report_active_accounts(system->nats));
    copy_member(w, "subscriptions", varz, "subscriptions");
    add_traffic(w, "sent", varz, "out_msgs", "out_bytes");
    add_traffic(w, "sent_to_clients", varz, "out_client_msgs", "out_client_bytes");
    add_traffic(w, "received", varz, "in_msgs", "in_bytes");
    add_traffic(w, "received_from_clients", varz, "in_client_msgs", "in_client_bytes");
    copy_member(w, "slow_consumers", varz, "slow_consumers");
    nats_route_report_stats(system->nats, w);
    json_raw(w, "jetstream", member_of(varz, "jetstream"));
    json_end(w);
}

static void add_error(struct json_writer *w, int code, struct slice description)
{
    json_object(w, "error");
    json_int(w, "code", code);
    json_string(w, "description", description);
    json_end(w);
}

/* An account without clients gets no STATZ reply, unless include_unused is set. */
static bool is_unused(const struct request *request, struct slice page)
{
    return request->page->kind == KIND_STATZ && page.size > 0 && page.data[0] == '{' &&
           member_of(page, "account_statz").size == 0 &&
           !slice_equal_text(member_of(request->body, "include_unused"), "true");
}

/* With leader_only, only the meta leader replies, or a single server that has JetStream. */
static bool is_for_another(const struct request *request, struct slice page)
{
    struct nats_report_identity identity;
    struct json_token leader;
    struct slice name;
    struct arena arena;
    if (strcmp(request->page->path, "/jsz") != 0 || request->account.data ||
        !slice_equal_text(member_of(request->body, "leader_only"), "true"))
        return false;
    struct slice meta = member_of(page, "meta_cluster");
    if (!meta.data)
        return member_of(page, "disabled").data != NULL;
    nats_report_identity(request->system->nats, &identity);
    arena_init(&arena, 0);
    bool is_leader = json_find(meta, "leader", &leader) && leader.kind == JSON_STRING &&
                     json_unescape(&leader, &arena, &name) == ERR_OK &&
                     slice_equal(name, identity.name);
    arena_deinit(&arena);
    return !is_leader;
}

static void on_page(void *arg, int status, struct slice page)
{
    struct request *request = arg;
    enum kind kind = request->page->kind;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    if (is_unused(request, page) || is_for_another(request, page)) {
        request_free(request);
        return;
    }
    while (page.size > 0 && page.data[page.size - 1] == '\n')
        page.size--;
    bool is_json = page.size > 0 && page.data[0] == '{';
    if (is_json && kind == KIND_DETAIL) {
        bool is_jetstream = slice_equal_text(SLICE_LITERAL("JSZ"), request->page->name);
        page = member_of(page, is_jetstream ? "account_details" : "account_detail");
        is_json = page.size > 0;
        if (!is_json)
            page = SLICE_LITERAL("the account has no JetStream");
        status = is_json ? status : 404;
    }
    if (kind == KIND_IDZ) {
        json_object(w, NULL);
        copy_member(w, "name", page, "server_name");
        copy_member(w, "host", page, "host");
        copy_member(w, "id", page, "server_id");
    } else {
        nats_report_server(request->system->nats, w);
        if (!is_json) {
            add_error(w, status, page);
        } else if (kind == KIND_STATSZ) {
            add_statsz(request->system, page, w);
        } else if (kind == KIND_HEALTHZ) {
            json_raw(w, "data", slice_make(page.data, page.size - 1)); /* without its last brace */
            json_int(w, "status_code", status);
            text_add_text(&text, "}");
        } else {
            json_raw(w, "data", page);
        }
    }
    json_end(w);
    send_reply(request, &text);
    text_deinit(&text);
    request_free(request);
}

/* --- options ---------------------------------------------------------------------------------- */

/* Returns the query parameter for a JSON option, or NULL if the name is the same. */
static const char *query_name(const char *path, struct slice name)
{
    static const struct {
        const char *path; /* NULL matches any page */
        const char *json;
        const char *query;
    } names[] = {{"/jsz", "account", "acc"},
                 {"/subsz", "account", "acc"},
                 {"/leafz", "account", "acc"},
                 {"/jsz", "consumer", "consumers"},
                 {"/accountz", "account", "acc"},
                 {"/accstatz", "include_unused", "unused"},
                 {"/gatewayz", "name", "gw_name"},
                 {"/gatewayz", "accounts", "accs"},
                 {"/gatewayz", "account_name", "acc_name"},
                 {NULL, "subscriptions", "subs"},
                 {NULL, "subscriptions_detail", "subs"}};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if ((!names[i].path || strcmp(names[i].path, path) == 0) &&
            slice_equal_text(name, names[i].json))
            return names[i].query;
    return NULL;
}

static void add_option(struct text *out, const char *path, struct slice name, struct slice value)
{
    static const char *const states[] = {"open", "closed", "any"};
    const char *renamed = query_name(path, name);
    bool is_state = slice_equal_text(name, "state") && value.size == 1 && value.data[0] >= '0' &&
                    value.data[0] <= '2';
    text_add_text(out, out->size > 0 ? "&" : "");
    if (renamed)
        text_add_text(out, renamed);
    else
        text_add(out, name);
    text_add_text(out, "=");
    if (is_state)
        value = slice_text(states[value.data[0] - '0']);
    if (slice_equal_text(name, "subscriptions_detail"))
        value = SLICE_LITERAL("detail");
    percent_add(out, value, PERCENT_UNRESERVED);
}

/* Returns true if a server filter option matches this server. */
static bool filter_matches(const struct monitor_system *system, struct slice name,
                           struct slice value, bool is_exact)
{
    struct nats_report_identity identity;
    struct slice own;
    nats_report_identity(system->nats, &identity);
    if (slice_equal_text(name, "server_name"))
        own = identity.name;
    else if (slice_equal_text(name, "host"))
        own = identity.host;
    else if (slice_equal_text(name, "domain"))
        return value.size == 0 || slice_equal(identity.domain, value);
    else
        own = identity.cluster;
    return is_exact ? slice_equal(own, value)
                    : value.size == 0 ||
                          (own.size > 0 && memmem(own.data, own.size, value.data, value.size));
}

static bool has_tag(const struct monitor_system *system, struct slice tag)
{
    struct nats_report_identity identity;
    nats_report_identity(system->nats, &identity);
    for (size_t i = 0; i < identity.tag_count; i++)
        if (identity.tags[i].size == tag.size &&
            strncasecmp((const char *)identity.tags[i].data, (const char *)tag.data, tag.size) == 0)
            return true;
    return false;
}

/* The account in the subject takes precedence over the body. */
static void add_account(const struct request *request, struct text *query)
{
    const char *path = request->page->path;
    if (!request->account.data)
        return;
    add_option(query, path, SLICE_LITERAL("acc"), request->account);
    if (strcmp(path, "/subsz") == 0)
        add_option(query, path, SLICE_LITERAL("subs"), SLICE_LITERAL("1"));
}

/* Converts the JSON options to a query string. Returns ERR_INVALID if the body is not an object, or
 * ERR_NOT_FOUND if the request is for another server. */
static enum err read_options(struct request *request, struct text *query)
{
    static const char *const choices[] = {"server_name", "host", "cluster", "domain"};
    struct json_reader json;
    struct json_token token;
    struct slice name = SLICE_NULL;
    bool is_exact = slice_equal_text(member_of(request->body, "exact_match"), "true");
    if (request->body.size > 0 && !json_is_object(request->body))
        return ERR_INVALID;
    add_account(request, query);
    json_reader_init(&json, request->body);
    while (request->body.size > 0 && json_next(&json, &token)) {
        if (token.is_key && token.depth == 1) {
            name = token.raw;
            continue;
        }
        struct slice value = token.raw;
        bool is_text = token.kind == JSON_STRING;
        bool is_set = is_text || token.kind == JSON_TRUE ||
                      (token.kind == JSON_NUMBER && !slice_equal_text(value, "0"));
        bool is_listed = token.depth == 2 && is_text && !request->account.data &&
                         slice_equal_text(name, "accounts");
        bool is_tag = token.depth == 2 && is_text && slice_equal_text(name, "tags");
        if ((token.depth != 1 && !is_listed && !is_tag) || !is_set || !name.data ||
            slice_equal_text(name, "exact_match"))
            continue;
        if (is_text && json_unescape(&token, &request->arena, &value) != ERR_OK)
            return ERR_NO_MEMORY;
        bool is_choice = is_tag;
        for (size_t i = 0; i < COUNT_OF(choices); i++)
            is_choice |= slice_equal_text(name, choices[i]);
        if (is_tag ? !has_tag(request->system, value)
                   : is_choice && !filter_matches(request->system, name, value, is_exact))
            return ERR_NOT_FOUND;
        if (!is_choice && value.size > 0)
            add_option(query, request->page->path, is_listed ? SLICE_LITERAL("acc") : name, value);
    }
    return query->failed ? ERR_NO_MEMORY : ERR_OK;
}

/* --- requests --------------------------------------------------------------------------------- */

/* rest is the subject after the prefix: "PING", "PING.VARZ", "<server id>.VARZ". */
static const struct page *find_server_page(const struct monitor_system *system, struct slice rest)
{
    struct slice target;
    if (!subject_token_next(&rest, &target) ||
        (!slice_equal_text(target, "PING") && !slice_equal_text(target, nats_id(system->nats))))
        return NULL;
    for (size_t i = rest.size > 0 || !slice_equal_text(target, "PING"); i < COUNT_OF(monitor_pages);
         i++)
        if (slice_equal_text(rest, monitor_pages[i].name))
            return monitor_pages[i].kind < KIND_KICK || !slice_equal_text(target, "PING")
                       ? &monitor_pages[i]
                       : NULL;
    return NULL;
}

/* rest is the subject after the prefix: "APP.CONNZ", "PING.STATZ". */
static const struct page *find_account_page(struct slice rest, struct slice *out_account)
{
    if (!subject_token_next(&rest, out_account))
        return NULL;
    for (size_t i = 0; i < COUNT_OF(account_pages); i++) {
        const struct page *page = &account_pages[i];
        if (!slice_equal_text(rest, page->name))
            continue;
        if (slice_equal_text(*out_account, "PING"))
            *out_account = SLICE_NULL;
        return page;
    }
    return NULL;
}

/* Returns NULL if out of memory or if too many requests are pending. */
static struct request *add(struct monitor_system *system, struct slice reply,
                           const struct page *page)
{
    struct request *request =
        system->request_count < REQUESTS_MAX ? calloc(1, sizeof(*request)) : NULL;
    if (!request)
        return NULL;
    request->system = system;
    request->reply = reply;
    request->page = page;
    arena_init(&request->arena, 0);
    list_push_back(&system->requests, &request->node);
    system->request_count++;
    core_task_post(system->core, &system->task);
    return request;
}

static bool take(struct monitor_system *system, const struct bus_message *message,
                 const struct page *page, struct slice account)
{
    struct slice body = buf_range_slice(message->payload);
    struct request *request =
        page && message->reply.data ? add(system, message->reply, page) : NULL;
    if (!request)
        return false;
    request->body = slice_make(body.data + message->header_size, body.size - message->header_size);
    request->account = account;
    request->buf = message->payload.buf;
    buf_ref(request->buf);
    return true;
}

static struct slice skip(struct slice subject, size_t size)
{
    return slice_make(subject.data + size, subject.size - size);
}

static bool receive(struct bus_service *service, struct bus_message *message)
{
    struct monitor_system *system = CONTAINER_OF(service, struct monitor_system, service);
    struct slice rest = skip(message->subject, sizeof(SERVER) - 1);
    return take(system, message, find_server_page(system, rest), SLICE_NULL);
}

static bool receive_account(struct bus_service *service, struct bus_message *message)
{
    struct monitor_system *system = CONTAINER_OF(service, struct monitor_system, accounts);
    struct slice account = SLICE_NULL;
    const struct page *page =
        find_account_page(skip(message->subject, sizeof(ACCOUNT) - 1), &account);
    return take(system, message, page, account);
}

/* Replies to KICK, LDM or RELOAD. reason is the error, or NULL on success. */
static void reply_result(void *arg, const char *reason)
{
    struct request *request = arg;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    nats_report_server(request->system->nats, w);
    if (reason)
        add_error(w, 500, slice_text(reason));
    json_end(w);
    send_reply(request, &text);
    text_deinit(&text);
    request_free(request);
}

/* Handles KICK and LDM. A malformed request gets no reply. */
static void kick(struct request *request)
{
    uint64_t id;
    if (text_parse_u64(member_of(request->body, "cid"), &id))
        nats_kick_client(request->system->nats, id, request->page->kind == KIND_LDM, reply_result,
                         request);
    else
        request_free(request);
}

static void on_reloaded(struct monitor_reload_waiter *wait, bool is_good)
{
    reply_result(CONTAINER_OF(wait, struct request, wait),
                 is_good ? NULL : "the configuration is not valid: see the server's log");
}

static void reload(struct request *request)
{
    const struct monitor_pages_options *options = &request->system->pages->options;
    request->wait.done = on_reloaded;
    options->reload_fn(options->reload_arg, &request->wait);
}

static void handle(struct request *request)
{
    if (request->page->kind == KIND_KICK || request->page->kind == KIND_LDM) {
        list_remove(&request->node);
        kick(request);
        return;
    }
    if (request->page->kind == KIND_CONNS) {
        struct slice named = member_of(request->body, "acc"); /* with its quotes */
        if (!named.data ||
            (named.size > 2 &&
             slice_equal(slice_make(named.data + 1, named.size - 2), request->account)))
            nats_report_conns(request->system->nats, request->account, request->reply);
        request_free(request);
        return;
    }
    if (request->page->kind == KIND_NONE) {
        on_page(request, 200, SLICE_LITERAL("{}"));
        return;
    }
    const struct monitor_pages *all = request->system->pages;
    struct text query;
    text_init(&query);
    enum err err = read_options(request, &query);
    list_remove(&request->node);
    if (err == ERR_INVALID)
        on_page(request, 400, SLICE_LITERAL("the request is not a JSON object"));
    else if (!err && query.size > ADMIN_HTTP_HEAD_SIZE_MAX) /* the limit of an HTTP query */
        on_page(request, 400, SLICE_LITERAL("the options exceed 8 KiB"));
    else if (err)
        request_free(request);
    else if (request->page->kind == KIND_RELOAD)
        reload(request);
    else
        admin_ask(all->pages, COUNT_OF(all->pages),
                  &(struct admin_question){.path = request->page->path,
                                           .query = text_slice(&query),
                                           .done = on_page,
                                           .arg = request});
    text_deinit(&query);
}

static void run(struct core *core, struct core_task *task)
{
    struct monitor_system *system = CONTAINER_OF(task, struct monitor_system, task);
    struct list *node;
    while ((node = list_first(&system->requests)))
        handle(LIST_ENTRY(node, struct request, node));
}

/* Publishes the periodic STATSZ event as the reply to an internal request. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct monitor_system *system = CONTAINER_OF(timer, struct monitor_system, timer);
    struct slice subject = text_slice(&system->statsz);
    system->statsz_ms = MIN(system->statsz_ms * 2, (unsigned)STATSZ_MS_MAX);
    core_timer_set(core, timer, core_now_ns(core) + system->statsz_ms * NS_PER_MS);
    if (system->service.sub &&
        system->bus->ops->has_interest(system->bus, system->service.account, subject))
        (void)add(system, subject, &monitor_pages[0]);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void monitor_system_reload(struct monitor_system *system)
{
    struct bus *bus = system ? system->bus : NULL;
    struct bus_account account;
    size_t position = 0;
    if (!system)
        return;
    bus->ops->unsubscribe(bus, &system->service);
    bus->ops->unsubscribe(bus, &system->accounts);
    while (bus->ops->account_next(bus, &position, &account)) {
        if (!slice_equal(account.name, slice_make(system->account, system->account_size)))
            continue;
        system->service.account = system->accounts.account = account.number;
        (void)bus->ops->subscribe(bus, SLICE_LITERAL(SERVER ">"), &system->service);
        (void)bus->ops->subscribe(bus, SLICE_LITERAL(ACCOUNT ">"), &system->accounts);
        return;
    }
}

enum err monitor_system_open(const struct monitor_pages *monitoring, struct slice account,
                             struct monitor_system **out, struct diag *diag)
{
    const struct monitor_pages_options *options = &monitoring->options;
    struct monitor_system *system = calloc(1, sizeof(*system) + account.size);
    if (!system) {
        diag_set(diag, "cannot start: %s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    system->pages = monitoring;
    system->core = reactor_core(options->reactor, 0);
    system->nats = options->nats;
    system->bus = nats_bus(options->nats);
    system->account_size = account.size;
    if (account.size > 0)
        memcpy(system->account, account.data, account.size);
    system->service.receive = receive;
    system->accounts.receive = receive_account;
    system->service.reach = system->accounts.reach = BUS_REACH_CLUSTER;
    list_init(&system->requests);
    core_task_init(&system->task, run);
    core_timer_init(&system->timer, timer_run);
    text_init(&system->statsz);
    text_add_format(&system->statsz, "$SYS.SERVER.%s.STATSZ", nats_id(options->nats));
    if (system->statsz.failed) {
        free(system);
        diag_set(diag, "cannot start: %s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    system->statsz_ms = STATSZ_MS;
    core_timer_set(system->core, &system->timer,
                   core_now_ns(system->core) + system->statsz_ms * NS_PER_MS);
    monitor_system_reload(system);
    *out = system;
    return ERR_OK;
}

void monitor_system_close(struct monitor_system *system)
{
    struct list *node;
    if (!system)
        return;
    system->bus->ops->unsubscribe(system->bus, &system->service);
    system->bus->ops->unsubscribe(system->bus, &system->accounts);
    core_task_cancel(&system->task);
    core_timer_cancel(system->core, &system->timer);
    text_deinit(&system->statsz);
    while ((node = list_first(&system->requests)))
        request_free(LIST_ENTRY(node, struct request, node));
    free(system);
}
