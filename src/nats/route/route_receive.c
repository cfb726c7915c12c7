// Delivers the messages of a route or a gateway to subscribers, topics and endpoints.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/bus/refusal.h"
#include "lib/wire/nats_headers.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/bound.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/permit.h"
#include "nats/delivery/publish.h"
#include "nats/delivery/queue_sweep.h"
#include "nats/delivery/refusal.h"
#include "nats/delivery/trace.h"
#include "nats/route/route.h"
#include "nats/view/view.h"

#define ACK_PREFIX "$JS.ACK."
#define ACK_DOTS   8 /* in the shortest subject for acknowledgements */

static bool has_header(const struct wire_nats_route_frame *frame, const char *name)
{
    return frame->header_size > 0 &&
           memmem(frame->payload.data, frame->header_size, name, strlen(name)) != NULL;
}

bool nats_route_receive_account(const struct nats_core *home, struct slice name, uint32_t *out)
{
    if (name.size == 2 && name.data[0] == '$' && name.data[1] == 'G') {
        *out = 0;
        return true;
    }
    const struct nats_account *account = nats_config_account(home->config, name);
    if (account)
        *out = account->shared->number;
    return account != NULL;
}

static struct buf_range range_of(struct buf *buf, struct slice bytes)
{
    return (struct buf_range){buf, (uint32_t)(bytes.data - buf->data), (uint32_t)bytes.size};
}

static struct bus_origin origin_of(const struct wire_nats_route_extension *extension)
{
    return (struct bus_origin){.is_set = extension->flags & WIRE_NATS_ROUTE_ORIGIN,
                               .mask = extension->mask,
                               .topic = extension->topic};
}

struct bus_endpoint *nats_route_receive_endpoint(const struct nats_core *home,
                                                 const struct wire_nats_route_frame *frame)
{
    list_for_each (node, &home->peers->endpoints) {
        struct bus_endpoint *endpoint = LIST_ENTRY(node, struct bus_endpoint, node);
        if (slice_equal(endpoint->name, frame->extension.endpoint))
            return endpoint;
    }
    return NULL;
}

void nats_route_receive_addressed(struct nats_core *home, struct nats_route *route,
                                  const struct wire_nats_route_frame *frame, struct buf *buf,
                                  uint32_t account)
{
    struct nats_conn *client = home->peers->egresses[route->place] ? route->io.client : NULL;
    const struct wire_nats_route_extension *extension = &frame->extension;
    struct bus_origin origin = origin_of(extension);
    struct bus_addressed addressed = {
        .endpoint = extension->endpoint,
        .envelope = extension->envelope,
        .message = {.account = account,
                    .subject = frame->subject,
                    .reply = frame->reply,
                    .header_size = frame->header_size,
                    .client = extension->client,
                    .run_as = extension->run_as,
                    .asker = extension->asker,
                    .payload = range_of(buf, frame->payload),
                    .is_forwarded = extension->flags & WIRE_NATS_ROUTE_FORWARDED,
                    .is_placed = extension->flags & WIRE_NATS_ROUTE_PLACED,
                    .origin = origin.is_set ? &origin : NULL,
                    .sender = nats_bus_sender(client)}};
    struct bus_endpoint *endpoint = nats_route_receive_endpoint(home, frame);
    if (nats_route_is_gateway(route) && !(endpoint && endpoint->is_for_regions))
        return; /* invariant 1 of nats/gateway */
    if (slice_equal_text(addressed.endpoint, BUS_REFUSAL_ENDPOINT) &&
        !nats_refusal_is_final(home, route->place, account, frame->reply))
        return;
    nats_announce_flush(home);
    if (endpoint)
        endpoint->receive(endpoint, &home->peers->places[route->place]->peer, &addressed);
    if (client)
        client->met_full |= addressed.message.is_full;
}

/* --- messages for subscribers ----------------------------------------------------------------- */

