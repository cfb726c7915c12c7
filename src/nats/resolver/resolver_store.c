// Runs the changes of accounts in order: verification, the decision, the files, the resolver.
// SPDX-License-Identifier: Apache-2.0
//
// The times in the operator's tokens order all changes of an account, so that the servers of a
// cluster agree without a leader. A deletion is kept for this reason: a server that has missed it
// would otherwise bring the account back.
#include "nats/resolver/resolver_store.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/hex.h"
#include "nats/auth/operator.h"
#include "nats/delivery/state.h"
#include "nats/resolver/resolver_dir.h"

#define KEY_SIZE       SECURITY_NKEY_TEXT_SIZE
#define QUEUE_SIZE_MAX ((size_t)64 << 20)
#define ARENA_SIZE_MAX ((size_t)64 << 20) /* for the claims of one deletion */
#define AHEAD_MAX_S    300                /* how far the clock of the signer may be ahead */
#define FAILED         "jwt update resulted in error"

/* A verified request to delete accounts. */
struct deletion {
    struct deletion *next; /* in its job */
    char id[KEY_SIZE + 1];
    int64_t issued_s;
    struct text token;
    struct text keys; /* of the accounts, KEY_SIZE bytes each */
};

/* The latest deletion of an account. */
struct tombstone {
    uint8_t key[KEY_SIZE];
    int64_t deleted_s;
    uint8_t digest[NATS_CLAIMS_DIGEST_SIZE]; /* of the JWT that was removed; zero after a restart */
};

struct job;

/* The steps of one kind of job. read and write run on a worker thread; write runs only if decide
 * returns true, and apply only after write. */
struct steps {
    void (*read)(struct job *job);
    bool (*decide)(struct job *job);
    void (*write)(struct job *job);
    void (*apply)(struct job *job);
};

struct job {
    struct list node;
    struct core_work work;
    struct nats_resolver_wait wait;
    struct nats_resolver_store *store;
    const struct steps *steps;
    struct nats_resolver_store_change change; /* its slices are in text */
    struct nats_config *settings;             /* a reference, from the start of the job on */
    struct nats_resolver_dir dir;             /* its path is NULL if nothing is stored */
    struct nats_claims *claims;
    struct deletion *deletions;
    struct text doomed;  /* the keys of the accounts to remove */
    size_t removed_size; /* the part of doomed whose files are gone */
    size_t spared_count; /* accounts that are newer than the deletion */
    enum err err;        /* of the files */
    char message[128];   /* for the client */
    struct diag error;   /* empty on success */
    size_t size;
    uint8_t text[];
};

struct nats_resolver_store {
    struct nats *nats;
    struct list queue; /* struct job */
    size_t queue_size;
    struct core_timer timer; /* starts the next job; unlike a task, not while the reactor stops */
    struct map deletions;    /* struct deletion by id */
    struct map tombstones;   /* struct tombstone by key */
    bool is_running;
    bool is_stopped;
    bool has_dir;
};

static struct budget *budget_of(const struct nats_resolver_store *store)
{
    return reactor_budget(store->nats->options.reactor);
}

static struct slice key_at(const struct text *keys, size_t offset)
{
    return slice_make(keys->data + offset, KEY_SIZE);
}

static struct slice trim(struct slice token)
{
    while (token.size > 0 && token.data[token.size - 1] <= ' ')
        token.size--;
    return token;
}

static void say(struct job *job, const char *message)
{
    (void)snprintf(job->message, sizeof(job->message), "%s", message);
}

static bool fail(struct job *job, const char *why)
{
    diag_set(&job->error, "%s", why);
    return false;
}

/* A token from the future would block every later change of its account until that time. */
static bool is_timely(struct job *job, int64_t issued_s)
{
    int64_t now_s = core_wall_ms(job->store->nats->cores[0].core) / 1000;
    return !job->change.is_request || issued_s <= now_s + AHEAD_MAX_S ||
           fail(
               job,
               "the token was issued in the future; check the clocks of the signer and the server");
}

static void fail_files(struct job *job)
{
    diag_set(&job->error, "cannot use the directory %s: %s", job->dir.path, err_text(job->err));
}

/* --- account JWTs ----------------------------------------------------------------------------- */

