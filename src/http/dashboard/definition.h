// The JSON document that defines a dashboard.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"

enum dashboard_limit {
    DASHBOARD_SIZE_MAX = 256 << 10, /* of a document */
    DASHBOARD_NAME_SIZE_MAX = 100,
    DASHBOARD_PANELS_MAX = 100,
    DASHBOARD_COUNT_MAX = 1000,            /* of one account */
    DASHBOARD_ACCOUNT_SIZE_MAX = 16 << 20, /* every node keeps the documents in memory */
};

/* Whether the text can name a dashboard. */
bool dashboard_definition_is_name(struct slice name);
/* Validates a document, and returns its title, which is in the arena or in the text. Errors:
 * ERR_INVALID with a message, ERR_NO_MEMORY. */
enum err dashboard_definition_check(struct slice text, struct arena *arena, struct slice *out_title,
                                    struct diag *diag);
