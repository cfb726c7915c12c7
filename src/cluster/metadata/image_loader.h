// Loads record batches from the metadata log or from a snapshot into an image.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"
#include "lib/base/list.h"
#include "lib/record/codec.h"

/* Embedded in its owner. Records of a metadata transaction are buffered until it ends (KIP-868). */
struct cluster_image_loader {
    struct budget *budget;
    struct cluster_image *image;
    int64_t offset_next; /* all lower log offsets are applied or buffered in a transaction */
    int32_t epoch;       /* leader epoch of the last batch; 0 before the first */
    bool is_snapshot;
    bool has_header; /* the snapshot's header has been read */
    bool has_footer;
    bool in_transaction;
    struct list waiting; /* records of the open transaction, in order */
    struct codec_output scratch;
};

/* May return ERR_NO_MEMORY. For a snapshot, call cluster_image_loader_end() after its last batch.
 */
enum err cluster_image_loader_init(struct cluster_image_loader *loader, struct budget *budget,
                                   bool is_snapshot);
void cluster_image_loader_deinit(struct cluster_image_loader *loader);

/* Applies the next complete batch; batches below offset_next are skipped. After ERR_CORRUPT or
 * ERR_UNSUPPORTED (both with a message) or ERR_NO_MEMORY, the image is unusable. */
enum err cluster_image_loader_batch(struct cluster_image_loader *loader, struct slice batch,
                                    struct diag *diag);
/* Returns ERR_UNSUPPORTED with a message if a feature has a level that is not in features.def. A
 * level can be lowered again, so call it for an image that is about to be used. */
enum err cluster_image_loader_check(const struct cluster_image_loader *loader, struct diag *diag);
/* Finishes a snapshot, which covers the log below offset and ends in the given epoch. Returns
 * ERR_CORRUPT if the snapshot is incomplete. */
enum err cluster_image_loader_end(struct cluster_image_loader *loader, int64_t offset,
                                  int32_t epoch, struct diag *diag);
