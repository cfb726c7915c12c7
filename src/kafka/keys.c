// Fetches key sets on core 0 and distributes them to all cores; the last valid one stays in use.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/keys.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "http/http.h"

#define NS_PER_MS           UINT64_C(1000000)
#define SET_MEMORY_SIZE_MAX ((size_t)16 << 20)

/* The state of one core. */
struct holder {
    struct kafka_keys_set *set; /* NULL until the first set arrives */
    uint64_t set_ns;            /* arrival time of set */
    struct list waiting;        /* struct kafka_keys_wait */
};

struct kafka_keys {
    struct reactor *reactor;
    const struct kafka_keys_source *source;
    const struct security_bearer *rules;
    /* core 0 */
    struct http_request *request; /* the fetch in flight, or NULL */
    struct security_tls *tls;     /* NULL: created before the next fetch */
    uint64_t tls_ns;              /* creation time of tls */
    struct core_work work;        /* creates tls, or parses the fetched set */
    bool is_working;
    struct kafka_keys_set *made; /* the set that work is parsing */
    struct slice text;
    enum err made_err;
    struct diag why;
    struct core_timer timer; /* starts the next fetch */
    uint64_t retry_ms;       /* 0: the last fetch succeeded */
    bool has_set;
    struct holder holders[]; /* indexed by core */
};

/* Carries a key set from core 0 to another core, or a refresh request to core 0. */
struct letter {
    struct core_message message;
    struct kafka_keys *keys;
    struct kafka_keys_set *set;
};

static struct core *home_of(const struct kafka_keys *keys)
{
    return reactor_core(keys->reactor, 0);
}

/* --- sets ------------------------------------------------------------------------------------- */

void kafka_keys_set_unref(struct kafka_keys_set *set)
{
    if (!set || atomic_fetch_sub(&set->refs, 1) > 1)
        return;
    security_bearer_deinit(&set->bearer);
    arena_deinit(&set->arena);
    budget_release(set->budget, set->charged);
    free(set);
}

static struct kafka_keys_set *set_ref(struct kafka_keys_set *set)
{
    atomic_fetch_add_explicit(&set->refs, 1, memory_order_relaxed);
    return set;
}

static struct kafka_keys_set *set_new(const struct kafka_keys *keys)
{
    struct kafka_keys_set *set = malloc(sizeof(*set));
    if (!set)
        return NULL;
    *set = (struct kafka_keys_set){
        .refs = 1, .budget = reactor_budget(keys->reactor), .bearer = *keys->rules};
    arena_init(&set->arena, SET_MEMORY_SIZE_MAX);
    return set;
}

struct kafka_keys_set *kafka_keys_now(struct kafka_keys *keys, const struct core *core)
{
    struct holder *holder = &keys->holders[core_id(core)];
    return holder->set ? set_ref(holder->set) : NULL;
}

/* --- waiting logins --------------------------------------------------------------------------- */

static void wait_end(struct kafka_keys_wait *wait)
{
    kafka_keys_forget(wait);
    wait->done(wait);
}

static void wait_over(struct core *core, struct core_timer *timer)
{
    wait_end(CONTAINER_OF(timer, struct kafka_keys_wait, timer));
}

void kafka_keys_forget(struct kafka_keys_wait *wait)
{
    list_remove(&wait->node);
    core_timer_cancel(wait->core, &wait->timer);
}

static void fetch(struct kafka_keys *keys);

/* A token names a key that the set lacks. No new fetch is needed if one is in flight or a retry is
 * scheduled. */
static void wish_arrives(struct core *core, struct core_message *message)
{
    struct letter *letter = CONTAINER_OF(message, struct letter, message);
    struct kafka_keys *keys = letter->keys;
    uint64_t set_ns = keys->holders[0].set_ns;
    free(letter);
    if (!keys->request && !keys->is_working && keys->retry_ms == 0 &&
        core_now_ns(core) - set_ns >= KAFKA_KEYS_FRESH_MS * NS_PER_MS)
        fetch(keys);
}

