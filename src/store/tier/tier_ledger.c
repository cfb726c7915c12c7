// Keeps, compares and encodes ledgers.
// SPDX-License-Identifier: Apache-2.0
//
// The format is little-endian: version u32, 1; for each writer: id u64, number u64, and a byte that
// is 1 if it is closed; CRC-32C u32.
#include "store/tier/tier_ledger.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "lib/base/crc32c.h"
#include "lib/base/endian.h"
#include "lib/base/hash.h"

#define VERSION    1
#define WORD_SIZE  sizeof(uint32_t)
#define ENTRY_SIZE 17

static struct tier_writer *find(const struct tier_ledger *ledger, uint64_t id)
{
    struct tier_writer *writer = atomic_load(&ledger->slots[id % TIER_LEDGER_SLOT_COUNT]);
    while (writer && writer->id != id)
        writer = writer->next;
    return writer;
}

void tier_ledger_deinit(struct tier_ledger *ledger)
{
    for (size_t i = 0; i < TIER_LEDGER_SLOT_COUNT; i++)
        for (struct tier_writer *each = ledger->slots[i], *next; each; each = next) {
            next = each->next;
            free(each);
        }
    *ledger = (struct tier_ledger){0};
}

const struct tier_writer *tier_ledger_next(const struct tier_ledger *ledger,
                                           const struct tier_writer *after)
{
    const struct tier_writer *next = after ? after->next : NULL;
    size_t slot = after ? after->id % TIER_LEDGER_SLOT_COUNT + 1 : 0;
    while (!next && slot < TIER_LEDGER_SLOT_COUNT)
        next = atomic_load(&ledger->slots[slot++]);
    return next;
}

enum tier_standing tier_ledger_standing(const struct tier_ledger *ledger, struct tier_stamp stamp)
{
    const struct tier_writer *writer = find(ledger, stamp.writer);
    bool is_closed = writer && atomic_load(&writer->is_closed); /* it is set after the number */
    if (stamp.number <= (writer ? atomic_load(&writer->number) : 0))
        return TIER_NAMED;
    return is_closed ? TIER_DISREGARDED : TIER_UNKNOWN;
}

void tier_ledger_add(struct tier_ledger *ledger, struct tier_stamp stamp, bool closes)
{
    struct tier_writer *_Atomic *slot = &ledger->slots[stamp.writer % TIER_LEDGER_SLOT_COUNT];
    struct tier_writer *writer = find(ledger, stamp.writer);
    if (!writer && (writer = malloc(sizeof(*writer)))) {
        *writer = (struct tier_writer){.next = *slot, .id = stamp.writer};
        atomic_store(slot, writer);
        ledger->change_count++;
    }
    ledger->has_failed |= !writer;
    if (!writer || (stamp.number <= writer->number && (writer->is_closed || !closes)))
        return;
    uint64_t number = writer->number;
    atomic_store(&writer->number, MAX(stamp.number, number));
    atomic_store(&writer->is_closed, closes || writer->is_closed);
    ledger->has_numbers |= stamp.number > 0;
    ledger->change_count++;
}

static uint64_t writer_of(const char *cluster_id)
{
    static const uint64_t key[2];
    return hash_siphash(key, slice_text(cluster_id));
}

void tier_ledger_add_cluster(struct tier_ledger *ledger, const char *cluster_id)
{
    tier_ledger_add(ledger, (struct tier_stamp){writer_of(cluster_id), 0}, false);
}

bool tier_ledger_has_cluster(const struct tier_ledger *ledger, const char *cluster_id)
{
    return find(ledger, writer_of(cluster_id)) != NULL;
}

struct tier_relation tier_ledger_relate(const struct tier_ledger *ledger,
                                        const struct tier_ledger *other)
{
    struct tier_relation relation = {0};
    for (const struct tier_writer *each = NULL; (each = tier_ledger_next(other, each));) {
        enum tier_standing standing =
            tier_ledger_standing(ledger, (struct tier_stamp){each->id, each->number});
        relation.is_related |= find(ledger, each->id) != NULL;
        relation.is_ahead |= standing != TIER_NAMED;
        relation.is_disregarded |= standing == TIER_DISREGARDED;
    }
    return relation;
}

void tier_ledger_encode(const struct tier_ledger *ledger, struct text *out)
{
    uint8_t bytes[ENTRY_SIZE];
    text_deinit(out);
    text_init(out);
    le32_put(bytes, VERSION);
    text_add(out, slice_make(bytes, WORD_SIZE));
    for (const struct tier_writer *each = NULL; (each = tier_ledger_next(ledger, each));) {
        le64_put(bytes, each->id);
        le64_put(bytes + 8, each->number);
        bytes[16] = each->is_closed;
        text_add(out, slice_make(bytes, ENTRY_SIZE));
    }
    le32_put(bytes, out->failed ? 0 : crc32c(0, out->data, out->size));
    text_add(out, slice_make(bytes, WORD_SIZE));
}

enum err tier_ledger_merge(struct tier_ledger *ledger, struct slice bytes)
{
    if (bytes.size % ENTRY_SIZE != 2 * WORD_SIZE || le32_get(bytes.data) != VERSION)
        return ERR_CORRUPT;
    const uint8_t *end = bytes.data + bytes.size - WORD_SIZE;
    if (le32_get(end) != crc32c(0, bytes.data, bytes.size - WORD_SIZE))
        return ERR_CORRUPT;
    for (const uint8_t *at = bytes.data + WORD_SIZE; at < end; at += ENTRY_SIZE)
        tier_ledger_add(ledger, (struct tier_stamp){le64_get(at), le64_get(at + 8)}, at[16] != 0);
    return ledger->has_failed ? ERR_NO_MEMORY : ERR_OK;
}
