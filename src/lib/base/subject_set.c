// Keeps subjects in token order, and skips the ranges that cannot overlap a filter.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/subject_set.h"

#include "lib/base/subject.h"

/* A position in the order: the subject that consists of head and tail. */
struct key {
    uint32_t scope;
    struct slice head;
    struct slice tail;
};

static struct subject_set_entry *entry_at(const struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct subject_set_entry, node) : NULL;
}

/* A dot sorts before all other bytes, so that "a", "a.b" and "a.c" are adjacent and precede
 * "a-b". */
static int rank(uint8_t byte)
{
    return byte == '.' ? -1 : byte;
}

static int compare_key(const struct subject_set_entry *entry, const struct key *key)
{
    struct slice subject = entry->subject;
    size_t size = key->head.size + key->tail.size;
    if (entry->scope != key->scope)
        return entry->scope < key->scope ? -1 : 1;
    for (size_t i = 0; i < MIN(subject.size, size); i++) {
        uint8_t byte = i < key->head.size ? key->head.data[i] : key->tail.data[i - key->head.size];
        if (subject.data[i] != byte)
            return rank(subject.data[i]) - rank(byte);
    }
    return (subject.size > size) - (subject.size < size);
}

static int compare_entries(const struct tree_node *a, const struct tree_node *b)
{
    const struct subject_set_entry *right = entry_at(b);
    int order = compare_key(entry_at(a), &(struct key){right->scope, right->subject, SLICE_NULL});
    return order != 0 ? order : ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

void subject_set_init(struct subject_set *set)
{
    tree_init(&set->entries, compare_entries);
}

void subject_set_add(struct subject_set *set, struct subject_set_entry *entry)
{
    CHECK(!tree_insert(&set->entries, &entry->node));
}

void subject_set_remove(struct subject_set *set, struct subject_set_entry *entry)
{
    tree_remove(&set->entries, &entry->node);
}

/* Returns the first entry at or after the key, or NULL. */
static struct subject_set_entry *seek(const struct subject_set *set, const struct key *key)
{
    const struct tree_node *found = NULL;
    for (const struct tree_node *node = set->entries.root; node;) {
        bool is_before = compare_key(entry_at(node), key) < 0;
        found = is_before ? found : node;
        node = is_before ? node->right : node->left;
    }
    return entry_at(found);
}

/* Returns the lowest token above `token` that overlaps the literal `wanted`, or a null slice. */
static struct slice token_above(struct slice token, struct slice wanted)
{
    const struct slice choices[] = {SLICE_LITERAL("*"), SLICE_LITERAL(">"), wanted};
    struct slice lowest = SLICE_NULL;
    for (size_t i = 0; i < COUNT_OF(choices); i++)
        if (slice_compare(choices[i], token) > 0 &&
            (!lowest.data || slice_compare(choices[i], lowest) < 0))
            lowest = choices[i];
    return lowest;
}

/* Returns true if the subject overlaps the filter. Otherwise sets the head and the tail of *next to
 * a lower bound for the next overlap; the head is null if no later subject can overlap. */
static bool overlaps(struct slice subject, struct slice filter, struct key *next)
{
    struct slice rest = subject, token, wanted;
    while (subject_token_next(&rest, &token)) {
        size_t at = (size_t)(token.data - subject.data);
        struct slice above = SLICE_NULL;
        if (subject_token_next(&filter, &wanted)) {
            if (slice_equal_text(token, ">") || slice_equal_text(wanted, ">"))
                return true;
            if (slice_equal_text(token, "*") || slice_equal_text(wanted, "*") ||
                slice_equal(token, wanted))
                continue;
            above = token_above(token, wanted);
        }
        if (above.data) {
            next->head = slice_make(subject.data, at);
            next->tail = above;
        } else { /* skip all subjects that begin with the previous tokens */
            next->head = at > 0 ? slice_make(subject.data, at - 1) : SLICE_NULL;
            next->tail = SLICE_LITERAL("\0");
        }
        return false;
    }
    next->head = subject;
    next->tail = SLICE_LITERAL(".");
    return !subject_token_next(&filter, &wanted);
}

struct subject_set_entry *subject_set_next(struct subject_set_search *search,
                                           const struct subject_set_entry *after)
{
    struct key key = {.scope = search->scope};
    struct subject_set_entry *entry =
        after ? entry_at(tree_next(&after->node)) : seek(search->set, &key);
    while (entry && entry->scope == search->scope && search->steps_left > 0) {
        search->steps_left--;
        if (overlaps(entry->subject, search->filter, &key))
            return entry;
        if (!key.head.data && entry->subject.size > 0)
            break;
        entry = entry_at(tree_next(&entry->node));
        if (entry && compare_key(entry, &key) < 0)
            entry = seek(search->set, &key);
    }
    return NULL;
}

bool subject_set_next_scope(const struct subject_set *set, uint32_t *scope)
{
    const struct subject_set_entry *entry =
        *scope < UINT32_MAX ? seek(set, &(struct key){.scope = *scope + 1}) : NULL;
    if (entry)
        *scope = entry->scope;
    return entry != NULL;
}
