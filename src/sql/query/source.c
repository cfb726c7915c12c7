// Finds a topic for a query, authorizes the caller, and records each partition's offset range.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/source.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "broker/derived.h"
#include "broker/mask.h"
#include "broker/staleness.h"
#include "broker/topic_config.h"
#include "lib/base/nearest.h"

#define STOPPING    "The server is stopping."
#define WAIT_NS_MAX UINT64_C(5000000000) /* for the topics of a node that is starting */
#define RETRY_NS    UINT64_C(20000000)

enum purpose { OPENING, ADVANCING, COMPARING };

struct source_open {
    struct query_core_call core_call;
    struct core_timer timer;
    uint64_t deadline_ns;
    struct query_source *source;
    struct slice name;
    enum query_source_status status;
    /* the subject that the caller may not subscribe to; empty if an ACL denied access */
    uint8_t missing[BROKER_AUTHORIZER_SUBJECT_SIZE];
    size_t missing_size;
    const char *letters; /* why the dead letters in the topic are refused, or NULL */
    enum purpose purpose;
    enum err err; /* unless status is QUERY_SOURCE_OK */
    struct broker_routed_batch looks;
    struct diag why; /* set with QUERY_SOURCE_FAILED */
};

static bool may_read(const struct core *core, const struct query_source *source, struct slice name)
{
    uint64_t mask;
    return broker_tenant_has_topic(source->caller->principal, name) &&
           broker_mask_may_read(core, source->caller, name, &mask);
}

bool query_source_is_allowed(const struct core *core, const struct query_source *source)
{
    return !broker_staleness_refuses(core, source->caller->principal) &&
           may_read(core, source, source->topic->name);
}

struct slice query_source_name(const struct query_source *source)
{
    return slice_make(source->name, source->name_size);
}

