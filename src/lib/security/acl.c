// Compiles ACLs into hash tables and evaluates requests against them.
// SPDX-License-Identifier: Apache-2.0
//
// A pattern is a resource type with a name or prefix. It stores inline the rules that apply to all
// users, and those of one specific user; the rules of each further user are in a struct grant.
// Rules are stored as masks of operations, including implied operations; only rules for specific
// hosts are scanned. A query costs one lookup for the user, one for the whole name, and one for
// each distinct prefix length of the resource type. With many rules, memory access dominates, so a
// pattern fits in one cache line together with its name, unless the name is long.
#include "lib/security/acl.h"

#include <stdlib.h>

#include "lib/security/acl_namespace.h"
#include "lib/security/acl_size.h"
#include "lib/security/acl_state.h"

/* --- hashing ---------------------------------------------------------------------------------- */

#define FACTOR UINT64_C(0x9e3779b97f4a7c15)

/* The hash state after the first `at` bytes of a name; `at` is a multiple of eight. */
struct hash {
    uint64_t state;
    size_t at;
};

static inline void hash_to(struct hash *hash, struct slice name, size_t size)
{
    for (; size - hash->at >= 8; hash->at += 8) {
        hash->state = (hash->state ^ le64_get(name.data + hash->at)) * FACTOR;
        hash->state ^= hash->state >> 32;
    }
}

/* Loads the bytes from `at` to `end`, fewer than eight, as an integer. */
static inline uint64_t bytes_between(struct slice name, size_t at, size_t end)
{
    size_t count = end - at;
    uint64_t bytes = 0;
    if (count == 0)
        return 0;
    if (end >= 8)
        return le64_get(name.data + end - 8) >> (64 - 8 * count);
    if (name.size >= 8)
        return le64_get(name.data) & (UINT64_MAX >> (64 - 8 * count));
    for (size_t i = 0; i < count; i++)
        bytes |= (uint64_t)name.data[i] << 8 * i;
    return bytes;
}

/* Hashes the first `size` bytes together with salt. Calls must use ascending sizes. */
static inline uint64_t hash_prefix(struct hash *hash, struct slice name, size_t size, unsigned salt)
{
    hash_to(hash, name, size);
    uint64_t sum = (hash->state ^ bytes_between(name, hash->at, size)) * FACTOR;
    sum = (sum ^ sum >> 32 ^ size << 8 ^ salt) * FACTOR;
    return sum ^ sum >> 29;
}

static inline unsigned salt_of(unsigned resource, unsigned kind)
{
    return resource << 4 | kind;
}

static inline uint64_t hash_of(const struct security_acl_set *set, struct slice name, unsigned salt)
{
    struct hash hash = {.state = set->seed};
    return hash_prefix(&hash, name, name.size, salt);
}

static inline uint64_t hash_grant(uint32_t user, uint32_t pattern)
{
    uint64_t hash = ((uint64_t)user << 32 | pattern) * FACTOR;
    return (hash ^ hash >> 32) * FACTOR;
}

/* A cell holds the upper half of the hash and index + 1. An empty cell is 0. */
static uint64_t cell_of(uint64_t hash, uint32_t index)
{
    return (hash & ~(uint64_t)UINT32_MAX) | (index + 1);
}

static bool table_init(struct table *table, struct arena *arena, size_t count)
{
    size_t size = 16;
    while (size < 2 * count)
        size *= 2;
    table->cells = arena_alloc_array(arena, size, sizeof(*table->cells));
    table->mask = size - 1;
    return table->cells;
}

static void table_add(struct table *table, uint64_t hash, uint32_t index)
{
    uint64_t at = hash & table->mask;
    while (table->cells[at])
        at = (at + 1) & table->mask;
    table->cells[at] = cell_of(hash, index);
}

/* Returns the next candidate index for the hash, or NONE. Initialize *at to the hash. */
static inline uint32_t table_next(const struct table *table, uint64_t hash, uint64_t *at)
{
    for (;;) {
        uint64_t cell = table->cells[*at & table->mask];
        ++*at;
        if (!cell)
            return NONE;
        if (!((cell ^ hash) >> 32))
            return (uint32_t)cell - 1;
    }
}

