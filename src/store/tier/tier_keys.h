// The key of new objects, and the keys that it has replaced.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/s3.h"
#include "store/tier/tier_seal.h"

/* Any thread may use it. Its list only grows. */
struct tier_keys {
    struct tier_key key;
    struct tier_keys *_Atomic next;
    /* Only the first element uses these. */
    _Atomic bool must_store; /* the second key comes from the configuration */
    _Atomic bool must_load;
};

/* Either secret may be null. Returns false if out of memory; deinit is needed in any case. */
NODISCARD bool tier_keys_init(struct tier_keys *keys, struct slice secret, struct slice previous);
void tier_keys_deinit(struct tier_keys *keys);
/* A job calls it first. It makes requests only after the start, and after a key was missing. */
enum err tier_keys_sync(struct tier_keys *keys, struct s3_client *client);
/* Returns NULL if no key has this id. */
const struct tier_key *tier_keys_find(struct tier_keys *keys, uint32_t id);
/* Whether an object with this id can be read; 0 is that of an object in clear. */
static inline bool tier_keys_has(struct tier_keys *keys, uint32_t id)
{
    return id == 0 || tier_keys_find(keys, id);
}
/* As tier_seal_text_open(), with any of the keys. */
NODISCARD bool tier_keys_text_open(struct tier_keys *keys, const char *name, struct text *text);
