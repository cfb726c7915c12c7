// Encodes and decodes the durable state of a consumer.
// SPDX-License-Identifier: Apache-2.0
//
// Byte 0 is the version, 1. All other fields are unsigned LEB128; differences are zigzag-coded:
//   next_seq            first sequence not yet delivered
//   delivered           consumer_seq, stream_seq
//   ack_floor           consumer_seq, stream_seq
//   pause_until         ms since the Unix epoch; 0: not paused
//   heads_until         deliver policy last_per_subject: up to this sequence, only the last
//                       message of each subject is delivered; 0: all messages are
//   count, runs         unacknowledged messages
//   count, runs         messages that have reached max_deliver
// A run is a range of sequences with the same delivery state, so a batch takes only a few bytes:
//   gap                 sequences between the previous run and this one
//   size                messages - 1
//   deliveries          count * 2, + 1 if the messages are queued for redelivery
// Runs of unacknowledged messages also have:
//   consumer_seq        difference from the end of the previous run; increases by 1 per message
//   sent                difference in ms from the previous run
//
// The changes since such a state have the version 2, and then:
//   from_seq            all messages from here on have changed
//   count, differences  the ascending sequences of the earlier messages that have changed
// A state follows, in which only the changed messages appear.
#include "jetstream/consumer/consumer_state.h"
#include "lib/base/units.h"
#include "lib/base/varint.h"

#define VERSION         1
#define VERSION_CHANGES 2
#define LOST_GAP        (UINT64_C(1) << 40) /* more deliveries than a consumer makes */

struct run {
    uint64_t seq; /* of the first message */
    uint64_t size;
    uint64_t consumer_seq; /* of the first message */
    int64_t sent_ms;
    uint32_t count;
    bool is_queued;
};

/* --- writing --- */

static void put(struct text *out, uint64_t value)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_u64_put(bytes, value)));
}

static void put_difference(struct text *out, int64_t value)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_i64_put(bytes, value)));
}

/* `before` is the previous run, or all zeros for the first. */
static void put_run(struct text *out, const struct run *before, const struct run *run,
                    bool is_unacked)
{
    put(out, run->seq - before->seq - before->size);
    put(out, run->size - 1);
    put(out, (uint64_t)run->count * 2 + run->is_queued);
    if (!is_unacked)
        return;
    put_difference(out, (int64_t)(run->consumer_seq - before->consumer_seq - before->size));
    put_difference(out, run->sent_ms - before->sent_ms);
}

/* Joins ascending messages into runs. */
struct runs {
    struct text *out; /* NULL: the messages are only counted */
    bool is_unacked;
    uint64_t count;
    struct run before;
    struct run run;
};

static bool is_continued(const struct run *run, const struct run *next)
{
    return next->seq == run->seq + run->size &&
           next->consumer_seq == run->consumer_seq + run->size && next->sent_ms == run->sent_ms &&
           next->count == run->count && next->is_queued == run->is_queued;
}

static void runs_end(const struct runs *runs)
{
    if (runs->run.size > 0 && runs->out)
        put_run(runs->out, &runs->before, &runs->run, runs->is_unacked);
}

static INLINE void runs_add(struct runs *runs, const struct jetstream_unacked_message *message)
{
    const struct run next = {.seq = message->seq,
                             .size = 1,
                             .consumer_seq = message->consumer_seq,
                             .sent_ms = message->sent_ns / NS_PER_MS_SIGNED,
                             .count = message->count,
                             .is_queued = message->ticket > 0};
    runs->count++;
    if (runs->run.size > 0 && is_continued(&runs->run, &next)) {
        runs->run.size++;
        return;
    }
    runs_end(runs);
    runs->before = runs->run;
    runs->run = next;
}

/* Its consumer sequence is not stored, and must not end a run. */
static void runs_add_exhausted(struct runs *runs, const struct jetstream_exhausted *exhausted)
{
    runs_add(runs, &(struct jetstream_unacked_message){.seq = exhausted->seq,
                                                       .consumer_seq = exhausted->seq,
                                                       .count = exhausted->count});
}

/* Returns the index of the first entry from seq on, in as many steps as there are such entries. */
static size_t index_from(const struct jetstream_unacked *unacked, uint64_t seq)
{
    size_t at = seq > 0 ? unacked->end : unacked->first;
    while (at > unacked->first && unacked->messages[at - 1].seq >= seq)
        at--;
    return at;
}

