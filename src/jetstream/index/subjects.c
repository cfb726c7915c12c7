// A radix tree of a stream's subjects in byte order.
// SPDX-License-Identifier: Apache-2.0
//
// The tree branches on nibbles. A node has 64 bits and is either the address of a chain or a
// branch. A branch holds the first position at which the names below it differ, a bitmap of the
// steps that occur there, and the address of its children, one node per step. Step 0 is the end of
// a name; steps 1 to 16 are nibble values. Common prefixes are not stored, because the name at any
// leaf provides them.
#include "jetstream/index/subjects.h"

#include "lib/base/subject.h"

enum {
    ADDRESS_BITS = 30,
    POSITION_BITS = 17, /* the nibbles of UINT16_MAX bytes, plus the end */
    BITMAP_SHIFT = ADDRESS_BITS + POSITION_BITS,
    CHAIN_CELLS_MIN = 4,
};
#define CHAIN_SIZE offsetof(struct jetstream_chain, name)

/* A name in two parts. */
struct key {
    struct slice head;
    struct slice tail;
};

/* --- Nodes --- */

static bool is_branch(uint64_t node)
{
    return node >> BITMAP_SHIFT != 0;
}

static uint32_t bitmap_of(uint64_t node)
{
    return (uint32_t)(node >> BITMAP_SHIFT);
}

static uint32_t position_of(uint64_t node)
{
    return (uint32_t)(node >> ADDRESS_BITS) & ((1U << POSITION_BITS) - 1);
}

static uint32_t address_of(uint64_t node)
{
    return (uint32_t)node & ((1U << ADDRESS_BITS) - 1);
}

static uint64_t branch(uint32_t bitmap, uint32_t position, uint32_t address)
{
    return (uint64_t)bitmap << BITMAP_SHIFT | (uint64_t)position << ADDRESS_BITS | address;
}

static uint32_t count_bits(uint32_t bits)
{
    bits = bits - (bits >> 1 & 0x55555555);
    bits = (bits & 0x33333333) + (bits >> 2 & 0x33333333);
    return ((bits + (bits >> 4)) & 0x0f0f0f0f) * 0x01010101 >> 24;
}

/* Returns the number of children before the child for this step. */
static uint32_t rank_of(uint64_t node, uint32_t step)
{
    return count_bits(bitmap_of(node) & ((1U << step) - 1));
}

/* Uses few size classes, so that the space left by a growing branch can be reused. */
static uint32_t cells_of(uint32_t child_count)
{
    static const uint8_t CELLS[] = {0, 0, 2, 4, 4, 7, 7, 7, 10, 10, 10, 17, 17, 17, 17, 17, 17, 17};
    CHECK(child_count < COUNT_OF(CELLS));
    return CELLS[child_count];
}

static const uint64_t *children_of(const struct jetstream_subjects *subjects, uint64_t node)
{
    return jetstream_slab_at(&subjects->slab, address_of(node));
}

static struct slice name_of(const struct jetstream_subjects *subjects, uint64_t leaf)
{
    return jetstream_subjects_name(subjects, jetstream_subjects_at(subjects, address_of(leaf)));
}

static uint32_t step_of(uint32_t position, uint8_t byte)
{
    return 1 + (position % 2 ? byte & 15U : byte >> 4);
}

static uint32_t step_at(struct slice name, uint32_t position)
{
    return position / 2 < name.size ? step_of(position, name.data[position / 2]) : 0;
}

static uint32_t key_step(const struct key *key, uint32_t position)
{
    size_t at = position / 2;
    if (at < key->head.size)
        return step_of(position, key->head.data[at]);
    at -= key->head.size;
    return at < key->tail.size ? step_of(position, key->tail.data[at]) : 0;
}

/* Returns the leaf with the longest prefix in common with the key. The tree must not be empty. */
static uint64_t nearest(const struct jetstream_subjects *subjects, const struct key *key)
{
    uint64_t node = subjects->root;
    while (is_branch(node)) {
        uint32_t step = key_step(key, position_of(node));
        bool is_there = bitmap_of(node) >> step & 1;
        node = children_of(subjects, node)[is_there ? rank_of(node, step) : 0];
    }
    return node;
}

