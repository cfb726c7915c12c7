// Stores the records of consumers in an internal topic.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/memo.h"

#include <stdlib.h>

#include "base/endian.h"
#include "jetstream/account.h"
#include "jetstream/damage.h"
#include "jetstream/drain.h"
#include "jetstream/limits.h"
#include "jetstream/release.h"
#include "jetstream/removals.h"
#include "jetstream/stream.h"

#define MEMO_VERSION   1
#define KEY_SIZE_MIN   (1 + 16)
#define VALUE_SIZE_MIN (1 + 4 + 8 + 4)
#define MEMO_SOON_NS   UINT64_C(100000000)
#define SEGMENT_BYTES  "67108864"

/* A pending write of one record. */
struct jetstream_memo {
    struct broker_call call;
    struct broker_append append;
    struct jetstream *js;
    struct jetstream_outlet *outlet; /* NULL if it was closed, or for a deletion */
    struct text key;
    struct text value;
    bool is_erased;
    uint64_t version;
    struct list waits; /* struct memo_wait */
};

/* A callback that waits for the state to be durable. */
struct memo_wait {
    struct list node;
    jetstream_memo_done_fn done;
    void *arg;
};

/* A double acknowledgement whose reply waits for the state to be durable. */
struct acked {
    struct jetstream *js;
    uint32_t account;
    size_t size;
    uint8_t reply[];
};

/* A loaded record, kept until its stream opens. */
struct kept {
    struct slice name;
    struct slice value;
    uint8_t bytes[];
};

/* The records of one stream. */
struct kept_stream {
    uint8_t topic[16];
    struct map records; /* struct kept, by name */
};

static void memo_start(struct jetstream_outlet *outlet);
static enum err keep(struct jetstream *js, struct slice key, struct slice value);

static void waits_end(struct list *waits, enum err err)
{
    struct list *node;
    while ((node = list_pop_front(waits))) {
        struct memo_wait *wait = LIST_ENTRY(node, struct memo_wait, node);
        wait->done(wait->arg, err);
        free(wait);
    }
}

/* --- writing ---------------------------------------------------------------------------------- */

bool jetstream_memo_stores(const struct jetstream_stream *stream,
                           const struct jetstream_consumer_config *config)
{
    return config->is_durable || (!config->mem_storage && !config->is_direct &&
                                  stream->config->storage == JETSTREAM_STORAGE_FILE);
}

static bool is_stored(const struct jetstream_outlet *outlet)
{
    return jetstream_memo_stores(outlet->stream, jetstream_consumer_config_of(outlet->consumer));
}

static bool has_news(const struct jetstream_outlet *outlet)
{
    return is_stored(outlet) &&
           jetstream_consumer_version(outlet->consumer) != outlet->version_stored;
}

static void memo_free(struct jetstream_memo *memo)
{
    text_deinit(&memo->key);
    text_deinit(&memo->value);
    free(memo);
}

static void memo_done(struct broker_call *call)
{
    struct jetstream_memo *memo = CONTAINER_OF(call, struct jetstream_memo, call);
    struct jetstream_outlet *outlet = memo->outlet;
    struct jetstream *js = memo->js;
    enum err err = call->err;
    if (err)
        log_warn(core_logger(js->core), "jetstream",
                 "cannot store the state of a consumer error=%s", err_name(err));
    if (outlet) {
        outlet->memo = NULL;
        if (!err)
            outlet->version_stored = memo->version;
    }
    waits_end(&memo->waits, err);
    js->exchange->ops->flush(js->exchange);
    memo_free(memo);
    bool is_last_chance = js->drained && !err;
    if (outlet && (!list_empty(&outlet->acked) || (is_last_chance && has_news(outlet))))
        memo_start(outlet);
    else if (outlet)
        jetstream_memo_soon(outlet);
    jetstream_drain_release(js);
}

static void memo_appended(struct broker_call *call)
{
    struct jetstream_memo *memo = CONTAINER_OF(call, struct jetstream_memo, append.call);
    buf_unref(memo->append.batch.buf);
    broker_call_finish(memo->js->core, &memo->call, call->err);
}

