// A consumer's unacknowledged messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/unacked.h"

#include <stdlib.h>

#include "jetstream/index/memory.h"

#define CAPACITY_MIN 16
/* Capacity that an empty table keeps. */
#define CAPACITY_IDLE 64
#define COUNT_MAX     UINT32_MAX
#define TICKET_MAX    INT32_MAX

/* The key is the deadline in `timers` and the message's ticket in `queue`. An item is stale if the
 * message has a different deadline or ticket. */
struct unacked_item {
    int64_t key;
    uint64_t seq;
};

void jetstream_unacked_init(struct jetstream_unacked *unacked, struct budget *budget,
                            const int64_t *waits, size_t wait_count)
{
    *unacked =
        (struct jetstream_unacked){.budget = budget, .waits = waits, .wait_count = wait_count};
}

/* Resets an empty table and frees any array larger than capacity_max. */
static void reset(struct jetstream_unacked *unacked, size_t capacity_max)
{
    unacked->first = unacked->end = unacked->fifo = 0;
    unacked->timer_count = 0;
    unacked->queue_first = unacked->queue_end = 0;
    if (unacked->capacity > capacity_max) {
        jetstream_memory_resize(unacked->budget, unacked->messages,
                                unacked->capacity * sizeof(*unacked->messages), 0);
        unacked->messages = NULL;
        unacked->capacity = 0;
    }
    if (unacked->timer_capacity > capacity_max) {
        jetstream_memory_resize(unacked->budget, unacked->timers,
                                unacked->timer_capacity * sizeof(*unacked->timers), 0);
        unacked->timers = NULL;
        unacked->timer_capacity = 0;
    }
    if (unacked->queue_capacity > capacity_max) {
        jetstream_memory_resize(unacked->budget, unacked->queue,
                                unacked->queue_capacity * sizeof(*unacked->queue), 0);
        unacked->queue = NULL;
        unacked->queue_capacity = 0;
    }
}

void jetstream_unacked_clear(struct jetstream_unacked *unacked)
{
    unacked->count = unacked->redelivered = unacked->queued = 0;
    reset(unacked, CAPACITY_IDLE);
    jetstream_changes_abandon(&unacked->changes);
}

void jetstream_unacked_deinit(struct jetstream_unacked *unacked)
{
    unacked->count = unacked->redelivered = unacked->queued = 0;
    reset(unacked, 0);
    jetstream_changes_abandon(&unacked->changes);
}

/* Deliveries leave half of the margin of a full budget, which the requests of an operator and the
 * next load of this table need. */
static void *grow(const struct jetstream_unacked *unacked, void *memory, size_t size_before,
                  size_t size)
{
    struct budget *budget = unacked->budget;
    if (budget && !unacked->is_loading &&
        budget_used(budget) + size - size_before > budget->size_max - budget->spare_size / 8 * 7) {
        budget_refused(budget);
        return NULL;
    }
    return jetstream_memory_resize(budget, memory, size_before, size);
}

/* --- messages --- */

struct jetstream_unacked_message *jetstream_unacked_find(const struct jetstream_unacked *unacked,
                                                         uint64_t seq)
{
    if (unacked->count == 0)
        return NULL;
    struct jetstream_unacked_message *messages = unacked->messages;
    size_t low = unacked->first, high = unacked->end;
    if (messages[low].seq == seq)
        return &messages[low];
    if (seq < messages[low].seq || seq > messages[high - 1].seq)
        return NULL;
    /* Sequences are unique, so the message is at most `distance` entries after the first, and
     * exactly there if the array has no gaps. */
    uint64_t distance = seq - messages[low].seq;
    if (distance < high - low) {
        high = low + (size_t)distance + 1;
        if (messages[high - 1].seq == seq)
            low = high - 1;
    }
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (messages[middle].seq > seq)
            high = middle;
        else
            low = middle;
    }
    return messages[low].seq == seq && messages[low].count > 0 ? &messages[low] : NULL;
}

struct jetstream_unacked_message *jetstream_unacked_first(const struct jetstream_unacked *unacked)
{
    return unacked->count > 0 ? &unacked->messages[unacked->first] : NULL;
}

struct jetstream_unacked_message *
jetstream_unacked_next(const struct jetstream_unacked *unacked,
                       const struct jetstream_unacked_message *message)
{
    for (size_t i = (size_t)(message - unacked->messages) + 1; i < unacked->end; i++)
        if (unacked->messages[i].count > 0)
            return &unacked->messages[i];
    return NULL;
}

