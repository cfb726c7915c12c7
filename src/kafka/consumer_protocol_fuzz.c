// Fuzz target: translating the names in ConsumerProtocol bytes and back restores any input.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/consumer_protocol.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first byte selects subscription or assignment. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    struct broker_account account;
    if (size == 0)
        return 0;
    arena_init(&arena, (size_t)64 << 20);
    if (broker_account_init(&account, SLICE_LITERAL("SH.OP"), &arena)) {
        bool is_assignment = data[0] & 1;
        struct slice given = slice_make(data + 1, size - 1);
        struct slice stored =
            kafka_consumer_protocol_to_stored(&account, is_assignment, given, &arena);
        struct slice back =
            stored.data ? kafka_consumer_protocol_to_plain(&account, is_assignment, stored, &arena)
                        : SLICE_NULL;
        /* it may contain names that look like stored ones */
        bool is_foreign = stored.data == given.data;
        CHECK(!back.data || is_foreign || slice_equal(back, given));
    }
    arena_deinit(&arena);
    return 0;
}