static void memo_serve(struct core *core, struct broker_call *call)
{
    struct jetstream_memo *memo = CONTAINER_OF(call, struct jetstream_memo, call);
    struct statelog_partition *partition;
    if (statelog_enter(&memo->js->log, call, text_slice(&memo->key), true, &partition) ==
        STATELOG_WAIT)
        return;
    struct build_record record = {
        .timestamp_ms = core_wall_ms(core),
        .key = text_slice(&memo->key),
        .value = memo->is_erased ? SLICE_NULL : text_slice(&memo->value),
    };
    memo->append = (struct broker_append){.call.done = memo_appended};
    statelog_append(&memo->js->log, partition->index, &record, &memo->append);
}

static void add_key(const struct jetstream_stream *stream, struct slice name, struct text *out)
{
    uint8_t version = MEMO_VERSION;
    text_add(out, slice_make(&version, 1));
    text_add(out, slice_make(stream->topic->id.bytes, sizeof(stream->topic->id.bytes)));
    text_add(out, name);
}

static void add_head(int64_t created_ns, size_t config_size, struct text *out)
{
    uint8_t head[VALUE_SIZE_MIN] = {MEMO_VERSION};
    be64_put(head + 5, (uint64_t)created_ns);
    be32_put(head + 13, (uint32_t)config_size);
    text_add(out, slice_make(head, sizeof(head)));
}

static void add_value(const struct jetstream_outlet *outlet, struct text *out)
{
    struct text json;
    text_init(&json);
    jetstream_consumer_config_write(jetstream_consumer_config_of(outlet->consumer),
                                    JETSTREAM_METADATA_OWN, &json);
    add_head(outlet->created_ns, json.size, out);
    text_add(out, text_slice(&json));
    out->failed |= json.failed;
    text_deinit(&json);
    jetstream_consumer_encode(outlet->consumer, out);
}

/* Returns NULL if out of memory. */
static struct jetstream_memo *memo_for(const struct jetstream_stream *stream, struct slice name)
{
    struct jetstream_memo *memo = calloc(1, sizeof(*memo));
    if (!memo)
        return NULL;
    memo->js = stream->js;
    list_init(&memo->waits);
    text_init(&memo->key);
    text_init(&memo->value);
    add_key(stream, name, &memo->key);
    return memo;
}

static struct jetstream_memo *memo_new(const struct jetstream_outlet *outlet)
{
    return memo_for(outlet->stream, outlet->name);
}

static void memo_send(struct jetstream_memo *memo)
{
    jetstream_drain_hold(memo->js);
    memo->call.done = memo_done;
    if (memo->key.failed || memo->value.failed)
        broker_call_fail(memo->js->core, &memo->call, ERR_NO_MEMORY);
    else
        broker_call_to_owner(memo->js->core, &memo->call, memo_serve);
}

/* Writes the current state, for all callbacks that are waiting. */
static void memo_start(struct jetstream_outlet *outlet)
{
    struct jetstream_memo *memo = memo_new(outlet);
    core_timer_cancel(outlet->stream->js->core, &outlet->memo_timer);
    if (!memo) {
        waits_end(&outlet->acked, ERR_NO_MEMORY);
        return;
    }
    memo->outlet = outlet;
    memo->version = jetstream_consumer_version(outlet->consumer);
    add_value(outlet, &memo->value);
    list_splice_back(&memo->waits, &outlet->acked);
    outlet->memo = memo;
    memo_send(memo);
}

static void memo_now(struct core *core, struct core_task *task)
{
    struct jetstream_outlet *outlet = CONTAINER_OF(task, struct jetstream_outlet, memo_task);
    if (!outlet->memo && !list_empty(&outlet->acked))
        memo_start(outlet);
}

void jetstream_memo_write(struct jetstream_outlet *outlet, jetstream_memo_done_fn done, void *arg)
{
    if (!is_stored(outlet)) {
        done(arg, ERR_OK);
        return;
    }
    struct memo_wait *wait = malloc(sizeof(*wait));
    struct core *core = outlet->stream->js->core;
    if (!wait) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *wait = (struct memo_wait){.done = done, .arg = arg};
    list_push_back(&outlet->acked, &wait->node);
    core_task_post_end(core, &outlet->memo_task, 0); /* one write per turn */
}

static void memo_timer(struct core *core, struct core_timer *timer)
{
    struct jetstream_outlet *outlet = CONTAINER_OF(timer, struct jetstream_outlet, memo_timer);
    if (!outlet->memo)
        memo_start(outlet);
}

