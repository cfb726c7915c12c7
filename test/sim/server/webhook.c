// A sink sends the filter's rows to a receiver that fails, hangs and applies requests late.
// SPDX-License-Identifier: Apache-2.0
//
// Every committed row must arrive, no other may, and all requests with a row have one id and body.
// Other sinks send to a second receiver that never recovers, which must not hold up any query.
#include "lib/base/slice_prefix.h"
#include "lib/json/json.h"
#include "lib/transport/transport.h"
#include "sim/server/pipeline.h"
#include "sim/server/threads.h"

#define STALLED_URL       "http://stalled/"
#define STALLED_COUNT_MAX 4
#define SLOW_MS           5000

enum trouble {
    TROUBLE_DOWN,
    TROUBLE_BUSY,
    TROUBLE_HANGS,
    TROUBLE_LATE,
    TROUBLE_LOST,
    TROUBLE_COUNT
};

struct session {
    struct transport_session base;
    struct thread *sleeper;
    bool is_cancelled;
};

static struct sim *sim;
static struct pipeline sink;
static uint64_t until_ns[TROUBLE_COUNT];
static struct map bodies;   /* by id */
static struct text late_id; /* of a request that takes effect after the next one */
static struct text late_body;
static size_t rows_max;    /* a request with more is too large; 0: none is */
static bool has_conflicts; /* a known id gets status 409 */

static struct {
    enum { STALL_HANGS, STALL_FAILS, STALL_CRAWLS, STALL_COUNT } kind;
    struct sql_client client;
    unsigned count; /* of its sinks */
    unsigned created_count;
} stalled;

static bool strikes(enum trouble fault)
{
    return sim->site.world.now_ns < until_ns[fault] && sim_dice(sim, 2);
}

/* --- the receiver ----------------------------------------------------------------------------- */

static void row_take(const struct json_node *row)
{
    rows_add(&sink.output,
             (struct row){json_get_int(row, "o"), json_get_int(row, "x"), json_get_int(row, "y")});
}

/* Ignores a known id, as a receiver should. A row under two ids then fails pipeline_verify(). */
static void receive(struct slice id, struct slice body)
{
    static struct arena kept;
    const struct slice *known = map_get(&bodies, id);
    struct json_node *tree;
    REQUIRE(&sim->site.world, !known || slice_equal(*known, body), "a webhook's id has two bodies");
    SOMETIMES("webhook: the receiver gets a request again", known);
    if (known)
        return;
    struct slice *copy = arena_alloc(&kept, sizeof(*copy));
    CHECK(copy);
    *copy = arena_copy(&kept, body);
    CHECK(map_put(&bodies, arena_copy(&kept, id), copy, NULL));
    REQUIRE(&sim->site.world, json_parse(*copy, JSON_TREE_UNIQUE, &kept, &tree) == ERR_OK,
            "the body of a webhook is not JSON");
    for (const struct json_node *row = tree->first; tree->kind == JSON_ARRAY && row;
         row = row->next)
        row_take(row);
    if (tree->kind != JSON_ARRAY)
        row_take(tree);
    pipeline_verify(&sink);
}

static bool is_too_large(struct slice body)
{
    size_t count = 0;
    for (size_t i = 0; i < body.size; i++)
        count += body.data[i] == '{';
    return rows_max > 0 && count > rows_max;
}

static enum err serve(struct transport_exchange *exchange)
{
    const char *start = strstr(exchange->headers, "webhook-id: ") + strlen("webhook-id: ");
    struct slice id = slice_make(start, strcspn(start, "\n"));
    uint8_t *bytes = malloc(exchange->body_size);
    CHECK(bytes && exchange->read(exchange->read_arg, 0, bytes, exchange->body_size) == ERR_OK);
    struct slice body = slice_make(bytes, exchange->body_size);
    exchange->status = is_too_large(body) ? 413 : has_conflicts && map_get(&bodies, id) ? 409 : 204;
    SOMETIMES("webhook: a request is too large", exchange->status == 413);
    if (exchange->status == 413) {
        free(bytes);
        return ERR_OK;
    }
    bool is_late = late_id.size == 0 && strikes(TROUBLE_LATE);
    if (is_late) {
        text_add(&late_id, id);
        text_add(&late_body, body);
    } else {
        receive(id, body);
    }
    if (!is_late && late_id.size > 0 && !slice_equal(id, text_slice(&late_id))) {
        receive(text_slice(&late_id), text_slice(&late_body));
        text_clear(&late_id);
        text_clear(&late_body);
    }
    free(bytes);
    return is_late ? ERR_TIMEOUT : strikes(TROUBLE_LOST) ? ERR_OFFLINE : ERR_OK;
}

/* --- the transport ---------------------------------------------------------------------------- */

/* Returns false if the session is cancelled. */
static bool session_pause(struct transport_session *base, uint32_t duration_ms)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    session->sleeper = thread_self();
    if (!session->is_cancelled)
        thread_pause(sim->site.world.now_ns + 1 + duration_ms * MS);
    session->sleeper = NULL;
    return !session->is_cancelled;
}

