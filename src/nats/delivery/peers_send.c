// Decides which peers may get a message, and writes its frames on the publisher's core.
// SPDX-License-Identifier: Apache-2.0
//
// Finished frames go to the core of their route in parcels, which carry back-pressure to the
// publisher. That core only queues them (peers_output.c).
#include "lib/base/shrinkable.h"
#include "nats/delivery/account_copy.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/pace.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/share.h"
#include "nats/delivery/trace.h"
#include "nats/delivery/view.h"

#define OUT_SIZE SHRINKABLE("nats: output buffer of a route", 32768, 1)

/* --- frames ----------------------------------------------------------------------------------- */

static uint8_t *reserve(struct nats_core *home, struct nats_link *link, size_t size)
{
    if (link->out && link->out->capacity - link->out_used < size && buf_is_exclusive(link->out))
        link->out_used = 0;
    if (!link->out || link->out->capacity - link->out_used < size) {
        buf_unref(link->out);
        link->out = buf_pool_get(core_buffers(home->core), MAX(size, (size_t)OUT_SIZE));
        link->out_used = 0;
    }
    return link->out ? link->out->data + link->out_used : NULL;
}

/* Takes the bytes that were written to the link's buffer up to end. */
static struct buf_range take_written(struct nats_link *link, const uint8_t *end)
{
    struct buf_range range = {link->out, link->out_used,
                              (uint32_t)(end - link->out->data) - link->out_used};
    link->out_used += range.size;
    return range;
}

/* Passes the parts of a frame to that core. */
static enum bus_send_result send_parts(struct nats_core *home, unsigned core,
                                       const struct nats_message *message,
                                       const struct nats_frames *parts, size_t count)
{
    bool is_full = false;
    if (home == &home->nats->cores[core]) {
        for (size_t i = 0; i < count; i++)
            is_full |= nats_peers_output_write(home->peers, &parts[i]);
    } else if (nats_parcel_add_frames(home, core, message, parts, count)) {
        is_full = metric_get(&home->peers->output->full[parts->place]);
    } else {
        return BUS_NOT_SENT;
    }
    return is_full ? BUS_SENT_FULL : BUS_SENT;
}

bool nats_peers_send_lines(struct nats_core *home, uint32_t place, struct slice lines,
                           bool is_control)
{
    struct nats_link *link = home->peers->places[place];
    uint8_t *at = reserve(home, link, lines.size);
    if (!at)
        return false;
    const struct nats_frames frames = {.place = place,
                                       .route_id = link->peer.route_id,
                                       .range = take_written(link, slice_put(at, lines)),
                                       .is_control = is_control};
    core_task_post(home->core, &home->peers->task);
    return send_parts(home, nats_peers_core(home->peers, place), NULL, &frames, 1) != BUS_NOT_SENT;
}

/* buf holds the payload; if it is NULL, the payload is copied whatever its size. message is the
 * cause of the frame, and may be NULL. */
static enum bus_send_result send_frame(struct nats_core *home, struct nats_link *link,
                                       const struct wire_nats_route_frame *frame, struct buf *buf,
                                       const struct nats_message *message)
{
    struct slice payload = frame->payload;
    bool is_copied = !buf || payload.size <= NATS_COPY_MAX;
    size_t framing_size = wire_nats_route_framing_size(frame);
    bool fits = framing_size <= NATS_ROUTE_LINE_SIZE_MAX &&
                framing_size + payload.size <= NATS_ROUTE_BODY_SIZE_MAX;
    uint8_t *at = fits ? reserve(home, link, framing_size + (is_copied ? payload.size : 0)) : NULL;
    if (!at)
        return BUS_NOT_SENT;
    struct nats_frames parts[3];
    size_t count = is_copied ? 1 : 3;
    at = wire_nats_route_put_head(at, frame);
    if (is_copied) {
        at = slice_put(at, payload);
    } else {
        parts[0].range = take_written(link, at);
        parts[1].range =
            (struct buf_range){buf, (uint32_t)(payload.data - buf->data), (uint32_t)payload.size};
    }
    parts[count - 1].range = take_written(link, wire_nats_route_put_tail(at, frame));
    for (size_t i = 0; i < count; i++) {
        parts[i].place = link->place;
        parts[i].route_id = link->peer.route_id;
        parts[i].is_control = false;
        parts[i].is_rest = i > 0;
        parts[i].messages = i == 0 && frame->account.data;
        parts[i].bytes = i == 0 ? payload.size : 0;
    }
    unsigned core =
        link->stays_here ? core_id(home->core) : nats_peers_core(home->peers, link->place);
    return send_parts(home, core, message, parts, count);
}

static void set_origin(struct wire_nats_route_extension *extension, const struct bus_origin *origin)
{
    if (!origin || !origin->is_set)
        return;
    extension->flags |= WIRE_NATS_ROUTE_ORIGIN;
    extension->mask = origin->mask;
    extension->topic = origin->topic;
}

