// Passes the server's reloaded limits to JetStream on every core.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/jetstream.h"
#include "jetstream/meta/membership.h"
#include "jetstream/meta/meta.h"
#include "jetstream/node/node.h"

struct change {
    struct core_message message;
    struct jetstream *home;
    struct jetstream_options options; /* only its limits are valid */
};

static void take_limits(struct jetstream *js, const struct jetstream_options *options)
{
    js->options.storage_size_max = options->storage_size_max;
    js->options.memory_size_max = options->memory_size_max;
    js->options.limits = options->limits;
}

static void change_arrives(struct core *core, struct core_message *message)
{
    struct change *change = CONTAINER_OF(message, struct change, message);
    take_limits(change->home, &change->options);
    free(change);
}

enum err jetstream_set_limits(struct jetstream *js, const struct jetstream_options *options)
{
    if (js->is_draining)
        return ERR_OK;
    take_limits(js, options);
    if (js->front)
        jetstream_membership_reload(js->front->meta->membership);
    for (unsigned i = 0; i < jetstream_node_home_count(js); i++) {
        if (jetstream_node_home_at(js, i) == js)
            continue;
        struct change *change = malloc(sizeof(*change));
        if (!change)
            return ERR_NO_MEMORY;
        *change = (struct change){.message.run = change_arrives,
                                  .home = jetstream_node_home_at(js, i),
                                  .options = *options};
        core_send(js->core, i, &change->message);
    }
    return ERR_OK;
}
