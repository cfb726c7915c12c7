// Chooses the core of each stream from the cores that send it messages.
// SPDX-License-Identifier: Apache-2.0
//
// A stream follows its clients, as a partition does, so it leaves core 0 only after the load has
// moved connections away. If its clients are on several cores, most messages change cores wherever
// it is. It then moves only to relieve a busy core. Streams that only core 0 uses are not watched.
#include <stdlib.h>

#include "jetstream/spread/state.h"
#include "lib/base/units.h"

#define TICK_NS        (500 * NS_PER_MS)
#define MESSAGES_MIN   16 /* in a tick, for a move to a core other than core 0 */
#define FOLLOW_PERCENT 75
#define BUSY_PERMILLE  700
#define IDLE_TICKS     10 /* after which a stream returns to core 0 */

/* A request to core 0. */
struct wish {
    struct core_message message;
    struct jetstream_spread *spread;
    uint64_t id;
    unsigned to;
};

struct sample {
    uint64_t total;
    unsigned top;      /* the core that has sent most */
    unsigned lightest; /* the least busy core that has sent a message */
};

static unsigned busy_of(const struct jetstream_spread *spread, unsigned core)
{
    return core_busy_permille(reactor_core(core_reactor(spread->js->core), core));
}

static struct sample sample_of(const struct jetstream_spread_entry *entry)
{
    struct sample sample = {.total = 0};
    for (unsigned i = 0; i < entry->spread->core_count; i++) {
        if (entry->counts[i] == 0)
            continue;
        if (entry->counts[i] > entry->counts[sample.top])
            sample.top = i;
        if (sample.total == 0 ||
            busy_of(entry->spread, i) < busy_of(entry->spread, sample.lightest))
            sample.lightest = i;
        sample.total += entry->counts[i];
    }
    return sample;
}

static void wish_arrives(struct core *core, struct core_message *message)
{
    struct wish *wish = CONTAINER_OF(message, struct wish, message);
    struct jetstream_spread_part *part = jetstream_table_numbered(wish->spread->cores[0], wish->id);
    if (part) {
        part->entry->wish = wish->to;
        jetstream_spread_review(part->entry);
    }
    free(wish);
}

/* If memory is short, a later tick repeats it. */
static void wish_send(struct core *core, const struct jetstream_spread_entry *entry, unsigned to)
{
    struct wish *wish = malloc(sizeof(*wish));
    if (!wish)
        return;
    *wish = (struct wish){
        .message.run = wish_arrives, .spread = entry->spread, .id = entry->id, .to = to};
    core_send(core, 0, &wish->message);
}

/* Returns the core to which the stream's clients draw it, which may be its own. */
static unsigned follow(struct jetstream_spread_part *part, struct sample sample, unsigned own)
{
    const uint32_t *counts = part->entry->counts;
    part->idle_ticks = sample.total == 0 ? part->idle_ticks + 1 : 0;
    if (sample.total == 0)
        return part->idle_ticks >= IDLE_TICKS ? 0 : own;
    bool has_won = (uint64_t)counts[sample.top] * 100 >= sample.total * FOLLOW_PERCENT;
    if (sample.top != 0 && sample.total < MESSAGES_MIN)
        return own;
    return has_won || counts[own] == 0 ? sample.top : JETSTREAM_SPREAD_NOWHERE;
}

/* Whether the other core would still be less busy with the stream than this one is now. */
static bool relieves(const struct jetstream_spread *spread, unsigned own, struct sample sample,
                     uint64_t core_total)
{
    uint64_t busy = busy_of(spread, own);
    return busy > BUSY_PERMILLE &&
           busy_of(spread, sample.lightest) + 2 * busy * sample.total / core_total < busy;
}

void jetstream_traffic_tick(struct core *core, struct core_timer *timer)
{
    struct jetstream_spread_core *here = CONTAINER_OF(timer, struct jetstream_spread_core, tick);
    const struct jetstream_spread *spread = here->js->spread;
    unsigned own = core_id(core);
    uint64_t core_total = 1;
    bool has_relieved = false;
    if (here->js->is_draining)
        return;
    list_for_each (node, &here->active)
        core_total +=
            sample_of(LIST_ENTRY(node, struct jetstream_spread_part, active)->entry).total;
    list_for_each_safe (node, following, &here->active) {
        struct jetstream_spread_part *part = LIST_ENTRY(node, struct jetstream_spread_part, active);
        struct sample sample = sample_of(part->entry);
        bool may_move = part->stream ? jetstream_transit_is_possible(part->stream) : own != 0;
        unsigned to = follow(part, sample, own);
        if (to != JETSTREAM_SPREAD_NOWHERE) {
            if (may_move && to != own && to == part->wish)
                wish_send(core, part->entry, to);
        } else if (may_move && !has_relieved && relieves(spread, own, sample, core_total)) {
            wish_send(core, part->entry, sample.lightest);
            has_relieved = true;
        }
        part->wish = to;
        if (own == 0 && part->entry->counts[0] == sample.total)
            list_remove(node);
        memset(part->entry->counts, 0, spread->core_count * sizeof(*part->entry->counts));
    }
    if (!list_empty(&here->active))
        core_timer_set(core, timer, core_now_ns(core) + TICK_NS);
}

void jetstream_traffic_watch(struct jetstream_spread_core *here, struct jetstream_spread_part *part)
{
    struct core *core = here->js->core;
    if (here->js->options.spreads_at_once)
        return;
    memset(part->entry->counts, 0, part->entry->spread->core_count * sizeof(*part->entry->counts));
    part->idle_ticks = 0;
    part->wish = core_id(core);
    list_push_back(&here->active, &part->active);
    if (!core_timer_is_set(&here->tick))
        core_timer_set(core, &here->tick, core_now_ns(core) + TICK_NS);
}
