// Test fixture: topics for the binder.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/plan/plan.h"

/* Every topic has the same columns. The topic "fixed" is not open, and "changing" is changing. */
static inline enum err plan_fixture_describe(void *arg, const struct syntax_from *from,
                                             struct slice time_column,
                                             const struct plan_topic **out, struct diag *diag)
{
    static const struct {
        const char *name;
        struct syntax_data_type type;
    } columns[] = {
        {"_timestamp", {SYNTAX_TIMESTAMP, 3, 0, true}},
        {"id", {SYNTAX_INTEGER, 0, 0, false}},
        {"ts", {SYNTAX_ANY, 0, 0, false}},
        {"us", {SYNTAX_TIMESTAMP, 6, 0, false}},
        {"price", {SYNTAX_DECIMAL, 10, 2, false}},
        {"day", {SYNTAX_DATE, 0, 0, false}},
        {"name", {SYNTAX_TEXT, 0, 0, false}},
        {"_raw_key", {SYNTAX_BLOB, 0, 0, false}},
    };
    struct plan_topic *topic = arena_alloc_array(arg, 1, sizeof(*topic));
    struct syntax_result *list = arena_alloc_array(arg, COUNT_OF(columns), sizeof(*list));
    diag_set(diag, "There is no such topic.");
    if (!topic || !list)
        return ERR_NO_MEMORY;
    if (slice_equal_text(from->name, "missing"))
        return ERR_NOT_FOUND;
    for (size_t i = 0; i < COUNT_OF(columns); i++)
        list[i] = (struct syntax_result){
            .name = slice_text(columns[i].name),
            .type = columns[i].type,
            .time.is_set = slice_equal_text(time_column.data ? time_column : SLICE_LITERAL("ts"),
                                            columns[i].name),
            .is_hidden = i + 1 == COUNT_OF(columns)};
    *topic = (struct plan_topic){
        .name = from->name,
        .columns = {list, COUNT_OF(columns), !slice_equal_text(from->name, "fixed")},
        .is_changing = slice_equal_text(from->name, "changing")};
    *out = topic;
    return ERR_OK;
}

static inline struct plan_request plan_fixture_request(struct slice text, struct arena *arena,
                                                       struct syntax_error *error)
{
    return (struct plan_request){.text = text,
                                 .arena = arena,
                                 .error = error,
                                 .describe = plan_fixture_describe,
                                 .arg = arena};
}
