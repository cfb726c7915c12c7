// Queues the acknowledgements that arrive while a stream loads, and applies them when it opens.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/early_acks.h"

#include <stdlib.h>

#include "jetstream/delivery/acks.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/stream/decline.h"

/* Each has its own copy of the message, because a few bytes would hold a connection's buffer. */
struct jetstream_early_ack {
    struct jetstream_early_ack *next;
    struct bus_message message; /* holds a reference to its buffer */
};

static size_t charge_of(const struct bus_message *message)
{
    return sizeof(struct jetstream_early_ack) + sizeof(struct buf) + message->subject.size +
           message->reply.size + message->run_as.size + message->payload.size;
}

static struct slice slice_move(struct slice text, uint8_t **at)
{
    struct slice copy = text.data ? slice_make(*at, text.size) : SLICE_NULL;
    *at = slice_put(*at, slice_or_empty(text));
    return copy;
}

/* Returns false if the memory is full. */
static bool keep(struct jetstream_stream *stream, const struct bus_message *message)
{
    struct budget *budget = stream->js->budget;
    if (!budget_admits(budget) || !budget_charge(budget, charge_of(message)))
        return false;
    struct jetstream_early_ack *ack = malloc(sizeof(*ack));
    struct buf *buf = ack ? buf_new(message->payload.size + message->subject.size +
                                    message->reply.size + message->run_as.size)
                          : NULL;
    if (!buf) {
        budget_release(budget, charge_of(message));
        free(ack);
        return false;
    }
    uint8_t *at = slice_put(buf->data, buf_range_slice(message->payload));
    ack->message = (struct bus_message){.account = message->account,
                                        .header_size = message->header_size,
                                        .asker = message->asker,
                                        .payload = {buf, 0, message->payload.size},
                                        .is_forwarded = message->is_forwarded};
    ack->message.subject = slice_move(message->subject, &at);
    ack->message.reply = slice_move(message->reply, &at);
    ack->message.run_as = slice_move(message->run_as, &at);
    ack->next = stream->lifecycle->early_acks;
    stream->lifecycle->early_acks = ack;
    return true;
}

bool jetstream_early_acks_receive(struct bus_service *service, struct bus_message *message)
{
    const struct jetstream_account *account = CONTAINER_OF(service, struct jetstream_account, acks);
    if (jetstream_acks_receive(service, message))
        return true;
    struct jetstream_stream *stream = jetstream_acks_stream(account, message->subject);
    if (!stream || !stream->lifecycle->keeps_early_acks || stream->is_placeholder ||
        (stream->stage != JETSTREAM_STAGE_COLD && stream->stage != JETSTREAM_STAGE_LOADING) ||
        !keep(stream, message))
        return false;
    jetstream_lifecycle_ensure_loading(stream);
    return true;
}

void jetstream_early_acks_release(struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    struct jetstream_early_ack *oldest = NULL, *ack;
    while ((ack = stream->lifecycle->early_acks)) {
        stream->lifecycle->early_acks = ack->next;
        ack->next = oldest;
        oldest = ack;
    }
    while ((ack = oldest)) {
        oldest = ack->next;
        bool is_taken = stream->stage == JETSTREAM_STAGE_OPEN &&
                        jetstream_acks_receive(&stream->account->acks, &ack->message);
        if (!is_taken && !js->is_draining)
            jetstream_decline(js->bus, &ack->message);
        budget_release(js->budget, charge_of(&ack->message));
        buf_unref(ack->message.payload.buf);
        free(ack);
    }
}