/* Returns the first position at which the key and the name differ, or UINT32_MAX if equal. */
static uint32_t difference(const struct key *key, struct slice name)
{
    uint32_t byte = 0;
    uint32_t step = 0;
    do {
        step = key_step(key, byte * 2);
        if (step != step_at(name, byte * 2))
            return byte * 2;
        if (key_step(key, byte * 2 + 1) != step_at(name, byte * 2 + 1))
            return byte * 2 + 1;
        byte++;
    } while (step);
    return UINT32_MAX;
}

/* --- Find, add, remove --- */

void jetstream_subjects_init(struct jetstream_subjects *subjects, struct budget *budget)
{
    *subjects = (struct jetstream_subjects){.root = 0};
    jetstream_slab_init(&subjects->slab, budget, 2);
}

void jetstream_subjects_deinit(struct jetstream_subjects *subjects)
{
    jetstream_long_subjects_free(subjects);
    jetstream_slab_deinit(&subjects->slab);
    subjects->root = 0;
    subjects->recent = 0;
}

uint32_t jetstream_subjects_find(const struct jetstream_subjects *subjects, struct slice name)
{
    uint64_t node = subjects->root;
    if (subjects->recent && slice_equal_short(name_of(subjects, subjects->recent), name))
        return subjects->recent;
    while (is_branch(node)) {
        uint32_t step = step_at(name, position_of(node));
        if (!(bitmap_of(node) >> step & 1))
            return 0;
        node = children_of(subjects, node)[rank_of(node, step)];
    }
    return node && slice_equal_short(name_of(subjects, node), name) ? address_of(node) : 0;
}

static uint32_t chain_cells(size_t name_size)
{
    size_t size = name_size <= JETSTREAM_CHAIN_NAME_SIZE_MAX
                      ? name_size
                      : sizeof(struct jetstream_long_subjects_ref);
    return MAX((uint32_t)((CHAIN_SIZE + size + 7) / 8), CHAIN_CELLS_MIN);
}

static void free_chain(struct jetstream_subjects *subjects, uint32_t address)
{
    const struct jetstream_chain *chain = jetstream_subjects_at(subjects, address);
    uint32_t slab = chain_cells(chain->name_size);
    struct jetstream_long_subjects_ref place;
    if (chain->name_size > JETSTREAM_CHAIN_NAME_SIZE_MAX) {
        memcpy(&place, chain->name, sizeof(place));
        jetstream_long_subjects_remove(subjects, place);
    }
    jetstream_slab_free(&subjects->slab, address, slab);
}

static uint32_t new_chain(struct jetstream_subjects *subjects, struct slice name)
{
    uint32_t end = jetstream_slab_end(&subjects->slab);
    uint32_t address = jetstream_slab_alloc(&subjects->slab, chain_cells(name.size));
    if (!address)
        return 0;
    struct jetstream_chain *chain = jetstream_subjects_mut(subjects, address);
    memset(chain, 0, CHAIN_SIZE);
    if (address < end)
        jetstream_slab_renew(&subjects->slab, address);
    chain->name_size = (uint16_t)name.size;
    if (name.size <= JETSTREAM_CHAIN_NAME_SIZE_MAX) {
        if (name.size)
            memcpy(chain->name, name.data, name.size);
    } else if (!jetstream_long_subjects_add(subjects, address, name)) {
        jetstream_slab_free(&subjects->slab, address, chain_cells(name.size));
        return 0;
    }
    return address;
}

/* Returns the node in the cell at this address; 0 is the root. */
static uint64_t node_at(const struct jetstream_subjects *subjects, uint32_t address)
{
    return address ? *(const uint64_t *)jetstream_slab_at(&subjects->slab, address)
                   : subjects->root;
}

static void set_node(struct jetstream_subjects *subjects, uint32_t address, uint64_t node)
{
    if (address)
        *(uint64_t *)jetstream_slab_mut(&subjects->slab, address) = node;
    else
        subjects->root = node;
}

/* Returns the address of the node above which a branch at this position belongs: the first node on
 * the name's path that is a leaf or branches at or after the position. */
static uint32_t place_of(const struct jetstream_subjects *subjects, struct slice name,
                         uint32_t position)
{
    uint32_t address = 0;
    uint64_t node = subjects->root;
    while (is_branch(node) && position_of(node) < position) {
        address = address_of(node) + rank_of(node, step_at(name, position_of(node)));
        node = node_at(subjects, address);
    }
    return address;
}