/* Adds the account to a configuration of its own, which finds what a build would skip. */
static void account_verify(struct job *job, struct slice token)
{
    enum err err = nats_claims_new(trim(token), budget_of(job->store), &job->claims, &job->error);
    if (!err && job->change.key.data && !slice_equal(job->claims->jwt.subject, job->change.key)) {
        (void)fail(job, "subject does not match jwt content");
        return;
    }
    struct nats_config *trial = err ? NULL : nats_config_copy(job->settings);
    if (!err)
        err = trial ? nats_operator_add(trial, job->claims, &job->error) : ERR_NO_MEMORY;
    if (err && err != ERR_INVALID)
        (void)fail(job, err_text(err));
    nats_config_unref(trial);
}

static void account_read(struct job *job)
{
    say(job, FAILED);
    account_verify(job, job->change.token);
    if (!job->error.text[0] && job->claims->flaw)
        (void)nats_claims_error(&job->error, &job->claims->jwt, job->claims->flaw);
}

bool nats_resolver_store_wants(const struct nats_resolver_store *store, struct slice key,
                               int64_t issued_s)
{
    const struct nats_claims *known = nats_resolver_find(store->nats->resolver, key);
    const struct tombstone *tombstone = map_get(&store->tombstones, key);
    return (!known || known->jwt.issued_s < issued_s) &&
           (!tombstone || tombstone->deleted_s < issued_s);
}

static bool is_full(const struct job *job)
{
    int64_t count = 0, count_max = job->settings->resolver.count_max;
    size_t position[2] = {0};
    while (count < count_max && nats_resolver_next(job->store->nats->resolver, position))
        count++;
    return count_max > 0 && count == count_max;
}

static bool account_decide(struct job *job)
{
    const struct nats_config *settings = job->settings;
    const struct security_jwt *jwt = &job->claims->jwt;
    const struct nats_claims *known = nats_resolver_find(job->store->nats->resolver, jwt->subject);
    const struct tombstone *tombstone = map_get(&job->store->tombstones, jwt->subject);
    bool takes_new = (settings->resolver.dir && !settings->resolver.is_cache) ||
                     job->change.is_needed || slice_equal(jwt->subject, settings->system_account);
    if ((!known && !takes_new) ||
        (!job->change.is_request &&
         !nats_resolver_store_wants(job->store, jwt->subject, jwt->issued_s))) {
        say(job, "jwt update skipped");
        return false;
    }
    if (!is_timely(job, jwt->issued_s))
        return false;
    if (known && known->jwt.issued_s > jwt->issued_s)
        return fail(job, "the server has a newer JWT of the account");
    if (!known && tombstone &&
        (tombstone->deleted_s > jwt->issued_s ||
         memcmp(tombstone->digest, job->claims->digest, sizeof(tombstone->digest)) == 0))
        return fail(job, "the account was deleted after this JWT was issued; issue a new one, for "
                         "example with nsc edit account");
    return known || !is_full(job) || fail(job, "jwt store is full");
}

static void account_write(struct job *job)
{
    if (job->dir.path)
        job->err = nats_resolver_dir_write(&job->dir, job->claims->jwt.subject,
                                           NATS_RESOLVER_DIR_ACCOUNT, job->claims->token);
}

static void account_apply(struct job *job)
{
    struct nats *nats = job->store->nats;
    struct slice key = job->claims->jwt.subject;
    const struct nats_claims *known = nats_resolver_find(nats->resolver, key);
    bool is_same = known && slice_equal(known->token, job->claims->token);
    if (job->err)
        fail_files(job);
    else if (!is_same && !nats_resolver_set(nats->resolver, key, job->claims))
        (void)fail(job, err_text(ERR_NO_MEMORY));
    else
        say(job, "jwt updated");
    if (!is_same && !job->error.text[0])
        log_info(nats->options.logger, "nats", "account JWT updated account=%.*s", (int)key.size,
                 (const char *)key.data);
}

static void file_read(struct job *job)
{
    struct text token = {0};
    say(job, "cannot read the account's file");
    if (job->dir.path)
        job->err =
            nats_resolver_dir_read(&job->dir, job->change.key, NATS_RESOLVER_DIR_ACCOUNT, &token);
    if (job->err && job->err != ERR_NOT_FOUND)
        fail_files(job);
    else if (job->dir.path && !job->err)
        account_verify(job, text_slice(&token));
    text_deinit(&token);
}

static bool file_decide(struct job *job)
{
    bool is_system = slice_equal(job->change.key, job->settings->system_account);
    if (job->dir.path && (job->claims || !is_system) &&
        !nats_resolver_set(job->store->nats->resolver, job->change.key, job->claims))
        (void)fail(job, err_text(ERR_NO_MEMORY));
    return false;
}

