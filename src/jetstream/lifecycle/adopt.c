// Checks the caller's rights on a topic, and whether a stream's limits would remove its records.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/adopt.h"

#include <stdlib.h>

#include "broker/binding.h"
#include "broker/run_as.h"
#include "jetstream/config/publish_headers.h"
#include "jetstream/index/index.h"
#include "jetstream/stream/record_iter.h"
#include "lib/base/units.h"

#define READ_SIZE       ((size_t)1 << 20)
#define NAME_SHOWN_MAX  64
#define SUBJECT_CHARGED 64 /* map overhead per subject, in bytes */

struct subject {
    int64_t count;
    uint8_t bytes[];
};

/* One pass over the topic's records. */
struct scan {
    struct jetstream_adopt_options options; /* holds a reference to the topic */
    struct jetstream *js;
    struct broker_read read;
    struct jetstream_record_iter iter;
    struct core_task task;
    /* binding, as_stream and place describe the topic as the stream would see it */
    struct broker_binding binding;
    struct broker_topic as_stream;
    struct jetstream_record_context place;
    uint8_t prefix[256 + 8];
    struct map subjects; /* struct subject */
    size_t charged;
    int64_t end; /* log end when the scan began; -1 if not known yet */
    int64_t count;
    int64_t size;
    const char *limit;    /* the first limit that would remove a record, or NULL */
    bool has_transaction; /* an open transaction would keep the stream from loading */
};

static bool may_adopt(const struct jetstream_adopt_options *options)
{
    static const enum security_acl_operation needed[] = {
        SECURITY_ACL_READ, SECURITY_ACL_ALTER_CONFIGS, SECURITY_ACL_DELETE};
    const struct jetstream_request *request = options->request;
    struct bus *bus = request->js->bus;
    struct slice account = request->account->name;
    for (size_t i = 0; i < COUNT_OF(needed); i++)
        if (!broker_run_as_authorize(request->js->core, request->run_as, account, needed[i],
                                     options->topic->name))
            return false;
    return bus->ops->may_adopt(bus, account, request->run_as, options->topic->name);
}

static bool accepts_removal(const struct jetstream_stream_config *config)
{
    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal_text(config->metadata[i].name, JETSTREAM_ADOPT_METADATA))
            return slice_equal_text(config->metadata[i].value, "true");
    return false;
}

static bool has_limits(const struct jetstream_stream_config *config)
{
    return config->max_msgs > 0 || config->max_bytes > 0 || config->max_age_ns > 0 ||
           config->max_msgs_per_subject > 0 || config->allow_ttl || config->allow_rollup ||
           config->retention == JETSTREAM_RETENTION_INTEREST ||
           config->storage == JETSTREAM_STORAGE_MEMORY;
}

static bool must_check_records(const struct jetstream_stream_config *config)
{
    return has_limits(config) && !accepts_removal(config);
}

static bool sets_sequences(const struct jetstream_stream_config *config)
{
    return config->mirror || config->first_seq > 1;
}

static void refuse(const struct jetstream_adopt_options *options, const char *why,
                   const char *detail, const char *remedy)
{
    struct jetstream_api_error api_error;
    struct slice name = options->config->name;
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                               "topic %.*s already exists, and %s%s; %s",
                               (int)MIN(name.size, (size_t)NAME_SHOWN_MAX), (const char *)name.data,
                               why, detail, remedy);
    options->done(options->arg, &api_error);
}

static void scan_end(struct scan *scan, enum err err)
{
    static const char remedy[] = "to adopt it anyway, set the stream metadata "
                                 "\"" JETSTREAM_ADOPT_METADATA "\" to \"true\"";
    struct subject *subject;
    size_t position = 0;
    while ((subject = map_next(&scan->subjects, &position)))
        free(subject);
    map_deinit(&scan->subjects);
    budget_release(scan->js->budget, scan->charged);
    if (scan->end > 0 && sets_sequences(scan->options.config))
        refuse(&scan->options, "it has offsets of its own", "",
               "a mirror or a stream with first_seq needs a new name");
    else if (scan->has_transaction)
        refuse(&scan->options, "it has an open transaction", "",
               "try again after the transaction ends");
    else if (scan->limit)
        refuse(&scan->options, "some of its records would be removed by ", scan->limit, remedy);
    else if (err && must_check_records(scan->options.config))
        refuse(&scan->options, "its records cannot be checked: ", err_text(err), remedy);
    else
        scan->options.done(scan->options.arg, NULL);
    broker_topic_unref(scan->options.topic);
    free(scan);
}

/* Returns NULL if out of memory. */
static struct subject *subject_of(struct scan *scan, struct slice name)
{
    struct subject *subject = map_get(&scan->subjects, name);
    size_t size = sizeof(*subject) + name.size;
    if (subject || !budget_charge(scan->js->budget, size + SUBJECT_CHARGED))
        return subject;
    scan->charged += size + SUBJECT_CHARGED;
    subject = calloc(1, size);
    if (!subject)
        return NULL;
    memcpy(subject->bytes, name.data, name.size);
    if (map_put(&scan->subjects, slice_make(subject->bytes, name.size), subject, NULL))
        return subject;
    free(subject);
    return NULL;
}

