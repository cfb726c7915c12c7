// Translates the metadata's quota records into rules for the quota room.
// SPDX-License-Identifier: Apache-2.0
#include "server/cluster_quotas.h"

#include <arpa/inet.h>

#include "cluster/metadata/image.h"
#include "state/quota/quota.h"

/* Java writes IPv6 addresses without "::", but rules are keyed by the compressed form. */
static struct slice address_shorten(struct slice name, struct arena *arena)
{
    char text[INET6_ADDRSTRLEN] = "";
    struct in6_addr address;
    if (!name.data || name.size >= sizeof(text))
        return name;
    memcpy(text, name.data, name.size);
    if (inet_pton(AF_INET6, text, &address) != 1 ||
        !inet_ntop(AF_INET6, &address, text, sizeof(text)))
        return name;
    struct slice copy = arena_copy(arena, slice_text(text));
    return copy.data ? copy : name;
}

/* Returns false if this node cannot enforce the quota. */
static bool change_fill(const struct kafka_client_quota_record *record, struct arena *arena,
                        struct quota_op *op, struct quota_change *change)
{
    *op = (struct quota_op){.limit = record->value};
    *change = (struct quota_change){.ops = op, .op_count = 1};
    for (size_t i = 0; i < record->entity_count; i++) {
        struct slice name = record->entity[i].entity_name;
        enum quota_part part;
        if (!quota_part_find(record->entity[i].entity_type, &part))
            return false;
        change->entity.has[part] = true;
        change->entity.names[part] = part == QUOTA_ADDRESS ? address_shorten(name, arena) : name;
    }
    return quota_find(record->key, &op->key) && quota_check(change, NULL) == ERR_OK;
}

bool server_cluster_quotas_adopt(struct core *core, const struct cluster_image *image)
{
    const struct cluster_entry *each = cluster_image_first(image, CLUSTER_RECORD_CLIENT_QUOTA);
    size_t all = cluster_image_count(image, CLUSTER_RECORD_CLIENT_QUOTA), count = 0;
    struct arena arena;
    arena_init(&arena, 0);
    struct quota_change *changes = arena_alloc_array(&arena, all + 1, sizeof(*changes));
    struct quota_op *ops = arena_alloc_array(&arena, all + 1, sizeof(*ops));
    enum err err = changes && ops ? ERR_OK : ERR_NO_MEMORY;
    for (; each && !err; each = cluster_image_next(each)) {
        struct cluster_record record;
        err = cluster_record_decode(each->value, &arena, &record, NULL);
        count += !err && change_fill(&record.client_quota, &arena, &ops[count], &changes[count]);
    }
    if (!err)
        err = quota_adopt(core, changes, count);
    if (!err && count < all)
        log_warn(core_logger(core), "cluster",
                 "%zu client quotas of the cluster are ignored on this node: their names or limits "
                 "are not supported",
                 all - count);
    arena_deinit(&arena);
    return !err;
}