static enum err stalled_serve(struct transport_session *base, struct transport_exchange *exchange)
{
    SOMETIMES("webhook: a stalled receiver gets a request", true);
    exchange->status = stalled.kind == STALL_FAILS ? 503 : 204;
    if (!session_pause(base, stalled.kind == STALL_HANGS    ? exchange->duration_ms_max
                             : stalled.kind == STALL_CRAWLS ? SLOW_MS
                                                            : 0))
        return ERR_CANCELLED;
    return stalled.kind == STALL_HANGS ? ERR_TIMEOUT : ERR_OK;
}

static enum err session_perform(struct transport_session *base, struct transport_exchange *exchange,
                                struct diag *diag)
{
    enum err err = ERR_OK;
    if (strcmp(exchange->url, STALLED_URL) == 0)
        return stalled_serve(base, exchange);
    if (!session_pause(base, (uint32_t)sim_dice(sim, 3)))
        return ERR_CANCELLED;
    if (strikes(TROUBLE_BUSY)) {
        exchange->status = 503;
        exchange->retry_after_ms = (int64_t)sim_dice(sim, 3) * 1000;
    } else {
        err = strikes(TROUBLE_DOWN)    ? ERR_OFFLINE
              : strikes(TROUBLE_HANGS) ? ERR_TIMEOUT
                                       : serve(exchange);
    }
    TRACE(thread_host(), "webhook: %d, %s", exchange->status, err_text(err));
    return session_pause(base, err == ERR_TIMEOUT ? exchange->duration_ms_max : 0) ? err
                                                                                   : ERR_CANCELLED;
}

static void session_cancel(struct transport_session *base)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    session->is_cancelled = true;
    if (session->sleeper)
        thread_wake(session->sleeper);
}

static void session_close(struct transport_session *base)
{
    free(CONTAINER_OF(base, struct session, base));
}

static struct transport_session *session_open(struct transport *unused)
{
    static const struct transport_session_ops ops = {session_perform, session_pause, session_cancel,
                                                     session_close};
    struct session *session = calloc(1, sizeof(*session));
    CHECK(session);
    session->base.ops = &ops;
    return &session->base;
}

/* --- the workload ----------------------------------------------------------------------------- */

static void stalled_act(struct sql_client *client)
{
    if (sink.is_created && stalled.created_count < stalled.count)
        sql_client_send(client, FORMAT("CREATE SINK IF NOT EXISTS stalled_%u INTO stalled WITH ("
                                       "connector = 'http', start = 'earliest') AS "
                                       "SELECT _offset AS o FROM %s",
                                       stalled.created_count, sink.inputs[0]->name));
}

static void stalled_done(struct sql_client *client, bool is_ok, const char *text)
{
    stalled.created_count += is_ok;
}

static void configure(struct sim *configured)
{
    static struct transport transport = {session_open};
    sim = configured;
    pipelines_configure(sim);
    map_init(&bodies, 1);
    pipelines_add_endpoint(sim, "hook { url: \"http://receiver/\", secret_file: hook.secret,"
                                " users: \"*\", timeout: \"2s\" }");
    /* Its timeout exceeds the time for which a history waits for a query. */
    pipelines_add_endpoint(sim, "stalled { url: \"" STALLED_URL "\", secret_file: hook.secret,"
                                " users: \"*\", timeout: \"200s\" }");
    for (int32_t id = 1; id <= sim->hub_count; id++)
        sim->site.members[id].endpoint_transport = &transport;
}

static void start(struct sim *unused)
{
    pipeline_init(&sink, sim, "caller", false);
    sink.sink = "hook";
    sink.is_table = true;
    text_add_text(&sink.options, ", connector = 'http', start = 'earliest'");
    if (sim_dice(sim, 2))
        text_add_format(&sink.options, ", batch = %d", 1 + (int)sim_dice(sim, 9));
    rows_max = sim_dice(sim, 3);
    has_conflicts = sim_dice(sim, 2);
    pipeline_start(&sink, sim);
    stalled.kind = sim_dice(sim, STALL_COUNT);
    stalled.count = sim_dice(sim, 3) ? 1 + (unsigned)sim_dice(sim, STALLED_COUNT_MAX) : 0;
    stalled.client = (struct sql_client){.act = stalled_act, .done = stalled_done};
    if (stalled.count > 0)
        sql_client_start(&stalled.client, sim, "stalled");
}

static void step(struct sim *unused)
{
    until_ns[sim_dice(sim, TROUBLE_COUNT)] = later_ns(&sim->site, FAULT_MS_MAX);
    pipeline_step(&sink);
}

static const char *lack(struct sim *unused, uint64_t since)
{
    return pipeline_lack(&sink, since);
}

static void check(struct sim *unused)
{
    pipeline_check(&sink);
}

const struct workload webhook_workload = {"webhook", 12,   configure,     start,
                                          step,      lack, .check = check};
