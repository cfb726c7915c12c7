// Caches fetched accounts and builds configurations from them.
// SPDX-License-Identifier: Apache-2.0
//
// When an account arrives, a worker thread builds a new configuration with all known accounts. It
// is applied like a reloaded configuration file; connections of other accounts are unaffected. The
// known accounts come from the configuration file, except where an entry overrides them.
#include "nats/resolver/resolver.h"

#include <stdlib.h>

#include "lib/base/units.h"
#include "nats/auth/operator.h"
#include "nats/delivery/account_state.h"
#include "nats/resolver/resolver_service.h"
#include "nats/resolver/resolver_sync.h"
#include "nats/resolver/resolver_url.h"

#define CHAIN_MAX 8 /* longest import chain that is followed */

/* An account that was requested, or has changed since the configuration was read. */
struct entry {
    uint8_t key[SECURITY_NKEY_TEXT_SIZE];
    struct nats_resolver *resolver;
    struct nats_claims *claims; /* NULL if not found */
    bool is_busy;               /* queued, being fetched or being parsed */
    bool is_removed;            /* hides the account of the configuration file */
    bool was_for_login;         /* the last fetch was not just for an importer */
    uint64_t requested_ns;
    struct list node;             /* in the fetch queue */
    struct http_request *request; /* the fetch in flight, or NULL */
    struct core_work work;        /* parses the token */
    struct text token;
    size_t charged;             /* bytes charged to the budget for token */
    struct nats_claims *result; /* result of work */
    struct diag why;
    struct list waiting; /* struct nats_resolver_wait, for this account or an importer of it */
    uint64_t mark;       /* the last search that visited this entry */
};

/* A configuration that is being built. */
struct build {
    struct core_work work;
    struct nats_resolver *resolver;
    struct nats_config *settings;
    struct nats_config *result; /* NULL if out of memory */
    struct text skipped;        /* one line for each ignored part */
    struct list waiting;        /* logins that resume with this configuration */
    size_t count;
    struct nats_claims *claims[];
};

struct nats_resolver {
    struct nats *nats;
    struct nats_config *settings; /* NULL outside operator mode */
    struct nats_resolver_store *store;
    struct nats_resolver_service *service; /* NULL after the stop */
    struct nats_resolver_sync *sync;       /* NULL after the stop */
    struct map entries;                    /* struct entry by key */
    size_t unknown_count;                  /* entries without a token */
    struct list queue;                     /* entries waiting to be fetched */
    size_t fetch_count;                    /* fetches in flight */
    struct list ready;                     /* logins that resume with the next configuration */
    bool is_dirty;                         /* a new configuration must be built */
    bool is_building;
    bool is_behind; /* the last build has failed, and retry_timer repeats it */
    struct core_timer retry_timer;
    struct nats_resolver_url url;
    struct core_task build_task; /* runs at the end of a turn in which accounts arrived */
    struct text skipped;         /* the ignored parts that were last logged */
    uint64_t mark;
};

static struct core *home_of(const struct nats_resolver *resolver)
{
    return resolver->nats->cores[0].core;
}

static struct logger *logger_of(const struct nats_resolver *resolver)
{
    return resolver->nats->options.logger;
}

static struct slice key_of(const struct entry *entry)
{
    return slice_make(entry->key, sizeof(entry->key));
}

static struct entry *entry_of(const struct nats_resolver *resolver, struct slice key)
{
    return map_get(&resolver->entries, key);
}

static bool overrides(const struct entry *entry)
{
    return entry && (entry->claims || entry->is_removed);
}

/* The result may be the stand-in of the system account. */
static struct nats_claims *claims_of(const struct nats_resolver *resolver, struct slice key)
{
    const struct entry *entry = entry_of(resolver, key);
    if (overrides(entry))
        return entry->claims;
    const struct nats_account *account =
        resolver->settings ? nats_config_account(resolver->settings, key) : NULL;
    return account ? account->claims : NULL;
}

