// Writes a client's SCRAM messages, and checks the server's proof.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/scram_client.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "lib/base/base64.h"
#include "lib/base/text.h"

/* Limits the CPU time that a server can demand from a client. */
#define ITERATIONS_MAX 1000000

static void add(struct security_scram_client *client, const void *bytes, size_t size)
{
    memcpy(client->text + client->size, bytes, size);
    client->size += size;
}

struct slice security_scram_client_first(struct security_scram_client *client,
                                         const struct security_scram_login *login)
{
    *client = (struct security_scram_client){.hash = login->hash, .password = login->password};
    if (login->name.size > SECURITY_SCRAM_MESSAGE_MAX / 4 || login->nonce.size > 256)
        return SLICE_NULL;
    add(client, "n=", 2);
    for (size_t i = 0; i < login->name.size; i++) {
        uint8_t byte = login->name.data[i];
        if (byte == ',' || byte == '=')
            add(client, byte == ',' ? "=2C" : "=3D", 3);
        else
            add(client, &byte, 1);
    }
    add(client, ",r=", 3);
    client->nonce_at = client->size;
    client->nonce_size = login->nonce.size;
    add(client, login->nonce.data, login->nonce.size);
    memcpy(client->message, "n,,", 3);
    memcpy(client->message + 3, client->text, client->size);
    return slice_make(client->message, client->size + 3);
}

/* Returns the value between ",<letter>=" and the next comma, or a null slice if it is absent. */
static struct slice part_of(struct slice text, const char *start)
{
    size_t size = strlen(start);
    const uint8_t *at = memmem(text.data, text.size, start, size);
    if (!at)
        return SLICE_NULL;
    struct slice rest = slice_make(at + size, (size_t)(text.data + text.size - at) - size);
    const uint8_t *comma = rest.size > 0 ? memchr(rest.data, ',', rest.size) : NULL;
    return comma ? slice_make(rest.data, (size_t)(comma - rest.data)) : rest;
}

static bool read_offer(const struct security_scram_client *client, struct slice offer,
                       struct slice *out_nonce, struct security_scram_keys *keys)
{
    uint8_t salt[SECURITY_SCRAM_SALT_MAX * 2];
    int64_t iterations;
    if (offer.size < 2 || offer.size > SECURITY_SCRAM_MESSAGE_MAX / 2 ||
        memcmp(offer.data, "r=", 2) != 0)
        return false;
    struct slice text = part_of(offer, ",s=");
    *out_nonce = part_of(offer, "r=");
    if (out_nonce->size <= client->nonce_size ||
        memcmp(out_nonce->data, client->text + client->nonce_at, client->nonce_size) != 0 ||
        !text.data || text.size > SECURITY_SCRAM_SALT_MAX * 4 / 3 ||
        !base64_read(text, BASE64_PADDED, salt, &keys->salt_size) ||
        !text_parse_i64(part_of(offer, ",i="), &iterations) || iterations < 1 ||
        iterations > ITERATIONS_MAX)
        return false;
    memcpy(keys->salt, salt, keys->salt_size);
    keys->iterations = (int32_t)iterations;
    return true;
}

struct slice security_scram_client_final(struct security_scram_client *client, struct slice offer)
{
    const EVP_MD *hash = client->hash == SECURITY_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
    int size = EVP_MD_get_size(hash);
    struct security_scram_keys keys = {.hash = client->hash};
    uint8_t salted[SECURITY_SCRAM_KEY_MAX], key[SECURITY_SCRAM_KEY_MAX];
    uint8_t proof[SECURITY_SCRAM_KEY_MAX];
    struct slice nonce;
    if (!read_offer(client, offer, &nonce, &keys) ||
        PKCS5_PBKDF2_HMAC((const char *)client->password.data, (int)client->password.size,
                          keys.salt, (int)keys.salt_size, keys.iterations, hash, size,
                          salted) != 1 ||
        !security_scram_derive_salted(&keys, slice_make(salted, (size_t)size)) ||
        !HMAC(hash, salted, size, (const uint8_t *)"Client Key", 10, key, NULL))
        return SLICE_NULL;
    add(client, ",", 1);
    add(client, offer.data, offer.size);
    add(client, ",", 1);
    size_t begin = client->size;
    add(client, "c=biws,r=", 9);
    add(client, nonce.data, nonce.size);
    size_t at = client->size - begin;
    memcpy(client->message, client->text + begin, at);
    if (!HMAC(hash, keys.stored_key, size, client->text, client->size, proof, NULL) ||
        !HMAC(hash, keys.server_key, size, client->text, client->size, client->signature, NULL))
        return SLICE_NULL;
    for (int i = 0; i < size; i++)
        proof[i] ^= key[i];
    memcpy(client->message + at, ",p=", 3);
    at +=
        3 + base64_write(slice_make(proof, (size_t)size), BASE64_PADDED, client->message + at + 3);
    OPENSSL_cleanse(salted, sizeof(salted));
    OPENSSL_cleanse(key, sizeof(key));
    return slice_make(client->message, at);
}

bool security_scram_client_verify(const struct security_scram_client *client, struct slice reply)
{
    uint8_t text[2 + SECURITY_SCRAM_KEY_MAX * 2] = {'v', '='};
    size_t size =
        2 + base64_write(slice_make(client->signature, security_scram_key_size(client->hash)),
                         BASE64_PADDED, text + 2);
    return reply.size == size && CRYPTO_memcmp(reply.data, text, size) == 0;
}
