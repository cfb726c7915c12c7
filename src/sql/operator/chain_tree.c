// A B+tree in memory, which orders the cached entries of a stage by their keys.
// SPDX-License-Identifier: Apache-2.0
//
// A slot has the first bytes of its key, so that most comparisons do not read the entry. The slot
// of an inner page has the least entry of its child. Pages are freed when they become empty, but
// are not merged, because they count towards the size at which the whole cache is emptied.
#include <stdlib.h>

#include "sql/operator/chain_cache.h"

#define SLOTS_MAX 32

struct slot {
    uint64_t high, low;
    struct operator_entry *entry;
};

struct operator_page {
    size_t count;
    struct slot slots[SLOTS_MAX];
    struct operator_page *children[]; /* a leaf has none */
};

static size_t page_size(size_t level)
{
    return sizeof(struct operator_page) + (level > 0 ? SLOTS_MAX * sizeof(void *) : 0);
}

/* Returns up to eight bytes as a big-endian number that is padded with zeros. */
static inline uint64_t number_of(const uint8_t *bytes, size_t size)
{
    if (size >= 8)
        return be64_get(bytes);
    if (size >= 4)
        return (uint64_t)be32_get(bytes) << 32 | (uint64_t)be32_get(bytes + size - 4)
                                                     << (64 - 8 * size);
    uint64_t number = 0;
    for (size_t i = 0; i < size; i++)
        number |= (uint64_t)bytes[i] << (56 - 8 * i);
    return number;
}

static struct slot slot_of(struct slice key, struct operator_entry *entry)
{
    return (struct slot){number_of(key.data, key.size),
                         key.size > 8 ? number_of(key.data + 8, key.size - 8) : 0, entry};
}

static bool is_before(const struct slot *slot, const struct slot *wanted, struct slice key,
                      bool is_after)
{
    if (slot->high != wanted->high)
        return slot->high < wanted->high;
    if (slot->low != wanted->low)
        return slot->low < wanted->low;
    return slice_compare(operator_chain_entry_key(slot->entry), key) < (int)is_after;
}

