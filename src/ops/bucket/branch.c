// Adopts the history that a restore continues, and disregards the others.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "lib/base/date.h"
#include "ops/bucket/state.h"

/* Closes the writers of which `other` has higher numbers. */
static void disregard(struct tier_ledger *names, const struct tier_ledger *other)
{
    for (const struct tier_writer *each = NULL; (each = tier_ledger_next(other, each));)
        if (tier_ledger_standing(names, (struct tier_stamp){each->id, each->number}) != TIER_NAMED)
            tier_ledger_add(names, (struct tier_stamp){each->id, 0}, true);
}

void bucket_branch_disregard(struct bucket_ledger *ledger, bool is_released)
{
    struct tier_ledger *names = &ledger->names;
    for (const struct tier_branch *each = ledger->branches; each; each = each->next)
        if (tier_ledger_relate(names, &each->ledger).is_disregarded ||
            (is_released && tier_branch_overtakes(each, names)))
            disregard(names, &each->ledger);
}

/* Whether the branch has later objects of this server, or objects of the chosen topics. */
static bool is_candidate(const struct bucket_ledger *ledger, const struct tier_branch *branch)
{
    const struct tier_relation own = tier_ledger_relate(&ledger->names, &branch->ledger);
    return own.is_ahead && !own.is_disregarded &&
           (own.is_related || branch->is_damaged ||
            (ledger->seen && tier_ledger_relate(ledger->seen, &branch->ledger).is_related));
}

/* Whether one history continues the other, or has given it up. Of two equal ones, either wins. */
static bool replaces(const struct tier_branch *one, const struct tier_branch *other)
{
    const struct tier_relation forth = tier_ledger_relate(&one->ledger, &other->ledger),
                               back = tier_ledger_relate(&other->ledger, &one->ledger);
    if (!forth.is_ahead)
        return back.is_ahead || one->stamp.writer > other->stamp.writer;
    return forth.is_disregarded && !back.is_disregarded;
}

static bool is_latest(const struct bucket *bucket, const struct tier_branch *branch)
{
    const struct bucket_ledger *ledger = &bucket->ledger;
    uint64_t chosen = bucket->options.writer;
    for (const struct tier_branch *each = ledger->branches; each; each = each->next)
        if (each != branch && is_candidate(ledger, each) &&
            (!chosen || each->stamp.writer == chosen) && replaces(each, branch))
            return false;
    return is_candidate(ledger, branch) && (!chosen || branch->stamp.writer == chosen);
}

static enum err conflict_explain(const struct tier_branch *one, const struct tier_branch *other,
                                 struct diag *diag)
{
    char first[DATE_TEXT_SIZE], second[DATE_TEXT_SIZE];
    diag_set(diag,
             "it has two histories; keep one, and give up the other, with --ledger ID: %" PRIu64
             " (written at %s), "
             "%" PRIu64 " (written at %s)",
             one->stamp.writer, date_format_ms(one->modified_ms, first), other->stamp.writer,
             date_format_ms(other->modified_ms, second));
    return ERR_CONCURRENT;
}

/* Sets *out to NULL if there is nothing to adopt. Servers that have nothing in common, and that
 * have both written the chosen topics, are adopted one after the other. */
static enum err latest_find(const struct bucket *bucket, const struct tier_branch **out,
                            struct diag *diag)
{
    const struct bucket_ledger *ledger = &bucket->ledger;
    *out = NULL;
    for (const struct tier_branch *each = ledger->branches; each; each = each->next) {
        if (each->is_damaged && is_candidate(ledger, each)) {
            diag_set(diag,
                     "the object ledgers/%" PRIu64 "-%" PRIu64 " is damaged, or from a later "
                     "release; put it back, or move it away",
                     each->stamp.writer, each->stamp.number);
            return ERR_CORRUPT;
        }
        if (!is_latest(bucket, each))
            continue;
        if (*out && tier_ledger_relate(&(*out)->ledger, &each->ledger).is_related)
            return conflict_explain(*out, each, diag);
        *out = *out ? *out : each;
    }
    for (const struct tier_branch *each = ledger->branches; each && !*out; each = each->next)
        if (is_candidate(ledger, each)) {
            diag_set(diag, "none of its ledgers can be chosen; check the option --ledger");
            return ERR_NOT_FOUND;
        }
    if (!*out || !tier_ledger_relate(&ledger->names, &(*out)->ledger).is_related ||
        !tier_ledger_relate(&(*out)->ledger, &ledger->names).is_ahead)
        return ERR_OK;
    diag_set(diag, "its history and that of this data have both continued; restore into an empty "
                   "data directory, which gets only the tiered topics, or give up the bucket's "
                   "later records: start without the option, and run leat bucket release");
    return ERR_CONCURRENT;
}

static void take(struct tier_ledger *names, const struct tier_ledger *other)
{
    for (const struct tier_writer *each = NULL; (each = tier_ledger_next(other, each));) {
        const struct tier_stamp stamp = {each->id, each->number};
        if (tier_ledger_standing(names, stamp) != TIER_DISREGARDED)
            tier_ledger_add(names, stamp, each->is_closed);
    }
}

/* The stamps of the objects replace a ledger that the bucket has lost. The earlier server may still
 * run, and must not stop this server, so its writers are closed. A running cluster's stay open. */
enum err bucket_branch_adopt(struct bucket *bucket, struct diag *diag)
{
    struct bucket_ledger *ledger = &bucket->ledger;
    struct tier_ledger *names = &ledger->names, running = {0};
    const struct tier_branch *latest;
    enum err err;
    if (ledger->registry)
        take(&running, names);
    while (!(err = latest_find(bucket, &latest, diag)) && latest && !names->has_failed) {
        take(names, &latest->ledger);
        for (const struct tier_branch *each = ledger->branches; each; each = each->next)
            if (tier_ledger_relate(&latest->ledger, &each->ledger).is_related)
                disregard(names, &each->ledger);
    }
    if (!err && ledger->seen)
        take(names, ledger->seen);
    for (const struct tier_writer *each = NULL; !err && (each = tier_ledger_next(names, each));)
        if (tier_ledger_standing(&running, (struct tier_stamp){each->id, each->number}) !=
            TIER_NAMED)
            tier_ledger_add(names, (struct tier_stamp){each->id, 0}, true);
    tier_ledger_deinit(&running);
    return err;
}
