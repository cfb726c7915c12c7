// Compares the tree of cached entries with an array while it grows and shrinks.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sql/operator/chain_cache.h"

#define KEY_COUNT    6000
#define KEY_SIZE_MAX 24

static uint64_t seed = 1;

static int draw(int count)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (int)(seed >> 33) % count;
}

/* The keys rise with their numbers. Neighbours differ only in their trailing zeros, or only beyond
 * the bytes that a slot has. */
static struct operator_entry *entry_new(int number)
{
    static const uint32_t sizes[] = {2, 3, 5, 8, 9, 15, 16, 17, KEY_SIZE_MAX, KEY_SIZE_MAX};
    struct operator_entry *entry =
        calloc(1, sizeof(*entry) + OPERATOR_ENTRY_HEAD_SIZE + KEY_SIZE_MAX);
    assert_non_null(entry);
    uint8_t *key = entry->bytes + OPERATOR_ENTRY_HEAD_SIZE;
    be16_put(key, (uint16_t)(number / 50));
    entry->key_size = sizes[MIN(number % 50, 9)];
    key[KEY_SIZE_MAX - 1] = (uint8_t)(number % 50);
    return entry;
}

static void forget(struct operator_entry *entry)
{
    assert_true(entry->is_present);
    entry->is_present = false;
}

static struct operator_entry *nearest(struct operator_entry **entries, int number, int direction)
{
    while (number >= 0 && number < KEY_COUNT && !entries[number]->is_present)
        number += direction;
    return number >= 0 && number < KEY_COUNT ? entries[number] : NULL;
}

static void change(struct operator_tree *tree, struct operator_entry **entries, int number,
                   bool is_present)
{
    struct operator_entry *entry = entries[number];
    struct slice key = operator_chain_entry_key(entry);
    struct operator_gap gap;
    operator_chain_tree_seek(tree, key, false, &gap);
    assert_ptr_equal(gap.before, nearest(entries, number - 1, -1));
    assert_ptr_equal(gap.after, nearest(entries, number, 1));
    assert_ptr_equal(operator_chain_tree_find(tree, key, &gap), entry->is_present ? entry : NULL);
    assert_ptr_equal(gap.after, nearest(entries, number + 1, 1));
    if (is_present && !entry->is_present)
        assert_true(operator_chain_tree_insert(tree, &gap, entry));
    else if (!is_present && entry->is_present)
        operator_chain_tree_remove(tree, &gap);
    entry->is_present = is_present;
}

static void test_the_tree_finds_the_neighbours_of_each_key(void **state)
{
    struct operator_entry **entries = calloc(KEY_COUNT, sizeof(void *));
    struct operator_tree tree = {0};
    assert_non_null(entries);
    for (int i = 0; i < KEY_COUNT; i++)
        entries[i] = entry_new(i);
    for (int direction = 0; direction < 2; direction++) {
        for (int i = 0; i < KEY_COUNT; i++)
            change(&tree, entries, direction ? i : KEY_COUNT - 1 - i, true);
        assert_true(tree.height >= 3);
        for (int i = 0; i < 8 * KEY_COUNT; i++)
            change(&tree, entries, draw(KEY_COUNT), draw(i < 4 * KEY_COUNT ? 30 : 2) == 0);
        for (int i = 0; i < KEY_COUNT; i++)
            change(&tree, entries, direction ? i : KEY_COUNT - 1 - i, false);
        assert_int_equal(tree.size, 0);
    }
    for (int i = 0; i < KEY_COUNT; i++)
        change(&tree, entries, draw(KEY_COUNT), true);
    operator_chain_tree_clear(&tree, forget);
    assert_null(nearest(entries, 0, 1));
    for (int i = 0; i < KEY_COUNT; i++)
        free(entries[i]);
    free((void *)entries);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_tree_finds_the_neighbours_of_each_key)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