/* --- deletions -------------------------------------------------------------------------------- */

static void deletion_free(struct deletion *deletion)
{
    text_deinit(&deletion->token);
    text_deinit(&deletion->keys);
    free(deletion);
}

/* Adds the deletion to the job. Returns NULL, or the reason why the token is not valid. */
static const char *deletion_add(struct job *job, struct slice token, const struct security_jwt *jwt)
{
    const struct json_node *accounts = json_get(jwt->nats, "accounts");
    uint8_t digest[NATS_CLAIMS_DIGEST_SIZE], bytes[SECURITY_NKEY_BYTES];
    if (!json_is(accounts, JSON_ARRAY))
        return "malformed request";
    for (const struct json_node *at = accounts->first; at; at = at->next) {
        if (!security_nkey_decode(at->text, SECURITY_NKEY_ACCOUNT, bytes))
            return "malformed request";
        if (slice_equal(at->text, job->settings->system_account))
            return "not allowed to delete system account";
    }
    struct deletion *deletion = calloc(1, sizeof(*deletion));
    if (!deletion)
        return err_text(ERR_NO_MEMORY);
    nats_claims_digest(jwt->json, digest); /* a token has several spellings with one signature */
    hex_write(slice_make(digest, KEY_SIZE / 2), HEX_LOWER, deletion->id);
    deletion->issued_s = jwt->issued_s;
    text_add(&deletion->token, token);
    for (const struct json_node *at = accounts->first; at; at = at->next)
        text_add(&deletion->keys, at->text);
    if (deletion->token.failed || deletion->keys.failed) {
        deletion_free(deletion);
        return err_text(ERR_NO_MEMORY);
    }
    deletion->next = job->deletions;
    job->deletions = deletion;
    return NULL;
}

/* A stored deletion stays in effect when the operator retires the key that has signed it. */
static const char *deletion_verify(struct job *job, struct slice token, bool is_stored)
{
    struct security_jwt jwt = {0};
    struct arena arena;
    arena_init(&arena, ARENA_SIZE_MAX);
    const char *why = security_jwt_decode(token, SECURITY_JWT_DELETION, true, &arena, &jwt);
    if (!is_stored)
        (void)snprintf(job->message, sizeof(job->message), "delete accounts request by %.*s failed",
                       why ? 0 : KEY_SIZE, why ? "" : (const char *)jwt.subject.data);
    if (!why && !is_stored && (!job->dir.path || !job->settings->resolver.allows_delete))
        why = "delete must be enabled in server config";
    if (!why && !is_stored && !nats_operator_trusts(job->settings, jwt.issuer))
        why = "not trusted";
    if (!why)
        why = deletion_add(job, token, &jwt);
    arena_deinit(&arena);
    return why;
}

static void deletion_read(struct job *job)
{
    const char *why = deletion_verify(job, trim(job->change.token), false);
    if (why)
        (void)fail(job, why);
}

/* A server that has missed the request also removes a JWT of the same second, as the others did. */
static bool deletion_decide(struct job *job)
{
    const struct deletion *deletion = job->deletions;
    bool wins_tie =
        job->change.is_request || !map_get(&job->store->deletions, slice_text(deletion->id));
    if (!is_timely(job, deletion->issued_s))
        return false;
    for (size_t at = 0; at < deletion->keys.size; at += KEY_SIZE) {
        struct slice key = key_at(&deletion->keys, at);
        const struct nats_claims *known = nats_resolver_find(job->store->nats->resolver, key);
        if (!known || known->jwt.issued_s < deletion->issued_s ||
            (wins_tie && known->jwt.issued_s == deletion->issued_s))
            text_add(&job->doomed, key);
        else
            job->spared_count++;
    }
    return !job->doomed.failed || fail(job, err_text(ERR_NO_MEMORY));
}

/* The deletion is written last, because a server that has it does not ask for it again. */
static void deletion_write(struct job *job)
{
    const struct deletion *deletion = job->deletions;
    while (!job->err && job->removed_size < job->doomed.size) {
        job->err = nats_resolver_dir_remove(&job->dir, key_at(&job->doomed, job->removed_size),
                                            !job->settings->resolver.deletes_files);
        job->removed_size += job->err ? 0 : KEY_SIZE;
    }
    if (!job->err && deletion->keys.size > 0)
        job->err =
            nats_resolver_dir_write(&job->dir, slice_text(deletion->id), NATS_RESOLVER_DIR_DELETION,
                                    text_slice(&deletion->token));
}

