// Finds the last message of each subject incrementally, for deliver policy last_per_subject.
// SPDX-License-Identifier: Apache-2.0
//
// The last message of a subject up to `until` is called its head. Messages may be added and removed
// during the search, which a restored consumer repeats. A later message replaces no head, and is
// delivered normally. Removals are checked once the heads are sorted.
#include "jetstream/consumer/consumer_state.h"
#include "jetstream/index/memory.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"

#define STEPS_AT_ONCE SHRINKABLE("jetstream/consumer: steps for heads", 2048u, 2)

/* --- incremental search ----------------------------------------------------------------------- */

static bool matches_before(const struct jetstream_consumer_config *config, size_t filter,
                           struct slice subject)
{
    for (size_t i = 0; i < filter; i++)
        if (subject_matches(subject, config->filters[i]))
            return true;
    return false;
}

/* Scans a batch of subjects. Returns false if more remain. */
static bool collect(struct jetstream_consumer *consumer)
{
    const struct jetstream_consumer_config *config = consumer->config;
    struct jetstream_heads *heads = &consumer->heads;
    struct jetstream_subject subject = {.name = heads->name.size > 0 ? text_slice(&heads->name)
                                                                     : SLICE_NULL};
    for (size_t steps = 1; heads->filter < MAX(config->filter_count, (size_t)1); steps++) {
        struct slice filter =
            config->filter_count > 0 ? config->filters[heads->filter] : SLICE_NULL;
        if (!jetstream_index_subject_after(consumer->index, filter, subject.name, &subject)) {
            subject.name = SLICE_NULL;
            text_clear(&heads->name);
            heads->filter++;
            continue;
        }
        uint64_t head = jetstream_filter_subject_up_to(consumer->index, &subject, heads->until);
        if (head != 0 && head >= consumer->next_seq && heads->count < heads->capacity &&
            !matches_before(config, heads->filter, subject.name))
            heads->seqs[heads->count++] = head;
        if (head != subject.last_seq)
            steps += subject.count; /* The search may have visited each of its messages. */
        if (steps < STEPS_AT_ONCE)
            continue;
        text_clear(&heads->name);
        text_add(&heads->name, subject.name);
        if (!heads->name.failed)
            return false;
        heads->name.failed = false; /* no memory to save the position: do not pause */
    }
    return true;
}

/* Sifts a sequence down to its place in the max-heap. */
static void sift(uint64_t *seqs, size_t at, size_t count)
{
    uint64_t seq = seqs[at];
    for (size_t child = at * 2 + 1; child < count; child = at * 2 + 1) {
        child += child + 1 < count && seqs[child + 1] > seqs[child];
        if (seqs[child] <= seq)
            break;
        seqs[at] = seqs[child];
        at = child;
    }
    seqs[at] = seq;
}

/* Does one step of a heap sort, which needs no memory and can pause anywhere. Returns false when
 * the sort is complete. */
static bool sort_one(struct jetstream_heads *heads)
{
    if (heads->heaped > 0) {
        sift(heads->seqs, --heads->heaped, heads->count);
        return true;
    }
    if (heads->unsorted < 2)
        return false;
    uint64_t greatest = heads->seqs[0];
    heads->seqs[0] = heads->seqs[--heads->unsorted];
    heads->seqs[heads->unsorted] = greatest;
    sift(heads->seqs, 0, heads->unsorted);
    return true;
}

/* Checks whether one head was removed during the search. Returns false when all are checked. */
static bool verify_one(struct jetstream_consumer *consumer)
{
    struct jetstream_heads *heads = &consumer->heads;
    struct jetstream_message message;
    if (!heads->has_removals || heads->verified == heads->count)
        return false;
    uint64_t seq = heads->seqs[heads->verified++];
    if (!(seq & JETSTREAM_HEAD_GONE) && !jetstream_index_get(consumer->index, seq, &message))
        jetstream_consumer_heads_remove(consumer, seq);
    return true;
}

static void shrink(struct jetstream_consumer *consumer)
{
    struct jetstream_heads *heads = &consumer->heads;
    size_t size = heads->count * sizeof(*heads->seqs);
    uint64_t *seqs = size == 0 ? NULL
                               : jetstream_memory_resize(consumer->budget, heads->seqs,
                                                         heads->capacity * sizeof(*seqs), size);
    if (!seqs)
        return;
    heads->seqs = seqs;
    heads->capacity = heads->count;
}