static void read_extension(const struct wire_nats_route_extension *extension,
                           struct nats_message *message)
{
    if (extension->shown.data) {
        message->to = message->subject;
        message->subject = extension->shown;
    }
    message->also_size = (uint32_t)extension->also.size;
    message->run_as_size = (uint32_t)extension->run_as.size;
    message->hops = extension->hops == NATS_QUEUE_SWEEP_HOPS
                        ? NATS_QUEUE_SWEEP_HOPS
                        : (uint8_t)MIN(extension->hops, (uint64_t)NATS_HOPS_MAX);
    message->names_client = extension->flags & WIRE_NATS_ROUTE_NAMES_CLIENT;
    message->is_last = extension->flags & WIRE_NATS_ROUTE_LAST;
    message->is_forwarded = extension->flags & WIRE_NATS_ROUTE_FORWARDED;
    message->is_unchecked = extension->flags & WIRE_NATS_ROUTE_UNCHECKED;
    message->origin = origin_of(extension);
    message->asker = extension->asker;
    if (extension->flags & WIRE_NATS_ROUTE_FOR_ASKER)
        message->via |= NATS_VIA_ANSWER;
    if (extension->flags & WIRE_NATS_ROUTE_DESCRIBED)
        message->via |= NATS_VIA_DESCRIBED;
    if (extension->flags & WIRE_NATS_ROUTE_LEAF)
        message->leaf = nats_leaves_origin_flip(extension->leaf, message->account);
    if (extension->flags & WIRE_NATS_ROUTE_GROUPS_ONLY)
        message->via |= NATS_VIA_GROUPS_ONLY;
    if (extension->flags & WIRE_NATS_ROUTE_DISTANT)
        message->via |= NATS_VIA_DISTANT;
    if (extension->flags & WIRE_NATS_ROUTE_PERSONAL)
        message->via |= NATS_VIA_PERSONAL;
}

/* A consumer of nats-server appends "@" and the subject of the message to the reply subject. */
static void split_ack(struct nats_message *message)
{
    struct slice reply = message->reply;
    unsigned dots = 0;
    for (size_t i = 0; i + 1 < reply.size; i++) {
        dots += reply.data[i] == '.';
        if (reply.data[i] != '@' || dots < ACK_DOTS)
            continue;
        message->to = message->subject;
        message->subject = slice_make(reply.data + i + 1, reply.size - i - 1);
        message->reply.size = i;
        return;
    }
}

/* Returns the NATS_VIA_ flags for the server's own groups that the frame names. */
static uint32_t read_groups(struct slice groups)
{
    struct slice name;
    uint32_t via = 0;
    while (wire_nats_route_next_word(&groups, &name))
        if (slice_equal_text(name, NATS_PEERS_UNEXPORTED))
            via |= NATS_VIA_UNEXPORTED;
        else if (nats_peers_is_own_group(name) &&
                 !slice_has_prefix_text(name, NATS_PEERS_IMPORT_GROUP))
            via |= slice_equal_text(name, NATS_PEERS_BOUND_GROUP) ? NATS_VIA_BOUND_GROUP
                                                                  : NATS_VIA_SERVICE_GROUP;
    return via;
}

/* A server without gateways cannot use the prefix, unless it leads to the gateways of a hub. */
static void read_routed_reply(const struct nats *nats, struct nats_message *message)
{
    message->has_routed_reply = nats->gateways != NULL;
    if (nats->gateways || !nats->leaves)
        message->reply = nats_leaves_unrouted(message->reply);
}

static void read_message(struct nats_route *route, const struct wire_nats_route_frame *frame,
                         struct buf *buf, struct nats_message *out)
{
    nats_conn_message_init(out, route->io.client, range_of(buf, frame->payload));
    out->subject = frame->subject;
    out->reply = frame->reply;
    if (nats_gateways_is_routed(frame->reply))
        read_routed_reply(route->io.client->home->nats, out);
    out->size_text = frame->size_text;
    out->header_text = frame->header_text;
    out->header_size = frame->header_size;
    out->peer = (uint16_t)route->place;
    out->via = frame->groups.size > 0 ? read_groups(frame->groups) : 0;
    bool is_gateway = nats_route_is_gateway(route);
    if (frame->op == WIRE_NATS_ROUTE_EXTENDED && is_gateway)
        nats_route_distant_read(route, frame, out);
    else if (frame->op == WIRE_NATS_ROUTE_EXTENDED)
        read_extension(&frame->extension, out);
    else if (frame->leaf.data)
        out->leaf = nats_leaves_origin(frame->leaf, out->account, false);
    if (nats_route_is_leat(route))
        return;
    out->via |= NATS_VIA_FOREIGN | (is_gateway ? NATS_VIA_DISTANT : 0);
    if (frame->op == WIRE_NATS_ROUTE_MESSAGE && slice_has_prefix_text(out->reply, ACK_PREFIX))
        split_ack(out);
    if (is_gateway)
        nats_route_distant_name_asker(route, out);
    /* Only a Leat node may say on whose behalf a message is sent. */
    if (is_gateway ? !nats_route_distant_is_served(route, out)
                   : has_header(frame, WIRE_NATS_RUN_AS))
        out->via |= NATS_VIA_CLIENTS_ONLY;
}

static struct wire_nats_request request_of(const struct nats_message *message)
{
    return (struct wire_nats_request){.op = WIRE_NATS_PUB,
                                      .subject = nats_conn_address(message),
                                      .reply = message->reply,
                                      .header_size = message->header_size,
                                      .payload = buf_range_slice(message->payload)};
}