struct nats_config *nats_resolver_settings(const struct nats_resolver *resolver)
{
    return resolver->settings;
}

struct nats_claims *nats_resolver_find(const struct nats_resolver *resolver, struct slice key)
{
    struct nats_claims *claims = claims_of(resolver, key);
    return claims && claims->token.data ? claims : NULL;
}

struct nats_claims *nats_resolver_next(const struct nats_resolver *resolver, size_t position[2])
{
    const struct entry *entry;
    const struct nats_account *account;
    while ((entry = map_next(&resolver->entries, &position[0])) != NULL)
        if (entry->claims)
            return entry->claims;
    while (resolver->settings && (account = map_next(&resolver->settings->accounts, &position[1])))
        if (account->claims->token.data && !overrides(entry_of(resolver, account->name)))
            return account->claims;
    return NULL;
}

/* --- resuming logins -------------------------------------------------------------------------- */

static void resume_run(struct core *core, struct core_message *message)
{
    struct nats_resolver_wait *wait = CONTAINER_OF(message, struct nats_resolver_wait, message);
    wait->done(core, wait);
}

/* Resumes the logins on their cores. Messages between cores keep their order, so a configuration
 * that was sent earlier arrives first. */
static void resume_all(struct nats_resolver *resolver, struct list *waiting)
{
    struct list *node;
    while ((node = list_pop_front(waiting)) != NULL) {
        struct nats_resolver_wait *wait = LIST_ENTRY(node, struct nats_resolver_wait, node);
        wait->message.run = resume_run;
        core_send(home_of(resolver), wait->core, &wait->message);
    }
}

/* --- configurations --------------------------------------------------------------------------- */

static enum err add_accounts(struct build *build)
{
    struct diag diag = {""};
    build->result = nats_config_copy(build->settings);
    enum err err = build->result ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < build->count && !err; i++) {
        err = nats_operator_add(build->result, build->claims[i], &diag);
        if (err != ERR_INVALID)
            continue;
        text_add_format(&build->skipped, "%s\n", diag.text);
        err = ERR_OK;
    }
    if (!err)
        nats_operator_list_ignored(build->result, &build->skipped);
    return err ? err : nats_operator_finish(build->result, &build->skipped, &diag);
}

static void build_run(struct core_work *work)
{
    struct build *build = CONTAINER_OF(work, struct build, work);
    if (add_accounts(build) == ERR_OK)
        return;
    nats_config_unref(build->result);
    build->result = NULL;
}

static void build_free(struct build *build)
{
    for (size_t i = 0; i < build->count; i++)
        nats_claims_unref(build->claims[i]);
    nats_config_unref(build->settings);
    nats_config_unref(build->result);
    text_deinit(&build->skipped);
    free(build);
}

/* lines ends with a newline, or is null if nothing was ignored. */
static void log_skipped(const struct nats_resolver *resolver, struct slice lines)
{
    if (lines.size > 0)
        log_warn(logger_of(resolver), "nats", "ignoring parts of accounts: %.*s",
                 (int)MIN(lines.size - 1, (size_t)1000), (const char *)lines.data);
}

/* Logs the ignored parts of accounts only when they change. */
static void update_skipped(struct nats_resolver *resolver, struct text *skipped)
{
    struct text before = resolver->skipped;
    if (!slice_equal(text_slice(skipped), text_slice(&before)))
        log_skipped(resolver, text_slice(skipped));
    resolver->skipped = *skipped;
    *skipped = before;
}

static void retry_run(struct core *core, struct core_timer *timer)
{
    struct nats_resolver *resolver = CONTAINER_OF(timer, struct nats_resolver, retry_timer);
    resolver->is_dirty |= resolver->is_behind;
    core_task_post(core, &resolver->build_task);
}

