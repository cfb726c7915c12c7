// Keeps a late write to the controller from replacing a newer version of a mask.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/alter.h"
#include "schema/mask/state.h"

/* A mask of the default account, as the cluster's settings have it. */
struct mask_version {
    struct slice name;
    struct slice json;              /* the definition that is in effect; null if there is none */
    const struct slice *copy_names; /* of the settings that are its copies, the newest last */
    size_t copy_count;
    int64_t number; /* of the copy that has json, or -1 */
};

/* Lists the masks, and each deleted mask that has a copy. The result is valid until the image
 * changes. Can fail with ERR_NO_MEMORY. */
enum err mask_version_list(const struct cluster_image *image, struct arena *arena,
                           struct mask_version **out, size_t *out_count);
/* Sets the settings of alter, so that it stores the version and deletes its other copies. They are
 * copied to the arena. Can fail with ERR_NO_MEMORY. */
enum err mask_version_write(const struct mask_version *version, struct arena *arena,
                            struct cluster_alter *alter);
