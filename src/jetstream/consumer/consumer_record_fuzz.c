// Fuzzes a consumer's durable state: restored state is encoded again and compared.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/consumer/consumer.h"
#include "jetstream/index/index.h"

#define MESSAGES 300

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct jetstream_index *make_index(void)
{
    struct jetstream_index *index =
        jetstream_index_new(&(struct jetstream_index_options){.first_seq = 1});
    CHECK(index);
    for (uint64_t seq = 1; seq <= MESSAGES; seq++) {
        struct jetstream_message message = {.seq = seq,
                                            .time_ms = 1,
                                            .size = 40,
                                            .subject =
                                                seq % 3 ? SLICE_LITERAL("a") : SLICE_LITERAL("b")};
        CHECK(jetstream_index_add(index, &message) == ERR_OK);
    }
    jetstream_index_trim(index, 5);
    return index;
}

static struct jetstream_consumer *make_consumer(struct jetstream_index *index,
                                                struct budget *budget)
{
    static const struct jetstream_stream_config stream = {.name = {(const uint8_t *)"S", 1}};
    struct jetstream_consumer_config *config = calloc(1, sizeof(*config));
    CHECK(config);
    arena_init(&config->arena, 0);
    config->name = SLICE_LITERAL("C");
    config->ack = JETSTREAM_ACK_EXPLICIT;
    config->ack_wait_ns = 1000000000;
    config->max_deliver = 3;
    config->max_waiting = 1;
    struct jetstream_consumer_options options = {
        .take_config = config, .stream = &stream, .index = index, .budget = budget, .now_ns = 1};
    struct jetstream_consumer *consumer = jetstream_consumer_new(&options);
    CHECK(consumer);
    return consumer;
}

/* Delivers and acknowledges the remaining messages. */
static void use(struct jetstream_consumer *consumer)
{
    struct jetstream_step step;
    jetstream_consumer_pull(consumer, (struct bus_reply){.subject = SLICE_LITERAL("r")},
                            SLICE_LITERAL("400"), 2);
    for (int i = 0; i < 2000 && jetstream_consumer_next(consumer, UINT64_MAX, 2, &step); i++) {
        struct jetstream_delivery delivery = step.delivery;
        if (step.kind == JETSTREAM_STEP_MESSAGE)
            jetstream_consumer_ack(consumer, &delivery, SLICE_NULL, (struct bus_reply){0}, 2);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct budget budget;
    struct text first, second;
    budget_init(&budget, (size_t)1 << 20);
    struct jetstream_index *index = make_index();
    struct jetstream_consumer *consumer = make_consumer(index, &budget);
    const uint8_t *bar = size > 0 ? memchr(data, '|', size) : NULL; /* changes follow it */
    struct slice state = slice_make(data, bar ? (size_t)(bar - data) : size);
    struct slice changes = bar ? slice_make(bar + 1, size - state.size - 1) : SLICE_NULL;
    enum err err = jetstream_consumer_restore_changed(consumer, state, changes, 1);
    CHECK(err == ERR_OK || err == ERR_CORRUPT || err == ERR_NO_MEMORY);
    if (!err) {
        text_init(&first);
        text_init(&second);
        jetstream_consumer_encode(consumer, &first);
        use(consumer);
        jetstream_consumer_free(consumer);
        consumer = make_consumer(index, &budget);
        CHECK(jetstream_consumer_restore(consumer, text_slice(&first), 1) == ERR_OK);
        jetstream_consumer_encode(consumer, &second);
        CHECK(slice_equal(text_slice(&first), text_slice(&second)));
        text_deinit(&first);
        text_deinit(&second);
    }
    jetstream_consumer_free(consumer);
    jetstream_index_free(index);
    CHECK(budget_used(&budget) == 0);
    return 0;
}
