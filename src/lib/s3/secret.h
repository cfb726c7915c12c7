// Credentials, and the formats in which they arrive.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct s3_secret {
    char id[256];
    char key[256];
    char token[8192];   /* empty for permanent credentials */
    int64_t expires_ms; /* INT64_MAX for permanent credentials */
};

/* Each function returns false, and leaves out undefined, if a part is missing, too long, or has
 * characters that a header cannot carry. */

NODISCARD bool s3_secret_set(struct s3_secret *out, struct slice id, struct slice key,
                             struct slice token);
/* Reads a profile of a file such as ~/.aws/credentials. */
NODISCARD bool s3_secret_parse_file(struct s3_secret *out, struct slice text, const char *profile);
/* Reads the JSON of a metadata service. */
NODISCARD bool s3_secret_parse_json(struct s3_secret *out, struct slice text);
/* Reads the response to AssumeRoleWithWebIdentity. */
NODISCARD bool s3_secret_parse_xml(struct s3_secret *out, struct slice text);
/* Removes blanks and line ends from both ends. */
struct slice s3_secret_trim(struct slice text);
/* Whether the text consists of visible ASCII characters. */
bool s3_secret_is_visible(struct slice text);
