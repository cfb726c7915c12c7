// Asks the lists of allowed and denied subjects.
// SPDX-License-Identifier: Apache-2.0
//
// Every message is checked, and a user may have thousands of rules. The *prefix* of a rule is its
// text before the first wildcard. A rule can only match a subject that begins with its prefix, so
// an index hashes the prefixes, and a check looks up each beginning of the subject. Only rules with
// the same prefix are tried one after another.
#include "lib/security/permissions.h"

#include "lib/base/subject.h"

enum found { FOUND_NONE = 0, FOUND_PLAIN = 1, FOUND_QUEUE = 2, FOUND_OTHER_QUEUE = 4 };

/* --- the index -------------------------------------------------------------------------------- */

#define NONE UINT32_MAX

struct security_permissions_index {
    struct link {
        uint32_t hash; /* of the prefix */
        uint32_t next; /* in the bucket, or NONE */
    } *links;          /* one for each rule */
    uint32_t *buckets; /* the first rule of each, or NONE */
    size_t bucket_mask;
    size_t prefix_size_max;
};

/* Colliding prefixes cost no more than equal ones, so the hash needs no key. */
static uint32_t hash_add(uint32_t hash, uint8_t byte)
{
    return hash * 33 + byte;
}

/* The prefix includes the dot before the wildcard. Without a wildcard it is the whole filter. */
static size_t prefix_size(struct slice filter)
{
    struct slice token;
    for (struct slice rest = filter; subject_token_next(&rest, &token);)
        if (subject_has_wildcard(token))
            return (size_t)(token.data - filter.data);
    return filter.size;
}

void security_permissions_index(struct security_rules *rules, struct arena *arena)
{
    size_t bucket_count = 4;
    CHECK(!rules->index && rules->count < NONE);
    if (rules->count == 0)
        return;
    while (bucket_count < 2 * rules->count)
        bucket_count *= 2;
    struct security_permissions_index *index = arena_alloc_array(arena, 1, sizeof(*index));
    struct link *links = arena_alloc_array(arena, rules->count, sizeof(*links));
    uint32_t *buckets = arena_alloc_array(arena, bucket_count, sizeof(*buckets));
    if (!index || !links || !buckets)
        return;
    memset(buckets, 0xff, bucket_count * sizeof(*buckets));
    *index = (struct security_permissions_index){links, buckets, .bucket_mask = bucket_count - 1};
    for (uint32_t i = 0; i < rules->count; i++) {
        size_t size = prefix_size(rules->items[i].subject);
        uint32_t hash = 0;
        for (size_t at = 0; at < size; at++)
            hash = hash_add(hash, rules->items[i].subject.data[at]);
        links[i] = (struct link){hash, buckets[hash & index->bucket_mask]};
        buckets[hash & index->bucket_mask] = i;
        index->prefix_size_max = MAX(index->prefix_size_max, size);
    }
    rules->index = index;
}

/* Visits at least the rules whose prefix is a beginning of the subject. */
struct search {
    const struct security_rules *rules;
    struct slice subject;
    size_t size;   /* of the current beginning */
    uint32_t hash; /* of that */
    uint32_t next; /* rule */
};

static struct search search_begin(const struct security_rules *rules, struct slice subject)
{
    return (struct search){rules, subject, .next = rules->index ? rules->index->buckets[0] : 0};
}

/* Returns NULL after the last rule. */
static inline const struct security_rule *search_next(struct search *search)
{
    const struct security_permissions_index *index = search->rules->index;
    if (!index)
        return search->next < search->rules->count ? &search->rules->items[search->next++] : NULL;
    size_t end = MIN(search->subject.size, index->prefix_size_max);
    for (;;) {
        while (search->next != NONE) {
            uint32_t found = search->next;
            search->next = index->links[found].next;
            if (index->links[found].hash == search->hash)
                return &search->rules->items[found];
        }
        if (search->size == end)
            return NULL;
        for (uint8_t byte = 0; byte != '.' && search->size < end;) {
            byte = search->subject.data[search->size++];
            search->hash = hash_add(search->hash, byte);
        }
        search->next = index->buckets[search->hash & index->bucket_mask];
    }
}

/* --- checks ----------------------------------------------------------------------------------- */

