// Parses JKS files and decrypts their private keys.
// SPDX-License-Identifier: Apache-2.0
//
// Numbers are big-endian. A string has a 2-byte size, and a blob a 4-byte size.
//   file:        magic (4), version (4), entry count (4), entries, checksum (20)
//   entry:       tag (4), alias string, time (8), then for
//                tag 1: key blob, certificate count (4), certificates; tag 2: one certificate
//   certificate: type string (only in version 2), DER blob
// The checksum is SHA-1 of the password in UTF-16BE, "Mighty Aphrodite" and all preceding bytes.
// A key blob is an EncryptedPrivateKeyInfo whose data is a salt (20), the PKCS#8 key XORed with a
// key stream, and SHA-1 of the password and the key. Each block of the key stream is SHA-1 of the
// password and the previous block, starting with the salt.
#include "lib/security/jks.h"

#include <openssl/sha.h>

#include "lib/base/endian.h"

#define MAGIC_JKS   0xfeedfeed
#define MAGIC_JCEKS 0xcececece
#define HASH_SIZE   ((size_t)SHA_DIGEST_LENGTH)
#define DAMAGED     "the JKS file is damaged or truncated"

enum tag { TAG_KEY = 1, TAG_CERTIFICATE = 2 };

struct reader {
    const struct security_tls_key *from;
    struct diag *diag;
    struct slice rest;
    uint32_t version;
    bool is_short; /* a read went past the end; later reads return nothing */
};

static enum err invalid(const struct reader *reader, const char *reason)
{
    diag_set(reader->diag, "%s: %s", reader->from->name, reason);
    return ERR_INVALID;
}

static struct slice take(struct reader *reader, size_t size)
{
    struct slice rest = reader->rest;
    reader->is_short |= size > rest.size;
    if (reader->is_short)
        return SLICE_NULL;
    reader->rest = slice_make(rest.data + size, rest.size - size);
    return slice_make(rest.data, size);
}

static uint32_t take_number(struct reader *reader, size_t size)
{
    struct slice bytes = take(reader, size);
    uint32_t number = 0;
    for (size_t i = 0; i < bytes.size; i++)
        number = number << 8 | bytes.data[i];
    return number;
}

/* --- passwords -------------------------------------------------------------------------------- */

static bool hash_unit(EVP_MD_CTX *context, int32_t unit)
{
    uint8_t bytes[2];
    be16_put(bytes, (uint16_t)unit);
    return EVP_DigestUpdate(context, bytes, sizeof(bytes)) == 1;
}

/* Computes SHA-1 of the password in UTF-16BE, first and second. */
static bool hash(const char *password, struct slice first, struct slice second, uint8_t *out)
{
    struct slice text = slice_text(password);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_fine = context && EVP_DigestInit_ex(context, EVP_sha1(), NULL);
    for (size_t at = 0; is_fine && at < text.size;) {
        int32_t code = text_utf8_next(text, &at);
        if (code > 0xffff)
            is_fine = hash_unit(context, 0xd800 + ((code - 0x10000) >> 10)) &&
                      hash_unit(context, 0xdc00 + (code & 0x3ff));
        else
            is_fine = hash_unit(context, code < 0 ? 0xfffd : code);
    }
    is_fine = is_fine && EVP_DigestUpdate(context, first.data, first.size) &&
              EVP_DigestUpdate(context, second.data, second.size) &&
              EVP_DigestFinal_ex(context, out, NULL);
    EVP_MD_CTX_free(context);
    return is_fine;
}

/* Returns NULL if the password does not open the key. sealed is longer than salt and checksum. */
static EVP_PKEY *decrypt(struct slice sealed, const char *password)
{
    size_t size = sealed.size - 2 * HASH_SIZE;
    uint8_t *plain = OPENSSL_malloc(size);
    uint8_t block[HASH_SIZE];
    bool is_fine = plain != NULL;
    memcpy(block, sealed.data, HASH_SIZE);
    for (size_t i = 0; is_fine && i < size; i++) {
        if (i % HASH_SIZE == 0)
            is_fine = hash(password, slice_make(block, HASH_SIZE), SLICE_NULL, block);
        plain[i] = sealed.data[HASH_SIZE + i] ^ block[i % HASH_SIZE];
    }
    is_fine = is_fine && hash(password, slice_make(plain, size), SLICE_NULL, block) &&
              CRYPTO_memcmp(block, sealed.data + HASH_SIZE + size, HASH_SIZE) == 0;
    const uint8_t *at = plain;
    EVP_PKEY *key = is_fine ? d2i_AutoPrivateKey(NULL, &at, (long)size) : NULL;
    OPENSSL_clear_free(plain, size);
    return key;
}

