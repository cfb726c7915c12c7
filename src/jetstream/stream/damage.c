// Compares the damage of __jetstream with a stream's confirmation, and stores confirmations.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/damage.h"

#include "jetstream/stream/store.h"
#include "lib/base/endian.h"
#include "lib/base/hash.h"

static uint64_t fingerprint_of(const struct jetstream_stream *stream)
{
    return (stream->store->shares_damage ? stream->js->damage : 0) ^ stream->damage;
}

bool jetstream_damage_is_new(const struct jetstream_stream *stream)
{
    uint64_t fingerprint = fingerprint_of(stream);
    struct slice confirmed =
        jetstream_state_store_get(stream, SLICE_LITERAL(JETSTREAM_DAMAGE_RECORD));
    return fingerprint != 0 &&
           (confirmed.size != sizeof(fingerprint) || be64_get(confirmed.data) != fingerprint);
}

void jetstream_damage_add(struct jetstream_stream *stream, struct slice consumer)
{
    static const uint64_t key[2] = {0, 0};
    stream->damage += hash_siphash(key, consumer);
}

void jetstream_damage_store(struct jetstream_stream *stream, jetstream_state_done_fn done,
                            void *arg)
{
    uint8_t state[sizeof(uint64_t)];
    be64_put(state, fingerprint_of(stream));
    struct jetstream_state_record record = {.name = SLICE_LITERAL(JETSTREAM_DAMAGE_RECORD),
                                            .config = SLICE_LITERAL("{}"),
                                            .state = slice_make(state, sizeof(state)),
                                            .is_for_opening = true};
    jetstream_state_store_put(stream, &record, done, arg);
}

/* After an error, the next start checks the stream again. */
static void stored(void *arg, enum err err)
{
}

void jetstream_damage_check(struct jetstream_stream *stream)
{
    if (!jetstream_damage_is_new(stream))
        return;
    if ((stream->is_new && !stream->damage) ||
        stream->config->retention == JETSTREAM_RETENTION_LIMITS) {
        jetstream_damage_store(stream, stored, NULL);
        return;
    }
    stream->is_suspended = true;
    log_error(core_logger(stream->js->core), "jetstream",
              "stored consumers are damaged, so the stream keeps all messages: create its missing "
              "consumers, then run nats req '$JS.API.STREAM.CONFIRM.%.*s' '' account=%.*s "
              "stream=%.*s",
              (int)stream->name.size, (const char *)stream->name.data,
              (int)stream->account->name.size, (const char *)stream->account->name.data,
              (int)stream->name.size, (const char *)stream->name.data);
}
