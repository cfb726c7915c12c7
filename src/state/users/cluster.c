// Adopts the SCRAM users and delegation tokens of a cluster's metadata.
// SPDX-License-Identifier: Apache-2.0
#include "state/users/cluster.h"

#include <stdlib.h>

#include "cluster/metadata/image.h"
#include "state/users/scram_state.h"
#include "state/users/token_state.h"

typedef struct table_entry *(*adopt_fn)(struct core *core, struct slice record, enum err *err);

static bool table_adopt(struct core *core, const struct cluster_image *image,
                        enum cluster_record_type type, const struct broker_table_kind *kind,
                        adopt_fn adopt)
{
    size_t all = cluster_image_count(image, type), count = 0;
    struct table_entry **entries = reallocarray(NULL, all + 1, sizeof(*entries));
    enum err err = entries ? ERR_OK : ERR_NO_MEMORY;
    for (const struct cluster_entry *each = cluster_image_first(image, type); each && !err;
         each = cluster_image_next(each)) {
        entries[count] = adopt(core, each->value, &err);
        if (entries[count] && kind == &users_scram_table)
            users_scram_supersede(core, entries[count]);
        count += entries[count] != NULL;
    }
    for (size_t i = 0; err && i < count; i++)
        broker_table_entry_unref(entries[i]);
    if (!err)
        err = broker_table_adopt(core, kind, BROKER_TABLE_METADATA, entries, count);
    if (!err && count < all)
        log_warn(core_logger(core), "cluster",
                 "%s of the cluster cannot log in at this node: its name, salt or number of "
                 "iterations is not supported count=%zu",
                 kind->what, all - count);
    free(entries);
    return !err;
}

bool users_cluster_adopt(struct core *core, const struct cluster_image *image)
{
    return table_adopt(core, image, CLUSTER_RECORD_USER_SCRAM_CREDENTIAL, &users_scram_table,
                       users_scram_entry_adopt) &&
           table_adopt(core, image, CLUSTER_RECORD_DELEGATION_TOKEN, &users_token_table,
                       users_token_entry_adopt);
}