/* --- entries ---------------------------------------------------------------------------------- */

static enum err read_key(const struct reader *reader, struct slice blob, struct tls_keys *out)
{
    const char *const passwords[] = {reader->from->key_password, reader->from->password};
    const ASN1_OCTET_STRING *data = NULL;
    X509_SIG *info = d2i_X509_SIG(NULL, &blob.data, (long)blob.size);
    if (!info)
        return invalid(reader, DAMAGED);
    X509_SIG_get0(info, NULL, &data);
    struct slice sealed = slice_make(ASN1_STRING_get0_data(data), (size_t)ASN1_STRING_length(data));
    for (size_t i = 0; i < COUNT_OF(passwords) && !out->key && sealed.size > 2 * HASH_SIZE; i++)
        out->key = decrypt(sealed, passwords[i]);
    X509_SIG_free(info);
    if (out->key)
        return ERR_OK;
    return invalid(reader, passwords[0] || passwords[1]
                               ? "wrong password for the private key (ssl.key.password)"
                               : "it needs a password (ssl.keystore.password)");
}

/* Skips the certificate if out is NULL. */
static enum err read_certificate(struct reader *reader, struct tls_keys *out)
{
    if (reader->version == 2)
        (void)take(reader, take_number(reader, 2));
    struct slice blob = take(reader, take_number(reader, 4));
    if (reader->is_short)
        return invalid(reader, DAMAGED);
    if (!out)
        return ERR_OK;
    X509 *certificate = d2i_X509(NULL, &blob.data, (long)blob.size);
    if (!certificate)
        return invalid(reader, "a certificate is damaged");
    if (sk_X509_push(out->certificates, certificate) > 0)
        return ERR_OK;
    X509_free(certificate);
    return ERR_NO_MEMORY;
}

static enum err read_entry(struct reader *reader, bool wants_key, struct tls_keys *out)
{
    uint32_t tag = take_number(reader, 4);
    (void)take(reader, take_number(reader, 2) + sizeof(uint64_t)); /* the alias and the time */
    if (tag == TAG_CERTIFICATE)
        return read_certificate(reader, wants_key ? NULL : out);
    struct slice blob = take(reader, take_number(reader, 4));
    uint32_t count = take_number(reader, 4);
    if (tag != TAG_KEY || reader->is_short)
        return invalid(reader, DAMAGED);
    bool is_chosen = wants_key && !out->key;
    enum err err = is_chosen ? read_key(reader, blob, out) : ERR_OK;
    for (uint32_t i = 0; i < count && !err; i++)
        err = read_certificate(reader, is_chosen || (!wants_key && i == 0) ? out : NULL);
    return err;
}

/* Removes the checksum from the end of the reader's bytes and verifies it. */
static enum err verify(struct reader *reader)
{
    uint8_t checksum[HASH_SIZE];
    if (reader->rest.size < HASH_SIZE)
        return invalid(reader, DAMAGED);
    reader->rest.size -= HASH_SIZE;
    if (!reader->from->password)
        return ERR_OK;
    if (!hash(reader->from->password, SLICE_LITERAL("Mighty Aphrodite"), reader->rest, checksum))
        return ERR_NO_MEMORY;
    return CRYPTO_memcmp(checksum, reader->rest.data + reader->rest.size, HASH_SIZE) == 0
               ? ERR_OK
               : invalid(reader, "wrong password, or " DAMAGED);
}

bool security_jks_is(struct slice bytes)
{
    return bytes.size >= 4 &&
           (be32_get(bytes.data) == MAGIC_JKS || be32_get(bytes.data) == MAGIC_JCEKS);
}

enum err security_jks_read(const struct security_tls_key *from, bool wants_key,
                           struct tls_keys *out, struct diag *diag)
{
    struct reader reader = {.from = from, .diag = diag, .rest = from->certificates};
    enum err err = verify(&reader);
    if (err)
        return err;
    if (take_number(&reader, 4) == MAGIC_JCEKS)
        return invalid(&reader, "the JCEKS format is not supported; convert the file with 'keytool "
                                "-importkeystore -deststoretype PKCS12'");
    reader.version = take_number(&reader, 4);
    uint32_t count = take_number(&reader, 4);
    if (reader.is_short || reader.version < 1 || reader.version > 2)
        return invalid(&reader, DAMAGED);
    for (uint32_t i = 0; i < count && !err; i++)
        err = read_entry(&reader, wants_key, out);
    if (!err && wants_key && !out->key)
        return invalid(&reader, "it holds no private key");
    if (!err && sk_X509_num(out->certificates) == 0)
        return invalid(&reader, "it holds no certificate");
    return err;
}
