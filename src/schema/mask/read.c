// Applies masks to completed reads on worker threads, and fetches the schemas that they need.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/reactor/core_work.h"
#include "lib/record/build.h"
#include "schema/mask/state.h"
#include "state/audit/audit.h"

#define BATCH_SIZE_MAX  ((size_t)64 << 20) /* uncompressed; a larger batch is unparsable */
#define OUTPUT_SIZE_MAX ((size_t)4 << 20)  /* unless the first batch is larger */
#define PLAIN_SIZE_MIN  ((size_t)16 << 10)
#define COPY_COUNT      4 /* a run needs about n times the size of the uncompressed batch */
#define RESERVE_SHARE   4 /* a job reserves at most 1/n of the memory budget */
#define IDLE_COUNT_MAX  SHRINKABLE("mask: idle rewriters", (size_t)32, 1)
#define REWRITER_NS     UINT64_C(10000000000) /* the idle rewriters are freed at this interval */
#define WARNING_NS      UINT64_C(60000000000) /* between two warnings about one mask */

/* A rewriter with the schemas of one topic, kept between reads. */
struct idle_rewriter {
    struct list node;
    struct mask_entry *entry; /* a reference */
    struct uuid topic_id;
    struct mask_rewriter *rewriter;
    bool lacks_schema; /* it is not kept, because the schema may be registered later */
};

/* --- rewriters -------------------------------------------------------------------------------- */

static void rewriter_free(struct idle_rewriter *idle)
{
    mask_rewrite_free(idle->rewriter);
    broker_table_entry_unref(&idle->entry->mask.entry);
    free(idle);
}

static void rewriters_trim(struct masks *masks, unsigned count_max)
{
    for (; masks->rewriter_count > count_max; masks->rewriter_count--) {
        struct list *oldest = masks->rewriters.prev;
        list_remove(oldest);
        rewriter_free(LIST_ENTRY(oldest, struct idle_rewriter, node));
    }
}

/* Releases scratch memory, and schemas that the registry may have deleted. */
static void rewriters_expire(struct core *core, struct core_timer *timer)
{
    rewriters_trim(CONTAINER_OF(timer, struct masks, rewriter_timer), 0);
}

/* Returns NULL if out of memory. */
static struct idle_rewriter *rewriter_take(const struct mask_job *job)
{
    struct masks *masks = job->masks;
    list_for_each (node, &masks->rewriters) {
        struct idle_rewriter *idle = LIST_ENTRY(node, struct idle_rewriter, node);
        if (idle->entry != job->entry || !uuid_equal(&idle->topic_id, &job->topic->id))
            continue;
        list_remove(node);
        masks->rewriter_count--;
        return idle;
    }
    struct idle_rewriter *idle = calloc(1, sizeof(*idle));
    if (!idle)
        return NULL;
    idle->entry = broker_table_entry_ref(&job->entry->mask.entry);
    idle->topic_id = job->topic->id;
    struct slice key = broker_mask_hash_key(masks->core);
    /* A trial has its own entry and discards its output, so it works before the key is set. */
    if (!key.data && job->rewrite.rule_hits)
        key = SLICE_LITERAL("trial");
    idle->rewriter = mask_rewrite_new(&job->entry->definition, key);
    if (idle->rewriter)
        return idle;
    rewriter_free(idle);
    return NULL;
}

static void rewriter_return(struct masks *masks, struct idle_rewriter *idle)
{
    if (idle->lacks_schema) {
        rewriter_free(idle);
        return;
    }
    list_push_front(&masks->rewriters, &idle->node);
    masks->rewriter_count++;
    rewriters_trim(masks, IDLE_COUNT_MAX);
    if (!core_timer_is_set(&masks->rewriter_timer))
        core_timer_set(masks->core, &masks->rewriter_timer, core_now_ns(masks->core) + REWRITER_NS);
}

/* --- on a worker thread ----------------------------------------------------------------------- */

static bool is_aborted(void *arg, const struct batch_header *header)
{
    return broker_read_is_aborted(arg, header);
}

/* A batch may span two chunks. */
static enum err input_join(struct mask_job *job)
{
    const struct store_read *store = &job->read->store;
    if (store->chunk_count == 1) {
        job->rewrite.batches = buf_range_slice(store->chunks->bytes);
        return ERR_OK;
    }
    uint8_t *at = job->input = malloc(store->size);
    if (!at)
        return ERR_NO_MEMORY;
    for (unsigned i = 0; i < store->chunk_count; i++)
        at = slice_put(at, buf_range_slice(store->chunks[i].bytes));
    job->rewrite.batches = slice_make(job->input, store->size);
    return ERR_OK;
}

