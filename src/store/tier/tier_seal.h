// The encryption of objects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define TIER_SEAL_FRAME_SIZE (64u << 10) /* of plaintext; the last frame may be shorter */
#define TIER_SEAL_TAG_SIZE   16u

struct tier_key {
    uint8_t bytes[32];
    uint32_t id; /* in the names of objects; 0 means that there is no key */
};

/* All functions that return a bool fail for lack of memory, or if authentication fails. */

/* The secret has at least 32 random bytes. A null secret gives no key. */
NODISCARD bool tier_seal_init(struct tier_key *out, struct slice secret);
/* Derives the key of one object. A name must never be reused for different content. */
NODISCARD bool tier_seal_derive(const struct tier_key *key, struct slice name,
                                struct tier_key *out);
/* Returns the encrypted size of that many bytes, including the tags. */
uint64_t tier_seal_size(uint64_t plain_size);
/* Encrypts size bytes in place, and appends the tag. */
NODISCARD bool tier_seal_frame(const struct tier_key *key, uint64_t number, uint8_t *data,
                               size_t size);
/* Verifies and decrypts a frame in place. size excludes the tag. */
NODISCARD bool tier_seal_frame_open(const struct tier_key *key, uint64_t number, uint8_t *data,
                                    size_t size);

/* Encrypts or decrypts a small object in place. Its name may be used again, with a new salt. */
NODISCARD bool tier_seal_text(const struct tier_key *key, const char *name, const uint8_t salt[16],
                              struct text *text);
NODISCARD bool tier_seal_text_open(const struct tier_key *key, const char *name, struct text *text);