/* --- lookups ---------------------------------------------------------------------------------- */

static inline struct slice name_of(const struct pattern *pattern)
{
    const uint8_t *name = pattern->name;
    if (pattern->name_size > NAME_SIZE_SHORT)
        memcpy(&name, pattern->name_at, sizeof(name));
    return slice_make(name, pattern->name_size);
}

static inline uint32_t pattern_find(const struct security_acl_set *set, uint64_t hash,
                                    struct slice name, unsigned salt)
{
    uint64_t at = hash;
    uint32_t index;
    while ((index = table_next(&set->patterns_by_name, hash, &at)) != NONE) {
        const struct pattern *pattern = &set->patterns[index];
        if (salt_of(pattern->resource, pattern->kind) == salt &&
            slice_equal_short(name_of(pattern), name))
            break;
    }
    return index;
}

static inline uint32_t user_find(const struct security_acl_set *set, uint64_t hash,
                                 struct slice name)
{
    uint64_t at = hash;
    uint32_t index;
    while ((index = table_next(&set->users_by_name, hash, &at)) != NONE)
        if (slice_equal_short(set->users[index].name, name))
            break;
    return index;
}

/* Returns NULL if the pattern has no rules for the user. */
static inline const struct masks *masks_find(const struct security_acl_set *set, uint32_t pattern,
                                             uint32_t user)
{
    uint64_t hash, at;
    uint32_t index;
    if (set->patterns[pattern].first_user == user)
        return &set->patterns[pattern].first;
    if (set->patterns[pattern].grant_count == 0)
        return NULL;
    at = hash = hash_grant(user, pattern);
    while ((index = table_next(&set->grants_by_user, hash, &at)) != NONE)
        if (set->grants[index].pattern == pattern && set->grants[index].user == user)
            return &set->grants[index].masks;
    return NULL;
}

/* --- compiling -------------------------------------------------------------------------------- */

#define BIT(operation) (1U << SECURITY_ACL_##operation)

static uint16_t mask_of(const struct security_acl *acl)
{
    unsigned mask = 1U << acl->operation;
    if (acl->operation == SECURITY_ACL_ALL)
        return UINT16_MAX;
    if (acl->permission == SECURITY_ACL_DENY)
        return (uint16_t)mask;
    if (mask & (BIT(READ) | BIT(WRITE) | BIT(DELETE) | BIT(ALTER)))
        mask |= BIT(DESCRIBE);
    if (mask & BIT(ALTER_CONFIGS))
        mask |= BIT(DESCRIBE_CONFIGS);
    return (uint16_t)mask;
}

static void masks_add(struct security_acl_set *set, struct masks *masks,
                      const struct security_acl *acl)
{
    uint16_t *allow = &masks->allow, *deny = &masks->deny;
    if (!slice_equal_text(acl->host, "*")) {
        struct host *host = &set->hosts[set->host_count];
        *host = (struct host){.next = masks->hosts, .clients = security_acl_host_parse(acl->host)};
        masks->hosts = set->host_count++;
        allow = &host->allow;
        deny = &host->deny;
    }
    *(acl->permission == SECURITY_ACL_DENY ? deny : allow) |= mask_of(acl);
}

/* Allocates prefix_bits, with few enough bits per rule that it usually fits in the L1 cache. */
static bool prefix_bits_init(struct security_acl_set *set, size_t count)
{
    size_t size = 64;
    while (size < 16 * count)
        size *= 2;
    set->prefix_bits = arena_alloc_array(&set->arena, size / 64, sizeof(*set->prefix_bits));
    set->prefix_mask = size - 1;
    return set->prefix_bits;
}

static inline bool has_prefix(const struct security_acl_set *set, uint64_t hash)
{
    uint64_t bit = hash >> 8 & set->prefix_mask;
    return set->prefix_bits[bit / 64] >> bit % 64 & 1;
}