/* Treats all records of the first batch as unparsable. A producer can store a batch that cannot be
 * decompressed. */
static enum err batch_omit(struct mask_job *job)
{
    struct mask_rewrite *rewrite = &job->rewrite;
    struct slice rest = rewrite->batches;
    struct batch_header header;
    if (batch_header_read(rest, &header) || header.size > rest.size)
        return ERR_IO;
    int64_t first = MAX(header.base_offset, rewrite->offset);
    if (job->entry->definition.stops) {
        rewrite->omitted_first = first;
        return ERR_RECORD_INVALID;
    }
    if (build_empty(&header, &rewrite->out))
        return ERR_NO_MEMORY;
    if (rewrite->omitted_count == 0)
        rewrite->omitted_first = first;
    rewrite->omitted_count += (uint64_t)MAX(header.record_count, 1);
    rewrite->omitted_last = batch_last_offset(&header);
    rewrite->offset_next = rewrite->omitted_last + 1;
    rewrite->batches = slice_make(rest.data + header.size, rest.size - header.size);
    return ERR_OK;
}

static void job_run(struct core_work *work)
{
    struct mask_job *job = CONTAINER_OF(work, struct mask_job, work);
    enum err err = job->rewrite.batches.data ? ERR_OK : input_join(job);
    while (!err) {
        err = mask_rewrite(job->rewriter->rewriter, &job->rewrite);
        bool is_final = err == ERR_TOO_LARGE && job->rewrite.plain_size_max == BATCH_SIZE_MAX;
        if (err != ERR_CORRUPT && !is_final)
            break;
        err = batch_omit(job);
    }
    mask_rewrite_trim(job->rewriter->rewriter);
    job->err = err;
}

/* --- jobs ------------------------------------------------------------------------------------- */

/* Replaces the read's chunks with the output, and keeps its list of aborted transactions. */
static enum err output_take(struct mask_job *job)
{
    struct store_read *store = &job->read->store;
    const struct codec_output *out = &job->rewrite.out;
    struct buf *buf = buf_pool_get(core_buffers(job->masks->core), out->size);
    if (!buf)
        return ERR_NO_MEMORY;
    memcpy(buf->data, out->data, out->size);
    for (unsigned i = 0; i < store->chunk_count; i++)
        buf_unref(store->chunks[i].bytes.buf);
    store->chunks[0] =
        (struct store_chunk){.bytes = {buf, 0, (uint32_t)out->size}, .size = out->size};
    store->chunk_count = 1;
    store->size = out->size;
    store->offset_next = job->rewrite.offset_next;
    return ERR_OK;
}

static struct mask_repeater repeater_of(const struct mask_job *job)
{
    return (struct mask_repeater){job->entry->mask.id, job->topic->id};
}

static bool repeater_exists(void *arg, const struct mask_repeater *repeater)
{
    const struct masks *masks = arg;
    return broker_mask_get(masks->core, repeater->mask) &&
           broker_topic_find_id(masks->core, BROKER_SCOPE_BOTH, &repeater->topic);
}

static void jobs_start(struct masks *masks);

/* Whatever has been masked before an error is returned; the next read meets the error. */
static void job_end(struct mask_job *job, enum err err)
{
    struct masks *masks = job->masks;
    struct broker_read *read = job->read;
    if (job->rewrite.out.size > 0 && (!err || job->rewrite.offset_next > read->offset))
        err = output_take(job);
    else if (!err)
        err = ERR_BUSY;
    if (err) {
        broker_read_release(read);
        read->store.offset_next = read->offset;
    }
    if (job->rewriter)
        rewriter_return(masks, job->rewriter);
    if (job->rewrite.record_count > 0)
        mask_repeaters_set(&masks->repeaters, repeater_of(job), job->rewrite.keys_repeat);
    codec_output_deinit(&job->rewrite.out);
    free(job->input);
    struct mask_entry *entry = job->entry;
    const struct broker_topic *topic = job->topic;
    job->done(job, err == ERR_NO_MEMORY ? ERR_BUSY : err);
    broker_table_entry_unref(&entry->mask.entry);
    broker_topic_unref(topic);
    broker_release(masks->core);
}

static size_t reserve_size_max(const struct masks *masks)
{
    return reactor_budget(core_reactor(masks->core))->size_max / RESERVE_SHARE;
}

/* The budget might never have room for all that such a job needs. It reserves only a part, so that
 * its reader can advance, and only one such job runs at a time. */
static bool is_oversized(const struct mask_job *job)
{
    return COPY_COUNT * job->rewrite.plain_size_max > reserve_size_max(job->masks);
}