bool jetstream_consumer_heads_find_some(struct jetstream_consumer *consumer)
{
    struct jetstream_heads *heads = &consumer->heads;
    if (heads->stage == JETSTREAM_HEADS_COLLECT) {
        if (!collect(consumer))
            return false;
        heads->heaped = heads->count / 2;
        heads->unsorted = heads->count;
        heads->stage = JETSTREAM_HEADS_SORT;
    }
    for (size_t i = 0; heads->stage == JETSTREAM_HEADS_SORT; i++) {
        if (i == STEPS_AT_ONCE)
            return false;
        if (sort_one(heads))
            continue;
        heads->left = heads->count;
        heads->stage = JETSTREAM_HEADS_VERIFY;
    }
    for (size_t i = 0; heads->stage == JETSTREAM_HEADS_VERIFY; i++) {
        if (i == STEPS_AT_ONCE)
            return false;
        if (verify_one(consumer))
            continue;
        heads->stage = JETSTREAM_HEADS_FOUND;
        text_deinit(&heads->name);
        shrink(consumer);
        if (heads->is_start)
            jetstream_consumer_start_at_heads(consumer);
    }
    return true;
}

enum err jetstream_consumer_heads_find(struct jetstream_consumer *consumer, uint64_t until)
{
    struct jetstream_heads *heads = &consumer->heads;
    struct jetstream_index_state state;
    jetstream_index_state(consumer->index, &state);
    heads->until = until;
    if (state.subject_count > 0) {
        size_t size = state.subject_count * sizeof(*heads->seqs);
        heads->seqs = jetstream_memory_resize(consumer->budget, NULL, 0, size);
        if (!heads->seqs) {
            jetstream_consumer_heads_free(consumer);
            return ERR_NO_MEMORY;
        }
        heads->capacity = state.subject_count;
    }
    heads->stage = JETSTREAM_HEADS_COLLECT;
    (void)jetstream_consumer_heads_find_some(consumer);
    return ERR_OK;
}

void jetstream_consumer_heads_restart(struct jetstream_consumer *consumer)
{
    struct jetstream_heads *heads = &consumer->heads;
    if (heads->stage == JETSTREAM_HEADS_FOUND)
        return;
    heads->stage = JETSTREAM_HEADS_COLLECT;
    heads->filter = heads->count = heads->left = heads->verified = 0;
    text_clear(&heads->name);
}

void jetstream_consumer_heads_free(struct jetstream_consumer *consumer)
{
    struct jetstream_heads *heads = &consumer->heads;
    jetstream_memory_resize(consumer->budget, heads->seqs, heads->capacity * sizeof(*heads->seqs),
                            0);
    text_deinit(&heads->name);
    *heads = (struct jetstream_heads){.seqs = NULL};
}

/* --- the sorted list -------------------------------------------------------------------------- */

static bool are_in_order(const struct jetstream_heads *heads)
{
    return heads->stage == JETSTREAM_HEADS_FOUND || heads->stage == JETSTREAM_HEADS_VERIFY;
}

static uint64_t *entry_of(const struct jetstream_consumer *consumer, uint64_t seq)
{
    const struct jetstream_heads *heads = &consumer->heads;
    size_t low = heads->at, high = heads->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        uint64_t found = heads->seqs[middle] & ~JETSTREAM_HEAD_GONE;
        if (found == seq)
            return &heads->seqs[middle];
        if (found < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

void jetstream_consumer_heads_remove(struct jetstream_consumer *consumer, uint64_t seq)
{
    if (!are_in_order(&consumer->heads)) {
        consumer->heads.has_removals = true;
        return;
    }
    uint64_t *entry = entry_of(consumer, seq);
    if (!entry || (*entry & JETSTREAM_HEAD_GONE))
        return;
    *entry |= JETSTREAM_HEAD_GONE;
    consumer->heads.left--;
}

void jetstream_consumer_heads_put_back(struct jetstream_consumer *consumer, uint64_t seq)
{
    uint64_t *entry = entry_of(consumer, seq);
    if (!entry)
        return;
    *entry = seq;
    consumer->heads.left++;
}

void jetstream_consumer_heads_trim(struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_heads *heads = &consumer->heads;
    if (heads->stage != JETSTREAM_HEADS_FOUND) {
        heads->has_removals = true;
        heads->verified = 0;
        return;
    }
    for (; heads->at < heads->count; heads->at++) {
        if ((heads->seqs[heads->at] & ~JETSTREAM_HEAD_GONE) >= seq)
            break;
        heads->left -= !(heads->seqs[heads->at] & JETSTREAM_HEAD_GONE);
    }
}

bool jetstream_consumer_heads_has(const struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_message message;
    struct jetstream_subject subject;
    uint64_t until = consumer->heads.until;
    if (!are_in_order(&consumer->heads))
        return jetstream_index_get(consumer->index, seq, &message) &&
               jetstream_index_subject(consumer->index, message.subject, &subject) &&
               jetstream_filter_subject_up_to(consumer->index, &subject, until) == seq;
    const uint64_t *entry = entry_of(consumer, seq);
    return entry && !(*entry & JETSTREAM_HEAD_GONE);
}