void jetstream_unacked_remove(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message)
{
    if (message->count > 1)
        unacked->redelivered--;
    if (message->ticket > 0)
        unacked->queued--;
    message->count = 0;
    jetstream_changes_note(&unacked->changes, message->seq);
    if (--unacked->count == 0) {
        reset(unacked, CAPACITY_IDLE);
        return;
    }
    while (unacked->messages[unacked->first].count == 0)
        unacked->first++;
    /* Removed entries are also dropped at the end, because the last sequence may be added again. */
    while (unacked->messages[unacked->end - 1].count == 0)
        unacked->end--;
    unacked->fifo = MIN(unacked->fifo, unacked->end);
}

/* Moves the messages to the start of the array, dropping acknowledged ones. */
static void compact(struct jetstream_unacked *unacked)
{
    size_t end = 0, fifo = 0;
    for (size_t i = unacked->first; i < unacked->end; i++) {
        if (i == unacked->fifo)
            fifo = end;
        if (unacked->messages[i].count > 0)
            unacked->messages[end++] = unacked->messages[i];
    }
    unacked->fifo = unacked->fifo >= unacked->end ? end : fifo;
    unacked->first = 0;
    unacked->end = end;
}

bool jetstream_unacked_reserve_new(struct jetstream_unacked *unacked, size_t count)
{
    if (unacked->end + count <= unacked->capacity)
        return true;
    if (unacked->count + count <= unacked->capacity / 2) {
        compact(unacked);
        return true;
    }
    size_t capacity = MAX(MAX(unacked->capacity * 2, unacked->end + count), (size_t)CAPACITY_MIN);
    struct jetstream_unacked_message *messages =
        grow(unacked, unacked->messages, unacked->capacity * sizeof(*messages),
             capacity * sizeof(*messages));
    if (!messages)
        return false;
    unacked->messages = messages;
    unacked->capacity = capacity;
    return true;
}

/* --- deadlines --- */

static int64_t deadline_of(const struct jetstream_unacked *unacked,
                           const struct jetstream_unacked_message *message)
{
    size_t index = MIN((size_t)message->count, unacked->wait_count) - 1;
    int64_t wait = unacked->waits[index], deadline = 0;
    if (wait <= 0 || __builtin_add_overflow(message->sent_ns, wait, &deadline))
        return INT64_MAX;
    return deadline;
}

static bool is_timer_valid(const struct jetstream_unacked *unacked, const struct unacked_item *item)
{
    const struct jetstream_unacked_message *message = jetstream_unacked_find(unacked, item->seq);
    return message && message->has_timer && message->ticket == 0 &&
           deadline_of(unacked, message) == item->key;
}

static bool is_before(const struct unacked_item *a, const struct unacked_item *b)
{
    return a->key < b->key || (a->key == b->key && a->seq < b->seq);
}

static void timer_down(struct jetstream_unacked *unacked, size_t at)
{
    struct unacked_item *timers = unacked->timers, item = timers[at];
    for (;;) {
        size_t child = at * 2 + 1;
        if (child + 1 < unacked->timer_count && is_before(&timers[child + 1], &timers[child]))
            child++;
        if (child >= unacked->timer_count || !is_before(&timers[child], &item))
            break;
        timers[at] = timers[child];
        at = child;
    }
    timers[at] = item;
}

static void timer_add(struct jetstream_unacked *unacked, struct unacked_item item)
{
    CHECK(unacked->timer_count < unacked->timer_capacity);
    struct unacked_item *timers = unacked->timers;
    size_t at = unacked->timer_count++;
    for (; at > 0 && is_before(&item, &timers[(at - 1) / 2]); at = (at - 1) / 2)
        timers[at] = timers[(at - 1) / 2];
    timers[at] = item;
}

static void timer_pop(struct jetstream_unacked *unacked)
{
    unacked->timers[0] = unacked->timers[--unacked->timer_count];
    if (unacked->timer_count > 1)
        timer_down(unacked, 0);
}

/* Rebuilds the heap from the messages. Needs no memory, because each has at most one timer. */
static void timers_rebuild(struct jetstream_unacked *unacked)
{
    unacked->timer_count = 0;
    for (size_t i = unacked->first; i < unacked->end; i++) {
        const struct jetstream_unacked_message *message = &unacked->messages[i];
        if (message->count > 0 && message->has_timer && message->ticket == 0)
            timer_add(unacked, (struct unacked_item){deadline_of(unacked, message), message->seq});
    }
}