/* Adds a leaf whose name first differs from `other`, its nearest name, at this position. */
static bool add_leaf(struct jetstream_subjects *subjects, struct slice name, struct slice other,
                     uint32_t position, uint32_t leaf)
{
    uint32_t place = place_of(subjects, name, position);
    uint64_t old = node_at(subjects, place);
    bool is_child = is_branch(old) && position_of(old) == position;
    uint32_t step = step_at(name, position);
    uint32_t count = is_child ? count_bits(bitmap_of(old)) : 1;
    uint32_t bitmap = is_child ? bitmap_of(old) : 1U << step_at(other, position);
    uint32_t rank = count_bits(bitmap & ((1U << step) - 1));
    uint32_t address = address_of(old);
    bool fits = is_child && cells_of(count) == cells_of(count + 1);
    if (!fits)
        address = jetstream_slab_alloc(&subjects->slab, cells_of(count + 1));
    if (!address)
        return false;
    uint64_t *to = jetstream_slab_mut(&subjects->slab, address);
    const uint64_t *from = is_child ? children_of(subjects, old) : &old;
    memmove(to + rank + 1, from + rank, (count - rank) * sizeof(*to));
    memmove(to, from, rank * sizeof(*to));
    to[rank] = leaf;
    set_node(subjects, place, branch(bitmap | 1U << step, position, address));
    if (is_child && !fits)
        jetstream_slab_free(&subjects->slab, address_of(old), cells_of(count));
    return true;
}

static uint32_t add(struct jetstream_subjects *subjects, struct slice name)
{
    uint32_t address = new_chain(subjects, name);
    if (!address)
        return 0;
    if (!subjects->root) {
        subjects->root = address;
        return address;
    }
    struct key key = {.head = name};
    struct slice other = name_of(subjects, nearest(subjects, &key));
    if (add_leaf(subjects, name, other, difference(&key, other), address))
        return address;
    free_chain(subjects, address);
    return 0;
}

uint32_t jetstream_subjects_add(struct jetstream_subjects *subjects, struct slice name)
{
    uint32_t address = jetstream_subjects_find(subjects, name);
    if (!address)
        address = add(subjects, name);
    subjects->recent = address;
    return address;
}

/* Removes a child from its parent. The children move to a smaller free object if there is one. */
static void remove_leaf(struct jetstream_subjects *subjects, uint32_t parent, uint32_t step)
{
    struct jetstream_slab *slab = &subjects->slab;
    uint64_t old = node_at(subjects, parent);
    uint64_t *children = jetstream_slab_mut(slab, address_of(old));
    uint32_t count = count_bits(bitmap_of(old));
    uint32_t before = cells_of(count);
    uint32_t after = cells_of(count - 1);
    uint32_t rank = rank_of(old, step);
    memmove(children + rank, children + rank + 1, (count - rank - 1) * sizeof(*children));
    if (count == 2) {
        set_node(subjects, parent, *children);
        jetstream_slab_free(slab, address_of(old), before);
        return;
    }
    uint32_t address = address_of(old);
    if (after < before) {
        uint32_t smaller = jetstream_slab_reuse(slab, after);
        if (smaller) {
            void *to = jetstream_slab_mut(slab, smaller);
            memcpy(to, children_of(subjects, old), (count - 1) * sizeof(*children));
            jetstream_slab_free(slab, address, before);
            address = smaller;
        } else {
            jetstream_slab_shrink(slab, address, before, after);
        }
    }
    set_node(subjects, parent, branch(bitmap_of(old) & ~(1U << step), position_of(old), address));
}

void jetstream_subjects_remove(struct jetstream_subjects *subjects, uint32_t address)
{
    struct slice name = name_of(subjects, address);
    uint64_t node = subjects->root;
    uint32_t parent = 0;
    uint32_t child = 0;
    uint32_t step = 0;
    while (is_branch(node)) {
        parent = child;
        step = step_at(name, position_of(node));
        child = address_of(node) + rank_of(node, step);
        node = node_at(subjects, child);
    }
    CHECK(address_of(node) == address);
    subjects->recent = 0;
    if (child)
        remove_leaf(subjects, parent, step);
    else
        subjects->root = 0;
    free_chain(subjects, address);
}

/* --- Ordered iteration --- */

static uint32_t least(const struct jetstream_subjects *subjects, uint64_t node)
{
    while (is_branch(node))
        node = *children_of(subjects, node);
    return address_of(node);
}