/* These two write the runs of the changed messages unless out is NULL, and return their number. */
static uint64_t put_unacked(const struct jetstream_unacked *unacked,
                            const struct jetstream_changes *changes, struct text *out)
{
    struct runs runs = {.out = out, .is_unacked = true};
    const struct jetstream_unacked_message *message;
    for (size_t i = 0; i < changes->count; i++)
        if ((message = jetstream_unacked_find(unacked, changes->seqs[i])))
            runs_add(&runs, message);
    for (size_t i = index_from(unacked, changes->from_seq); i < unacked->end; i++)
        if (unacked->messages[i].count > 0)
            runs_add(&runs, &unacked->messages[i]);
    runs_end(&runs);
    return runs.count;
}

static uint64_t put_exhausted(const struct jetstream_consumer *consumer,
                              const struct jetstream_changes *changes, struct text *out)
{
    struct runs runs = {.out = out};
    const struct jetstream_exhausted from = {.seq = changes->from_seq}, *exhausted;
    for (size_t i = 0; i < changes->count; i++)
        if ((exhausted = jetstream_consumer_exhausted_find(consumer, changes->seqs[i])))
            runs_add_exhausted(&runs, exhausted);
    for (const struct tree_node *node = tree_at_least(&consumer->exhausted, &from.node); node;
         node = tree_next(node))
        runs_add_exhausted(&runs, CONTAINER_OF(node, struct jetstream_exhausted, node));
    runs_end(&runs);
    return runs.count;
}

static const struct jetstream_changes EVERYTHING = {.from_seq = 0};

static void encode_unacked(const struct jetstream_unacked *unacked, struct text *out)
{
    put(out, unacked->count);
    CHECK(put_unacked(unacked, &EVERYTHING, out) == unacked->count);
}

/* Earlier releases ignore unknown members of the configuration, but refuse a longer state. */
void jetstream_consumer_encode_config(const struct jetstream_consumer *consumer, bool may_lag,
                                      struct text *out)
{
    struct jetstream_consumer_config config = *consumer->config;
    config.may_lag = may_lag || consumer->may_lag;
    config.delivered_ms = consumer->delivered.last_active_ns / NS_PER_MS_SIGNED;
    config.acked_ms = consumer->ack_floor.last_active_ns / NS_PER_MS_SIGNED;
    if (consumer->stream->retention != JETSTREAM_RETENTION_LIMITS)
        config.proven_seq = consumer->proven_seq;
    jetstream_consumer_config_write(&config, JETSTREAM_METADATA_OWN, out);
}

static void encode_positions(const struct jetstream_consumer *consumer, uint64_t skipped,
                             struct text *out)
{
    text_add(out, slice_make(&(uint8_t){VERSION}, 1));
    put(out, consumer->next_seq);
    put(out, consumer->delivered.consumer_seq + skipped);
    put(out, consumer->delivered.stream_seq);
    put(out, consumer->ack_floor.consumer_seq);
    put(out, consumer->ack_floor.stream_seq);
    put(out, (uint64_t)(MAX(consumer->pause_until_ns, 0) / NS_PER_MS_SIGNED));
    put(out, consumer->heads.until);
}

static void encode(const struct jetstream_consumer *consumer, uint64_t skipped, struct text *out)
{
    encode_positions(consumer, skipped, out);
    encode_unacked(&consumer->unacked, out);
    put(out, consumer->exhausted.count);
    (void)put_exhausted(consumer, &EVERYTHING, out);
}

void jetstream_consumer_untrack(struct jetstream_consumer *consumer)
{
    jetstream_changes_abandon(&consumer->unacked.changes);
}

bool jetstream_consumer_track(struct jetstream_consumer *consumer, size_t count_min)
{
    size_t count = consumer->unacked.count + consumer->exhausted.count;
    jetstream_consumer_untrack(consumer);
    if (count >= count_min)
        consumer->unacked.changes = (struct jetstream_changes){
            .from_seq = consumer->next_seq, .work_left = count, .budget = consumer->budget};
    return count >= count_min;
}

bool jetstream_consumer_encode_changes(struct jetstream_consumer *consumer, struct text *out)
{
    const struct jetstream_unacked *unacked = &consumer->unacked;
    struct jetstream_changes *changes = &consumer->unacked.changes;
    changes->from_seq = MIN(changes->from_seq, consumer->next_seq);
    if (changes->from_seq == 0)
        return false;
    jetstream_changes_sort(changes);
    uint64_t exhausted_count = put_exhausted(consumer, changes, NULL);
    size_t work =
        changes->count + exhausted_count + unacked->end - index_from(unacked, changes->from_seq);
    if (work > MIN(changes->work_left, unacked->count + consumer->exhausted.count))
        return false;
    changes->work_left -= work;
    put(out, VERSION_CHANGES);
    put(out, changes->from_seq);
    put(out, changes->count);
    for (size_t i = 0; i < changes->count; i++)
        put(out, changes->seqs[i] - (i > 0 ? changes->seqs[i - 1] : 0));
    encode_positions(consumer, 0, out);
    put(out, put_unacked(unacked, changes, NULL));
    (void)put_unacked(unacked, changes, out);
    put(out, exhausted_count);
    (void)put_exhausted(consumer, changes, out);
    return true;
}

