// Authorizes the creators of background work through the authorizer and the bus.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/maker.h"

#include "base/subject.h"
#include "broker/mandate.h"
#include "jetstream/account.h"

/* Interval for rechecking a denied creator, because a token may be valid only at certain hours. All
 * other changes are notified. */
#define AGAIN_MS 5000

#define ACK_PREFIX      "$JS.ACK."
#define ACK_LONG_TOKENS 11

bool jetstream_maker_is_old(const struct jetstream *js, const struct jetstream_maker *known)
{
    return known->generation != js->users_generation || known->until_ms <= core_wall_ms(js->core);
}

/* Whether the creator would still be allowed to make the same request. */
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

/* Checks the ACLs for a stream of the account, by name. The stream need not exist. */
static bool allows(const struct jetstream_account *account, struct slice mandate,
                   enum security_acl_operation operation, struct slice name)
{
    struct text topic;
    if (mandate.size == 0 || !broker_guard_is_on(account->js->core))
        return true;
    text_init(&topic);
    bool is_allowed = jetstream_account_topic(account, name, &topic) && !topic.failed &&
                      broker_mandate_allows(account->js->core, mandate, account->name, operation,
                                            text_slice(&topic));
    text_deinit(&topic);
    return is_allowed;
}

bool jetstream_maker_captures(const struct jetstream_stream *stream, struct slice reply)
{
    struct slice name = SLICE_NULL;
    if (reply.size <= strlen(ACK_PREFIX) || memcmp(reply.data, ACK_PREFIX, strlen(ACK_PREFIX)) != 0)
        return true;
    /* The long form of the subject has a domain and an account before the stream. */
    size_t position = subject_token_count(reply) >= ACK_LONG_TOKENS ? 5 : 3;
    for (size_t i = 0; i < position; i++)
        if (!subject_token_next(&reply, &name))
            return false;
    return allows(stream->account, stream->config->mandate, SECURITY_ACL_READ, name);
}

bool jetstream_maker_copies(const struct jetstream_request *request,
                            const struct jetstream_stream_config *config)
{
    return config->mirror_count + config->source_count == 0 ||
           allows(request->account, request->mandate, SECURITY_ACL_WRITE, config->name);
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
