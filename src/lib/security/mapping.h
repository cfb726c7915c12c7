// Kafka's rules for mapping a certificate subject to a user name (ssl.principal.mapping.rules).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct security_mapping;

/* Parses a comma-separated list of DEFAULT and RULE:pattern/replacement/[LU]; an empty list means
 * DEFAULT. Returns ERR_INVALID with a message in diag, or ERR_NO_MEMORY. */
enum err security_mapping_new(struct slice rules, struct security_mapping **out, struct diag *diag);
void security_mapping_free(struct security_mapping *mapping); /* NULL is allowed */
/* Applies the first rule whose pattern matches the whole name and appends the result to out.
 * Returns ERR_NOT_FOUND if no rule matches. Not thread-safe. */
enum err security_mapping_apply(struct security_mapping *mapping, struct slice name,
                                struct text *out);
