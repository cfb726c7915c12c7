// Creates OCSP requests and parses OCSP responses (RFC 6960).
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/ocsp.h"

#include <openssl/ocsp.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "lib/base/base64.h"
#include "lib/base/percent.h"

/* --- requests --------------------------------------------------------------------------------- */

/* Percent-encodes the base64 characters that are special in a URL. */
static void add_base64(struct slice bytes, struct text *out)
{
    uint8_t *text = OPENSSL_malloc(base64_size(bytes.size));
    size_t size = text ? base64_write(bytes, BASE64_PADDED, text) : 0;
    out->failed |= !text;
    percent_add(out, slice_make(text, size), "");
    OPENSSL_free(text);
}

static enum err add_request(const struct security_ocsp *of, bool is_for_url, struct text *out)
{
    uint8_t *bytes = NULL;
    OCSP_CERTID *id = OCSP_cert_to_id(NULL, of->certificate, of->issuer);
    OCSP_REQUEST *request = id ? OCSP_REQUEST_new() : NULL;
    bool is_taken = request && OCSP_request_add0_id(request, id);
    int size = is_taken ? i2d_OCSP_REQUEST(request, &bytes) : -1;
    if (!is_taken)
        OCSP_CERTID_free(id);
    if (size > 0 && is_for_url)
        add_base64(slice_make(bytes, (size_t)size), out);
    else if (size > 0)
        text_add(out, slice_make(bytes, (size_t)size));
    OPENSSL_free(bytes);
    OCSP_REQUEST_free(request);
    return size > 0 && !out->failed ? ERR_OK : ERR_NO_MEMORY;
}

enum err security_ocsp_url(const struct security_ocsp *of, struct slice responder, struct text *out,
                           struct text *out_content, struct diag *diag)
{
    STACK_OF(OPENSSL_STRING) *named = X509_get1_ocsp(of->certificate);
    enum err err = ERR_OK;
    if (responder.size == 0 && sk_OPENSSL_STRING_num(named) > 0)
        responder = slice_text(sk_OPENSSL_STRING_value(named, 0));
    if (responder.size == 0) {
        diag_set(diag, "the certificate names no OCSP responder: set one in url");
        err = ERR_INVALID;
    } else if (out_content) {
        text_add(out, responder);
        err = out->failed ? ERR_NO_MEMORY : add_request(of, false, out_content);
    } else {
        while (responder.size > 0 && responder.data[responder.size - 1] == '/')
            responder.size--;
        text_add(out, responder);
        text_add_text(out, "/");
        err = add_request(of, true, out);
    }
    X509_email_free(named);
    return err;
}

/* --- responses -------------------------------------------------------------------------------- */

static OCSP_BASICRESP *parse(struct slice der)
{
    const uint8_t *at = der.data;
    OCSP_RESPONSE *response = d2i_OCSP_RESPONSE(NULL, &at, (long)der.size);
    OCSP_BASICRESP *basic = NULL;
    if (response && OCSP_response_status(response) == OCSP_RESPONSE_STATUS_SUCCESSFUL)
        basic = OCSP_response_get1_basic(response);
    OCSP_RESPONSE_free(response);
    return basic;
}

static bool is_outage(struct slice der)
{
    const uint8_t *at = der.data;
    OCSP_RESPONSE *response = d2i_OCSP_RESPONSE(NULL, &at, (long)der.size);
    int status = response ? OCSP_response_status(response) : -1;
    OCSP_RESPONSE_free(response);
    return status == OCSP_RESPONSE_STATUS_TRYLATER || status == OCSP_RESPONSE_STATUS_INTERNALERROR;
}

/* The signer must be the issuer or a responder that the issuer has delegated to. */
static bool is_signed(OCSP_BASICRESP *basic, X509 *issuer)
{
    X509_STORE *store = X509_STORE_new();
    STACK_OF(X509) *known = sk_X509_new_null();
    bool is_good = store && known && X509_STORE_add_cert(store, issuer) &&
                   X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN) &&
                   sk_X509_push(known, issuer) > 0 && OCSP_basic_verify(basic, known, store, 0) > 0;
    sk_X509_free(known);
    X509_STORE_free(store);
    return is_good;
}

static int64_t ms_of(const ASN1_GENERALIZEDTIME *time)
{
    struct tm parts;
    return time && ASN1_TIME_to_tm(time, &parts) ? (int64_t)timegm(&parts) * 1000 : 0;
}

enum err security_ocsp_read(const struct security_ocsp *of, struct slice der, unsigned skew_s,
                            struct security_ocsp_status *out, struct diag *diag)
{
    int status = V_OCSP_CERTSTATUS_UNKNOWN, reason;
    ASN1_GENERALIZEDTIME *revoked, *since = NULL, *next = NULL;
    OCSP_CERTID *id = OCSP_cert_to_id(NULL, of->certificate, of->issuer);
    OCSP_BASICRESP *basic = id ? parse(der) : NULL;
    const char *error = NULL;
    if (!id)
        error = err_text(ERR_NO_MEMORY);
    else if (!basic)
        error = "not a successful OCSP response";
    else if (!OCSP_resp_find_status(basic, id, &status, &reason, &revoked, &since, &next))
        error = "the OCSP response is for another certificate";
    else if (!is_signed(basic, of->issuer))
        error = "the OCSP response is not signed by the certificate's issuer";
    else if (!OCSP_check_validity(since, next, (long)skew_s, -1))
        error = "the OCSP response has expired or is not valid yet";
    else
        *out = (struct security_ocsp_status){
            .name = OCSP_cert_status_str(status), .since_ms = ms_of(since), .next_ms = ms_of(next)};
    OCSP_BASICRESP_free(basic);
    OCSP_CERTID_free(id);
    if (error)
        diag_set(diag, "%s", error);
    return !error ? ERR_OK : is_outage(der) ? ERR_AGAIN : ERR_INVALID;
}

bool security_ocsp_matches(const struct security_ocsp *of, struct slice der)
{
    OCSP_CERTID *id = OCSP_cert_to_id(NULL, of->certificate, of->issuer);
    OCSP_BASICRESP *basic = parse(der);
    bool is_about = id && basic && OCSP_resp_find(basic, id, -1) >= 0;
    OCSP_BASICRESP_free(basic);
    OCSP_CERTID_free(id);
    return is_about;
}
