// What cores tell each other about the subscriptions that they have.
// SPDX-License-Identifier: Apache-2.0
//
// A core asks for the others' interest when its first connection arrives; from then on it is told
// of every change, in order, gathered over a turn. Many are sent in pieces: who hears them serves
// others in between, and what is sent after them does not overtake them.
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/move.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/share.h"
#include "nats/delivery/view.h"

#define ANNOUNCEMENT_SIZE_MIN 4096
/* An announcement exceeds this size only for changes that must arrive together. */
#define ANNOUNCEMENT_SIZE_MAX SHRINKABLE("nats: bytes of an announcement", 32768u, 1)

struct entry {
    uint32_t account;
    uint32_t count;
    uint32_t subject_size;
    uint32_t queue_size; /* 0: plain */
    uint16_t peer;       /* the place of the peer that has the subscriptions; 0: the sender has */
    uint8_t audience;    /* if not 0, the entry is a struct nats_route_change, without count */
    int8_t delta;
    /* If not 0, the entry is a struct nats_leaves_change with this source minus 1. Its count is the
     * delta. */
    uint16_t source;
    uint16_t extra_size; /* of the origin of that change, or of the leaf of the other kind */
};

struct nats_announcement {
    struct core_message message;
    uint32_t from;
    uint64_t filter_serial; /* of the sender, with the last entry */
    bool is_snapshot_end;
    struct nats_move *move; /* to switch for afterwards, or NULL */
    size_t size;
    size_t capacity;
    uint8_t entries[] COUNTED_BY(capacity); /* struct entry, subject, queue, extra */
};

/* --- telling ---------------------------------------------------------------------------------- */

static void change_apply(struct nats_core *home, const struct entry *entry, struct slice subject,
                         struct slice queue, struct slice extra)
{
    if (entry->audience != 0) {
        home->nats->ops->interest_changed(
            home, &(struct nats_route_change){entry->account, subject, queue, entry->audience,
                                              entry->delta, extra.size > 0 ? extra : SLICE_NULL});
        return;
    }
    struct nats_leaves_change change = {.account = entry->account,
                                        .subject = subject,
                                        .queue = queue,
                                        .source = entry->source - 1U,
                                        .delta = (int32_t)entry->count};
    memcpy(&change.origin, extra.data, sizeof(change.origin));
    home->nats->ops->leaf_interest_changed(home, &change);
}

static void announcement_apply(struct nats_core *home, const struct nats_announcement *got)
{
    struct entry entry;
    uint64_t added_count = 0;
    for (size_t at = 0; at < got->size;) {
        memcpy(&entry, got->entries + at, sizeof(entry));
        at += sizeof(entry);
        struct slice subject = slice_make(got->entries + at, entry.subject_size);
        at += entry.subject_size;
        struct slice queue = SLICE_NULL;
        if (entry.queue_size > 0)
            queue = slice_make(got->entries + at, entry.queue_size);
        at += entry.queue_size + entry.extra_size;
        if (entry.audience != 0 || entry.source != 0) {
            change_apply(home, &entry, subject, queue,
                         slice_make(got->entries + at - entry.extra_size, entry.extra_size));
            added_count += entry.delta > 0;
            continue;
        }
        uint32_t from = entry.peer != 0 ? entry.peer : got->from;
        struct nats_move_named named = {entry.account, subject, queue};
        entry.count -= MIN(entry.count, nats_move_count(home, from, &named));
        struct nats_account_state *acc = nats_account_state_open(home, entry.account);
        enum err err = ERR_NO_MEMORY;
        if (acc)
            err = interest_remote_set_always(nats_view_interest(acc, subject), from, subject, queue,
                                             entry.count);
        if (err)
            log_error(home->nats->options.logger, "nats",
                      "cannot store the subscriptions of core %u: %s", got->from, err_text(err));
        nats_bus_interest_changed(home, entry.account, subject);
    }
    if (added_count > 0)
        nats_peers_output_received(home->peers, got->from, added_count);
}

