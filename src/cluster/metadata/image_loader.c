// Splits batches into control records, metadata transactions and records for the image.
// SPDX-License-Identifier: Apache-2.0
//
// The key of a control record is a version and a type, both i16:
//   2 leader change   3 snapshot header   4 snapshot footer   5 raft version   6 voters
#include "cluster/metadata/image_loader.h"

#include <stdlib.h>

#define BATCH_SIZE_MAX ((size_t)256 << 20) /* decompressed size; Kafka's own limit is 8 MiB */

enum control { CONTROL_SNAPSHOT_HEADER = 3, CONTROL_SNAPSHOT_FOOTER = 4, CONTROL_RAFT_VERSION = 5 };

struct waiting {
    struct list node;
    size_t size;
    uint8_t bytes[] COUNTED_BY(size);
};

enum err cluster_image_loader_init(struct cluster_image_loader *loader, struct budget *budget,
                                   bool is_snapshot)
{
    *loader = (struct cluster_image_loader){
        .budget = budget, .image = cluster_image_new(budget), .is_snapshot = is_snapshot};
    list_init(&loader->waiting);
    codec_output_init(&loader->scratch, BATCH_SIZE_MAX);
    return loader->image ? ERR_OK : ERR_NO_MEMORY;
}

static void waiting_drop(struct cluster_image_loader *loader)
{
    struct list *node;
    while ((node = list_pop_front(&loader->waiting))) {
        struct waiting *record = LIST_ENTRY(node, struct waiting, node);
        budget_release(loader->budget, sizeof(*record) + record->size);
        free(record);
    }
}

void cluster_image_loader_deinit(struct cluster_image_loader *loader)
{
    waiting_drop(loader);
    cluster_image_free(loader->image);
    codec_output_deinit(&loader->scratch);
}

/* --- levels ----------------------------------------------------------------------------------- */

static enum err level_check(const struct kafka_feature_level_record *feature, struct diag *diag)
{
    static const struct {
        const char *name;
        int16_t min, max;
    } ranges[] = {
#define CLUSTER_FEATURE(text, low, high) {text, low, high},
#include "cluster/metadata/features.def"
#undef CLUSTER_FEATURE
    };
    int min = 0, max = 0;
    for (size_t i = 0; i < COUNT_OF(ranges); i++) {
        if (slice_equal_text(feature->name, ranges[i].name)) {
            min = ranges[i].min;
            max = ranges[i].max;
        }
    }
    if (feature->feature_level >= min && feature->feature_level <= max)
        return ERR_OK;
    diag_set(diag, "the cluster has %.*s at level %d, but this node supports the levels %d to %d",
             (int)MIN(feature->name.size, (size_t)80), (const char *)feature->name.data,
             feature->feature_level, min, max);
    return ERR_UNSUPPORTED;
}

enum err cluster_image_loader_check(const struct cluster_image_loader *loader, struct diag *diag)
{
    enum err err = ERR_OK;
    for (const struct cluster_entry *entry =
             cluster_image_first(loader->image, CLUSTER_RECORD_FEATURE_LEVEL);
         entry && !err; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        err = cluster_record_decode(entry->value, NULL, &record, diag);
        if (!err)
            err = level_check(&record.feature_level, diag);
    }
    return err;
}

/* --- transactions ----------------------------------------------------------------------------- */

static enum err waiting_add(struct cluster_image_loader *loader, struct slice value)
{
    size_t size = sizeof(struct waiting) + value.size;
    if (!budget_charge_passing(loader->budget, size))
        return ERR_NO_MEMORY;
    struct waiting *record = malloc(size);
    if (!record) {
        budget_release(loader->budget, size);
        return ERR_NO_MEMORY;
    }
    record->size = value.size;
    memcpy(record->bytes, value.data, value.size);
    list_push_back(&loader->waiting, &record->node);
    return ERR_OK;
}

static enum err record_apply(struct cluster_image_loader *loader, struct slice value,
                             struct diag *diag)
{
    CHECK(!loader->in_transaction); /* invariant 1 */
    return cluster_image_apply(loader->image, value, diag);
}

static enum err transaction_end(struct cluster_image_loader *loader, struct diag *diag)
{
    enum err err = ERR_OK;
    list_for_each (node, &loader->waiting) {
        const struct waiting *record = LIST_ENTRY(node, struct waiting, node);
        if (!err)
            err = record_apply(loader, slice_make(record->bytes, record->size), diag);
    }
    return err;
}