/* Returns NULL if out of memory. */
static struct tombstone *tombstone_open(struct nats_resolver_store *store, struct slice key)
{
    struct tombstone *tombstone = map_get(&store->tombstones, key);
    if (tombstone || !(tombstone = calloc(1, sizeof(*tombstone))))
        return tombstone;
    memcpy(tombstone->key, key.data, KEY_SIZE);
    if (map_put(&store->tombstones, slice_make(tombstone->key, KEY_SIZE), tombstone, NULL))
        return tombstone;
    free(tombstone);
    return NULL;
}

/* Moves the job's deletions to the store. */
static void deletions_keep(struct job *job)
{
    struct nats_resolver_store *store = job->store;
    for (struct deletion *deletion; (deletion = job->deletions) != NULL;) {
        struct slice id = slice_text(deletion->id);
        bool is_new = deletion->keys.size > 0 && !map_get(&store->deletions, id);
        bool is_whole = true;
        job->deletions = deletion->next;
        for (size_t at = 0; is_whole && at < deletion->keys.size; at += KEY_SIZE) {
            struct tombstone *tombstone = tombstone_open(store, key_at(&deletion->keys, at));
            is_whole = tombstone != NULL;
            if (tombstone)
                tombstone->deleted_s = MAX(tombstone->deleted_s, deletion->issued_s);
        }
        is_whole = is_whole && (!is_new || map_put(&store->deletions, id, deletion, NULL));
        if (!is_whole)
            (void)fail(job, err_text(ERR_NO_MEMORY));
        if (!is_whole || !is_new)
            deletion_free(deletion);
    }
}

static void account_remove(struct job *job, struct slice key)
{
    struct nats *nats = job->store->nats;
    const struct nats_claims *known = nats_resolver_find(nats->resolver, key);
    struct tombstone *tombstone = map_get(&job->store->tombstones, key);
    if (!known)
        return;
    if (tombstone)
        memcpy(tombstone->digest, known->digest, sizeof(tombstone->digest));
    if (nats_resolver_set(nats->resolver, key, NULL))
        log_info(nats->options.logger, "nats", "account deleted; its streams are kept account=%.*s",
                 (int)key.size, (const char *)key.data);
    else
        (void)fail(job, err_text(ERR_NO_MEMORY));
}

static void deletion_apply(struct job *job)
{
    size_t removed_count = job->removed_size / KEY_SIZE;
    size_t failed_count = job->deletions->keys.size / KEY_SIZE - removed_count;
    if (job->err)
        fail_files(job);
    else
        deletions_keep(job);
    for (size_t at = 0; at < job->removed_size; at += KEY_SIZE)
        account_remove(job, key_at(&job->doomed, at));
    if (job->spared_count > 0 && job->change.is_request && !job->err)
        (void)fail(job, "the JWT of an account was issued after this request");
    if (failed_count > 0)
        (void)snprintf(job->message, sizeof(job->message), "deleted %zu accounts, failed for %zu",
                       removed_count, failed_count);
    else
        (void)snprintf(job->message, sizeof(job->message), "deleted %zu accounts", removed_count);
}

struct slice nats_resolver_store_deletion(const struct nats_resolver_store *store, struct slice id)
{
    const struct deletion *deletion = map_get(&store->deletions, id);
    return deletion ? text_slice(&deletion->token) : SLICE_NULL;
}

struct slice nats_resolver_store_next_deletion(const struct nats_resolver_store *store,
                                               size_t *position)
{
    const struct deletion *deletion = map_next(&store->deletions, position);
    return deletion ? slice_text(deletion->id) : SLICE_NULL;
}

/* --- the directory ---------------------------------------------------------------------------- */

static void dir_read(struct job *job)
{
    struct text ids = {0};
    say(job, "cannot prepare the account resolver");
    if (job->dir.path)
        job->err = nats_resolver_dir_create(&job->dir);
    if (job->dir.path && !job->err)
        job->err = nats_resolver_dir_list_deletions(&job->dir, &ids);
    for (size_t at = 0; !job->err && at < ids.size; at += KEY_SIZE) {
        struct text token = {0};
        enum err err =
            nats_resolver_dir_read(&job->dir, key_at(&ids, at), NATS_RESOLVER_DIR_DELETION, &token);
        const char *why = err ? err_text(err) : deletion_verify(job, text_slice(&token), true);
        if (why)
            log_warn(job->store->nats->options.logger, "nats", "ignoring %s/%.*s%s: %s",
                     job->dir.path, KEY_SIZE, ids.data + at, NATS_RESOLVER_DIR_DELETION, why);
        text_deinit(&token);
    }
    text_deinit(&ids);
}