void jetstream_consumer_encode(const struct jetstream_consumer *consumer, struct text *out)
{
    encode(consumer, 0, out);
}

/* A leader of an earlier release continues a lost pull consumer. Its client has to see a gap then,
 * for the reason given at jetstream_consumer_resume(). */
void jetstream_consumer_encode_lagging(const struct jetstream_consumer *consumer, struct text *out)
{
    encode(consumer, consumer->config->deliver_subject.size == 0 ? LOST_GAP : 0, out);
}

bool jetstream_consumer_is_lost(const struct jetstream_consumer *consumer)
{
    return consumer->may_lag && consumer->config->deliver_subject.size == 0;
}

void jetstream_consumer_encode_imported(const struct jetstream_consumer_imported *imported,
                                        struct text *out)
{
    static const int64_t waits[] = {0};
    struct jetstream_unacked unacked;
    text_add(out, slice_make(&(uint8_t){VERSION}, 1));
    put(out, imported->delivered.stream_seq + 1);
    put(out, imported->delivered.consumer_seq);
    put(out, imported->delivered.stream_seq);
    put(out, imported->ack_floor.consumer_seq);
    put(out, imported->ack_floor.stream_seq);
    put(out, 0);
    put(out, 0);
    jetstream_unacked_init(&unacked, NULL, waits, COUNT_OF(waits));
    for (size_t i = 0; i < imported->count; i++)
        if (jetstream_unacked_restore(&unacked, &imported->unacked[i], false) != ERR_OK)
            out->failed = true;
    encode_unacked(&unacked, out);
    jetstream_unacked_deinit(&unacked);
    put(out, 0);
}

uint64_t jetstream_consumer_version(const struct jetstream_consumer *consumer)
{
    return consumer->version;
}

/* --- reading --- */

struct input {
    struct slice rest;
    bool is_bad;
};

static uint64_t get(struct input *input)
{
    uint64_t value = 0;
    size_t size = varint_u64_get(input->rest.data, input->rest.size, &value);
    input->is_bad = input->is_bad || size == 0;
    input->rest = slice_make(input->rest.data + size, input->rest.size - size);
    return input->is_bad ? 0 : value;
}

static int64_t get_difference(struct input *input)
{
    int64_t value = 0;
    size_t size = varint_i64_get(input->rest.data, input->rest.size, &value);
    input->is_bad = input->is_bad || size == 0;
    input->rest = slice_make(input->rest.data + size, input->rest.size - size);
    return input->is_bad ? 0 : value;
}

/* Decodes the next run into *run. Its messages must be below seq_end. */
static void get_run(struct input *input, struct run *run, uint64_t seq_end, bool is_unacked)
{
    uint64_t gap = get(input), more = get(input), count = get(input);
    uint64_t seq = run->seq + run->size;
    if (seq > seq_end || gap >= seq_end - seq || more >= seq_end - seq - gap || seq + gap == 0 ||
        count < 2 || count / 2 > UINT32_MAX) {
        input->is_bad = true;
        return;
    }
    if (is_unacked) {
        run->consumer_seq += run->size + (uint64_t)get_difference(input);
        if (__builtin_add_overflow(run->sent_ms, get_difference(input), &run->sent_ms) ||
            run->sent_ms > INT64_MAX / NS_PER_MS_SIGNED ||
            run->sent_ms < INT64_MIN / NS_PER_MS_SIGNED)
            input->is_bad = true;
    }
    run->seq = seq + gap;
    run->size = more + 1;
    run->count = (uint32_t)(count / 2);
    run->is_queued = count % 2;
}

/* First deliveries in the order of their times need no timers, as before the load. It must not take
 * more memory than the state had before. */
static enum err restore_unacked(struct jetstream_consumer *consumer,
                                const struct jetstream_unacked_message *message, bool is_queued,
                                int64_t *last_ns)
{
    if (is_queued || message->count > 1 || message->sent_ns < *last_ns ||
        message->sent_ns > consumer->active_ns)
        return jetstream_unacked_restore(&consumer->unacked, message, is_queued);
    if (!jetstream_unacked_reserve_new(&consumer->unacked, 1))
        return ERR_NO_MEMORY;
    jetstream_unacked_add(&consumer->unacked, message->seq, message->consumer_seq,
                          message->sent_ns);
    *last_ns = message->sent_ns;
    return ERR_OK;
}

