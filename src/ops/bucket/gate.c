// Keeps a standalone server from writing at the offsets of the bucket's later records.
// SPDX-License-Identifier: Apache-2.0
//
// Any data directory may be an earlier copy, so writes to tiered topics wait briefly for the first
// comparison of the ledgers. If that finds the server overtaken, they are refused until the
// operator has chosen a history. The backup of a running server is recognized as one, and refuses
// them until a comparison succeeds. The catalogue's entry "bucket-gate" carries the refusal across
// restarts.
#include "broker/tier.h"
#include "lib/base/units.h"
#include "ops/bucket/state.h"
#include "store/format.h"

#define GATE_FACT "bucket-gate"
#define WAIT_NS   (2 * NS_PER_S)

static void refusal_update(const struct bucket *bucket)
{
    const struct bucket_gate *gate = &bucket->gate;
    enum err err = gate->is_waiting ? ERR_BUSY : gate->is_closed ? ERR_IO : ERR_OK;
    store_remote_refusal_set(bucket->options.store, err);
}

static void closed_set(struct bucket *bucket, bool is_closed)
{
    struct bucket_gate *gate = &bucket->gate;
    if (gate->is_stored != is_closed)
        store_fact_put(bucket->options.store, SLICE_LITERAL(GATE_FACT),
                       is_closed ? slice_text("\1") : SLICE_NULL, NULL, NULL);
    gate->is_closed = gate->is_stored = is_closed;
    refusal_update(bucket);
}

void bucket_gate_end_wait(struct bucket *bucket)
{
    struct bucket_gate *gate = &bucket->gate;
    if (!gate->is_waiting)
        return;
    gate->is_waiting = false;
    core_timer_cancel(bucket->core, &gate->timer);
    refusal_update(bucket);
    if (gate->is_closed)
        log_warn(core_logger(bucket->core), "bucket", "%s", bucket_gate_warning(bucket));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    bucket_gate_end_wait(CONTAINER_OF(timer, struct bucket, gate.timer));
}

/* Once clients may have written, a refusal would no longer keep the choice open. */
void bucket_gate_decide(struct bucket *bucket)
{
    if (!bucket->options.restores && (!bucket->ledger.is_overtaken || bucket->gate.is_waiting))
        closed_set(bucket, bucket->ledger.is_overtaken);
}

const char *bucket_gate_warning(const struct bucket *bucket)
{
    if (!bucket->gate.is_closed)
        return NULL;
    return bucket->ledger.is_overtaken
               ? "the bucket has a later history than this data, so tiered topics accept no "
                 "writes; to continue after it, start with --recover bucket; to give up its later "
                 "records, run leat bucket release"
               : "this data is from a backup, so tiered topics accept no writes until the bucket "
                 "shows whether it has later records";
}

static void fact_found(void *arg, struct slice key, struct slice value)
{
    ((struct bucket_gate *)arg)->is_stored |= slice_equal_text(key, GATE_FACT);
}

void bucket_gate_init(struct bucket *bucket)
{
    struct bucket_gate *gate = &bucket->gate;
    core_timer_init(&gate->timer, timer_run);
    store_fact_each(bucket->options.store, fact_found, gate);
    gate->is_backup = store_format_is_backup(bucket->options.store);
}

void bucket_gate_start(struct bucket *bucket)
{
    struct bucket_gate *gate = &bucket->gate;
    if (bucket->options.maps || bucket->topics.by_id.count == 0)
        return;
    gate->is_waiting = !bucket->options.restores;
    if (gate->is_waiting)
        core_timer_set(bucket->core, &gate->timer, core_now_ns(bucket->core) + WAIT_NS);
    closed_set(bucket, gate->is_stored || gate->is_backup);
}