static uint32_t pattern_add(struct security_acl_set *set, const struct security_acl *acl)
{
    unsigned salt = salt_of(acl->resource, acl->pattern);
    uint64_t hash = hash_of(set, acl->name, salt);
    uint32_t index = pattern_find(set, hash, acl->name, salt);
    if (index != NONE)
        return index;
    struct pattern *pattern = &set->patterns[set->pattern_count];
    *pattern = (struct pattern){.all.hosts = NONE,
                                .first.hosts = NONE,
                                .first_user = NONE,
                                .name_size = (uint16_t)acl->name.size,
                                .resource = (uint8_t)acl->resource,
                                .kind = (uint8_t)acl->pattern};
    if (acl->name.size > NAME_SIZE_SHORT) {
        struct slice name = arena_copy(&set->arena, acl->name);
        if (!name.data)
            return NONE;
        memcpy(pattern->name_at, &name.data, sizeof(name.data));
    } else {
        memcpy(pattern->name, acl->name.data, acl->name.size);
    }
    index = set->pattern_count++;
    table_add(&set->patterns_by_name, hash, index);
    uint64_t bit = hash >> 8 & set->prefix_mask;
    if (acl->pattern == SECURITY_ACL_PREFIXED)
        set->prefix_bits[bit / 64] |= (uint64_t)1 << bit % 64;
    if (acl->pattern == SECURITY_ACL_LITERAL && slice_equal_text(acl->name, "*"))
        set->anything[acl->resource] = index;
    return index;
}

static uint32_t user_add(struct security_acl_set *set, struct slice name)
{
    uint64_t hash = hash_of(set, name, 0);
    uint32_t index = user_find(set, hash, name);
    if (index != NONE)
        return index;
    struct slice copy = arena_copy(&set->arena, name);
    if (!copy.data)
        return NONE;
    index = set->user_count++;
    set->users[index] = (struct user){.name = copy, .links = NONE};
    table_add(&set->users_by_name, hash, index);
    return index;
}

/* Call before a rule is added to the masks. */
static void link_add(struct security_acl_set *set, const struct masks *masks, uint32_t pattern,
                     uint32_t *first)
{
    bool is_listed = masks->allow || masks->deny || masks->hosts != NONE;
    if (is_listed)
        return;
    set->links[set->link_count] = (struct link){*first, pattern};
    *first = set->link_count++;
}

static bool grant_add(struct security_acl_set *set, const struct security_acl *acl, uint32_t index,
                      struct slice name)
{
    struct pattern *pattern = &set->patterns[index];
    uint32_t user = user_add(set, name);
    if (user == NONE)
        return false;
    if (pattern->first_user == NONE)
        pattern->first_user = user;
    struct masks *masks = (struct masks *)(uintptr_t)masks_find(set, index, user);
    if (!masks) {
        struct grant *grant = &set->grants[set->grant_count];
        *grant = (struct grant){.pattern = index, .user = user, .masks.hosts = NONE};
        table_add(&set->grants_by_user, hash_grant(user, index), set->grant_count++);
        pattern->grant_count++;
        masks = &grant->masks;
    }
    link_add(set, masks, index, &set->users[user].links);
    masks_add(set, masks, acl);
    return true;
}

bool security_acl_matches(const struct security_acl *acl, const struct security_acl_query *query)
{
    const struct security_acl_host host = security_acl_host_parse(acl->host);
    struct slice user = security_acl_user(acl->principal);
    if ((unsigned)acl->operation >= SECURITY_ACL_OPERATION_END || !user.data ||
        (!slice_equal_text(user, "*") && !slice_equal(user, query->user)))
        return false;
    return security_acl_host_matches(&host, acl->permission, query->address) &&
           mask_of(acl) >> query->operation & 1;
}

/* A rule for another principal type matches no user, but its pattern still counts as having
 * ACLs. */
static bool acl_add(struct security_acl_set *set, const struct security_acl *acl)
{
    uint32_t index = pattern_add(set, acl);
    struct slice user = security_acl_user(acl->principal);
    if (index == NONE)
        return false;
    if (!slice_equal_text(user, "*"))
        return !user.data || grant_add(set, acl, index, user);
    link_add(set, &set->patterns[index].all, index, &set->links_of_all);
    masks_add(set, &set->patterns[index].all, acl);
    return true;
}

