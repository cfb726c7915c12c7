// Sends questions to nodes, passes them to the cores there, and collects the answers.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/node/ask.h"

#include <stdlib.h>

#include "jetstream/node/ask_frame.h"
#include "jetstream/node/state.h"
#include "lib/base/units.h"

#define ENDPOINT "jetstream.ask"

/* One node that was asked. */
struct asked {
    int32_t node;
    bool is_done;
    enum err err;        /* why it has no answers */
    struct text answers; /* as they travel */
};

/* An ask that waits for answers. */
struct pending {
    struct jetstream_node *node;
    struct jetstream_ask *ask;
    uint64_t id;
    struct core_timer timer;
    size_t left;
    size_t count;
    struct asked asked[] COUNTED_BY(count);
};

/* A question on one core. */
struct part {
    struct jetstream_question question;
    struct core_message message;
    struct serving *serving;
    enum err err;
    bool is_in_transit; /* its message is on the way to or from that core */
};

/* A question that this node answers. */
struct serving {
    struct list link;
    struct jetstream_node *node; /* NULL once it is closed */
    const struct jetstream_responder *responder;
    int32_t from;
    uint64_t id;
    struct text body;
    unsigned left;
    unsigned count;
    struct part parts[] COUNTED_BY(count);
};

static enum err send_to(struct jetstream_node *node, int32_t to,
                        const struct jetstream_ask_frame *frame, struct slice payload)
{
    struct bus_peers *peers = node->main->bus->peers;
    const struct bus_peer *peer = peers->ops->find(peers, to);
    uint8_t memory[JETSTREAM_ASK_FRAME_SIZE_MAX];
    if (!peer)
        return ERR_CLOSED;
    struct buf *buf = buf_pool_get(core_buffers(node->main->core), payload.size + 2);
    if (!buf)
        return ERR_NO_MEMORY;
    memcpy(slice_put(buf->data, payload), "\r\n", 2);
    struct bus_addressed addressed = {
        .endpoint = SLICE_LITERAL(ENDPOINT),
        .envelope = jetstream_ask_frame_write(frame, memory),
        .message.payload = {buf, 0, (uint32_t)payload.size},
    };
    bool is_sent = peers->ops->send(peers, peer, &addressed) != BUS_NOT_SENT;
    buf_unref(buf);
    return is_sent ? ERR_OK : ERR_CLOSED;
}

/* --- collecting answers ----------------------------------------------------------------------- */

static void pending_free(struct pending *pending)
{
    core_timer_cancel(pending->node->main->core, &pending->timer);
    for (size_t i = 0; i < pending->count; i++)
        text_deinit(&pending->asked[i].answers);
    free(pending);
}

/* Returns the number of answers. If out is not NULL, it also stores them. */
static size_t list_answers(const struct pending *pending, struct jetstream_answer *out)
{
    size_t count = 0;
    for (size_t i = 0; i < pending->count; i++) {
        const struct asked *asked = &pending->asked[i];
        struct slice rest = asked->answers.failed ? SLICE_NULL : text_slice(&asked->answers);
        struct jetstream_answer answer = {.node = asked->node, .err = asked->err};
        for (size_t first = count;
             jetstream_ask_frame_next_answer(&rest, &answer) || count == first; count++)
            if (out)
                out[count] = answer;
    }
    return count;
}

static void pending_complete(struct core *core, struct core_timer *timer)
{
    struct pending *pending = CONTAINER_OF(timer, struct pending, timer);
    size_t count = list_answers(pending, NULL);
    struct jetstream_answer *answers = calloc(count + 1, sizeof(*answers));
    struct jetstream_answer failure = {.node = pending->asked[0].node, .err = ERR_NO_MEMORY};
    const struct pending *removed = map_remove_u64(&pending->node->asks, pending->id);
    CHECK(removed == pending); /* invariant 3 */
    (void)list_answers(pending, answers);
    pending->ask->done(pending->ask, answers ? answers : &failure, answers ? count : 1);
    free(answers);
    pending_free(pending);
}

/* Records the answers of a node, or why it has none. */
static void pending_settle(struct pending *pending, int32_t from, enum err err,
                           struct slice answers)
{
    for (size_t i = 0; pending && i < pending->count; i++) {
        struct asked *asked = &pending->asked[i];
        if (asked->node != from || asked->is_done)
            continue;
        CHECK(pending->left > 0); /* invariant 3: each node counts once */
        asked->is_done = true;
        asked->err = err ? err : ERR_NO_MEMORY;
        text_add(&asked->answers, answers);
        if (--pending->left == 0)
            core_timer_set(pending->node->main->core, &pending->timer, 0);
    }
}

