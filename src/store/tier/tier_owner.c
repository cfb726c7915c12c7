// Reads, writes and checks the owner of a log's objects.
// SPDX-License-Identifier: Apache-2.0
//
// The object "owner" has "CLUSTERID EPOCH" of the last restore, or nothing. The text " ledger"
// follows from the first object with a stamp on, and after a restore also " WRITER". Release 0.4
// takes that for damage, so it neither copies, deletes nor restores a log of which it would see
// only a part.
#include "store/tier/tier_owner.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#define MARK          " ledger"
#define TEXT_SIZE_MAX 64

static struct tier_name name_of(const struct tier_scope *scope)
{
    struct tier_name name;
    (void)snprintf(name.text, sizeof(name.text), "%sowner", scope->dir);
    return name;
}

static bool parse(struct slice text, struct tier_owner *out)
{
    const uint8_t *mark = text.size > 0 ? memmem(text.data, text.size, MARK, strlen(MARK)) : NULL;
    size_t size = mark ? (size_t)(mark - text.data) : text.size;
    uint64_t epoch;
    out->has_ledger = mark != NULL;
    (void)tier_object_numbers(text, size + strlen(MARK " "), &out->writer, 1);
    if (size <= sizeof(out->id))
        return size == 0 && out->has_ledger;
    if (!text_parse_u64(slice_make(text.data + sizeof(out->id), size - sizeof(out->id)), &epoch) ||
        epoch >= INT32_MAX - 1)
        return false;
    memcpy(out->id, text.data, UUID_TEXT_SIZE);
    out->epoch = (int32_t)epoch;
    return true;
}

enum err tier_owner_get(const struct tier_scope *scope, struct tier_owner *out)
{
    struct text text = {0};
    enum err err = s3_get(scope->client, name_of(scope).text, TEXT_SIZE_MAX, &text);
    *out = (struct tier_owner){.epoch = -1};
    if (!err && !parse(text_slice(&text), out)) {
        diag_set(scope->diag, "the object %s is damaged", name_of(scope).text);
        err = ERR_CORRUPT;
    }
    text_deinit(&text);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* A mark alone must not replace the owner that a restore writes at the same time. */
enum err tier_owner_put(const struct tier_scope *scope, const struct tier_owner *owner)
{
    char text[TEXT_SIZE_MAX] = MARK;
    if (owner->id[0] && owner->has_ledger)
        (void)snprintf(text, sizeof(text), "%s %d" MARK " %" PRIu64, owner->id, owner->epoch,
                       owner->writer);
    else if (owner->id[0])
        (void)snprintf(text, sizeof(text), "%s %d", owner->id, owner->epoch);
    const struct s3_body body = {
        .size = strlen(text), .data = text, .only_if_absent = !owner->id[0]};
    return tier_walk_put(scope, name_of(scope).text, body);
}

/* A restore that the ledger names was this server's own, whichever epoch it has begun. */
static bool fences(const struct tier_ledger *ledger, const struct tier_owner *owner,
                   const struct tier_owner *self)
{
    const struct tier_stamp first = {owner->writer, 1}, last = {owner->writer, UINT64_MAX};
    if (!owner->id[0] || tier_ledger_standing(ledger, last) == TIER_DISREGARDED)
        return false;
    return strcmp(owner->id, self->id) != 0 ||
           (owner->epoch > self->epoch && tier_ledger_standing(ledger, first) != TIER_NAMED);
}

enum err tier_owner_check(const struct tier_scope *scope, const struct tier_owner *self)
{
    struct tier_owner owner;
    enum err err = tier_owner_get(scope, &owner);
    if (err)
        return err;
    if (fences(scope->ledger, &owner, self)) {
        atomic_store(&scope->ledger->is_doubted, true);
        diag_set(scope->diag, "another server has restored it from the bucket, so this one neither "
                              "copies nor deletes its records (docs/recovery.md#conflicts)");
        return ERR_FENCED;
    }
    if (!self->has_ledger || owner.has_ledger)
        return ERR_OK;
    owner.has_ledger = true;
    err = tier_owner_put(scope, &owner);
    return err == ERR_EXISTS ? ERR_OK : err;
}
