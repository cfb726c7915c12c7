// Stores ledgers in the bucket, and finds the ledgers of other histories.
// SPDX-License-Identifier: Apache-2.0
//
// The key is "ledgers/WRITER-NUMBER", in decimal. An object is never overwritten, because a request
// that has timed out could undo a later one.
#include "store/tier/tier_branch.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/s3/trash.h"
#include "store/tier/tier_object.h"

#define DIRECTORY       "ledgers/"
#define OBJECT_SIZE_MAX ((size_t)64 << 20)
#define ATTEMPT_COUNT   8
/* Two nodes that store their ledgers together each have the other's stamp. One must remain. */
#define REPLACED_MS_MIN (INT64_C(3600) * 1000)

struct search {
    const struct tier_ledger *ledger;
    struct s3_client *client;
    struct tier_branch **found;
};

static struct tier_name name_of(struct tier_stamp stamp)
{
    struct tier_name name;
    (void)snprintf(name.text, sizeof(name.text), DIRECTORY "%" PRIu64 "-%" PRIu64, stamp.writer,
                   stamp.number);
    return name;
}

static bool name_parse(struct slice key, struct tier_stamp *out)
{
    uint64_t fields[2] = {0};
    (void)tier_object_numbers(key, strlen(DIRECTORY), fields, COUNT_OF(fields));
    *out = (struct tier_stamp){fields[0], fields[1]};
    return slice_equal_text(key, name_of(*out).text);
}

static enum err branch_load(void *arg, const struct s3_entry *entry)
{
    const struct search *search = arg;
    struct tier_stamp stamp;
    struct text bytes = {0};
    if (!name_parse(entry->key, &stamp) ||
        tier_ledger_standing(search->ledger, stamp) != TIER_UNKNOWN)
        return ERR_OK;
    struct tier_branch *branch = malloc(sizeof(*branch));
    if (!branch)
        return ERR_NO_MEMORY;
    *branch = (struct tier_branch){
        .next = *search->found, .stamp = stamp, .modified_ms = entry->modified_ms};
    *search->found = branch;
    enum err err = s3_get(search->client, name_of(stamp).text, OBJECT_SIZE_MAX, &bytes);
    if (!err)
        err = tier_ledger_merge(&branch->ledger, text_slice(&bytes));
    text_deinit(&bytes);
    branch->is_damaged = err == ERR_CORRUPT || err == ERR_TOO_LARGE;
    tier_ledger_add(&branch->ledger, stamp, false);
    return branch->ledger.has_failed ? ERR_NO_MEMORY : branch->is_damaged ? ERR_OK : err;
}

/* A ledger that is gone after the listing has been replaced by a later one. */
enum err tier_branch_find(const struct tier_ledger *ledger, struct s3_client *client,
                          struct tier_branch **out)
{
    const struct s3_listing listing = {
        .prefix = DIRECTORY, .each = branch_load, .arg = &(struct search){ledger, client, out}};
    enum err err = ERR_NOT_FOUND;
    *out = NULL;
    for (unsigned i = 0; i < ATTEMPT_COUNT && err == ERR_NOT_FOUND; i++) {
        tier_branch_free(*out);
        *out = NULL;
        err = s3_list(client, &listing);
    }
    return err == ERR_NOT_FOUND ? ERR_TIMEOUT : err;
}

void tier_branch_free(struct tier_branch *list)
{
    for (struct tier_branch *next; list; list = next) {
        next = list->next;
        tier_ledger_deinit(&list->ledger);
        free(list);
    }
}

bool tier_branch_overtakes(const struct tier_branch *branch, const struct tier_ledger *ledger)
{
    const struct tier_relation relation = tier_ledger_relate(ledger, &branch->ledger);
    return (relation.is_related || branch->is_damaged) && relation.is_ahead &&
           !relation.is_disregarded;
}

/* A node of a cluster may only be late, which the ledger's owner then finds out. */
enum err tier_branch_guard(void *ledger, struct s3_client *client, struct diag *diag)
{
    _Atomic bool *is_doubted = &((struct tier_ledger *)ledger)->is_doubted;
    struct tier_branch *found = NULL;
    enum err err = atomic_load(is_doubted) ? ERR_OK : tier_branch_find(ledger, client, &found);
    for (const struct tier_branch *each = found; each && !err; each = each->next)
        if (tier_branch_overtakes(each, ledger))
            atomic_store(is_doubted, true);
    tier_branch_free(found);
    if (err || !atomic_load(is_doubted))
        return err;
    diag_set(diag, "the bucket may have a later history than this server");
    return ERR_BUSY;
}

enum err tier_branch_put(struct s3_client *client, struct tier_stamp stamp, struct slice bytes,
                         uint64_t earlier)
{
    enum err err = s3_put(client, name_of(stamp).text,
                          &(struct s3_body){.size = bytes.size, .data = bytes.data});
    if (!err && earlier > 0) /* after an error, a sweep deletes it */
        (void)!s3_delete(client, name_of((struct tier_stamp){stamp.writer, earlier}).text);
    return err;
}

static enum err branch_expire(void *arg, const struct s3_entry *entry)
{
    const struct search *search = arg;
    struct tier_stamp stamp;
    bool is_kept = !name_parse(entry->key, &stamp) ||
                   tier_ledger_standing(search->ledger, stamp) == TIER_UNKNOWN ||
                   s3_trash_age_ms(search->client, entry->modified_ms) < REPLACED_MS_MIN ||
                   s3_trash_left_ms(search->client, entry->modified_ms) > 0;
    return is_kept ? ERR_OK
                   : s3_trash_delete(search->client, name_of(stamp).text, entry->modified_ms);
}

enum err tier_branch_sweep(struct s3_client *client, struct slice bytes)
{
    struct tier_ledger stored = {0};
    const struct s3_listing listing = {
        .prefix = DIRECTORY, .each = branch_expire, .arg = &(struct search){&stored, client, NULL}};
    enum err err = tier_ledger_merge(&stored, bytes);
    if (!err)
        err = s3_list(client, &listing);
    tier_ledger_deinit(&stored);
    return err;
}
