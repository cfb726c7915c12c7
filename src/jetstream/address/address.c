// Follows the directory and the peers, and receives the messages that other nodes send here.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/address/address.h"

#include <stdlib.h>

#include "broker/registry/registry.h"
#include "jetstream/address/state.h"
#include "jetstream/stream/account.h"
#include "lib/bus/refusal.h"

/* --- the subjects for ACL checks -------------------------------------------------------------- */

/* A change of the directory, on its way to the bus of one core. */
struct claim {
    struct core_message message;
    struct bus *bus;
    const struct jetstream_entry *entry; /* a reference; NULL: the directory has been loaded */
    bool is_removed;
};

static void claim_apply(struct bus *bus, const struct jetstream_entry *entry, bool is_removed)
{
    if (!entry) {
        bus->ops->set_claims_missing(bus, false);
        return;
    }
    bus->ops->claim(bus, &(struct bus_claim){entry->topic, entry->config->subjects,
                                             is_removed ? 0 : entry->config->subject_count});
}

static void claim_arrives(struct core *core, struct core_message *message)
{
    struct claim *claim = CONTAINER_OF(message, struct claim, message);
    claim_apply(claim->bus, claim->entry, claim->is_removed);
    jetstream_entry_unref(claim->entry);
    free(claim);
}

/* Returns false if out of memory. */
static bool claim_everywhere(struct jetstream_address *address, const struct jetstream_entry *entry,
                             bool is_removed)
{
    claim_apply(address->js->bus, entry, is_removed);
    for (unsigned core = 1; core < jetstream_node_home_count(address->js); core++) {
        struct claim *claim = malloc(sizeof(*claim));
        if (!claim)
            return false;
        *claim = (struct claim){.message.run = claim_arrives,
                                .bus = jetstream_node_home_at(address->js, core)->bus,
                                .entry = jetstream_entry_ref(entry),
                                .is_removed = is_removed};
        core_send(address->core, core, &claim->message);
    }
    return true;
}

/* --- the directory and the peers -------------------------------------------------------------- */

static bool is_ready(const struct jetstream_entry *entry)
{
    return entry && entry->state == JETSTREAM_ENTRY_READY;
}

static void set_entry(struct jetstream_target *target, const struct jetstream_entry *entry)
{
    const struct jetstream_entry *before = target->entry;
    /* Invariant 7: a target belongs to one ready stream. */
    CHECK(!entry || (is_ready(entry) && uuid_equal(&entry->topic_id, &target->topic_id)));
    target->entry = jetstream_entry_ref(entry);
    target->is_deleted = !entry;
    jetstream_subscribe_target(target);
    jetstream_entry_unref(before);
}

static void set_leader(struct jetstream_target *target, int32_t leader, int32_t leader_epoch)
{
    if (leader != target->leader || leader_epoch != target->leader_epoch) {
        target->is_here = target->is_probed = false;
        jetstream_unanswered_changed(target->address, BUS_NODE_NONE);
    }
    target->leader = leader;
    target->leader_epoch = leader_epoch;
    if (jetstream_target_is_reachable(target))
        target->lost_ns = 0;
    jetstream_target_retry(target->address, target);
}

static void stream_changed(struct jetstream_directory_listener *listener,
                           const struct jetstream_directory_stream *stream,
                           const struct jetstream_entry *before)
{
    struct jetstream_address *address =
        CONTAINER_OF(listener, struct jetstream_address, directory_listener);
    const struct jetstream_entry *entry = stream->entry;
    if (address->is_draining)
        return;
    /* A stream that ACLs would not protect is not subscribed to. */
    bool is_claimed = entry == before || claim_everywhere(address, entry ? entry : before, !entry);
    struct jetstream_target *old =
        is_ready(before) ? jetstream_target_find(address, &before->topic_id) : NULL;
    struct jetstream_target *target =
        is_ready(entry) && is_claimed ? jetstream_target_get(address, &entry->topic_id) : NULL;
    if (is_ready(entry) && !target)
        log_error(core_logger(address->core), "jetstream",
                  "out of memory; the stream cannot be reached through this node stream=%.*s",
                  (int)entry->name.size, (const char *)entry->name.data);
    if (old && old != target) {
        set_entry(old, NULL);
        set_leader(old, -1, old->leader_epoch);
    }
    if (target && target->entry != entry)
        set_entry(target, entry);
    if (target)
        set_leader(target, stream->leader, stream->leader_epoch);
}

