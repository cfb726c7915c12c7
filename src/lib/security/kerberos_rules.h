// Kafka's rules for mapping a Kerberos principal to a user name.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* sasl.kerberos.principal.to.local.rules is a comma-separated list of DEFAULT and
 * RULE:[n:format](match)s/from/to/g/L. An empty list means DEFAULT, which takes the first component
 * of principals in the default realm. */

/* Returns ERR_INVALID with a message in diag, or ERR_NO_MEMORY. */
enum err security_kerberos_rules_check(struct slice rules, struct diag *diag);
/* Maps principal ("alice@REALM", "svc/host@REALM") with the first matching rule and appends the
 * result to out. Returns ERR_NOT_FOUND with a message if it maps to no user. Thread-safe. */
enum err security_kerberos_rules_apply(struct slice rules, struct slice realm,
                                       struct slice principal, struct text *out, struct diag *diag);
