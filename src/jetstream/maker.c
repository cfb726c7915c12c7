// Asks the guard and the exchange about makers of lasting work.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/maker.h"

#include "broker/mandate.h"

/* Who does not count is asked about again so often: a token may be valid at some hours alone. All
 * else that changes is told. */
#define AGAIN_MS 5000

bool jetstream_maker_is_old(const struct jetstream *js, const struct jetstream_maker *known)
{
    return known->generation != js->users_generation || known->until_ms <= core_wall_ms(js->core);
}

/* Whether the maker might ask for the same now. */
static bool counts(const struct jetstream_stream *stream, struct slice mandate,
                   struct jetstream_maker *known)
{
    const struct jetstream *js = stream->js;
    struct jetstream_maker found = {.until_ms = 0};
    int64_t now_ms = core_wall_ms(js->core);
    if (!known)
        known = &found;
    if (jetstream_maker_is_old(js, known)) {
        int64_t until_ms =
            js->exchange->ops->counts_until(js->exchange, stream->account->name, mandate);
        known->generation = js->users_generation;
        known->counts = until_ms > now_ms;
        known->until_ms = known->counts ? until_ms : now_ms + AGAIN_MS;
    }
    return known->counts;
}

bool jetstream_maker_reads(const struct jetstream_stream *stream, struct slice mandate,
                           struct slice topic, struct jetstream_maker *known)
{
    return mandate.size == 0 ||
           (broker_mandate_reads(stream->js->core, mandate, stream->account->name, topic) &&
            counts(stream, mandate, known));
}

bool jetstream_maker_writes(const struct jetstream_stream *stream, struct slice mandate)
{
    return mandate.size == 0 ||
           (broker_mandate_writes(stream->js->core, mandate, stream->account->name,
                                  stream->topic->name) &&
            counts(stream, mandate, NULL));
}

bool jetstream_maker_delivers(const struct jetstream_stream *stream, struct slice subject)
{
    struct exchange *exchange = stream->js->exchange;
    struct slice mandate = stream->config->mandate;
    return subject.size == 0 || mandate.size == 0 ||
           exchange->ops->admits(exchange, stream->account->name, mandate, subject);
}

bool jetstream_maker_sees(const struct jetstream_request *request,
                          const struct jetstream_stream *stream)
{
    const struct core *core = stream->js->core;
    struct slice account = stream->account->name;
    return broker_mandate_allows(core, request->mandate, account, SECURITY_ACL_DESCRIBE,
                                 stream->topic->name) ||
           broker_mandate_allows(core, request->mandate, account, SECURITY_ACL_DESCRIBE,
                                 SLICE_NULL);
}

struct slice jetstream_maker_name(struct slice mandate)
{
    struct broker_mandate said;
    return broker_mandate_read(mandate, &said) ? said.name : mandate;
}