/* The build may contain a revocation, so it must not be dropped. */
static void build_fail(struct nats_resolver *resolver)
{
    struct core *core = home_of(resolver);
    if (!resolver->is_behind)
        log_error(logger_of(resolver), "nats", "cannot apply the fetched accounts: %s",
                  err_text(ERR_NO_MEMORY));
    resolver->is_behind = true;
    core_timer_set(core, &resolver->retry_timer,
                   core_now_ns(core) + NATS_RESOLVER_RETRY_MS * NS_PER_MS);
}

bool nats_resolver_is_behind(const struct nats_resolver *resolver)
{
    return resolver->is_behind;
}

static void build_done(struct core *core, struct core_work *work)
{
    struct build *build = CONTAINER_OF(work, struct build, work);
    struct nats_resolver *resolver = build->resolver;
    resolver->is_building = false;
    if (build->settings != resolver->settings) { /* the settings were replaced meanwhile */
        list_splice_back(&resolver->ready, &build->waiting);
    } else if (!build->result ||
               resolver->nats->ops->config_resolved(resolver->nats, build->result) != ERR_OK) {
        build_fail(resolver);
    } else {
        resolver->is_behind = false;
        update_skipped(resolver, &build->skipped);
    }
    resume_all(resolver, &build->waiting);
    build_free(build);
    core_task_post(core, &resolver->build_task); /* more accounts may have arrived meanwhile */
}

static void build_begin(struct nats_resolver *resolver)
{
    size_t count_max = resolver->entries.count + resolver->settings->accounts.count;
    struct build *build = malloc(sizeof(*build) + count_max * sizeof(struct nats_claims *));
    struct nats_claims *claims;
    size_t position[2] = {0};
    resolver->is_dirty = false;
    if (!build) {
        build_fail(resolver);
        resume_all(resolver, &resolver->ready);
        return;
    }
    *build = (struct build){
        .work = {.run = build_run, .done = build_done},
        .resolver = resolver,
        .settings = nats_config_ref(resolver->settings),
    };
    text_init(&build->skipped);
    list_init(&build->waiting);
    list_splice_back(&build->waiting, &resolver->ready);
    while ((claims = nats_resolver_next(resolver, position)) != NULL)
        build->claims[build->count++] = nats_claims_ref(claims);
    claims = claims_of(resolver, resolver->settings->system_account);
    if (claims && !claims->token.data)
        build->claims[build->count++] = nats_claims_ref(claims);
    resolver->is_building = true;
    core_work_submit(home_of(resolver), CORE_LANE_COMPUTE, &build->work);
}

/* Resumes waiting logins, either now or after building the pending configuration. */
static void build_task_run(struct core *core, struct core_task *task)
{
    struct nats_resolver *resolver = CONTAINER_OF(task, struct nats_resolver, build_task);
    if (resolver->is_building)
        return;
    if (resolver->is_dirty && resolver->settings)
        build_begin(resolver);
    else
        resume_all(resolver, &resolver->ready);
}

/* --- dependencies between accounts ------------------------------------------------------------ */

/* Returns a busy entry among the account and its direct or indirect exporters, or NULL. */
static struct entry *find_busy(struct entry *entry, unsigned depth)
{
    if (!entry || depth == CHAIN_MAX || entry->mark == entry->resolver->mark)
        return NULL;
    entry->mark = entry->resolver->mark;
    if (entry->is_busy)
        return entry;
    const struct json_node *imports =
        entry->claims ? json_get(entry->claims->jwt.nats, "imports") : NULL;
    struct entry *found = NULL;
    for (const struct json_node *at = imports ? imports->first : NULL; at && !found; at = at->next)
        found = find_busy(entry_of(entry->resolver, json_get_string(at, "account")), depth + 1);
    return found;
}

static void enqueue_wait(struct nats_resolver *resolver, struct nats_resolver_wait *wait)
{
    struct slice key = slice_make(wait->account, sizeof(wait->account));
    resolver->mark++;
    struct entry *busy = find_busy(entry_of(resolver, key), 0);
    list_push_back(busy ? &busy->waiting : &resolver->ready, &wait->node);
    if (!busy)
        core_task_post(home_of(resolver), &resolver->build_task);
}

