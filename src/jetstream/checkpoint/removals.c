// Stores removals as records in __jetstream, next to the records of the stream's consumers.
// SPDX-License-Identifier: Apache-2.0
//
// Record n of a stream is named "*removed n". Its state lists the offsets, each as a zigzag varint
// of the difference from the previous one. A failed write leaves a gap in the numbers. The records
// also stay in memory, because a stream loads its checkpoint again after a failed write.
//
// In place of a configuration, a record has the first sequence that its flush has left, in decimal.
// The record can be durable before the log's new start is, and its removals would then make room
// for older messages that a limit had displaced. Up to release 0.6, that field was "{}".
#include "jetstream/checkpoint/removals.h"

#include <stdio.h>
#include <stdlib.h>

#include "jetstream/checkpoint/checkpoint_state.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/state_store.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "lib/base/varint.h"

#define NAME    "*removed "
#define AT_ONCE SHRINKABLE("jetstream/checkpoint: removals in a record", (size_t)500000, 2)
/* records that make a checkpoint due */
#define RECORDS_DUE SHRINKABLE("jetstream/checkpoint: records of removals", 1024U, 2)
#define SPAN_MAX    (1u << 20) /* after a gap, a later number belongs to another checkpoint */

/* The removals of one record. */
struct part {
    struct recording *recording;
    size_t start; /* index of its first offset */
    uint32_t number;
};

struct recording {
    struct jetstream_stream *stream; /* the caller keeps it alive */
    size_t count;
    uint64_t first_seq;
    uint32_t number_end;
    size_t left;
    const struct part *failed; /* the first part with an error, or NULL */
    enum err err;              /* that error */
    jetstream_removals_done_fn done;
    void *arg;
    struct part parts[];
};

struct name {
    char text[32];
};

static struct slice name_of(uint32_t number, struct name *out)
{
    (void)snprintf(out->text, sizeof(out->text), NAME "%u", (unsigned)number);
    return slice_text(out->text);
}

/* Returns false if the name is not that of a removal record. */
static bool number_of(struct slice name, uint32_t *out)
{
    size_t head = strlen(NAME);
    uint64_t number;
    if (name.size <= head || memcmp(name.data, NAME, head) != 0 ||
        !text_parse_u64(slice_make(name.data + head, name.size - head), &number))
        return false;
    *out = (uint32_t)number;
    return true;
}

/* The records before a failed one stay in effect. Otherwise a flush whose records exceed the append
 * queue or the free memory would be repeated forever. */
static void recording_release(struct recording *recording)
{
    const struct part *failed = recording->failed;
    struct name name;
    if (--recording->left > 0)
        return;
    /* The next flush records the other removals again. */
    if (failed)
        for (uint32_t number = failed->number; number != recording->number_end; number++)
            jetstream_state_store_drop_one(recording->stream, name_of(number, &name));
    recording->done(recording->arg, failed ? failed->start : recording->count, recording->err);
    free(recording);
}

static void record_done(void *arg, enum err err)
{
    const struct part *part = arg;
    struct recording *recording = part->recording;
    if (err && (!recording->failed || part < recording->failed)) {
        recording->failed = part;
        recording->err = err;
    }
    recording_release(recording);
}

/* Writes the next record. Offsets that the checkpoint does not cover are omitted. */
static void write_record(struct jetstream_stream *stream, const int64_t *offsets, size_t count,
                         struct part *part)
{
    struct recording *recording = part->recording;
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    uint64_t end = MAX(checkpoint->seq, checkpoint->is_busy ? checkpoint->cut_seq : 0);
    struct text state;
    int64_t last = 0;
    text_init(&state);
    for (size_t i = 0; i < count; i++) {
        uint8_t bytes[VARINT_U64_SIZE_MAX];
        if ((uint64_t)offsets[i] + 1 >= end)
            continue;
        text_add(&state, slice_make(bytes, varint_i64_put(bytes, offsets[i] - last)));
        last = offsets[i];
    }
    struct name name, config;
    (void)snprintf(config.text, sizeof(config.text), "%llu",
                   (unsigned long long)recording->first_seq);
    struct jetstream_state_record record = {.name = name_of(checkpoint->removals_next, &name),
                                            .config = slice_text(config.text),
                                            .state = slice_make(state.data, state.size),
                                            .is_for_opening = true};
    recording->left++;
    if (state.failed) {
        record_done(part, ERR_NO_MEMORY);
    } else if (state.size == 0) {
        record_done(part, ERR_OK);
    } else {
        checkpoint->removals_next++;
        if (FAULT_POINT("jetstream: a record of removals is refused"))
            record_done(part, ERR_NO_MEMORY);
        else
            jetstream_state_store_put(stream, &record, record_done, part);
    }
    text_deinit(&state);
}

