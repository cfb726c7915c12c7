// Prints and compares the names in certificates.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/certificate.h"

#include "lib/base/hex.h"
#include "lib/json/json.h"

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <strings.h>
#include <time.h>

#define PARTS_MAX 64

/* --- printing --------------------------------------------------------------------------------- */

/* RFC 2253 names these attributes. Others are printed as an OID with a hexadecimal value. */
static const char *word_of(int nid)
{
    switch (nid) {
    case NID_commonName:
        return "CN";
    case NID_countryName:
        return "C";
    case NID_localityName:
        return "L";
    case NID_stateOrProvinceName:
        return "ST";
    case NID_streetAddress:
        return "STREET";
    case NID_organizationName:
        return "O";
    case NID_organizationalUnitName:
        return "OU";
    case NID_domainComponent:
        return "DC";
    case NID_userId:
        return "UID";
    default:
        return NULL;
    }
}

static const char *go_word_of(int nid)
{
    return nid == NID_serialNumber ? "SERIALNUMBER"
           : nid == NID_postalCode ? "POSTALCODE"
                                   : word_of(nid);
}

static void add_value(struct slice value, struct text *out)
{
    static const char special[] = ",=+<>#;\"\\";
    size_t lead = 0, end = value.size;
    while (lead < value.size && value.data[lead] == ' ')
        lead++;
    while (end > lead && value.data[end - 1] == ' ')
        end--;
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte == 0)
            text_add_text(out, "\\00");
        else if (i < lead || i >= end || strchr(special, byte))
            text_add(out, slice_make((uint8_t[]){'\\', byte}, 2));
        else
            text_add(out, slice_make(&byte, 1));
    }
}

static void add_encoded(const X509_NAME_ENTRY *entry, struct text *out)
{
    char number[80];
    uint8_t *bytes = NULL;
    (void)OBJ_obj2txt(number, sizeof(number), X509_NAME_ENTRY_get_object(entry), 1);
    int size = i2d_ASN1_TYPE(&(ASN1_TYPE){.type = ASN1_STRING_type(X509_NAME_ENTRY_get_data(entry)),
                                          .value.asn1_string = X509_NAME_ENTRY_get_data(entry)},
                             &bytes);
    text_add_format(out, "%s=#", number);
    hex_add(out, slice_make(bytes, (size_t)MAX(size, 0)));
    OPENSSL_free(bytes);
}

static void add_entry(const X509_NAME_ENTRY *entry, const char *(*words)(int nid), struct text *out)
{
    const char *word = words(OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry)));
    uint8_t *value = NULL;
    int size = word ? ASN1_STRING_to_UTF8(&value, X509_NAME_ENTRY_get_data(entry)) : -1;
    if (size < 0) {
        add_encoded(entry, out);
        return;
    }
    text_add_format(out, "%s=", word);
    add_value(slice_make(value, (size_t)size), out);
    OPENSSL_free(value);
}

static void add_name(const X509_NAME *name, const char *(*words)(int nid), struct text *out)
{
    for (int end = X509_NAME_entry_count(name), begin; end > 0; end = begin) {
        /* Print the parts in reverse order, but keep the order of the values within a part. */
        begin = end - 1;
        while (begin > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, begin - 1)) ==
                                X509_NAME_ENTRY_set(X509_NAME_get_entry(name, end - 1)))
            begin--;
        for (int i = begin; i < end; i++) {
            text_add_text(out, i > begin ? "+" : end < X509_NAME_entry_count(name) ? "," : "");
            add_entry(X509_NAME_get_entry(name, i), words, out);
        }
    }
}

void security_certificate_subject(const struct x509_st *certificate, struct text *out)
{
    add_name(X509_get_subject_name(certificate), word_of, out);
}

/* Appends all values of one attribute as one part of the name. For CN and SERIALNUMBER only the
 * last value is used. Each domain component is a separate part. */
static void add_attribute(const X509_NAME *name, int nid, size_t begin, struct text *out)
{
    bool is_single = nid == NID_commonName || nid == NID_serialNumber;
    const char *separator = out->size > begin ? "," : "";
    for (int at = X509_NAME_get_index_by_NID(name, nid, -1), next; at >= 0; at = next) {
        next = X509_NAME_get_index_by_NID(name, nid, at);
        if (is_single && next >= 0)
            continue;
        text_add_text(out, separator);
        add_entry(X509_NAME_get_entry(name, at), go_word_of, out);
        separator = nid == NID_domainComponent ? "," : "+";
    }
}

void security_certificate_form(const struct ssl_st *ssl, enum security_certificate_form form,
                               struct text *out)
{
    static const int common[] = {
        NID_serialNumber,     NID_commonName,          NID_organizationalUnitName,
        NID_organizationName, NID_postalCode,          NID_streetAddress,
        NID_localityName,     NID_stateOrProvinceName, NID_countryName,
    };
    const X509 *certificate = SSL_get0_peer_certificate(ssl);
    size_t begin = out->size;
    if (!certificate)
        return;
    const X509_NAME *name = X509_get_subject_name(certificate);
    if (form == SECURITY_CERTIFICATE_NAMED) {
        add_name(name, go_word_of, out);
        return;
    }
    for (size_t i = 0; i < COUNT_OF(common); i++)
        add_attribute(name, common[i], begin, out);
    if (form == SECURITY_CERTIFICATE_SHORT_DC && out->size > begin)
        add_attribute(name, NID_domainComponent, begin, out);
}

