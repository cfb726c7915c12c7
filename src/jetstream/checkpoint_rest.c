// Stores a checkpoint's state besides the index: message ids, TTLs, schedules and removals.
// SPDX-License-Identifier: Apache-2.0
//
// The checkpoint's directory ends with the following, in little-endian order: struct rest; for each
// schedule seq u64, due i64 (ns), size u64 and subject; the offsets (i64) of removed messages that
// are not yet deleted from the log; the id of the last message; the source positions (bookmark.c)
// as text.
#include "jetstream/checkpoint_state.h"

#include "jetstream/bookmark.h"
#include "jetstream/limits.h"
#include "jetstream/schedules.h"

#define ID_SIZE_MAX       UINT16_MAX        /* a header block cannot be larger */
#define LIVES_FEW         ((size_t)1 << 20) /* obsolete bytes that do not justify a rewrite */
#define RESIDENT_SIZE_MAX ((size_t)1 << 20) /* bytes of a mapped run kept after copying */

struct rest {
    uint32_t removals_first; /* first removal record that the index does not reflect */
    uint32_t zero;
    int64_t applied; /* the max_msgs_per_subject that the index satisfies */
    uint64_t schedules;
    uint64_t holes;
    uint64_t id_size;
    uint64_t bookmarks_size;
};
_Static_assert(sizeof(struct rest) == 48, "layout of the file");
_Static_assert(sizeof(struct jetstream_life) == 24, "layout of the file");

struct id {
    uint64_t seq;
    int64_t time_ms;
    uint64_t size; /* the id follows */
};
struct schedule {
    uint64_t seq;
    int64_t due_ns;
    uint64_t size; /* the subject follows */
};

/* --- writing ---------------------------------------------------------------------------------- */

void jetstream_checkpoint_note(struct jetstream_stream *stream, uint64_t seq, int64_t until_ms,
                               unsigned special)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    const struct jetstream_life life = {seq, until_ms, special};
    if (checkpoint)
        text_add(&checkpoint->lives, slice_make(&life, sizeof(life)));
}

static void write_ids(struct jetstream_checkpoint *checkpoint, struct text *out)
{
    const struct jetstream_repeats *repeats = &checkpoint->stream->repeats;
    struct jetstream_repeat repeat;
    const void *at = jetstream_repeats_from(repeats, checkpoint->seq);
    while (jetstream_repeats_next(repeats, &at, &repeat)) {
        struct id id = {repeat.seq, repeat.time_ms, repeat.id.size};
        if (repeat.seq < checkpoint->seq || repeat.seq >= checkpoint->cut_seq)
            continue; /* saved before, or still in flight to the log */
        text_add(out, slice_make(&id, sizeof(id)));
        text_add(out, repeat.id);
        checkpoint->ledger.newest_ms = repeat.time_ms;
    }
}

static void write_all_lives(const struct jetstream_stream *stream, struct text *out)
{
    for (size_t i = 0; i < stream->ttl.count; i++) {
        const struct jetstream_ttl_entry *entry = &stream->ttl.entries[i];
        struct jetstream_life life = {entry->seq, entry->until_ms, 0};
        text_add(out, slice_make(&life, sizeof(life)));
    }
    size_t position = 0;
    void *special;
    while ((special = map_next(&stream->special, &position)) != NULL) {
        uint64_t value = (uintptr_t)special;
        struct jetstream_life life = {value >> 2, 0, value & 3};
        text_add(out, slice_make(&life, sizeof(life)));
    }
}

static void write_lives(struct jetstream_checkpoint *checkpoint, struct text *out)
{
    const struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    size_t size = checkpoint->lives.size;
    size_t live = (stream->ttl.count + stream->special.count) * sizeof(struct jetstream_life);
    for (size_t i = 0; i < ledger->run_count; i++)
        size += ledger->runs[i].kind == JETSTREAM_NOTES_LIVES ? ledger->runs[i].copy.size : 0;
    ledger->is_whole =
        checkpoint->has_lost_lives || checkpoint->lives.failed || size > live * 2 + LIVES_FEW;
    if (ledger->is_whole)
        write_all_lives(stream, out);
    else
        text_add(out, slice_make(checkpoint->lives.data, checkpoint->lives.size));
    text_deinit(&checkpoint->lives);
    checkpoint->has_lost_lives = false;
}