/* The stored deletions remove nothing here: a JWT that is still in the directory or in the
 * configuration was put there on purpose. */
static bool dir_decide(struct job *job)
{
    job->store->has_dir = job->dir.path && !job->err;
    if (job->err)
        fail_files(job);
    deletions_keep(job);
    return false;
}

bool nats_resolver_store_may_be_missed(const struct nats_config *settings, struct slice key,
                                       const struct nats_claims *claims)
{
    const struct nats_account *account = nats_config_account(settings, key);
    if (claims && !nats_operator_trusts(settings, claims->jwt.issuer))
        return false;
    if (!account || !claims)
        return account || claims;
    return account->claims->jwt.issued_s <= claims->jwt.issued_s &&
           !slice_equal(account->claims->token, claims->token);
}

void nats_resolver_store_note_removals(struct nats_resolver_store *store,
                                       const struct nats_config *settings)
{
    const struct nats_claims *claims;
    for (size_t at[2] = {0}; (claims = nats_resolver_next(store->nats->resolver, at)) != NULL;) {
        struct slice key = claims->jwt.subject;
        if (nats_config_account(settings, key) ||
            !nats_operator_trusts(settings, claims->jwt.issuer))
            continue;
        struct tombstone *tombstone = tombstone_open(store, key);
        if (tombstone)
            tombstone->deleted_s = MAX(tombstone->deleted_s, claims->jwt.issued_s);
        else
            log_error(store->nats->options.logger, "nats",
                      "out of memory; a peer may bring back the removed account=%.*s",
                      (int)key.size, (const char *)key.data);
    }
}

bool nats_resolver_store_has_dir(const struct nats_resolver_store *store)
{
    return store->has_dir;
}

/* --- the queue -------------------------------------------------------------------------------- */

static void job_free(struct job *job)
{
    for (struct deletion *deletion; (deletion = job->deletions) != NULL;) {
        job->deletions = deletion->next;
        deletion_free(deletion);
    }
    job->store->queue_size -= job->size;
    budget_release(budget_of(job->store), job->size);
    nats_claims_unref(job->claims);
    nats_config_unref(job->settings);
    text_deinit(&job->doomed);
    free(job);
}

static void job_flushed(struct core *core, struct nats_resolver_wait *wait)
{
    struct job *job = CONTAINER_OF(wait, struct job, wait);
    if (!job->error.text[0] && nats_resolver_is_behind(wait->resolver))
        (void)fail(job, "the server lacks the memory to apply its accounts, and keeps trying");
    const struct nats_resolver_store_result result = {
        .account =
            !job->change.key.data && job->claims ? job->claims->jwt.subject : job->change.key,
        .reply = job->change.reply,
        .message = job->message,
        .error = job->error.text[0] ? job->error.text : NULL,
    };
    if (!job->store->is_stopped)
        job->change.done(job->change.arg, &result);
    job_free(job);
}

static void job_finish(struct job *job)
{
    struct nats_resolver_store *store = job->store;
    if (job->error.text[0])
        log_warn(store->nats->options.logger, "nats", "%s: %s", job->message, job->error.text);
    job->wait.done = job_flushed;
    if (job->change.done)
        nats_resolver_flush(store->nats->resolver, &job->wait);
    else
        job_free(job);
    store->is_running = false;
    core_timer_set(store->nats->cores[0].core, &store->timer, 0);
}

static void write_run(struct core_work *work)
{
    struct job *job = CONTAINER_OF(work, struct job, work);
    job->steps->write(job);
}

static void write_done(struct core *core, struct core_work *work)
{
    struct job *job = CONTAINER_OF(work, struct job, work);
    job->steps->apply(job);
    job_finish(job);
}

static void read_run(struct core_work *work)
{
    struct job *job = CONTAINER_OF(work, struct job, work);
    job->steps->read(job);
}

static void read_done(struct core *core, struct core_work *work)
{
    struct job *job = CONTAINER_OF(work, struct job, work);
    if (job->error.text[0] || !job->steps->decide(job)) {
        job_finish(job);
        return;
    }
    job->work = (struct core_work){.run = write_run, .done = write_done};
    core_work_submit(core, CORE_LANE_BULK, &job->work);
}

