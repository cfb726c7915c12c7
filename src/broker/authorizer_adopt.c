// Applies the ACLs in a cluster's metadata to the ACL table.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/authorizer_state.h"
#include "broker/state.h"
#include "broker/table_delta.h"
#include "cluster/metadata/image.h"
#include "lib/security/acl_host.h"

bool broker_authorizer_is_adopted(const struct core *core)
{
    return atomic_load_explicit(&broker_of(core)->has_cluster_acls, memory_order_acquire);
}

static enum err record_adopt(struct core *core, struct slice value, struct table_entry **out)
{
    struct uuid id;
    struct security_acl acl;
    enum err err = broker_authorizer_record_adopt(value, &id, &acl);
    if (!err)
        err = broker_authorizer_entry_new(core, &id, SLICE_NULL, &acl, out);
    if (!err && acl.permission == SECURITY_ACL_DENY &&
        security_acl_host_parse(acl.host).kind == SECURITY_ACL_HOST_MALFORMED &&
        !broker_table_find(core, BROKER_TABLE_ACL, (*out)->key))
        log_warn(core_logger(core), "broker",
                 "a deny rule for the resource '%.*s' has the host '%.*s', which is not a valid "
                 "network, so it applies to every address; replace it with leat acl",
                 (int)MIN(acl.name.size, (size_t)80), (const char *)acl.name.data,
                 (int)MIN(acl.host.size, (size_t)80), (const char *)acl.host.data);
    return err;
}

static bool acl_equal(const struct security_acl *a, const struct security_acl *b)
{
    return a->resource == b->resource && a->pattern == b->pattern && a->operation == b->operation &&
           a->permission == b->permission && slice_equal(a->name, b->name) &&
           slice_equal(a->principal, b->principal) && slice_equal(a->host, b->host);
}

/* Compares the image with the adopted entries. Both are in the order of their ids. */
struct comparison {
    struct table_entry **old;
    size_t old_count;
    size_t old_index;
    struct broker_table_delta delta; /* `removed` reuses the visited part of `old` */
};

/* Finds or creates the entry of the image's next record. */
static enum err record_compare(struct core *core, struct comparison *comparison, struct slice value,
                               struct table_entry **out)
{
    struct broker_table_delta *delta = &comparison->delta;
    struct uuid id;
    struct security_acl acl;
    enum err err = broker_authorizer_record_adopt(value, &id, &acl);
    while (!err && comparison->old_index < comparison->old_count) {
        struct authorizer_entry *old =
            CONTAINER_OF(comparison->old[comparison->old_index], struct authorizer_entry, entry);
        if (memcmp(old->id.bytes, id.bytes, sizeof(id.bytes)) > 0)
            break;
        comparison->old_index++;
        if (uuid_equal(&old->id, &id) && acl_equal(&old->acl, &acl)) {
            *out = &old->entry;
            return ERR_OK;
        }
        delta->removed[delta->removed_count++] = &old->entry;
    }
    if (!err)
        err = record_adopt(core, value, out);
    if (!err)
        delta->added[delta->added_count++] = *out;
    return err;
}

/* Adopts only the differences from the previous image, and lists the entries of all records.
 * Returns false if all must be adopted again. */
static bool changes_adopt(struct core *core, const struct cluster_image *image,
                          struct table_entry **entries)
{
    const enum cluster_record_type type = CLUSTER_RECORD_ACCESS_CONTROL_ENTRY;
    struct broker_table *adopted =
        broker_of(core)->adopted[BROKER_TABLE_ACL][BROKER_TABLE_METADATA];
    if (!adopted || !adopted->compiled)
        return false;
    struct comparison comparison = {.old = adopted->compiled, .old_count = adopted->entries.count};
    struct broker_table_delta *delta = &comparison.delta;
    adopted->compiled = NULL;
    delta->source = BROKER_TABLE_METADATA;
    delta->removed = comparison.old;
    delta->added = reallocarray(NULL, cluster_image_count(image, type) + 1, sizeof(*delta->added));
    enum err err = delta->added ? ERR_OK : ERR_NO_MEMORY;
    for (const struct cluster_entry *each = cluster_image_first(image, type); each && !err;
         each = cluster_image_next(each))
        err = record_compare(core, &comparison, each->value, entries++);
    while (comparison.old_index < comparison.old_count)
        delta->removed[delta->removed_count++] = comparison.old[comparison.old_index++];
    if (!err)
        err = broker_table_delta_adopt(core, &broker_authorizer_table, delta);
    CHECK(err || adopted->entries.count == cluster_image_count(image, type));
    for (size_t i = 0; i < delta->added_count; i++)
        broker_table_entry_unref(delta->added[i]);
    free(delta->added);
    free(comparison.old);
    return !err;
}

static enum err all_adopt(struct core *core, const struct cluster_image *image,
                          struct table_entry **entries)
{
    const struct cluster_entry *each =
        cluster_image_first(image, CLUSTER_RECORD_ACCESS_CONTROL_ENTRY);
    size_t count = 0;
    enum err err = ERR_OK;
    for (; each && !err; each = cluster_image_next(each)) {
        err = record_adopt(core, each->value, &entries[count]);
        count += !err;
    }
    for (size_t i = 0; err && i < count; i++)
        broker_table_entry_unref(entries[i]);
    return err ? err
               : broker_table_adopt(core, &broker_authorizer_table, BROKER_TABLE_METADATA, entries,
                                    count);
}

/* An unreadable ACL could be a deny rule, so if there is one, the whole new set is discarded and
 * the previous ACLs stay in effect. */
bool broker_authorizer_adopt(void *arg, const struct cluster_image *image)
{
    struct broker *broker = arg;
    struct core *core = reactor_core(broker->reactor, 0);
    size_t count = cluster_image_count(image, CLUSTER_RECORD_ACCESS_CONTROL_ENTRY);
    if (!broker->authorizer)
        return true;
    struct table_entry **entries = reallocarray(NULL, count + 1, sizeof(*entries));
    if (!entries)
        return false;
    enum err err = changes_adopt(core, image, entries) ? ERR_OK : all_adopt(core, image, entries);
    struct broker_table *adopted = broker->adopted[BROKER_TABLE_ACL][BROKER_TABLE_METADATA];
    /* The table keeps the list for the next comparison, unless it has dropped a duplicate. */
    if (!err && adopted->entries.count == count) {
        adopted->compiled = entries;
        adopted->release = free;
    } else {
        free(entries);
    }
    if (err)
        log_error(broker->logger, "broker", "cannot apply the cluster's ACLs: %s", err_text(err));
    return !err;
}
