// Fuzzes the JSON form of a node: an accepted node must survive printing and parsing.
// SPDX-License-Identifier: Apache-2.0
#include "lib/bus/peers.h"
#include "server/setup/node.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct server_node node;
    struct text first, second;
    if (server_node_parse(slice_or_empty(slice_make(data, size)), 8, &node) != ERR_OK)
        return 0;
    text_init(&first);
    text_init(&second);
    server_node_print(&node, &node, 1, &first);
    CHECK(first.size <= BUS_INFO_SIZE_MAX);
    CHECK(server_node_parse(text_slice(&first), 8, &node) == ERR_OK);
    server_node_print(&node, &node, 1, &second);
    CHECK(slice_equal(text_slice(&first), text_slice(&second)));
    text_deinit(&first);
    text_deinit(&second);
    return 0;
}