/* --- fetching --------------------------------------------------------------------------------- */

static void entry_free(struct entry *entry)
{
    struct nats_resolver *resolver = entry->resolver;
    (void)map_remove(&resolver->entries, key_of(entry));
    resolver->unknown_count -= !overrides(entry);
    if (entry->request)
        http_cancel(entry->request);
    nats_claims_unref(entry->claims);
    text_deinit(&entry->token);
    free(entry);
}

static void forget_unknown(struct nats_resolver *resolver)
{
    uint64_t now_ns = core_now_ns(home_of(resolver));
    struct entry *entry;
    size_t position = 0;
    while ((entry = map_next(&resolver->entries, &position)) != NULL)
        if (!entry->is_busy && !overrides(entry) &&
            now_ns - entry->requested_ns >= NATS_RESOLVER_RETRY_MS * NS_PER_MS)
            entry_free(entry);
}

/* Returns NULL if out of memory. */
static struct entry *entry_add(struct nats_resolver *resolver, struct slice key)
{
    struct entry *entry = calloc(1, sizeof(*entry));
    if (!entry)
        return NULL;
    memcpy(entry->key, key.data, sizeof(entry->key));
    entry->resolver = resolver;
    list_init(&entry->node);
    list_init(&entry->waiting);
    text_init(&entry->token);
    if (!map_put(&resolver->entries, key_of(entry), entry, NULL)) {
        free(entry);
        return NULL;
    }
    resolver->unknown_count++;
    return entry;
}

static void fetch_next(struct nats_resolver *resolver);

static void entry_finish(struct entry *entry)
{
    struct nats_resolver *resolver = entry->resolver;
    struct list waiting, *node;
    entry->is_busy = false;
    budget_release(reactor_budget(core_reactor(home_of(resolver))), entry->charged);
    entry->charged = 0;
    text_deinit(&entry->token);
    text_init(&entry->token);
    list_init(&waiting);
    list_splice_back(&waiting, &entry->waiting);
    while ((node = list_pop_front(&waiting)) != NULL)
        enqueue_wait(resolver, LIST_ENTRY(node, struct nats_resolver_wait, node));
    if (resolver->is_dirty)
        core_task_post(home_of(resolver), &resolver->build_task);
}

/* Without claims and is_removed, the configuration file decides whether the account exists. */
static void entry_set(struct entry *entry, struct nats_claims *take_claims, bool is_removed)
{
    struct nats_resolver *resolver = entry->resolver;
    resolver->unknown_count += overrides(entry);
    nats_claims_unref(entry->claims);
    entry->claims = take_claims;
    entry->is_removed = is_removed;
    resolver->unknown_count -= overrides(entry);
    resolver->is_dirty = true;
}

static void need(struct nats_resolver *resolver, struct slice key, bool is_login);

static void need_exporters(struct entry *entry)
{
    const struct json_node *imports = json_get(entry->claims->jwt.nats, "imports");
    for (const struct json_node *at = imports ? imports->first : NULL; at; at = at->next)
        need(entry->resolver, json_get_string(at, "account"), false);
}

bool nats_resolver_set(struct nats_resolver *resolver, struct slice key, struct nats_claims *claims)
{
    struct entry *entry = entry_of(resolver, key);
    if (!entry && !(entry = entry_add(resolver, key)))
        return false;
    entry_set(entry, claims ? nats_claims_ref(claims) : NULL, !claims);
    if (claims)
        need_exporters(entry);
    if (resolver->sync)
        nats_resolver_sync_soon(resolver->sync);
    core_task_post(home_of(resolver), &resolver->build_task);
    return true;
}

void nats_resolver_flush(struct nats_resolver *resolver, struct nats_resolver_wait *wait)
{
    wait->resolver = resolver;
    wait->core = 0;
    list_push_back(&resolver->ready, &wait->node);
    core_task_post(home_of(resolver), &resolver->build_task);
}