static void peer_changed(struct bus_peer_listener *listener, const struct bus_peer *peer,
                         enum bus_peer_event event)
{
    struct jetstream_node *node = CONTAINER_OF(listener, struct jetstream_node, listener);
    struct pending *pending;
    for (size_t at = 0; event == BUS_PEER_DOWN && (pending = map_next(&node->asks, &at));)
        pending_settle(pending, peer->node_id, ERR_CLOSED, SLICE_NULL);
}

/* --- answering -------------------------------------------------------------------------------- */

static void respond(struct jetstream_node *node, int32_t to, uint64_t id,
                    const struct text *answers)
{
    struct slice payload = answers->failed ? SLICE_NULL : text_slice(answers);
    if (to == node->id)
        pending_settle(map_get_u64(&node->asks, id), to, ERR_OK, payload);
    else
        (void)send_to(node, to, &(struct jetstream_ask_frame){.is_answer = true, .id = id},
                      payload);
}

static void serving_finish(struct serving *serving)
{
    struct text answers = {0};
    for (unsigned i = 0; i < serving->count; i++) {
        struct part *part = &serving->parts[i];
        jetstream_ask_frame_add_answer(&answers, part->err,
                                       part->err ? SLICE_NULL : text_slice(&part->question.out));
        text_deinit(&part->question.out);
    }
    if (serving->node)
        respond(serving->node, serving->from, serving->id, &answers);
    text_deinit(&answers);
    text_deinit(&serving->body);
    list_remove(&serving->link);
    free(serving);
}

static void part_returns(struct core *core, struct core_message *message)
{
    struct part *part = CONTAINER_OF(message, struct part, message);
    part->is_in_transit = false;
    if (--part->serving->left == 0)
        serving_finish(part->serving);
}

void jetstream_ask_answer(struct jetstream_question *question, enum err err)
{
    struct part *part = CONTAINER_OF(question, struct part, question);
    CHECK(!part->is_in_transit); /* invariant 3: a responder answers once */
    part->err = !err && question->out.failed ? ERR_NO_MEMORY : err;
    part->is_in_transit = true;
    part->message.run = part_returns;
    core_send(question->js->core, 0, &part->message);
}

static void part_arrives(struct core *core, struct core_message *message)
{
    struct part *part = CONTAINER_OF(message, struct part, message);
    part->is_in_transit = false;
    if (part->serving->node)
        part->serving->responder->serve(&part->question);
    else
        part_returns(core, message);
}

static const struct jetstream_responder *responder_of(struct jetstream_node *node,
                                                      struct slice name)
{
    list_for_each (at, &node->responders) {
        const struct jetstream_responder *responder =
            LIST_ENTRY(at, struct jetstream_responder, node);
        if (slice_equal_text(name, responder->name))
            return responder;
    }
    return NULL;
}

static enum err serving_start(struct jetstream_node *node, int32_t from,
                              const struct jetstream_ask_frame *frame, struct slice body)
{
    const struct jetstream_responder *responder = responder_of(node, frame->name);
    unsigned count = frame->target == JETSTREAM_ASK_HOMES ? node->home_count : 1;
    if (node->is_draining || !responder)
        return responder ? ERR_CLOSED : ERR_UNSUPPORTED;
    if (responder->needs_front && frame->target != JETSTREAM_ASK_MAIN)
        return ERR_INVALID;
    struct serving *serving = calloc(1, sizeof(*serving) + count * sizeof(struct part));
    if (!serving)
        return ERR_NO_MEMORY;
    *serving = (struct serving){.node = node,
                                .responder = responder,
                                .from = from,
                                .id = frame->id,
                                .left = count,
                                .count = count};
    text_add(&serving->body, body);
    if (serving->body.failed) {
        free(serving);
        return ERR_NO_MEMORY;
    }
    list_push_back(&node->servings, &serving->link);
    for (unsigned i = 0; i < count; i++) {
        struct jetstream *js = frame->target == JETSTREAM_ASK_MAIN ? node->main : node->homes[i].js;
        if (frame->target == JETSTREAM_ASK_HOME)
            js = jetstream_node_home(js, &frame->topic_id);
        serving->parts[i] = (struct part){
            .question = {.js = js,
                         .topic_id = frame->topic_id,
                         .body = text_slice(&serving->body),
                         .arg = responder->arg},
            .message.run = part_arrives,
            .serving = serving,
            .is_in_transit = true,
        };
        core_send(node->main->core, core_id(js->core), &serving->parts[i].message);
    }
    return ERR_OK;
}

static void receive(struct bus_endpoint *endpoint, const struct bus_peer *from,
                    struct bus_addressed *addressed)
{
    struct jetstream_node *node = CONTAINER_OF(endpoint, struct jetstream_node, endpoint);
    struct slice payload = buf_range_slice(addressed->message.payload);
    struct jetstream_ask_frame frame;
    if (!jetstream_ask_frame_read(addressed->envelope, &frame))
        return;
    if (frame.is_answer) {
        pending_settle(map_get_u64(&node->asks, frame.id), from->node_id, ERR_OK, payload);
        return;
    }
    enum err err = serving_start(node, from->node_id, &frame, payload);
    if (!err)
        return;
    struct text answers = {0};
    jetstream_ask_frame_add_answer(&answers, err, SLICE_NULL);
    respond(node, from->node_id, frame.id, &answers);
    text_deinit(&answers);
}

