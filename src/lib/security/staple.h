// OCSP stapling: sends clients the issuer-signed status of the server's certificate.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/ocsp.h"
#include "lib/security/tls.h"

struct ssl_ctx_st;

/* Returns whether the certificate has the must-staple extension (RFC 7633). */
bool security_staple_is_required(struct security_tls *tls);
bool security_staple_is_required_of_peer(const struct ssl_st *ssl);
/* security_ocsp_url() and security_ocsp_read() for the server's own certificate. */
enum err security_staple_url(struct security_tls *tls, struct slice responder, struct text *out,
                             struct text *out_content, struct diag *diag);
enum err security_staple_read(struct security_tls *tls, struct slice der,
                              struct security_ocsp_status *out, struct diag *diag);

/* Used by tls.c. Staples the response `der` for clients that request it; *der must live as long as
 * the context. Returns false if the response is not for the context's certificate. */
bool security_staple_use(struct ssl_ctx_st *context, const struct slice *der);
