// Keeps the end of the issued producer ids in the catalogue, as a little-endian 64-bit number.
// SPDX-License-Identifier: Apache-2.0
//
// Controllers with older metadata issue ids that the logs already know. A leader would take the
// first batches of such a producer for duplicates, and acknowledge them without storing them.
#include "server/setup/issued.h"

#include "lib/base/endian.h"
#include "store/store.h"

#define FACT "issued-producer-ids"

static void fact_found(void *arg, struct slice key, struct slice value)
{
    struct server_issued *issued = arg;
    if (slice_equal_text(key, FACT) && value.size == sizeof(uint64_t))
        issued->end = issued->stored = (int64_t)le64_get(value.data);
}

void server_issued_init(struct server_issued *issued, struct store *store)
{
    *issued = (struct server_issued){.store = store};
    store_fact_each(store, fact_found, issued);
}

void server_issued_update(struct server_issued *issued, int64_t metadata_end,
                          const struct server_founding_view *view)
{
    issued->end = MAX(issued->end, metadata_end);
    for (size_t i = 0; i < view->peer_count; i++)
        if (uuid_equal(&view->peers[i].cluster, &view->self->cluster))
            issued->end = MAX(issued->end, view->peers[i].producer_id_end);
}

static void fact_stored(void *arg, enum err err)
{
    struct server_issued *issued = arg;
    if (err)
        issued->stored = 0;
}

void server_issued_store(struct server_issued *issued)
{
    uint8_t value[sizeof(uint64_t)];
    if (issued->stored == issued->end)
        return;
    issued->stored = issued->end;
    le64_put(value, (uint64_t)issued->end);
    store_fact_put(issued->store, SLICE_LITERAL(FACT), slice_make(value, sizeof(value)),
                   fact_stored, issued);
}
