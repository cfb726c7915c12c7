// Identifies the user of a JetStream request from another region, and answers if it is refused.
// SPDX-License-Identifier: Apache-2.0
//
// A stream's region applies its own ACLs, but the client has logged in elsewhere. The gateway's
// frame therefore names the user, and that name counts only if the two regions share their users.
// The client also cannot get an error on its own connection, so a denial or a missing responder
// becomes a reply message.
//
// nats/delivery/gateways_jetstream.c writes these frames. Their other fields, such as the origin of
// a masked message, have a meaning only within one cluster, and are ignored.
#include "broker/asker.h"
#include "broker/run_as.h"
#include "lib/base/slice_prefix.h"
#include "lib/wire/nats_headers.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/audit.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/body.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/publish.h"
#include "nats/route/route.h"

#define DENIAL      "the ACLs of the stream's region deny this request"
#define DENIAL_JSON "{\"error\":{\"code\":403,\"err_code\":10003,\"description\":\"" DENIAL "\"}}"

/* The name in an imported request belongs to another account, and then does not match the asker. */
static bool adopt_user(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    struct nats_conn *client = route->io.client;
    struct broker_run_as user;
    if (!client->home->peers->places[route->place]->shares_users ||
        !broker_run_as_parse(frame->extension.run_as, &user) ||
        broker_asker_of(frame->account, user.name) != frame->extension.asker)
        return false;
    nats_authorizer_anonymous(client->home, client->account, &route->io.principal);
    route->io.principal.login = SECURITY_LOGIN_PASSWORD;
    route->io.principal.name = user.name;
    client->principal = &route->io.principal;
    return true;
}

void nats_route_distant_read(struct nats_route *route, const struct wire_nats_route_frame *frame,
                             struct nats_message *message)
{
    const struct wire_nats_route_extension *extension = &frame->extension;
    bool is_answer = extension->flags & WIRE_NATS_ROUTE_FOR_ASKER;
    bool is_personal = extension->flags & WIRE_NATS_ROUTE_PERSONAL;
    if (extension->shown.data) {
        message->to = message->subject;
        message->subject = extension->shown;
    }
    message->names_client = extension->flags & WIRE_NATS_ROUTE_NAMES_CLIENT;
    message->is_last = extension->flags & WIRE_NATS_ROUTE_LAST;
    message->is_forwarded = extension->flags & WIRE_NATS_ROUTE_FORWARDED;
    message->via |= (is_answer ? NATS_VIA_ANSWER : 0) | (is_personal ? NATS_VIA_PERSONAL : 0) |
                    (extension->flags & WIRE_NATS_ROUTE_PLACED ? NATS_VIA_PLACED : 0);
    message->asker = is_answer || is_personal || adopt_user(route, frame)
                         ? extension->asker
                         : nats_gateways_stranger(extension->asker);
}

/* A region without ACLs names no askers, but only a reply with an asker is marked as an answer. */
void nats_route_distant_name_asker(const struct nats_route *route, struct nats_message *message)
{
    const struct nats_core *home = route->io.client->home;
    if (home->is_guarded && !home->shares_replies && message->asker == 0 &&
        message->has_routed_reply && (message->via & NATS_VIA_SERVICE_GROUP) &&
        home->peers->places[route->place]->peer.has_jetstream)
        message->asker = nats_gateways_stranger(~BUS_ASKER_EXCLUSIVE);
}

bool nats_route_distant_is_served(const struct nats_route *route,
                                  const struct nats_message *message)
{
    const struct nats_core *home = route->io.client->home;
    const struct nats_link *link = home->peers->places[route->place];
    struct slice headers = slice_make(buf_range_slice(message->payload).data, message->header_size);
    /* A domain sets this JetStream apart from that of a nats-server, which answers such requests.
     */
    if (home->nats->options.domain.data && !(message->via & NATS_VIA_PLACED) &&
        slice_has_prefix_text(message->subject, "$JS.API."))
        return false;
    /* The header names the creator of a schedule, whose ACLs then apply. */
    return headers.size == 0 ||
           !memmem(headers.data, headers.size, WIRE_NATS_RUN_AS, strlen(WIRE_NATS_RUN_AS)) ||
           (link->peer.has_jetstream && (link->shares_users || !home->is_guarded));
}

/* A reply subject without a prefix could be one to which the client may not publish. */
static void respond(const struct nats_route *route, const struct nats_message *request,
                    struct slice header, struct slice payload)
{
    struct bus *bus = &route->io.client->home->bus->bus;
    const struct bus_outbound_message response = {.account = request->account,
                                                  .to = nats_gateways_reply(request),
                                                  .header = header,
                                                  .payload = payload,
                                                  .asker = request->asker,
                                                  .is_last = true};
    if (request->has_routed_reply && !request->is_forwarded)
        (void)bus->ops->publish(bus, &response);
}

void nats_route_distant_deliver(const struct nats_route *route, struct nats_message *message)
{
    struct nats_conn *client = route->io.client;
    nats_audit_request(client, message->subject, nats_body_of(message), SLICE_NULL);
    if (nats_publish_spread(client->home, message))
        return;
    struct text header = {0};
    text_add_text(&header, "NATS/1.0 503\r\nNats-Subject: ");
    text_add(&header, message->subject);
    text_add_text(&header, "\r\n\r\n");
    if (!header.failed)
        respond(route, message, text_slice(&header), SLICE_NULL);
    text_deinit(&header);
}

void nats_route_distant_refuse(const struct nats_route *route, const struct nats_message *request)
{
    if (!(request->via & NATS_VIA_SERVICE_GROUP) || request->to.data)
        return;
    nats_audit_refuse(route->io.client, "Publish to", request->subject);
    /* The client of a pull request or a direct get would take a body for a message, and clients
     * take any reply to an acknowledgement for its confirmation. */
    if (slice_has_prefix_text(request->subject, "$JS.API.CONSUMER.MSG.") ||
        slice_has_prefix_text(request->subject, "$JS.API.DIRECT."))
        respond(route, request, SLICE_LITERAL("NATS/1.0 403 " DENIAL "\r\n\r\n"), SLICE_NULL);
    else if (!slice_has_prefix_text(request->subject, "$JS.ACK."))
        respond(route, request, SLICE_NULL, SLICE_LITERAL(DENIAL_JSON));
}
