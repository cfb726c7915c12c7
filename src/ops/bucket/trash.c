// Watches the hold, and purges the deleted topics whose time in the trash is over.
// SPDX-License-Identifier: Apache-2.0
//
// The markers are in the bucket, so any node completes a deletion, also after a restore.
#include "lib/s3/trash.h"
#include "broker/tier.h"
#include "lib/base/backoff.h"
#include "lib/base/units.h"
#include "ops/bucket/state.h"

#define TICK_NS      (10 * NS_PER_S)        /* a job of store/tier may find a hold at any time */
#define ROUND_MS_MAX (INT64_C(3600) * 1000) /* another node may write a marker and then leave */
#define RETRY_NS     (NS_PER_S / 2)
#define SETTLED_MS   (INT64_C(300) * 1000) /* a description is deleted by then after its marker */

static struct bucket *bucket_of(struct tier_job *job)
{
    return CONTAINER_OF(job, struct bucket, trash.job);
}

/* --- on a thread of the pool ------------------------------------------------------------------ */

struct search {
    struct bucket_trash *trash;
    struct s3_client *client;
};

static enum err marker_found(void *arg, const struct s3_entry *entry)
{
    const struct search *search = arg;
    struct bucket_trash *trash = search->trash;
    struct bucket_description marker;
    int64_t left_ms = s3_trash_left_ms(search->client, entry->modified_ms);
    if (!bucket_description_parse(entry->key, &marker))
        return ERR_OK;
    if (left_ms > 0) {
        trash->left_ms = MIN(trash->left_ms, left_ms);
        return ERR_OK;
    }
    trash->marker = marker;
    trash->marked_ms = entry->modified_ms;
    return ERR_CLOSED;
}

static enum err search_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket_trash *trash = &bucket_of(job)->trash;
    const struct bucket_key last = bucket_description_key(trash->marker);
    const struct s3_listing listing = {.prefix = BUCKET_TRASH_DIR,
                                       .after = trash->marker.is_trashed ? last.text : NULL,
                                       .each = marker_found,
                                       .arg = &(struct search){trash, client}};
    trash->marker = (struct bucket_description){0};
    enum err err = tier_keys_sync(&bucket_of(job)->keys, client);
    if (!err && !listing.after)
        err = s3_trash_check(client);
    if (!err)
        err = s3_list(client, &listing);
    return err == ERR_CLOSED ? ERR_OK : err;
}

/* Invariant 2. A server from a backup describes a topic again, which cancels its deletion. */
static enum err purge_run(struct tier_job *job, struct s3_client *client)
{
    const struct bucket_trash *trash = &bucket_of(job)->trash;
    const struct bucket_key key = bucket_description_key(trash->marker);
    struct text bytes = {0};
    enum err err = ERR_NOT_FOUND;
    for (int is_sealed = 0; is_sealed < 2 && err == ERR_NOT_FOUND; is_sealed++)
        err = bucket_description_get(
            client, (struct bucket_description){trash->marker.id, is_sealed, false}, &bytes);
    text_deinit(&bytes);
    if (!err && s3_trash_age_ms(client, trash->marked_ms) < SETTLED_MS)
        return ERR_OK;
    if (err == ERR_NOT_FOUND)
        err = tier_topic_purge(client, &trash->marker.id, trash->marked_ms);
    return err ? err : s3_trash_delete(client, key.text, trash->marked_ms);
}

/* --- on core 0 -------------------------------------------------------------------------------- */

static void job_done(struct tier_job *job);

static void job_start(struct bucket *bucket,
                      enum err (*run)(struct tier_job *job, struct s3_client *client))
{
    bucket->trash.is_busy = true;
    bucket->trash.job = (struct tier_job){.run = run, .done = job_done};
    tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_LIST, &bucket->trash.job);
}