void nats_peers_set_origin(struct nats_core *home, const struct nats_link *link,
                           const struct nats_message *message,
                           struct wire_nats_route_extension *extension)
{
    /* Any other peer would not find the topic, and deny every client. The anonymous user stands
     * for them, and has been checked here. */
    if (message->origin.is_set &&
        (message->origin.mask != 0 || nats_authorizer_peer_checks(home, message, link)))
        set_origin(extension, &message->origin);
}

enum bus_send_result nats_peers_send_frame(struct nats_core *home, struct nats_link *link,
                                           const struct wire_nats_route_frame *frame,
                                           struct buf *buf)
{
    enum bus_send_result result = send_frame(home, link, frame, buf, NULL);
    if (home->parcels_open > 0)
        core_task_post(home->core, &home->peers->task);
    return result;
}

struct wire_nats_route_frame nats_peers_frame_of(const struct nats_core *home,
                                                 const struct bus_addressed *addressed)
{
    const struct bus_message *message = &addressed->message;
    struct wire_nats_route_frame frame = {
        .op = WIRE_NATS_ROUTE_EXTENDED,
        .account = nats_account_state_name(home, message->account),
        .subject = message->subject,
        .reply = message->reply,
        .header_size = message->header_size,
        .payload = message->payload.buf ? buf_range_slice(message->payload) : SLICE_NULL,
        .extension = {.flags = (message->is_forwarded ? WIRE_NATS_ROUTE_FORWARDED : 0) |
                               (message->asker ? WIRE_NATS_ROUTE_ASKER : 0) |
                               (message->is_placed ? WIRE_NATS_ROUTE_PLACED : 0),
                      .asker = message->asker,
                      .client = message->client,
                      .endpoint = addressed->endpoint,
                      .envelope = addressed->envelope,
                      .run_as = message->run_as}};
    CHECK(message->header_size <= frame.payload.size);
    return frame;
}

enum bus_send_result nats_peers_send_addressed(struct bus_peers *bus, const struct bus_peer *to,
                                               const struct bus_addressed *addressed)
{
    struct nats_peers *peers = CONTAINER_OF(bus, struct nats_peers, bus);
    const struct nats_link *known = CONTAINER_OF(to, struct nats_link, peer);
    struct nats_link *link = peers->places[known->place];
    struct wire_nats_route_frame frame = nats_peers_frame_of(peers->home, addressed);
    CHECK(addressed->endpoint.size > 0);
    if (!link || link->peer.route_id != to->route_id || !to->is_leat || !frame.account.data)
        return BUS_NOT_SENT;
    set_origin(&frame.extension, addressed->message.origin);
    link->stays_here = addressed->is_handed_over && peers->egresses[link->place];
    enum bus_send_result result =
        nats_peers_send_frame(peers->home, link, &frame, addressed->message.payload.buf);
    link->stays_here = false;
    return result;
}

void nats_peers_send_answer(struct nats_core *home, uint32_t place, uint32_t core, uint64_t ticket)
{
    struct nats_link *link = home->peers->places[place];
    struct wire_nats_route_frame frame = {
        .op = WIRE_NATS_ROUTE_EXTENDED,
        .extension = {.flags = WIRE_NATS_ROUTE_ANSWER, .core = core, .ticket = ticket}};
    if (link && link->reports_answers)
        (void)send_frame(home, link, &frame, NULL, NULL);
}

/* --- published messages ----------------------------------------------------------------------- */

/* Each member of a KRaft cluster reads the cluster's topics for its own subscribers. */
static bool is_read_there(const struct nats_link *link, const struct nats_message *message)
{
    return message->source && message->source->is_cluster_topic && link->is_member;
}

bool nats_peers_admits(struct nats_core *home, uint32_t place, const struct nats_message *message,
                       struct slice group)
{
    const struct nats_link *link = home->peers->places[place];
    const struct security_permissions *permissions = home->config->cluster.permissions;
    struct slice to = nats_conn_address(message);
    bool is_passed_on = message->peer != 0 || message->hops > 0;
    if (link && link->is_gateway)
        return nats_gateways_admits(home, link, message, group);
    if (!link || (is_passed_on && !group.data) || (message->via & (NATS_VIA_HUB | NATS_VIA_PLACED)))
        return false;
    bool is_outsider = !link->is_member;
    if ((message->via & NATS_VIA_PERSONAL) && is_outsider)
        return false;
    /* A nats-server would deliver these a second time to subscribers outside the group. */
    if (!link->peer.is_leat && (is_passed_on || (message->via & NATS_VIA_IMPORT)))
        return false;
    /* The asker of an answer is never a client of a nats-server. */
    if (!link->peer.is_leat && !message->to.data && (message->via & NATS_VIA_ANSWER) &&
        nats_answers_is_private(home, message))
        return false;
    if (message->source && message->source->is_cluster_topic &&
        (!home->peers->is_first || (!is_outsider && !group.data)))
        return false;
    if (group.data && message->account == 0 && nats_view_has(&home->global, to) &&
        !is_read_there(link, message))
        return false;
    if (permissions && !security_permissions_deliver(permissions, to, nats_share_group_name(group)))
        return false;
    return !home->is_guarded || nats_authorizer_may_forward(home, message, link);
}