void jetstream_removals_record(const struct jetstream_flush *flush, jetstream_removals_done_fn done,
                               void *arg)
{
    struct jetstream_stream *stream = flush->stream;
    const int64_t *offsets = flush->offsets;
    size_t count = flush->count;
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (count == 0 || !checkpoint || (checkpoint->seq == 0 && !checkpoint->is_busy)) {
        done(arg, count, ERR_OK);
        return;
    }
    size_t part_count = (count + AT_ONCE - 1) / AT_ONCE;
    struct recording *recording = malloc(sizeof(*recording) + part_count * sizeof(struct part));
    if (!recording) {
        done(arg, 0, ERR_NO_MEMORY);
        return;
    }
    *recording = (struct recording){.stream = stream,
                                    .count = count,
                                    .first_seq = flush->first_seq,
                                    .left = 1,
                                    .done = done,
                                    .arg = arg};
    for (size_t i = 0; i < part_count && !recording->failed; i++) {
        struct part *part = &recording->parts[i];
        *part = (struct part){recording, i * AT_ONCE, checkpoint->removals_next};
        write_record(stream, offsets + part->start, MIN(count - part->start, AT_ONCE), part);
    }
    recording->number_end = checkpoint->removals_next;
    recording_release(recording);
}

bool jetstream_removals_are_many(const struct jetstream_stream *stream)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    return checkpoint && !checkpoint->is_busy &&
           (checkpoint->removals_next - checkpoint->removals_first >= RECORDS_DUE ||
            jetstream_checkpoint_frees_memory(stream));
}

/* Returns how many numbers the checkpoint's records take, including the gaps between them. */
static uint32_t span_of(const struct jetstream_stream *stream)
{
    const struct jetstream_state_entry *entry;
    uint32_t first = stream->checkpoint->removals_first, span = 0, number;
    for (size_t at = 0; (entry = jetstream_state_store_next(stream, &at));)
        if (number_of(entry->name, &number) && number - first < SPAN_MAX)
            span = MAX(span, number - first + 1);
    return span;
}

static void start_apply(struct jetstream_stream *stream, struct slice name)
{
    const struct jetstream_state_entry *entry = jetstream_state_store_find(stream, name);
    struct jetstream_state_value value;
    uint64_t first_seq;
    if (entry && jetstream_state_store_decode(entry->value, &value) &&
        text_parse_u64(value.config, &first_seq) &&
        first_seq > (uint64_t)stream->hook_set.start + 1)
        (void)jetstream_limits_trim(stream, MIN(first_seq, stream->checkpoint->seq));
}

void jetstream_removals_apply(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    struct name name;
    uint32_t number = checkpoint->removals_first, span = span_of(stream);
    for (;; number++) {
        struct slice state = jetstream_state_store_get(stream, name_of(number, &name));
        if (!state.data && number - checkpoint->removals_first >= span)
            break;
        start_apply(stream, name_of(number, &name));
        int64_t offset = 0;
        while (state.size > 0) {
            int64_t distance;
            size_t size = varint_i64_get(state.data, state.size, &distance);
            if (size == 0)
                break;
            state = slice_make(state.data + size, state.size - size);
            offset += distance;
            /* The record was meant for a later checkpoint, which was not completed. The index gets
             * this message from the log if it is still there, so the log must then keep it. */
            if ((uint64_t)offset + 1 >= checkpoint->seq)
                continue;
            if (!jetstream_limits_remove(stream, (uint64_t)offset + 1))
                jetstream_limits_queue_delete(stream, (uint64_t)offset + 1);
        }
    }
    checkpoint->removals_next = number;
}

static void erased(void *arg, enum err err)
{
}

static void erase(struct jetstream_stream *stream, struct slice name)
{
    struct jetstream_state_record record = {.name = name};
    jetstream_state_store_put(stream, &record, erased, NULL);
}

bool jetstream_removals_keep_or_erase(struct jetstream_stream *stream, struct slice name)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    uint32_t number;
    if (!number_of(name, &number))
        return false;
    if (checkpoint && number - checkpoint->removals_first <
                          checkpoint->removals_next - checkpoint->removals_first)
        return true;
    if (checkpoint && !checkpoint->is_busy && checkpoint->file.may_return)
        return true;
    erase(stream, name);
    return false;
}

void jetstream_removals_erase_before(struct jetstream_stream *stream, uint32_t before)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    struct name buffer;
    for (; checkpoint->removals_first != before; checkpoint->removals_first++) {
        struct slice name = name_of(checkpoint->removals_first, &buffer);
        erase(stream, name);
        jetstream_state_store_drop_one(stream, name);
    }
}