static void round_end(struct bucket *bucket, enum err err)
{
    struct bucket_trash *trash = &bucket->trash;
    bool has_failed = err && err != ERR_BUSY;
    uint64_t pause_ns = has_failed        ? backoff_delay(RETRY_NS, 3 * TICK_NS, trash->failures)
                        : trash->is_stale ? 0
                        : err             ? TICK_NS
                                          : (uint64_t)trash->left_ms * NS_PER_MS;
    if (trash->noted_ns > core_now_ns(bucket->core))
        pause_ns = MIN(pause_ns, trash->noted_ns - core_now_ns(bucket->core));
    if (!bucket_key_settle(bucket))
        pause_ns = MIN(pause_ns, TICK_NS);
    trash->is_checked |= !has_failed && !atomic_load(&bucket->ledger.names.is_doubted);
    trash->is_busy = false;
    trash->failures = has_failed ? trash->failures + 1 : 0;
    diag_set(&trash->problem, "%s", has_failed ? trash->job.diag.text : "");
    trash->due_ns = core_now_ns(bucket->core) + pause_ns;
    core_timer_set(bucket->core, &trash->timer, core_now_ns(bucket->core) + MIN(pause_ns, TICK_NS));
}

static void job_done(struct tier_job *job)
{
    struct bucket *bucket = bucket_of(job);
    struct bucket_trash *trash = &bucket->trash;
    if (tier_pool_is_stopped(bucket->pool))
        return;
    bool has_more = job->err == ERR_AGAIN || (!job->err && job->run == search_run);
    struct diag why;
    if ((job->err && !has_more) || !trash->marker.is_trashed) {
        round_end(bucket, job->err);
    } else if (!has_more) {
        job_start(bucket, search_run);
    } else if (bucket_topics_is_used(bucket, &trash->marker.id) ||
               broker_tier_is_halted(bucket->core, &why)) {
        trash->left_ms = MIN(trash->left_ms, (int64_t)(3 * TICK_NS / NS_PER_MS));
        job_start(bucket, search_run);
    } else {
        job_start(bucket, purge_run);
    }
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct bucket *bucket = CONTAINER_OF(timer, struct bucket, trash.timer);
    struct bucket_trash *trash = &bucket->trash;
    uint64_t now_ns = core_now_ns(core);
    if (trash->is_busy || bucket->options.restores)
        return;
    if (!bucket_ledger_tick(bucket)) {
        core_timer_set(core, timer, now_ns + TICK_NS);
        return;
    }
    if (now_ns < trash->due_ns && !atomic_load(&trash->is_held)) {
        core_timer_set(core, timer, MIN(trash->due_ns, now_ns + TICK_NS));
        return;
    }
    trash->is_stale = false;
    trash->marker = (struct bucket_description){0};
    trash->left_ms = ROUND_MS_MAX;
    job_start(bucket, search_run);
}

void bucket_trash_init(struct bucket *bucket)
{
    atomic_init(&bucket->trash.is_held, true);
    bucket->options.s3.is_held = &bucket->trash.is_held;
    core_timer_init(&bucket->trash.timer, timer_run);
}

void bucket_trash_wake(struct bucket *bucket)
{
    bucket->trash.is_stale = true;
    bucket->trash.due_ns = 0;
    core_timer_set(bucket->core, &bucket->trash.timer, core_now_ns(bucket->core));
}

/* A round lists all markers, so the deletion of many topics must not start one for each. */
void bucket_trash_note(struct bucket *bucket)
{
    uint64_t trash_ns = (uint64_t)bucket->options.s3.trash_ms * NS_PER_MS;
    if (bucket->options.s3.trash_ms >= ROUND_MS_MAX)
        return;
    bucket->trash.noted_ns = core_now_ns(bucket->core) + trash_ns + TICK_NS;
    bucket_trash_wake(bucket);
}

bool bucket_trash_is_held(const struct bucket *bucket)
{
    return bucket->ledger.is_overtaken ||
           (bucket->trash.is_checked && atomic_load(&bucket->trash.is_held));
}
