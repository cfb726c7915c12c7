// Stores a checkpoint's state besides the index: message ids, TTLs, schedules and removals.
// SPDX-License-Identifier: Apache-2.0
//
// The checkpoint's directory ends with the following, in little-endian order: struct rest; for each
// schedule seq u64, due i64 (ns), size u64 and subject; the offsets (i64) of removed messages that
// are not yet deleted from the log; the id of the last message; the source positions
// (source_position.c) as text.
#include "jetstream/checkpoint/checkpoint_state.h"

#include "jetstream/retention/limits.h"
#include "jetstream/source/source_position.h"
#include "jetstream/stream/schedules.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define ID_SIZE_MAX UINT16_MAX /* a header block cannot be larger */
/* obsolete TTL notes of this size do not justify a rewrite */
#define TTLS_FEW SHRINKABLE("jetstream/checkpoint: obsolete TTLs", (size_t)1 << 20, 1)
/* while ids are copied, mapped memory is released in steps of this many bytes */
#define RESIDENT_SIZE_MAX ((size_t)1 << 20)

struct rest {
    uint32_t removals_first; /* first removal record that the index does not reflect */
    uint32_t zero;
    int64_t applied; /* the max_msgs_per_subject that the index satisfies */
    uint64_t schedules;
    uint64_t holes;
    uint64_t id_size;
    uint64_t positions_size;
};
_Static_assert(sizeof(struct rest) == 48, "layout of the file");
_Static_assert(sizeof(struct jetstream_ttl_note) == 24, "layout of the file");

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

static void write_ids(struct jetstream_checkpoint *checkpoint, struct text *out)
{
    const struct jetstream_dedup *dedup = &checkpoint->stream->dedup;
    struct jetstream_dedup_entry repeat;
    struct jetstream_dedup_iter at = jetstream_dedup_from(dedup, checkpoint->seq);
    while (jetstream_dedup_next(dedup, &at, &repeat)) {
        struct id id = {repeat.seq, repeat.time_ms, repeat.id.size};
        if (repeat.seq < checkpoint->seq || repeat.seq >= checkpoint->cut_seq)
            continue; /* saved before, or still in flight to the log */
        text_add(out, slice_make(&id, sizeof(id)));
        text_add(out, repeat.id);
        checkpoint->file.newest_ms = repeat.time_ms;
    }
}

/* Takes an image of the new timers, or of all if most notes in the file are obsolete. Returns false
 * if out of memory. */
static bool collect_ttls(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_ttl *ttl = &checkpoint->stream->limits->ttl;
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    size_t live = (ttl->count + ttl->special_count) * sizeof(struct jetstream_ttl_note);
    CHECK(file->ttls.count == 0); /* the last image has been written or given up */
    file->is_whole = checkpoint->must_write_all_ttls ||
                     jetstream_checkpoint_file_ttls_size(file) > live * 2 + TTLS_FEW;
    checkpoint->must_write_all_ttls = false;
    return jetstream_ttl_image_init(&file->ttls, ttl, file->is_whole ? 0 : ttl->unsaved_seq);
}

bool jetstream_checkpoint_write_extra(struct jetstream_checkpoint *checkpoint)
{
    const struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    struct text *out = &file->rest;
    struct slice last = stream->dedup.last;
    struct text positions;
    /* Only ids and TTLs are collected again; deltas that are not written yet are kept. */
    text_deinit(&file->fresh[JETSTREAM_NOTES_IDS]);
    file->ids_from_ms =
        core_wall_ms(checkpoint->js->core) - stream->config->duplicate_window_ns / NS_PER_MS_SIGNED;
    if (!stream->store->has_ids)
        write_ids(checkpoint, &file->fresh[JETSTREAM_NOTES_IDS]);
    text_init(&positions);
    if (!stream->store->has_ids && stream->config->source_count > 0)
        jetstream_source_position_write(stream, &positions);
    struct rest rest = {
        .removals_first = checkpoint->cut_removals,
        .applied = stream->limits->applied,
        .schedules = stream->schedules.by_subject.count,
        .holes = stream->limits->deletes.count,
        .id_size = last.size,
        .positions_size = positions.size,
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
             slice_make(stream->limits->deletes.holes,
                        stream->limits->deletes.count * sizeof(*stream->limits->deletes.holes)));
    text_add(out, last);
    text_add(out, slice_make(positions.data, positions.size));
    bool is_good = !out->failed && !positions.failed && !file->fresh[JETSTREAM_NOTES_IDS].failed &&
                   collect_ttls(checkpoint);
    text_deinit(&positions);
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
        core_wall_ms(stream->js->core) - stream->config->duplicate_window_ns / NS_PER_MS_SIGNED;
    const uint8_t *resident = run.data;
    struct id id;
    while (run.size > 0) {
        if ((size_t)(run.data - resident) > RESIDENT_SIZE_MAX) {
            os_map_forget(resident, (size_t)(run.data - resident));
            resident = run.data;
        }
        struct slice text = take(&run, &id, sizeof(id)) ? take_text(&run, id.size) : SLICE_NULL;
        if (!text.data || (id.time_ms >= from_ms &&
                           jetstream_dedup_add(&stream->dedup, text, id.seq, id.time_ms)))
            return false;
    }
    jetstream_dedup_saved(&stream->dedup);
    return true;
}

static bool read_runs(struct jetstream_checkpoint *checkpoint, const uint8_t *mapped)
{
    const struct jetstream_checkpoint_file *file = &checkpoint->file;
    bool is_good = true;
    for (size_t i = 0; i < file->run_count && is_good; i++) {
        const struct jetstream_notes *run = &file->runs[i];
        uint64_t start = (uint64_t)run->extent.unit * JETSTREAM_SHADOW_FILE_UNIT;
        if (start + run->extent.size > file->mapped_size)
            return false;
        struct slice bytes = slice_make(mapped + start, run->extent.size);
        if (run->kind == JETSTREAM_NOTES_IDS)
            is_good = read_ids(checkpoint->stream, bytes);
        os_map_forget(bytes.data, bytes.size);
    }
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

bool jetstream_checkpoint_read_extra(struct jetstream_checkpoint *checkpoint, const void *mapped)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct slice from = slice_make(checkpoint->file.rest.data, checkpoint->file.rest.size);
    struct rest rest;
    if (!take(&from, &rest, sizeof(rest)) || !read_runs(checkpoint, mapped) ||
        !read_schedules(stream, &from, rest.schedules) || rest.holes > from.size / sizeof(int64_t))
        return false;
    for (int64_t offset; rest.holes > 0; rest.holes--)
        if (take(&from, &offset, sizeof(offset)))
            jetstream_limits_queue_delete(stream, (uint64_t)offset + 1);
    struct slice last = take_text(&from, rest.id_size);
    if (!last.data || jetstream_dedup_set_last(&stream->dedup, last) ||
        rest.positions_size != from.size)
        return false;
    if (stream->config->source_count > 0)
        jetstream_source_position_read(stream, from);
    checkpoint->removals_first = rest.removals_first;
    stream->limits->applied = rest.applied;
    jetstream_limits_count_overhead(stream);
    return true;
}