/* Returns the first subject at or after the key, or 0 if there is none. */
static uint32_t seek(const struct jetstream_subjects *subjects, const struct key *key)
{
    if (!subjects->root)
        return 0;
    struct slice near = name_of(subjects, nearest(subjects, key));
    uint32_t position = difference(key, near);
    uint64_t node = subjects->root;
    uint64_t greater = 0;
    while (is_branch(node) && position_of(node) <= position) {
        uint32_t step = key_step(key, position_of(node));
        uint32_t rank = rank_of(node, step);
        uint32_t count = count_bits(bitmap_of(node));
        const uint64_t *children = children_of(subjects, node);
        if (position_of(node) == position)
            return rank < count ? least(subjects, children[rank]) : least(subjects, greater);
        greater = rank + 1 < count ? children[rank + 1] : greater;
        node = children[rank];
    }
    if (position == UINT32_MAX)
        return address_of(node);
    return least(subjects, key_step(key, position) < step_at(near, position) ? node : greater);
}

static struct slice part(struct slice text, size_t from, size_t to)
{
    return slice_make(text.data + from, to - from);
}

static size_t token_end(struct slice text, size_t from)
{
    const uint8_t *dot = from < text.size ? memchr(text.data + from, '.', text.size - from) : NULL;
    return dot ? (size_t)(dot - text.data) : text.size;
}

static bool is_wildcard(struct slice filter, size_t from)
{
    return token_end(filter, from) == from + 1 &&
           (filter.data[from] == '*' || filter.data[from] == '>');
}

/* Returns the part of the filter from `from` to its next wildcard. */
static struct slice literal_part(struct slice filter, size_t from)
{
    size_t at = from;
    while (at < filter.size && !is_wildcard(filter, at))
        at = token_end(filter, at) + 1;
    return part(filter, from, MIN(at, filter.size));
}

/* Returns true if the name matches. Otherwise sets *out_next to a key after the name that is a
 * lower bound for the next match; its head is null if no later name can match. */
static bool test_match(struct slice name, struct slice filter, struct key *out_next)
{
    size_t at = 0;
    size_t from = 0;
    for (;;) {
        size_t end = token_end(name, at);
        size_t to = token_end(filter, from);
        bool is_wild = is_wildcard(filter, from);
        if (is_wild && filter.data[from] == '>')
            break;
        if (!is_wild && !slice_equal(part(name, at, end), part(filter, from, to))) {
            struct slice wanted = literal_part(filter, from);
            if (slice_compare(part(name, at, name.size), wanted) < 0)
                *out_next = (struct key){part(name, 0, at), wanted};
            else if (at > 0)
                *out_next = (struct key){part(name, 0, at - 1), SLICE_LITERAL("/")};
            else
                *out_next = (struct key){SLICE_NULL, SLICE_NULL};
            return false;
        }
        if (to == filter.size && end == name.size)
            break;
        if (to == filter.size) { /* '/' is the byte after '.' */
            *out_next = (struct key){part(name, 0, end), SLICE_LITERAL("/")};
            return false;
        }
        if (end == name.size) {
            /* Other names may sort before the dot: "a-b.c" is between "a" and "a.c". */
            struct slice more = literal_part(filter, to + 1);
            struct slice tail = part(filter, to, to + 1 + more.size);
            *out_next = (struct key){name, is_wild ? SLICE_LITERAL("\0") : tail};
            return false;
        }
        at = end + 1;
        from = to + 1;
    }
    *out_next = (struct key){name, SLICE_LITERAL("\0")};
    return subject_matches(name, filter);
}

uint32_t jetstream_subjects_search(const struct jetstream_subjects *subjects, struct slice filter,
                                   struct slice after, size_t *lookups)
{
    CHECK(*lookups > 0);
    struct key key = {.head = slice_or_empty(after)};
    if (after.data)
        key.tail = SLICE_LITERAL("\0");
    else if (filter.data)
        key.tail = literal_part(filter, 0);
    uint32_t address = seek(subjects, &key);
    while (--*lookups > 0 && address && filter.data &&
           !test_match(name_of(subjects, address), filter, &key))
        address = key.head.data ? seek(subjects, &key) : 0;
    return address;
}

uint32_t jetstream_subjects_after(const struct jetstream_subjects *subjects, struct slice filter,
                                  struct slice after)
{
    size_t lookups = SIZE_MAX;
    return jetstream_subjects_search(subjects, filter, after, &lookups);
}