static void group_add(struct nats_link *link, struct slice group)
{
    if (link->groups.size > 0)
        text_add_text(&link->groups, " ");
    text_add(&link->groups, group);
}

void nats_peers_add(struct nats_peers *peers, uint32_t place, struct slice group)
{
    struct nats_link *link = peers->places[place];
    if (!link->is_target) {
        link->is_target = true;
        link->next_target = peers->targets;
        peers->targets = link;
    }
    if (group.data)
        group_add(link, group);
}

static bool fits_line(const struct wire_nats_route_frame *frame)
{
    return wire_nats_route_is_word(frame->subject) &&
           (!frame->reply.data || wire_nats_route_is_word(frame->reply));
}

/* Makes the frame an XMSG if RMSG cannot say everything about the message. */
static void extend(struct nats_core *home, const struct nats_link *link,
                   const struct nats_message *message, struct wire_nats_route_frame *frame)
{
    bool is_tracked =
        home->loads && link->reports_answers && frame->reply.data && frame->groups.size > 0;
    bool is_groups_only = message->hops > 0 || is_read_there(link, message);
    bool is_answer = message->via & NATS_VIA_ANSWER;
    /* Only the deliveries and heartbeats for a mirror or source need the flag. */
    bool is_distant =
        (message->via & NATS_VIA_DISTANT) && (message->to.data || message->header_size > 0);
    /* A part of a batch, backup or restore must name its user even if it expects no reply. */
    bool has_asker =
        message->asker != 0 && (is_answer || message->reply.data || message->header_size > 0 ||
                                slice_has_prefix_text(frame->subject, "$JS.SNAPSHOT."));
    uint64_t flags =
        (has_asker ? WIRE_NATS_ROUTE_ASKER : 0) | (is_answer ? WIRE_NATS_ROUTE_FOR_ASKER : 0) |
        (is_groups_only ? WIRE_NATS_ROUTE_GROUPS_ONLY : 0) |
        (message->names_client ? WIRE_NATS_ROUTE_NAMES_CLIENT : 0) |
        (message->via & NATS_VIA_DESCRIBED ? WIRE_NATS_ROUTE_DESCRIBED : 0) |
        (message->is_last ? WIRE_NATS_ROUTE_LAST : 0) |
        (message->is_forwarded ? WIRE_NATS_ROUTE_FORWARDED : 0) |
        (message->is_unchecked ? WIRE_NATS_ROUTE_UNCHECKED : 0) |
        (message->trace ? WIRE_NATS_ROUTE_TRACED : 0) | (message->leaf ? WIRE_NATS_ROUTE_LEAF : 0) |
        (is_tracked ? WIRE_NATS_ROUTE_TRACKED : 0) | (is_distant ? WIRE_NATS_ROUTE_DISTANT : 0) |
        (message->via & NATS_VIA_PERSONAL ? WIRE_NATS_ROUTE_PERSONAL : 0);
    if (!flags && !message->to.data && !message->also_size && !message->run_as_size &&
        !message->origin.is_set && fits_line(frame))
        return;
    frame->op = WIRE_NATS_ROUTE_EXTENDED;
    frame->extension = (struct wire_nats_route_extension){
        .flags = flags,
        .hops = message->hops,
        .asker = message->asker,
        .core = core_id(home->core),
        .leaf = nats_leaves_origin_flip(message->leaf, message->account),
        .also = slice_make(frame->subject.data + frame->subject.size, message->also_size),
        .shown = message->to.data ? message->subject : SLICE_NULL,
        .run_as = slice_make(frame->payload.data + frame->payload.size + 2, message->run_as_size)};
    nats_peers_set_origin(home, link, message, &frame->extension);
}

/* Adapts the frame to a nats-server or a gateway; scratch holds the new reply subject. Returns
 * false if the message cannot be sent. */