static bool differs_in_case(struct slice a, struct slice b)
{
    return a.size == b.size && strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

/* SQL names are case-insensitive, but topic names are not. */
static const struct broker_topic *find(struct core *core, const struct query_source *source,
                                       struct slice name)
{
    const struct broker_topic *found = broker_topic_find(core, BROKER_SCOPE_BOTH, name);
    const struct broker_topic *topic = NULL;
    if (found)
        return found;
    while (
        (topic = broker_topic_after(core, BROKER_SCOPE_BOTH, topic ? topic->name : SLICE_NULL))) {
        if (!differs_in_case(topic->name, name) || !may_read(core, source, topic->name))
            continue;
        if (found)
            return NULL;
        found = topic;
    }
    return found;
}

bool query_source_exists(struct core *core, const struct broker_caller *caller, struct slice stored)
{
    return find(core, &(struct query_source){.caller = caller}, stored) != NULL;
}

/* --- partition offsets ------------------------------------------------------------------------ */

void query_source_read_init(const struct query_source *source, int32_t partition,
                            struct broker_routed_call *look)
{
    *look = (struct broker_routed_call){.topic = source->topic,
                                        .partition = partition,
                                        .read_committed = true,
                                        .may_retry = true,
                                        .is_cancelled = source->is_cancelled};
}

/* Returns false if out of memory. */
static bool looks_make(const struct query_source *source, struct broker_routed_batch *looks)
{
    looks->count = source->topic->partition_count;
    looks->list = calloc(looks->count, sizeof(*looks->list));
    for (size_t i = 0; looks->list && i < looks->count; i++)
        query_source_read_init(source, (int32_t)i, &looks->list[i]);
    return looks->list != NULL;
}

void query_source_explain_loss(size_t partition, int64_t offset, struct diag *diag)
{
    diag_set(diag,
             "The position is too old: retention has removed records or tombstones of partition "
             "%zu from offset %lld on. " QUERY_SOURCE_BEGIN_AGAIN,
             partition, (long long)offset);
}

static void fail(struct source_open *open, enum err err)
{
    open->status = QUERY_SOURCE_FAILED;
    diag_set(&open->why, "%s", err_text(err));
}

static void spans_are_known(struct broker_routed_batch *looks)
{
    struct source_open *open = CONTAINER_OF(looks, struct source_open, looks);
    for (size_t i = 0; i < looks->count && !open->status; i++) {
        const struct broker_routed_call *look = &looks->list[i];
        struct query_span *span = &open->source->spans[i];
        if (look->err) {
            struct diag why;
            broker_routed_explain(look, &why);
            fail(open, ERR_OK);
            diag_set(&open->why, "Partition %zu of the topic cannot be read: %s.", i, why.text);
            break;
        }
        if (open->purpose == COMPARING) {
            open->status = look->end == span->high ? QUERY_SOURCE_OK : QUERY_SOURCE_FAILED;
            continue;
        }
        span->low = open->purpose == ADVANCING ? span->high : look->log_start;
        span->high = MAX(look->end, span->low);
        if (open->source->is_strict && span->low < look->log_start) {
            fail(open, open->err = ERR_OUT_OF_RANGE);
            query_source_explain_loss(i, span->low, &open->why);
        }
    }
    free(looks->list);
    query_core_call_reply(&open->core_call);
}

static void spans_request(struct core *core, struct source_open *open)
{
    open->looks.done = spans_are_known;
    if (open->purpose != COMPARING)
        open->source->looked_ms = core_os(core)->ops->wall_ms(core_os(core));
    if (looks_make(open->source, &open->looks)) {
        for (size_t i = 0; i < open->looks.count; i++)
            open->looks.list[i].read_committed = open->purpose != COMPARING;
        broker_routed_all_ends(core, &open->looks);
        return;
    }
    fail(open, ERR_NO_MEMORY);
    query_core_call_reply(&open->core_call);
}

static void forbid(const struct core *core, struct source_open *open, struct slice name)
{
    uint8_t memory[BROKER_AUTHORIZER_SUBJECT_SIZE];
    struct slice subject =
        broker_authorizer_subject_missing(core, open->source->caller, name, memory);
    open->status = QUERY_SOURCE_FORBIDDEN;
    open->err = ERR_ACCESS;
    open->letters = broker_derived_reason(broker_derived_blame(core, open->source->caller, name));
    open->missing_size = MIN(subject.size, sizeof(open->missing));
    if (open->missing_size > 0)
        memcpy(open->missing, subject.data, open->missing_size);
}

/* Finds and authorizes the topic. Records a failure in open. */
static const struct broker_topic *look_up(struct core *core, struct source_open *open)
{
    const struct query_source *source = open->source;
    const struct broker_topic *topic = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    struct slice name = broker_tenant_topic(source->caller->principal, open->name, &arena);
    if (name.data)
        topic = find(core, source, name);
    if (!name.data) {
        fail(open, ERR_NO_MEMORY);
    } else if (!may_read(core, source, topic ? topic->name : name)) {
        forbid(core, open, topic ? topic->name : name);
    } else if (!topic && !broker_cluster_is_known(core)) {
        fail(open, open->err = ERR_LOADING);
        diag_set(&open->why, "%s",
                 broker_cluster_has_left(core)
                     ? STOPPING
                     : "This node has not loaded the topics of its cluster yet.");
    } else if (!topic) {
        open->status = QUERY_SOURCE_UNKNOWN;
    }
    arena_deinit(&arena);
    return topic;
}

/* Checks the rights again, and takes the topic's current version. Records a failure in open. */
static void refresh(struct core *core, struct source_open *open)
{
    struct query_source *source = open->source;
    const struct broker_topic *old = source->topic;
    const struct broker_topic *now = broker_topic_find_id(core, BROKER_SCOPE_BOTH, &old->id);
    if (!query_source_is_allowed(core, source)) {
        forbid(core, open, old->name);
        return;
    }
    if (!now && broker_cluster_has_left(core)) {
        fail(open, open->err = ERR_CANCELLED);
        diag_set(&open->why, STOPPING);
        return;
    }
    if (!now || now->partition_count < old->partition_count) {
        fail(open, open->err = ERR_NOT_FOUND);
        diag_set(&open->why, "The topic %.*s was deleted.", (int)source->name_size,
                 (const char *)source->name);
        return;
    }
    struct query_span *spans = reallocarray(source->spans, now->partition_count, sizeof(*spans));
    if (!spans) {
        fail(open, ERR_NO_MEMORY);
        return;
    }
    for (uint32_t i = old->partition_count; i < now->partition_count; i++)
        spans[i] = (struct query_span){0, 0};
    source->spans = spans;
    source->topic = broker_topic_ref(now);
    broker_topic_unref(old);
    if (!strstr(now->config->cleanup_policy, "compact") ||
        __builtin_add_overflow(source->looked_ms, now->config->delete_retention_ms,
                               &source->tombstones_ms))
        source->tombstones_ms = INT64_MAX;
}

static void open_try(struct core *core, struct core_timer *timer)
{
    struct source_open *open = CONTAINER_OF(timer, struct source_open, timer);
    struct query_core_call *core_call = &open->core_call;
    struct query_source *source = open->source;
    const struct broker_topic *topic = look_up(core, open);
    if (open->err == ERR_LOADING && core_now_ns(core) < open->deadline_ns &&
        !broker_cluster_has_left(core) && !atomic_load(source->is_cancelled)) {
        open->status = QUERY_SOURCE_OK;
        open->err = ERR_IO;
        core_timer_set(core, timer, core_now_ns(core) + RETRY_NS);
        return;
    }
    if (open->status) {
        query_core_call_reply(core_call);
        return;
    }
    struct slice name = broker_tenant_plain(source->caller->principal, topic->name, source->name);
    memmove(source->name, name.data, name.size);
    source->name_size = name.size;
    source->topic = broker_topic_ref(topic);
    source->tombstones_ms = INT64_MAX;
    source->spans = calloc(topic->partition_count, sizeof(*source->spans));
    if (source->spans) {
        spans_request(core, open);
        return;
    }
    fail(open, ERR_NO_MEMORY);
    query_core_call_reply(core_call);
}

static void open_run(struct core *core, struct query_core_call *core_call)
{
    struct source_open *open = CONTAINER_OF(core_call, struct source_open, core_call);
    if (open->purpose == OPENING) {
        open->deadline_ns = core_now_ns(core) + WAIT_NS_MAX;
        core_timer_init(&open->timer, open_try);
        open_try(core, &open->timer);
        return;
    }
    if (open->purpose == ADVANCING)
        refresh(core, open);
    if (open->status)
        query_core_call_reply(core_call);
    else
        spans_request(core, open);
}

static enum query_source_status request(struct query_source *source, struct slice name,
                                        enum purpose purpose, enum err *err, struct diag *diag)
{
    *err = ERR_IO;
    struct source_open *open = calloc(1, sizeof(*open));
    struct slice user = source->caller->principal->name;
    if (!open) {
        diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
        return QUERY_SOURCE_FAILED;
    }
    *open = (struct source_open){.core_call.run = open_run,
                                 .source = source,
                                 .name = name,
                                 .purpose = purpose,
                                 .err = ERR_IO};
    query_core_call_send(source->replies, &open->core_call);
    if (!query_core_call_wait(&open->core_call)) {
        diag_set(diag, STOPPING);
        return QUERY_SOURCE_FAILED;
    }
    enum query_source_status status = open->status;
    *err = status ? open->err : ERR_OK;
    if (status == QUERY_SOURCE_FAILED)
        *diag = open->why;
    if (status == QUERY_SOURCE_FORBIDDEN)
        diag_set(diag, "%.*s may not read the topic %.*s%s%.*s.%s%s", (int)user.size,
                 (const char *)user.data, (int)name.size, (const char *)name.data,
                 open->missing_size > 0 ? ": that requires permission to subscribe to " : "",
                 (int)open->missing_size, (const char *)open->missing, open->letters ? " " : "",
                 open->letters ? open->letters : "");
    free(open);
    return status;
}

enum query_source_status query_source_open(struct query_source *source, struct slice name,
                                           struct diag *diag)
{
    enum err err;
    return request(source, name, OPENING, &err, diag);
}

enum err query_source_advance(struct query_source *source, struct diag *diag)
{
    enum err err;
    if (request(source, query_source_name(source), ADVANCING, &err, diag) ==
        QUERY_SOURCE_FORBIDDEN) {
        /* Clients of earlier releases look for the text of the error. */
        const struct diag why = *diag;
        diag_set(diag, "The query has ended: %s. %s", err_text(err), why.text);
    }
    return err;
}

bool query_source_is_at_end(struct query_source *source)
{
    struct diag diag;
    enum err err;
    return request(source, SLICE_NULL, COMPARING, &err, &diag) == QUERY_SOURCE_OK;
}

/* --- closing ---------------------------------------------------------------------------------- */

struct source_close {
    struct query_core_call core_call;
    const struct broker_topic *topic;
};

static void close_run(struct core *core, struct query_core_call *core_call)
{
    struct source_close *closing = CONTAINER_OF(core_call, struct source_close, core_call);
    broker_topic_unref(closing->topic);
    query_core_call_reply(core_call);
}

void query_source_close(struct query_source *source)
{
    struct source_close *closing = source->topic ? calloc(1, sizeof(*closing)) : NULL;
    if (closing) {
        *closing = (struct source_close){.core_call.run = close_run, .topic = source->topic};
        query_core_call_send(source->replies, &closing->core_call);
        if (query_core_call_wait(&closing->core_call))
            free(closing);
    }
    free(source->spans);
    source->topic = NULL;
    source->spans = NULL;
}

/* --- size ------------------------------------------------------------------------------------- */

struct source_size {
    struct query_core_call core_call;
    const struct query_source *source;
    struct broker_routed_batch looks;
    uint64_t bytes;
};

static void sizes_are_known(struct broker_routed_batch *looks)
{
    struct source_size *size = CONTAINER_OF(looks, struct source_size, looks);
    bool is_whole = true;
    for (size_t i = 0; i < looks->count; i++) {
        is_whole &= looks->list[i].size_bytes >= 0;
        size->bytes += (uint64_t)MAX(looks->list[i].size_bytes, (int64_t)0);
    }
    size->bytes = is_whole ? size->bytes : 0;
    free(looks->list);
    query_core_call_reply(&size->core_call);
}

static void size_run(struct core *core, struct query_core_call *core_call)
{
    struct source_size *size = CONTAINER_OF(core_call, struct source_size, core_call);
    size->looks.done = sizes_are_known;
    size->looks.has_sizes = true;
    if (!looks_make(size->source, &size->looks)) {
        query_core_call_reply(core_call);
        return;
    }
    for (size_t i = 0; i < size->looks.count; i++)
        size->looks.list[i].read_committed = size->looks.list[i].may_retry = false;
    broker_routed_all_ends(core, &size->looks);
}

uint64_t query_source_size(const struct query_source *source)
{
    struct source_size *size = calloc(1, sizeof(*size));
    if (!size)
        return 0;
    *size = (struct source_size){.core_call.run = size_run, .source = source};
    query_core_call_send(source->replies, &size->core_call);
    if (!query_core_call_wait(&size->core_call))
        return 0;
    uint64_t bytes = size->bytes;
    free(size);
    return bytes;
}

/* --- suggestions ------------------------------------------------------------------------------ */

struct source_suggest {
    struct query_core_call core_call;
    const struct query_source *source;
    struct slice name;
    char *out;
    size_t out_size;
    bool is_found;
};

static void suggest_run(struct core *core, struct query_core_call *core_call)
{
    struct source_suggest *suggest = CONTAINER_OF(core_call, struct source_suggest, core_call);
    const struct broker_topic *topic = NULL;
    const struct security_principal *principal = suggest->source->caller->principal;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct nearest nearest;
    struct arena arena;
    arena_init(&arena, 0);
    nearest_init(&nearest, suggest->name);
    while (
        (topic = broker_topic_after(core, BROKER_SCOPE_BOTH, topic ? topic->name : SLICE_NULL))) {
        if (!may_read(core, suggest->source, topic->name))
            continue;
        struct slice name = broker_tenant_plain(principal, topic->name, memory);
        name = name.data == memory ? arena_copy(&arena, name) : name;
        if (name.data)
            nearest_offer(&nearest, name);
    }
    suggest->is_found = nearest.best.data != NULL;
    if (suggest->is_found)
        (void)snprintf(suggest->out, suggest->out_size, "%.*s", (int)nearest.best.size,
                       (const char *)nearest.best.data);
    arena_deinit(&arena);
    query_core_call_reply(core_call);
}

bool query_source_suggest(const struct query_source *source, struct slice name, char *out,
                          size_t out_size)
{
    struct source_suggest *suggest = calloc(1, sizeof(*suggest));
    if (!suggest)
        return false;
    *suggest = (struct source_suggest){.core_call.run = suggest_run,
                                       .source = source,
                                       .name = name,
                                       .out = out,
                                       .out_size = out_size};
    query_core_call_send(source->replies, &suggest->core_call);
    if (!query_core_call_wait(&suggest->core_call))
        return false;
    bool is_found = suggest->is_found;
    free(suggest);
    return is_found;
}
