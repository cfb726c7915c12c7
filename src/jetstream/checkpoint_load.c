// Restores a stream's index from its checkpoint at startup, and verifies it against the log.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/bookmark.h"
#include "jetstream/checkpoint.h"
#include "jetstream/checkpoint_state.h"
#include "jetstream/damage.h"
#include "jetstream/index_steps.h"
#include "jetstream/limits.h"
#include "jetstream/prune.h"
#include "jetstream/removals.h"
#include "jetstream/schedules.h"
#include "jetstream/stream.h"

int64_t jetstream_checkpoint_install(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    struct jetstream_index_state state;
    const void *mapped = ledger->mapped;
    ledger->mapped = NULL; /* now owned by the index */
    stream->index = checkpoint->index;
    checkpoint->index = NULL;
    jetstream_index_state(stream->index, &state);
    uint64_t seq = state.last_seq + 1;
    if (seq > (uint64_t)stream->keeping.next + 1)
        return -1; /* the log has lost messages */
    if (jetstream_damage_is_new(stream))
        return -1; /* removal records may be missing */
    if (!jetstream_checkpoint_read_rest(checkpoint, mapped))
        return -1;
    jetstream_index_steps_start(stream->index);
    ledger->is_chained = true;
    checkpoint->seq = stream->next_seq = seq;
    checkpoint->has_lost_lives = false;
    if ((uint64_t)stream->keeping.start + 1 > state.first_seq)
        (void)jetstream_limits_trim(stream, (uint64_t)stream->keeping.start + 1);
    jetstream_removals_apply(stream);
    checkpoint->proof_seq = jetstream_index_last(stream->index, UINT64_MAX);
    uint64_t first = checkpoint->proof_seq ? checkpoint->proof_seq : seq;
    if (stream->config->source_count > 0)
        first = MIN(first, stream->bookmarks_seq + 1);
    return MAX((int64_t)first - 1, stream->keeping.start);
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
    jetstream_repeats_expire(&stream->repeats, INT64_MAX);
    jetstream_limits_forget(stream);
    jetstream_schedules_forget_before(stream, UINT64_MAX);
    stream->sweep.count = 0;
    stream->applied = 0;
    jetstream_ledger_discard(&checkpoint->ledger);
    checkpoint->ledger.is_chained = false;
    checkpoint->seq = checkpoint->proof_seq = 0;
    checkpoint->has_lost_lives = true;
    jetstream_stream_read(stream);
}

/* Restores the index from the pieces, then replays the later deltas. */
static enum err make_index(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    const uint8_t *mapped = ledger->mapped;
    struct jetstream_index *index =
        jetstream_index_restore(checkpoint->js->budget, &ledger->cut, mapped, ledger->mapped_size);
    enum err err = index ? ERR_OK : ERR_CORRUPT;
    for (size_t i = 0; i < ledger->run_count && !err; i++) {
        const struct jetstream_notes *run = &ledger->runs[i];
        size_t start = (size_t)run->copy.unit * JETSTREAM_SHELF_UNIT;
        if (run->kind != JETSTREAM_NOTES_STEPS)
            continue;
        err = ERR_CORRUPT;
        if (start + run->copy.size <= ledger->mapped_size)
            err = jetstream_index_steps_apply(index, slice_make(mapped + start, run->copy.size));
        if (!err)
            os_map_forget(mapped + start, run->copy.size);
    }
    if (err && index)
        jetstream_index_release(index);
    else
        checkpoint->index = index;
    return err;
}

/* If the previous runs ended before verifying the pieces, they are verified before use. */
void jetstream_checkpoint_load_run(struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    if (ledger->shelf.fd < 0)
        jetstream_ledger_read(ledger);
    if (ledger->err)
        return;
    if (ledger->is_doubtful && ledger->unchecked_count > 0)
        ledger->err = jetstream_ledger_check(ledger);
    else
        ledger->err = make_index(checkpoint);
}

enum err jetstream_checkpoint_prove(struct jetstream_stream *stream,
                                    const struct jetstream_walk *walk, const struct record *record)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    struct jetstream_message message;
    struct jetstream_parts parts;
    uint64_t seq = (uint64_t)jetstream_walk_offset(walk, record) + 1;
    bool is_ours = walk->header.attributes & BATCH_DELIVERED;
    enum err err =
        jetstream_record_read(&stream->place, is_ours, record, &stream->js->scratch, &parts);
    if (err)
        return err;
    if (stream->config->source_count > 0 && is_ours)
        jetstream_bookmark_seen(stream, seq, parts.header);
    if (seq == checkpoint->proof_seq && jetstream_index_get(stream->index, seq, &message) &&
        message.time_ms == jetstream_walk_time_ms(walk, record) &&
        slice_equal(message.subject, parts.subject))
        checkpoint->proof_seq = 0;
    return ERR_OK;
}
