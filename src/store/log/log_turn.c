// Each log's turn once in a while: what time lets go of it, and its end when nobody uses it.
// SPDX-License-Identifier: Apache-2.0
//
// A log that was neither written nor read for five to ten minutes closes: then it takes as little
// memory as after a start, and no descriptor. The next use opens it again.
#include "lib/base/shrinkable.h"
#include "store/log/log.h"

/* a log not used in one such span closes */
#define TURN_UNUSED_NS       SHRINKABLE("store: unused log", 300000000000ull, NS_PER_S / 2)
#define TURN_INTERVAL_MS_MAX (INT64_MAX / NS_PER_MS_SIGNED)
#define TURN_STEP_NS         100000000ull /* several logs at a time rather than more often */
#define TURN_COUNT_MAX       256u         /* at a time */

/* From one turn of a log to its next. */
static uint64_t interval_ns(const struct log_core *home)
{
    int64_t ms =
        SHRINKABLE("store: retention interval", home->store->options.turn_interval_ms, 250);
    return ms > 0 ? (uint64_t)MIN(ms, TURN_INTERVAL_MS_MAX) * NS_PER_MS : TURN_UNUSED_NS;
}

static void timer_set(struct log_core *home)
{
    uint64_t step_ns = MAX(interval_ns(home) / MAX(home->turn_count, 1u), TURN_STEP_NS);
    home->turn_due_ns = core_now_ns(home->core) + step_ns;
    core_timer_set(home->core, &home->turn_timer, home->turn_due_ns);
}

static void turn(struct store_log *log)
{
    uint8_t span = (uint8_t)(core_now_ns(log->home->core) / TURN_UNUSED_NS + 1);
    log_tier_notice(log); /* an earlier attempt may have lacked memory */
    log_retain_turn(log);
    log_wake_undo(log);
    if (span == log->turn_span)
        return;
    log->turn_span = span;
    if (!log->is_used)
        log_wake_end(log);
    log->is_used = false;
}

/* How many are due by the time that has passed; the part of one that is left over is kept. */
static unsigned due(struct log_core *home)
{
    uint64_t now_ns = core_now_ns(home->core),
             each_ns = MAX(interval_ns(home) / home->turn_count, 1u);
    uint64_t count = (now_ns - home->turn_at_ns) / each_ns;
    home->turn_at_ns += count * each_ns;
    return (unsigned)MIN(count, MIN(home->turn_count, TURN_COUNT_MAX));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct log_core *home = CONTAINER_OF(timer, struct log_core, turn_timer);
    for (unsigned count = due(home); count > 0; count--) {
        struct list *node = list_pop_front(&home->turns);
        list_push_back(&home->turns, node);
        turn(LIST_ENTRY(node, struct store_log, turn_node));
    }
    timer_set(home);
}

void log_turn_init(struct log_core *home)
{
    list_init(&home->turns);
    core_timer_init(&home->turn_timer, timer_run);
}

void log_turn_add(struct store_log *log)
{
    struct log_core *home = log->home;
    list_push_back(&home->turns, &log->turn_node);
    uint64_t now_ns = core_now_ns(home->core);
    if (home->turn_count++ == 0) {
        home->turn_at_ns = now_ns;
        home->turn_due_ns = UINT64_MAX;
    }
    /* with each more the next turn comes sooner */
    uint64_t step_ns = MAX(interval_ns(home) / home->turn_count, TURN_STEP_NS);
    if (now_ns + step_ns < home->turn_due_ns)
        timer_set(home);
}

void log_turn_remove(struct store_log *log)
{
    struct log_core *home = log->home;
    if (list_empty(&log->turn_node))
        return;
    list_remove(&log->turn_node);
    if (--home->turn_count == 0)
        core_timer_cancel(home->core, &home->turn_timer);
}
