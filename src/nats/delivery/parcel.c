// Messages for subscribers on other cores: one parcel a core, gathered over a publisher's input.
// SPDX-License-Identifier: Apache-2.0
//
// A parcel refers to the publisher's input; the receiver matches again for its own subscribers and
// sends the parcel home, where it is used again. A publisher with many parcels out waits.
#include <stdlib.h>

#include "nats/delivery/account_import.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/move.h"
#include "nats/delivery/pace.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/queue_sweep.h"
#include "nats/delivery/refusal.h"
#include "nats/delivery/share.h"
#include "nats/delivery/trace.h"
#include "nats/delivery/view.h"

#define GROUP_SEPARATOR '\n'

/* The three parts of a frame must fit in one parcel. */
#define ENTRIES_MAX SHRINKABLE("nats: messages in a parcel", (size_t)NATS_PARCEL_ENTRIES, 3)

struct parcel_entry {
    enum { ENTRY_MESSAGE, ENTRY_FRAMES, ENTRY_ANSWER } kind;
    union {
        struct {
            struct nats_message message; /* holds a reference of its buffer */
            struct slice group; /* null: none; its own memory; several with GROUP_SEPARATOR */
            uint64_t pass_tag;  /* unless 0, the message is only for the receiver of the bus */
            bool is_plain;      /* it is for the subscriptions outside groups */
            bool is_sole;       /* nats_parcel_add_sole() */
        };
        struct nats_frames frames; /* holds a reference of its buffer */
        struct {
            uint32_t place;
            uint64_t ticket;
        } answer;
    };
};

struct nats_parcel {
    struct core_message message;
    struct nats_parcel *next;
    struct nats_conn *publisher; /* NULL: the server itself */
    struct nats_source *source;  /* NULL: no reader */
    uint32_t home;
    uint32_t to;
    size_t size; /* its part of nats_core.parcel_sizes */
    uint32_t count;
    uint32_t parked; /* of its messages, for connections that are on their way here */
    bool met_full;
    uint64_t spread_serial; /* of the last entry, if further groups may join it; otherwise 0 */
    struct parcel_entry entries[NATS_PARCEL_ENTRIES];
};

/* To a member here or, when the last one here has just left, to one elsewhere. */
static bool deliver_to_group(struct nats_core *home, struct parcel_entry *entry,
                             const struct interest_group *group)
{
    struct nats_message *message = &entry->message;
    if (!group)
        return false;
    if (home->has_queue_rules)
        return nats_queue_send(home, message, group, NATS_QUEUE_CORE);
    if (group->member_count > 0 &&
        nats_deliver_group(home, message, group,
                           interest_pick_local(group, core_random(home->core))))
        return true;
    if (group->remote_count == 0 || message->hops >= NATS_HOPS_MAX)
        return nats_queue_sweep(home, message, group, NATS_QUEUE_CORE);
    message->hops++;
    uint32_t to = group->remotes[core_random(home->core) % group->remote_count].core;
    return nats_parcel_add(home, to, message, group->name);
}

static void deliver_to_groups(struct nats_core *home, struct parcel_entry *entry,
                              const struct interest_match *match)
{
    for (struct slice rest = entry->group; rest.size > 0;) {
        const uint8_t *end =
            home->nats->leaves ? memchr(rest.data, GROUP_SEPARATOR, rest.size) : NULL;
        struct slice name = slice_make(rest.data, end ? (size_t)(end - rest.data) : rest.size);
        rest = end ? slice_make(end + 1, rest.size - name.size - 1) : SLICE_NULL;
        if (!deliver_to_group(home, entry, interest_group(match, name)) &&
            !nats_share_send_instead(home, &entry->message, match, name, NATS_QUEUE_CORE) &&
            !deliver_to_group(home, entry,
                              nats_leaves_far_group(match, nats_share_group_name(name))))
            metric_add(&home->counters.dropped, 1);
    }
}

/* The requester's copy of a reply is sent by this core, and not by the parcel's. A connection that
 * moves would otherwise lose it or get it twice. */
static bool pass_imported_reply(struct nats_core *home, struct nats_message *message)
{
    struct nats_parcel *parcel = home->parcel_now;
    if (message->peer != 0)
        nats_bus_observe_imported(home, message);
    home->parcel_now = NULL;
    bool is_reply = nats_account_import_reply(home, message);
    home->parcel_now = parcel;
    return is_reply;
}

