// Checks the age of a marker and the hold before a deletion.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/trash.h"

#include <stdatomic.h>

#include "lib/base/units.h"
#include "lib/s3/state.h"

#define HOLD_SIZE_MAX 4096
#define CHECK_NS      NS_PER_S /* for how long a check counts */

enum err s3_trash_check(struct s3_client *client)
{
    struct os *os = client->options.os;
    struct text text = {0};
    uint64_t begun_ns = os->ops->mono_ns(os);
    const struct s3_options *options = &client->options;
    client->unheld_until_ns = 0;
    enum err err =
        options->guard ? options->guard(options->guard_arg, client, &client->diag) : ERR_OK;
    if (err)
        return err;
    err = s3_get(client, S3_TRASH_HOLD, HOLD_SIZE_MAX, &text);
    text_deinit(&text);
    if (err == ERR_NOT_FOUND)
        client->unheld_until_ns = begun_ns + CHECK_NS;
    if (err && err != ERR_NOT_FOUND)
        return err;
    if (options->is_held)
        atomic_store(options->is_held, !err);
    if (!err)
        diag_set(&client->diag, "the bucket is held after a restore; run leat bucket release");
    return err ? ERR_OK : ERR_BUSY;
}

enum err s3_trash_hold(struct s3_client *client)
{
    enum err err = s3_put(client, S3_TRASH_HOLD, &(struct s3_body){.data = ""});
    if (!err && !client->session->ops->pause(client->session, CHECK_NS / NS_PER_MS))
        err = ERR_CANCELLED;
    return err;
}

bool s3_trash_is_held(const struct s3_client *client)
{
    return client->options.is_held && atomic_load(client->options.is_held);
}

int64_t s3_trash_age_ms(const struct s3_client *client, int64_t marked_ms)
{
    struct os *os = client->options.os;
    return MAX((client->store_ms > 0 ? client->store_ms : os->ops->wall_ms(os)) - marked_ms, 0);
}

int64_t s3_trash_left_ms(const struct s3_client *client, int64_t marked_ms)
{
    int64_t delay_ms = client->options.trash_ms;
    /* The time of an object is rounded down to a second. */
    return delay_ms > 0 ? MAX(delay_ms + 1000 - s3_trash_age_ms(client, marked_ms), 0) : 0;
}

enum err s3_trash_delete(struct s3_client *client, const char *key, int64_t marked_ms)
{
    struct os *os = client->options.os;
    enum err err = os->ops->mono_ns(os) < client->unheld_until_ns ? ERR_OK : s3_trash_check(client);
    if (!err && s3_trash_left_ms(client, marked_ms) > 0) { /* the store's clock has gone back */
        diag_set(&client->diag, "DELETE %.300s: it is still in the trash", key);
        err = ERR_AGAIN;
    }
    return err ? err : s3_delete(client, key);
}
