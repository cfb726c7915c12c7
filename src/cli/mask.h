// leat mask: field masking, and the search for personal data that no mask covers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/http.h"

/* The scan reads this many records, and a new mask is tested on as many of each partition. */
#define CLI_MASK_RECORDS 1000

enum cli_exit cli_mask_list(struct cli *cli);
enum cli_exit cli_mask_create(struct cli *cli);
enum cli_exit cli_mask_allow(struct cli *cli);
enum cli_exit cli_mask_revoke(struct cli *cli);
enum cli_exit cli_mask_delete(struct cli *cli);
enum cli_exit cli_mask_release(struct cli *cli);
enum cli_exit cli_mask_why(struct cli *cli);
enum cli_exit cli_mask_test(struct cli *cli);
enum cli_exit cli_mask_scan(struct cli *cli);

/* Fetches the server's list: an object with "masks" and "has_hash_key". */
enum cli_exit cli_mask_fetch(struct cli *cli, const struct json_node **out);
/* Asks how the user reads the topic from --host: an object with "access", "mask" and "reason". */
enum cli_exit cli_mask_explain(struct cli *cli, const char *user, const char *topic,
                               const struct json_node **out);
/* Reports the error in the body of a response. */
enum cli_exit cli_mask_fail(struct cli_http *http, struct slice body);
/* Reads --records. */
enum cli_exit cli_mask_records(struct cli *cli, uint64_t fallback, uint64_t *out);