static void deliver_entry(struct nats_core *home, struct parcel_entry *entry)
{
    const struct interest_match *match;
    if (home->loads && entry->message.peer != 0)
        nats_queue_observe(home, &entry->message);
    if (entry->message.account != 0 && pass_imported_reply(home, &entry->message))
        return;
    const struct nats_account_state *acc = nats_account_state_get(home, entry->message.account);
    struct slice to = nats_conn_address(&entry->message);
    if (!acc || interest_match(nats_view_interest(acc, to), to, &match) != ERR_OK) {
        metric_add(&home->counters.dropped, 1);
        return;
    }
    bool is_taken = entry->is_plain && nats_deliver_plain(home, &entry->message, match) > 0;
    if (entry->group.data) {
        deliver_to_groups(home, entry, match);
    } else if (!is_taken && entry->is_sole) {
        nats_refusal_return(home, &entry->message, nats_parcel_from(home));
    } else if (!is_taken) {
        nats_refusal_send(home, &entry->message);
    }
    if (home->endings)
        nats_deliver_end(home, &entry->message);
    if (home->finished)
        nats_subs_remove_finished(home);
}

void nats_parcel_returned(struct nats_conn *publisher, bool met_full)
{
    publisher->parcels_out--;
    if (met_full && publisher->conn)
        nats_stall_begin(publisher, NULL);
    if (publisher->parcels_out <= NATS_PARCELS_OUT_MAX / 2 && publisher->conn)
        nats_conn_resume(publisher, NATS_WAIT_PARCELS);
    if (publisher->parcels_out == 0 && publisher->conn)
        nats_move_try(publisher);
    if (!publisher->conn)
        nats_conn_unref(publisher);
}

static void source_returned(struct nats_source *source, bool met_full)
{
    source->parcels_out--;
    source->met_full |= met_full;
}

static void parcel_returns(struct core *core, struct core_message *message)
{
    struct nats_parcel *parcel = CONTAINER_OF(message, struct nats_parcel, message);
    struct nats_core *home = nats_state_of(core);
    struct nats_conn *publisher = parcel->publisher;
    home->parcel_sizes[parcel->to] -= parcel->size;
    if (publisher)
        nats_parcel_returned(publisher, parcel->met_full);
    if (parcel->source)
        source_returned(parcel->source, parcel->met_full);
    if (home->parcels_free_count == NATS_PARCELS_FREE_MAX) {
        free(parcel);
        return;
    }
    parcel->next = home->parcels_free;
    home->parcels_free = parcel;
    home->parcels_free_count++;
}

static void parcel_send_back(struct nats_core *home, struct nats_parcel *parcel)
{
    parcel->message.run = parcel_returns;
    core_send(home->core, parcel->home, &parcel->message);
}

/* The receiver's own messages come from this core, and not from the parcel's. */
static void deliver_passed(struct nats_core *home, struct nats_parcel *parcel,
                           struct parcel_entry *entry)
{
    home->parcel_now = NULL;
    nats_bus_receive_passed(home, &entry->message, entry->pass_tag, parcel->home);
    home->parcel_now = parcel;
}

static void parcel_arrives(struct core *core, struct core_message *message)
{
    struct nats_parcel *parcel = CONTAINER_OF(message, struct nats_parcel, message);
    struct nats_core *home = nats_state_of(core);
    home->parcel_now = parcel;
    for (uint32_t i = 0; i < parcel->count; i++) {
        struct parcel_entry *entry = &parcel->entries[i];
        if (entry->kind == ENTRY_FRAMES) {
            parcel->met_full |= nats_peers_output_write(home->peers, &entry->frames);
            buf_unref(entry->frames.range.buf);
            continue;
        }
        if (entry->kind == ENTRY_ANSWER) {
            nats_queue_report(home, core_id(core), entry->answer.place, entry->answer.ticket);
            continue;
        }
        if (entry->message.trace)
            nats_trace_arrive(home, entry->message.trace);
        if (entry->pass_tag != 0)
            deliver_passed(home, parcel, entry);
        else
            deliver_entry(home, entry);
        nats_trace_end(home, entry->message.trace);
        parcel->met_full |= entry->message.met_full;
        buf_unref(entry->message.payload.buf);
        free((void *)(uintptr_t)entry->group.data);
    }
    home->parcel_now = NULL;
    if (home->parcels_open > 0)
        nats_parcel_flush(home);
    if (parcel->parked == 0)
        parcel_send_back(home, parcel);
}

uint32_t nats_parcel_from(const struct nats_core *home)
{
    return home->parcel_now ? home->parcel_now->home : core_id(home->core);
}

struct nats_parcel *nats_parcel_park(struct nats_core *home, const struct nats_message *message)
{
    if (home->parcel_now)
        home->parcel_now->parked++;
    else if (message->publisher)
        message->publisher->parcels_out++;
    else if (message->source)
        message->source->parcels_out++;
    return home->parcel_now;
}