static bool covers(const struct security_rule *rule, struct slice subject)
{
    if (!subject_has_wildcard(subject))
        return subject_matches(subject, rule->subject);
    return subject_is_valid(subject) && subject_is_subset(subject, rule->subject);
}

/* Which kinds of rules cover the subject. */
static unsigned rules_find(const struct security_rules *rules, struct slice subject,
                           struct slice queue)
{
    unsigned found = FOUND_NONE;
    struct search search = search_begin(rules, subject);
    for (const struct security_rule *rule; (rule = search_next(&search));) {
        if (!covers(rule, subject))
            continue;
        if (!rule->queue.data)
            found |= FOUND_PLAIN;
        else if (queue.data && subject_matches(queue, rule->queue))
            found |= FOUND_QUEUE;
        else
            found |= FOUND_OTHER_QUEUE;
    }
    return found;
}

/* What is published is taken as it is written: "a.*" is a name like any other there. */
static bool rules_name(const struct security_rules *rules, struct slice subject)
{
    struct search search = search_begin(rules, subject);
    for (const struct security_rule *rule; (rule = search_next(&search));)
        if (!rule->queue.data && subject_matches(subject, rule->subject))
            return true;
    return false;
}

bool security_permissions_publish(const struct security_permissions *permissions,
                                  struct slice subject)
{
    if (!permissions)
        return true;
    if (permissions->publish_allow.is_set && !rules_name(&permissions->publish_allow, subject))
        return false;
    return !rules_name(&permissions->publish_deny, subject);
}

static bool is_denied(const struct security_permissions *permissions, struct slice subject,
                      struct slice queue)
{
    unsigned found = rules_find(&permissions->subscribe_deny, subject, queue);
    return (found & FOUND_PLAIN) || (queue.data && (found & FOUND_QUEUE));
}

bool security_permissions_subscribe(const struct security_permissions *permissions,
                                    struct slice subject, struct slice queue)
{
    if (!permissions)
        return true;
    if (permissions->subscribe_allow.is_set) {
        unsigned found = rules_find(&permissions->subscribe_allow, subject, queue);
        /* Where rules name queues for the subject, a queue subscription needs one of them. */
        bool names_queues = queue.data && (found & (FOUND_QUEUE | FOUND_OTHER_QUEUE));
        if (names_queues ? !(found & FOUND_QUEUE) : !(found & FOUND_PLAIN))
            return false;
    }
    return !is_denied(permissions, subject, queue);
}

bool security_permissions_filters(const struct security_permissions *permissions,
                                  struct slice subject, struct slice queue)
{
    if (!permissions)
        return false;
    const struct security_rules *deny = &permissions->subscribe_deny;
    for (size_t i = 0; i < deny->count; i++) {
        bool is_meant = !deny->items[i].queue.data ||
                        (queue.data && subject_matches(queue, deny->items[i].queue));
        if (is_meant && subject_is_valid(subject) &&
            subject_collide(subject, deny->items[i].subject))
            return true;
    }
    return false;
}

bool security_permissions_deliver(const struct security_permissions *permissions,
                                  struct slice subject, struct slice queue)
{
    return !permissions || !is_denied(permissions, subject, queue);
}

static bool add_rule(struct security_rules *to, struct slice subject, struct arena *arena)
{
    struct security_rule *items = arena_alloc_array(arena, to->count + 1, sizeof(*items));
    if (!items)
        return false;
    if (to->count > 0)
        memcpy(items, to->items, to->count * sizeof(*items));
    items[to->count].subject = subject;
    *to = (struct security_rules){.items = items, .count = to->count + 1, .is_set = true};
    security_permissions_index(to, arena);
    return true;
}

const struct security_permissions *
security_permissions_without(const struct security_permissions *from, struct slice subject,
                             bool may_subscribe, struct arena *arena)
{
    struct security_permissions *made = arena_alloc_array(arena, 1, sizeof(*made));
    if (!made)
        return NULL;
    if (from)
        *made = *from;
    bool is_made = add_rule(&made->publish_deny, subject, arena) &&
                   (may_subscribe || add_rule(&made->subscribe_deny, subject, arena));
    return is_made ? made : NULL;
}
