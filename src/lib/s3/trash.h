// Delays the deletion of records, and stops it while the bucket is held.
// SPDX-License-Identifier: Apache-2.0
//
// A deletion is decided by writing an object, its *marker*. It is executed once the marker is older
// than the option trash_ms, by the store's clock. While the object "hold" exists, none is executed.
#pragma once

#include "lib/s3/s3.h"

#define S3_TRASH_HOLD "hold"

/* Asks the store, and updates the option is_held. Returns ERR_BUSY if the bucket is held, or if the
 * option guard objects. */
enum err s3_trash_check(struct s3_client *client);
/* Writes the hold, and waits until the earlier checks of all clients have expired. Until then,
 * another server could still delete the objects that a restore is about to list. */
enum err s3_trash_hold(struct s3_client *client);
/* Returns the result of the last check, without a request. */
bool s3_trash_is_held(const struct s3_client *client);
/* marked_ms is the time of a marker in a listing. The second returns 0 once that has aged. */
int64_t s3_trash_age_ms(const struct s3_client *client, int64_t marked_ms);
int64_t s3_trash_left_ms(const struct s3_client *client, int64_t marked_ms);
/* The only call that may delete records. The marker must have aged. It checks the hold first,
 * unless this client has just done so. */
enum err s3_trash_delete(struct s3_client *client, const char *key, int64_t marked_ms);
