// Fetches the accounts that a peer uses and this node lacks, and holds their addressed messages.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "nats/resolver/resolver.h"
#include "nats/route/route.h"

#define HELD_SIZE_MAX ((size_t)64 << 20) /* for one route */
#define STATUS        "NATS/1.0 503\r\n\r\n"

/* An account that is being fetched. */
struct fetch {
    struct nats_resolver_wait wait;
    struct nats_route *route; /* NULL once it is freed */
    struct list held;
};

struct held {
    struct list node;
    struct wire_nats_route_frame frame;
    struct buf *buf; /* a reference */
    size_t size;     /* counted in the route's held_size */
};

static struct slice name_of(const struct fetch *fetch)
{
    return slice_make(fetch->wait.account, sizeof(fetch->wait.account));
}

/* Tells the client that its request was not delivered. */
static void refuse(struct nats_route *route, const struct wire_nats_route_frame *request)
{
    const struct wire_nats_route_frame frame = {.op = WIRE_NATS_ROUTE_MESSAGE,
                                                .account = request->account,
                                                .subject = request->reply,
                                                .header_size = sizeof(STATUS) - 1,
                                                .payload = SLICE_LITERAL(STATUS)};
    if (!frame.subject.data || (request->extension.flags & WIRE_NATS_ROUTE_FORWARDED) ||
        !wire_nats_route_is_word(frame.account) || !wire_nats_route_is_word(frame.subject))
        return;
    uint8_t *start = malloc(wire_nats_route_framing_size(&frame) + frame.payload.size);
    if (!start)
        return;
    uint8_t *at = slice_put(wire_nats_route_put_head(start, &frame), frame.payload);
    at = wire_nats_route_put_tail(at, &frame);
    (void)nats_peers_send_lines(route->routes->home, route->place,
                                slice_make(start, (size_t)(at - start)), false);
    free(start);
}

/* Delivers or refuses the held messages, unless the route has ended. */
static void release(struct fetch *fetch)
{
    struct nats_route *route = fetch->route;
    uint32_t account;
    bool is_known =
        route->is_peer && nats_route_receive_account(route->routes->home, name_of(fetch), &account);
    for (struct list *node; (node = list_pop_front(&fetch->held));) {
        struct held *held = LIST_ENTRY(node, struct held, node);
        if (route->is_peer && is_known)
            nats_route_receive_addressed(route->routes->home, route, &held->frame, held->buf,
                                         account);
        else if (route->is_peer)
            refuse(route, &held->frame);
        route->held_size -= held->size;
        buf_unref(held->buf);
        free(held);
    }
    (void)map_remove(&route->fetches, name_of(fetch));
    fetch->route = NULL;
}

static void resolved(struct core *core, struct nats_resolver_wait *wait)
{
    struct fetch *fetch = CONTAINER_OF(wait, struct fetch, wait);
    if (fetch->route)
        release(fetch);
    free(fetch);
}

/* Returns NULL if the account cannot be fetched. */
static struct fetch *fetch_open(struct nats_route *route, struct slice account)
{
    struct nats_core *home = route->routes->home;
    struct fetch *fetch = map_get(&route->fetches, account);
    if (fetch || !nats_config_can_fetch(home->config) || account.size != SECURITY_NKEY_TEXT_SIZE ||
        !(fetch = calloc(1, sizeof(*fetch))))
        return fetch;
    memcpy(fetch->wait.account, account.data, account.size);
    fetch->wait.done = resolved;
    fetch->route = route;
    list_init(&fetch->held);
    if (!map_put(&route->fetches, name_of(fetch), fetch, NULL)) {
        free(fetch);
        return NULL;
    }
    nats_resolver_request(home->nats->resolver, home->core, &fetch->wait);
    return fetch;
}

void nats_route_resolve(struct nats_route *route, struct slice account)
{
    (void)fetch_open(route, account);
}

static void hold(struct nats_route *route, const struct wire_nats_route_frame *frame,
                 struct buf *buf)
{
    struct fetch *fetch = fetch_open(route, frame->account);
    struct held *held = fetch && route->held_size < HELD_SIZE_MAX ? malloc(sizeof(*held)) : NULL;
    if (!held) {
        refuse(route, frame);
        return;
    }
    *held = (struct held){
        .frame = *frame, .buf = buf_ref(buf), .size = sizeof(*held) + frame->consumed};
    list_push_back(&fetch->held, &held->node);
    route->held_size += held->size;
}

/* The account arrives before its held messages are released, and none may overtake them. */
bool nats_route_resolve_is_behind(const struct nats_route *route, struct slice account)
{
    return route->held_size > 0 && map_get(&route->fetches, account);
}

void nats_route_resolve_deliver(struct nats_route *route, const struct wire_nats_route_frame *frame,
                                struct buf *buf)
{
    struct nats_core *home = route->routes->home;
    uint32_t account;
    if (nats_route_receive_account(home, frame->account, &account) &&
        !nats_route_resolve_is_behind(route, frame->account))
        nats_route_receive_addressed(home, route, frame, buf, account);
    else
        hold(route, frame, buf);
}

void nats_route_resolve_deinit(struct nats_route *route)
{
    struct fetch *fetch;
    route->is_peer = false;
    for (size_t at = 0; (fetch = map_next(&route->fetches, &at));)
        release(fetch);
    map_deinit(&route->fetches);
}