static void spread(const struct nats_route *route, struct nats_message *message)
{
    struct nats_core *home = route->io.client->home;
    if (message->via & NATS_VIA_PLACED)
        nats_route_distant_deliver(route, message);
    else if (message->account != 0)
        nats_account_import_receive(home, message, route->rtt_ns);
    else if (!nats_publish_spread(home, message))
        nats_refusal_send(home, message);
}

/* The sender has chosen this node to store the message. */
static void store(const struct nats_route *route, const struct nats_message *message)
{
    struct nats_core *home = route->io.client->home;
    struct wire_nats_request request = request_of(message);
    const struct nats_bound *bound = nats_bound_find(&home->global, request.subject);
    request.reply = nats_gateways_reply(message);
    route->io.client->asker = message->asker;
    if (bound && !bound->topic->stream_config &&
        (!home->is_guarded || nats_authorizer_may_publish(route->io.client, request.subject)))
        nats_view_publish_bound(route->io.client, &request, bound->topic);
    route->io.client->asker = 0;
}

/* Services check the ACLs of a nats-server's clients as those of the anonymous user. */
static void spread_anonymous(const struct nats_route *route, struct nats_message *message)
{
    struct nats_message named;
    if (!nats_account_import_add_run_as(route->io.client, message, &named))
        return;
    spread(route, &named);
    buf_unref(named.payload.buf);
}

static void deliver(const struct nats_route *route, struct nats_message *message)
{
    struct nats_core *home = route->io.client->home;
    if (home->is_guarded && (message->via & NATS_VIA_FOREIGN) &&
        (nats_account_import_needs_run_as(route->io.client) ||
         slice_has_prefix_text(message->subject, "$JS.")))
        spread_anonymous(route, message);
    else
        spread(route, message);
    if ((message->via & NATS_VIA_BOUND_GROUP) && message->account == 0 && !message->to.data &&
        !(message->trace && nats_trace_is_only(message->trace)))
        store(route, message);
}

static bool is_admitted(const struct nats_route *route, const struct nats_message *message)
{
    struct nats_core *home = route->io.client->home;
    const struct nats_link *link = home->peers->places[route->place];
    const struct security_permissions *permissions =
        link->is_gateway ? NULL : route->joined_config->cluster.permissions;
    struct slice to = nats_conn_address(message);
    if (to.size == 0 || (permissions && !security_permissions_publish(permissions, to)))
        return false;
    /* Below the prefix there are only records, which a member sends to queue groups. */
    if (message->account == 0 && nats_view_has(&home->global, to))
        return link->is_member && (message->via & NATS_VIA_GROUPS_ONLY);
    if (!home->is_guarded || (!(message->via & NATS_VIA_FOREIGN) &&
                              nats_authorizer_trusts(route->io.client, message, link)))
        return true;
    struct wire_nats_request request = request_of(message);
    if (message->to.data)
        request.reply = SLICE_NULL; /* each subscriber is checked against the consumer's stream */
    if (link->is_gateway && nats_authorizer_is_flow_request(&request))
        request.reply = SLICE_NULL;
    /* The other region could not keep a masked message from the users without that mask. */
    bool is_allowed = (nats_authorizer_is_owner(route->io.client, message, link) ||
                       nats_authorizer_may_publish(route->io.client, to)) &&
                      !(link->is_gateway && nats_authorizer_is_masked(route->io.client, to)) &&
                      !nats_authorizer_find_denied(route->io.client, &request).data;
    if (!is_allowed && link->is_gateway)
        nats_route_distant_refuse(route, message);
    return is_allowed;
}

/* The node at which a message enters the cluster publishes it for all nodes, to the queue groups
 * that the frame names. An answer with a prefix has met no subscriber yet, so it is for all
 * subscribers, including those of other clusters. Returns false if the message goes nowhere. */
static bool read_entry(const struct nats_route *route, struct nats_message *message)
{
    const struct nats_core *home = route->io.client->home;
    struct slice *to = message->to.data ? &message->to : &message->subject;
    bool is_answer = nats_gateways_is_routed(*to) && nats_gateways_leads_here(home, *to);
    if (!is_answer && !nats_route_is_gateway(route))
        return true;
    message->peer = 0;
    message->via |= NATS_VIA_FOREIGN | (is_answer ? 0 : NATS_VIA_GATEWAY | NATS_VIA_LEAF);
    /* The answering region would otherwise get JetStream's answer back, for all subscribers. */
    if (message->via & NATS_VIA_ANSWER)
        message->via |= NATS_VIA_GATEWAY;
    if (is_answer) {
        *to = nats_leaves_unrouted(*to);
        message->via |= NATS_VIA_BOUND_GROUP;
        /* The account's first subscription may not have been announced to this core yet. */
        (void)nats_account_state_open(route->io.client->home, message->account);
    }
    /* If this node cannot store the message, a peer that can gets it in the bound group. */
    if (message->account != 0 || !nats_bound_find(&route->io.client->home->global, *to))
        message->via &= (uint32_t)~NATS_VIA_BOUND_GROUP;
    /* Messages arrive on the connection that the other cluster has opened. */
    return !nats_gateways_is_routed(*to) && !(nats_route_is_gateway(route) && route->is_solicited);
}