static size_t reserve_size(const struct mask_job *job)
{
    return MIN(COPY_COUNT * job->rewrite.plain_size_max, reserve_size_max(job->masks));
}

/* No more jobs run than there are worker threads, so that they do not delay the logins that share
 * them. Jobs beyond the first two must not take the memory that the rest of the server needs. */
static bool can_start(const struct mask_job *job)
{
    const struct masks *masks = job->masks;
    if (masks->has_oversized && is_oversized(job))
        return false;
    if (masks->running_count < CORE_WORK_THREADS_MIN)
        return true;
    return masks->running_count < core_work_threads(masks->core) &&
           masks->reserved_size + reserve_size(job) <= reserve_size_max(masks);
}

static void job_leave(struct mask_job *job)
{
    job->masks->reserved_size -= reserve_size(job);
    job->masks->running_count--;
    job->masks->has_oversized &= !is_oversized(job);
    buf_unref(job->reserve);
}

/* The uncompressed size of a batch is not known in advance, so the limit doubles until it fits. */
static void job_grow(struct mask_job *job)
{
    job_leave(job);
    job->rewrite.plain_size_max = MIN(2 * job->rewrite.plain_size_max, BATCH_SIZE_MAX);
    list_push_front(&job->masks->jobs, &job->node);
    jobs_start(job->masks);
}

static void job_finish(struct mask_job *job, enum err err)
{
    struct masks *masks = job->masks;
    job_leave(job);
    job_end(job, err);
    jobs_start(masks);
}

static void schema_found(struct schemas_reader_find *find, struct schemas_reader *take_reader)
{
    struct mask_job *job = CONTAINER_OF(find, struct mask_job, find);
    job->rewriter->lacks_schema |= !take_reader || !schemas_reader_is_of_topic(take_reader);
    enum err err = find->has_failed ? ERR_BUSY
                                    : mask_rewrite_add_schema(job->rewriter->rewriter,
                                                              &job->rewrite.wanted, take_reader);
    if (err)
        job_finish(job, err);
    else
        core_work_submit(job->masks->core, CORE_LANE_COMPUTE, &job->work);
}

static void schema_find(struct mask_job *job)
{
    const struct mask_options *options = &job->masks->options;
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct slice account = broker_account_of(job->entry->mask.account, memory);
    const struct security_principal owner = {
        .login = SECURITY_LOGIN_PASSWORD,
        .account = account.data ? account : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL)};
    struct schemas *schemas =
        options->schemas_find ? options->schemas_find(options->schemas_arg, &owner) : NULL;
    job->find = (struct schemas_reader_find){
        .id = job->rewrite.wanted.id,
        .topic = broker_account_topic_plain(job->topic->name, job->topic_name),
        .is_key = job->rewrite.wanted.is_key,
        .done = schema_found,
        .has_failed = options->schemas_find != NULL,
    };
    if (schemas)
        schemas_reader_find(schemas, &job->find);
    else
        schema_found(&job->find, NULL);
}

static void job_ran(struct core *core, struct core_work *work)
{
    struct mask_job *job = CONTAINER_OF(work, struct mask_job, work);
    if (job->err == ERR_AGAIN)
        schema_find(job);
    else if (job->err == ERR_TOO_LARGE)
        job_grow(job);
    else
        job_finish(job, job->err);
}

static void jobs_start(struct masks *masks)
{
    struct list *node;
    while ((node = list_first(&masks->jobs))) {
        struct mask_job *job = LIST_ENTRY(node, struct mask_job, node);
        if (!can_start(job))
            return;
        list_remove(node);
        if (!job->rewriter && !masks->is_stopping)
            job->rewriter = rewriter_take(job);
        /* Unlike a plain charge, a buffer makes the caches shrink if the budget is short. */
        size_t size = reserve_size(job);
        job->reserve = job->rewriter && !masks->is_stopping
                           ? buf_pool_get(core_buffers(masks->core), size)
                           : NULL;
        if (!job->reserve && !masks->is_stopping && masks->running_count >= CORE_WORK_THREADS_MIN) {
            list_push_front(&masks->jobs, &job->node); /* a running job will release memory */
            return;
        }
        if (!job->reserve) {
            job_end(job, masks->is_stopping ? ERR_CLOSED : ERR_BUSY);
            continue;
        }
        masks->running_count++;
        masks->reserved_size += size;
        masks->has_oversized |= is_oversized(job);
        job->work = (struct core_work){.run = job_run, .done = job_ran};
        core_work_submit(masks->core, CORE_LANE_COMPUTE, &job->work);
    }
}

