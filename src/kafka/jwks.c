// Fetches key sets on core 0 and distributes them to all cores; the last valid one stays in use.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/jwks.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/http/http.h"

#define SET_MEMORY_SIZE_MAX ((size_t)16 << 20)

/* The state of one core. */
struct per_core {
    struct kafka_jwks_set *set; /* NULL until the first set arrives */
    uint64_t set_ns;            /* arrival time of set */
    struct list waiting;        /* struct kafka_jwks_wait */
};

struct kafka_jwks {
    struct reactor *reactor;
    const struct kafka_jwks_source *source;
    const struct security_bearer *rules;
    /* The following fields, except cores, are used only on core 0. */
    struct http_request *request; /* the fetch in flight, or NULL */
    struct security_tls *tls;     /* NULL: created before the next fetch */
    uint64_t tls_ns;              /* creation time of tls */
    struct core_work work;        /* creates tls, or parses the fetched set */
    bool is_working;
    struct kafka_jwks_set *parsed; /* the set that work is parsing */
    struct slice text;
    enum err work_err;
    struct diag why;
    struct core_timer timer; /* starts the next fetch */
    uint64_t retry_ms;       /* 0: the last fetch succeeded */
    bool has_set;
    struct per_core cores[]; /* indexed by core */
};

/* Carries a key set from core 0 to another core, or a refresh request to core 0. */
struct set_message {
    struct core_message message;
    struct kafka_jwks *keys;
    struct kafka_jwks_set *set;
};

static struct core *home_of(const struct kafka_jwks *keys)
{
    return reactor_core(keys->reactor, 0);
}

/* --- sets ------------------------------------------------------------------------------------- */

void kafka_jwks_set_unref(struct kafka_jwks_set *set)
{
    if (!set || atomic_fetch_sub(&set->refs, 1) > 1)
        return;
    security_bearer_deinit(&set->bearer);
    arena_deinit(&set->arena);
    budget_release(set->budget, set->charged);
    free(set);
}

static struct kafka_jwks_set *set_ref(struct kafka_jwks_set *set)
{
    atomic_fetch_add_explicit(&set->refs, 1, memory_order_relaxed);
    return set;
}

static struct kafka_jwks_set *set_new(const struct kafka_jwks *keys)
{
    struct kafka_jwks_set *set = malloc(sizeof(*set));
    if (!set)
        return NULL;
    *set = (struct kafka_jwks_set){
        .refs = 1, .budget = reactor_budget(keys->reactor), .bearer = *keys->rules};
    arena_init(&set->arena, SET_MEMORY_SIZE_MAX);
    return set;
}

struct kafka_jwks_set *kafka_jwks_current(struct kafka_jwks *keys, const struct core *core)
{
    struct per_core *per_core = &keys->cores[core_id(core)];
    return per_core->set ? set_ref(per_core->set) : NULL;
}

/* --- waiting logins --------------------------------------------------------------------------- */

static void wait_end(struct kafka_jwks_wait *wait)
{
    kafka_jwks_cancel(wait);
    wait->done(wait);
}

static void wait_over(struct core *core, struct core_timer *timer)
{
    wait_end(CONTAINER_OF(timer, struct kafka_jwks_wait, timer));
}

void kafka_jwks_cancel(struct kafka_jwks_wait *wait)
{
    list_remove(&wait->node);
    core_timer_cancel(wait->core, &wait->timer);
}

static void fetch(struct kafka_jwks *keys);

/* Runs when a token names a key that the set lacks. No new fetch is needed if a fetch is in flight
 * or a retry is scheduled. */
static void on_refresh_request(struct core *core, struct core_message *message)
{
    struct set_message *set_message = CONTAINER_OF(message, struct set_message, message);
    struct kafka_jwks *keys = set_message->keys;
    uint64_t set_ns = keys->cores[0].set_ns;
    free(set_message);
    if (!keys->request && !keys->is_working && keys->retry_ms == 0 &&
        core_now_ns(core) - set_ns >= KAFKA_JWKS_FRESH_MS * NS_PER_MS)
        fetch(keys);
}

