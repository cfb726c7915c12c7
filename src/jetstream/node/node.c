// Keeps the table of a server's instances on all cores, and takes them through the shutdown.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/node/node.h"

#include <stdlib.h>

#include "broker/stream.h"
#include "jetstream/node/state.h"

enum err jetstream_node_open(struct jetstream *js)
{
    size_t count = reactor_core_count(js->options.reactor);
    struct jetstream_node *node = calloc(1, sizeof(*node) + count * sizeof(node->homes[0]));
    if (!node)
        return ERR_NO_MEMORY;
    node->main = js;
    node->id = broker_node_id(broker_of(js->core));
    js->node = node;
    return ERR_OK;
}

void jetstream_node_open_front(struct jetstream *js)
{
    js->role = JETSTREAM_ROLE_FRONT;
    js->front = &js->node->front;
    jetstream_ask_open(js->node);
}

void jetstream_node_add_home(struct jetstream *js, struct jetstream *home)
{
    CHECK(core_id(home->core) == js->node->home_count); /* invariant 1: the index is the core */
    home->node = js->node;
    js->node->homes[js->node->home_count++].js = home;
}

static void notice_arrives(struct core *core, struct core_message *message)
{
    struct jetstream *home = CONTAINER_OF(message, struct jetstream_node_home, notice)->js;
    home->node->notify(home);
}

void jetstream_node_notify(struct jetstream *js, void (*notify)(struct jetstream *home))
{
    struct jetstream_node *node = js->node;
    node->notify = notify;
    notify(js);
    if (node->homes[0].js != js)
        notify(node->homes[0].js);
    for (unsigned i = 1; i < node->home_count; i++) {
        node->homes[i].notice.run = notice_arrives;
        core_send(js->core, i, &node->homes[i].notice);
    }
}

static void drain_returns(struct core *core, struct core_message *message)
{
    struct jetstream_node *node =
        CONTAINER_OF(message, struct jetstream_node_home, drain)->js->node;
    if (--node->drains_left == 0)
        node->drained(node->main);
}

static void home_is_drained(void *arg)
{
    struct jetstream_node_home *home = arg;
    home->drain.run = drain_returns;
    core_send(home->js->core, 0, &home->drain);
}

static void drain_arrives(struct core *core, struct core_message *message)
{
    struct jetstream_node_home *home = CONTAINER_OF(message, struct jetstream_node_home, drain);
    home->js->node->drain(home->js, home_is_drained, home);
}

void jetstream_node_each(struct jetstream *js, jetstream_node_drain_fn drain,
                         void (*done)(struct jetstream *js))
{
    struct jetstream_node *node = js->node;
    node->drain = drain;
    node->drained = done;
    for (unsigned i = 0; i < node->home_count; i++) {
        if (node->homes[i].js == js)
            continue;
        node->drains_left++;
        node->homes[i].drain.run = drain_arrives;
        core_send(js->core, i, &node->homes[i].drain);
    }
    CHECK(node->drains_left > 0);
}

void jetstream_node_drain(struct jetstream *js, jetstream_node_drain_fn drain,
                          void (*done)(struct jetstream *js))
{
    jetstream_ask_drain(js->node);
    jetstream_node_each(js, drain, done);
}

void jetstream_node_close_front(struct jetstream *js)
{
    jetstream_ask_close(js->node);
}

void jetstream_node_close(struct jetstream *js)
{
    free(js->node);
}

struct jetstream *jetstream_node_main(const struct jetstream *js)
{
    return js->node->main;
}

unsigned jetstream_node_home_count(const struct jetstream *js)
{
    return js->node->home_count;
}

struct jetstream *jetstream_node_home_at(const struct jetstream *js, unsigned core)
{
    return js->node->homes[core].js;
}

struct jetstream *jetstream_node_home(const struct jetstream *js, const struct uuid *topic_id)
{
    return js->node->homes[broker_stream_home(js->core, topic_id)].js;
}

int32_t jetstream_node_id(const struct jetstream *js)
{
    return js->node->id;
}