void mask_read_apply(struct mask_job *job, const struct mask_entry *entry,
                     const struct broker_topic *topic)
{
    struct broker_read *read = job->read;
    job->entry = broker_table_entry_ref(&entry->mask.entry);
    job->topic = broker_topic_ref(topic);
    job->rewriter = NULL;
    job->input = NULL;
    bool keys_repeat = mask_repeaters_have(&job->masks->repeaters, repeater_of(job));
    job->rewrite = (struct mask_rewrite){.offset = read->offset,
                                         .size_max = MIN(read->size_max, OUTPUT_SIZE_MAX),
                                         .is_aborted = is_aborted,
                                         .arg = read,
                                         .rule_hits = job->rewrite.rule_hits,
                                         .has_subjects = topic->stream_config || topic->binding,
                                         .keys_repeat = keys_repeat,
                                         .offset_next = read->offset};
    job->rewrite.plain_size_max = MAX(MIN(read->store.size, OUTPUT_SIZE_MAX), PLAIN_SIZE_MIN);
    codec_output_init(&job->rewrite.out, BATCH_SIZE_MAX);
    broker_hold(job->masks->core);
    list_push_back(&job->masks->jobs, &job->node);
    jobs_start(job->masks);
}

/* --- the broker's reads ----------------------------------------------------------------------- */

/* Counts, logs and audits the records that a read has omitted or stopped at. */
static void omissions_report(struct mask_job *job, bool is_stop)
{
    struct core *core = job->masks->core;
    struct mask_entry *entry = job->entry;
    const struct mask_rewrite *rewrite = &job->rewrite;
    int64_t last = is_stop ? rewrite->omitted_first : rewrite->omitted_last;
    struct slice name = entry->mask.name, topic = job->topic->name;
    entry->omitted_count += is_stop ? 0 : rewrite->omitted_count;
    if (entry->warned_ns == 0 || core_now_ns(core) - entry->warned_ns >= WARNING_NS) {
        entry->warned_ns = core_now_ns(core);
        log_warn(core_logger(core), "mask",
                 "%s records that cannot be parsed mask=%.*s topic=%.*s partition=%d "
                 "offsets=%" PRId64 "-%" PRId64,
                 is_stop ? "a read stops at" : "a read omits", (int)name.size,
                 (const char *)name.data, (int)topic.size, (const char *)topic.data,
                 job->read->partition_index, rewrite->omitted_first, last);
    }
    if (!audit_is_on(core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    audit_begin(w, "refusal", "mask", SLICE_LITERAL(""));
    json_text(w, "operation", is_stop ? "stop" : "omit");
    json_text(w, "resource", "mask");
    json_string(w, "name", name);
    json_string(w, "topic", topic);
    json_int(w, "partition", job->read->partition_index);
    json_int(w, "first_offset", rewrite->omitted_first);
    json_int(w, "last_offset", last);
    audit_refusal(core, w);
}

static void read_is_masked(struct mask_job *job, enum err err)
{
    bool has_omitted = !err && !job->entry->definition.stops && job->rewrite.omitted_count > 0;
    if (has_omitted || err == ERR_RECORD_INVALID)
        omissions_report(job, !has_omitted);
    broker_call_finish(job->masks->core, &job->read->call, err);
    free(job);
}

static void masker_apply(struct broker_masker *masker, struct broker_read *read)
{
    struct masks *masks = CONTAINER_OF(masker, struct masks, masker);
    const struct broker_mask *mask = broker_mask_get(masks->core, read->mask);
    const struct broker_topic *topic =
        broker_topic_find_id(masks->core, BROKER_SCOPE_BOTH, &read->topic_id);
    struct mask_job *job = mask && topic ? calloc(1, sizeof(*job)) : NULL;
    if (!job) { /* if the mask has just changed, the reader looks it up again */
        broker_read_release(read);
        read->store.offset_next = read->offset;
        broker_call_finish(masks->core, &read->call, topic ? ERR_BUSY : ERR_NOT_FOUND);
        return;
    }
    *job = (struct mask_job){.done = read_is_masked, .masks = masks, .read = read};
    mask_read_apply(job, CONTAINER_OF(mask, struct mask_entry, mask), topic);
}

void mask_read_init(struct masks *masks)
{
    masks->masker.apply = masker_apply;
    list_init(&masks->jobs);
    list_init(&masks->rewriters);
    mask_repeaters_init(&masks->repeaters, core_random(masks->core), repeater_exists, masks);
    core_timer_init(&masks->rewriter_timer, rewriters_expire);
}

void mask_read_deinit(struct masks *masks)
{
    core_timer_cancel(masks->core, &masks->rewriter_timer);
    rewriters_trim(masks, 0);
    mask_repeaters_deinit(&masks->repeaters);
}