static void nodes_changed(struct jetstream_directory_listener *listener)
{
    struct jetstream_address *address =
        CONTAINER_OF(listener, struct jetstream_address, directory_listener);
    const struct jetstream_directory *directory = address->js->front->directory;
    if (address->is_draining)
        return;
    if (!address->is_loaded && jetstream_directory_is_loaded(directory))
        address->is_loaded = claim_everywhere(address, NULL, false);
    set_leader(&address->meta, jetstream_directory_meta_leader(directory), -1);
}

static void peer_changed(struct bus_peer_listener *listener, const struct bus_peer *peer,
                         enum bus_peer_event event)
{
    struct jetstream_address *address =
        CONTAINER_OF(listener, struct jetstream_address, peer_listener);
    jetstream_unanswered_changed(address, event == BUS_PEER_DOWN ? peer->node_id : BUS_NODE_NONE);
    jetstream_target_retry(address, NULL);
    jetstream_subscribe_peers_changed(address);
}

static void receive(struct bus_endpoint *endpoint, const struct bus_peer *from,
                    struct bus_addressed *addressed)
{
    struct jetstream_address *address = CONTAINER_OF(endpoint, struct jetstream_address, endpoint);
    struct jetstream_address_item item = {.from = from->node_id, .message = addressed->message};
    if (!jetstream_frame_read(addressed->envelope, &item.frame) || from->node_id == BUS_NODE_NONE)
        return;
    if (!jetstream_frame_suits(&item.frame, item.message.subject))
        return;
    jetstream_target_send(address, jetstream_target_get(address, &item.frame.topic_id), &item);
    addressed->message.is_full = item.message.is_full;
}

/* A notice is never passed on, because another leader has not made the deliveries. */
static void receive_refusal(struct bus_endpoint *endpoint, const struct bus_peer *from,
                            struct bus_addressed *addressed)
{
    struct jetstream_address *address = CONTAINER_OF(endpoint, struct jetstream_address, refusals);
    struct jetstream_address_item item = {.from = from->node_id, .message = addressed->message};
    struct slice subject = item.message.subject;
    size_t size = strlen(JETSTREAM_FRAME_API_ROOT);
    bool is_pull = subject.size > size && memcmp(subject.data, JETSTREAM_FRAME_API_ROOT, size) == 0;
    item.frame.kind = is_pull ? JETSTREAM_FRAME_API : JETSTREAM_FRAME_ACK;
    const struct jetstream_account *account =
        jetstream_subscribe_account(address, item.message.account);
    const struct jetstream_target *target =
        account ? jetstream_target_named(address, account->name,
                                         jetstream_frame_names(item.frame.kind, subject).stream)
                : NULL;
    if (!target || address->is_draining || from->node_id == BUS_NODE_NONE)
        return;
    item.frame.topic_id = target->topic_id;
    (void)jetstream_handoff_add(address, JETSTREAM_HANDOFF_NOTICE, &item);
}

/* --- JETSTREAM_ASK_SYNC ----------------------------------------------------------------------- */

struct sync {
    struct jetstream_question *question;
    struct broker_registry_call call;
    struct jetstream_ask cores;
};

static void sync_finish(struct sync *sync, enum err err)
{
    jetstream_ask_answer(sync->question, err);
    free(sync);
}

static void cores_synced(struct jetstream_ask *ask, const struct jetstream_answer *answers,
                         size_t count)
{
    sync_finish(CONTAINER_OF(ask, struct sync, cores), answers[0].err);
}

