// Writes node/<id>, returns an emptied node to service when it restarts, and completes removals.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/membership.h"

#include <stdlib.h>

#include "cluster/admin.h"
#include "cluster/metadata/image.h"
#include "jetstream/meta/group.h"
#include "jetstream/meta/meta.h"
#include "jetstream/stream/drain.h"
#include "lib/base/units.h"

#define MEMORY_HOLD_MS 5000 /* a node at its limit must not rewrite its entry all the time */

struct jetstream_membership {
    struct jetstream_meta *meta;
    struct text own;      /* the value of this node's entry */
    struct text unlinked; /* as in that entry */
    struct broker_registry_call write;
    struct cluster_admin admin;
    struct text removed; /* the name of the node that is being unregistered */
    bool is_busy;
    uint64_t memory_ns;  /* when is_memory_full may change again */
    bool is_memory_full; /* as in that entry */
    bool is_outdated;    /* own lacks a change of the options or of unlinked */
    bool is_started;     /* the wanted state from before this start has been examined */
};

static void begin(struct jetstream_membership *membership)
{
    membership->is_busy = true;
    jetstream_drain_hold(membership->meta->js);
}

static void end(struct jetstream_membership *membership)
{
    membership->is_busy = false;
    jetstream_drain_release(membership->meta->js);
}

static void written(struct broker_registry_call *call)
{
    struct jetstream_membership *membership =
        CONTAINER_OF(call, struct jetstream_membership, write);
    bool is_written = call->err == ERR_OK;
    membership->is_busy = false;
    if (is_written)
        jetstream_membership_update(membership);
    jetstream_drain_release(membership->meta->js);
}

static void write_node(struct jetstream_membership *membership, const char *prefix, int32_t id,
                       struct slice value)
{
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    struct broker_registry_change change = {broker_registry_node_key(prefix, id, key), value};
    begin(membership);
    membership->write.done = written;
    broker_registry_write(membership->meta->registry, 0, &change, 1, &membership->write);
}

static bool has_value(const struct jetstream_meta *meta, const char *prefix, struct slice value)
{
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    const struct broker_registry_entry *entry = broker_registry_get(
        meta->registry, broker_registry_node_key(prefix, jetstream_node_id(meta->js), key));
    return entry && slice_equal(entry->value, value);
}

/* --- this node -------------------------------------------------------------------------------- */

/* Whether a request of the JetStream API has emptied this node of streams. */
static bool is_emptied(const struct jetstream_meta *meta)
{
    if (!has_value(meta, BROKER_REGISTRY_LEAVING,
                   broker_registry_node_wanted_value(BROKER_REGISTRY_EVACUATING)) &&
        !has_value(meta, BROKER_REGISTRY_LEAVING,
                   broker_registry_node_wanted_value(BROKER_REGISTRY_REMOVED)))
        return false;
    const struct jetstream_directory_stream *at =
        jetstream_directory_first(meta->directory, SLICE_NULL);
    for (; at; at = jetstream_directory_next(at, false))
        if (jetstream_nodes_member(jetstream_state_row(at)->members, jetstream_node_id(meta->js)))
            return false;
    return true;
}

/* --- removed nodes ---------------------------------------------------------------------------- */

static bool has_replicas(const struct cluster_image *image, int32_t id)
{
    const struct cluster_entry *at = cluster_image_first(image, CLUSTER_RECORD_PARTITION);
    struct arena arena;
    bool is_found = false;
    arena_init(&arena, 0);
    for (; at && !is_found; at = cluster_image_next(at)) {
        struct cluster_record record;
        is_found = cluster_record_decode(at->value, &arena, &record, NULL) != ERR_OK;
        for (size_t i = 0; !is_found && i < record.partition.replicas_count; i++)
            is_found = record.partition.replicas[i] == id;
        arena_reset(&arena);
    }
    arena_deinit(&arena);
    return is_found;
}

static void unregistered(struct cluster_admin *admin)
{
    struct jetstream_membership *membership =
        CONTAINER_OF(admin, struct jetstream_membership, admin);
    struct jetstream_meta *meta = membership->meta;
    if ((admin->err && admin->err != ERR_NOT_FOUND) || meta->is_stopping) {
        end(membership);
        return;
    }
    log_info(core_logger(meta->js->core), "jetstream", "removed a node from the cluster node=%d",
             admin->broker);
    jetstream_group_advise_removed(meta, admin->broker, text_slice(&membership->removed));
    write_node(membership, BROKER_REGISTRY_LEAVING, admin->broker,
               broker_registry_node_wanted_value(BROKER_REGISTRY_REMOVED));
    jetstream_drain_release(meta->js);
}

