// Reads and writes SCRAM's messages, and checks their proofs.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "lib/base/base64.h"
#include "lib/security/scram_salted.h"

/* --- keys ------------------------------------------------------------------------------------- */

static const EVP_MD *digest_of(enum security_scram_hash hash)
{
    return hash == SECURITY_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
}

size_t security_scram_key_size(enum security_scram_hash hash)
{
    return hash == SECURITY_SCRAM_SHA_512 ? 64 : 32;
}

static bool hmac(enum security_scram_hash hash, const uint8_t *key, struct slice text, uint8_t *out)
{
    return HMAC(digest_of(hash), key, (int)security_scram_key_size(hash), text.data, text.size, out,
                NULL) != NULL;
}

static bool digest(enum security_scram_hash hash, const uint8_t *key, uint8_t *out)
{
    return EVP_Digest(key, security_scram_key_size(hash), out, NULL, digest_of(hash), NULL) == 1;
}

bool security_scram_derive_salted(struct security_scram_keys *keys, struct slice salted)
{
    uint8_t client_key[SECURITY_SCRAM_KEY_MAX];
    bool done = salted.size == security_scram_key_size(keys->hash) &&
                hmac(keys->hash, salted.data, SLICE_LITERAL("Client Key"), client_key) &&
                digest(keys->hash, client_key, keys->stored_key) &&
                hmac(keys->hash, salted.data, SLICE_LITERAL("Server Key"), keys->server_key);
    OPENSSL_cleanse(client_key, sizeof(client_key));
    return done;
}

bool security_scram_derive(struct security_scram_keys *keys, struct slice password)
{
    uint8_t salted[SECURITY_SCRAM_KEY_MAX];
    bool done =
        security_scram_derive_salted(keys, security_scram_salted_derive(keys, password, salted));
    OPENSSL_cleanse(salted, sizeof(salted));
    return done;
}

bool security_scram_check(const struct security_scram_keys *keys, struct slice password)
{
    struct security_scram_keys given = *keys;
    bool is_same =
        security_scram_derive(&given, password) &&
        CRYPTO_memcmp(given.stored_key, keys->stored_key, security_scram_key_size(keys->hash)) == 0;
    OPENSSL_cleanse(&given, sizeof(given));
    return is_same;
}

/* Kafka's tools write a random number of 130 bits in base 36. */
#define TOOLS_SALT_SIZE 26

bool security_scram_salt(struct security_scram_keys *keys, struct slice secret, struct slice name)
{
    static const char digits[] = "0123456789abcdefghijklmnopqrstuvwxyz";
    uint8_t sum[64];
    if (!HMAC(EVP_sha512(), secret.data, (int)secret.size, name.data, name.size, sum, NULL))
        return false;
    for (size_t i = 0; i < TOOLS_SALT_SIZE; i++)
        keys->salt[i] = (uint8_t)digits[(sum[2 * i] << 8 | sum[2 * i + 1]) % 36];
    keys->salt_size = TOOLS_SALT_SIZE;
    keys->iterations = SECURITY_SCRAM_ITERATIONS_MIN;
    return true;
}

/* --- the client's first message --------------------------------------------------------------- */

/* Consumes "<letter>=value" and the comma after it. */
static bool take(struct slice *rest, char letter, struct slice *out)
{
    if (rest->size < 2 || rest->data[0] != (uint8_t)letter || rest->data[1] != '=')
        return false;
    const uint8_t *comma = memchr(rest->data, ',', rest->size);
    size_t size = comma ? (size_t)(comma - rest->data) : rest->size;
    *out = slice_make(rest->data + 2, size - 2);
    *rest = comma ? slice_make(comma + 1, rest->size - size - 1) : SLICE_NULL;
    return true;
}

/* "=2C" is a comma and "=3D" an equals sign; any other "=" is invalid. */
static bool unescape(struct slice name, uint8_t *out, size_t *out_size)
{
    size_t size = 0;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        if (byte == 0)
            return false;
        if (byte == '=') {
            if (name.size - i < 3 ||
                (memcmp(name.data + i, "=2C", 3) != 0 && memcmp(name.data + i, "=3D", 3) != 0))
                return false;
            byte = name.data[i + 1] == '2' ? ',' : '=';
            i += 2;
        }
        out[size++] = byte;
    }
    *out_size = size;
    return size > 0;
}

static bool take_name(struct security_scram *scram, struct slice name)
{
    if (!scram->user.data)
        return unescape(name, scram->name, &scram->name_size);
    CHECK(scram->user.size <= sizeof(scram->name));
    memcpy(scram->name, scram->user.data, scram->user.size);
    scram->name_size = scram->user.size;
    return true;
}

static bool is_printable(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < 0x21 || text.data[i] > 0x7e)
            return false;
    return text.size > 0;
}

/* Unknown extensions are ignored but still covered by the signature. */
static bool read_extensions(struct security_scram *scram, struct slice rest)
{
    static const char token[] = "tokenauth=";
    scram->is_token = false;
    while (rest.size > 0) {
        const uint8_t *comma = memchr(rest.data, ',', rest.size);
        struct slice each = slice_make(rest.data, comma ? (size_t)(comma - rest.data) : rest.size);
        if (!memchr(each.data, '=', each.size))
            return false;
        if (each.size > strlen(token) && memcmp(each.data, token, strlen(token)) == 0)
            scram->is_token = slice_equal_text(
                slice_make(each.data + strlen(token), each.size - strlen(token)), "true");
        rest = comma ? slice_make(comma + 1, rest.size - each.size - 1) : SLICE_NULL;
    }
    return true;
}

