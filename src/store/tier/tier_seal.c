// Encrypts objects with AES-256-GCM, in frames so that a range can be read on its own.
// SPDX-License-Identifier: Apache-2.0
//
// A frame is up to 64 KiB of cipher text and a tag of 16 bytes. Its nonce is its number (u64,
// little-endian) and four zeros. Its key is the HMAC-SHA-256 of the object's name, which has a
// random part and the object's size, so frames can be neither exchanged nor cut off. A small object
// is one frame followed by a salt of 16 bytes, from which the key is derived once more.
#include "store/tier/tier_seal.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "lib/base/endian.h"

#define SALT_SIZE 16

static bool sign(struct slice key, struct slice text, uint8_t out[32])
{
    return HMAC(EVP_sha256(), key.data, (int)key.size, text.data, text.size, out, NULL) != NULL;
}

bool tier_seal_init(struct tier_key *out, struct slice secret)
{
    uint8_t id[32];
    *out = (struct tier_key){.id = 0};
    if (!secret.data)
        return true;
    if (!sign(secret, SLICE_LITERAL("leat bucket key"), out->bytes) ||
        !sign(secret, SLICE_LITERAL("leat bucket key id"), id))
        return false;
    out->id = le32_get(id) | 1;
    return true;
}

bool tier_seal_derive(const struct tier_key *key, struct slice name, struct tier_key *out)
{
    out->id = key->id;
    return sign(slice_make(key->bytes, sizeof(key->bytes)), name, out->bytes);
}

uint64_t tier_seal_size(uint64_t plain_size)
{
    uint64_t count = (plain_size + TIER_SEAL_FRAME_SIZE - 1) / TIER_SEAL_FRAME_SIZE;
    return plain_size + count * TIER_SEAL_TAG_SIZE;
}

static bool convert(const struct tier_key *key, uint64_t number, uint8_t *data, size_t size,
                    bool seals)
{
    uint8_t nonce[12] = {0}, *tag = data + size;
    int done;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    CHECK(size <= INT32_MAX);
    le64_put(nonce, number);
    bool is_fine =
        context && EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, key->bytes, nonce, seals) &&
        EVP_CipherUpdate(context, data, &done, data, (int)size) &&
        (seals || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TIER_SEAL_TAG_SIZE, tag)) &&
        EVP_CipherFinal_ex(context, tag, &done) > 0 &&
        (!seals || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TIER_SEAL_TAG_SIZE, tag));
    EVP_CIPHER_CTX_free(context);
    return is_fine;
}

bool tier_seal_frame(const struct tier_key *key, uint64_t number, uint8_t *data, size_t size)
{
    return convert(key, number, data, size, true);
}

bool tier_seal_frame_open(const struct tier_key *key, uint64_t number, uint8_t *data, size_t size)
{
    return convert(key, number, data, size, false);
}

static bool text_convert(const struct tier_key *key, const char *name, struct text *text,
                         bool seals)
{
    struct tier_key named, salted;
    uint8_t *data = (uint8_t *)text->data;
    return !text->failed && text->size >= TIER_SEAL_TAG_SIZE + SALT_SIZE &&
           tier_seal_derive(key, slice_text(name), &named) &&
           tier_seal_derive(&named, slice_make(data + text->size - SALT_SIZE, SALT_SIZE),
                            &salted) &&
           convert(&salted, 0, data, text->size - TIER_SEAL_TAG_SIZE - SALT_SIZE, seals);
}

bool tier_seal_text(const struct tier_key *key, const char *name, const uint8_t salt[16],
                    struct text *text)
{
    static const uint8_t tag[TIER_SEAL_TAG_SIZE];
    text_add(text, slice_make(tag, sizeof(tag)));
    text_add(text, slice_make(salt, SALT_SIZE));
    return text_convert(key, name, text, true);
}

bool tier_seal_text_open(const struct tier_key *key, const char *name, struct text *text)
{
    if (!text_convert(key, name, text, false))
        return false;
    text->size -= TIER_SEAL_TAG_SIZE + SALT_SIZE;
    return true;
}
