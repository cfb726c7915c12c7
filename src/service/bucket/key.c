// Records which key the bucket's objects have, and refuses a start with another one.
// SPDX-License-Identifier: Apache-2.0
//
// The catalogue's entry "bucket-key" has the key's id as in the names of objects: u32, big-endian,
// and 0 without a key. Objects under two keys could be neither read nor restored together.
#include "lib/base/endian.h"
#include "service/bucket/state.h"
#include "store/store.h"

#define FACT_KEY "bucket-key"

static void fact_found(void *arg, struct slice key, struct slice value)
{
    struct bucket *bucket = arg;
    if (slice_equal_text(key, FACT_KEY) && value.size == sizeof(uint32_t))
        bucket->recorded_key_id = be32_get(value.data);
}

void bucket_key_load(struct bucket *bucket)
{
    bucket->recorded_key_id = -1;
    store_fact_each(bucket->options.store, fact_found, bucket);
}

/* A first key may be added, and any key will do while no topic is tiered. A node of a cluster does
 * not know its topics yet. */
enum err bucket_key_check(const struct bucket *bucket, struct diag *diag)
{
    uint32_t id = tier_key(bucket->tier)->id;
    if (bucket->recorded_key_id <= 0 || bucket->recorded_key_id == id ||
        (bucket->topics.by_id.count == 0 && !bucket->options.maps) || bucket->options.accepts_key)
        return ERR_OK;
    diag_set(diag,
             "the tiered topics of this data directory are encrypted with a key, but "
             "bucket.key_file %s. Name the earlier key. If it is lost for good, start once with "
             "--recover bucket-key: the records in the bucket then stay unreadable",
             id ? "names another one" : "is not set");
    return ERR_INVALID;
}

/* A node whose key differs from the others' does not tier, and so can still be corrected. If the
 * entry cannot be stored, the next start tries again. */
void bucket_key_record(void *arg)
{
    const struct bucket *bucket = arg;
    uint8_t value[sizeof(uint32_t)];
    be32_put(value, tier_key(bucket->tier)->id);
    if (bucket->recorded_key_id != tier_key(bucket->tier)->id)
        store_fact_put(bucket->options.store, SLICE_LITERAL(FACT_KEY),
                       slice_make(value, sizeof(value)), NULL, NULL);
}
