// A client's certificate chain, prepared for OCSP revocation checks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "security/ocsp.h"

struct ssl_st;
struct security_peer;

enum security_peer_limit {
    SECURITY_PEER_KEY_SIZE = 32, /* SHA-256 of a certificate */
};

/* Collects the certificates of the verified chain that name an OCSP responder, leaf first. Returns
 * NULL if out of memory. */
struct security_peer *security_peer_new(const struct ssl_st *ssl);
void security_peer_free(struct security_peer *peer);
size_t security_peer_count(const struct security_peer *peer);
const struct security_ocsp *security_peer_link(const struct security_peer *peer, size_t index);
struct slice security_peer_key(const struct security_peer *peer, size_t index);
/* Appends the subject of the client's certificate, for the log. */
void security_peer_subject(const struct security_peer *peer, struct text *out);