static bool restrict_frame(struct nats_core *home, const struct nats_link *link,
                           const struct nats_message *message, struct wire_nats_route_frame *frame,
                           struct text *scratch)
{
    static const char ack[] = "$JS.ACK.";
    const struct nats_conn *publisher = message->publisher;
    if (message->leaf && link->reads_lmsg && publisher && publisher->account == message->account)
        frame->leaf = publisher->leaf_cluster;
    if (!link->has_headers) {
        frame->payload = slice_make(frame->payload.data + frame->header_size,
                                    frame->payload.size - frame->header_size);
        frame->header_size = 0;
    }
    struct slice prefix =
        link->is_gateway ? nats_gateways_prefix_for(home, link, message) : SLICE_NULL;
    bool is_delivery = message->to.data && message->reply.size >= sizeof(ack) &&
                       memcmp(message->reply.data, ack, sizeof(ack) - 1) == 0;
    if (prefix.data || is_delivery) {
        text_add(scratch, prefix);
        text_add(scratch, frame->reply);
        text_add_text(scratch, is_delivery ? "@" : "");
        text_add(scratch, is_delivery ? message->subject : SLICE_NULL);
        frame->reply = text_slice(scratch);
    }
    return !scratch->failed && fits_line(frame);
}

static enum bus_send_result send_traced(struct nats_core *home, struct nats_link *link,
                                        const struct nats_message *message,
                                        struct wire_nats_route_frame *frame)
{
    struct nats_trace_route route = {link->peer.route_id, link->peer.name,    link->traces,
                                     message->account,    frame->header_size, link->is_gateway};
    struct text payload = {0};
    enum bus_send_result result = BUS_SENT;
    if (nats_trace_forward(message->trace, &route, frame->payload, &payload)) {
        if (frame->header_size > 0) {
            frame->header_size += (uint32_t)(payload.size - frame->payload.size);
            frame->payload = text_slice(&payload);
        }
        result = payload.failed ? BUS_NOT_SENT : send_frame(home, link, frame, NULL, message);
    }
    text_deinit(&payload);
    return result;
}

static enum bus_send_result send_message(struct nats_core *home, struct nats_link *link,
                                         const struct nats_message *message)
{
    struct wire_nats_route_frame frame; /* only the fields that are written are set */
    struct text scratch = {0};
    DCHECK(message->peer == 0 || link->groups.size > 0 || link->groups.failed); /* invariant 12 */
    DCHECK(!(message->via & NATS_VIA_HUB)); /* invariant 3 of nats/leaf */
    frame.op = WIRE_NATS_ROUTE_MESSAGE;
    frame.account = nats_account_state_name(home, message->account);
    frame.subject = nats_conn_address(message);
    frame.reply = nats_gateways_reply(message);
    frame.leaf = SLICE_NULL;
    frame.groups = slice_make(link->groups.data, link->groups.size);
    frame.header_size = message->header_size;
    frame.payload = buf_range_slice(message->payload);
    bool is_complete = true;
    if (link->peer.is_leat)
        extend(home, link, message, &frame);
    else if (link->is_gateway && message->asker != 0 && nats_gateways_needs_asker(link, message))
        is_complete = nats_gateways_extend(home, link, message, &frame, &scratch);
    else
        is_complete = restrict_frame(home, link, message, &frame, &scratch);
    if ((message->via & NATS_VIA_UNEXPORTED) && (link->peer.is_leat || link->reads_unexported)) {
        group_add(link, SLICE_LITERAL(NATS_PEERS_UNEXPORTED));
        frame.groups = text_slice(&link->groups);
    }
    enum bus_send_result result = BUS_NOT_SENT;
    if (frame.account.data && !link->groups.failed && is_complete)
        result = message->trace ? send_traced(home, link, message, &frame)
                                : send_frame(home, link, &frame, message->payload.buf, message);
    if (scratch.data)
        text_deinit(&scratch);
    return result;
}

/* A nats-server would pass the description of the client on to its subscribers. */
static NOINLINE enum bus_send_result
send_undescribed(struct nats_core *home, struct nats_link *link, const struct nats_message *message)
{
    struct nats_message plain;
    if (!nats_account_copy_undescribed(home, message, &plain))
        return BUS_NOT_SENT;
    enum bus_send_result result = send_message(home, link, &plain);
    buf_unref(plain.payload.buf);
    return result;
}

void nats_peers_send(struct nats_core *home, struct nats_message *message)
{
    struct nats_link *link;
    while ((link = home->peers->targets) != NULL) {
        home->peers->targets = link->next_target;
        link->is_target = false;
        enum bus_send_result result = (message->via & NATS_VIA_DESCRIBED) && !link->peer.is_leat
                                          ? send_undescribed(home, link, message)
                                          : send_message(home, link, message);
        if (link->groups.size > 0 || link->groups.failed)
            text_clear(&link->groups);
        if (result == BUS_NOT_SENT)
            metric_add(&home->counters.dropped, 1);
        else if (message->to.data || !message->publisher)
            nats_pace_place(home, link->place, message);
        if (result != BUS_SENT_FULL)
            continue;
        message->met_full = true;
        if (message->publisher)
            nats_stall_begin(message->publisher, NULL);
    }
}
