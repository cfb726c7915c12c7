// Restores a stream's index from its checkpoint at startup, and verifies it against the log.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/checkpoint/checkpoint_state.h"
#include "jetstream/checkpoint/removals.h"
#include "jetstream/index/index_delta.h"
#include "jetstream/index/lost.h"
#include "jetstream/retention/expiry.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/source/source.h"
#include "jetstream/source/source_position.h"
#include "jetstream/stream/damage.h"
#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/schedules.h"

int64_t jetstream_checkpoint_install(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    struct jetstream_index_state state;
    const void *mapped = file->mapped;
    if (!file->is_unmapped)
        file->mapped = NULL; /* now owned by the index */
    stream->index = checkpoint->index;
    checkpoint->index = NULL;
    jetstream_expiry_forget(stream);
    stream->limits->ttl = checkpoint->ttl;
    jetstream_ttl_init(&checkpoint->ttl, checkpoint->js->budget);
    jetstream_index_state(stream->index, &state);
    uint64_t seq = state.last_seq + 1;
    if (seq > (uint64_t)stream->hook_set.next + 1)
        return -1; /* the log has lost messages */
    if (checkpoint->is_ignored)
        return -1;
    if (jetstream_lost_last(stream->index) > 0)
        return -1; /* the damaged messages may have been restored */
    if (jetstream_damage_is_new(stream))
        return -1; /* removal records may be missing */
    if (!jetstream_checkpoint_read_extra(checkpoint, mapped))
        return -1;
    if (file->mapped)
        os_map_end(file->mapped, file->mapped_size);
    file->mapped = NULL;
    jetstream_index_delta_start(stream->index);
    file->is_chained = true;
    checkpoint->has_first_mapping = !file->is_encrypted;
    checkpoint->seq = seq;
    /* The trim below can move the index beyond the checkpoint. A replica whose log has restarted
     * inside a batch later gets that whole batch, and must not index its first messages. */
    stream->next_seq = MAX(seq, (uint64_t)stream->hook_set.start + 1);
    checkpoint->must_write_all_ttls = false;
    if ((uint64_t)stream->hook_set.start + 1 > state.first_seq)
        (void)jetstream_limits_trim(stream, (uint64_t)stream->hook_set.start + 1);
    jetstream_removals_apply(stream);
    if (stream->store->verifies_index)
        return (int64_t)seq - 1;
    checkpoint->verify_seq = jetstream_index_last(stream->index, UINT64_MAX);
    uint64_t first = checkpoint->verify_seq ? checkpoint->verify_seq : seq;
    if (stream->config->source_count > 0)
        first = MIN(first, stream->sources->positions_seq + 1);
    return MAX((int64_t)first - 1, stream->hook_set.start);
}

void jetstream_checkpoint_discard(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    log_info(core_logger(stream->js->core), "jetstream",
             "the checkpoint is unusable; reading the stream's whole log stream=%.*s",
             (int)stream->name.size, (const char *)stream->name.data);
    jetstream_prune_stop(stream);
    jetstream_index_free(stream->index);
    stream->index = NULL;
    jetstream_dedup_expire(&stream->dedup, INT64_MAX);
    jetstream_expiry_forget(stream);
    jetstream_schedules_forget_before(stream, UINT64_MAX);
    stream->limits->deletes.count = 0;
    stream->limits->applied = 0;
    jetstream_checkpoint_file_discard(&checkpoint->file);
    checkpoint->file.is_chained = checkpoint->has_first_mapping = false;
    checkpoint->seq = checkpoint->verify_seq = 0;
    checkpoint->must_write_all_ttls = true;
}

bool jetstream_checkpoint_finish_discard(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    /* No job begins before the removal has succeeded. */
    if (!checkpoint || checkpoint->is_busy || !checkpoint->file.may_return)
        return true;
    jetstream_checkpoint_file_remove(&checkpoint->file);
    if (checkpoint->file.may_return)
        log_warn(core_logger(checkpoint->js->core), "jetstream",
                 "cannot remove an outdated checkpoint, so deletions wait stream=%.*s file=%s",
                 (int)stream->name.size, (const char *)stream->name.data,
                 checkpoint->file.names[0].data);
    return !checkpoint->file.may_return;
}

/* The copy of an encrypted file can be freed only as a whole, so the index takes its pieces out of
 * it. If they would leave less than a quarter of the budget, it keeps the copy, which counts as
 * overhead: clients can then still connect, read and delete. */
static void unmap_index(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    const struct budget *budget = checkpoint->js->budget;
    size_t limit = budget->size_max - budget->size_max / 4, used = budget_used(budget);
    file->is_unmapped = jetstream_index_unmap(checkpoint->index, limit - MIN(limit, used));
    if (!file->is_unmapped)
        budget_overhead_set(&file->copy,
                            file->mapped_size - jetstream_checkpoint_file_ttls_size(file));
}

/* Restores the index from the pieces, then replays the later deltas. */
static enum err build_index(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    const uint8_t *mapped = file->mapped;
    struct jetstream_index *index =
        jetstream_index_restore(checkpoint->js->budget, &file->capture, mapped, file->mapped_size);
    enum err err = index ? ERR_OK : ERR_CORRUPT;
    for (size_t i = 0; i < file->run_count && !err; i++) {
        const struct jetstream_notes *run = &file->runs[i];
        size_t start = (size_t)run->extent.unit * JETSTREAM_SHADOW_FILE_UNIT;
        if (run->kind != JETSTREAM_NOTES_DELTAS)
            continue;
        err = ERR_CORRUPT;
        if (start + run->extent.size <= file->mapped_size)
            err = jetstream_index_delta_apply(index, slice_make(mapped + start, run->extent.size));
        if (!err)
            os_map_forget(mapped + start, run->extent.size);
    }
    if (!err)
        err = jetstream_checkpoint_file_read_ttls(file, index, &checkpoint->ttl);
    if (err && index)
        jetstream_index_release(index);
    else
        checkpoint->index = index;
    if (!err && file->is_encrypted)
        unmap_index(checkpoint);
    return err;
}

/* If several startups in a row ended before verifying the pieces, this one verifies them before
 * use. */
void jetstream_checkpoint_load_run(struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    if (file->shadow.fd < 0)
        jetstream_checkpoint_file_read(file);
    if (file->err)
        return;
    if (file->must_verify && file->unchecked_count > 0)
        file->err = jetstream_checkpoint_file_check(file);
    else
        file->err = build_index(checkpoint);
}

enum err jetstream_checkpoint_verify_record(struct jetstream_stream *stream,
                                            const struct jetstream_record_iter *iter,
                                            const struct record *record)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    struct jetstream_message message;
    struct jetstream_parts parts;
    uint64_t seq = (uint64_t)jetstream_record_iter_offset(iter, record) + 1;
    bool is_ours = iter->header.attributes & BATCH_DELIVERED;
    enum err err =
        jetstream_record_read(&stream->place, is_ours, record, &stream->js->scratch, &parts);
    if (err)
        return err;
    if (stream->config->source_count > 0 && is_ours)
        jetstream_source_position_recover(stream, seq, parts.header, &iter->header);
    if (seq == checkpoint->verify_seq && jetstream_index_get(stream->index, seq, &message) &&
        message.time_ms == jetstream_record_iter_time_ms(iter, record) &&
        slice_equal(message.subject, parts.subject))
        checkpoint->verify_seq = 0;
    return ERR_OK;
}
