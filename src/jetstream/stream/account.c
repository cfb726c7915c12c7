// Looks up accounts, names the topics of their streams, and counts their storage.
// SPDX-License-Identifier: Apache-2.0
//
// broker/account.h defines the names of hidden topics.
#include "jetstream/stream/account.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account.h"
#include "jetstream/stream/stream.h"

static int compare_streams(const struct tree_node *a, const struct tree_node *b)
{
    return slice_compare(CONTAINER_OF(a, struct jetstream_stream, node)->name,
                         CONTAINER_OF(b, struct jetstream_stream, node)->name);
}

struct jetstream_account *jetstream_account_after(const struct jetstream *js,
                                                  const struct jetstream_account *account)
{
    const struct list *node = account ? account->node.next : js->accounts.next;
    return node == &js->accounts
               ? NULL
               : LIST_ENTRY((struct list *)(uintptr_t)node, struct jetstream_account, node);
}

struct jetstream_account *jetstream_account_find(const struct jetstream *js, struct slice name)
{
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    while (account && !slice_equal(account->name, name))
        account = jetstream_account_after(js, account);
    return account;
}

struct jetstream_account *jetstream_account_new(struct jetstream *js, struct slice name)
{
    struct slice domain = js->options.domain.size > 0 ? js->options.domain : SLICE_LITERAL("_");
    char hash[JETSTREAM_NAME_HASH_SIZE];
    size_t scope_size = js->options.has_scoped_acks ? domain.size + sizeof(hash) + 2 : 0;
    if (scope_size > 0 && !jetstream_source_config_name_hash(name, hash))
        return NULL;
    struct jetstream_account *account = calloc(1, sizeof(*account) + name.size + scope_size + 1);
    if (!account)
        return NULL;
    char *scope = (char *)slice_put(account->text, name);
    if (scope_size > 0)
        (void)snprintf(scope, scope_size + 1, "%.*s.%.*s.", (int)domain.size,
                       (const char *)domain.data, (int)sizeof(hash), hash);
    account->ack_scope = slice_make(scope, scope_size);
    account->js = js;
    account->counted = account;
    account->name = slice_make(account->text, name.size);
    account->number = UINT32_MAX;
    tree_init(&account->streams, compare_streams);
    subject_set_init(&account->claims);
    list_push_back(&js->accounts, &account->node);
    return account;
}

const struct jetstream_stream_config *
jetstream_account_config(const struct jetstream_account *account, struct slice name)
{
    const struct jetstream_stream *stream = jetstream_stream_find(account, name);
    if (stream)
        return stream->config;
    return account->js->role == JETSTREAM_ROLE_FRONT
               ? account->js->upcalls->cluster_config(account, name)
               : NULL;
}

void jetstream_account_changed(struct jetstream *js)
{
    js->users_generation++;
    core_task_post(js->core, &js->account_task);
}

/* --- topic names ------------------------------------------------------------------------------ */

static void escape(struct slice name, struct text *out)
{
    uint8_t bytes[3];
    for (size_t i = 0; i < name.size; i++)
        text_add(out,
                 slice_make(bytes, broker_account_escape(slice_make(name.data + i, 1), bytes)));
}

bool jetstream_account_topic(const struct jetstream_account *account, struct slice stream,
                             struct text *out)
{
    size_t start = out->size;
    if (account == account->js->global &&
        broker_topic_name_validate(stream) == BROKER_TOPIC_NAME_OK) {
        text_add(out, stream);
        return true;
    }
    text_add_text(out, BROKER_TOPIC_NAME_HIDDEN);
    escape(account->name, out);
    text_add_text(out, ".");
    escape(stream, out);
    return out->size - start <= BROKER_TOPIC_NAME_SIZE_MAX;
}

struct jetstream_account *jetstream_account_of_topic(struct jetstream *js, struct slice topic,
                                                     struct text *out_stream)
{
    if (!broker_topic_name_is_hidden(topic)) {
        text_add(out_stream, topic);
        return js->global;
    }
    size_t size = sizeof(BROKER_TOPIC_NAME_HIDDEN) - 1;
    struct slice rest = slice_make(topic.data + size, topic.size - size);
    const uint8_t *dot = memchr(rest.data, '.', rest.size);
    size = dot ? (size_t)(dot - rest.data) : rest.size;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (dot)
        text_add(out_stream, broker_account_topic_plain(topic, memory));
    struct slice name =
        slice_make(memory, broker_account_unescape(slice_make(rest.data, size), memory));
    struct jetstream_account *account = jetstream_account_find(js, name);
    return account ? account : jetstream_account_new(js, name);
}

/* --- storage usage ---------------------------------------------------------------------------- */

static size_t tier_of(const struct jetstream_account *account, int64_t replicas)
{
    return account->has_tiers && replicas > 1 && replicas <= BUS_TIER_COUNT ? (size_t)replicas - 1
                                                                            : 0;
}

const struct bus_account *jetstream_account_limits(const struct jetstream_account *account,
                                                   int64_t replicas)
{
    return account->has_tiers ? &account->tiers[tier_of(account, replicas)] : &account->limits;
}

size_t jetstream_account_slot(const struct jetstream_account *account,
                              const struct jetstream_stream_config *config)
{
    return 2 * tier_of(account, config->replicas) + config->storage;
}

