// Allocates and reference-counts stream configuration strings.
// SPDX-License-Identifier: Apache-2.0
#include "broker/stream_config.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "broker/state.h"
#include "lib/json/json.h"

static void origin_add(const struct json_node *origin, struct text *out)
{
    struct slice name = json_get_string(origin, "name");
    if (name.size == 0)
        return;
    text_add(out, name);
    text_add(out, slice_make("", 1));
}

/* JetStream does not run a stream whose configuration is not JSON. */
static void origins_add(struct slice text, struct text *out)
{
    struct json_node *root = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    out->failed |= json_parse(text, JSON_TREE_UNIQUE, &arena, &root) == ERR_NO_MEMORY;
    origin_add(json_get(root, "mirror"), out);
    for (const struct json_node *each = json_get_first(root, "sources"); each; each = each->next)
        origin_add(each, out);
    arena_deinit(&arena);
}

struct broker_stream_config *broker_stream_config_new(struct slice text)
{
    struct text origins = {0};
    origins_add(text, &origins);
    struct broker_stream_config *stream_config =
        origins.failed ? NULL : malloc(sizeof(*stream_config) + text.size + 1 + origins.size);
    if (stream_config) {
        uint8_t *copy = (uint8_t *)stream_config->text + text.size + 1;
        stream_config->origins = slice_make(copy, origins.size);
        (void)slice_put(copy, text_slice(&origins));
    }
    text_deinit(&origins);
    if (!stream_config)
        return NULL;
    atomic_init(&stream_config->refs, 1);
    stream_config->phase = BROKER_STREAM_CONFIG_SERVING;
    stream_config->size = text.size;
    memcpy(stream_config->text, text.data, text.size);
    stream_config->text[text.size] = 0;
    return stream_config;
}

struct broker_stream_config *broker_stream_config_ref(struct broker_stream_config *stream_config)
{
    if (stream_config)
        atomic_fetch_add_explicit(&stream_config->refs, 1, memory_order_relaxed);
    return stream_config;
}

void broker_stream_config_unref(struct broker_stream_config *stream_config)
{
    if (stream_config &&
        atomic_fetch_sub_explicit(&stream_config->refs, 1, memory_order_acq_rel) == 1)
        free(stream_config);
}

void broker_stream_config_guard_set(struct core *core, struct broker_stream_config_guard *guard)
{
    broker_core(core)->stream_guard = guard;
}