void nats_resolver_looked_up(struct nats_resolver *resolver, struct slice key)
{
    struct entry *entry = entry_of(resolver, key);
    CHECK(entry && entry->is_busy);
    resolver->fetch_count--;
    fetch_next(resolver);
    entry_finish(entry);
}

static void read_run(struct core_work *work)
{
    struct entry *entry = CONTAINER_OF(work, struct entry, work);
    struct slice token = text_slice(&entry->token);
    while (token.size > 0 && token.data[token.size - 1] <= ' ')
        token.size--;
    enum err err = nats_claims_new(token, reactor_budget(core_reactor(work->core)), &entry->result,
                                   &entry->why);
    if (err && err != ERR_INVALID)
        diag_set(&entry->why, "%s", err_text(err));
}

static void log_failure(const struct entry *entry, const char *why)
{
    log_info(logger_of(entry->resolver), "nats", "cannot get the account's token: %s account=%.*s",
             why, (int)sizeof(entry->key), (const char *)entry->key);
}

static void read_done(struct core *core, struct core_work *work)
{
    struct entry *entry = CONTAINER_OF(work, struct entry, work);
    struct nats_resolver *resolver = entry->resolver;
    struct nats_claims *result = entry->result;
    entry->result = NULL;
    const char *why = result ? NULL : entry->why.text;
    if (result && !slice_equal(result->jwt.subject, key_of(entry)))
        why = "it belongs to another account";
    if (!why && resolver->settings && !nats_operator_trusts(resolver->settings, result->jwt.issuer))
        why = "it is not signed by a trusted operator";
    if (why)
        log_failure(entry, why);
    if (why || (entry->claims && slice_equal(result->token, entry->claims->token)))
        nats_claims_unref(result);
    else
        entry_set(entry, result, false);
    if (entry->claims)
        need_exporters(entry);
    entry_finish(entry);
}

static bool keep_token(struct entry *entry, struct slice token)
{
    if (!budget_charge_passing(reactor_budget(core_reactor(home_of(entry->resolver))), token.size))
        return false;
    entry->charged = token.size;
    text_add(&entry->token, token);
    return !entry->token.failed;
}

static void fetch_done(void *arg, const struct http_result *result)
{
    struct entry *entry = arg;
    struct nats_resolver *resolver = entry->resolver;
    entry->request = NULL;
    resolver->fetch_count--;
    fetch_next(resolver);
    if (!resolver->url.settings || result->is_last) {
        entry_finish(entry);
        return;
    }
    nats_resolver_url_observe(&resolver->url, result);
    if (!result->why && keep_token(entry, result->body)) {
        entry->work = (struct core_work){.run = read_run, .done = read_done};
        core_work_submit(home_of(resolver), CORE_LANE_COMPUTE, &entry->work);
        return;
    }
    log_failure(entry, result->why ? result->why : err_text(ERR_NO_MEMORY));
    if (result->status == 404 && entry->claims)
        entry_set(entry, NULL, false); /* the account was deleted */
    entry_finish(entry);
}

/* Starts queued fetches. A login gives up after NATS_RESOLVER_FETCH_MS in the queue. */
static void fetch_next(struct nats_resolver *resolver)
{
    uint64_t now_ns = core_now_ns(home_of(resolver));
    while (!resolver->url.is_preparing && resolver->fetch_count < NATS_RESOLVER_FETCHES_MAX &&
           !list_empty(&resolver->queue)) {
        struct entry *entry = LIST_ENTRY(list_pop_front(&resolver->queue), struct entry, node);
        bool is_late = !list_empty(&entry->waiting) &&
                       now_ns - entry->requested_ns >= NATS_RESOLVER_FETCH_MS * NS_PER_MS;
        if (resolver->url.settings && !is_late)
            entry->request =
                nats_resolver_url_get(&resolver->url, key_of(entry), fetch_done, entry);
        if (entry->request || (resolver->service && !is_late &&
                               nats_resolver_service_look_up(resolver->service, key_of(entry))))
            resolver->fetch_count++;
        else
            entry_finish(entry);
    }
}

