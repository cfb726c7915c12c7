// Fuzz target: reads a client's packets and messages, and decodes their values as every type.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/postgres.h"
#include "lib/wire/postgres_value.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A number has the same digits after a round trip through the binary form. */
static void check_numeric(struct slice value)
{
    struct text text = {0}, binary = {0}, again = {0};
    bool is_number = wire_postgres_value_add_numeric(&text, value, false);
    CHECK(wire_postgres_value_add_numeric(&binary, value, true) == is_number);
    if (is_number) {
        CHECK(wire_postgres_value_decode(&again, WIRE_POSTGRES_NUMERIC, text_slice(&binary), true));
        CHECK(slice_equal(text_slice(&text), text_slice(&again)));
    }
    text_deinit(&text);
    text_deinit(&binary);
    text_deinit(&again);
}

static void check_value(struct slice value, bool is_binary)
{
    const struct wire_postgres_type_info *info;
    struct text text = {0};
    for (size_t i = 0; (info = wire_postgres_value_type_at(i)) != NULL; i++) {
        text_clear(&text);
        if (wire_postgres_value_decode(&text, info->type, value, is_binary))
            CHECK(info->type == WIRE_POSTGRES_BYTEA || text_is_utf8(text_slice(&text)));
        text_clear(&text);
        if (wire_postgres_value_decode(&text, info->array_type, value, is_binary))
            CHECK(text_is_utf8(text_slice(&text)));
    }
    text_deinit(&text);
    check_numeric(value);
}

static void check_message(const struct wire_postgres_frame *frame)
{
    struct wire_postgres_message message;
    struct slice first, second;
    if (wire_postgres_read_sasl(frame->body, &first, &second))
        CHECK(first.size + second.size + 5 == frame->body.size);
    if (wire_postgres_read_password(frame->body, &first))
        CHECK(first.size + 1 == frame->body.size);
    if (wire_postgres_read(frame, &message) != ERR_OK)
        return;
    CHECK(!message.sql.data || message.sql.data[message.sql.size] == 0);
    for (size_t i = 0; i < message.value_count; i++) {
        struct slice value = wire_postgres_next_value(&message.values);
        if (value.data)
            check_value(value, wire_postgres_is_binary(message.formats, i));
    }
    CHECK(message.values.size == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size), name, value;
    struct wire_postgres_frame frame;
    struct wire_postgres_startup startup;
    if (wire_postgres_frame_startup(rest, &frame) == ERR_OK &&
        wire_postgres_read_startup(frame.body, &startup) == ERR_OK &&
        startup.request == WIRE_POSTGRES_LOGIN)
        while (wire_postgres_next_parameter(&startup.parameters, &name, &value))
            CHECK(value.data + value.size < data + frame.size);
    while (wire_postgres_frame(rest, 1 << 16, &frame) == ERR_OK) {
        check_message(&frame);
        rest = slice_make(rest.data + frame.size, rest.size - frame.size);
    }
    return 0;
}
