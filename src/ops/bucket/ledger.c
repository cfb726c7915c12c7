// Numbers the writes to the bucket, stores and shares the ledger, and notices a later history.
// SPDX-License-Identifier: Apache-2.0
//
// Jobs wait here for a *round*, which serves all of them. It takes the steps below in order, and
// skips any step that has nothing to do. A number is used only after the catalogue, the registry
// and the bucket have it, so every object is named by the stored ledger of its own history.
//
// The catalogue's entry "bucket-ledger" and the registry's entries "ledger/NODE" have encoded
// ledgers. Each node adds all of the latter to its own, so backups from different moments give the
// latest of their ledgers. A restore or a release also writes its ledger to "ledger/hold", so that
// the other nodes look for the hold at once. The entry "bucket-backup" has the byte 1 for some
// minutes after the first start of a node's backup. It has 2 afterwards, or after a start with
// --recover bucket, as long as new leaders must compare their logs with the bucket.
#include <inttypes.h>
#include <stdio.h>

#include "broker/tier.h"
#include "lib/base/backoff.h"
#include "lib/base/units.h"
#include "lib/s3/trash.h"
#include "ops/bucket/state.h"
#include "store/format.h"

#define LEDGER_FACT     "bucket-ledger"
#define BACKUP_FACT     "bucket-backup"
#define REGISTRY_PREFIX "ledger/"
#define HOLD_ENTRY      REGISTRY_PREFIX "hold"
#define RETRY_NS        (NS_PER_S / 2)
#define RETRY_NS_MAX    (10 * NS_PER_S)
#define SWEEP_NS        (3600 * NS_PER_S)
#define BEHIND_NS       (600 * NS_PER_S) /* for the elections that follow a restore */

static void steps_take(struct bucket *bucket);

static bool is_stopped(const struct bucket *bucket)
{
    return tier_pool_is_stopped(bucket->pool);
}

/* --- the ends of steps ------------------------------------------------------------------------ */

static void step_fail(struct bucket *bucket, enum err err, const char *what)
{
    bucket->ledger.err = err;
    diag_set(&bucket->ledger.diag, "cannot %s: %s", what, err_text(err));
}

static void job_done(struct tier_job *job)
{
    struct bucket *bucket = CONTAINER_OF(job, struct bucket, ledger.job);
    bucket->ledger.err = job->err;
    bucket->ledger.diag = job->diag;
    steps_take(bucket);
}

static void registry_done(struct broker_registry_call *call)
{
    struct bucket *bucket = CONTAINER_OF(call, struct bucket, ledger.call);
    bucket->ledger.must_share |= call->err != ERR_OK;
    bucket->ledger.err = call->err;
    diag_set(&bucket->ledger.diag,
             "the ledger needs the topic __leat_metadata, which is unavailable");
    steps_take(bucket);
}

static void fact_stored(void *arg, enum err err)
{
    struct bucket *bucket = arg;
    if (err) {
        bucket->ledger.stored_count = 0;
        step_fail(bucket, err, "store the ledger on the disk");
    }
    steps_take(bucket);
}

/* --- on a thread of the pool ------------------------------------------------------------------ */

static enum err find_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket_ledger *ledger = CONTAINER_OF(job, struct bucket_ledger, job);
    return tier_branch_find(&ledger->names, client, &ledger->branches);
}

static enum err hold_run(struct tier_job *job, struct s3_client *client)
{
    return s3_trash_hold(client);
}

static enum err publish_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket_ledger *ledger = CONTAINER_OF(job, struct bucket_ledger, job);
    struct os *os = CONTAINER_OF(ledger, struct bucket, ledger)->options.s3.os;
    enum err err =
        tier_branch_put(client, ledger->stamp, text_slice(&ledger->bytes), ledger->published);
    if (err)
        return err;
    ledger->published = ledger->stamp.number;
    if (os->ops->mono_ns(os) >= ledger->sweep_ns && !atomic_load(&ledger->names.is_doubted)) {
        ledger->sweep_ns = os->ops->mono_ns(os) + SWEEP_NS;
        (void)!tier_branch_sweep(client, text_slice(&ledger->bytes));
    }
    return ERR_OK;
}

