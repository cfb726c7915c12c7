// Measures a stream's message ids when a cut is captured, and encodes them when it is written.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/replica/cut_ids.h"

static bool next_id(const struct jetstream_dedup *dedup, struct jetstream_dedup_iter *at,
                    struct jetstream_cut_id *out)
{
    struct jetstream_dedup_entry entry;
    if (!jetstream_dedup_next(dedup, at, &entry))
        return false;
    *out = (struct jetstream_cut_id){entry.seq, entry.time_ms, entry.id};
    return true;
}

void jetstream_cut_ids_init(struct jetstream_cut_ids *ids, struct jetstream_dedup *dedup,
                            struct jetstream_cut_range seqs, struct text *body)
{
    struct jetstream_dedup_iter at = jetstream_dedup_from(dedup, seqs.first);
    struct jetstream_cut_id id, previous = {.seq = 0};
    CHECK(dedup->pinned_seq == 0 && seqs.first > 0);
    *ids = (struct jetstream_cut_ids){.dedup = dedup};
    for (; next_id(dedup, &at, &id) && id.seq < seqs.next; previous = id)
        ids->size += jetstream_cut_id_size(&previous, &id);
    dedup->pinned_seq = ids->size > 0 ? seqs.first : 0;
    if (ids->size > 0)
        jetstream_cut_write_ids_start(body, ids->size);
}

void jetstream_cut_ids_deinit(struct jetstream_cut_ids *ids)
{
    if (ids->dedup)
        ids->dedup->pinned_seq = 0;
    text_deinit(&ids->unread);
    *ids = (struct jetstream_cut_ids){.size = 0};
}

void jetstream_cut_ids_read(struct jetstream_cut_ids *ids, size_t position, size_t size,
                            struct text *out)
{
    struct text *unread = &ids->unread;
    if (position == 0) {
        text_deinit(unread);
        ids->encoded_size = 0;
        ids->next = jetstream_dedup_from(ids->dedup, ids->dedup->pinned_seq);
        ids->list = (struct jetstream_cut_list){.out = unread};
    }
    CHECK(position + unread->size == ids->encoded_size);
    while (unread->size < size && !unread->failed) {
        struct jetstream_cut_id id;
        bool has_id = next_id(ids->dedup, &ids->next, &id);
        CHECK(has_id);
        jetstream_cut_list_put_id(&ids->list, &id);
    }
    out->failed |= unread->failed;
    if (out->failed)
        return;
    ids->encoded_size = position + unread->size;
    CHECK(ids->encoded_size <= ids->size); /* pinned ids do not change */
    text_add(out, slice_make(unread->data, size));
    unread->size -= size;
    memmove(unread->data, unread->data + size, unread->size);
}
