// Sends one question to each of several nodes, and reports when all have completed.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/poll.h"

#include <stdlib.h>

#include "jetstream/stream/drain.h"

struct part {
    struct jetstream_ask ask;
    struct jetstream_poll *poll;
};

static void count_down(struct jetstream_poll *poll)
{
    struct jetstream *js = poll->js;
    if (--poll->left > 0)
        return;
    poll->done(poll);
    jetstream_drain_release(js);
}

static void part_done(struct jetstream_ask *ask, const struct jetstream_answer *answers,
                      size_t count)
{
    struct part *part = CONTAINER_OF(ask, struct part, ask);
    struct jetstream_poll *poll = part->poll;
    for (size_t i = 0; poll->answered && i < count; i++)
        poll->answered(poll, &answers[i]);
    free(part);
    count_down(poll);
}

static void part_send(struct jetstream_poll *poll, int32_t node)
{
    struct part *part = malloc(sizeof(*part));
    if (!part)
        return;
    *part = (struct part){.ask = poll->ask, .poll = poll};
    part->ask.node = node;
    part->ask.done = part_done;
    if (jetstream_ask_send(poll->js, &part->ask) == ERR_OK)
        poll->left++;
    else
        free(part);
}

static void all_sent(struct core *core, struct core_message *message)
{
    count_down(CONTAINER_OF(message, struct jetstream_poll, message));
}

void jetstream_poll_send(struct jetstream_meta *meta, struct jetstream_poll *poll)
{
    const struct jetstream_nodes *nodes = meta->directory->nodes;
    bool is_for_all = poll->ask.node == JETSTREAM_ASK_ALL_NODES;
    poll->js = meta->js;
    poll->left = 1;
    jetstream_drain_hold(meta->js);
    if (poll->ask.node >= 0)
        part_send(poll, poll->ask.node);
    for (size_t i = 0; is_for_all && nodes && i < nodes->count; i++)
        if (nodes->items[i].is_online)
            part_send(poll, nodes->items[i].node.id);
    poll->message.run = all_sent;
    core_send(meta->js->core, 0, &poll->message);
}
