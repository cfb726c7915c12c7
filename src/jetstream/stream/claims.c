// Keeps the subjects of an account's streams in a subject set.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/claims.h"

struct jetstream_claim {
    struct subject_set_entry entry;
    const struct jetstream_stream *stream;
};

void jetstream_claims_add(struct jetstream_stream *stream)
{
    struct jetstream_stream_config *config = stream->config;
    if (!stream->claims)
        stream->claims =
            arena_alloc_array(&config->arena, config->subject_count + 1, sizeof(*stream->claims));
    stream->account->unclaimed_count += !stream->claims;
    for (size_t i = 0; stream->claims && i < config->subject_count; i++) {
        stream->claims[i] =
            (struct jetstream_claim){.entry.subject = config->subjects[i], .stream = stream};
        subject_set_add(&stream->account->claims, &stream->claims[i].entry);
    }
}

void jetstream_claims_remove(struct jetstream_stream *stream)
{
    stream->account->unclaimed_count -= !stream->claims;
    for (size_t i = 0; stream->claims && i < stream->config->subject_count; i++)
        subject_set_remove(&stream->account->claims, &stream->claims[i].entry);
    stream->claims = NULL;
}

void jetstream_claims_suspend(struct jetstream_stream *stream)
{
    struct jetstream_claim *claims = stream->claims;
    jetstream_claims_remove(stream);
    stream->claims = claims;
}

bool jetstream_claims_may_overlap(const struct jetstream_account *account,
                                  const struct jetstream_stream_config *config)
{
    struct subject_set_search search = {.set = &account->claims,
                                        .steps_left = SUBJECT_SET_STEPS_SHORT};
    for (size_t i = 0; i < config->subject_count; i++) {
        search.filter = config->subjects[i];
        for (struct subject_set_entry *at = NULL; (at = subject_set_next(&search, at));) {
            const struct jetstream_claim *claim = CONTAINER_OF(at, struct jetstream_claim, entry);
            if (!slice_equal(claim->stream->name, config->name))
                return true;
        }
    }
    return search.steps_left == 0 || account->unclaimed_count > 0;
}
