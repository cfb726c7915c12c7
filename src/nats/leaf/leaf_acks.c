// Announces the subjects on which a consumer is answered, once it has delivered over the link.
// SPDX-License-Identifier: Apache-2.0
//
// JetStream subscribes to all of $JS.ACK.> and $JS.FC.>. If links announced that, every site would
// get the acknowledgements of all others, and apply those for streams and consumers of its names.
#include <stdlib.h>

#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"
#include "lib/wire/nats_headers.h"
#include "nats/leaf/state.h"

#define PREFIX_TOKENS 4
#define SCOPED_TOKENS 11 /* of an acknowledgement with two more tokens: domain and account */
/* Ephemeral consumers come and go. Beyond this many, a filter is withdrawn when it is idle. */
#define KEPT_COUNT 1024
#define IDLE_NS    (600 * NS_PER_S)

struct filter {
    struct list node;
    uint64_t used_ns;
    size_t prefix_size;
    uint8_t text[]; /* the prefix, which ends with a dot, and ">" */
};

static struct budget *budget_of(const struct nats_leaf *leaf)
{
    return reactor_budget(leaf->client.conn.home->nats->options.reactor);
}

static size_t charge_of(const struct filter *filter)
{
    return sizeof(*filter) + filter->prefix_size + 4 * BUDGET_MALLOC_SIZE; /* also for the map */
}

static struct slice text_of(const struct filter *filter)
{
    return slice_make(filter->text, filter->prefix_size + 1);
}

static void filter_free(struct nats_leaf *leaf, struct filter *filter)
{
    (void)map_remove(&leaf->acks, slice_make(filter->text, filter->prefix_size));
    list_remove(&filter->node);
    budget_release(budget_of(leaf), charge_of(filter));
    free(filter);
}

static void withdraw_idle(struct nats_leaf *leaf, uint64_t now_ns)
{
    list_for_each_safe (node, following, &leaf->acks_by_use) {
        struct filter *filter = LIST_ENTRY(node, struct filter, node);
        if (leaf->acks.count <= KEPT_COUNT || now_ns - filter->used_ns < IDLE_NS)
            return;
        nats_leaf_interest_tell_own(leaf, text_of(filter), false);
        filter_free(leaf, filter);
    }
}

/* Returns the subject on which the message of a consumer is answered, or a null slice. */
static struct slice answer_of(const struct nats_message *message)
{
    struct slice subject = message->reply;
    if (!subject.data && message->header_size > 0 &&
        message->header_size == message->payload.size &&
        !wire_nats_headers_find(buf_range_slice(message->payload), "Nats-Consumer-Stalled",
                                &subject))
        return SLICE_NULL;
    return slice_has_prefix_text(subject, "$JS.ACK.") || slice_has_prefix_text(subject, "$JS.FC.")
               ? subject
               : SLICE_NULL;
}

void nats_leaf_acks_note(struct nats_leaf *leaf, const struct nats_message *message)
{
    struct slice subject = message->leaf == 0 ? answer_of(message) : SLICE_NULL;
    size_t size = 0, dots = 0;
    size_t tokens = PREFIX_TOKENS + (subject_token_count(subject) >= SCOPED_TOKENS ? 2 : 0);
    while (size < subject.size && dots < tokens)
        dots += subject.data[size++] == '.';
    if (dots < tokens)
        return;
    uint64_t now_ns = core_now_ns(leaf->client.conn.home->core);
    struct filter *filter = map_get(&leaf->acks, slice_make(subject.data, size));
    if (filter) {
        list_remove(&filter->node);
    } else {
        withdraw_idle(leaf, now_ns);
        filter = malloc(sizeof(*filter) + size + 1);
        if (filter)
            *slice_put(filter->text, slice_make(subject.data, size)) = '>';
        if (!filter || !map_put(&leaf->acks, slice_make(filter->text, size), filter, NULL)) {
            free(filter);
            nats_conn_cut(&leaf->client.conn, NATS_REASON_OUT_OF_MEMORY);
            return;
        }
        filter->prefix_size = size;
        budget_charge_always(budget_of(leaf), charge_of(filter));
        nats_leaf_interest_tell_own(leaf, text_of(filter), true);
    }
    filter->used_ns = now_ns;
    list_push_back(&leaf->acks_by_use, &filter->node);
}

bool nats_leaf_acks_has(const struct nats_leaf *leaf, struct slice filter)
{
    return leaf->acks.count > 0 && filter.data[filter.size - 1] == '>' &&
           map_get(&leaf->acks, slice_make(filter.data, filter.size - 1));
}

void nats_leaf_acks_deinit(struct nats_leaf *leaf)
{
    list_for_each_safe (node, following, &leaf->acks_by_use)
        filter_free(leaf, LIST_ENTRY(node, struct filter, node));
    map_deinit(&leaf->acks);
}