void jetstream_ask_serve(struct jetstream *js, struct jetstream_responder *responder)
{
    CHECK(!responder_of(js->node, slice_text(responder->name))); /* invariant 2 */
    list_push_back(&js->node->responders, &responder->node);
}

/* --- asking ----------------------------------------------------------------------------------- */

/* Returns the number of nodes that the ask names. If out is not NULL, it also stores their ids. */
static size_t list_nodes(struct jetstream_node *node, int32_t named, struct asked *out)
{
    struct bus_peers *peers = node->main->bus->peers;
    const struct bus_peer *peer;
    size_t count = 1;
    if (out)
        out[0].node = named == JETSTREAM_ASK_ALL_NODES ? node->id : named;
    for (size_t at = 0;
         named == JETSTREAM_ASK_ALL_NODES && (peer = peers->ops->next(peers, &at));) {
        if (peer->node_id == BUS_NODE_NONE || !peer->has_jetstream)
            continue;
        if (out)
            out[count].node = peer->node_id;
        count++;
    }
    return count;
}

enum err jetstream_ask_send(struct jetstream *js, struct jetstream_ask *ask)
{
    struct jetstream_node *node = js->node;
    struct core *core = node->main->core;
    CHECK(js == node->main); /* invariant 4 */
    size_t count = list_nodes(node, ask->node, NULL);
    struct pending *pending = calloc(1, sizeof(*pending) + count * sizeof(struct asked));
    if (!pending || !map_put_u64(&node->asks, ++node->ask_id, pending, NULL)) {
        free(pending);
        return ERR_NO_MEMORY;
    }
    *pending = (struct pending){
        .node = node, .ask = ask, .id = node->ask_id, .left = count, .count = count};
    (void)list_nodes(node, ask->node, pending->asked);
    core_timer_init(&pending->timer, pending_complete);
    core_timer_set(core, &pending->timer, core_now_ns(core) + ask->timeout_ms * NS_PER_MS);
    struct jetstream_ask_frame frame = {.id = pending->id,
                                        .target = ask->target,
                                        .topic_id = ask->topic_id,
                                        .name = slice_text(ask->name)};
    for (size_t i = 0; i < count; i++) {
        int32_t to = pending->asked[i].node;
        enum err err = ERR_CLOSED;
        pending->asked[i].err = ERR_TIMEOUT;
        if (!node->is_draining)
            err = to == node->id ? serving_start(node, to, &frame, ask->body)
                                 : send_to(node, to, &frame, ask->body);
        if (err)
            pending_settle(pending, to, err, SLICE_NULL);
    }
    return ERR_OK;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void jetstream_ask_open(struct jetstream_node *node)
{
    struct bus_peers *peers = node->main->bus->peers;
    list_init(&node->responders);
    list_init(&node->servings);
    map_init(&node->asks, core_random(node->main->core));
    /* A late answer to a question from before a restart must not match a new one. */
    node->ask_id = core_random(node->main->core) >> 1;
    node->endpoint = (struct bus_endpoint){.name = SLICE_LITERAL(ENDPOINT), .receive = receive};
    node->listener.changed = peer_changed;
    peers->ops->endpoint_open(peers, &node->endpoint);
    peers->ops->listen(peers, &node->listener);
}

void jetstream_ask_drain(struct jetstream_node *node)
{
    struct pending *pending;
    node->is_draining = true;
    for (size_t at = 0; (pending = map_next(&node->asks, &at));)
        for (size_t i = 0; i < pending->count; i++)
            pending_settle(pending, pending->asked[i].node, ERR_CLOSED, SLICE_NULL);
}

void jetstream_ask_close(struct jetstream_node *node)
{
    struct bus_peers *peers = node->main->bus->peers;
    struct pending *pending;
    struct list *link;
    peers->ops->endpoint_close(peers, &node->endpoint);
    peers->ops->unlisten(peers, &node->listener);
    for (size_t at = 0; (pending = map_next(&node->asks, &at));)
        pending_free(pending);
    map_deinit(&node->asks);
    /* The reactor still runs the messages in transit, and the last of them frees its serving. */
    while ((link = list_pop_front(&node->servings))) {
        struct serving *serving = LIST_ENTRY(link, struct serving, link);
        serving->node = NULL;
        serving->left = 0;
        for (unsigned i = 0; i < serving->count; i++)
            serving->left += serving->parts[i].is_in_transit;
        if (serving->left == 0)
            serving_finish(serving);
    }
}