static void fetch(struct entry *entry)
{
    entry->is_busy = true;
    entry->requested_ns = core_now_ns(home_of(entry->resolver));
    list_push_back(&entry->resolver->queue, &entry->node);
    fetch_next(entry->resolver);
}

/* Fetches a missing or expired account, at most once per NATS_RESOLVER_RETRY_MS. A failed fetch
 * for an importer does not delay the account's own users. */
static void need(struct nats_resolver *resolver, struct slice key, bool is_login)
{
    struct core *core = home_of(resolver);
    uint8_t bytes[SECURITY_NKEY_BYTES];
    if (!resolver->settings || !nats_config_can_fetch(resolver->settings) ||
        !security_nkey_decode(key, SECURITY_NKEY_ACCOUNT, bytes))
        return;
    const struct nats_claims *claims = nats_resolver_find(resolver, key);
    if (claims && (claims->jwt.expires_s == 0 || claims->jwt.expires_s > core_wall_ms(core) / 1000))
        return;
    struct entry *entry = entry_of(resolver, key);
    bool is_new = !entry;
    if (is_new && resolver->unknown_count >= NATS_RESOLVER_UNKNOWN_MAX)
        forget_unknown(resolver);
    if (is_new && (resolver->unknown_count >= NATS_RESOLVER_UNKNOWN_MAX ||
                   !(entry = entry_add(resolver, key))))
        return;
    bool is_due = is_new || (is_login && !entry->was_for_login) ||
                  core_now_ns(core) - entry->requested_ns >= NATS_RESOLVER_RETRY_MS * NS_PER_MS;
    if (entry->is_busy || !is_due)
        return;
    entry->was_for_login = is_login;
    fetch(entry);
}

static void request_arrives(struct core *core, struct core_message *message)
{
    struct nats_resolver_wait *wait = CONTAINER_OF(message, struct nats_resolver_wait, message);
    struct nats_resolver *resolver = wait->resolver;
    need(resolver, slice_make(wait->account, sizeof(wait->account)), true);
    enqueue_wait(resolver, wait);
}

void nats_resolver_request(struct nats_resolver *resolver, struct core *core,
                           struct nats_resolver_wait *wait)
{
    wait->resolver = resolver;
    wait->core = core_id(core);
    wait->message.run = request_arrives;
    list_init(&wait->node);
    core_send(core, 0, &wait->message);
}

/* --- settings --------------------------------------------------------------------------------- */

static void url_ready(struct nats_resolver_url *url)
{
    fetch_next(CONTAINER_OF(url, struct nats_resolver, url));
}

/* Drops the entries' JWTs in favor of the new settings. Returns true if any is kept; the account's
 * file then decides. */
static bool yield_to_settings(struct nats_resolver *resolver, bool is_same_dir)
{
    struct entry *entry;
    bool is_kept = false;
    for (size_t position = 0; (entry = map_next(&resolver->entries, &position)) != NULL;) {
        if (is_same_dir && overrides(entry) &&
            nats_resolver_store_may_be_missed(resolver->settings, key_of(entry), entry->claims)) {
            is_kept = true;
            nats_resolver_store_reread(resolver->store, key_of(entry));
        } else {
            entry_set(entry, NULL, false);
        }
    }
    return is_kept;
}

static void fetch_all(struct nats_resolver *resolver)
{
    struct entry *entry;
    for (size_t position = 0; (entry = map_next(&resolver->entries, &position)) != NULL;)
        if (entry->claims && !entry->is_busy)
            fetch(entry);
    need(resolver, resolver->settings->system_account, false);
}

