// Forgets the groups of a stage that have had no row for the time of the option ttl.
// SPDX-License-Identifier: Apache-2.0
//
//   'X' group       ->  the time at which the group expires
//   'x' time group  ->  nothing
#include "sql/operator/chain_group.h"

static struct slice entry_name(struct operator_node *node, int64_t time_ms, struct slice group)
{
    (void)operator_chain_name(node, &node->key, 'x', SLICE_NULL);
    operator_chain_put_number(&node->key, time_ms);
    text_add(&node->key, group);
    return operator_file_bytes(node->task, &node->key);
}

void operator_chain_touch(struct operator_node *node, struct slice group, int64_t time_ms)
{
    if (!operator_chain_expires(node))
        return;
    uint8_t expiry[OPERATOR_CHAIN_NUMBER_SIZE];
    time_ms += node->task->plan->statement.options.ttl_ms;
    struct slice old = operator_chain_load(node, 'X', group);
    if (old.size == sizeof(expiry) && (int64_t)be64_get(old.data) >= time_ms)
        return;
    if (old.size == sizeof(expiry))
        operator_chain_set(node, entry_name(node, (int64_t)be64_get(old.data), group), SLICE_NULL);
    be64_put(expiry, (uint64_t)time_ms);
    operator_chain_set(node, entry_name(node, time_ms, group), SLICE_LITERAL(""));
    operator_chain_store(node, 'X', group, slice_make(expiry, sizeof(expiry)));
}

bool operator_chain_expire(struct operator_node *node, const char *spaces)
{
    struct operator_cursor cursor = {.node = node, .prefix = SLICE_LITERAL("x")};
    bool is_done = true;
    while (is_done && operator_chain_expires(node) && operator_chain_next(&cursor) &&
           operator_chain_number_at(node, cursor.key, 1) < node->watermark_ms) {
        struct slice group = operator_chain_skip(node, cursor.key, 1 + OPERATOR_CHAIN_NUMBER_SIZE);
        is_done = !operator_chain_must_yield(node);
        for (const char *space = spaces; is_done && *space; space++)
            is_done = operator_chain_purge(node, *space, group);
        if (!is_done)
            break;
        operator_chain_store(node, 'X', group, SLICE_NULL);
        operator_chain_set(node, cursor.key, SLICE_NULL);
    }
    operator_chain_stop(&cursor);
    return is_done && !node->task->err;
}