bool kafka_keys_wait(struct kafka_keys *keys, struct core *core, struct kafka_keys_wait *wait)
{
    struct holder *holder = &keys->holders[core_id(core)];
    uint64_t now_ns = core_now_ns(core);
    if (holder->set && now_ns - holder->set_ns < KAFKA_KEYS_FRESH_MS * NS_PER_MS)
        return false;
    struct letter *letter = malloc(sizeof(*letter));
    if (!letter)
        return false;
    *letter = (struct letter){.message.run = wish_arrives, .keys = keys};
    core_send(core, 0, &letter->message);
    wait->core = core;
    list_init(&wait->node);
    list_push_back(&holder->waiting, &wait->node);
    core_timer_init(&wait->timer, wait_over);
    core_timer_set(core, &wait->timer, now_ns + KAFKA_KEYS_HOLD_MS * NS_PER_MS);
    return true;
}

/* --- distribution to all cores ---------------------------------------------------------------- */

static void set_arrives(struct core *core, struct core_message *message)
{
    struct letter *letter = CONTAINER_OF(message, struct letter, message);
    struct holder *holder = &letter->keys->holders[core_id(core)];
    struct list ready, *node;
    kafka_keys_set_unref(holder->set);
    holder->set = letter->set;
    holder->set_ns = core_now_ns(core);
    free(letter);
    list_init(&ready);
    list_splice_back(&ready, &holder->waiting);
    while ((node = list_first(&ready)) != NULL)
        wait_end(LIST_ENTRY(node, struct kafka_keys_wait, node));
}

static bool set_send(struct kafka_keys *keys, struct kafka_keys_set *set)
{
    unsigned count = reactor_core_count(keys->reactor);
    struct letter **letters = calloc(count, sizeof(*letters));
    bool is_ready = letters != NULL;
    for (unsigned i = 0; is_ready && i < count; i++)
        is_ready = (letters[i] = malloc(sizeof(**letters))) != NULL;
    for (unsigned i = 0; letters && i < count; i++) {
        if (!is_ready) {
            free(letters[i]);
            continue;
        }
        *letters[i] =
            (struct letter){.message.run = set_arrives, .keys = keys, .set = set_ref(set)};
        core_send(home_of(keys), i, &letters[i]->message);
    }
    free(letters);
    return is_ready;
}

/* --- fetching --------------------------------------------------------------------------------- */