static inline uint64_t length_bit(size_t size)
{
    return UINT64_C(1) << MIN(size, (size_t)63);
}

static void prefix_note(struct security_acl_set *set, unsigned resource, struct slice prefix)
{
    struct length *length = set->lengths[resource];
    while (length->size != prefix.size)
        length++;
    uint8_t last = prefix.data[prefix.size - 1];
    length->ends[last / 64] |= UINT64_C(1) << last % 64;
    for (size_t at = 0; at < START_SIZE; at++) {
        uint64_t *lengths = set->starts[resource]->lengths[at];
        if (at < prefix.size)
            lengths[prefix.data[at]] |= length_bit(prefix.size);
        for (unsigned byte = 0; at >= prefix.size && byte < 256; byte++)
            lengths[byte] |= length_bit(prefix.size);
    }
}

static bool is_prefix_of(const struct pattern *pattern, unsigned resource)
{
    return pattern->resource == resource && pattern->kind == SECURITY_ACL_PREFIXED;
}

static bool lengths_add(struct security_acl_set *set, unsigned resource)
{
    uint32_t count = 0, size_max = 0;
    for (uint32_t i = 0; i < set->pattern_count; i++)
        if (is_prefix_of(&set->patterns[i], resource))
            size_max = MAX(size_max, set->patterns[i].name_size);
    bool *has = arena_alloc_array(&set->arena, size_max + 1, sizeof(*has));
    if (!has)
        return false;
    for (uint32_t i = 0; i < set->pattern_count; i++) {
        const struct pattern *pattern = &set->patterns[i];
        if (!is_prefix_of(pattern, resource))
            continue;
        count += !has[pattern->name_size];
        has[pattern->name_size] = true;
    }
    struct length *lengths = arena_alloc_array(&set->arena, count, sizeof(*lengths));
    struct starts *starts = arena_alloc_array(&set->arena, count > 0, sizeof(*starts));
    if (!lengths || !starts)
        return false;
    set->lengths[resource] = lengths;
    set->starts[resource] = starts;
    for (uint32_t size = 0; size <= size_max; size++)
        if (has[size])
            lengths[set->length_count[resource]++].size = (uint16_t)size;
    for (uint32_t i = 0; i < set->pattern_count; i++)
        if (is_prefix_of(&set->patterns[i], resource))
            prefix_note(set, resource, name_of(&set->patterns[i]));
    return true;
}

static bool super_users_add(struct security_acl_set *set,
                            const struct security_acl_options *options)
{
    for (size_t i = 0; i < options->super_user_count; i++) {
        struct slice name = security_acl_user(options->super_users[i]);
        uint32_t user = name.data ? user_add(set, name) : NONE;
        if (user != NONE)
            set->users[user].is_super = true;
        else if (name.data)
            return false;
    }
    return true;
}

/* Aligns the patterns to cache lines. */
static bool patterns_init(struct security_acl_set *set, size_t count)
{
    uint8_t *room = arena_alloc_array(&set->arena, count + 1, sizeof(*set->patterns));
    if (room)
        set->patterns = (struct pattern *)(void *)(room + (-(uintptr_t)room & 63));
    return room;
}

static bool compile(struct security_acl_set *set, const struct security_acl_options *options)
{
    size_t count = options->count, user_count = count + options->super_user_count;
    size_t host_count = 0;
    for (size_t i = 0; i < count; i++)
        host_count += !slice_equal_text(options->acls[i].host, "*");
    set->links = arena_alloc_array(&set->arena, count, sizeof(*set->links));
    set->links_of_all = NONE;
    set->grants = arena_alloc_array(&set->arena, count, sizeof(*set->grants));
    set->hosts = arena_alloc_array(&set->arena, host_count, sizeof(*set->hosts));
    set->users = arena_alloc_array(&set->arena, user_count, sizeof(*set->users));
    if (!set->links || !set->grants || !set->hosts || !set->users || !patterns_init(set, count) ||
        !prefix_bits_init(set, count) || !table_init(&set->patterns_by_name, &set->arena, count) ||
        !table_init(&set->grants_by_user, &set->arena, count) ||
        !table_init(&set->users_by_name, &set->arena, user_count) || !super_users_add(set, options))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!acl_add(set, &options->acls[i]))
            return false;
    for (unsigned i = SECURITY_ACL_TOPIC; i < SECURITY_ACL_RESOURCE_END; i++)
        if (!lengths_add(set, i))
            return false;
    return true;
}

