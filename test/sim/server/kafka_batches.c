// Compresses the batches of producers, and checks and decompresses those of consumers.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/kafka_batches.h"

#define RECORDS_SIZE_MAX ((size_t)64 << 20)

void batches_finish(struct sim *sim, struct build *take_build, struct codec_output *out)
{
    if (sim_dice(sim, 3) == 0)
        take_build->header.attributes |= BATCH_CODEC_GZIP + sim_dice(sim, BATCH_CODEC_ZSTD);
    out->size = 0;
    out->size_max = BATCH_SIZE_MAX;
    CHECK(build_finish(take_build, out) == ERR_OK);
    build_deinit(take_build);
}

bool batches_next(struct sim *sim, struct slice *bytes, struct batch_header *out_header,
                  struct slice *out_records)
{
    static struct codec_output scratch = {.size_max = RECORDS_SIZE_MAX};
    enum err err = batch_check(*bytes, out_header);
    if (err == ERR_TRUNCATED)
        return false;
    if (err == ERR_OK)
        err = codec_batch_records(slice_make(bytes->data, out_header->size), &scratch, out_records);
    if (err == ERR_OK)
        err = batch_check_records(out_header, *out_records);
    REQUIRE(&sim->site.world, err == ERR_OK, "a consumer gets a damaged batch: %s", err_text(err));
    *bytes = slice_make(bytes->data + out_header->size, bytes->size - out_header->size);
    return true;
}

/* As in Kafka's consumers, an aborted transaction lasts from its first offset to the producer's
 * next abort marker. */
bool batches_is_aborted(const struct kafka_fetch_response_partition *from,
                        const struct batch_header *header, struct slice records)
{
    struct record record;
    bool is_aborted = false;
    bool is_abort = (header->attributes & BATCH_CONTROL) &&
                    record_next(&records, &record) == ERR_OK && be16_get(record.key.data + 2) == 0;
    for (size_t i = 0; i < from->aborted_transactions_count; i++) {
        struct kafka_fetch_response_aborted_transaction *each = &from->aborted_transactions[i];
        if (each->producer_id != header->producer_id ||
            each->first_offset > batch_last_offset(header))
            continue;
        is_aborted = header->attributes & BATCH_TRANSACTIONAL;
        if (is_abort)
            each->first_offset = INT64_MAX;
    }
    return is_aborted;
}