static void snapshot_is_there(struct nats_core *home)
{
    if (--home->snapshots_missing > 0)
        return;
    list_for_each_safe (node, following, &home->conns)
        nats_conn_resume(LIST_ENTRY(node, struct nats_conn, node), NATS_WAIT_INTEREST);
    home->nats->ops->interest_complete(home);
}

static void announcement_arrives(struct core *core, struct core_message *message)
{
    struct nats_announcement *got = CONTAINER_OF(message, struct nats_announcement, message);
    struct nats_core *home = nats_state_of(core);
    if (!home) { /* a full piece, which services have sent while the server was closing */
        free(got);
        return;
    }
    announcement_apply(home, got);
    home->filter_serials[got->from] = MAX(home->filter_serials[got->from], got->filter_serial);
    if (got->size >= ANNOUNCEMENT_SIZE_MIN)
        core_message_rest(core);
    if (got->move)
        nats_move_switch(home, got->move);
    if (got->is_snapshot_end)
        snapshot_is_there(home);
    free(got);
}

/* The announcement for that core with room for size bytes more; NULL: out of memory. */
static struct nats_announcement *announcement_open(struct nats_core *home, unsigned to, size_t size)
{
    struct nats_announcement *open = home->announcements[to];
    if (open && open->capacity - open->size >= size)
        return open;
    if (open && open->size >= ANNOUNCEMENT_SIZE_MAX) {
        core_send(home->core, to, &open->message);
        home->announcements[to] = open = NULL;
    }
    size_t used = open ? open->size : 0;
    size_t capacity = MAX((used + size) * 2, (size_t)ANNOUNCEMENT_SIZE_MIN);
    struct nats_announcement *grown = realloc(open, sizeof(*grown) + capacity);
    if (!grown)
        return NULL;
    grown->message.run = announcement_arrives;
    grown->from = core_id(home->core);
    grown->filter_serial = used > 0 ? grown->filter_serial : 0;
    grown->is_snapshot_end = false;
    grown->move = NULL;
    grown->size = used;
    grown->capacity = capacity;
    home->announcements[to] = grown;
    core_task_post_end(home->core, &home->announce_task, 0);
    return grown;
}

/* Returns false if out of memory. */
static bool announce_to(struct nats_core *home, unsigned to, const struct entry *entry,
                        const uint8_t *const *texts)
{
    size_t size = sizeof(*entry) + entry->subject_size + entry->queue_size + entry->extra_size;
    struct nats_announcement *open = announcement_open(home, to, size);
    if (!open) {
        log_error(home->nats->options.logger, "nats",
                  "cannot announce a subscription to core %u: %s", to, err_text(ERR_NO_MEMORY));
        return false;
    }
    uint8_t *at = open->entries + open->size;
    memcpy(at, entry, sizeof(*entry));
    memcpy(at + sizeof(*entry), texts[0], entry->subject_size);
    if (entry->queue_size > 0)
        memcpy(at + sizeof(*entry) + entry->subject_size, texts[1], entry->queue_size);
    if (entry->extra_size > 0)
        memcpy(at + size - entry->extra_size, texts[2], entry->extra_size);
    open->size += size;
    return true;
}

static struct entry entry_of(uint32_t account, uint32_t count, struct slice subject,
                             struct slice queue)
{
    return (struct entry){.account = account,
                          .count = count,
                          .subject_size = (uint32_t)subject.size,
                          .queue_size = (uint32_t)queue.size};
}

void nats_announce_peer(struct nats_core *home, unsigned to, const struct nats_announced *announced)
{
    struct slice subject = announced->subject, queue = announced->queue;
    struct entry entry = entry_of(announced->account, announced->count, subject, queue);
    entry.peer = (uint16_t)announced->place;
    announce_to(home, to, &entry, (const uint8_t *const[2]){subject.data, queue.data});
}

