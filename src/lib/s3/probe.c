// Tests each kind of request with one small object.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/probe.h"

#include <inttypes.h>
#include <stdio.h>

#include "lib/s3/state.h"

#define CONTENT "Leat tests this bucket."

static enum err count_entry(void *arg, const struct s3_entry *entry)
{
    *(size_t *)arg += entry->size == strlen(CONTENT);
    return ERR_OK;
}

static enum err expect(struct s3_client *client, bool is_right, const char *problem)
{
    if (!is_right)
        diag_set(&client->diag, "%s", problem);
    return is_right ? ERR_OK : ERR_CORRUPT;
}

static enum err test_reads(struct s3_client *client, const char *key, struct text *scratch)
{
    size_t count = 0;
    enum err err = s3_get_range(client, key, strlen("Leat "), strlen("tests"), scratch);
    if (!err)
        err = expect(client, slice_equal_text(text_slice(scratch), "tests"),
                     "a ranged GET has returned other bytes than were written");
    if (!err)
        err = s3_list(client,
                      &(struct s3_listing){.prefix = key, .each = count_entry, .arg = &count});
    return err ? err : expect(client, count == 1, "a listing has omitted a new object");
}

enum err s3_probe(struct s3_client *client, struct s3_probe *out)
{
    struct os *os = client->options.os;
    struct s3_body body = {.size = strlen(CONTENT), .data = CONTENT};
    struct text scratch = {0};
    char key[40];
    uint64_t random;
    os->ops->random(os, &random, sizeof(random));
    (void)snprintf(key, sizeof(key), "leat/probes/%016" PRIx64, random);
    enum err err = s3_put(client, key, &body);
    if (err)
        return err;
    body.only_if_absent = true;
    err = s3_put(client, key, &body);
    out->has_conditional_write = err == ERR_EXISTS;
    if (!err || err == ERR_EXISTS || err == ERR_INVALID)
        err = test_reads(client, key, &scratch);
    const struct diag first = client->diag;
    enum err deletion = s3_delete(client, key);
    if (err)
        client->diag = first;
    else if (deletion)
        err = deletion;
    else if (!(err = s3_get(client, key, body.size, &scratch)))
        err = expect(client, false, "a deleted object can still be read");
    else if (err == ERR_NOT_FOUND)
        err = ERR_OK;
    text_deinit(&scratch);
    return err;
}