struct security_acl_set *security_acl_set_new(const struct security_acl_options *options)
{
    struct security_acl_set *set =
        options->count <= SECURITY_ACL_COUNT_MAX ? calloc(1, sizeof(*set)) : NULL;
    if (!set)
        return NULL;
    arena_init(&set->arena, 0);
    set->base = options->base;
    set->seed = options->seed;
    set->allows_without = options->allows_without;
    for (unsigned i = 0; i < SECURITY_ACL_RESOURCE_END; i++)
        set->anything[i] = NONE;
    if (compile(set, options))
        return set;
    security_acl_set_free(set);
    return NULL;
}

size_t security_acl_size(const struct security_acl_set *set)
{
    return sizeof(*set) + set->arena.size_total;
}

void security_acl_set_free(struct security_acl_set *set)
{
    if (!set)
        return;
    arena_deinit(&set->arena);
    free(set);
}

/* --- evaluation ------------------------------------------------------------------------------- */

/* The result accumulated from the matching patterns. */
struct result {
    const struct security_acl_query *query;
    uint32_t user; /* in the set being read; NONE if no rule there names the user */
    unsigned allow;
    unsigned deny;
    unsigned deny_network; /* the part of deny from hosts that contain '/' */
    bool has_pattern;
    size_t name_size_min; /* shorter patterns are ignored */
};

static inline void masks_read(const struct security_acl_set *set, const struct masks *masks,
                              struct result *result)
{
    result->allow |= masks->allow;
    result->deny |= masks->deny;
    for (uint32_t i = masks->hosts; i != NONE; i = set->hosts[i].next) {
        const struct host *host = &set->hosts[i];
        if (!security_acl_host_matches(&host->clients,
                                       host->deny ? SECURITY_ACL_DENY : SECURITY_ACL_ALLOW,
                                       result->query->address))
            continue;
        result->allow |= host->allow;
        result->deny |= host->deny;
        if (host->clients.kind != SECURITY_ACL_HOST_ADDRESS)
            result->deny_network |= host->deny;
    }
}

static inline void pattern_read(const struct security_acl_set *set, uint32_t index,
                                struct result *result)
{
    if (index == NONE || set->patterns[index].name_size < result->name_size_min)
        return;
    result->has_pattern = true;
    masks_read(set, &set->patterns[index].all, result);
    const struct masks *own = result->user == NONE ? NULL : masks_find(set, index, result->user);
    if (own)
        masks_read(set, own, result);
}

/* Applies every prefix pattern that matches the name. The caller can reuse the state in *hash to
 * hash the full name. */
static inline void prefixes_read(const struct security_acl_set *set, struct hash *hash,
                                 struct result *result)
{
    unsigned resource = result->query->resource;
    unsigned salt = salt_of(resource, SECURITY_ACL_PREFIXED);
    struct slice name = result->query->name;
    uint64_t possible = set->length_count[resource] > 0 ? UINT64_MAX : 0;
    for (size_t at = 0; possible && at < MIN(name.size, (size_t)START_SIZE); at++)
        possible &= set->starts[resource]->lengths[at][name.data[at]];
    for (uint32_t i = 0; possible && i < set->length_count[resource]; i++) {
        const struct length *length = &set->lengths[resource][i];
        size_t size = length->size;
        if (size > name.size)
            break;
        uint8_t last = name.data[size - 1];
        if (!(possible & length_bit(size)) || !(length->ends[last / 64] >> last % 64 & 1))
            continue;
        uint64_t whole = hash_prefix(hash, name, size, salt);
        if (has_prefix(set, whole))
            pattern_read(set, pattern_find(set, whole, slice_make(name.data, size), salt), result);
    }
}

static inline uint32_t user_of(const struct security_acl_set *set,
                               const struct security_acl_query *query)
{
    return user_find(set, hash_of(set, query->user, 0), query->user);
}