void nats_parcel_unpark(struct nats_core *home, struct nats_parcel *parcel,
                        const struct nats_message *message)
{
    if (!parcel && message->publisher)
        nats_parcel_returned(message->publisher, message->met_full);
    else if (!parcel && message->source)
        source_returned(message->source, message->met_full);
    if (!parcel)
        return;
    parcel->met_full |= message->met_full;
    if (--parcel->parked == 0)
        parcel_send_back(home, parcel);
}

void nats_parcel_regroup(struct nats_core *home, const struct nats_message *message,
                         struct slice group)
{
    struct parcel_entry entry = {.message = *message, .group = group};
    entry.message.publisher = NULL;
    entry.message.source = NULL;
    entry.message.hops = MAX(entry.message.hops, (uint8_t)(home->nats->leaves != NULL));
    deliver_entry(home, &entry);
}

static struct nats_parcel *parcel_new(struct nats_core *home, const struct nats_message *message)
{
    struct nats_conn *publisher = message ? message->publisher : NULL;
    struct nats_source *source = message ? message->source : NULL;
    if (!publisher) /* the connection's own messages may follow in this parcel */
        publisher = home->publisher;
    struct nats_parcel *parcel = home->parcels_free;
    if (parcel) {
        home->parcels_free = parcel->next;
        home->parcels_free_count--;
    } else {
        parcel = malloc(sizeof(*parcel));
    }
    if (!parcel)
        return NULL;
    parcel->message.run = parcel_arrives;
    parcel->home = core_id(home->core);
    parcel->publisher = publisher;
    parcel->source = source;
    parcel->count = 0;
    parcel->size = 0;
    parcel->parked = 0;
    parcel->met_full = false;
    parcel->spread_serial = 0;
    if (publisher)
        publisher->parcels_out++;
    if (source)
        source->parcels_out++;
    return parcel;
}

static void parcel_send(struct nats_core *home, uint32_t to)
{
    struct nats_parcel *parcel = home->parcels[to];
    parcel->to = to;
    home->parcels[to] = NULL;
    home->parcels_open--;
    if (home->has_queue_rules)
        nats_announce_flush(home);
    core_send(home->core, to, &parcel->message);
}

/* A service's parcel stays open until the end of the turn. A client or a reader needs one of its
 * own, which counts towards its back-pressure. */
static inline bool is_of_another(const struct nats_parcel *parcel,
                                 const struct nats_message *message)
{
    return message && ((message->publisher && message->publisher != parcel->publisher) ||
                       (message->source && message->source != parcel->source));
}

/* Returns the parcel for that core with room for count entries, or NULL if out of memory. */
static inline struct nats_parcel *parcel_open(struct nats_core *home, uint32_t to,
                                              const struct nats_message *message, size_t count)
{
    if (home->parcels[to] && is_of_another(home->parcels[to], message)) {
        nats_announce_flush(home);
        parcel_send(home, to);
    }
    if (home->parcels[to] && home->parcels[to]->count + count > ENTRIES_MAX)
        parcel_send(home, to);
    if (!home->parcels[to]) {
        home->parcels[to] = parcel_new(home, message);
        home->parcels_open += home->parcels[to] != NULL;
    }
    return home->parcels[to];
}

/* Returns whether the message is a delivery that no publisher's back-pressure covers. */
static inline bool count_delivery(struct nats_core *home, uint32_t to,
                                  const struct nats_message *message)
{
    if (!message || !message->to.data || message->publisher)
        return false;
    size_t size = message->reply.size + message->payload.size;
    home->parcels[to]->size += size;
    home->parcel_sizes[to] += size;
    return true;
}

/* SLICE_NULL of a null group; data NULL and a size: out of memory. */
static struct slice copy_group(struct slice group)
{
    if (!group.data)
        return SLICE_NULL;
    uint8_t *copy = malloc(MAX(group.size, (size_t)1));
    if (!copy)
        return slice_make(NULL, 1);
    memcpy(copy, group.data, group.size);
    return slice_make(copy, group.size);
}

/* For whom a message is meant on the other core: see struct parcel_entry. */
struct addressee {
    struct slice group;
    uint64_t pass_tag;
    bool is_sole;
};