/* --- the steps; each returns whether it waits ------------------------------------------------- */

static bool job_start(struct bucket *bucket,
                      enum err (*run)(struct tier_job *job, struct s3_client *client))
{
    bucket->ledger.job = (struct tier_job){.run = run, .done = job_done};
    tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_LIST, &bucket->ledger.job);
    return true;
}

static bool find(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    ledger->has_looked = (ledger->needs & ~BUCKET_STAMP) || atomic_load(&ledger->names.is_doubted);
    return ledger->has_looked && job_start(bucket, find_run);
}

/* The registry had every number of this history before the listing could show it. */
static bool catch_up(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    if (!ledger->registry || (!ledger->branches && broker_registry_is_loaded(ledger->registry)))
        return false;
    ledger->call = (struct broker_registry_call){.done = registry_done};
    broker_registry_sync(ledger->registry, &ledger->call);
    return true;
}

static bool is_overtaken(const struct bucket_ledger *ledger)
{
    const struct tier_branch *each = ledger->branches;
    while (each && !tier_branch_overtakes(each, &ledger->names))
        each = each->next;
    return each != NULL;
}

/* A cluster that is restored from the backups of its nodes continues after the bucket. */
static bool decide(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    tier_ledger_add_cluster(&ledger->names, bucket->cluster_id);
    if (!ledger->has_looked)
        return false;
    bool was_overtaken = ledger->is_overtaken;
    ledger->is_overtaken = is_overtaken(ledger);
    if (ledger->is_overtaken && (ledger->needs & BUCKET_RELEASE)) {
        ledger->must_publish = true;
    } else if ((ledger->needs & BUCKET_ADOPT) || (ledger->is_overtaken && ledger->is_backup)) {
        enum err err = bucket_branch_adopt(bucket, &ledger->diag);
        ledger->err = ledger->needs & BUCKET_ADOPT ? err : ERR_OK;
        ledger->must_publish |= !err;
        ledger->must_hold |= !err;
    }
    bucket_branch_disregard(ledger, ledger->needs & BUCKET_RELEASE);
    ledger->is_overtaken = is_overtaken(ledger);
    if (ledger->is_overtaken)
        atomic_store(&ledger->names.is_doubted, true);
    if (ledger->is_overtaken || ledger->must_hold)
        atomic_store(&bucket->trash.is_held, true);
    /* A number that the bucket never gets makes this a history of its own, and prevents a later
     * adoption. A standalone restore compares the records instead. */
    if (ledger->is_overtaken && ledger->may_diverge && ledger->stamp.number == 0) {
        ledger->stamp.number++;
        tier_ledger_add(&ledger->names, ledger->stamp, false);
        ledger->must_share = true;
    }
    bucket_gate_decide(bucket);
    if (ledger->is_overtaken && !was_overtaken && !bucket->gate.is_waiting)
        log_warn(core_logger(bucket->core), "bucket", "%s", BUCKET_OVERTAKEN);
    return false;
}

/* It precedes the adopted ledger, with which the other nodes could apply their retention. */
static bool hold(struct bucket *bucket)
{
    return bucket->ledger.must_hold && job_start(bucket, hold_run);
}

/* A standalone restore keeps the adopted ledger only if a log depends on it. */
static bool number(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    bool is_tentative = bucket->options.restores && !ledger->is_kept;
    ledger->must_hold = false;
    ledger->is_numbered = ((ledger->needs & BUCKET_STAMP) || ledger->must_publish) &&
                          !ledger->is_overtaken && !is_tentative;
    if (ledger->is_numbered) {
        ledger->stamp.number++;
        tier_ledger_add(&ledger->names, ledger->stamp, false);
    }
    ledger->is_saved = ledger->names.has_numbers && !is_tentative;
    if (ledger->names.has_failed)
        step_fail(bucket, ERR_NO_MEMORY, "extend the ledger");
    ledger->names.has_failed = false;
    return false;
}