static void unregister_next(struct jetstream_membership *membership)
{
    struct jetstream_meta *meta = membership->meta;
    const struct broker_registry_node *node;
    for (size_t i = 0; (node = jetstream_directory_node_at(meta->directory, i)); i++) {
        if (broker_registry_node_wanted(meta->registry, node->id) != BROKER_REGISTRY_REMOVING ||
            has_replicas(jetstream_state_image(meta->js), node->id))
            continue;
        text_clear(&membership->removed);
        text_add(&membership->removed, node->name);
        membership->admin = (struct cluster_admin){
            .done = unregistered, .kind = CLUSTER_ADMIN_UNREGISTER, .broker = node->id};
        begin(membership);
        cluster_admin_send(meta->cluster, &membership->admin);
        return;
    }
}

/* --- lifecycle -------------------------------------------------------------------------------- */

/* Writes `own`. Returns false if out of memory. */
static bool describe(struct jetstream_membership *membership)
{
    const struct jetstream_options *options = &membership->meta->js->options;
    struct broker_registry_node node = {
        .name = options->server_name,
        .tags = options->tags,
        .tag_count = options->tag_count,
        .memory_size_max = options->memory_size_max,
        .storage_size_max = options->storage_size_max,
        .level = BROKER_REGISTRY_NODE_LEVEL,
        .unlinked = text_slice(&membership->unlinked),
        .is_memory_full = membership->is_memory_full,
    };
    text_deinit(&membership->own);
    text_init(&membership->own);
    broker_registry_node_write(&node, &membership->own);
    membership->is_outdated = membership->own.failed;
    return !membership->is_outdated;
}

static void add_unlinked(void *arg, struct slice account)
{
    text_add(arg, account);
    text_add_text(arg, "\n");
}

static void follow_links(struct jetstream_membership *membership)
{
    struct jetstream *js = membership->meta->js;
    struct text now = {0};
    js->bus->ops->list_unlinked(js->bus, add_unlinked, &now);
    if (now.failed ||
        (now.size == membership->unlinked.size &&
         (now.size == 0 || memcmp(now.data, membership->unlinked.data, now.size) == 0))) {
        text_deinit(&now);
        return;
    }
    log_info(core_logger(js->core), "jetstream", "%s",
             now.size > 0
                 ? "this node gives up the leadership of streams whose leaf connection is down"
                 : "this node may lead all streams again");
    text_deinit(&membership->unlinked);
    membership->unlinked = now;
    membership->is_outdated = true;
}

static void follow_memory(struct jetstream_membership *membership)
{
    struct core *core = membership->meta->js->core;
    bool is_full = budget_is_full(reactor_budget(core_reactor(core)));
    if (is_full == membership->is_memory_full || core_now_ns(core) < membership->memory_ns)
        return;
    membership->memory_ns = core_now_ns(core) + MEMORY_HOLD_MS * NS_PER_MS;
    membership->is_memory_full = is_full;
    membership->is_outdated = true;
}

void jetstream_membership_reload(struct jetstream_membership *membership)
{
    membership->is_outdated = true;
    jetstream_membership_update(membership);
}

void jetstream_membership_update(struct jetstream_membership *membership)
{
    struct jetstream_meta *meta = membership->meta;
    int32_t id = jetstream_node_id(meta->js);
    if (membership->is_busy || meta->is_stopping || !meta->directory->is_loaded)
        return;
    follow_links(membership);
    follow_memory(membership);
    if (membership->is_outdated && !describe(membership))
        return;
    membership->is_started = membership->is_started || !is_emptied(meta);
    if (!membership->is_started)
        write_node(membership, BROKER_REGISTRY_LEAVING, id, SLICE_NULL);
    else if (!has_value(meta, BROKER_REGISTRY_NODE_PREFIX, text_slice(&membership->own)))
        write_node(membership, BROKER_REGISTRY_NODE_PREFIX, id, text_slice(&membership->own));
    else if (jetstream_meta_is_leader(meta))
        unregister_next(membership);
}

struct jetstream_membership *jetstream_membership_new(struct jetstream_meta *meta)
{
    struct jetstream_membership *membership = calloc(1, sizeof(*membership));
    if (!membership)
        return NULL;
    membership->meta = meta;
    if (describe(membership))
        return membership;
    jetstream_membership_free(membership);
    return NULL;
}

void jetstream_membership_free(struct jetstream_membership *membership)
{
    if (!membership)
        return;
    text_deinit(&membership->own);
    text_deinit(&membership->unlinked);
    text_deinit(&membership->removed);
    free(membership);
}
