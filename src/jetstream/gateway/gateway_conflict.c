// Remembers which of this region's streams have shared their name with a stream of another region.
// SPDX-License-Identifier: Apache-2.0
//
// Once the other stream is deleted, its clients reach this one under the same name, so a repeated
// deletion would arrive here. While the copy of a shard has the other stream, it shows the
// conflict. The write that replaces the copy also stores the conflict, under a key of that shard.
// The value has the line "<created> <account> <name>" for each stream, between line feeds.
#include <inttypes.h>

#include "jetstream/gateway/state.h"

struct search {
    const struct jetstream_gateway *gateway;
    struct slice region;
    struct slice account; /* with name: the only stream that is looked for */
    struct slice name;
    bool is_found;
    const struct slice *shards; /* or the shards that are being replaced */
    struct text *values;
};

static struct slice stored_value(const struct search *search, unsigned index, bool *out_failed)
{
    struct arena arena;
    arena_init(&arena, 0);
    struct slice key =
        jetstream_gateway_key(JETSTREAM_GATEWAY_CONFLICTS, search->region, index, &arena);
    const struct broker_registry_entry *entry =
        key.data ? broker_registry_get(search->gateway->registry, key) : NULL;
    arena_deinit(&arena);
    *out_failed |= !key.data;
    return entry ? entry->value : SLICE_NULL;
}

static const struct jetstream_shard *shard_of(const struct search *search, unsigned index)
{
    const struct jetstream_distant_copy *copy =
        jetstream_distant_copy(search->gateway->js->distant, search->region);
    return copy ? copy->shards[index] : NULL;
}

/* Appends the stream's line if it has or had a conflict with the region. */
static void line_add(const struct search *search, const struct jetstream_shard_stream *own,
                     unsigned index, struct text *out)
{
    struct slice name = own->config->name, stored = stored_value(search, index, &out->failed);
    const struct jetstream_shard_stream *other =
        jetstream_shard_find(shard_of(search, index), own->account, name);
    struct text line = {0};
    text_add_format(&line, "\n%" PRId64 " %.*s %.*s\n", own->created_ns, (int)own->account.size,
                    (const char *)own->account.data, (int)name.size, (const char *)name.data);
    out->failed |= line.failed;
    if (!line.failed && ((other && other->is_ready) ||
                         (stored.data && memmem(stored.data, stored.size, line.data, line.size))))
        text_add(out, text_slice(&line));
    text_deinit(&line);
}

/* --- storing ---------------------------------------------------------------------------------- */

static void collect(void *arg, struct jetstream_shard_stream own)
{
    const struct search *search = arg;
    unsigned index = jetstream_shard_index(own.account, own.config->name);
    if (search->shards[index].data)
        line_add(search, &own, index, &search->values[index]);
}

static bool has_conflict(const struct search *search, unsigned index, bool *out_failed)
{
    const struct jetstream_shard *shard = shard_of(search, index);
    for (size_t i = 0; shard && i < shard->count; i++)
        if (jetstream_gateway_conflict(search->gateway, &shard->streams[i]) ==
            JETSTREAM_GATEWAY_EXISTS)
            return true;
    return stored_value(search, index, out_failed).data != NULL;
}

bool jetstream_gateway_conflict_keep(const struct jetstream_gateway *gateway,
                                     const struct jetstream_gateway_write *write,
                                     struct arena *arena, struct broker_registry_change *changes,
                                     size_t *count)
{
    struct text values[JETSTREAM_SHARD_COUNT] = {0};
    struct slice shards[JETSTREAM_SHARD_COUNT] = {0};
    struct search search = {
        .gateway = gateway, .region = write->region, .shards = shards, .values = values};
    bool has_failed = false, has_any = false;
    for (unsigned i = 0; write->shards && i < JETSTREAM_SHARD_COUNT; i++) {
        if (write->shards[i].data && has_conflict(&search, i, &has_failed))
            shards[i] = write->shards[i];
        has_any |= shards[i].data != NULL;
    }
    if (has_any)
        gateway->mode->each(gateway->js, collect, &search);
    for (unsigned i = 0; i < JETSTREAM_SHARD_COUNT; i++) {
        if (!shards[i].data)
            continue;
        struct broker_registry_change *change = &changes[(*count)++];
        change->key = jetstream_gateway_key(JETSTREAM_GATEWAY_CONFLICTS, write->region, i, arena);
        change->value = values[i].size > 0 ? arena_copy(arena, text_slice(&values[i])) : SLICE_NULL;
        has_failed |=
            values[i].failed || !change->key.data || (values[i].size > 0 && !change->value.data);
        text_deinit(&values[i]);
    }
    return !has_failed;
}

/* --- looking up ------------------------------------------------------------------------------- */

static void look(void *arg, struct jetstream_shard_stream own)
{
    struct search *search = arg;
    struct text line = {0};
    if (!slice_equal(own.config->name, search->name) || !slice_equal(own.account, search->account))
        return;
    line_add(search, &own, jetstream_shard_index(own.account, search->name), &line);
    search->is_found = line.size > 0 || line.failed;
    text_deinit(&line);
}

struct slice jetstream_gateway_conflict_rival(const struct jetstream_account *account,
                                              struct slice name)
{
    struct jetstream_gateway *gateway = account->js->gateway;
    struct search search = {.gateway = gateway, .account = account->name, .name = name};
    unsigned index = jetstream_shard_index(account->name, name);
    list_for_each (node, &gateway->regions) {
        search.region = LIST_ENTRY(node, struct jetstream_region, node)->view.name;
        if (has_conflict(&search, index, &search.is_found))
            gateway->mode->each(gateway->js, look, &search);
        if (search.is_found)
            return search.region;
    }
    return SLICE_NULL;
}
