// Stores where a chain is in its epoch, so that a step can end at any point.
// SPDX-License-Identifier: Apache-2.0
//
// These keys are in the state of the output. The value of 'e' is a list of values (query/values.c):
// the members of struct operator_epoch, and for each stage its watermark, its sequence, the size of
// its queue, how much it has taken of each input, and its member checked. 'r' and the number of a
// stage has its member resume. 'q', the number of a stage and a position has a piece of its queue
// (chain_row.c).
#include "sql/operator/chain_core.h"

#define PIECE_SIZE ((size_t)256 << 10)

static struct slice key_of(const struct operator_node *node, const char *space, size_t position)
{
    struct operator_chain *chain = node->task->chain;
    text_clear(&chain->key);
    text_add_text(&chain->key, space);
    operator_chain_put_number(&chain->key, node - chain->nodes);
    operator_chain_put_number(&chain->key, (int64_t)position);
    return operator_file_bytes(node->task, &chain->key);
}

void operator_chain_clear_queue(struct operator_node *node)
{
    struct operator_chain *chain = node->task->chain;
    size_t index = (size_t)(node - chain->nodes);
    if (node->queue.size == 0)
        return;
    for (size_t at = 0; at < node->queue_stored_size; at += PIECE_SIZE)
        operator_chain_set(operator_chain_output(node->task), key_of(node, "q", at), SLICE_NULL);
    for (struct operator_node *later = node + 1; later < chain->nodes + chain->node_count; later++)
        for (size_t side = 0; side < operator_chain_input_count(later->stage); side++)
            if (later->stage->inputs[side] == index) {
                CHECK(later->taken_sizes[side] == node->queue.size);
                later->taken_sizes[side] = 0;
            }
    if (node->queue.capacity > (size_t)4 * OPERATOR_CHAIN_QUEUE_SIZE)
        text_deinit(&node->queue);
    text_clear(&node->queue);
    node->queue_stored_size = 0;
}

static bool is_queue_taken(const struct operator_chain *chain, size_t index)
{
    for (size_t i = index + 1; i < chain->node_count; i++)
        for (size_t side = 0; side < operator_chain_input_count(chain->nodes[i].stage); side++)
            if (chain->nodes[i].stage->inputs[side] == index &&
                chain->nodes[i].taken_sizes[side] < chain->nodes[index].queue.size)
                return false;
    return true;
}

/* A queue does not change while its rows are being taken, so it is written once. */
static void queue_save(struct operator_node *node)
{
    const struct text *queue = &node->queue;
    for (size_t at = node->queue_stored_size; at < queue->size; at += PIECE_SIZE)
        operator_chain_set(operator_chain_output(node->task), key_of(node, "q", at),
                           slice_make(queue->data + at, MIN(queue->size - at, PIECE_SIZE)));
    node->queue_stored_size = queue->size;
}

/* The key is read first, so that a value that has not changed is not written. */
static void update(struct operator_task *task, struct slice key, struct slice value)
{
    (void)operator_chain_get(operator_chain_output(task), key);
    operator_chain_set(operator_chain_output(task), key, value.size > 0 ? value : SLICE_NULL);
}

void operator_chain_save_epoch(struct operator_task *task)
{
    struct operator_chain *chain = task->chain;
    const struct operator_epoch *epoch = &chain->epoch;
    const int64_t head[] = {epoch->phase,    (int64_t)epoch->node_index, epoch->timestamp_ms,
                            epoch->is_first, epoch->has_tables,          epoch->is_unsettled,
                            epoch->rereads};
    text_clear(&chain->value);
    for (size_t i = 0; i < COUNT_OF(head); i++)
        query_values_put_integer(&chain->value, head[i]);
    for (size_t i = 0; i < chain->node_count && !task->err; i++) {
        struct operator_node *node = &chain->nodes[i];
        if (node->queue.size > 0 && is_queue_taken(chain, i))
            operator_chain_clear_queue(node);
        queue_save(node);
        update(task, key_of(node, "r", 0), operator_file_bytes(task, &node->resume));
        const int64_t numbers[] = {node->watermark_ms,
                                   node->sequence,
                                   (int64_t)node->queue.size,
                                   (int64_t)node->taken_sizes[0],
                                   (int64_t)node->taken_sizes[1],
                                   node->checked[0],
                                   node->checked[1]};
        for (size_t j = 0; j < COUNT_OF(numbers); j++)
            query_values_put_integer(&chain->value, numbers[j]);
    }
    update(task, SLICE_LITERAL("e"), operator_file_bytes(task, &chain->value));
}

/* Returns false if the bytes do not fit the stage. */
static bool node_load(struct operator_node *node, struct slice *bytes)
{
    struct operator_task *task = node->task;
    struct operator_node *output = operator_chain_output(task);
    node->watermark_ms = bytes->data ? query_values_take_integer(bytes) : OPERATOR_NO_TIME;
    node->sequence = query_values_take_integer(bytes);
    node->queue_stored_size = (size_t)query_values_take_integer(bytes);
    text_deinit(&node->queue);
    text_deinit(&node->resume);
    text_add(&node->resume, operator_chain_get(output, key_of(node, "r", 0)));
    for (size_t at = 0; at < node->queue_stored_size && at == node->queue.size; at += PIECE_SIZE)
        text_add(&node->queue, operator_chain_get(output, key_of(node, "q", at)));
    (void)operator_file_bytes(task, &node->resume);
    bool fits = operator_file_bytes(task, &node->queue).size == node->queue_stored_size;
    for (size_t side = 0; side < 2; side++) {
        node->taken_sizes[side] = (size_t)query_values_take_integer(bytes);
        fits &= side >= operator_chain_input_count(node->stage) ||
                node->taken_sizes[side] <= task->chain->nodes[node->stage->inputs[side]].queue.size;
    }
    for (size_t i = 0; i < COUNT_OF(node->checked); i++)
        node->checked[i] = query_values_take_integer(bytes);
    return fits;
}

void operator_chain_load_epoch(struct operator_task *task)
{
    struct operator_chain *chain = task->chain;
    struct operator_epoch *epoch = &chain->epoch;
    struct slice bytes = operator_chain_get(operator_chain_output(task), SLICE_LITERAL("e"));
    bool is_stored = bytes.data != NULL;
    uint64_t phase = (uint64_t)query_values_take_integer(&bytes);
    epoch->phase = (enum operator_phase)(phase % (OPERATOR_CLOSING + 1));
    epoch->node_index = (size_t)query_values_take_integer(&bytes);
    epoch->timestamp_ms = query_values_take_integer(&bytes);
    epoch->is_first = query_values_take_integer(&bytes) || !is_stored;
    epoch->has_tables = query_values_take_integer(&bytes);
    epoch->is_unsettled = query_values_take_integer(&bytes) || !is_stored;
    epoch->rereads = (uint32_t)query_values_take_integer(&bytes);
    bool fits = phase <= OPERATOR_CLOSING && epoch->node_index < chain->node_count;
    for (size_t i = 0; i < chain->node_count; i++)
        fits &= node_load(&chain->nodes[i], &bytes);
    if (!fits || (is_stored && (!bytes.data || bytes.size > 0)))
        operator_file_fail(task, ERR_CORRUPT, NULL);
    chain->is_loaded = !task->err;
}