bool security_scram_first(struct security_scram *scram, struct slice message)
{
    struct slice rest, other = SLICE_NULL, name, nonce;
    uint8_t acting[SECURITY_SCRAM_MESSAGE_MAX];
    size_t acting_size = 0;
    if (message.size > SECURITY_SCRAM_MESSAGE_MAX || message.size < 3 ||
        (memcmp(message.data, "n,", 2) != 0 &&
         !(scram->user.data && memcmp(message.data, "y,", 2) == 0)))
        return false;
    rest = slice_make(message.data + 2, message.size - 2);
    if (!take(&rest, 'a', &other)) {
        if (rest.data[0] != ',')
            return false;
        rest = slice_make(rest.data + 1, rest.size - 1);
    }
    struct slice bare = rest;
    if (!take(&rest, 'n', &name) || !take(&rest, 'r', &nonce) || !is_printable(nonce) ||
        nonce.size > SECURITY_SCRAM_MESSAGE_MAX / 4 || !take_name(scram, name))
        return false;
    bool acts_for_itself = !other.data || (unescape(other, acting, &acting_size) &&
                                           slice_equal(slice_make(acting, acting_size),
                                                       slice_make(scram->name, scram->name_size)));
    if (!acts_for_itself)
        return false;
    if (!read_extensions(scram, rest))
        return false;
    memcpy(scram->text, bare.data, bare.size);
    scram->first_size = bare.size;
    scram->nonce_at = (size_t)(nonce.data - bare.data);
    scram->nonce_size = nonce.size;
    return true;
}

/* --- the server's messages -------------------------------------------------------------------- */

struct slice security_scram_offer(struct security_scram *scram,
                                  const struct security_scram_keys *keys, const uint8_t *nonce)
{
    uint8_t *start = scram->text + scram->first_size, *at = start;
    *at++ = ',';
    *at++ = 'r';
    *at++ = '=';
    uint8_t *both = at;
    memcpy(at, scram->text + scram->nonce_at, scram->nonce_size);
    at += scram->nonce_size;
    memcpy(at, nonce, SECURITY_SCRAM_NONCE_SIZE);
    at += SECURITY_SCRAM_NONCE_SIZE;
    scram->nonce_at = (size_t)(both - scram->text);
    scram->nonce_size += SECURITY_SCRAM_NONCE_SIZE;
    memcpy(at, ",s=", 3);
    at += 3;
    at += base64_write(slice_make(keys->salt, keys->salt_size), BASE64_PADDED, at);
    at += snprintf((char *)at, 16, ",i=%d", keys->iterations);
    scram->size = (size_t)(at - scram->text);
    return slice_make(start + 1, (size_t)(at - start) - 1);
}

/* Splits the message at ",p=". The part before it is signed. */
static bool split_proof(struct slice message, struct slice *out_signed, struct slice *out_proof)
{
    const uint8_t *comma = memrchr(message.data, ',', message.size);
    size_t size = comma ? (size_t)(comma - message.data) : 0;
    if (size == 0 || message.size - size < 3 || memcmp(comma, ",p=", 3) != 0)
        return false;
    *out_signed = slice_make(message.data, size);
    *out_proof = slice_make(comma + 3, message.size - size - 3);
    return true;
}

/* Checks only the end of the nonce, because librdkafka before 2.6.1 prepends its own nonce a second
 * time. Kafka 3.8 accepted that too. It is safe because the server's part is present, and the proof
 * covers the message as sent. */
static bool is_our_nonce(const struct security_scram *scram, struct slice nonce)
{
    return nonce.size >= scram->nonce_size &&
           memcmp(nonce.data + nonce.size - scram->nonce_size, scram->text + scram->nonce_at,
                  scram->nonce_size) == 0;
}

static bool is_proven(const struct security_scram_keys *keys, const uint8_t *proof,
                      struct slice text)
{
    uint8_t key[SECURITY_SCRAM_KEY_MAX], sum[SECURITY_SCRAM_KEY_MAX];
    size_t size = security_scram_key_size(keys->hash);
    if (!hmac(keys->hash, keys->stored_key, text, key))
        return false;
    for (size_t i = 0; i < size; i++)
        key[i] ^= proof[i];
    return digest(keys->hash, key, sum) && CRYPTO_memcmp(sum, keys->stored_key, size) == 0;
}

bool security_scram_final(struct security_scram *scram, const struct security_scram_keys *keys,
                          struct slice message)
{
    struct slice text, proof, rest, binding, nonce;
    uint8_t bytes[SECURITY_SCRAM_KEY_MAX * 2 + 4];
    uint8_t signature[SECURITY_SCRAM_KEY_MAX];
    uint8_t all[3 * SECURITY_SCRAM_MESSAGE_MAX];
    size_t size = security_scram_key_size(keys->hash), proof_size = 0;
    if (message.size == 0 || message.size > SECURITY_SCRAM_MESSAGE_MAX - 1 ||
        !split_proof(message, &text, &proof) || proof.size > SECURITY_SCRAM_KEY_MAX * 2 ||
        !base64_read(proof, BASE64_PADDED, bytes, &proof_size) || proof_size != size)
        return false;
    rest = text;
    if (!take(&rest, 'c', &binding) || !take(&rest, 'r', &nonce) || !is_our_nonce(scram, nonce))
        return false;
    memcpy(all, scram->text, scram->size);
    all[scram->size] = ',';
    memcpy(all + scram->size + 1, text.data, text.size);
    struct slice whole = slice_make(all, scram->size + 1 + text.size);
    if (!is_proven(keys, bytes, whole) || !hmac(keys->hash, keys->server_key, whole, signature))
        return false;
    memcpy(scram->reply, "v=", 2);
    scram->reply_size =
        2 + base64_write(slice_make(signature, size), BASE64_PADDED, scram->reply + 2);
    return true;
}
