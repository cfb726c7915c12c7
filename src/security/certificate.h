// Who a client is by the certificate that it showed.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"

struct ssl_st;
struct x509_st;

/* The distinguished name as Java and Go print it (RFC 2253), "CN=alice,OU=Dev,O=Leat,C=SE":
 * appended to out. False: the client showed no certificate. */
bool security_certificate_name(const struct ssl_st *ssl, struct text *out);
void security_certificate_subject(const struct x509_st *certificate, struct text *out);
/* Whether `after` has all e-mail addresses, hosts, addresses and URIs of `before`. */
bool security_certificate_has_names_of(const struct x509_st *after, const struct x509_st *before);
/* Calls fn with each other name: e-mail addresses, hosts, then URIs; until it returns true. */
bool security_certificate_find(const struct ssl_st *ssl, bool (*fn)(void *arg, struct slice name),
                               void *arg);
/* Whether the client has shown a certificate, and that was verified. */
bool security_certificate_is_verified(const struct ssl_st *ssl);
/* Adds the verified chain of the client's certificate, its own first, as a JSON array of PEM texts.
 * False: there is none. */
bool security_certificate_chain(const struct ssl_st *ssl, struct text *out);
/* When it expires, in ms since 1970; 0: it does not say so. */
int64_t security_certificate_end_ms(const struct x509_st *certificate);
/* The names besides security_certificate_name() under which nats-server looks for a subject. */
enum security_certificate_form {
    SECURITY_CERTIFICATE_WORDS,    /* with SERIALNUMBER and POSTALCODE instead of their numbers */
    SECURITY_CERTIFICATE_SHORT_DC, /* the short form, then the domain components */
    SECURITY_CERTIFICATE_SHORT,    /* Go's: common attributes only, in a fixed order */
};
/* Appends that form of the client's subject to out; nothing if there is no certificate. */
void security_certificate_form(const struct ssl_st *ssl, enum security_certificate_form form,
                               struct text *out);
/* The host name under which the client can verify this server's certificate, if it cannot do so by
 * address, which is given as text. Null: the address will do, or no better name is known. The
 * result is valid as long as the session. */
struct slice security_certificate_host(const struct ssl_st *ssl, const char *address);
/* Whether two distinguished names have the same parts in the same order, regardless of escaping
 * and spacing. Returns false if either is not a distinguished name. */
bool security_certificate_is_equal(struct slice a, struct slice b);
/* The same with the parts in any order. A part counts as often as it is there. */
bool security_certificate_is_same(struct slice a, struct slice b);
