// Replicates each region's list of streams to the other regions.
// SPDX-License-Identifier: Apache-2.0
//
// Stream names and subjects are unique across regions, and a client may use a stream of any region.
// So every region needs the list of the others' streams, called their directory, even while a
// gateway is down. Each meta leader stores a copy of every other directory.
//
// A directory is split into shards, each with a digest. A poll sends the digests of the copy and
// gets the shards that differ, so it repairs any copy, whatever was lost or restored at either end.
// A push only makes a change known sooner: before the client that has made it gets its response.
#include <stdlib.h>

#include "jetstream/gateway/state.h"
#include "lib/base/endian.h"

#define POLL_NS         NS_PER_S
#define POLL_TIMEOUT_NS (5 * NS_PER_S)
/* The first answer is lost if the gateway in the other direction is not open yet. */
#define FIRST_TIMEOUT_NS (500 * NS_PER_MS)
#define PUSH_TIMEOUT_NS  (1500 * NS_PER_MS)
#define DIGESTS_SIZE     (JETSTREAM_SHARD_COUNT * sizeof(uint64_t))

/* --- polling ---------------------------------------------------------------------------------- */

static void poll_written(void *arg, enum err err)
{
    struct jetstream_region *region = arg;
    struct core *core = region->gateway->js->core;
    region->is_polling = false;
    if (err == ERR_TOO_LARGE || err == ERR_CORRUPT)
        log_error(core_logger(core), "jetstream",
                  "cannot copy the directory of another region region=%.*s error=%s",
                  (int)region->view.name.size, (const char *)region->view.name.data, err_text(err));
    if (err && (err != ERR_TIMEOUT || region->poll_ns == 0))
        region->poll_ns = core_now_ns(core) + POLL_NS;
    else if (region->poll_ns == 0)
        jetstream_gateway_copy_poll(region);
}

static void answer_written(void *arg, enum err err)
{
    struct jetstream_region *region = arg;
    if (!err && region->poll_ns != 0)
        region->copied_ns = region->asked_ns;
    poll_written(region, err);
}

static void set_silent(struct jetstream_region *region, bool is_silent)
{
    if (is_silent != region->view.is_silent && region->view.state != JETSTREAM_GATEWAY_UNKNOWN)
        log_info(core_logger(region->gateway->js->core), "jetstream", "the region %.*s %s",
                 (int)region->view.name.size, (const char *)region->view.name.data,
                 is_silent ? "does not answer" : "answers again");
    region->view.is_silent = is_silent;
}

static void poll_answered(struct jetstream_gateway_ask *ask, struct slice answer)
{
    struct jetstream_region *region = CONTAINER_OF(ask, struct jetstream_region, poll);
    struct slice shards[JETSTREAM_SHARD_COUNT] = {0};
    if (!region->gateway->is_stopping)
        set_silent(region, answer.size == 0);
    region->poll_timeout_ns =
        answer.size > 0 ? POLL_TIMEOUT_NS : MIN(2 * region->poll_timeout_ns, POLL_TIMEOUT_NS);
    enum err err = answer.size == 0 ? ERR_TIMEOUT
                                    : jetstream_gateway_frame_read_shards(
                                          slice_make(answer.data + 1, answer.size - 1), shards);
    if (err) {
        poll_written(region, err);
        return;
    }
    bool is_settled = answer.data[0] == 0 && !region->has_claimed, has_changes = false;
    for (unsigned i = 0; i < JETSTREAM_SHARD_COUNT; i++) {
        /* Either the push or the answer may be the newer one, so the next poll decides. */
        if (region->is_pushed[i] && shards[i].data) {
            shards[i] = SLICE_NULL;
            is_settled = false;
        }
        has_changes |= shards[i].data != NULL;
    }
    if (answer.data[0] & JETSTREAM_GATEWAY_HAS_MORE)
        region->poll_ns = 0;
    struct jetstream_gateway_write write = {.region = region->view.name,
                                            .state = is_settled ? JETSTREAM_GATEWAY_MEMBER
                                                                : JETSTREAM_GATEWAY_UNSETTLED,
                                            .shards = shards,
                                            .done = answer_written,
                                            .arg = region};
    if (!has_changes && write.state == region->view.state)
        answer_written(region, ERR_OK);
    else if ((err = jetstream_gateway_write(region->gateway, &write)))
        poll_written(region, err);
}

/* A region that has had JetStream may have it again, and is only silent. */
static void note_unserved(struct jetstream_region *region)
{
    struct jetstream_gateway_write write = {.region = region->view.name,
                                            .state = JETSTREAM_GATEWAY_ABSENT,
                                            .done = poll_written,
                                            .arg = region};
    if (region->view.state != JETSTREAM_GATEWAY_ABSENT)
        set_silent(region, true);
    region->poll_ns = 1; /* it is polled as soon as it is connected */
    region->poll_timeout_ns = 0;
    if (region->view.is_connected && region->view.state == JETSTREAM_GATEWAY_UNKNOWN)
        region->is_polling = jetstream_gateway_write(region->gateway, &write) == ERR_OK;
}

