// Builds OCSP requests and validates OCSP responses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct x509_st; /* OpenSSL's X509 */

#define SECURITY_OCSP_SIZE_MAX ((size_t)64 << 10) /* maximum response size */

/* A certificate and its issuer. */
struct security_ocsp {
    struct x509_st *certificate;
    struct x509_st *issuer;
};

#define SECURITY_OCSP_CONTENT_TYPE "application/ocsp-request"

/* Appends the URL of an OCSP request (RFC 6960, appendix A), which is a POST of out_content or, if
 * that is NULL, a GET. responder is the base URL; a null slice selects the first one in the
 * certificate. Returns ERR_INVALID with a message in diag, or ERR_NO_MEMORY. */
enum err security_ocsp_url(const struct security_ocsp *of, struct slice responder, struct text *out,
                           struct text *out_content, struct diag *diag);

/* The cached statuses of client certificates, as monitoring shows them. */
struct security_ocsp_cache {
    bool is_on;     /* cached statuses are used in place of requests */
    bool is_needed; /* a NATS listener checks its clients */
    uint64_t hits;
    uint64_t misses;
    uint64_t good_count;
    uint64_t revoked_count;
    uint64_t unknown_count;
};

struct security_ocsp_status {
    const char *name; /* "good", "revoked", "unknown" */
    int64_t since_ms; /* thisUpdate, wall clock */
    int64_t next_ms;  /* nextUpdate; 0 if absent */
};
/* Validates the signer, certificate and times of a response. Returns ERR_INVALID, or ERR_AGAIN if
 * the responder reports a failure of its own, with a message. */
enum err security_ocsp_read(const struct security_ocsp *of, struct slice der, unsigned skew_s,
                            struct security_ocsp_status *out, struct diag *diag);
/* Returns whether the response is for this certificate, regardless of its status. */
bool security_ocsp_matches(const struct security_ocsp *of, struct slice der);
