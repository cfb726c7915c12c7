// Fetches the declaration of a topic from core 0.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/declaration.h"

#include <stdlib.h>

#define WAIT_NS_MAX UINT64_C(5000000000)
#define RETRY_NS    UINT64_C(20000000)

struct fetch {
    struct query_core_call core_call;
    struct core_timer timer;
    uint64_t deadline_ns;
    const _Atomic bool *is_cancelled;
    const struct query_options *options;
    const struct broker_topic *topic;
    struct text source;
    struct query_fields fields;
    bool is_view;
    bool is_changing;
    enum err err;
};

static void declaration_copy(struct core *core, struct core_timer *timer)
{
    struct fetch *fetch = CONTAINER_OF(timer, struct fetch, timer);
    struct query_declaration declaration = {0};
    fetch->options->describe(fetch->options->describe_arg, fetch->topic, &declaration);
    if (declaration.is_pending && core_now_ns(core) < fetch->deadline_ns &&
        !atomic_load(fetch->is_cancelled)) {
        core_timer_set(core, timer, core_now_ns(core) + RETRY_NS);
        return;
    }
    fetch->is_view = declaration.fields != NULL;
    fetch->is_changing = declaration.is_changing;
    text_add(&fetch->source, declaration.source);
    if (declaration.is_required)
        fetch->err = declaration.is_pending ? ERR_LOADING : ERR_CORRUPT;
    else if (declaration.fields)
        fetch->err = query_fields_merge(&fetch->fields, declaration.fields);
    query_core_call_reply(&fetch->core_call);
}

static void declaration_wait(struct core *core, struct query_core_call *core_call)
{
    struct fetch *fetch = CONTAINER_OF(core_call, struct fetch, core_call);
    fetch->deadline_ns = core_now_ns(core) + WAIT_NS_MAX;
    core_timer_init(&fetch->timer, declaration_copy);
    declaration_copy(core, &fetch->timer);
}

static enum err declare(struct query_topic *topic, struct slice text)
{
    struct arena arena;
    struct syntax_statement source;
    struct syntax_error error;
    arena_init(&arena, 0);
    enum err err = syntax_parse(&arena, text, &source, &error);
    source.options.has_strict_types = topic->engine->dialect == SYNTAX_POSTGRES;
    if (!err)
        err = query_fields_declare(&topic->fields, &source, PLAN_MEANING_NEWEST);
    arena_deinit(&arena);
    return err;
}

enum err query_declaration_apply(struct query_topic *topic, struct query_fields *written)
{
    if (!topic->engine->options->describe)
        return ERR_OK;
    struct fetch *fetch = calloc(1, sizeof(*fetch));
    if (!fetch)
        return ERR_NO_MEMORY;
    fetch->core_call.run = declaration_wait;
    fetch->is_cancelled = topic->source.is_cancelled;
    fetch->options = topic->engine->options;
    fetch->topic = topic->source.topic;
    query_core_call_send(topic->engine->replies, &fetch->core_call);
    if (!query_core_call_wait(&fetch->core_call))
        return ERR_CLOSED; /* fetch must not be freed */
    enum err err = fetch->source.failed ? ERR_NO_MEMORY : fetch->err;
    if (!err)
        err = query_fields_merge(written, &fetch->fields);
    if (!err)
        err = declare(topic, text_slice(&fetch->source));
    topic->is_view = fetch->is_view;
    topic->is_changing = fetch->is_changing || topic->fields.envelope != SYNTAX_ENVELOPE_NONE;
    text_deinit(&fetch->source);
    query_fields_deinit(&fetch->fields);
    free(fetch);
    return err;
}
