// An excerpt of the metadata image for another core: the brokers, the defaults and some partitions.
// SPDX-License-Identifier: Apache-2.0
//
// An excerpt is an image of its own, in which all partitions count as having a local replica. It
// also has their topics and the settings of those. The image's core writes changes as bytes, and
// the excerpt's core applies them.
#pragma once

#include "cluster/metadata/image.h"
#include "lib/base/text.h"

/* Changes for one excerpt. A zeroed struct has none; bytes.failed means that memory ran out. */
struct cluster_excerpt_changes {
    struct text bytes;
    struct uuid topic; /* the topic of the last partition added */
};

/* Starts changes that replace the whole excerpt. Its partitions are added afterwards. */
void cluster_excerpt_restart(struct cluster_excerpt_changes *changes,
                             const struct cluster_image *image);
/* Adds the current state of a partition and its topic. The partition leaves the excerpt if it has
 * no local replica. Its topic stays, so that a reassignment is not taken for a deletion. */
void cluster_excerpt_add(struct cluster_excerpt_changes *changes, const struct cluster_image *image,
                         const struct uuid *topic, int32_t index);
/* Applies changes to excerpt, which is new and empty if they replace the excerpt `before`; before
 * may be NULL. cluster_image_here_changes() then counts each partition that was added. After
 * ERR_NO_MEMORY the excerpt is incomplete. */
enum err cluster_excerpt_apply(struct cluster_image *excerpt, const struct cluster_image *before,
                               struct slice bytes);
