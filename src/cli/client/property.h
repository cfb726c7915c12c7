// The user's librdkafka settings, which also configure the commands that do not use librdkafka.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

/* Iterator over the settings; initialize it with {0}. */
struct cli_property_iter {
    size_t member; /* settings of the profile consumed */
    size_t used;   /* bytes of LEAT_PROPERTIES consumed */
    size_t flag;
};

/* Returns the next "KEY=VALUE", or NULL at the end. The order is the profile, LEAT_PROPERTIES
 * and -X, so that each overrides those before it. */
const char *cli_property_next(struct cli *cli, struct cli_property_iter *walk);
/* Returns the effective value of a setting, or the argument `otherwise` if it is not set. */
const char *cli_property_get(struct cli *cli, const char *name, const char *otherwise);