/* Adds the group to the last entry for that core, if that has the message being published. */
static bool join_group(struct nats_core *home, uint32_t to, struct slice group)
{
    struct nats_parcel *parcel = home->parcels[to];
    if (!parcel || parcel->spread_serial != home->spread_serial)
        return false;
    struct parcel_entry *entry = &parcel->entries[parcel->count - 1];
    if (entry->kind != ENTRY_MESSAGE)
        return false;
    size_t size = entry->group.size;
    uint8_t *names = realloc((void *)(uintptr_t)entry->group.data, size + 1 + group.size);
    if (!names)
        return false;
    if (size > 0)
        names[size++] = GROUP_SEPARATOR;
    memcpy(names + size, group.data, group.size);
    entry->group = slice_make(names, size + group.size);
    return true;
}

static inline bool add_message(struct nats_core *home, uint32_t to,
                               const struct nats_message *message, struct addressee addressee)
{
    if (addressee.group.data && home->is_spreading && join_group(home, to, addressee.group))
        return true;
    struct slice copy = copy_group(addressee.group);
    struct nats_parcel *parcel = parcel_open(home, to, message, 1);
    if (!parcel || (!copy.data && copy.size > 0)) {
        free((void *)(uintptr_t)copy.data);
        metric_add(&home->counters.dropped, 1);
        return false;
    }
    struct parcel_entry *entry = &parcel->entries[parcel->count++];
    entry->kind = ENTRY_MESSAGE;
    entry->message = *message;
    entry->message.publisher = NULL;
    entry->message.source = NULL;
    entry->message.met_full = false;
    entry->message.via |= NATS_VIA_PARCEL;
    entry->message.trace = nats_trace_fork(message->trace);
    entry->group = copy;
    entry->pass_tag = addressee.pass_tag;
    entry->is_sole = addressee.is_sole;
    entry->is_plain = !addressee.group.data;
    parcel->spread_serial = home->is_spreading && addressee.pass_tag == 0 ? home->spread_serial : 0;
    buf_ref(message->payload.buf);
    if (count_delivery(home, to, message))
        nats_pace_place(home, to, message);
    if (parcel->count == ENTRIES_MAX && !home->is_spreading) {
        nats_announce_flush(home);
        parcel_send(home, to);
    }
    return true;
}

bool nats_parcel_add(struct nats_core *home, uint32_t to, const struct nats_message *message,
                     struct slice group)
{
    return add_message(home, to, message, (struct addressee){.group = group});
}

bool nats_parcel_add_sole(struct nats_core *home, uint32_t to, const struct nats_message *message)
{
    return add_message(home, to, message, (struct addressee){.is_sole = true});
}

bool nats_parcel_add_passed(struct nats_core *home, uint32_t to, const struct nats_message *message,
                            uint64_t tag)
{
    return add_message(home, to, message, (struct addressee){.pass_tag = tag});
}

/* Extends the entry if the frames follow its own in the same buffer. */
static bool frames_join(struct parcel_entry *entry, const struct nats_frames *frames)
{
    return entry->kind == ENTRY_FRAMES && nats_peers_join(&entry->frames, frames);
}

bool nats_parcel_add_frames(struct nats_core *home, uint32_t to, const struct nats_message *message,
                            const struct nats_frames *parts, size_t count)
{
    /* The parts share a parcel, so that no other frame gets between them. */
    struct nats_parcel *parcel = parcel_open(home, to, message, count);
    for (size_t i = 0; parcel && i < count; i++) {
        if (parcel->count > 0 && frames_join(&parcel->entries[parcel->count - 1], &parts[i]))
            continue;
        struct parcel_entry *entry = &parcel->entries[parcel->count++];
        entry->kind = ENTRY_FRAMES;
        entry->frames = parts[i];
        buf_ref(parts[i].range.buf);
    }
    if (parcel)
        (void)count_delivery(home, to, message);
    return parcel != NULL;
}

void nats_parcel_add_answer(struct nats_core *home, uint32_t to, uint32_t place, uint64_t ticket)
{
    struct nats_parcel *parcel = parcel_open(home, to, NULL, 1);
    if (!parcel)
        return; /* the request expires instead */
    struct parcel_entry *entry = &parcel->entries[parcel->count++];
    entry->kind = ENTRY_ANSWER;
    entry->answer.place = place;
    entry->answer.ticket = ticket;
}

void nats_parcel_flush(struct nats_core *home)
{
    for (uint32_t to = 0; home->parcels_open > 0 && to < home->nats->core_count; to++)
        if (home->parcels[to])
            parcel_send(home, to);
}

void nats_parcel_deinit(struct nats_core *home)
{
    struct nats_parcel *parcel;
    while ((parcel = home->parcels_free) != NULL) {
        home->parcels_free = parcel->next;
        free(parcel);
    }
    free(home->parcels);
}