bool kafka_jwks_wait(struct kafka_jwks *keys, struct core *core, struct kafka_jwks_wait *wait)
{
    struct per_core *per_core = &keys->cores[core_id(core)];
    uint64_t now_ns = core_now_ns(core);
    if (per_core->set && now_ns - per_core->set_ns < KAFKA_JWKS_FRESH_MS * NS_PER_MS)
        return false;
    struct set_message *set_message = malloc(sizeof(*set_message));
    if (!set_message)
        return false;
    *set_message = (struct set_message){.message.run = on_refresh_request, .keys = keys};
    core_send(core, 0, &set_message->message);
    wait->core = core;
    list_init(&wait->node);
    list_push_back(&per_core->waiting, &wait->node);
    core_timer_init(&wait->timer, wait_over);
    core_timer_set(core, &wait->timer, now_ns + KAFKA_JWKS_HOLD_MS * NS_PER_MS);
    return true;
}

/* --- distribution to all cores ---------------------------------------------------------------- */

static void on_new_set(struct core *core, struct core_message *message)
{
    struct set_message *set_message = CONTAINER_OF(message, struct set_message, message);
    struct per_core *per_core = &set_message->keys->cores[core_id(core)];
    struct list ready, *node;
    kafka_jwks_set_unref(per_core->set);
    per_core->set = set_message->set;
    per_core->set_ns = core_now_ns(core);
    free(set_message);
    list_init(&ready);
    list_splice_back(&ready, &per_core->waiting);
    while ((node = list_first(&ready)) != NULL)
        wait_end(LIST_ENTRY(node, struct kafka_jwks_wait, node));
}

static bool set_send(struct kafka_jwks *keys, struct kafka_jwks_set *set)
{
    unsigned count = reactor_core_count(keys->reactor);
    struct set_message **messages = calloc(count, sizeof(*messages));
    bool is_ready = messages != NULL;
    for (unsigned i = 0; is_ready && i < count; i++)
        is_ready = (messages[i] = malloc(sizeof(**messages))) != NULL;
    for (unsigned i = 0; messages && i < count; i++) {
        if (!is_ready) {
            free(messages[i]);
            continue;
        }
        *messages[i] =
            (struct set_message){.message.run = on_new_set, .keys = keys, .set = set_ref(set)};
        core_send(home_of(keys), i, &messages[i]->message);
    }
    free(messages);
    return is_ready;
}

/* --- fetching --------------------------------------------------------------------------------- */

