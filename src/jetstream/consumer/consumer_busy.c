// Keeps the pauses that servers on the path of a consumer's deliveries have asked for.
// SPDX-License-Identifier: Apache-2.0
//
// Several queues on one path may be busy, so each pause has a token, and ends on its own.
#include "jetstream/consumer/consumer_busy.h"

#include <stdlib.h>

#include "jetstream/consumer/consumer_state.h"
#include "lib/base/hash.h"
#include "lib/base/slice_prefix.h"
#include "lib/bus/bus.h"
#include "lib/bus/pause.h"

#define PAUSES_MAX      1024
#define ROUTED_SIZE     19 /* of BUS_ROUTED_PREFIX with its two tokens */
#define IMPORTED_PREFIX "_R_."

struct jetstream_busy {
    struct jetstream_busy *next;
    uint64_t token;
    uint64_t address;
    int64_t until_ns;
    bool is_imported; /* no request has the address, so an import may have replaced it */
};

/* The client's own region knows its address without the prefix. */
static struct slice unrouted(struct slice to)
{
    return to.size > ROUTED_SIZE && slice_has_prefix_text(to, BUS_ROUTED_PREFIX)
               ? slice_make(to.data + ROUTED_SIZE, to.size - ROUTED_SIZE)
               : to;
}

uint64_t jetstream_consumer_busy_address(struct slice to)
{
    static const uint64_t key[2] = {0, 0};
    return hash_siphash(key, unrouted(to));
}

/* Removes the pauses that have the token or have ended. Returns the number of the others. */
static size_t remove_some(struct jetstream_consumer *consumer, uint64_t token, int64_t now_ns)
{
    size_t count = 0;
    for (struct jetstream_busy **at = &consumer->busy, *busy; (busy = *at) != NULL;) {
        if (busy->token != token && busy->until_ns > now_ns) {
            at = &busy->next;
            count++;
            continue;
        }
        *at = busy->next;
        if (consumer->budget)
            budget_release(consumer->budget, sizeof(*busy));
        free(busy);
    }
    return count;
}

void jetstream_consumer_busy_clear(struct jetstream_consumer *consumer)
{
    (void)remove_some(consumer, 0, INT64_MAX);
}

void jetstream_consumer_busy_wait(struct jetstream_consumer *consumer, uint64_t token,
                                  struct slice to, int64_t now_ns)
{
    struct jetstream_busy *busy =
        remove_some(consumer, token, now_ns) < PAUSES_MAX ? malloc(sizeof(*busy)) : NULL;
    if (!busy || (consumer->budget && !budget_charge_passing(consumer->budget, sizeof(*busy)))) {
        free(busy);
        return;
    }
    uint64_t address = jetstream_consumer_busy_address(to);
    *busy = (struct jetstream_busy){.next = consumer->busy,
                                    .token = token,
                                    .address = address,
                                    .until_ns = now_ns + (int64_t)BUS_PAUSE_NS,
                                    .is_imported = !jetstream_consumer_pull_has(consumer, address)};
    consumer->busy = busy;
}

bool jetstream_consumer_busy_notice(struct jetstream_consumer *consumer, struct slice body,
                                    int64_t now_ns)
{
    bool is_wait = slice_has_prefix_text(body, BUS_PAUSE_WAIT);
    if (!is_wait && !slice_has_prefix_text(body, BUS_PAUSE_GO))
        return false;
    const uint8_t *start = body.data + strlen(is_wait ? BUS_PAUSE_WAIT : BUS_PAUSE_GO);
    const uint8_t *end = body.data + body.size, *blank = memchr(start, ' ', (size_t)(end - start));
    uint64_t token;
    if (is_wait != (blank != NULL) ||
        !text_parse_u64(slice_make(start, (size_t)((blank ? blank : end) - start)), &token))
        return false;
    if (blank)
        jetstream_consumer_busy_wait(consumer, token,
                                     slice_make(blank + 1, (size_t)(end - blank - 1)), now_ns);
    else
        (void)remove_some(consumer, token, now_ns);
    return true;
}

int64_t jetstream_consumer_busy_until(const struct jetstream_consumer *consumer, struct slice to,
                                      int64_t now_ns)
{
    int64_t until_ns = 0;
    if (!consumer->busy)
        return 0;
    uint64_t address = jetstream_consumer_busy_address(to);
    bool is_imported = slice_has_prefix_text(unrouted(to), IMPORTED_PREFIX);
    for (const struct jetstream_busy *busy = consumer->busy; busy; busy = busy->next)
        if (!to.data || busy->address == address || (busy->is_imported && is_imported))
            until_ns = MAX(until_ns, busy->until_ns);
    return until_ns > now_ns ? until_ns : 0;
}