void jetstream_memo_soon(struct jetstream_outlet *outlet)
{
    struct core *core = outlet->stream->js->core;
    if (!outlet->memo && !core_timer_is_set(&outlet->memo_timer) && has_news(outlet))
        core_timer_set(core, &outlet->memo_timer, core_now_ns(core) + MEMO_SOON_NS);
}

static void answer_acked(void *arg, enum err err)
{
    struct acked *acked = arg;
    struct exchange *exchange = acked->js->exchange;
    struct exchange_letter letter = {.account = acked->account,
                                     .to = slice_make(acked->reply, acked->size),
                                     .payload = SLICE_LITERAL("")};
    if (!err) /* after an error, the client retries or the message is redelivered */
        (void)exchange->ops->publish(exchange, &letter);
    free(acked);
}

void jetstream_memo_acked(struct jetstream_outlet *outlet, struct slice reply)
{
    struct acked *acked = malloc(sizeof(*acked) + reply.size);
    if (!acked)
        return;
    *acked = (struct acked){outlet->stream->js, outlet->stream->account->number, reply.size};
    memcpy(acked->reply, reply.data, reply.size);
    const struct jetstream_stream_config *config = outlet->stream->config;
    /* Without a record, the removal of the message is all that makes the ack durable. */
    if (!is_stored(outlet) && config->retention != JETSTREAM_RETENTION_LIMITS &&
        config->storage == JETSTREAM_STORAGE_FILE)
        jetstream_limits_flush(outlet->stream, answer_acked, acked);
    else
        jetstream_memo_write(outlet, answer_acked, acked);
}

void jetstream_memo_erase(struct jetstream_outlet *outlet)
{
    struct jetstream_memo *memo = is_stored(outlet) ? memo_new(outlet) : NULL;
    if (!memo)
        return;
    memo->is_erased = true;
    list_splice_back(&memo->waits, &outlet->acked);
    if (jetstream_memo_has(outlet->stream, outlet->name)) /* an unrestored consumer of that name */
        (void)!keep(memo->js, text_slice(&memo->key), SLICE_NULL);
    memo_send(memo);
}

void jetstream_memo_init(struct jetstream_outlet *outlet)
{
    core_task_init(&outlet->memo_task, memo_now);
    core_timer_init(&outlet->memo_timer, memo_timer);
}