struct slice security_certificate_host(const struct ssl_st *ssl, const char *address)
{
    X509 *own = SSL_get_certificate(ssl);
    const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    if (!name && (strcmp(address, "127.0.0.1") == 0 || strcmp(address, "::1") == 0))
        name = "localhost"; /* Java omits SNI for names without a dot */
    if (!own || !name || X509_check_ip_asc(own, address, 0) == 1)
        return SLICE_NULL;
    return X509_check_host(own, name, 0, 0, NULL) == 1 ? slice_text(name) : SLICE_NULL;
}

bool security_certificate_name(const struct ssl_st *ssl, struct text *out)
{
    const X509 *certificate = SSL_get0_peer_certificate(ssl);
    if (certificate)
        security_certificate_subject(certificate, out);
    return certificate != NULL;
}

static GENERAL_NAMES *names_of(const X509 *certificate)
{
    return X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
}

static bool has_name(const GENERAL_NAMES *names, GENERAL_NAME *name)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0)
            return true;
    return false;
}

bool security_certificate_has_names_of(const struct x509_st *after, const struct x509_st *before)
{
    GENERAL_NAMES *wanted = names_of(before), *there = names_of(after);
    bool has_all = true;
    for (int i = 0; i < sk_GENERAL_NAME_num(wanted) && has_all; i++)
        has_all = has_name(there, sk_GENERAL_NAME_value(wanted, i));
    GENERAL_NAMES_free(wanted);
    GENERAL_NAMES_free(there);
    return has_all;
}

bool security_certificate_find(const struct ssl_st *ssl, bool (*fn)(void *arg, struct slice name),
                               void *arg)
{
    static const int kinds[] = {GEN_EMAIL, GEN_DNS, GEN_URI};
    const X509 *certificate = SSL_get0_peer_certificate(ssl);
    GENERAL_NAMES *names = certificate ? names_of(certificate) : NULL;
    bool is_found = false;
    for (size_t kind = 0; names && kind < COUNT_OF(kinds); kind++) {
        for (int i = 0; i < sk_GENERAL_NAME_num(names) && !is_found; i++) {
            const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
            if (name->type == kinds[kind])
                is_found = fn(arg, slice_make(ASN1_STRING_get0_data(name->d.ia5),
                                              (size_t)ASN1_STRING_length(name->d.ia5)));
        }
    }
    GENERAL_NAMES_free(names);
    return is_found;
}

bool security_certificate_covers(const struct ssl_st *ssl, const char *host)
{
    X509 *certificate = SSL_get0_peer_certificate(ssl);
    return certificate && (X509_check_ip_asc(certificate, host, 0) == 1 ||
                           X509_check_host(certificate, host, 0, 0, NULL) == 1);
}

bool security_certificate_is_for_servers(const struct ssl_st *ssl)
{
    X509 *certificate = SSL_get0_peer_certificate(ssl);
    return certificate && X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1;
}

bool security_certificate_is_own(const struct ssl_st *ssl)
{
    const X509 *certificate = SSL_get0_peer_certificate(ssl), *own = SSL_get_certificate(ssl);
    return certificate && own && X509_NAME_entry_count(X509_get_subject_name(own)) > 0 &&
           X509_subject_name_cmp(certificate, own) == 0;
}

static void add_host(const GENERAL_NAME *name, struct text *out)
{
    char address[INET6_ADDRSTRLEN];
    if (name->type != GEN_DNS && name->type != GEN_IPADD)
        return;
    struct slice host =
        slice_make(ASN1_STRING_get0_data(name->d.ia5), (size_t)ASN1_STRING_length(name->d.ia5));
    if (name->type == GEN_IPADD)
        host = host.size == 4 || host.size == 16
                   ? slice_text(inet_ntop(host.size == 4 ? AF_INET : AF_INET6, host.data, address,
                                          sizeof(address)))
                   : SLICE_NULL;
    if (host.size == 0 || memchr(host.data, 0, host.size))
        return;
    text_add(out, host);
    text_add(out, slice_make("", 1));
}

void security_certificate_hosts(const struct ssl_st *ssl, struct text *out)
{
    const X509 *certificate = SSL_get0_peer_certificate(ssl);
    GENERAL_NAMES *names = certificate ? names_of(certificate) : NULL;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        add_host(sk_GENERAL_NAME_value(names, i), out);
    GENERAL_NAMES_free(names);
}