/* Returns the number of slots before the gap. */
static size_t rank(const struct operator_page *page, const struct slot *wanted, struct slice key,
                   bool is_after)
{
    const struct slot *slots = page->slots;
    size_t low = 0, high = page->count;
    /* Counting has no branch to mispredict, and its loads do not wait for each other. */
    for (size_t i = 3; i < high; i += 4)
        low += slots[i].high < wanted->high;
    low *= 4;
    for (size_t i = low, end = MIN(low + 3, high); i < end; i++)
        low += slots[i].high < wanted->high;
    if (low == high || slots[low].high != wanted->high)
        return low;
    if (low + 1 < high && slots[low + 1].high != wanted->high)
        high = low + 1;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (is_before(&slots[middle], wanted, key, is_after))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns false if the key differs from that of out->before. */
static bool descend(const struct operator_tree *tree, struct slice key, bool is_after,
                    struct operator_gap *out)
{
    const struct slot wanted = slot_of(key, NULL);
    struct operator_page *page = tree->root;
    out->before = out->after = NULL;
    out->pages[0] = NULL;
    out->indexes[0] = 0;
    for (size_t level = tree->height; level-- > 0;) {
        size_t index = rank(page, &wanted, key, is_after);
        index = level > 0 ? MAX(index, (size_t)1) : index;
        out->pages[level] = page;
        out->indexes[level] = (uint8_t)index;
        if (index < page->count)
            out->after = page->slots[index].entry;
        if (level > 0) {
            page = page->children[index - 1];
        } else if (index > 0) {
            out->before = page->slots[index - 1].entry;
            return page->slots[index - 1].high == wanted.high &&
                   page->slots[index - 1].low == wanted.low;
        }
    }
    return false;
}

void operator_chain_tree_seek(const struct operator_tree *tree, struct slice key, bool is_after,
                              struct operator_gap *out)
{
    (void)descend(tree, key, is_after, out);
}

struct operator_entry *operator_chain_tree_find(const struct operator_tree *tree, struct slice key,
                                                struct operator_gap *out)
{
    return descend(tree, key, true, out) && slice_equal(operator_chain_entry_key(out->before), key)
               ? out->before
               : NULL;
}

struct operator_entry *operator_chain_tree_at(const struct operator_page *leaf, size_t index)
{
    return leaf && index < leaf->count ? leaf->slots[index].entry : NULL;
}

/* Moves the slots from an index on to another page, or within their own. */
static void move(struct operator_page *to, size_t to_index, struct operator_page *from,
                 size_t index, size_t level)
{
    size_t count = from->count - index;
    memmove(to->slots + to_index, from->slots + index, count * sizeof(*to->slots));
    if (level > 0)
        memmove((void *)(to->children + to_index), (void *)(from->children + index),
                count * sizeof(void *));
    from->count = index;
    to->count = to_index + count;
}

/* Gives the pages above a level the least entries of their children. */
static void relabel(const struct operator_tree *tree, const struct operator_gap *gap, size_t level)
{
    while (++level < tree->height) {
        struct operator_page *page = gap->pages[level];
        size_t index = gap->indexes[level] - 1u;
        page->slots[index] = page->children[index]->slots[0];
        if (index > 0)
            break;
    }
}

/* Allocates a page for each level that an insertion splits, and a root if it splits them all. */
static bool spares_allocate(struct operator_tree *tree, const struct operator_gap *gap,
                            struct operator_page **spares)
{
    size_t count = 0, size = 0;
    while (count < tree->height && gap->pages[count]->count == SLOTS_MAX)
        count++;
    count += count == tree->height;
    for (size_t level = 0; level < count; level++) {
        spares[level] = level < OPERATOR_TREE_HEIGHT_MAX ? malloc(page_size(level)) : NULL;
        if (!spares[level]) {
            while (level-- > 0)
                free(spares[level]);
            return false;
        }
        spares[level]->count = 0;
        size += page_size(level);
    }
    tree->size += size;
    return true;
}

bool operator_chain_tree_insert(struct operator_tree *tree, const struct operator_gap *gap,
                                struct operator_entry *entry)
{
    struct operator_page *spares[OPERATOR_TREE_HEIGHT_MAX + 1], *child = NULL;
    struct slot slot = slot_of(operator_chain_entry_key(entry), entry);
    size_t level = 0;
    if (!spares_allocate(tree, gap, spares))
        return false;
    tree->version++;
    for (size_t i = 1; gap->indexes[0] == 0 && i < tree->height; i++)
        gap->pages[i]->slots[0] = slot; /* it is the least of all */
    for (; level < tree->height; level++) {
        struct operator_page *page = gap->pages[level];
        size_t index = gap->indexes[level];
        bool is_full = page->count == SLOTS_MAX;
        if (is_full) {
            /* Rising keys leave full pages behind. */
            size_t kept = index == SLOTS_MAX ? SLOTS_MAX - 2 : SLOTS_MAX / 2;
            move(spares[level], 0, page, kept, level);
            page = index > kept ? spares[level] : page;
            index -= index > kept ? kept : 0;
        }
        move(page, index + 1, page, index, level);
        page->slots[index] = slot;
        if (level > 0)
            page->children[index] = child;
        if (!is_full)
            return true;
        child = spares[level];
        slot = child->slots[0];
    }
    struct operator_page *root = spares[level];
    if (level > 0) {
        root->slots[root->count++] = tree->root->slots[0];
        root->children[0] = tree->root;
        root->children[1] = child;
    }
    root->slots[root->count++] = slot;
    tree->root = root;
    tree->height++;
    return true;
}

void operator_chain_tree_remove(struct operator_tree *tree, const struct operator_gap *gap)
{
    size_t level = 0;
    CHECK(gap->before);
    tree->version++;
    for (; level < tree->height && gap->pages[level]->count == 1; level++) {
        tree->size -= page_size(level);
        free(gap->pages[level]);
    }
    if (level == tree->height) {
        tree->root = NULL;
        tree->height = 0;
        return;
    }
    size_t index = gap->indexes[level];
    move(gap->pages[level], index - 1, gap->pages[level], index, level);
    if (index == 1)
        relabel(tree, gap, level);
    while (tree->height > 1 && tree->root->count == 1) {
        struct operator_page *root = tree->root;
        tree->root = root->children[0];
        tree->size -= page_size(--tree->height);
        free(root);
    }
}

static void page_free(struct operator_page *page, size_t level,
                      void (*release)(struct operator_entry *entry))
{
    for (size_t i = 0; i < page->count; i++)
        if (level > 0)
            page_free(page->children[i], level - 1, release);
        else
            release(page->slots[i].entry);
    free(page);
}

void operator_chain_tree_clear(struct operator_tree *tree,
                               void (*release)(struct operator_entry *entry))
{
    if (tree->root)
        page_free(tree->root, tree->height - 1, release);
    *tree = (struct operator_tree){.version = tree->version + 1};
}
