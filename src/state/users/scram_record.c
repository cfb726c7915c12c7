// Encodes and decodes SCRAM users as records of Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// Sizes and the first three numbers are unsigned varints; a size is stored as the length plus one.
//   frame version (1), type (11, UserScramCredentialRecord), version (0),
//   name size, name, hash u8 (1 SHA-256, 2 SHA-512), salt size, salt, stored key size, stored key,
//   server key size, server key, iterations u32 big-endian, count of tagged fields (0)
// The server's secret is stored as the salt of a record with hash 0, no name and no keys.
#include "lib/base/endian.h"
#include "lib/base/varint.h"
#include "state/users/scram_state.h"

#define FRAME_VERSION  1
#define RECORD_TYPE    11
#define RECORD_VERSION 0

static void add_varint(struct text *out, uint32_t value)
{
    uint8_t bytes[VARINT_U32_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_u32_put(bytes, value)));
}

static void add_sized(struct text *out, struct slice bytes)
{
    add_varint(out, (uint32_t)bytes.size + 1);
    text_add(out, bytes);
}

static size_t key_size(unsigned hash)
{
    return hash == 0 ? 0 : security_scram_key_size((enum security_scram_hash)hash);
}

void users_scram_record_encode(struct slice name, const struct security_scram_keys *keys,
                               struct text *out)
{
    uint8_t hash = (uint8_t)keys->hash, iterations[4];
    be32_put(iterations, (uint32_t)keys->iterations);
    add_varint(out, FRAME_VERSION);
    add_varint(out, RECORD_TYPE);
    add_varint(out, RECORD_VERSION);
    add_sized(out, name);
    text_add(out, slice_make(&hash, 1));
    add_sized(out, slice_make(keys->salt, keys->salt_size));
    add_sized(out, slice_make(keys->stored_key, key_size(keys->hash)));
    add_sized(out, slice_make(keys->server_key, key_size(keys->hash)));
    text_add(out, slice_make(iterations, sizeof(iterations)));
    add_varint(out, 0);
}

static bool take_varint(struct slice *in, uint32_t *out)
{
    size_t size = in->size > 0 ? varint_u32_get(in->data, in->size, out) : 0;
    *in = slice_make(in->data + size, in->size - size);
    return size > 0;
}

static bool take(struct slice *in, size_t size, struct slice *out)
{
    if (size > in->size)
        return false;
    *out = slice_make(in->data, size);
    *in = slice_make(in->data + size, in->size - size);
    return true;
}

static bool take_sized(struct slice *in, struct slice *out)
{
    uint32_t size;
    return take_varint(in, &size) && size > 0 && take(in, size - 1, out);
}

/* A key has exactly the size of its hash. */
static bool take_key(struct slice *in, unsigned hash, uint8_t out[SECURITY_SCRAM_KEY_MAX])
{
    struct slice key;
    if (!take_sized(in, &key) || key.size != key_size(hash))
        return false;
    if (key.size > 0)
        memcpy(out, key.data, key.size);
    return true;
}

enum err users_scram_record_decode(struct slice value, struct slice *out_name,
                                   struct security_scram_keys *out)
{
    uint32_t frame, type, version, tags;
    struct slice hash, salt, iterations;
    *out = (struct security_scram_keys){0};
    if (!take_varint(&value, &frame) || !take_varint(&value, &type) ||
        !take_varint(&value, &version) || frame != FRAME_VERSION || type != RECORD_TYPE ||
        version != RECORD_VERSION || !take_sized(&value, out_name) || !take(&value, 1, &hash) ||
        hash.data[0] > SECURITY_SCRAM_SHA_512 || !take_sized(&value, &salt) ||
        salt.size > SECURITY_SCRAM_SALT_MAX || !take_key(&value, hash.data[0], out->stored_key) ||
        !take_key(&value, hash.data[0], out->server_key) || !take(&value, 4, &iterations) ||
        !take_varint(&value, &tags) || tags != 0 || value.size > 0)
        return ERR_CORRUPT;
    uint32_t count = be32_get(iterations.data);
    if (hash.data[0] != 0 &&
        (count < SECURITY_SCRAM_ITERATIONS_MIN || count > SECURITY_SCRAM_ITERATIONS_MAX))
        return ERR_CORRUPT;
    out->hash = (enum security_scram_hash)hash.data[0];
    out->iterations = (int32_t)(count & INT32_MAX);
    out->salt_size = salt.size;
    if (salt.size > 0)
        memcpy(out->salt, salt.data, salt.size);
    return ERR_OK;
}