static void receive_message(struct nats_route *route, const struct wire_nats_route_frame *frame,
                            struct buf *buf)
{
    struct nats_core *home = route->io.client->home;
    struct nats_message message;
    read_message(route, frame, buf, &message);
    if ((home->nats->gateways && !read_entry(route, &message)) || !is_admitted(route, &message))
        return;
    if (nats_route_is_gateway(route) && nats_gateways_is_routed(frame->subject) &&
        nats_gateways_pass_answer(home, &message, frame->subject))
        return;
    bool is_traced = frame->op == WIRE_NATS_ROUTE_EXTENDED
                         ? frame->extension.flags & WIRE_NATS_ROUTE_TRACED
                         : !nats_route_is_leat(route) && has_header(frame, "Nats-Trace-Hop");
    if (is_traced) {
        struct wire_nats_request request = request_of(&message);
        route->io.client->connect.name = home->peers->places[route->place]->peer.name;
        if (!nats_trace_begin(route->io.client, &request, &message.trace))
            return;
    }
    struct bus_observer *observer = home->bus->bus.observer;
    if (observer)
        observer->arrived(observer, message.account, nats_conn_address(&message),
                          slice_make(frame->payload.data, frame->header_size));
    if (home->loads && message.peer != 0)
        nats_queue_observe(home, &message);
    home->peers->frame = frame;
    home->named_groups = frame->groups;
    deliver(route, &message);
    home->named_groups = SLICE_NULL;
    home->peers->frame = NULL;
    if (is_traced)
        nats_trace_end(home, message.trace);
}

static NOINLINE void receive_permit_request(struct nats_route *route,
                                            const struct wire_nats_route_frame *frame,
                                            struct buf *buf)
{
    struct nats_message message;
    read_message(route, frame, buf, &message);
    if (message.to.data && is_admitted(route, &message))
        nats_permit_answer(route->io.client->home, &message, frame);
}

/* Makes the route's client the anonymous user of the account. */
static void enter_account(struct nats_route *route, uint32_t account)
{
    struct nats_core *home = route->io.client->home;
    route->io.client->account = account;
    route->io.client->principal = &security_principal_anonymous;
    if (account == 0)
        return;
    nats_authorizer_anonymous(home, account, &route->io.principal);
    route->io.client->principal = &route->io.principal;
}

void nats_route_receive(struct nats_route *route, const struct wire_nats_route_frame *frame,
                        struct buf *buf)
{
    struct nats_core *home = route->io.client->home;
    const struct wire_nats_route_extension *extension =
        frame->op == WIRE_NATS_ROUTE_EXTENDED ? &frame->extension : NULL;
    uint32_t account;
    if (extension && (extension->flags & WIRE_NATS_ROUTE_ANSWER)) {
        if (extension->core < home->nats->core_count && !nats_route_is_gateway(route))
            nats_queue_report(home, (uint32_t)extension->core, route->place, extension->ticket);
        return;
    }
    bool is_addressed = extension && extension->endpoint.data;
    bool is_of_peer = is_addressed && !nats_route_is_gateway(route);
    if (is_of_peer && slice_equal_text(extension->endpoint, NATS_PERMIT_GRANT)) {
        nats_permit_grant(home, extension->core, extension->ticket);
        return;
    }
    bool wants_permit = is_of_peer && slice_equal_text(extension->endpoint, NATS_PERMIT_REQUEST);
    is_addressed &= !wants_permit;
    bool is_away = home != route->routes->home; /* core 0 has then seen what concerns it */
    if (is_addressed && !is_away) {
        nats_route_resolve_deliver(route, frame, buf);
        return;
    }
    if (!nats_route_is_leat(route) && !is_away && nats_route_conns_is_report(home, frame))
        nats_route_conns_observe(route, frame);
    if (!nats_route_receive_account(home, frame->account, &account))
        return;
    if (is_addressed) {
        nats_route_receive_addressed(home, route, frame, buf, account);
        return;
    }
    enter_account(route, account);
    if (wants_permit)
        receive_permit_request(route, frame, buf);
    else
        receive_message(route, frame, buf);
    route->io.client->principal =
        &security_principal_anonymous; /* a name may point into the frame */
}
