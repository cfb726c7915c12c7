// Marks a local stream during its restore, and decides what becomes of it after a crash.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/restore_mark.h"

#include "jetstream/lifecycle/lifecycle.h"
#include "lib/base/endian.h"

#define MARK     SLICE_LITERAL(".restoring") /* not a valid consumer name */
#define DOUBTFUL SLICE_LITERAL("\1")

static void store(struct jetstream_stream *stream, struct slice state, jetstream_state_done_fn done,
                  void *arg)
{
    const struct jetstream_state_record record = {
        .name = MARK, .config = state.data ? SLICE_LITERAL("{}") : SLICE_NULL, .state = state};
    jetstream_state_store_put(stream, &record, done, arg);
}

/* After an error, the next start finds the stream doubtful again. */
static void stored(void *arg, enum err err)
{
}

void jetstream_restore_mark_put(struct jetstream_stream *stream, jetstream_state_done_fn done,
                                void *arg)
{
    uint8_t state[sizeof(uint64_t)];
    be64_put(state, stream->js->damage);
    store(stream, slice_make(state, sizeof(state)), done, arg);
}

void jetstream_restore_mark_erase(struct jetstream_stream *stream, jetstream_state_done_fn done,
                                  void *arg)
{
    store(stream, SLICE_NULL, done, arg);
}

/* Only the marks of earlier runs are in memory. */
bool jetstream_restore_mark_is_doubtful(const struct jetstream_stream *stream)
{
    return jetstream_state_store_has(stream, MARK);
}

bool jetstream_restore_mark_review(struct jetstream_stream *stream)
{
    struct slice state = jetstream_state_store_get(stream, MARK);
    if (!jetstream_restore_mark_is_doubtful(stream) || slice_equal(state, DOUBTFUL))
        return false;
    if (stream->js->damage == (state.size == sizeof(uint64_t) ? be64_get(state.data) : 0))
        return true;
    store(stream, DOUBTFUL, stored, NULL); /* a compaction may remove the damage */
    return false;
}

bool jetstream_restore_mark_hold(struct jetstream_stream *stream)
{
    if (!jetstream_restore_mark_is_doubtful(stream))
        return false;
    log_error(core_logger(stream->js->core), "jetstream",
              "damaged state does not show that the stream's restore ended, so the stream is "
              "offline: delete it and restore it again, or serve it as it is with nats req "
              "'$JS.API.STREAM.CONFIRM.%.*s' '' account=%.*s stream=%.*s",
              (int)stream->name.size, (const char *)stream->name.data,
              (int)stream->account->name.size, (const char *)stream->account->name.data,
              (int)stream->name.size, (const char *)stream->name.data);
    stream->lifecycle->hook.is_withheld = true;
    jetstream_lifecycle_withhold(stream, ERR_OFFLINE);
    return true;
}

void jetstream_restore_mark_confirm(struct jetstream_stream *stream)
{
    log_info(core_logger(stream->js->core), "jetstream",
             "the restored stream is confirmed account=%.*s stream=%.*s",
             (int)stream->account->name.size, (const char *)stream->account->name.data,
             (int)stream->name.size, (const char *)stream->name.data);
    jetstream_state_store_drop_one(stream, MARK);
    jetstream_restore_mark_erase(stream, stored, NULL);
    if (stream->stage == JETSTREAM_STAGE_BROKEN)
        stream->store->restart(stream);
}
