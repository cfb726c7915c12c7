// Recognizes the messages that a stream has copied before the filters of a source were edited.
// SPDX-License-Identifier: Apache-2.0
//
// A position belongs to a key, which includes the filters, so an edited source begins again. It
// thereby finds the old messages that only its new filters select. The position of the source that
// it has replaced stays, and tells which of the others the stream already had.
//
// A source that was given a start has a second position, under START_PREFIX and its key, with the
// last sequence that it has left out.
#include "jetstream/source/source_replaced.h"

#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"

#define START_PREFIX "*start " /* no key begins with it */

/* The parts of jetstream_source_config_key(). */
struct selection {
    struct slice origin;
    struct slice filters; /* separated by form feeds, as are their targets */
    struct slice targets;
};

static struct slice key_of(const struct jetstream_source_position *position)
{
    return slice_make(position->key, position->key_size);
}

static struct selection selection_of(const struct jetstream_source_position *position)
{
    struct selection selection = {.targets = key_of(position)};
    selection.origin = jetstream_source_position_word(&selection.targets, ' ');
    selection.filters = jetstream_source_position_word(&selection.targets, ' ');
    return selection;
}

static bool is_same_origin(const struct jetstream_source_position *a,
                           const struct jetstream_source_position *b)
{
    return memcmp(a->identity, b->identity, sizeof(a->identity)) == 0;
}

static bool is_replaced(const struct jetstream_source *source,
                        const struct jetstream_source_position *position)
{
    if (!is_same_origin(position, source->position) ||
        !slice_equal(selection_of(position).origin, selection_of(source->position).origin))
        return false;
    list_for_each (node, &source->stream->sources->own)
        if (slice_equal(text_slice(&LIST_ENTRY(node, struct jetstream_source, node)->key),
                        key_of(position)))
            return false;
    return true;
}

static enum err start_note(struct jetstream_source *source, uint64_t first_seq)
{
    struct text key = {0};
    text_add_text(&key, START_PREFIX);
    text_add(&key, text_slice(&source->key));
    struct jetstream_source_position *start =
        key.failed ? NULL : jetstream_source_position_get(source->stream, text_slice(&key));
    text_deinit(&key);
    if (!start)
        return ERR_NO_MEMORY;
    if (start->seq > 0 && is_same_origin(start, source->position))
        return ERR_OK;
    start->seq = start->kept_seq = MIN(first_seq - 1, source->position->seq);
    memcpy(start->identity, source->position->identity, sizeof(start->identity));
    source->stream->sources->positions_version++;
    jetstream_source_position_save(source->stream);
    return ERR_OK;
}

enum err jetstream_source_replaced_begin(struct jetstream_source *source, uint64_t first_seq)
{
    source->replaced_seq = 0;
    list_for_each (node, &source->stream->sources->positions) {
        const struct jetstream_source_position *position = jetstream_source_position_at(node);
        if (is_replaced(source, position))
            source->replaced_seq = MAX(source->replaced_seq, position->seq);
    }
    bool has_start = source->config->start_seq > 0 || source->config->has_start;
    return has_start && first_seq > 1 ? start_note(source, first_seq) : ERR_OK;
}

/* A later time than the newest that was seen means that the origin uses the sequence again. */
static bool has_passed(const struct jetstream_stream *stream,
                       const struct jetstream_source_position *position, uint64_t seq,
                       int64_t time_ms)
{
    size_t size = strlen(START_PREFIX);
    if (seq > position->seq || (position->seen.seq > 0 && time_ms > position->seen.time_ms))
        return false;
    list_for_each (node, &stream->sources->positions) {
        const struct jetstream_source_position *start = jetstream_source_position_at(node);
        if (slice_has_prefix_text(key_of(start), START_PREFIX) &&
            slice_equal(slice_make(start->key + size, start->key_size - size), key_of(position)))
            return seq > start->seq || !is_same_origin(start, position);
    }
    return true;
}

/* Appends the subject that the source gives the message, or nothing if it does not select it. */
static void add_target(const struct jetstream_source_position *position, struct slice subject,
                       struct text *out)
{
    struct selection selection = selection_of(position);
    struct slice filter, target;
    struct subject_transform transform;
    struct arena arena;
    do {
        if (selection.filters.size == 0)
            return;
        filter = jetstream_source_position_word(&selection.filters, '\f');
        target = jetstream_source_position_word(&selection.targets, '\f');
    } while (!subject_matches(subject, filter));
    arena_init(&arena, 0);
    if (slice_equal_text(target, ">"))
        text_add(out, subject);
    else if (!subject_transform_make(&arena, filter, target, &transform))
        subject_transform_apply(&transform, subject, 0, out);
    arena_deinit(&arena);
}

enum err jetstream_source_replaced_check(const struct jetstream_source *source, uint64_t seq,
                                         const struct jetstream_read_result *found)
{
    struct text now = {0}, before = {0};
    enum err err = ERR_OK;
    if (seq > source->replaced_seq)
        return ERR_OK;
    add_target(source->position, found->parts.subject, &now);
    list_for_each (node, &source->stream->sources->positions) {
        const struct jetstream_source_position *position = jetstream_source_position_at(node);
        if (err || !is_replaced(source, position) ||
            !has_passed(source->stream, position, seq, found->time_ms))
            continue;
        text_clear(&before);
        add_target(position, found->parts.subject, &before);
        if (now.failed || before.failed)
            err = ERR_NO_MEMORY;
        else if (before.size > 0 && slice_equal(text_slice(&before), text_slice(&now)))
            err = ERR_EXISTS;
    }
    text_deinit(&now);
    text_deinit(&before);
    return err;
}
