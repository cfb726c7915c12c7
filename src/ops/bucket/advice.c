// The remedies for the conflicts of a restore, each with the records that it discards.
// SPDX-License-Identifier: Apache-2.0
#include "ops/bucket/state.h"

/* A node of a cluster keeps running, and repeats its restore. */
struct diag bucket_advice_name_taken(const struct bucket *bucket, struct slice name)
{
    struct diag advice;
    diag_set(&advice,
             "another topic has its name, %.*s; either %sdelete that topic with its records, or "
             "give this one up by moving its description out of the bucket",
             (int)name.size, (const char *)name.data,
             bucket->options.maps ? "" : "start without the option and ");
    return advice;
}

struct diag bucket_advice_stays_deleted(const struct bucket_chosen *topic, struct slice name)
{
    struct diag advice;
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&topic->description.id, id);
    diag_set(
        &advice,
        "the deleted topic %.*s stays in the trash, because another topic has its name; to replace "
        "that topic and its records, delete it, and start with --recover bucket --topic %s",
        (int)name.size, (const char *)name.data, id);
    return advice;
}

/* The restore has held the bucket, so the deletion removes no object even without a trash. */
struct diag bucket_advice_diverged(const struct bucket_chosen *topic)
{
    struct diag advice, rest = {"all its records"};
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&topic->description.id, id);
    if (!topic->is_undescribed)
        diag_set(&rest, "its records without a copy, and start with --recover bucket --topic %s",
                 id);
    diag_set(&advice,
             "start without the option, delete the topic, which discards %s; or restore into an "
             "empty data directory, which gets only the tiered topics",
             rest.text);
    return advice;
}
