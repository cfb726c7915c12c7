// The salted password of SCRAM, which a client sends to set a credential.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/scram.h"

/* Salts the password with the hash, salt and iterations of keys. Takes milliseconds, so a server
 * runs it on a worker thread. Returns a part of out, or null if OpenSSL is out of memory. */
struct slice security_scram_salted_derive(const struct security_scram_keys *keys,
                                          struct slice password,
                                          uint8_t out[SECURITY_SCRAM_KEY_MAX]);
