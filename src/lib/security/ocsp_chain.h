// A client's certificate chain, prepared for OCSP revocation checks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/ocsp.h"

struct ssl_st;
struct security_ocsp_chain;

enum security_ocsp_chain_limit {
    SECURITY_OCSP_CHAIN_KEY_SIZE = 32, /* SHA-256 of a certificate */
};

/* Collects the certificates of the verified chain that name an OCSP responder, leaf first. Returns
 * NULL if out of memory. */
struct security_ocsp_chain *security_ocsp_chain_new(const struct ssl_st *ssl);
void security_ocsp_chain_free(struct security_ocsp_chain *peer);
size_t security_ocsp_chain_count(const struct security_ocsp_chain *peer);
const struct security_ocsp *security_ocsp_chain_link(const struct security_ocsp_chain *peer,
                                                     size_t index);
struct slice security_ocsp_chain_key(const struct security_ocsp_chain *peer, size_t index);
/* Appends the subject of the client's certificate, for the log. */
void security_ocsp_chain_subject(const struct security_ocsp_chain *peer, struct text *out);