void nats_announce_for_routes(struct nats_core *home, const struct nats_route_change *change)
{
    if (!home->nats->routes) /* they are closed before the services */
        return;
    struct entry entry = entry_of(change->account, 0, change->subject, change->queue);
    entry.audience = change->audience;
    entry.delta = change->delta;
    entry.extra_size = (uint16_t)change->leaf.size;
    const uint8_t *const texts[] = {change->subject.data, change->queue.data, change->leaf.data};
    if (core_id(home->core) == 0)
        home->nats->ops->interest_changed(home, change);
    else if (!announce_to(home, 0, &entry, texts))
        return;
    if (change->delta > 0)
        nats_peers_output_reported(home->peers);
    if (change->delta > 0 && home->nats->gateways)
        nats_gateways_note_subscription(home);
}

void nats_announce_for_leaves(struct nats_core *home, const struct nats_leaves_change *change)
{
    struct entry entry =
        entry_of(change->account, (uint32_t)change->delta, change->subject, change->queue);
    const uint8_t *const texts[] = {change->subject.data, change->queue.data,
                                    (const uint8_t *)&change->origin};
    entry.source = (uint16_t)(change->source + 1);
    entry.extra_size = sizeof(change->origin);
    for (unsigned to = 0; to < home->nats->leaf_core_count; to++)
        if (to == core_id(home->core))
            home->nats->ops->leaf_interest_changed(home, change);
        else
            announce_to(home, to, &entry, texts);
}

void nats_announce_client(const struct nats_sub *sub, int8_t delta)
{
    struct nats_route_change change = {.account = sub->conn->account,
                                       .subject = interest_subject(&sub->interest),
                                       .queue =
                                           nats_leaves_group_name(interest_queue(&sub->interest)),
                                       .audience = NATS_AUDIENCE_ALL | NATS_AUDIENCE_IMPORTED,
                                       .delta = delta,
                                       .leaf = sub->conn->leaf_cluster};
    bool is_hub = sub->conn->via & NATS_VIA_HUB;
    /* Each node reads the view for its own subscribers, but one node serves the queue groups. */
    bool is_view = nats_view_has(sub->conn->acc, change.subject);
    if (is_view)
        change.audience = NATS_AUDIENCE_LEAT;
    if (sub->conn->home->peers && !is_hub && (!is_view || change.queue.data))
        nats_announce_for_routes(sub->conn->home, &change);
    if (!is_view)
        nats_announce_for_leaves(
            sub->conn->home,
            &(struct nats_leaves_change){.account = change.account,
                                         .subject = change.subject,
                                         .queue = nats_share_group_name(change.queue),
                                         .source = is_hub            ? NATS_LEAVES_HUB
                                                   : sub->conn->leaf ? NATS_LEAVES_LEAF
                                                                     : NATS_LEAVES_LOCAL,
                                         .origin = sub->conn->leaf,
                                         .delta = delta});
}

void nats_announce_service(struct nats_core *home, const struct nats_sub *sub, int8_t delta)
{
    const struct bus_service *service = sub->service;
    struct nats_route_change change = {
        .account = service->account,
        .subject = interest_subject(&sub->interest),
        .queue = service->queue,
        .audience = service->reach == BUS_REACH_CLUSTER ? NATS_AUDIENCE_ALL : NATS_AUDIENCE_FOREIGN,
        .delta = delta};
    if (service->is_stream || !service->queue.data)
        change.audience |= NATS_AUDIENCE_IMPORTED;
    bool is_copy = service->is_on_every_core && core_id(home->core) != 0;
    if (home->peers && service->reach != BUS_REACH_NODE && !is_copy)
        nats_announce_for_routes(home, &change);
    /* A link announces these for each consumer that uses it. */
    if (!is_copy && !slice_equal_text(change.subject, "$JS.ACK.>") &&
        !slice_equal_text(change.subject, "$JS.FC.>"))
        nats_announce_for_leaves(
            home, &(struct nats_leaves_change){.account = change.account,
                                               .subject = change.subject,
                                               .source = service->queue.data ? NATS_LEAVES_SHARED
                                                                             : NATS_LEAVES_LOCAL,
                                               .delta = delta});
}