/* The list of changed sequences. */
struct changed {
    struct input input;
    uint64_t left;
    uint64_t seq; /* the sequence that was read last */
};

/* The sequences of successive calls must ascend. */
static bool is_changed(struct changed *changed, uint64_t seq)
{
    for (; changed->seq < seq && changed->left > 0 && !changed->input.is_bad; changed->left--)
        changed->seq += get(&changed->input);
    return changed->seq == seq;
}

/* An encoded state, whose messages are read one by one. All zeros is a state without messages. */
struct cursor {
    struct input input;
    uint64_t next_seq; /* these two are the state's own, and limit its runs */
    uint64_t consumer_seq;
    uint64_t end_seq; /* the messages from here on are skipped, and so are the changed ones */
    struct changed changed;
    bool is_unacked;
    uint64_t left; /* messages of the list after the current run */
    struct run run;
    uint64_t seq; /* of the current message; UINT64_MAX at the end of the list */
};

/* Moves to the first message from seq on. */
static void cursor_seek(struct cursor *at, uint64_t seq)
{
    const struct run *run = &at->run;
    while (!at->input.is_bad) {
        for (at->seq = MAX(seq, run->seq); at->seq < MIN(run->seq + run->size, at->end_seq);
             at->seq++)
            if (!is_changed(&at->changed, at->seq))
                return;
        if (at->left == 0)
            break;
        get_run(&at->input, &at->run, at->next_seq, at->is_unacked);
        at->input.is_bad |=
            run->size > at->left ||
            (at->is_unacked && (run->consumer_seq == 0 || run->consumer_seq > at->consumer_seq ||
                                run->size > at->consumer_seq - run->consumer_seq + 1));
        at->left -= run->size;
    }
    at->seq = UINT64_MAX;
}

/* Begins the next list, and returns the number of its messages. */
static uint64_t cursor_begin(struct cursor *at, bool is_unacked)
{
    at->is_unacked = is_unacked;
    at->run = (struct run){.seq = 0};
    at->left = at->next_seq > 0 ? get(&at->input) : 0;
    return at->left;
}

/* Counts the messages that the cursor has yet to return. */
static uint64_t cursor_count(struct cursor at, uint64_t count_max)
{
    uint64_t count = 0;
    for (; at.seq != UINT64_MAX && count < count_max; count++)
        cursor_seek(&at, at.seq + 1);
    return count;
}

/* Merges one list of both states. Skips messages that are no longer in the stream. */
static enum err restore_runs(struct jetstream_consumer *consumer, struct cursor *older,
                             struct cursor *newer, bool is_unacked)
{
    struct jetstream_index_state state;
    jetstream_index_state(consumer->index, &state);
    int64_t last_ns = INT64_MIN;
    uint64_t count = cursor_begin(newer, is_unacked);
    (void)cursor_begin(older, is_unacked);
    cursor_seek(older, state.first_seq);
    cursor_seek(newer, state.first_seq);
    count = MIN(count, state.messages);
    if (is_unacked && !jetstream_unacked_reserve_new(
                          &consumer->unacked, count + cursor_count(*older, state.messages - count)))
        return ERR_NO_MEMORY;
    while (older->seq != newer->seq) {
        struct cursor *at = older->seq < newer->seq ? older : newer;
        const struct jetstream_unacked_message message = {
            .seq = at->seq,
            .consumer_seq = at->run.consumer_seq + at->seq - at->run.seq,
            .sent_ns = at->run.sent_ms * NS_PER_MS_SIGNED,
            .count = at->run.count};
        enum err err = ERR_OK;
        if (is_unacked ? message.consumer_seq > consumer->delivered.consumer_seq
                       : jetstream_unacked_find(&consumer->unacked, message.seq) != NULL)
            err = ERR_CORRUPT;
        else if (is_unacked)
            err = restore_unacked(consumer, &message, at->run.is_queued, &last_ns);
        else if (!jetstream_consumer_exhausted_add(consumer, message.seq, message.count))
            err = ERR_NO_MEMORY;
        if (err)
            return err;
        cursor_seek(at, at->seq + 1);
    }
    bool is_in_both = older->seq != UINT64_MAX;
    return is_in_both || older->input.is_bad || newer->input.is_bad ? ERR_CORRUPT : ERR_OK;
}

