// Encodes and decodes NKeys, and creates and verifies signatures with OpenSSL.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/nkey.h"

#include <openssl/evp.h>
#include <sodium.h>

#include "lib/base/base64.h"

/* Prefix byte, key and checksum. */
#define RAW_SIZE 35

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

_Static_assert(RAW_SIZE * 8 == SECURITY_NKEY_TEXT_SIZE * 5, "no bits are left over");

/* CRC-16 with polynomial 0x1021 (XMODEM). */
static uint16_t crc16(const uint8_t *bytes, size_t size)
{
    uint16_t crc = 0;
    for (size_t i = 0; i < size; i++) {
        crc = (uint16_t)(crc ^ (bytes[i] << 8));
        for (unsigned bit = 0; bit < 8; bit++)
            crc = (uint16_t)(crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1);
    }
    return crc;
}

void security_nkey_encode(enum security_nkey_kind kind, const uint8_t bytes[SECURITY_NKEY_BYTES],
                          char out[SECURITY_NKEY_TEXT_SIZE])
{
    uint8_t raw[RAW_SIZE + 1] = {(uint8_t)kind}; /* one padding byte for the loop below */
    memcpy(raw + 1, bytes, SECURITY_NKEY_BYTES);
    uint16_t crc = crc16(raw, RAW_SIZE - 2);
    raw[RAW_SIZE - 2] = (uint8_t)crc;
    raw[RAW_SIZE - 1] = (uint8_t)(crc >> 8);
    for (size_t i = 0; i < SECURITY_NKEY_TEXT_SIZE; i++) {
        size_t bit = i * 5;
        unsigned pair = (unsigned)raw[bit / 8] << 8 | raw[bit / 8 + 1];
        out[i] = letters[(pair >> (11 - bit % 8)) & 31];
    }
}

static bool decode_raw(struct slice text, uint8_t *raw, size_t raw_size)
{
    uint32_t bits = 0;
    unsigned count = 0;
    if (text.size != (raw_size * 8 + 4) / 5)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        const char *letter = text.data[i] ? strchr(letters, text.data[i]) : NULL;
        if (!letter)
            return false;
        bits = bits << 5 | (uint32_t)(letter - letters);
        count += 5;
        if (count < 8)
            continue;
        count -= 8;
        *raw++ = (uint8_t)(bits >> count);
    }
    return true;
}

bool security_nkey_seed_decode(struct slice text, uint8_t out[SECURITY_NKEY_BYTES])
{
    uint8_t raw[RAW_SIZE + 1]; /* the prefix has two bytes */
    bool is_valid = decode_raw(text, raw, sizeof(raw)) && text.data[0] == 'S' &&
                    text.data[1] == 'U' &&
                    crc16(raw, RAW_SIZE - 1) == (raw[RAW_SIZE - 1] | raw[RAW_SIZE] << 8);
    if (is_valid)
        memcpy(out, raw + 2, SECURITY_NKEY_BYTES);
    sodium_memzero(raw, sizeof(raw));
    return is_valid;
}

bool security_nkey_decode(struct slice text, enum security_nkey_kind kind,
                          uint8_t out[SECURITY_NKEY_BYTES])
{
    uint8_t raw[RAW_SIZE];
    if (!decode_raw(text, raw, sizeof(raw)) || raw[0] != kind)
        return false;
    uint16_t crc = crc16(raw, RAW_SIZE - 2);
    if (raw[RAW_SIZE - 2] != (uint8_t)crc || raw[RAW_SIZE - 1] != (uint8_t)(crc >> 8))
        return false;
    memcpy(out, raw + 1, SECURITY_NKEY_BYTES);
    return true;
}

bool security_nkey_signature_decode(struct slice text, uint8_t out[SECURITY_NKEY_SIGNATURE_BYTES])
{
    uint8_t bytes[SECURITY_NKEY_SIGNATURE_TEXT_MAX];
    size_t size;
    if (text.size > sizeof(bytes) || (!base64_read(text, BASE64_URL, bytes, &size) &&
                                      !base64_read(text, BASE64_PADDED, bytes, &size)))
        return false;
    if (size != SECURITY_NKEY_SIGNATURE_BYTES)
        return false;
    memcpy(out, bytes, size);
    return true;
}

bool security_nkey_verify(const uint8_t key[SECURITY_NKEY_BYTES], struct slice message,
                          const uint8_t signature[SECURITY_NKEY_SIGNATURE_BYTES])
{
    EVP_PKEY *pkey = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, key, SECURITY_NKEY_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_right = pkey && context && EVP_DigestVerifyInit(context, NULL, NULL, NULL, pkey) == 1 &&
                    EVP_DigestVerify(context, signature, SECURITY_NKEY_SIGNATURE_BYTES,
                                     message.data, message.size) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(pkey);
    return is_right;
}

/* Uses libsodium, because creating the first OpenSSL key costs 2 MiB of memory, even in a server
 * that otherwise needs no key. */
bool security_nkey_public(const uint8_t secret[SECURITY_NKEY_BYTES],
                          uint8_t out[SECURITY_NKEY_BYTES])
{
    uint8_t pair[crypto_sign_ed25519_SECRETKEYBYTES];
    bool is_made = crypto_sign_ed25519_seed_keypair(out, pair, secret) == 0;
    sodium_memzero(pair, sizeof(pair));
    return is_made;
}

bool security_nkey_sign(const uint8_t secret[SECURITY_NKEY_BYTES], struct slice message,
                        uint8_t out[SECURITY_NKEY_SIGNATURE_BYTES])
{
    size_t size = SECURITY_NKEY_SIGNATURE_BYTES;
    EVP_PKEY *pkey =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, SECURITY_NKEY_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_signed = pkey && context && EVP_DigestSignInit(context, NULL, NULL, NULL, pkey) == 1 &&
                     EVP_DigestSign(context, out, &size, message.data, message.size) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(pkey);
    return is_signed;
}