static void schedule_fetch(struct kafka_jwks *keys, uint64_t wait_ms)
{
    struct core *core = home_of(keys);
    core_timer_set(core, &keys->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static void fetch_failed(struct kafka_jwks *keys, const char *why)
{
    const struct kafka_jwks_source *source = keys->source;
    if (keys->retry_ms == 0)
        log_warn(core_logger(home_of(keys)), "kafka",
                 "cannot fetch the token signing keys: %s; %s url=%s", why,
                 keys->has_set ? "the previous keys stay in use"
                               : "OAUTHBEARER logins fail until a fetch succeeds",
                 source->url);
    keys->retry_ms =
        MIN(keys->retry_ms ? keys->retry_ms * 2 : source->retry_ms, source->retry_max_ms);
    keys->retry_ms = MAX(keys->retry_ms, (uint64_t)1);
    if (core_now_ns(home_of(keys)) - keys->tls_ns >= KAFKA_JWKS_TLS_MS * NS_PER_MS) {
        security_tls_unref(keys->tls);
        keys->tls = NULL;
    }
    schedule_fetch(keys, keys->retry_ms);
}

/* Runs on a worker thread, because parsing a large set takes several milliseconds. */
static void read_run(struct core_work *work)
{
    struct kafka_jwks *keys = CONTAINER_OF(work, struct kafka_jwks, work);
    struct kafka_jwks_set *set = keys->parsed;
    keys->work_err = security_bearer_load(&set->bearer, keys->text, &set->arena, &keys->why);
}

static void read_done(struct core *core, struct core_work *work)
{
    struct kafka_jwks *keys = CONTAINER_OF(work, struct kafka_jwks, work);
    struct kafka_jwks_set *set = keys->parsed;
    enum err err = keys->work_err;
    keys->is_working = false;
    keys->parsed = NULL;
    if (!err && !budget_charge(set->budget, set->arena.size_total))
        err = ERR_NO_MEMORY;
    else if (!err)
        set->charged = set->arena.size_total;
    if (!err && !set_send(keys, set))
        err = ERR_NO_MEMORY;
    size_t count = set->bearer.key_count;
    kafka_jwks_set_unref(set);
    if (err) {
        fetch_failed(keys, err == ERR_INVALID ? keys->why.text : err_text(err));
        return;
    }
    if (!keys->has_set || keys->retry_ms > 0)
        log_info(core_logger(core), "kafka", "fetched %zu token signing keys url=%s", count,
                 keys->source->url);
    keys->has_set = true;
    keys->retry_ms = 0;
    schedule_fetch(keys, keys->source->refresh_ms);
}

static void fetch_done(void *arg, const struct http_result *result)
{
    struct kafka_jwks *keys = arg;
    keys->request = NULL;
    if (result->is_last)
        return;
    if (result->why) {
        fetch_failed(keys, result->why);
        return;
    }
    keys->parsed = set_new(keys);
    keys->text =
        keys->parsed ? arena_copy(&keys->parsed->arena, slice_or_empty(result->body)) : SLICE_NULL;
    if (!keys->text.data) {
        kafka_jwks_set_unref(keys->parsed);
        keys->parsed = NULL;
        fetch_failed(keys, err_text(ERR_NO_MEMORY));
        return;
    }
    keys->is_working = true;
    keys->work = (struct core_work){.run = read_run, .done = read_done};
    core_work_submit(home_of(keys), CORE_LANE_COMPUTE, &keys->work);
}

static void get(struct kafka_jwks *keys)
{
    keys->request = http_get(home_of(keys), &(struct http_options){
                                                .url = keys->source->url,
                                                .tls = keys->tls,
                                                .timeout_ms = KAFKA_JWKS_FETCH_MS,
                                                .size_max = SECURITY_BEARER_SET_SIZE_MAX,
                                                .done = fetch_done,
                                                .arg = keys,
                                            });
    if (!keys->request)
        fetch_failed(keys, err_text(ERR_NO_MEMORY));
}

static void tls_run(struct core_work *work)
{
    struct kafka_jwks *keys = CONTAINER_OF(work, struct kafka_jwks, work);
    keys->work_err = keys->source->open_tls(keys->source, &keys->tls, &keys->why);
}

static void tls_done(struct core *core, struct core_work *work)
{
    struct kafka_jwks *keys = CONTAINER_OF(work, struct kafka_jwks, work);
    keys->is_working = false;
    keys->tls_ns = core_now_ns(core);
    if (keys->work_err)
        fetch_failed(keys, keys->why.text);
    else
        get(keys);
}

static void fetch(struct kafka_jwks *keys)
{
    core_timer_cancel(home_of(keys), &keys->timer);
    if (!keys->source->open_tls || keys->tls) {
        get(keys);
        return;
    }
    keys->is_working = true;
    keys->work = (struct core_work){.run = tls_run, .done = tls_done};
    core_work_submit(home_of(keys), CORE_LANE_COMPUTE, &keys->work);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    fetch(CONTAINER_OF(timer, struct kafka_jwks, timer));
}

/* --- lifecycle -------------------------------------------------------------------------------- */

struct kafka_jwks *kafka_jwks_open(struct reactor *reactor, const struct kafka_jwks_source *source,
                                   const struct security_bearer *rules)
{
    unsigned count = reactor_core_count(reactor);
    struct kafka_jwks *keys = calloc(1, sizeof(*keys) + count * sizeof(struct per_core));
    if (!keys)
        return NULL;
    keys->reactor = reactor;
    keys->source = source;
    keys->rules = rules;
    core_timer_init(&keys->timer, timer_run);
    for (unsigned i = 0; i < count; i++)
        list_init(&keys->cores[i].waiting);
    core_timer_set(home_of(keys), &keys->timer, 0); /* fetch in the first turn */
    return keys;
}

void kafka_jwks_close(struct kafka_jwks *keys)
{
    if (!keys)
        return;
    if (keys->request)
        http_cancel(keys->request);
    core_timer_cancel(home_of(keys), &keys->timer);
    security_tls_unref(keys->tls);
    for (unsigned i = 0; i < reactor_core_count(keys->reactor); i++)
        kafka_jwks_set_unref(keys->cores[i].set);
    free(keys);
}