void nats_announce_interest(void *arg, struct slice subject, struct slice queue, uint32_t count)
{
    const struct nats_account_state *acc = arg;
    struct nats_core *home = acc->home;
    struct entry entry = entry_of(acc->account, count, subject, queue);
    const uint8_t *const texts[2] = {subject.data, queue.data};
    if (home->listener_count == 0)
        return;
    uint64_t serial = home->nats->gateways && count > 0 ? ++home->filter_serial : 0;
    for (unsigned to = 0; to < home->nats->core_count; to++)
        if (home->listeners[to] && announce_to(home, to, &entry, texts) && serial > 0)
            home->announcements[to]->filter_serial = serial;
}

bool nats_announce_is_behind(const struct nats_core *home, unsigned core)
{
    return core != core_id(home->core) &&
           home->nats->cores[core].filter_serial != home->filter_serials[core];
}

void nats_announce_flush(struct nats_core *home)
{
    if (home->listener_count == 0 && home->nats->leaf_core_count <= 1)
        return;
    for (unsigned to = 0; to < home->nats->core_count; to++) {
        struct nats_announcement *open = home->announcements[to];
        home->announcements[to] = NULL;
        if (open)
            core_send(home->core, to, &open->message);
    }
}

bool nats_announce_reserve(struct nats_core *home, const struct nats_move *move)
{
    size_t size = 0;
    for (uint32_t i = 0; i < move->sub_count; i++)
        size += sizeof(struct entry) + move->subs[i]->interest.subject_size +
                interest_queue_size(&move->subs[i]->interest);
    for (unsigned to = 0; to < home->nats->core_count; to++)
        if (to != core_id(home->core) && !announcement_open(home, to, size))
            return false;
    return true;
}

void nats_announce_move(struct nats_core *home, struct nats_move *move)
{
    for (unsigned to = 0; to < home->nats->core_count; to++) {
        struct nats_announcement *open = home->announcements[to];
        if (to == core_id(home->core))
            continue;
        CHECK(open); /* reserved */
        open->move = move;
        home->announcements[to] = NULL;
        core_send(home->core, to, &open->message);
    }
}

void nats_announce_run(struct core *core, struct core_task *task)
{
    nats_announce_flush(nats_state_of(core));
}

/* --- asking ----------------------------------------------------------------------------------- */

struct request {
    struct core_message message;
    uint32_t from;
};

/* So many members of a queue group under one filter. */
struct members {
    uint32_t count;
    struct slice key;
    const struct nats_sub *sub;
    uint8_t text[];
};

static bool count_member(struct map *groups, const struct nats_sub *sub)
{
    struct slice subject = interest_subject(&sub->interest);
    struct slice queue = interest_queue(&sub->interest);
    const uint32_t account = sub->conn->account;
    size_t size = sizeof(account) + subject.size + 1 + queue.size;
    struct members *members = malloc(sizeof(*members) + size);
    if (!members)
        return false;
    uint8_t *at = members->text;
    memcpy(at, &account, sizeof(account));
    at += sizeof(account);
    memcpy(at, subject.data, subject.size);
    at[subject.size] = ' ';
    memcpy(at + subject.size + 1, queue.data, queue.size);
    members->key = slice_make(members->text, size);
    members->count = 1;
    members->sub = sub;
    struct members *known = map_get(groups, members->key);
    if (known)
        known->count++;
    if (!known && map_put(groups, members->key, members, NULL))
        return true;
    free(members);
    return known != NULL;
}

static void tell_sub(struct nats_core *home, unsigned to, const struct nats_sub *sub,
                     uint32_t count)
{
    struct slice subject = interest_subject(&sub->interest);
    struct slice queue = interest_queue(&sub->interest);
    struct entry entry = entry_of(sub->conn->account, count, subject, queue);
    announce_to(home, to, &entry, (const uint8_t *const[2]){subject.data, queue.data});
}

static void tell_one(struct nats_core *home, unsigned to, const struct nats_sub *sub,
                     struct map *groups)
{
    if (!interest_is_added(&sub->interest))
        return; /* leaving, and the other core tells of it */
    if (interest_queue_size(&sub->interest) == 0)
        tell_sub(home, to, sub, 1);
    else if (!count_member(groups, sub))
        log_error(home->nats->options.logger, "nats",
                  "cannot announce a queue group to core %u: %s", to, err_text(ERR_NO_MEMORY));
}

