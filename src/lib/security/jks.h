// Key stores and trust stores in Java's JKS format.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/tls_keys.h"

/* Returns whether bytes begin as a JKS or JCEKS file does. */
bool security_jks_is(struct slice bytes);
/* With wants_key, loads the first private key and its chain. Otherwise loads what Java trusts: each
 * certificate entry, and the first certificate of each key entry. As in Java, the checksum is
 * verified only if there is a password. out->certificates must exist. Returns ERR_INVALID with a
 * message in diag, or ERR_NO_MEMORY. Free *out even on failure. */
enum err security_jks_read(const struct security_tls_key *from, bool wants_key,
                           struct tls_keys *out, struct diag *diag);