/* Loads the positions of a state, and returns the cursor of its messages. */
static enum err restore_positions(struct jetstream_consumer *consumer, struct slice state,
                                  struct cursor *out, uint64_t *out_heads_until)
{
    if (state.size == 0 || state.data[0] != VERSION)
        return ERR_CORRUPT;
    struct input input = {.rest = slice_make(state.data + 1, state.size - 1)};
    consumer->next_seq = get(&input);
    consumer->delivered = (struct jetstream_position){.consumer_seq = get(&input)};
    consumer->delivered.stream_seq = get(&input);
    consumer->ack_floor = (struct jetstream_position){.consumer_seq = get(&input)};
    consumer->ack_floor.stream_seq = get(&input);
    uint64_t pause_ms = get(&input), heads_until = get(&input);
    if (input.is_bad || consumer->next_seq == 0 || consumer->next_seq >= JETSTREAM_HEAD_GONE ||
        heads_until >= JETSTREAM_HEAD_GONE ||
        consumer->delivered.stream_seq >= consumer->next_seq ||
        consumer->ack_floor.stream_seq > consumer->delivered.stream_seq ||
        consumer->ack_floor.consumer_seq > consumer->delivered.consumer_seq ||
        pause_ms > (uint64_t)(INT64_MAX / NS_PER_MS_SIGNED))
        return ERR_CORRUPT;
    consumer->pause_until_ns = (int64_t)pause_ms * NS_PER_MS_SIGNED;
    *out = (struct cursor){.input = input,
                           .next_seq = consumer->next_seq,
                           .consumer_seq = consumer->delivered.consumer_seq,
                           .end_seq = consumer->next_seq};
    *out_heads_until = heads_until;
    return ERR_OK;
}

/* Makes the cursor skip the changed messages. Returns the state that has them, or null. */
static struct slice get_changes(struct slice changes, struct cursor *older)
{
    struct input input = {.rest = changes};
    uint64_t version = get(&input);
    older->end_seq = get(&input);
    older->changed.left = get(&input);
    older->changed.input = input;
    for (uint64_t i = 0; i < older->changed.left && !input.is_bad; i++)
        (void)get(&input);
    return version == VERSION_CHANGES && !input.is_bad ? input.rest : SLICE_NULL;
}

static enum err restore(struct jetstream_consumer *consumer, struct slice state,
                        struct slice changes)
{
    struct cursor older = {.next_seq = 0}, newer = {.next_seq = 0};
    uint64_t heads_until = 0;
    enum err err = restore_positions(consumer, state, changes.data ? &older : &newer, &heads_until);
    if (!err && changes.data)
        err = restore_positions(consumer, get_changes(changes, &older), &newer, &heads_until);
    if (err || older.end_seq > newer.next_seq)
        return ERR_CORRUPT;
    const struct changed changed = older.changed;
    err = restore_runs(consumer, &older, &newer, true);
    older.changed = changed;
    if (!err)
        err = restore_runs(consumer, &older, &newer, false);
    if (!err && older.input.rest.size + newer.input.rest.size > 0)
        err = ERR_CORRUPT;
    if (!err && heads_until > 0)
        err = jetstream_consumer_heads_find(consumer, heads_until);
    return err;
}

static int64_t active_ns_of(int64_t stored_ms)
{
    return stored_ms > 0 && stored_ms <= INT64_MAX / NS_PER_MS_SIGNED ? stored_ms * NS_PER_MS_SIGNED
                                                                      : 0;
}

enum err jetstream_consumer_restore(struct jetstream_consumer *consumer, struct slice state,
                                    int64_t now_ns)
{
    return jetstream_consumer_restore_changed(consumer, state, SLICE_NULL, now_ns);
}

enum err jetstream_consumer_restore_changed(struct jetstream_consumer *consumer, struct slice state,
                                            struct slice changes, int64_t now_ns)
{
    jetstream_consumer_ack_clear(consumer);
    jetstream_consumer_heads_free(consumer);
    consumer->active_ns = now_ns;
    consumer->unacked.is_loading = true;
    enum err err = restore(consumer, state, changes);
    consumer->unacked.is_loading = false;
    consumer->delivered.last_active_ns = active_ns_of(consumer->config->delivered_ms);
    consumer->ack_floor.last_active_ns = active_ns_of(consumer->config->acked_ms);
    /* A backup or the record of an earlier release does not record what was skipped. */
    uint64_t proven_seq = consumer->config->proven_seq;
    consumer->proven_seq = proven_seq > 0 ? proven_seq : jetstream_consumer_next_seq(consumer);
    consumer->config->proven_seq = 0;
    consumer->may_lag = consumer->config->may_lag;
    consumer->config->may_lag = false;
    consumer->has_pause_advisory = false;
    return err;
}