static void registry_synced(struct broker_registry_call *call)
{
    struct sync *sync = CONTAINER_OF(call, struct sync, call);
    struct jetstream *js = sync->question->js;
    js->bus->ops->flush(js->bus); /* the new subscriptions reach each core before the ping */
    sync->cores = (struct jetstream_ask){.name = JETSTREAM_ADDRESS_PING,
                                         .node = jetstream_node_id(js),
                                         .target = JETSTREAM_ASK_HOMES,
                                         .timeout_ms = JETSTREAM_ADDRESS_WAIT_MS,
                                         .done = cores_synced};
    enum err err = call->err ? call->err : jetstream_ask_send(js, &sync->cores);
    if (err)
        sync_finish(sync, err);
}

static void serve_sync(struct jetstream_question *question)
{
    struct sync *sync = calloc(1, sizeof(*sync));
    if (!sync) {
        jetstream_ask_answer(question, ERR_NO_MEMORY);
        return;
    }
    sync->question = question;
    sync->call.done = registry_synced;
    broker_registry_sync(broker_registry_of(question->js->core), &sync->call);
}

static void serve_ping(struct jetstream_question *question)
{
    jetstream_ask_answer(question, ERR_OK);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

enum err jetstream_address_open(struct jetstream *js)
{
    unsigned count = jetstream_node_home_count(js);
    struct bus_peers *peers = js->bus->peers;
    struct jetstream_address *address =
        calloc(1, sizeof(*address) + count * sizeof(address->handoffs[0]));
    if (!address)
        return ERR_NO_MEMORY;
    *address = (struct jetstream_address){
        .js = js,
        .core = js->core,
        .peers = peers,
        .node_id = jetstream_node_id(js),
        .directory_listener = {.stream_changed = stream_changed, .nodes_changed = nodes_changed},
        .peer_listener.changed = peer_changed,
        .endpoint = {.name = SLICE_LITERAL(JETSTREAM_ADDRESS_ENDPOINT), .receive = receive},
        .refusals = {.name = SLICE_LITERAL(BUS_REFUSAL_ENDPOINT), .receive = receive_refusal},
        .sync = {.name = JETSTREAM_ASK_SYNC, .serve = serve_sync, .needs_front = true},
        .ping = {.name = JETSTREAM_ADDRESS_PING, .serve = serve_ping},
    };
    js->front->address = address;
    map_init(&address->accounts, core_random(js->core));
    map_init(&address->accounts_by_name, core_random(js->core));
    jetstream_target_open(address);
    jetstream_handoff_open(address);
    jetstream_unanswered_open(address);
    jetstream_directory_listen(js->front->directory, &address->directory_listener);
    jetstream_ask_serve(js, &address->sync);
    jetstream_ask_serve(js, &address->ping);
    peers->ops->listen(peers, &address->peer_listener);
    peers->ops->endpoint_open(peers, &address->endpoint);
    peers->ops->endpoint_open(peers, &address->refusals);
    for (unsigned core = 0; core < count; core++) {
        struct bus *bus = jetstream_node_home_at(js, core)->bus;
        bus->ops->set_claims_missing(bus, true);
    }
    enum err err = ERR_OK;
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account && !err; account = jetstream_account_after(js, account))
        err = account->number == UINT32_MAX ? ERR_OK : jetstream_subscribe_enable(account);
    return err;
}

void jetstream_address_drain(struct jetstream *js)
{
    js->front->address->is_draining = true;
    jetstream_handoff_flush(js->front->address);
}

void jetstream_address_close(struct jetstream *js)
{
    struct jetstream_address *address = js->front->address;
    if (!address)
        return;
    address->peers->ops->endpoint_close(address->peers, &address->endpoint);
    address->peers->ops->endpoint_close(address->peers, &address->refusals);
    address->peers->ops->unlisten(address->peers, &address->peer_listener);
    list_remove(&address->directory_listener.node);
    list_remove(&address->sync.node);
    list_remove(&address->ping.node);
    jetstream_unanswered_close(address);
    jetstream_handoff_close(address);
    jetstream_target_close(address);
    jetstream_subscribe_close(address);
    js->front->address = NULL;
    free(address);
}