/* Returns false if the step must be skipped, or has failed. */
static bool encode(struct bucket *bucket, bool is_due)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    if (!ledger->is_saved || !is_due)
        return false;
    tier_ledger_encode(&ledger->names, &ledger->bytes);
    if (ledger->bytes.failed)
        step_fail(bucket, ERR_NO_MEMORY, "encode the ledger");
    return !ledger->bytes.failed;
}

static bool save(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    if (!encode(bucket, ledger->stored_count != ledger->names.change_count))
        return false;
    ledger->stored_count = ledger->names.change_count;
    store_fact_put(bucket->options.store, SLICE_LITERAL(LEDGER_FACT), text_slice(&ledger->bytes),
                   fact_stored, bucket);
    return true;
}

static bool share(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    if (!encode(bucket, ledger->registry && (ledger->is_numbered || ledger->must_share)))
        return false;
    const struct broker_registry_change changes[] = {
        {slice_text(ledger->key), text_slice(&ledger->bytes)},
        {SLICE_LITERAL(HOLD_ENTRY), text_slice(&ledger->bytes)}};
    ledger->must_share = false;
    ledger->shared = ledger->stamp;
    ledger->call = (struct broker_registry_call){.done = registry_done};
    broker_registry_write(ledger->registry, 0, changes, ledger->must_publish ? 2 : 1,
                          &ledger->call);
    return true;
}