/* Applies the prefix patterns that match the name and, if with_literal, its literal pattern. */
static inline void name_read(const struct security_acl_set *set, bool with_literal,
                             struct result *result)
{
    struct slice name = result->query->name;
    struct hash hash = {.state = set->seed};
    unsigned salt = salt_of(result->query->resource, SECURITY_ACL_LITERAL);
    prefixes_read(set, &hash, result);
    if (with_literal)
        pattern_read(set, pattern_find(set, hash_prefix(&hash, name, name.size, salt), name, salt),
                     result);
}

bool security_acl_allows(const struct security_acl_set *set, const struct security_acl_query *query)
{
    struct result result = {.query = query};
    unsigned bit = 1U << query->operation;
    for (const struct security_acl_set *part = set; part; part = part->base) {
        result.user = user_of(part, query);
        if (result.user != NONE && part->users[result.user].is_super)
            return true;
        name_read(part, true, &result);
        if (!slice_equal_text(query->name, "*"))
            pattern_read(part, part->anything[query->resource], &result);
    }
    if (!result.has_pattern)
        return set->allows_without;
    return (result.allow & bit) && !(result.deny & bit);
}

static struct result rules_read(const struct security_acl_set *set,
                                const struct security_acl_query *query, size_t name_size_min)
{
    struct result result = {.query = query, .name_size_min = name_size_min};
    for (; set; set = set->base) {
        result.user = user_of(set, query);
        name_read(set, true, &result);
        pattern_read(set, set->anything[query->resource], &result);
    }
    return result;
}

bool security_acl_denies(const struct security_acl_set *set, const struct security_acl_query *query)
{
    return rules_read(set, query, 0).deny >> query->operation & 1;
}

bool security_acl_denies_network(const struct security_acl_set *set,
                                 const struct security_acl_query *query)
{
    return rules_read(set, query, 0).deny_network >> query->operation & 1;
}

bool security_acl_namespace_allows(const struct security_acl_set *set,
                                   const struct security_acl_query *query, size_t prefix_size)
{
    const struct result result = rules_read(set, query, prefix_size);
    return (result.allow & ~result.deny) >> query->operation & 1;
}

/* Returns whether a rule that covers the whole pattern denies the operation. */
static bool is_denied(const struct security_acl_set *set, const struct pattern *pattern,
                      const struct security_acl_query *query)
{
    struct security_acl_query whole = *query;
    struct result over = {.query = &whole};
    whole.name = name_of(pattern);
    for (; set; set = set->base) {
        over.user = user_of(set, query);
        name_read(set, pattern->kind == SECURITY_ACL_LITERAL, &over);
    }
    return over.deny >> query->operation & 1;
}

/* Returns whether a pattern in this list of a part of the set allows the operation. */
static bool links_read(const struct security_acl_set *set, const struct security_acl_set *part,
                       uint32_t first, const struct security_acl_query *query)
{
    uint32_t user = user_of(part, query);
    for (uint32_t i = first; i != NONE; i = part->links[i].next) {
        uint32_t index = part->links[i].pattern;
        struct result own = {.query = query, .user = user};
        if (part->patterns[index].resource == query->resource)
            pattern_read(part, index, &own);
        if ((own.allow >> query->operation & 1) && !is_denied(set, &part->patterns[index], query))
            return true;
    }
    return false;
}

bool security_acl_allows_any(const struct security_acl_set *set,
                             const struct security_acl_query *query)
{
    struct result all = {.query = query};
    for (const struct security_acl_set *part = set; part; part = part->base) {
        all.user = user_of(part, query);
        if (all.user != NONE && part->users[all.user].is_super)
            return true;
        pattern_read(part, part->anything[query->resource], &all);
    }
    if (all.deny >> query->operation & 1)
        return false;
    if ((all.allow >> query->operation & 1) || (!all.has_pattern && set->allows_without))
        return true;
    for (const struct security_acl_set *part = set; part; part = part->base) {
        uint32_t user = user_of(part, query);
        if ((user != NONE && links_read(set, part, part->users[user].links, query)) ||
            links_read(set, part, part->links_of_all, query))
            return true;
    }
    return false;
}