static const char *find_limit(const struct scan *scan, const struct record *record,
                              struct slice header)
{
    const struct jetstream_stream_config *config = scan->options.config;
    int64_t oldest_ms = core_wall_ms(scan->js->core) - config->max_age_ns / NS_PER_MS_SIGNED;
    struct jetstream_publish_headers headers;
    jetstream_publish_headers_read(header, &headers);
    if (config->retention == JETSTREAM_RETENTION_INTEREST)
        return "interest retention";
    if (config->storage == JETSTREAM_STORAGE_MEMORY)
        return "memory storage at the next restart";
    if (config->max_msgs > 0 && scan->count > config->max_msgs)
        return "max_msgs";
    if (config->max_bytes > 0 && scan->size > config->max_bytes)
        return "max_bytes";
    if (config->max_age_ns > 0 && jetstream_record_iter_time_ms(&scan->iter, record) <= oldest_ms)
        return "max_age";
    if (config->allow_ttl && headers.ttl_s > 0)
        return "allow_msg_ttl";
    return config->allow_rollup && headers.rollup.size > 0 ? "allow_rollup_hdrs" : NULL;
}

static enum err scan_record(struct scan *scan, const struct record *record)
{
    const struct jetstream_stream_config *config = scan->options.config;
    bool is_ours = scan->iter.header.attributes & BATCH_DELIVERED;
    struct jetstream_parts parts;
    enum err err = jetstream_record_read(&scan->place, is_ours, record, &scan->js->scratch, &parts);
    if (err)
        return err;
    scan->count++;
    scan->size += jetstream_index_size(parts.subject.size, parts.header.size, parts.payload.size);
    scan->limit = find_limit(scan, record, parts.header);
    if (scan->limit || config->max_msgs_per_subject <= 0)
        return ERR_OK;
    struct subject *subject = subject_of(scan, parts.subject);
    if (subject && ++subject->count > config->max_msgs_per_subject)
        scan->limit = "max_msgs_per_subject";
    return subject ? ERR_OK : ERR_NO_MEMORY;
}

static void scan_read(struct scan *scan, int64_t offset);

static void scan_take(struct core *core, struct core_task *task)
{
    struct scan *scan = CONTAINER_OF(task, struct scan, task);
    struct record record;
    enum err err = ERR_OK;
    for (unsigned i = 1; !err && !scan->limit; i++) {
        if (i % 64 == 0 && core_time_is_up(core)) {
            core_task_post_long(core, task);
            return;
        }
        err = jetstream_record_iter_next(&scan->iter, &record);
        if (!err && jetstream_record_iter_offset(&scan->iter, &record) >= scan->read.offset)
            err = scan_record(scan, &record);
    }
    int64_t next = scan->read.store.offset_next;
    jetstream_record_iter_end(&scan->iter);
    broker_read_release(&scan->read);
    if (err != ERR_NOT_FOUND)
        scan_end(scan, err);
    else if (next >= scan->end)
        scan_end(scan, ERR_OK);
    else if (scan->js->is_draining)
        scan_end(scan, ERR_CANCELLED);
    else
        scan_read(scan, next);
}

static void scan_read_done(struct broker_call *call)
{
    struct scan *scan = CONTAINER_OF(call, struct scan, read.call);
    struct broker_read *read = &scan->read;
    enum err err = call->err;
    if (err == ERR_OUT_OF_RANGE && read->offset < read->log_start) {
        scan_read(scan, read->log_start);
        return;
    }
    if (!err && scan->end < 0)
        scan->end = read->high_watermark;
    scan->has_transaction = !err && read->last_stable < read->high_watermark;
    bool is_end = scan->has_transaction || !must_check_records(scan->options.config) ||
                  (read->store.size == 0 && read->store.offset_next <= read->offset);
    if (!err && !is_end)
        err = jetstream_record_iter_start(&scan->iter, read);
    if (!err && !is_end) {
        core_task_post_long(scan->js->core, &scan->task);
        return;
    }
    broker_read_release(read);
    scan_end(scan, err);
}

static void scan_read(struct scan *scan, int64_t offset)
{
    scan->read = (struct broker_read){
        .call.done = scan_read_done,
        .offset = offset,
        .epoch = BROKER_EPOCH_ANY,
        .size_max = READ_SIZE,
        .want_one = true,
        .want_memory = true,
        .read_committed = true,
    };
    broker_topic_read(scan->js->core, scan->options.topic, 0, &scan->read);
}

void jetstream_adopt_check(const struct jetstream_adopt_options *options)
{
    const struct jetstream_stream_config *config = options->config;
    struct jetstream *js = options->request->js;
    if (!may_adopt(options)) {
        refuse(options, "the caller may not adopt it as a stream", "",
               "that requires the rights to read, alter and delete the topic");
        return;
    }
    if (options->topic->config->remote_storage_enable) {
        refuse(options, "it uses tiered storage", "", "a stream needs all its messages on disk");
        return;
    }
    struct scan *scan = calloc(1, sizeof(*scan));
    if (!scan) {
        struct jetstream_api_error api_error;
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        options->done(options->arg, &api_error);
        return;
    }
    scan->options = *options;
    scan->options.topic = broker_topic_ref(options->topic);
    scan->js = js;
    scan->end = -1;
    scan->binding.filters = config->subjects;
    scan->binding.count = config->subject_count;
    scan->as_stream.name = options->topic->name;
    scan->as_stream.binding = options->request->account == js->global ? &scan->binding : NULL;
    scan->place = (struct jetstream_record_context){
        .topic = &scan->as_stream,
        .view_prefix = js->options.view_prefix,
        .key_prefix = jetstream_record_prefix(config->name, scan->prefix),
    };
    map_init(&scan->subjects, core_random(js->core));
    core_task_init(&scan->task, scan_take);
    scan_read(scan, 0);
}