void jetstream_memo_deinit(struct jetstream_outlet *outlet)
{
    core_task_cancel(&outlet->memo_task);
    core_timer_cancel(outlet->stream->js->core, &outlet->memo_timer);
    waits_end(&outlet->acked, ERR_CANCELLED);
    if (outlet->memo)
        outlet->memo->outlet = NULL;
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct jetstream *js_of(const struct statelog *log)
{
    return CONTAINER_OF((struct statelog *)log, struct jetstream, log);
}

static struct kept_stream *kept_stream_of(struct jetstream *js, const uint8_t *topic)
{
    struct kept_stream *stream = map_get(&js->kept, slice_make(topic, sizeof(stream->topic)));
    if (stream)
        return stream;
    stream = calloc(1, sizeof(*stream));
    if (!stream)
        return NULL;
    memcpy(stream->topic, topic, sizeof(stream->topic));
    map_init(&stream->records, core_random(js->core));
    if (map_put(&js->kept, slice_make(stream->topic, sizeof(stream->topic)), stream, NULL))
        return stream;
    free(stream);
    return NULL;
}

static void kept_stream_free(struct kept_stream *stream)
{
    struct kept *kept;
    size_t position = 0;
    while ((kept = map_next(&stream->records, &position)) != NULL)
        free(kept);
    map_deinit(&stream->records);
    free(stream);
}

static enum err keep(struct jetstream *js, struct slice key, struct slice value)
{
    if (key.size <= KEY_SIZE_MIN || key.data[0] != MEMO_VERSION)
        return ERR_CORRUPT;
    struct kept_stream *stream = kept_stream_of(js, key.data + 1);
    struct slice name = slice_make(key.data + KEY_SIZE_MIN, key.size - KEY_SIZE_MIN);
    if (!stream)
        return ERR_NO_MEMORY;
    free(map_remove(&stream->records, name));
    if (!value.data)
        return ERR_OK;
    struct kept *kept = malloc(sizeof(*kept) + name.size + value.size);
    if (!kept)
        return ERR_NO_MEMORY;
    memcpy(kept->bytes, name.data, name.size);
    memcpy(kept->bytes + name.size, value.data, value.size);
    kept->name = slice_make(kept->bytes, name.size);
    kept->value = slice_make(kept->bytes + name.size, value.size);
    if (map_put(&stream->records, kept->name, kept, NULL))
        return ERR_OK;
    free(kept);
    return ERR_NO_MEMORY;
}

static enum err load_record(struct statelog_partition *partition, const struct batch_header *header,
                            const struct record *record)
{
    struct jetstream *js = js_of(partition->statelog);
    if (js->is_ready || header->attributes & BATCH_CONTROL)
        return ERR_OK; /* written by this run */
    return keep(js, record->key, record->value);
}

static void partition_init(struct statelog_partition *partition)
{
}

static void partition_loaded(struct statelog_partition *partition, enum err err)
{
    js_of(partition->statelog)->damage = partition->damage;
}

static void all_loaded(struct statelog *log, enum err err)
{
    js_of(log)->upcalls->state_loaded(js_of(log), err);
}

static const struct statelog_ops log_ops = {
    .topic = JETSTREAM_MEMO_TOPIC,
    .what = "state of JetStream consumers",
    .segment_bytes = SEGMENT_BYTES,
    .partition_size = sizeof(struct statelog_partition),
    .init = partition_init,
    .record = load_record,
    .loaded = partition_loaded,
    .loaded_all = all_loaded,
};

void jetstream_memo_open(struct jetstream *js)
{
    map_init(&js->kept, core_random(js->core));
    statelog_init(&js->log, &log_ops, js->core, 1);
}

void jetstream_memo_load(struct jetstream *js)
{
    statelog_load_all(&js->log);
}

static enum err restore_one(struct jetstream_stream *stream, const struct kept *kept)
{
    struct jetstream *js = stream->js;
    struct slice value = kept->value;
    if (value.size < VALUE_SIZE_MIN || value.data[0] != MEMO_VERSION)
        return ERR_CORRUPT;
    size_t size = be32_get(value.data + 13);
    if (size > value.size - VALUE_SIZE_MIN)
        return ERR_CORRUPT;
    struct jetstream_consumer_config *config =
        jetstream_consumer_config_restore(slice_make(value.data + VALUE_SIZE_MIN, size));
    if (!config)
        return ERR_CORRUPT;
    size += VALUE_SIZE_MIN;
    struct jetstream_consumer_options options = {
        .take_config = config,
        .stream = stream->config,
        .index = stream->index,
        .budget = js->budget,
        .account = stream->account->name,
        .wants = jetstream_outlet_wants,
        .wants_arg = stream,
        .random = core_random(js->core),
        .now_ns = jetstream_state_now_ns(js),
    };
    struct jetstream_consumer *consumer = jetstream_consumer_new(&options);
    enum err err =
        consumer ? jetstream_consumer_restore(
                       consumer, slice_make(value.data + size, value.size - size), options.now_ns)
                 : ERR_NO_MEMORY;
    if (err) {
        jetstream_consumer_free(consumer);
        return err;
    }
    struct jetstream_outlet *outlet =
        jetstream_outlet_new(stream, consumer, (int64_t)be64_get(value.data + 5));
    if (!outlet)
        return ERR_NO_MEMORY;
    outlet->version_stored = jetstream_consumer_version(consumer);
    return ERR_OK;
}

void jetstream_memo_restore(struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    struct slice topic = slice_make(stream->topic->id.bytes, sizeof(stream->topic->id.bytes));
    struct kept_stream *records = map_get(&js->kept, topic);
    if (!records)
        return;
    struct kept *kept;
    size_t position = 0;
    while ((kept = map_next(&records->records, &position)) != NULL) {
        bool is_consumer = jetstream_stream_config_is_name(kept->name);
        enum err err = is_consumer ? restore_one(stream, kept) : ERR_OK;
        if (!is_consumer)
            jetstream_removals_judge(stream, kept->name);
        if (err) {
            jetstream_damage_add(stream, kept->name);
            log_error(core_logger(js->core), "jetstream",
                      "a consumer cannot be restored stream=%.*s consumer=%.*s error=%s",
                      (int)stream->config->name.size, (const char *)stream->config->name.data,
                      (int)kept->name.size, (const char *)kept->name.data, err_name(err));
        } else if (!slice_equal_text(kept->name, JETSTREAM_DAMAGE_RECORD) &&
                   !slice_equal_text(kept->name, JETSTREAM_RELEASE_RECORD)) {
            free(map_remove(&records->records, kept->name));
        }
    }
    /* A reopened stream needs the remaining records again. */
    if (records->records.count == 0)
        kept_stream_free(map_remove(&js->kept, topic));
}

bool jetstream_memo_keep(const struct jetstream_outlet *outlet)
{
    struct text key;
    struct text value;
    text_init(&key);
    text_init(&value);
    add_key(outlet->stream, outlet->name, &key);
    add_value(outlet, &value);
    bool is_kept = !key.failed && !value.failed &&
                   keep(outlet->stream->js, text_slice(&key), text_slice(&value)) == ERR_OK;
    text_deinit(&key);
    text_deinit(&value);
    return is_kept;
}

/* --- records without a dispatcher ------------------------------------------------------------- */

bool jetstream_memo_has(const struct jetstream_stream *stream, struct slice name)
{
    struct slice topic = slice_make(stream->topic->id.bytes, sizeof(stream->topic->id.bytes));
    const struct kept_stream *records = map_get(&stream->js->kept, topic);
    return records && map_get(&records->records, name);
}

struct slice jetstream_memo_state(const struct jetstream_stream *stream, struct slice name)
{
    struct slice topic = slice_make(stream->topic->id.bytes, sizeof(stream->topic->id.bytes));
    const struct kept_stream *records = map_get(&stream->js->kept, topic);
    const struct kept *kept = records ? map_get(&records->records, name) : NULL;
    if (!kept || kept->value.size < VALUE_SIZE_MIN || kept->value.data[0] != MEMO_VERSION)
        return SLICE_NULL;
    size_t size = be32_get(kept->value.data + 13);
    struct slice rest =
        slice_make(kept->value.data + VALUE_SIZE_MIN, kept->value.size - VALUE_SIZE_MIN);
    return size > rest.size ? SLICE_NULL : slice_make(rest.data + size, rest.size - size);
}

void jetstream_memo_put(struct jetstream_stream *stream, const struct jetstream_memo_record *record,
                        jetstream_memo_done_fn done, void *arg)
{
    struct jetstream *js = stream->js;
    struct jetstream_memo *memo = memo_for(stream, record->name);
    struct memo_wait *wait = malloc(sizeof(*wait));
    if (!memo || !wait) {
        if (memo)
            memo_free(memo);
        free(wait);
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *wait = (struct memo_wait){.done = done, .arg = arg};
    list_push_back(&memo->waits, &wait->node);
    memo->is_erased = !record->config.data || record->is_transient;
    add_head(jetstream_state_now_ns(js), record->config.size, &memo->value);
    text_add(&memo->value, record->config);
    text_add(&memo->value, record->state);
    if (record->is_for_opening && !memo->value.failed && !memo->key.failed &&
        keep(js, text_slice(&memo->key), text_slice(&memo->value)))
        memo->value.failed = true;
    memo_send(memo);
}

/* --- shutdown --------------------------------------------------------------------------------- */

/* Also flushes removals: if the next run has higher limits, removed messages must not reappear. */
static void drain_stream(struct jetstream_stream *stream)
{
    struct jetstream_outlet *outlet = jetstream_outlet_after(stream, SLICE_NULL);
    if (stream->stage == JETSTREAM_STAGE_OPEN && core_timer_is_set(&stream->sweep.timer))
        jetstream_limits_flush(stream, NULL, NULL);
    for (; outlet; outlet = jetstream_outlet_after(stream, outlet->name))
        if (!outlet->memo && has_news(outlet))
            memo_start(outlet);
}

void jetstream_memo_drain(struct jetstream *js, void (*done)(struct jetstream *js))
{
    js->memos_drained = done;
    jetstream_drain_hold(js); /* delays done until all writes are started */
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account; account = jetstream_account_after(js, account)) {
        struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name))
            drain_stream(stream);
    }
    jetstream_drain_release(js);
}

void jetstream_memo_close(struct jetstream *js)
{
    struct kept_stream *stream;
    size_t position = 0;
    while ((stream = map_next(&js->kept, &position)) != NULL)
        kept_stream_free(stream);
    map_deinit(&js->kept);
    statelog_deinit(&js->log);
}