static bool reserve_timer(struct jetstream_unacked *unacked)
{
    if (unacked->timer_count < unacked->timer_capacity)
        return true;
    /* Rebuild only if at least half of the timers are stale. */
    if (unacked->count < unacked->timer_capacity / 2) {
        timers_rebuild(unacked);
        return true;
    }
    size_t capacity = MAX(unacked->timer_capacity * 2, (size_t)CAPACITY_MIN);
    struct unacked_item *timers =
        grow(unacked, unacked->timers, unacked->timer_capacity * sizeof(*timers),
             capacity * sizeof(*timers));
    if (!timers)
        return false;
    unacked->timers = timers;
    unacked->timer_capacity = capacity;
    return true;
}

void jetstream_unacked_set_waits(struct jetstream_unacked *unacked, const int64_t *waits,
                                 size_t wait_count)
{
    unacked->waits = waits;
    unacked->wait_count = wait_count;
    timers_rebuild(unacked);
}

void jetstream_unacked_shift(struct jetstream_unacked *unacked, int64_t delta_ns)
{
    for (size_t i = unacked->first; i < unacked->end; i++) {
        int64_t *sent_ns = &unacked->messages[i].sent_ns;
        if (__builtin_add_overflow(*sent_ns, delta_ns, sent_ns))
            *sent_ns = delta_ns > 0 ? INT64_MAX : INT64_MIN;
    }
    jetstream_changes_abandon(&unacked->changes);
    timers_rebuild(unacked);
}

/* Space for the timer must have been reserved. */
static void set_sent(struct jetstream_unacked *unacked, struct jetstream_unacked_message *message,
                     int64_t sent_ns)
{
    if (message->ticket > 0)
        unacked->queued--;
    message->ticket = 0;
    message->sent_ns = sent_ns;
    message->has_timer = 1;
    jetstream_changes_note(&unacked->changes, message->seq);
    timer_add(unacked, (struct unacked_item){deadline_of(unacked, message), message->seq});
}

enum err jetstream_unacked_touch(struct jetstream_unacked *unacked,
                                 struct jetstream_unacked_message *message, int64_t sent_ns)
{
    if (!reserve_timer(unacked))
        return ERR_NO_MEMORY;
    set_sent(unacked, message, sent_ns);
    return ERR_OK;
}

/* Returns the first waiting message that has no timer, and advances unacked->fifo to it. */
static struct jetstream_unacked_message *fifo_first(struct jetstream_unacked *unacked)
{
    unacked->fifo = MAX(unacked->fifo, unacked->first);
    for (; unacked->fifo < unacked->end; unacked->fifo++) {
        struct jetstream_unacked_message *message = &unacked->messages[unacked->fifo];
        if (message->count > 0 && !message->has_timer && message->ticket == 0)
            return message;
    }
    return NULL;
}

static const struct unacked_item *timer_first(struct jetstream_unacked *unacked)
{
    while (unacked->timer_count > 0 && !is_timer_valid(unacked, &unacked->timers[0]))
        timer_pop(unacked);
    return unacked->timer_count > 0 ? &unacked->timers[0] : NULL;
}

struct jetstream_unacked_message *jetstream_unacked_due(struct jetstream_unacked *unacked,
                                                        int64_t now_ns)
{
    struct jetstream_unacked_message *message = fifo_first(unacked);
    if (message && deadline_of(unacked, message) <= now_ns)
        return message;
    const struct unacked_item *timer = timer_first(unacked);
    return timer && timer->key <= now_ns ? jetstream_unacked_find(unacked, timer->seq) : NULL;
}

int64_t jetstream_unacked_deadline(struct jetstream_unacked *unacked)
{
    const struct jetstream_unacked_message *message = fifo_first(unacked);
    const struct unacked_item *timer = timer_first(unacked);
    int64_t deadline = message ? deadline_of(unacked, message) : INT64_MAX;
    return timer ? MIN(deadline, timer->key) : deadline;
}

/* --- deliveries --- */

bool jetstream_unacked_reserve(struct jetstream_unacked *unacked)
{
    return jetstream_unacked_reserve_new(unacked, 1) &&
           (unacked->queued == 0 || reserve_timer(unacked));
}

void jetstream_unacked_add(struct jetstream_unacked *unacked, uint64_t seq, uint64_t consumer_seq,
                           int64_t now_ns)
{
    CHECK(unacked->end < unacked->capacity);
    unacked->messages[unacked->end++] = (struct jetstream_unacked_message){
        .seq = seq, .consumer_seq = consumer_seq, .sent_ns = now_ns, .count = 1};
    unacked->count++;
    jetstream_changes_note(&unacked->changes, seq);
}