bool nats_resolver_configure(struct nats_resolver *resolver, struct nats_config *config)
{
    const struct nats_config *old = resolver->settings;
    const char *dir = config->resolver.dir;
    bool is_same_dir = old && old->resolver.dir && dir && strcmp(old->resolver.dir, dir) == 0;
    bool keeps_fetched = old && old->resolver_url.data && config->resolver_url.data;
    if (is_same_dir && config->resolver.is_missing &&
        nats_resolver_store_has_dir(resolver->store)) {
        log_error(logger_of(resolver), "nats",
                  "NATS configuration not reloaded: the resolver directory is missing dir=%s", dir);
        return true;
    }
    /* The service needs the system account's number before the configuration is applied. */
    if (config->has_operator && nats_account_state_attach(resolver->nats, config) != ERR_OK) {
        log_error(logger_of(resolver), "nats", "NATS configuration not reloaded: %s",
                  err_text(ERR_NO_MEMORY));
        return true;
    }
    if (is_same_dir)
        nats_resolver_store_note_removals(resolver->store, config);
    nats_config_unref(resolver->settings);
    resolver->settings = config->has_operator ? nats_config_ref(config) : NULL;
    nats_resolver_url_configure(&resolver->url, resolver->settings);
    log_skipped(resolver, config->skipped);
    if (dir)
        nats_resolver_store_prepare(resolver->store);
    bool builds = keeps_fetched || yield_to_settings(resolver, is_same_dir);
    if (resolver->service)
        nats_resolver_service_configure(resolver->service);
    if (resolver->sync && dir)
        nats_resolver_sync_soon(resolver->sync);
    if (resolver->url.settings)
        fetch_all(resolver);
    resolver->is_dirty = builds;
    resolver->is_behind = false;
    core_task_post(home_of(resolver), &resolver->build_task);
    return builds;
}

struct nats_resolver *nats_resolver_new(struct nats *nats)
{
    struct nats_resolver *resolver = calloc(1, sizeof(*resolver));
    if (!resolver)
        return NULL;
    resolver->nats = nats;
    resolver->url = (struct nats_resolver_url){.core = home_of(resolver), .ready = url_ready};
    map_init(&resolver->entries, core_random(home_of(resolver)));
    list_init(&resolver->queue);
    list_init(&resolver->ready);
    text_init(&resolver->skipped);
    core_task_init(&resolver->build_task, build_task_run);
    core_timer_init(&resolver->retry_timer, retry_run);
    resolver->store = nats_resolver_store_new(nats);
    resolver->service = nats_resolver_service_new(nats, resolver->store);
    resolver->sync = nats_resolver_sync_new(nats, resolver->store, resolver->service);
    if (resolver->store && resolver->service && resolver->sync)
        return resolver;
    nats_resolver_stop(resolver);
    nats_resolver_free(resolver);
    return NULL;
}

void nats_resolver_stop(struct nats_resolver *resolver)
{
    if (!resolver)
        return;
    nats_resolver_store_stop(resolver->store);
    nats_resolver_sync_free(resolver->sync);
    nats_resolver_service_free(resolver->service);
    resolver->sync = NULL;
    resolver->service = NULL;
}

static void drop_all(struct nats_resolver *resolver, struct list *waiting)
{
    struct list *node;
    while ((node = list_pop_front(waiting)) != NULL) {
        struct nats_resolver_wait *wait = LIST_ENTRY(node, struct nats_resolver_wait, node);
        wait->done(home_of(resolver), wait);
    }
}

void nats_resolver_free(struct nats_resolver *resolver)
{
    struct entry *entry;
    size_t position = 0;
    if (!resolver)
        return;
    core_task_cancel(&resolver->build_task);
    core_timer_cancel(home_of(resolver), &resolver->retry_timer);
    while ((entry = map_next(&resolver->entries, &position)) != NULL) {
        drop_all(resolver, &entry->waiting);
        entry_free(entry);
    }
    drop_all(resolver, &resolver->ready);
    nats_resolver_store_free(resolver->store);
    nats_resolver_url_deinit(&resolver->url);
    nats_config_unref(resolver->settings);
    map_deinit(&resolver->entries);
    text_deinit(&resolver->skipped);
    free(resolver);
}