static void plan_next(struct kafka_keys *keys, uint64_t wait_ms)
{
    struct core *core = home_of(keys);
    core_timer_set(core, &keys->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static void fetch_failed(struct kafka_keys *keys, const char *why)
{
    const struct kafka_keys_source *source = keys->source;
    if (keys->retry_ms == 0)
        log_warn(core_logger(home_of(keys)), "kafka",
                 "cannot fetch the token signing keys: %s; %s url=%s", why,
                 keys->has_set ? "the previous keys stay in use"
                               : "OAUTHBEARER logins fail until a fetch succeeds",
                 source->url);
    keys->retry_ms =
        MIN(keys->retry_ms ? keys->retry_ms * 2 : source->retry_ms, source->retry_max_ms);
    keys->retry_ms = MAX(keys->retry_ms, (uint64_t)1);
    if (core_now_ns(home_of(keys)) - keys->tls_ns >= KAFKA_KEYS_TLS_MS * NS_PER_MS) {
        security_tls_unref(keys->tls);
        keys->tls = NULL;
    }
    plan_next(keys, keys->retry_ms);
}

/* Runs on a worker thread, because parsing a large set takes several milliseconds. */
static void read_run(struct core_work *work)
{
    struct kafka_keys *keys = CONTAINER_OF(work, struct kafka_keys, work);
    struct kafka_keys_set *set = keys->made;
    keys->made_err = security_bearer_load(&set->bearer, keys->text, &set->arena, &keys->why);
}

static void read_done(struct core *core, struct core_work *work)
{
    struct kafka_keys *keys = CONTAINER_OF(work, struct kafka_keys, work);
    struct kafka_keys_set *set = keys->made;
    enum err err = keys->made_err;
    keys->is_working = false;
    keys->made = NULL;
    if (!err && !budget_charge(set->budget, set->arena.size_total))
        err = ERR_NO_MEMORY;
    else if (!err)
        set->charged = set->arena.size_total;
    if (!err && !set_send(keys, set))
        err = ERR_NO_MEMORY;
    size_t count = set->bearer.key_count;
    kafka_keys_set_unref(set);
    if (err) {
        fetch_failed(keys, err == ERR_INVALID ? keys->why.text : err_text(err));
        return;
    }
    if (!keys->has_set || keys->retry_ms > 0)
        log_info(core_logger(core), "kafka", "fetched %zu token signing keys url=%s", count,
                 keys->source->url);
    keys->has_set = true;
    keys->retry_ms = 0;
    plan_next(keys, keys->source->refresh_ms);
}

static void fetch_done(void *arg, const struct http_result *result)
{
    struct kafka_keys *keys = arg;
    keys->request = NULL;
    if (result->is_last)
        return;
    if (result->why) {
        fetch_failed(keys, result->why);
        return;
    }
    keys->made = set_new(keys);
    keys->text =
        keys->made ? arena_copy(&keys->made->arena, slice_or_empty(result->body)) : SLICE_NULL;
    if (!keys->text.data) {
        kafka_keys_set_unref(keys->made);
        keys->made = NULL;
        fetch_failed(keys, err_text(ERR_NO_MEMORY));
        return;
    }
    keys->is_working = true;
    keys->work = (struct core_work){.run = read_run, .done = read_done};
    core_work_submit(home_of(keys), CORE_LANE_BULK, &keys->work);
}

static void get(struct kafka_keys *keys)
{
    keys->request = http_get(home_of(keys), &(struct http_options){
                                                .url = keys->source->url,
                                                .tls = keys->tls,
                                                .timeout_ms = KAFKA_KEYS_FETCH_MS,
                                                .size_max = SECURITY_BEARER_SET_SIZE_MAX,
                                                .done = fetch_done,
                                                .arg = keys,
                                            });
    if (!keys->request)
        fetch_failed(keys, err_text(ERR_NO_MEMORY));
}

static void tls_run(struct core_work *work)
{
    struct kafka_keys *keys = CONTAINER_OF(work, struct kafka_keys, work);
    keys->made_err = keys->source->open_tls(keys->source, &keys->tls, &keys->why);
}

static void tls_done(struct core *core, struct core_work *work)
{
    struct kafka_keys *keys = CONTAINER_OF(work, struct kafka_keys, work);
    keys->is_working = false;
    keys->tls_ns = core_now_ns(core);
    if (keys->made_err)
        fetch_failed(keys, keys->why.text);
    else
        get(keys);
}

static void fetch(struct kafka_keys *keys)
{
    core_timer_cancel(home_of(keys), &keys->timer);
    if (!keys->source->open_tls || keys->tls) {
        get(keys);
        return;
    }
    keys->is_working = true;
    keys->work = (struct core_work){.run = tls_run, .done = tls_done};
    core_work_submit(home_of(keys), CORE_LANE_BULK, &keys->work);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    fetch(CONTAINER_OF(timer, struct kafka_keys, timer));
}

/* --- lifecycle -------------------------------------------------------------------------------- */

struct kafka_keys *kafka_keys_open(struct reactor *reactor, const struct kafka_keys_source *source,
                                   const struct security_bearer *rules)
{
    unsigned count = reactor_core_count(reactor);
    struct kafka_keys *keys = calloc(1, sizeof(*keys) + count * sizeof(struct holder));
    if (!keys)
        return NULL;
    keys->reactor = reactor;
    keys->source = source;
    keys->rules = rules;
    core_timer_init(&keys->timer, timer_run);
    for (unsigned i = 0; i < count; i++)
        list_init(&keys->holders[i].waiting);
    core_timer_set(home_of(keys), &keys->timer, 0); /* fetch in the first turn */
    return keys;
}

void kafka_keys_close(struct kafka_keys *keys)
{
    if (!keys)
        return;
    if (keys->request)
        http_cancel(keys->request);
    core_timer_cancel(home_of(keys), &keys->timer);
    security_tls_unref(keys->tls);
    for (unsigned i = 0; i < reactor_core_count(keys->reactor); i++)
        kafka_keys_set_unref(keys->holders[i].set);
    free(keys);
}