/* The registry orders the numbers, so a later ledger of a cluster includes each earlier one. */
static bool publish(struct bucket *bucket)
{
    return encode(bucket, bucket->ledger.is_numbered) && job_start(bucket, publish_run);
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void job_forward(struct bucket *bucket, struct tier_job *job, enum err err)
{
    const struct bucket_ledger *ledger = &bucket->ledger;
    bool is_refused = job->writes && ledger->is_overtaken;
    /* Only lib/s3's errors reach a job, whose owner gives others a meaning. */
    job->err = is_refused ? ERR_FENCED : err ? ERR_OFFLINE : ERR_OK;
    const char *refusal = bucket->gate.is_closed ? bucket_gate_warning(bucket) : BUCKET_OVERTAKEN;
    diag_set(&job->diag, "%s", is_refused ? refusal : ledger->diag.text);
    job->stamp = ledger->is_numbered ? ledger->stamp : (struct tier_stamp){0};
    /* Invariant 4 */
    DCHECK(job->err || !job->writes || ledger->published == job->stamp.number);
    tier_pool_forward(bucket->pool, bucket->core, job);
}

static void round_end(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    uint64_t now_ns = core_now_ns(bucket->core), pause_ns = 0;
    struct list *node;
    tier_branch_free(ledger->branches);
    ledger->branches = NULL;
    if (ledger->err) {
        pause_ns = backoff_delay(RETRY_NS, RETRY_NS_MAX, ledger->failures++);
    } else {
        ledger->failures = 0;
        ledger->must_publish &= !ledger->is_numbered;
        ledger->diag.text[0] = 0;
    }
    if (!ledger->err && ledger->has_looked) {
        bool was_doubted = atomic_exchange(&ledger->names.is_doubted, ledger->is_overtaken);
        if (was_doubted && !ledger->is_overtaken && atomic_load(&bucket->trash.is_held))
            bucket_trash_wake(bucket);
        if (ledger->is_behind && ledger->behind_ns == 0)
            ledger->behind_ns = now_ns + BEHIND_NS;
    }
    /* A restore needs the description of a topic as soon as its records can leave the disk. */
    if (!ledger->err && ledger->is_numbered && bucket->topics.failures > 0)
        core_timer_set(bucket->core, &bucket->topics.timer, now_ns);
    while ((node = list_pop_front(&ledger->served)))
        job_forward(bucket, LIST_ENTRY(node, struct tier_job, node), ledger->err);
    /* A cluster's registry is often unavailable for some seconds after a start. */
    diag_set(&ledger->problem, "%s", ledger->failures > 2 ? ledger->diag.text : "");
    ledger->is_busy = false;
    bucket_gate_end_wait(bucket);
    if (ledger->err || ledger->is_due || !list_empty(&ledger->waiting))
        core_timer_set(bucket->core, &ledger->timer,
                       now_ns +
                           (list_empty(&ledger->waiting) ? pause_ns : MIN(pause_ns, RETRY_NS)));
}

static void steps_take(struct bucket *bucket)
{
    static bool (*const steps[])(struct bucket *) = {find,   catch_up, decide, hold,
                                                     number, save,     share,  publish};
    struct bucket_ledger *ledger = &bucket->ledger;
    if (is_stopped(bucket))
        return;
    while (!ledger->err && ledger->step < COUNT_OF(steps))
        if (steps[ledger->step++](bucket))
            return;
    round_end(bucket);
}

static void round_start(struct core *core, struct core_timer *timer)
{
    struct bucket *bucket = CONTAINER_OF(timer, struct bucket, ledger.timer);
    struct bucket_ledger *ledger = &bucket->ledger;
    if (ledger->is_busy || (bucket->options.restores && list_empty(&ledger->waiting)))
        return;
    list_splice_back(&ledger->served, &ledger->waiting);
    ledger->needs = ledger->next_needs;
    ledger->next_needs = ledger->step = 0;
    ledger->err = ERR_OK;
    ledger->is_due = ledger->is_numbered = false;
    ledger->is_busy = true;
    steps_take(bucket);
}

static void wake(struct bucket *bucket)
{
    bucket->ledger.is_due = true;
    core_timer_set(bucket->core, &bucket->ledger.timer, core_now_ns(bucket->core));
}

void bucket_ledger_submit(struct bucket *bucket, struct tier_job *job, unsigned needs)
{
    job->writes = needs & BUCKET_STAMP;
    if (is_stopped(bucket) || (job->writes && bucket->ledger.is_overtaken)) {
        job_forward(bucket, job, ERR_CANCELLED);
        return;
    }
    list_push_back(&bucket->ledger.waiting, &job->node);
    bucket->ledger.next_needs |= needs;
    wake(bucket);
}

void bucket_ledger_stamp(void *arg, struct tier_job *job)
{
    bucket_ledger_submit(arg, job, BUCKET_STAMP);
}

static void behind_store(struct bucket *bucket)
{
    const struct bucket_ledger *ledger = &bucket->ledger;
    store_fact_put(bucket->options.store, SLICE_LITERAL(BACKUP_FACT),
                   ledger->is_behind ? slice_text(ledger->is_backup ? "\1" : "\2") : SLICE_NULL,
                   NULL, NULL);
}

/* While a leader cannot continue after the bucket, neither it nor a successor may begin at its own
 * end. A follower has only the hold as a sign of an unfinished restore. */
static void behind_expire(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    struct tier_status status;
    tier_status(bucket->tier, &status);
    ledger->is_behind = status.failing_count > 0 || atomic_load(&bucket->trash.is_held);
    if (ledger->is_behind && !ledger->is_backup)
        return;
    ledger->is_backup = false;
    store_remote_behind_set(bucket->options.store, ledger->is_behind);
    behind_store(bucket);
}

bool bucket_ledger_tick(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    if (ledger->is_behind && ledger->behind_ns > 0 &&
        core_now_ns(bucket->core) >= ledger->behind_ns)
        behind_expire(bucket);
    bool is_doubted = atomic_load(&ledger->names.is_doubted);
    if (is_doubted && !ledger->is_busy && ledger->failures == 0)
        wake(bucket);
    return !is_doubted;
}

/* --- opening and closing ---------------------------------------------------------------------- */

/* This node's own entry is written again if it was lost, or if a late write has replaced it. */
static void entry_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *entry)
{
    struct bucket *bucket = CONTAINER_OF(listener, struct bucket, ledger.listener);
    struct bucket_ledger *ledger = &bucket->ledger;
    uint64_t before = ledger->names.change_count;
    if (slice_equal_text(entry->key, ledger->key)) {
        struct tier_ledger own = {0};
        ledger->must_share |= tier_ledger_merge(&own, entry->value) ||
                              tier_ledger_standing(&own, ledger->shared) != TIER_NAMED;
        tier_ledger_deinit(&own);
    }
    if (slice_equal_text(entry->key, HOLD_ENTRY))
        bucket_trash_wake(bucket);
    (void)!tier_ledger_merge(&ledger->names, entry->value);
    if (ledger->names.change_count != before || ledger->must_share)
        wake(bucket);
}