void jetstream_unacked_resend(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message, int64_t now_ns)
{
    if (message->count == 1)
        unacked->redelivered++;
    if (message->count < COUNT_MAX)
        message->count++;
    set_sent(unacked, message, now_ns);
}

enum err jetstream_unacked_restore(struct jetstream_unacked *unacked,
                                   const struct jetstream_unacked_message *message, bool is_queued)
{
    if (!jetstream_unacked_reserve_new(unacked, 1) || !reserve_timer(unacked))
        return ERR_NO_MEMORY;
    jetstream_unacked_add(unacked, message->seq, message->consumer_seq, message->sent_ns);
    struct jetstream_unacked_message *added = &unacked->messages[unacked->end - 1];
    added->count = MAX(message->count, 1u);
    unacked->redelivered += added->count > 1;
    set_sent(unacked, added, message->sent_ns);
    return is_queued ? jetstream_unacked_enqueue(unacked, added) : ERR_OK;
}

static int compare_messages(const void *a, const void *b)
{
    const struct jetstream_unacked_message *left = a, *right = b;
    return left->seq < right->seq ? -1 : left->seq > right->seq;
}

void jetstream_unacked_reorder(struct jetstream_unacked *unacked)
{
    compact(unacked);
    unacked->fifo = 0;
    if (unacked->end > 1)
        qsort(unacked->messages, unacked->end, sizeof(*unacked->messages), compare_messages);
}

/* --- the redelivery queue --- */

static struct jetstream_unacked_message *queue_message(const struct jetstream_unacked *unacked,
                                                       const struct unacked_item *item)
{
    struct jetstream_unacked_message *message = jetstream_unacked_find(unacked, item->seq);
    return message && message->ticket == item->key ? message : NULL;
}

static bool reserve_queue(struct jetstream_unacked *unacked)
{
    if (unacked->queue_end < unacked->queue_capacity)
        return true;
    if (unacked->queued < unacked->queue_capacity / 2) {
        size_t end = 0;
        for (size_t i = unacked->queue_first; i < unacked->queue_end; i++)
            if (queue_message(unacked, &unacked->queue[i]))
                unacked->queue[end++] = unacked->queue[i];
        unacked->queue_first = 0;
        unacked->queue_end = end;
        return true;
    }
    size_t capacity = MAX(unacked->queue_capacity * 2, (size_t)CAPACITY_MIN);
    struct unacked_item *queue =
        grow(unacked, unacked->queue, unacked->queue_capacity * sizeof(*queue),
             capacity * sizeof(*queue));
    if (!queue)
        return false;
    unacked->queue = queue;
    unacked->queue_capacity = capacity;
    return true;
}

enum err jetstream_unacked_enqueue(struct jetstream_unacked *unacked,
                                   struct jetstream_unacked_message *message)
{
    if (message->ticket > 0)
        return ERR_OK;
    if (!reserve_queue(unacked))
        return ERR_NO_MEMORY;
    unacked->ticket = unacked->ticket < TICKET_MAX ? unacked->ticket + 1 : 1;
    message->ticket = unacked->ticket & TICKET_MAX;
    unacked->queue[unacked->queue_end++] = (struct unacked_item){message->ticket, message->seq};
    unacked->queued++;
    jetstream_changes_note(&unacked->changes, message->seq);
    return ERR_OK;
}

void jetstream_unacked_unsend(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message)
{
    if (--message->count == 1)
        unacked->redelivered--;
    jetstream_changes_note(&unacked->changes, message->seq);
    (void)!jetstream_unacked_enqueue(unacked, message);
}

static int compare_seq(const void *a, const void *b)
{
    const struct unacked_item *left = a, *right = b;
    return left->seq < right->seq ? -1 : left->seq > right->seq;
}

void jetstream_unacked_sort(struct jetstream_unacked *unacked, size_t count)
{
    struct unacked_item *items = unacked->queue + unacked->queue_end - count;
    bool is_sorted = true;
    for (size_t i = 1; i < count; i++)
        is_sorted = is_sorted && items[i - 1].seq < items[i].seq;
    if (is_sorted)
        return;
    /* Items keep their tickets; only their order in the queue matters. */
    qsort(items, count, sizeof(*items), compare_seq);
}

struct jetstream_unacked_message *jetstream_unacked_peek_queue(struct jetstream_unacked *unacked)
{
    if (unacked->queued == 0)
        return NULL;
    for (; unacked->queue_first < unacked->queue_end; unacked->queue_first++) {
        struct jetstream_unacked_message *message =
            queue_message(unacked, &unacked->queue[unacked->queue_first]);
        if (message)
            return message;
    }
    return NULL;
}
