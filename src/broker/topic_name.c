// What a topic may be called, and which names were given up of late.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/owner.h"
#include "lib/base/hash.h"

/* __cluster_metadata: the log of Kafka's controllers. */
static const char *const internal_names[] = {
    "__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata",
    "__jetstream",        "__audit_log",         "__queries",           "__mqtt"};

bool broker_topic_name_is_internal(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(internal_names); i++)
        if (slice_equal_text(name, internal_names[i]))
            return true;
    return false;
}

bool broker_topic_name_is_hidden(struct slice name)
{
    size_t size = sizeof(BROKER_TOPIC_NAME_HIDDEN) - 1;
    return name.size >= size && memcmp(name.data, BROKER_TOPIC_NAME_HIDDEN, size) == 0;
}

static bool topic_name_char(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
}

enum broker_topic_name_error broker_topic_name_validate(struct slice name)
{
    if (name.size == 0)
        return BROKER_TOPIC_NAME_EMPTY;
    if (slice_equal_text(name, ".") || slice_equal_text(name, ".."))
        return BROKER_TOPIC_NAME_DOTS;
    if (name.size > BROKER_TOPIC_NAME_SIZE_MAX)
        return BROKER_TOPIC_NAME_TOO_LONG;
    for (size_t i = 0; i < name.size; i++)
        if (!topic_name_char(name.data[i]))
            return BROKER_TOPIC_NAME_CHARACTER;
    return broker_topic_name_is_internal(name) ? BROKER_TOPIC_NAME_INTERNAL : BROKER_TOPIC_NAME_OK;
}

enum err broker_topic_name_check(struct slice name, struct diag *diag)
{
    switch (broker_topic_name_validate(name)) {
    case BROKER_TOPIC_NAME_OK:
    case BROKER_TOPIC_NAME_INTERNAL:
        return ERR_OK;
    case BROKER_TOPIC_NAME_EMPTY:
    case BROKER_TOPIC_NAME_TOO_LONG:
        diag_set(diag, "a topic name has 1 to %d characters, not %zu", BROKER_TOPIC_NAME_SIZE_MAX,
                 name.size);
        break;
    case BROKER_TOPIC_NAME_DOTS:
        diag_set(diag, "a topic name cannot be '.' or '..'");
        break;
    case BROKER_TOPIC_NAME_CHARACTER:
        diag_set(diag, "a topic name has only ASCII letters, digits, '.', '_' and '-'");
        break;
    }
    return ERR_INVALID;
}

enum err broker_topic_name_check_new(struct slice name, struct diag *diag)
{
    if (!broker_topic_name_is_internal(name))
        return broker_topic_name_check(name, diag);
    diag_set(diag, "only the server creates internal topics");
    return ERR_INVALID;
}

/* --- names that differ only in '.' and '_': metrics of Kafka's tools would mix them up ----------
 */

struct name_claim {
    struct slice folded; /* the bytes follow */
    struct slice name;
};

/* False: the name has neither, nothing can be like it; or it is written without them. */
static bool topic_name_fold(struct slice name, uint8_t out[BROKER_TOPIC_NAME_SIZE_MAX])
{
    bool has_some = false;
    if (broker_topic_name_is_hidden(name))
        return false;
    for (size_t i = 0; i < name.size; i++) {
        has_some = has_some || name.data[i] == '.' || name.data[i] == '_';
        out[i] = name.data[i] == '.' ? '_' : name.data[i];
    }
    return has_some;
}

enum err broker_topic_name_claim(struct owner *owner, struct slice name, struct diag *diag)
{
    uint8_t folded[BROKER_TOPIC_NAME_SIZE_MAX];
    if (!topic_name_fold(name, folded))
        return ERR_OK;
    const struct name_claim *other = map_get(&owner->collisions, slice_make(folded, name.size));
    if (other) {
        diag_set(diag, "topic '%.*s' would collide with '%.*s': they differ only in '.' and '_'",
                 (int)name.size, (const char *)name.data, (int)other->name.size,
                 (const char *)other->name.data);
        return ERR_INVALID;
    }
    struct name_claim *claim = malloc(sizeof(*claim) + 2 * name.size);
    if (!claim)
        return ERR_NO_MEMORY;
    uint8_t *bytes = (uint8_t *)(claim + 1);
    memcpy(bytes, folded, name.size);
    memcpy(bytes + name.size, name.data, name.size);
    claim->folded = slice_make(bytes, name.size);
    claim->name = slice_make(bytes + name.size, name.size);
    if (!map_put(&owner->collisions, claim->folded, claim, NULL)) {
        free(claim);
        return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

void broker_topic_name_release(struct owner *owner, struct slice name)
{
    uint8_t folded[BROKER_TOPIC_NAME_SIZE_MAX];
    if (topic_name_fold(name, folded))
        free(map_remove(&owner->collisions, slice_make(folded, name.size)));
}

/* --- names of topics that were deleted --- */

/* Names are few bytes of a hash: who deletes more within a minute loses the first of them. */
#define GONE_MAX 8192u
#define GONE_NS  60000000000ull

struct topic_gone {
    uint64_t hash;
    uint64_t until_ns;
};

static struct topic_gone *gone_of(const struct owner *owner, struct slice name, uint64_t *out_hash)
{
    *out_hash = hash_siphash(owner->gone_seed, name);
    return &owner->gone[*out_hash % GONE_MAX];
}

void broker_topic_name_deleted(struct core *core, struct slice name)
{
    struct owner *owner = broker_owner_of(core);
    uint64_t hash;
    if (!owner->gone) {
        owner->gone_seed[0] = core_random(core);
        owner->gone_seed[1] = core_random(core);
        owner->gone = calloc(GONE_MAX, sizeof(*owner->gone));
    }
    if (!owner->gone)
        return;
    struct topic_gone *gone = gone_of(owner, name, &hash);
    *gone = (struct topic_gone){hash, core_now_ns(core) + GONE_NS};
}

bool broker_topic_name_is_back(struct core *core, struct slice name)
{
    const struct owner *owner = broker_owner_of(core);
    uint64_t hash;
    if (!owner->gone)
        return false;
    struct topic_gone *gone = gone_of(owner, name, &hash);
    bool is_back = gone->hash == hash && gone->until_ns > core_now_ns(core);
    if (gone->hash == hash)
        gone->until_ns = 0;
    return is_back;
}

void broker_topic_name_free_all(struct owner *owner)
{
    size_t position = 0;
    struct name_claim *claim;
    while ((claim = map_next(&owner->collisions, &position))) {
        map_remove(&owner->collisions, claim->folded);
        free(claim);
    }
    map_deinit(&owner->collisions);
    free(owner->gone);
}
