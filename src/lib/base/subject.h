// NATS subjects: tokens separated by dots; "*" matches one token, ">" one or more at the end.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* nats-server's definition of a valid subject: no empty tokens, no blanks (space, \t
 *  \f \r), ">" only as the last token. Wildcards are allowed. */
bool subject_is_valid(struct slice subject);
/* Whether a subscription may use it: like subject_is_valid, but blanks are allowed, as in
 * nats-server's insert (the line protocol admits only \f). */
bool subject_is_filter(struct slice subject);
/* No empty tokens and no wildcards: the check of a pedantic publish. */
bool subject_is_literal(struct slice subject);
/* Whether a token is "*" or ">"; the subject may be invalid. */
bool subject_has_wildcard(struct slice subject);
/* Dots plus one; 0 for an empty subject. */
size_t subject_token_count(struct slice subject);
/* Removes the first token from *rest; false: none left. Start with rest = the subject; tokens of an
 * invalid subject may be empty. */
bool subject_token_next(struct slice *rest, struct slice *out_token);

/* Whether the literal subject matches the filter. Wildcards in subject are literal: "a.*" matches
 * the filters "a.*" and "a.>" but not "a.b". A subject with an empty token matches nothing. */
bool subject_matches(struct slice subject, struct slice filter);
/* Whether every subject that matches inner also matches outer. Both must be valid. */
bool subject_is_subset(struct slice inner, struct slice outer);
/* Whether some literal subject matches both. Both must be valid. */
bool subject_collide(struct slice a, struct slice b);