static void fact_found(void *arg, struct slice key, struct slice value)
{
    struct bucket_ledger *ledger = arg;
    if (slice_equal_text(key, LEDGER_FACT))
        ledger->err = tier_ledger_merge(&ledger->names, value);
    if (slice_equal_text(key, BACKUP_FACT)) {
        ledger->is_behind = true;
        ledger->is_backup = slice_equal_text(value, "\1");
    }
}

enum err bucket_ledger_open(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    struct store *store = bucket->options.store;
    struct os *os = bucket->options.s3.os;
    list_init(&ledger->waiting);
    list_init(&ledger->served);
    list_init(&ledger->listener.node);
    core_timer_init(&ledger->timer, round_start);
    os->ops->random(os, &ledger->stamp.writer, sizeof(ledger->stamp.writer));
    ledger->stamp.writer |= 1;
    atomic_store(&ledger->names.is_doubted, true);
    bucket->options.s3.guard = tier_branch_guard;
    bucket->options.s3.guard_arg = &ledger->names;
    store_fact_each(store, fact_found, ledger);
    ledger->is_backup =
        bucket->options.maps && (ledger->is_backup || store_format_is_backup(store));
    ledger->is_behind = bucket->options.maps &&
                        (ledger->is_behind || ledger->is_backup || bucket->options.restores);
    ledger->may_diverge = bucket->options.maps && !ledger->is_behind && ledger->names.has_numbers;
    store_remote_behind_set(store, ledger->is_behind);
    return ledger->err;
}

void bucket_ledger_start(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    if (ledger->is_behind)
        behind_store(bucket);
    if (bucket->options.maps && broker_settings_now(bucket->core)->has_tier) {
        (void)snprintf(ledger->key, sizeof(ledger->key), REGISTRY_PREFIX "%" PRId32,
                       broker_node_id(broker_of(bucket->core)));
        ledger->registry = broker_registry_of(bucket->core);
        ledger->listener.prefix = REGISTRY_PREFIX;
        ledger->listener.changed = entry_changed;
        ledger->must_share = true;
        broker_registry_listen(ledger->registry, &ledger->listener);
    }
    wake(bucket);
}

void bucket_ledger_stop(struct bucket *bucket)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    struct list *node;
    list_remove(&ledger->listener.node);
    core_timer_cancel(bucket->core, &ledger->timer);
    list_splice_back(&ledger->served, &ledger->waiting);
    while ((node = list_pop_front(&ledger->served)))
        job_forward(bucket, LIST_ENTRY(node, struct tier_job, node), ERR_CANCELLED);
}

void bucket_ledger_close(struct bucket *bucket)
{
    tier_branch_free(bucket->ledger.branches);
    tier_ledger_deinit(&bucket->ledger.names);
    text_deinit(&bucket->ledger.bytes);
}
