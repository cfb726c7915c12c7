// Records which key the bucket's objects have, and refuses a start with another one.
// SPDX-License-Identifier: Apache-2.0
//
// The catalogue's entry "bucket-key" has the key's id as in the names of objects: u32, big-endian,
// and 0 without a key. Another key must come with its predecessor, or it could not read the
// earlier objects.
#include "broker/tier.h"
#include "lib/base/endian.h"
#include "ops/bucket/state.h"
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
    uint32_t id = bucket->keys.key.id;
    const struct tier_keys *previous = bucket->keys.next;
    if (bucket->recorded_key_id <= 0 || bucket->recorded_key_id == id ||
        (previous && bucket->recorded_key_id == previous->key.id) ||
        (bucket->topics.by_id.count == 0 && !bucket->options.maps) || bucket->options.accepts_key)
        return ERR_OK;
    diag_set(diag,
             "the tiered topics of this data directory are encrypted with a key, but "
             "bucket.key_file %s. Name the earlier key there, or in bucket.previous_key_file. If "
             "it is lost for good, start once with "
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
    be32_put(value, bucket->keys.key.id);
    if (bucket->recorded_key_id != bucket->keys.key.id)
        store_fact_put(bucket->options.store, SLICE_LITERAL(FACT_KEY),
                       slice_make(value, sizeof(value)), NULL, NULL);
}

bool bucket_key_settle(struct bucket *bucket)
{
    struct diag why;
    if (!bucket->is_rotating)
        return true;
    if (bucket->keys.must_store || broker_tier_is_halted(bucket->core, &why))
        return false;
    bucket->is_rotating = false;
    bucket_key_record(bucket);
    log_info(core_logger(bucket->core), "bucket",
             "the earlier key is stored in the bucket; bucket.previous_key_file can be removed");
    return true;
}