/* A job waits in the queue while the server is not in operator mode. */
static void job_next(struct core *core, struct core_timer *timer)
{
    struct nats_resolver_store *store = CONTAINER_OF(timer, struct nats_resolver_store, timer);
    struct nats_config *settings = nats_resolver_settings(store->nats->resolver);
    if (store->is_running || !settings || list_empty(&store->queue))
        return;
    struct job *job = LIST_ENTRY(list_pop_front(&store->queue), struct job, node);
    job->settings = nats_config_ref(settings);
    job->dir = (struct nats_resolver_dir){core_os(core), settings->resolver.dir, store->nats->id};
    job->work = (struct core_work){.run = read_run, .done = read_done};
    store->is_running = true;
    core_work_submit(core, CORE_LANE_BULK, &job->work);
}

static struct slice copy(uint8_t **at, struct slice from)
{
    if (!from.data)
        return from;
    *at = slice_put(*at, from);
    return slice_make(*at - from.size, from.size);
}

static bool job_add(struct nats_resolver_store *store, const struct steps *steps,
                    const struct nats_resolver_store_change *change)
{
    size_t size = sizeof(struct job) + change->key.size + change->token.size + change->reply.size;
    if (store->queue_size + size > QUEUE_SIZE_MAX || !budget_charge_passing(budget_of(store), size))
        return false;
    struct job *job = malloc(size);
    if (!job) {
        budget_release(budget_of(store), size);
        return false;
    }
    *job = (struct job){.store = store, .steps = steps, .change = *change, .size = size};
    uint8_t *at = job->text;
    job->change.key = copy(&at, change->key);
    job->change.token = copy(&at, change->token);
    job->change.reply = copy(&at, change->reply);
    store->queue_size += size;
    list_push_back(&store->queue, &job->node);
    core_timer_set(store->nats->cores[0].core, &store->timer, 0);
    return true;
}

bool nats_resolver_store_submit(struct nats_resolver_store *store,
                                const struct nats_resolver_store_change *change)
{
    static const struct steps account = {account_read, account_decide, account_write,
                                         account_apply};
    static const struct steps deletion = {deletion_read, deletion_decide, deletion_write,
                                          deletion_apply};
    return job_add(store, change->kind == NATS_RESOLVER_STORE_ACCOUNT ? &account : &deletion,
                   change);
}

static void job_add_own(struct nats_resolver_store *store, const struct steps *steps,
                        struct slice key)
{
    if (!job_add(store, steps, &(struct nats_resolver_store_change){.key = key}))
        log_error(store->nats->options.logger, "nats", "cannot read the resolver's directory: %s",
                  err_text(ERR_NO_MEMORY));
}

void nats_resolver_store_prepare(struct nats_resolver_store *store)
{
    static const struct steps steps = {.read = dir_read, .decide = dir_decide};
    job_add_own(store, &steps, SLICE_NULL);
}

void nats_resolver_store_reread(struct nats_resolver_store *store, struct slice key)
{
    static const struct steps steps = {.read = file_read, .decide = file_decide};
    job_add_own(store, &steps, key);
}

struct nats_resolver_store *nats_resolver_store_new(struct nats *nats)
{
    struct nats_resolver_store *store = calloc(1, sizeof(*store));
    if (!store)
        return NULL;
    store->nats = nats;
    list_init(&store->queue);
    core_timer_init(&store->timer, job_next);
    map_init(&store->deletions, core_random(nats->cores[0].core));
    map_init(&store->tombstones, core_random(nats->cores[0].core));
    return store;
}

void nats_resolver_store_stop(struct nats_resolver_store *store)
{
    if (store)
        store->is_stopped = true;
}

void nats_resolver_store_free(struct nats_resolver_store *store)
{
    void *item;
    if (!store)
        return;
    core_timer_cancel(store->nats->cores[0].core, &store->timer);
    for (struct list *node; (node = list_pop_front(&store->queue)) != NULL;)
        job_free(LIST_ENTRY(node, struct job, node));
    for (size_t position = 0; (item = map_next(&store->deletions, &position)) != NULL;)
        deletion_free(item);
    for (size_t position = 0; (item = map_next(&store->tombstones, &position)) != NULL;)
        free(item);
    map_deinit(&store->deletions);
    map_deinit(&store->tombstones);
    free(store);
}