static void add_pem(X509 *certificate, struct json_writer *w)
{
    char *bytes = NULL;
    BIO *memory = BIO_new(BIO_s_mem());
    long size = memory && PEM_write_bio_X509(memory, certificate) == 1
                    ? BIO_get_mem_data(memory, &bytes)
                    : 0;
    json_string(w, NULL, slice_make(bytes, (size_t)size));
    w->out->failed |= size <= 0;
    BIO_free(memory);
}

bool security_certificate_is_verified(const struct ssl_st *ssl)
{
    return SSL_get0_peer_certificate(ssl) && SSL_get_verify_result(ssl) == X509_V_OK;
}

bool security_certificate_chain(const struct ssl_st *ssl, struct text *out)
{
    STACK_OF(X509) *chain =
        security_certificate_is_verified(ssl) ? SSL_get0_verified_chain(ssl) : NULL;
    if (!chain)
        return false;
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_array(w, NULL);
    for (int i = 0; i < sk_X509_num(chain); i++)
        add_pem(sk_X509_value(chain, i), w);
    json_end(w);
    return true;
}

int64_t security_certificate_end_ms(const X509 *certificate)
{
    struct tm tm;
    if (!ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &tm))
        return 0;
    return (int64_t)timegm(&tm) * 1000;
}

/* --- comparing -------------------------------------------------------------------------------- */

static struct slice trim(struct slice part)
{
    while (part.size > 0 && part.data[0] == ' ')
        part = slice_make(part.data + 1, part.size - 1);
    size_t end = 0;
    for (size_t i = 0; i < part.size; i++) {
        bool is_escape = part.data[i] == '\\' && i + 1 < part.size;
        i += is_escape;
        end = is_escape || part.data[i] != ' ' ? i + 1 : end;
    }
    return slice_make(part.data, end);
}

/* Splits at unescaped separators; returns 0 for an invalid name. Names escape NUL as "\00". */
static size_t cut(struct slice name, char separator, struct slice parts[PARTS_MAX])
{
    size_t count = 0, begin = 0;
    for (size_t i = 0; i <= name.size; i++) {
        if (i < name.size && name.data[i] == '\\') {
            if (++i == name.size)
                return 0;
            continue;
        }
        if (i < name.size && name.data[i] != separator)
            continue;
        struct slice part = trim(slice_make(name.data + begin, i - begin));
        if (count == PARTS_MAX || part.size == 0 || !memchr(part.data, '=', part.size) ||
            memchr(part.data, 0, part.size))
            return 0;
        parts[count++] = part;
        begin = i + 1;
    }
    return count;
}

/* The next byte of a value, with "\," and "\2C" decoded. */
static int next_byte(struct slice value, size_t *position)
{
    const uint8_t *at = value.data + *position;
    size_t left = value.size - *position;
    int byte = at[0] == '\\' ? hex_byte_at(value, *position + 1, HEX_ANY) : -1;
    size_t size = byte >= 0 ? 3 : left >= 2 && at[0] == '\\' ? 2 : 1;
    *position += size;
    return byte >= 0 ? byte : at[size - 1];
}

/* Returns the attribute's type and reduces *attribute to its value. */
static struct slice take_type(struct slice *attribute)
{
    const uint8_t *start = attribute->data;
    size_t size = (size_t)((const uint8_t *)memchr(start, '=', attribute->size) - start);
    *attribute = trim(slice_make(start + size + 1, attribute->size - size - 1));
    return trim(slice_make(start, size));
}

/* Ignores spacing and the case of the type: "cn = alice" equals "CN=alice", but not "CN=Alice". */
static bool is_same_attribute(struct slice a, struct slice b)
{
    struct slice type = take_type(&a), other = take_type(&b);
    size_t in_a = 0, in_b = 0;
    if (type.size != other.size ||
        strncasecmp((const char *)type.data, (const char *)other.data, type.size) != 0)
        return false;
    while (in_a < a.size && in_b < b.size)
        if (next_byte(a, &in_a) != next_byte(b, &in_b))
            return false;
    return in_a == a.size && in_b == b.size;
}

static bool has_same(struct slice a, struct slice b, char separator, bool is_ordered,
                     bool (*is_same)(struct slice a, struct slice b))
{
    struct slice parts[PARTS_MAX], others[PARTS_MAX];
    size_t count = cut(a, separator, parts);
    if (count == 0 || cut(b, separator, others) != count)
        return false;
    for (size_t i = 0; i < count; i++) {
        size_t at = i;
        while (at < count && !is_same(parts[i], others[at]))
            at = is_ordered ? count : at + 1;
        if (at == count)
            return false;
        others[at] = others[i]; /* each part may match only once */
    }
    return true;
}

/* The attributes of one part have no order. */
static bool is_same_part(struct slice a, struct slice b)
{
    return has_same(a, b, '+', false, is_same_attribute);
}

bool security_certificate_is_equal(struct slice a, struct slice b)
{
    return has_same(a, b, ',', true, is_same_part);
}

bool security_certificate_is_same(struct slice a, struct slice b)
{
    return has_same(a, b, ',', false, is_same_part);
}