static void tell_services(struct nats_core *home, unsigned to)
{
    list_for_each (node, &home->bus->services) {
        const struct bus_service *service = LIST_ENTRY(node, struct bus_service, node);
        const struct nats_sub *sub = service->sub;
        struct slice subject = interest_subject(&sub->interest);
        struct entry entry = entry_of(service->account, 1, subject, SLICE_NULL);
        if (!service->is_on_every_core)
            announce_to(home, to, &entry, (const uint8_t *const[2]){subject.data, NULL});
    }
}

static void tell_all(struct nats_core *home, unsigned to, struct map *groups)
{
    list_for_each (node, &home->conns) {
        const struct nats_conn *conn = LIST_ENTRY(node, struct nats_conn, node);
        struct nats_sids_walk at_sub = {0};
        const struct nats_sub *sub;
        while ((sub = nats_sids_next(&conn->subs, &at_sub)) != NULL)
            tell_one(home, to, sub, groups);
    }
    tell_services(home, to);
    list_for_each (node, &home->arrivals) {
        const struct nats_move *move = LIST_ENTRY(node, struct nats_move, node);
        for (uint32_t i = 0; i < move->sub_count; i++)
            tell_one(home, to, move->subs[i], groups);
    }
    /* members that ended on their way still count here, and are subtracted there */
    list_for_each (node, &home->leavings) {
        const struct nats_move *move = LIST_ENTRY(node, struct nats_move, leaving);
        for (const struct nats_sub *sub = move->ghosts; sub; sub = sub->next_finished)
            tell_one(home, to, sub, groups);
    }
}

static void request_arrives(struct core *core, struct core_message *message)
{
    struct request *request = CONTAINER_OF(message, struct request, message);
    struct nats_core *home = nats_state_of(core);
    unsigned to = request->from;
    struct map groups;
    struct members *members;
    size_t position = 0;
    map_init(&groups, core_random(core));
    nats_announce_flush(home);
    home->listeners[to] = true;
    home->listener_count++;
    tell_all(home, to, &groups);
    if (home->peers && core_id(core) == 0)
        home->nats->ops->interest_requested(home->nats->routes, to);
    while ((members = map_next(&groups, &position)) != NULL) {
        tell_sub(home, to, members->sub, members->count);
        (void)map_remove(&groups, members->key);
        free(members);
    }
    map_deinit(&groups);
    struct nats_announcement *last = announcement_open(home, to, 0);
    CHECK(last); /* an answer must come */
    last->is_snapshot_end = true;
    last->filter_serial = home->filter_serial;
    nats_announce_flush(home);
    free(request);
}

/* True when it has been asked for; it may still be on its way. */
static bool listen_start(struct nats_core *home)
{
    unsigned count = home->nats->core_count;
    struct request **requests = calloc(count, sizeof(*requests));
    bool is_ready = requests != NULL;
    for (unsigned i = 0; is_ready && i < count; i++)
        is_ready = (requests[i] = malloc(sizeof(**requests))) != NULL;
    for (unsigned i = 0; requests && i < count; i++) {
        if (!is_ready || i == core_id(home->core)) {
            free(requests[i]);
            continue;
        }
        *requests[i] =
            (struct request){.message.run = request_arrives, .from = core_id(home->core)};
        core_send(home->core, i, &requests[i]->message);
    }
    free(requests);
    home->is_listening = is_ready;
    home->snapshots_missing = is_ready ? count - 1 : 0;
    return is_ready;
}

void nats_announce_listen(struct nats_core *home, struct nats_conn *conn)
{
    if (!home->is_listening && !listen_start(home))
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
    else if (home->snapshots_missing > 0)
        nats_conn_wait(conn, NATS_WAIT_INTEREST);
}

bool nats_announce_is_complete(struct nats_core *home)
{
    return (home->is_listening || listen_start(home)) && home->snapshots_missing == 0;
}

void nats_announce_deinit(struct nats_core *home)
{
    for (unsigned to = 0; home->announcements && to < home->nats->core_count; to++)
        free(home->announcements[to]);
    free(home->announcements);
    free(home->filter_serials);
    free(home->listeners);
}