void jetstream_gateway_copy_poll(struct jetstream_region *region)
{
    struct jetstream_gateway *gateway = region->gateway;
    uint64_t now_ns = core_now_ns(gateway->js->core);
    if (region->is_polling || jetstream_gateway_term(gateway) == 0)
        return;
    if (!region->view.has_jetstream)
        note_unserved(region);
    if (!region->view.has_jetstream || now_ns < region->poll_ns)
        return;
    const struct jetstream_distant_copy *copy =
        jetstream_distant_copy(gateway->js->distant, region->view.name);
    uint8_t digests[DIGESTS_SIZE] = {0};
    struct text body = {0};
    for (unsigned i = 0; copy && i < JETSTREAM_SHARD_COUNT; i++)
        be64_put(digests + i * sizeof(uint64_t), copy->shards[i] ? copy->shards[i]->digest : 0);
    text_add(&body, slice_make(digests, sizeof(digests)));
    memset(region->is_pushed, 0, sizeof(region->is_pushed));
    region->has_claimed = false;
    region->is_polling = true;
    region->asked_ns = now_ns;
    region->poll_timeout_ns = MAX(region->poll_timeout_ns, FIRST_TIMEOUT_NS);
    region->poll_ns = now_ns + POLL_NS;
    region->poll = (struct jetstream_gateway_ask){.region = region->view.name,
                                                  .kind = JETSTREAM_GATEWAY_POLL,
                                                  .deadline_ns = now_ns + region->poll_timeout_ns,
                                                  .done = poll_answered};
    jetstream_gateway_ask_send(gateway, &region->poll, &body);
    text_deinit(&body);
}

void jetstream_gateway_copy_poll_early(struct jetstream_region *region)
{
    if (region->is_polling || region->view.is_silent)
        return;
    region->poll_ns = 1;
    jetstream_gateway_copy_poll(region);
}

void jetstream_gateway_copy_serve_poll(struct jetstream_gateway *gateway,
                                       const struct jetstream_gateway_question *question)
{
    uint64_t digests[JETSTREAM_SHARD_COUNT];
    struct text answer = {0};
    if (question->body.size < DIGESTS_SIZE) {
        jetstream_gateway_ask_answer(gateway, question, SLICE_NULL);
        return;
    }
    for (unsigned i = 0; i < JETSTREAM_SHARD_COUNT; i++)
        digests[i] = be64_get(question->body.data + i * sizeof(uint64_t));
    text_add(&answer, slice_make("", 1));
    bool is_all = jetstream_gateway_own_add_changed(gateway, digests, &answer);
    if (!answer.failed)
        answer.data[0] = (char)((is_all ? 0 : JETSTREAM_GATEWAY_HAS_MORE) |
                                (list_empty(&gateway->claims) ? 0 : JETSTREAM_GATEWAY_HAS_CLAIMS));
    jetstream_gateway_ask_answer(gateway, question,
                                 answer.failed ? SLICE_NULL : text_slice(&answer));
    text_deinit(&answer);
}

/* --- pushing ---------------------------------------------------------------------------------- */

struct push {
    jetstream_gateway_done_fn done;
    void *arg;
    size_t left;
    struct arena arena; /* has the parts */
};

struct push_part {
    struct jetstream_gateway_ask ask;
    struct push *push;
};

static void push_answered(struct jetstream_gateway_ask *ask, struct slice answer)
{
    struct push *push = CONTAINER_OF(ask, struct push_part, ask)->push;
    if (--push->left > 0)
        return;
    push->done(push->arg, ERR_OK);
    arena_deinit(&push->arena);
    free(push);
}

static void push_send(struct jetstream_gateway *gateway, struct push *push, struct slice region,
                      const struct text *body)
{
    struct push_part *part = arena_alloc(&push->arena, sizeof(*part));
    region = arena_copy(&push->arena, region);
    if (!part || !region.data)
        return; /* its next poll finds the change */
    *part = (struct push_part){{.region = region,
                                .kind = JETSTREAM_GATEWAY_PUSH,
                                .deadline_ns = core_now_ns(gateway->js->core) + PUSH_TIMEOUT_NS,
                                .done = push_answered},
                               push};
    push->left++;
    jetstream_gateway_ask_send(gateway, &part->ask, body);
}

enum err jetstream_gateway_push(const struct jetstream_account *account, struct slice name,
                                jetstream_gateway_done_fn done, void *arg)
{
    struct jetstream_gateway *gateway = account->js->gateway;
    struct push *push = malloc(sizeof(*push));
    struct text body = {0};
    if (!push)
        return ERR_NO_MEMORY;
    *push = (struct push){.done = done, .arg = arg};
    arena_init(&push->arena, 0);
    jetstream_gateway_own_add(gateway, jetstream_shard_index(account->name, name), &body);
    bool is_leader = jetstream_gateway_term(gateway) != 0;
    for (const struct jetstream_gateway_region *at = NULL;
         is_leader && (at = jetstream_gateway_next(gateway, at));)
        if (at->has_jetstream && !(at->is_silent && at->state == JETSTREAM_GATEWAY_EXCUSED))
            push_send(gateway, push, at->name, &body);
    text_deinit(&body);
    if (push->left > 0)
        return ERR_OK;
    arena_deinit(&push->arena);
    free(push);
    return ERR_NOT_FOUND;
}

void jetstream_gateway_copy_serve_push(struct jetstream_gateway *gateway,
                                       const struct jetstream_gateway_question *question)
{
    struct jetstream_region *region = jetstream_gateway_region(gateway, question->region);
    struct slice shards[JETSTREAM_SHARD_COUNT] = {0};
    if (!region || jetstream_gateway_frame_read_shards(question->body, shards) != ERR_OK) {
        jetstream_gateway_ask_answer(gateway, question, SLICE_NULL);
        return;
    }
    for (unsigned i = 0; i < JETSTREAM_SHARD_COUNT; i++)
        region->is_pushed[i] |= shards[i].data != NULL;
    /* A region that has a copy must be remembered. */
    bool is_member = region->view.state == JETSTREAM_GATEWAY_MEMBER;
    struct jetstream_gateway_write write = {.region = question->region,
                                            .state = is_member ? JETSTREAM_GATEWAY_UNKNOWN
                                                               : JETSTREAM_GATEWAY_UNSETTLED,
                                            .shards = shards};
    jetstream_gateway_ask_answer_after(gateway, question, write, 0);
}