bool jetstream_checkpoint_write_rest(struct jetstream_checkpoint *checkpoint)
{
    const struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    struct text *out = &ledger->rest;
    struct slice last = stream->repeats.last;
    struct text bookmarks;
    text_deinit(&ledger->fresh[JETSTREAM_NOTES_IDS]); /* unwritten deltas are kept */
    text_deinit(&ledger->fresh[JETSTREAM_NOTES_LIVES]);
    ledger->ids_from_ms = core_wall_ms(checkpoint->js->core) -
                          stream->config->duplicate_window_ns / JETSTREAM_NS_PER_MS;
    write_ids(checkpoint, &ledger->fresh[JETSTREAM_NOTES_IDS]);
    write_lives(checkpoint, &ledger->fresh[JETSTREAM_NOTES_LIVES]);
    text_init(&bookmarks);
    if (stream->config->source_count > 0)
        jetstream_bookmark_write(stream, &bookmarks);
    struct rest rest = {
        .removals_first = checkpoint->cut_removals,
        .applied = stream->applied,
        .schedules = stream->schedules.by_subject.count,
        .holes = stream->sweep.count,
        .id_size = last.size,
        .bookmarks_size = bookmarks.size,
    };
    text_clear(out);
    text_add(out, slice_make(&rest, sizeof(rest)));
    struct jetstream_schedule_entry entry;
    for (size_t position = 0; jetstream_schedules_next(stream, &position, &entry);) {
        struct schedule schedule = {entry.seq, entry.due_ns, entry.subject_size};
        text_add(out, slice_make(&schedule, sizeof(schedule)));
        text_add(out, slice_make(entry.subject, entry.subject_size));
    }
    text_add(out,
             slice_make(stream->sweep.holes, stream->sweep.count * sizeof(*stream->sweep.holes)));
    text_add(out, last);
    text_add(out, slice_make(bookmarks.data, bookmarks.size));
    bool is_good = !out->failed && !bookmarks.failed &&
                   !ledger->fresh[JETSTREAM_NOTES_IDS].failed &&
                   !ledger->fresh[JETSTREAM_NOTES_LIVES].failed;
    text_deinit(&bookmarks);
    return is_good;
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool take(struct slice *from, void *out, size_t size)
{
    if (size > from->size)
        return false;
    memcpy(out, from->data, size);
    *from = slice_make(from->data + size, from->size - size);
    return true;
}

/* Returns a null slice if fewer than size bytes are left. */
static struct slice take_text(struct slice *from, uint64_t size)
{
    if (size > from->size)
        return SLICE_NULL;
    struct slice text = slice_make(from->data, (size_t)size);
    *from = slice_make(from->data + size, from->size - (size_t)size);
    return text;
}

static bool read_ids(struct jetstream_stream *stream, struct slice run)
{
    int64_t from_ms =
        core_wall_ms(stream->js->core) - stream->config->duplicate_window_ns / JETSTREAM_NS_PER_MS;
    const uint8_t *resident = run.data;
    struct id id;
    while (run.size > 0) {
        if ((size_t)(run.data - resident) > RESIDENT_SIZE_MAX) {
            os_map_forget(resident, (size_t)(run.data - resident));
            resident = run.data;
        }
        struct slice text = take(&run, &id, sizeof(id)) ? take_text(&run, id.size) : SLICE_NULL;
        if (!text.data || (id.time_ms >= from_ms &&
                           jetstream_repeats_add(&stream->repeats, text, id.seq, id.time_ms)))
            return false;
    }
    jetstream_repeats_saved(&stream->repeats);
    return true;
}

static bool read_lives(struct jetstream_stream *stream, struct slice run)
{
    struct jetstream_life life;
    struct jetstream_message message;
    while (run.size > 0) {
        if (!take(&run, &life, sizeof(life)))
            return false;
        if (!jetstream_index_get(stream->index, life.seq, &message))
            continue;
        enum err err = life.special ? jetstream_limits_set_special(
                                          stream, life.seq, (enum jetstream_special)life.special)
                                    : jetstream_limits_add_ttl(stream, life.seq, life.until_ms);
        if (err)
            return false;
    }
    return true;
}

static bool read_runs(struct jetstream_checkpoint *checkpoint, const uint8_t *mapped)
{
    const struct jetstream_ledger *ledger = &checkpoint->ledger;
    bool is_good = true;
    for (size_t i = 0; i < ledger->run_count && is_good; i++) {
        const struct jetstream_notes *run = &ledger->runs[i];
        uint64_t start = (uint64_t)run->copy.unit * JETSTREAM_SHELF_UNIT;
        if (start + run->copy.size > ledger->mapped_size)
            return false;
        struct slice bytes = slice_make(mapped + start, run->copy.size);
        if (run->kind == JETSTREAM_NOTES_IDS)
            is_good = read_ids(checkpoint->stream, bytes);
        else if (run->kind == JETSTREAM_NOTES_LIVES)
            is_good = read_lives(checkpoint->stream, bytes);
        os_map_forget(bytes.data, bytes.size);
    }
    text_deinit(&checkpoint->lives); /* they are already in the file */
    return is_good;
}

static bool read_schedules(struct jetstream_stream *stream, struct slice *from, uint64_t count)
{
    for (struct schedule schedule; count > 0; count--) {
        if (!take(from, &schedule, sizeof(schedule)))
            return false;
        struct slice subject = take_text(from, schedule.size);
        struct jetstream_schedule_entry entry = {schedule.seq, schedule.due_ns, subject.size,
                                                 subject.data};
        if (!subject.data || jetstream_schedules_add(stream, &entry))
            return false;
    }
    return true;
}

bool jetstream_checkpoint_read_rest(struct jetstream_checkpoint *checkpoint, const void *mapped)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct slice from = slice_make(checkpoint->ledger.rest.data, checkpoint->ledger.rest.size);
    struct rest rest;
    if (!take(&from, &rest, sizeof(rest)) || !read_runs(checkpoint, mapped) ||
        !read_schedules(stream, &from, rest.schedules) || rest.holes > from.size / sizeof(int64_t))
        return false;
    for (int64_t offset; rest.holes > 0; rest.holes--)
        if (take(&from, &offset, sizeof(offset)))
            jetstream_limits_tell(stream, (uint64_t)offset + 1);
    struct slice last = take_text(&from, rest.id_size);
    if (!last.data || jetstream_repeats_set_last(&stream->repeats, last) ||
        rest.bookmarks_size != from.size)
        return false;
    if (stream->config->source_count > 0)
        jetstream_bookmark_read(stream, from);
    checkpoint->removals_first = rest.removals_first;
    stream->applied = rest.applied;
    return true;
}
