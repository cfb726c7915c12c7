// Fuzz target: splits a text into statements, parses each, and translates its query.
// SPDX-License-Identifier: Apache-2.0
#include "sql/postgres/catalog.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void translate(struct slice query, const struct postgres_settings *settings)
{
    const struct query_postgres_parameter array = {1009, SLICE_LITERAL("{\"it's\",NULL}")};
    const struct query_postgres request = {.mode = (enum query_postgres_mode)(query.size % 2),
                                           .parameters = &array,
                                           .parameter_count = 1};
    const struct postgres_catalog_session session = {.user = SLICE_LITERAL("o'user"),
                                                     .database = SLICE_LITERAL("leat"),
                                                     .settings = settings,
                                                     .request = &request};
    struct postgres_catalog_result result;
    struct postgres_error error;
    if (!postgres_catalog_translate(&session, query, &result, &error))
        CHECK(error.code);
    else if (result.same_size == SIZE_MAX)
        CHECK(result.sql.size <= query.size);
    else
        CHECK(result.same_size <= query.size);
    text_deinit(&result.sql);
    text_deinit(&result.hints);
}

static void run(struct slice statement, struct arena *arena)
{
    struct postgres_settings settings;
    struct postgres_command command;
    struct postgres_error error;
    size_t index;
    postgres_settings_init(&settings, SYNTAX_SQLITE);
    if (!postgres_command_parse(statement, arena, &command, &error)) {
        CHECK(error.code && error.offset <= statement.size);
        return;
    }
    CHECK(command.tag);
    if (command.query.data)
        translate(command.query, &settings);
    if (command.verb == POSTGRES_SET && command.value.data &&
        postgres_settings_find(command.name, &index, &error) && index != POSTGRES_TIME_ZONE &&
        postgres_settings_set(&settings, index, command.value, NULL, &error))
        CHECK(postgres_settings_timeout_ms(&settings) >= 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size);
    struct arena arena;
    arena_init(&arena, 0);
    for (struct slice each = postgres_command_next(&rest); each.data;
         each = postgres_command_next(&rest))
        run(each, &arena);
    arena_deinit(&arena);
    return 0;
}