uint64_t jetstream_account_factor(const struct jetstream_account *account,
                                  const struct jetstream_stream_config *config)
{
    return account->has_tiers ? 1 : (uint64_t)config->replicas;
}

/* The size replaces the released part of the claim in one step, so that no core sees both. */
static void count(struct jetstream_stream *stream, uint64_t released)
{
    struct jetstream_index_state state = {.bytes = 0};
    enum jetstream_storage storage = stream->config->storage;
    if (stream->index && stream->stage != JETSTREAM_STAGE_CLOSED)
        jetstream_index_state(stream->index, &state);
    uint64_t more = state.bytes - stream->size; /* wraps around if the stream shrank */
    if (more != released) {
        stream->account->counted->sizes[storage] += more - released;
        stream->js->counted->sizes[storage] += more - released;
    }
    stream->claimed -= released;
    stream->size = state.bytes;
    /* A stream that opens or closes here has only changed its leader. */
    stream->is_counted &= stream->stage == JETSTREAM_STAGE_OPEN;
    if (!stream->is_counted)
        return;
    stream->js->home.used[storage] += (int64_t)more;
    stream->account->used[jetstream_account_slot(stream->account, stream->config)] +=
        (int64_t)(more * jetstream_account_factor(stream->account, stream->config));
}

void jetstream_account_count(struct jetstream_stream *stream)
{
    count(stream, 0);
}

void jetstream_account_settle(struct jetstream_stream *stream)
{
    count(stream, stream->claimed);
}

static int64_t account_max_of(const struct jetstream_stream *stream)
{
    const struct bus_account *limits =
        jetstream_account_limits(stream->account, stream->config->replicas);
    return stream->config->storage == JETSTREAM_STORAGE_MEMORY ? limits->memory_size_max
                                                               : limits->storage_size_max;
}

static int64_t node_max_of(const struct jetstream_stream *stream)
{
    const struct jetstream_options *options = &stream->js->options;
    return stream->config->storage == JETSTREAM_STORAGE_MEMORY ? options->memory_size_max
                                                               : options->storage_size_max;
}

static bool is_within(uint64_t used, uint64_t more, int64_t max)
{
    return max < 0 || used + more <= (uint64_t)max;
}

enum jetstream_error jetstream_account_check_room(const struct jetstream_stream *stream,
                                                  uint64_t size)
{
    const struct jetstream_account *account = stream->account;
    const struct jetstream *js = stream->js;
    enum jetstream_storage storage = stream->config->storage;
    int64_t account_max = account_max_of(stream), node_max = node_max_of(stream);
    if (account_max < 0 && node_max < 0)
        return JETSTREAM_ERROR_NONE; /* without reading the sums, which other cores change */
    uint64_t of_account = account->counted->sizes[storage] - stream->claimed, factor = 1;
    uint64_t of_node = js->counted->sizes[storage] - stream->claimed;
    if (js->role == JETSTREAM_ROLE_HOME) {
        int64_t used = account->used[jetstream_account_slot(account, stream->config)];
        of_account = (uint64_t)MAX(used, INT64_C(0));
        of_node = MAX(of_node, (uint64_t)MAX(js->home.used[storage], INT64_C(0)));
        factor = jetstream_account_factor(account, stream->config);
    }
    if (!is_within(of_account, size * factor, account_max))
        return JETSTREAM_ERROR_ACCOUNT_RESOURCES_EXCEEDED;
    return is_within(of_node, size, node_max) ? JETSTREAM_ERROR_NONE
                                              : JETSTREAM_ERROR_INSUFFICIENT_RESOURCES;
}

/* Raises the stream's claim in the sum by more, if the rest of the sum leaves room for size. */
static bool sum_claim(const struct jetstream_stream *stream, _Atomic uint64_t *sum, int64_t max,
                      uint64_t size, uint64_t more)
{
    uint64_t used = *sum;
    while (is_within(used - stream->claimed, size, max))
        if (atomic_compare_exchange_weak(sum, &used, used + more))
            return true;
    return false;
}

enum jetstream_error jetstream_account_claim(struct jetstream_stream *stream, uint64_t size,
                                             uint64_t total)
{
    int64_t account_max = account_max_of(stream), node_max = node_max_of(stream);
    if (account_max < 0 && node_max < 0)
        return JETSTREAM_ERROR_NONE;
    if (!stream->js->spread || total <= stream->claimed)
        return jetstream_account_check_room(stream, size);
    _Atomic uint64_t *of_account = &stream->account->counted->sizes[stream->config->storage];
    _Atomic uint64_t *of_node = &stream->js->counted->sizes[stream->config->storage];
    uint64_t more = total - stream->claimed;
    if (!sum_claim(stream, of_account, account_max, size, more))
        return JETSTREAM_ERROR_ACCOUNT_RESOURCES_EXCEEDED;
    if (!sum_claim(stream, of_node, node_max, size, more)) {
        *of_account -= more;
        return JETSTREAM_ERROR_INSUFFICIENT_RESOURCES;
    }
    stream->claimed = total;
    return JETSTREAM_ERROR_NONE;
}

bool jetstream_account_has_room(const struct jetstream_stream *stream, uint64_t size)
{
    return jetstream_account_check_room(stream, size) == JETSTREAM_ERROR_NONE;
}