/* Returns the record's type if it begins or ends a transaction, otherwise 0. */
static uint32_t transaction_step(struct slice value)
{
    struct wire_reader r;
    wire_reader_init(&r, value, NULL);
    (void)wire_reader_uvarint(&r);
    uint32_t type = wire_reader_uvarint(&r);
    bool is_step = type == CLUSTER_RECORD_BEGIN_TRANSACTION ||
                   type == CLUSTER_RECORD_END_TRANSACTION ||
                   type == CLUSTER_RECORD_ABORT_TRANSACTION;
    return r.error == ERR_OK && is_step ? type : 0;
}

static enum err record_take(struct cluster_image_loader *loader, struct slice value,
                            struct diag *diag)
{
    uint32_t step = transaction_step(value);
    bool begins = step == CLUSTER_RECORD_BEGIN_TRANSACTION;
    if (step == 0)
        return loader->in_transaction ? waiting_add(loader, value)
                                      : record_apply(loader, value, diag);
    if (begins == loader->in_transaction) {
        diag_set(diag, begins ? "a metadata transaction begins inside another"
                              : "a metadata transaction ends without having begun");
        return ERR_CORRUPT;
    }
    loader->in_transaction = begins;
    enum err err = step == CLUSTER_RECORD_END_TRANSACTION ? transaction_end(loader, diag) : ERR_OK;
    waiting_drop(loader);
    return err;
}

/* --- batches ---------------------------------------------------------------------------------- */

/* Kafka reports this level as a feature, but stores it in a control record, after a version. Such
 * a record is never part of a metadata transaction. */
static enum err raft_version_take(struct cluster_image_loader *loader, struct slice value,
                                  struct diag *diag)
{
    if (value.size < 2 * sizeof(uint16_t))
        return ERR_CORRUPT;
    struct cluster_record record = {
        .type = CLUSTER_RECORD_FEATURE_LEVEL,
        .feature_level = {.name = SLICE_LITERAL("kraft.version"),
                          .feature_level = (int16_t)be16_get(value.data + sizeof(uint16_t))}};
    struct text stored = {0};
    cluster_record_store(&record, &stored);
    enum err err = stored.failed ? ERR_NO_MEMORY
                                 : cluster_image_apply(loader->image, text_slice(&stored), diag);
    text_deinit(&stored);
    return err;
}

static enum err control_take(struct cluster_image_loader *loader, const struct record *record,
                             struct diag *diag)
{
    if (record->key.size < 2 * sizeof(uint16_t))
        return ERR_CORRUPT;
    uint16_t type = be16_get(record->key.data + sizeof(uint16_t));
    loader->has_header |= type == CONTROL_SNAPSHOT_HEADER;
    loader->has_footer |= type == CONTROL_SNAPSHOT_FOOTER;
    return type == CONTROL_RAFT_VERSION ? raft_version_take(loader, record->value, diag) : ERR_OK;
}

enum err cluster_image_loader_batch(struct cluster_image_loader *loader, struct slice batch,
                                    struct diag *diag)
{
    struct batch_header header;
    struct slice records;
    struct record record;
    enum err err = batch_check(batch, &header);
    if (!err && !loader->is_snapshot && batch_last_offset(&header) < loader->offset_next)
        return ERR_OK;
    if (!err)
        err = codec_batch_records(slice_make(batch.data, header.size), &loader->scratch, &records);
    while (!err && (err = record_next(&records, &record)) == ERR_OK) {
        int64_t offset = header.base_offset + record.offset_delta;
        if (!loader->is_snapshot && offset < loader->offset_next)
            continue;
        err = header.attributes & BATCH_CONTROL ? control_take(loader, &record, diag)
                                                : record_take(loader, record.value, diag);
        if (err && err != ERR_NO_MEMORY) {
            /* An unknown level is the likely cause. */
            if (cluster_image_loader_check(loader, diag) != ERR_OK)
                return ERR_UNSUPPORTED;
            struct diag why = *diag;
            diag_set(diag, "at offset %lld: %s", (long long)offset, why.text);
            return err;
        }
    }
    if (err != ERR_NOT_FOUND) {
        diag_set(diag, "a batch of the metadata log cannot be read: %s", err_text(err));
        return err;
    }
    CHECK(loader->in_transaction ||
          list_empty(&loader->waiting)); /* invariant 3: none is left out */
    loader->offset_next = batch_last_offset(&header) + 1;
    loader->epoch = header.leader_epoch;
    return ERR_OK;
}

enum err cluster_image_loader_end(struct cluster_image_loader *loader, int64_t offset,
                                  int32_t epoch, struct diag *diag)
{
    if (!loader->has_header || !loader->has_footer || loader->in_transaction) {
        diag_set(diag, "a snapshot of the metadata log is incomplete");
        return ERR_CORRUPT;
    }
    loader->is_snapshot = false;
    loader->offset_next = offset;
    loader->epoch = epoch;
    return ERR_OK;
}
