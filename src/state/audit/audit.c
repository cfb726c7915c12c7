// Collects audit events on core 0, counts repeated denials, and appends batches to the topic.
// SPDX-License-Identifier: Apache-2.0
#include "state/audit/audit.h"

#include <stdlib.h>

#include "broker/settings.h"
#include "lib/base/map.h"
#include "lib/base/shrinkable.h"
#include "lib/record/build.h"
#include "state/audit/forward.h"

#define MINUTE_NS      UINT64_C(60000000000)
#define BATCH_SIZE_MAX SHRINKABLE("audit: bytes of a batch", (size_t)1 << 20, 1)

enum audit_kind {
    KIND_REFUSAL,
    KIND_COUNTED, /* repetitions of this change are counted, as for a denial */
    KIND_CHANGE,
};

static const struct {
    const char *name;
    enum audit_kind kind;
} actions[] = {
#define AUDIT_EXEMPTION(id)
#define AUDIT_ACTION(id, name)  [AUDIT_##id] = {name, KIND_CHANGE},
#define AUDIT_COUNTED(id, name) [AUDIT_##id] = {name, KIND_COUNTED},
#include "state/audit/action.def"
};

/* The distinct events of one kind in this minute. */
struct audit_tracked {
    size_t count;
    size_t size;
};

struct audit_event {
    struct core_message message;
    struct list node;
    enum audit_kind kind;
    int64_t time_ms;
    uint64_t repeats; /* repetitions since it was written */
    size_t size;
    uint8_t text[] COUNTED_BY(size);
};

/* Only core 0 accesses this state, except for the lost counter. */
struct audit {
    struct core *core;
    struct list queue; /* struct audit_event, not yet written */
    size_t queue_size;
    struct map refusals; /* this minute's denials and counted changes, by their JSON */
    struct audit_tracked tracked[KIND_CHANGE];
    uint64_t omitted; /* denials over the limit in this minute */
    struct core_timer minute;
    _Atomic uint64_t lost; /* events dropped for lack of memory or queue space */
    bool is_busy;          /* the topic creation or an append is in flight */
    struct broker_topic_create create;
    struct broker_append append;
    struct audit_forward forward;
};

static struct audit *audit_of(struct core *core)
{
    return core_slot_get(reactor_core(core_reactor(core), 0), CORE_SLOT_AUDIT);
}

bool audit_is_on(struct core *core)
{
    return broker_settings_now(core)->audit_log;
}

/* --- events ----------------------------------------------------------------------------------- */

static void count_lost(struct core *core)
{
    atomic_fetch_add_explicit(&audit_of(core)->lost, 1, memory_order_relaxed);
}

/* Returns NULL and counts the event as lost if memory is short. */
static struct audit_event *event_new(struct core *core, struct slice text)
{
    struct budget *budget = reactor_budget(core_reactor(core));
    size_t size = sizeof(struct audit_event) + text.size;
    struct audit_event *event = budget_charge_passing(budget, size) ? malloc(size) : NULL;
    if (!event) {
        count_lost(core);
        return NULL;
    }
    *event = (struct audit_event){.time_ms = core_wall_ms(core), .size = text.size};
    memcpy(event->text, text.data, text.size);
    return event;
}

static void event_free(struct core *core, struct audit_event *event)
{
    budget_release(reactor_budget(core_reactor(core)), sizeof(*event) + event->size);
    free(event);
}

static struct slice text_of(const struct audit_event *event)
{
    return slice_make(event->text, event->size);
}

static void queue_clear(struct audit *audit)
{
    struct list *node;
    while ((node = list_pop_front(&audit->queue)) != NULL)
        event_free(audit->core, LIST_ENTRY(node, struct audit_event, node));
    audit->queue_size = 0;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void write_next(struct audit *audit);

/* Adds a "lost" event, so that readers of the log can see that events were dropped. */
static void add_lost(struct audit *audit, struct build *build)
{
    uint64_t lost = atomic_exchange_explicit(&audit->lost, 0, memory_order_relaxed);
    if (lost == 0)
        return;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "event", "lost");
    json_uint(w, "count", lost);
    json_end(w);
    const struct build_record record = {.timestamp_ms = core_wall_ms(audit->core),
                                        .value = text_slice(&text)};
    if (text.failed || build_add(build, &record) != ERR_OK)
        atomic_fetch_add_explicit(&audit->lost, lost, memory_order_relaxed);
    text_deinit(&text);
}

/* Moves queued events into the batch until it is full. The first event always fits. */
static enum err batch_fill(struct audit *audit, struct build *build)
{
    size_t size = 0;
    enum err err = ERR_OK;
    while (!err && !list_empty(&audit->queue) && size < BATCH_SIZE_MAX) {
        struct audit_event *event = LIST_ENTRY(list_first(&audit->queue), struct audit_event, node);
        const struct build_record record = {.timestamp_ms = event->time_ms,
                                            .value = text_of(event)};
        err = build_add(build, &record);
        if (err)
            break;
        size += event->size;
        audit->queue_size -= event->size;
        list_remove(&event->node);
        event_free(audit->core, event);
    }
    add_lost(audit, build);
    return err;
}

static enum err batch_build(struct audit *audit, struct buf_range *out)
{
    struct build build;
    struct codec_output batch;
    build_init(&build, 2 * AUDIT_QUEUE_SIZE_MAX);
    codec_output_init(&batch, 2 * AUDIT_QUEUE_SIZE_MAX);
    enum err err = batch_fill(audit, &build);
    if (!err)
        err = build_finish(&build, &batch);
    struct buf *buf = err ? NULL : buf_pool_get(core_buffers(audit->core), batch.size);
    if (buf) {
        memcpy(buf->data, batch.data, batch.size);
        *out = (struct buf_range){.buf = buf, .size = (uint32_t)batch.size};
    }
    build_deinit(&build);
    codec_output_deinit(&batch);
    return err || buf ? err : ERR_NO_MEMORY;
}

/* Also drops the queued events, which could not be written either. */
static void write_failed(struct audit *audit, enum err err, const char *detail)
{
    log_error(core_logger(audit->core), "audit",
              "cannot write the audit log; events are lost: %s%s%s", err_text(err),
              detail[0] ? ": " : "", detail);
    queue_clear(audit);
}

static void write_done(struct broker_call *call)
{
    struct audit *audit = CONTAINER_OF(call, struct audit, append.call);
    struct core *core = audit->core;
    buf_unref(audit->append.batch.buf);
    audit->is_busy = false;
    if (call->err)
        write_failed(audit, call->err, call->diag.text);
    audit_forward_wake(&audit->forward);
    write_next(audit);
    broker_release(core);
}

static void topic_created(struct broker_call *call)
{
    struct audit *audit = CONTAINER_OF(call, struct audit, create.call);
    audit->is_busy = false;
    if (call->err && call->err != ERR_EXISTS)
        write_failed(audit, call->err, call->diag.text);
    write_next(audit);
    broker_release(audit->core);
}

/* Only one batch is in flight; events that arrive meanwhile form the next one. */
static void write_next(struct audit *audit)
{
    struct core *core = audit->core;
    if (audit->is_busy || list_empty(&audit->queue))
        return;
    const struct broker_topic *topic =
        broker_topic_find(core, BROKER_SCOPE_LOCAL, SLICE_LITERAL(AUDIT_TOPIC));
    audit->is_busy = true;
    broker_hold(core);
    if (!topic) {
        audit->create = audit_forward_topic(BROKER_SCOPE_LOCAL);
        audit->create.call.done = topic_created;
        broker_topic_create(core, &audit->create);
        return;
    }
    audit->append = (struct broker_append){.call.done = write_done, .origin = BROKER_ORIGIN_SERVER};
    enum err err = batch_build(audit, &audit->append.batch);
    if (err)
        broker_call_fail(core, &audit->append.call, err);
    else
        broker_append(core, topic, 0, &audit->append);
}

static void queue_add(struct audit *audit, struct audit_event *take_event)
{
    if (audit->queue_size + take_event->size > AUDIT_QUEUE_SIZE_MAX) {
        count_lost(audit->core);
        event_free(audit->core, take_event);
        return;
    }
    audit->queue_size += take_event->size;
    list_push_back(&audit->queue, &take_event->node);
}

/* --- denials ---------------------------------------------------------------------------------- */

/* Queues a copy of the JSON object with one counter field added. */
static void queue_count(struct audit *audit, struct slice text, const char *field, uint64_t count)
{
    struct text more = {0};
    struct json_writer *w = JSON_WRITER(&more, JSON_PLAIN);
    text_add(&more, slice_make(text.data, text.size - 1));
    json_uint(w, field, count);
    json_end(w);
    struct audit_event *event = more.failed ? NULL : event_new(audit->core, text_slice(&more));
    if (event)
        queue_add(audit, event);
    text_deinit(&more);
}

static void refusals_end(struct audit *audit)
{
    struct audit_event *event;
    size_t position = 0;
    core_timer_cancel(audit->core, &audit->minute);
    while ((event = map_next(&audit->refusals, &position)) != NULL) {
        if (event->repeats > 0)
            queue_count(audit, text_of(event), "repeats", event->repeats);
        event_free(audit->core, event);
    }
    if (audit->omitted > 0)
        queue_count(audit, SLICE_LITERAL("{\"event\":\"refusals\"}"), "count", audit->omitted);
    map_deinit(&audit->refusals);
    map_init(&audit->refusals, core_random(audit->core));
    memset(audit->tracked, 0, sizeof(audit->tracked));
    audit->omitted = 0;
}

static void minute_ends(struct core *core, struct core_timer *timer)
{
    struct audit *audit = CONTAINER_OF(timer, struct audit, minute);
    refusals_end(audit);
    write_next(audit);
}

/* Returns true if the event must be written now; otherwise it is only counted. A change beyond the
 * limits is always written, so that no flood of other events can hide it. */
static bool is_new(struct audit *audit, enum audit_kind kind, struct slice text)
{
    struct audit_tracked *tracked = &audit->tracked[kind];
    struct audit_event *before = map_get(&audit->refusals, text);
    if (before) {
        before->repeats++;
        return false;
    }
    if (!core_timer_is_set(&audit->minute))
        core_timer_set(audit->core, &audit->minute, core_now_ns(audit->core) + MINUTE_NS);
    if (tracked->count >= AUDIT_REFUSALS_MAX ||
        tracked->size + text.size > AUDIT_REFUSALS_SIZE_MAX) {
        audit->omitted += kind == KIND_REFUSAL;
        return kind != KIND_REFUSAL;
    }
    struct audit_event *event = event_new(audit->core, text);
    if (event && !map_put(&audit->refusals, text_of(event), event, NULL))
        event_free(audit->core, event);
    else if (event)
        *tracked = (struct audit_tracked){tracked->count + 1, tracked->size + text.size};
    return true;
}

/* --- public functions ------------------------------------------------------------------------- */

static void on_event(struct core *core, struct core_message *message)
{
    struct audit_event *event = CONTAINER_OF(message, struct audit_event, message);
    struct audit *audit = audit_of(core);
    if (event->kind != KIND_CHANGE && !is_new(audit, event->kind, text_of(event))) {
        event_free(core, event);
        return;
    }
    queue_add(audit, event);
    write_next(audit);
}

static void event_end(struct core *core, enum audit_kind kind, struct json_writer *w)
{
    struct text *event = w->out;
    json_end(w);
    struct audit_event *copy = event->failed ? NULL : event_new(core, text_slice(event));
    if (event->failed)
        count_lost(core);
    text_deinit(event);
    if (!copy)
        return;
    copy->kind = kind;
    copy->message.run = on_event;
    core_send(core, 0, &copy->message);
}

void audit_begin(struct json_writer *w, const char *event, const char *api, struct slice user)
{
    struct text principal = {0};
    text_add_text(&principal, "User:");
    text_add(&principal, user);
    json_object(w, NULL);
    json_text(w, "event", event);
    json_text(w, "api", api);
    json_string(w, "principal", text_slice(&principal));
    w->out->failed |= principal.failed;
    text_deinit(&principal);
}

void audit_change(struct core *core, enum audit_action action, struct json_writer *w)
{
    CHECK(audit_action_is_change(action));
    json_text(w, "action", actions[action].name);
    event_end(core, actions[action].kind, w);
}

void audit_refusal(struct core *core, struct json_writer *w)
{
    event_end(core, KIND_REFUSAL, w);
}

void audit_finish(struct core *core)
{
    struct audit *audit = audit_of(core);
    refusals_end(audit);
    write_next(audit);
}

/* --- the module ------------------------------------------------------------------------------- */

static enum err audit_open(struct core *core)
{
    struct audit *audit = calloc(1, sizeof(*audit));
    if (!audit)
        return ERR_NO_MEMORY;
    audit->core = core;
    list_init(&audit->queue);
    map_init(&audit->refusals, core_random(core));
    core_timer_init(&audit->minute, minute_ends);
    audit_forward_init(&audit->forward, core);
    core_slot_set(core, CORE_SLOT_AUDIT, audit);
    return ERR_OK;
}

static void audit_drain(struct core *core)
{
    audit_of(core)->forward.is_stopped = true;
}

static void audit_close(struct core *core)
{
    struct audit *audit = core_slot_get(core, CORE_SLOT_AUDIT);
    struct audit_event *event;
    size_t position = 0;
    if (!audit)
        return;
    queue_clear(audit);
    while ((event = map_next(&audit->refusals, &position)) != NULL)
        event_free(core, event);
    map_deinit(&audit->refusals);
    core_timer_cancel(core, &audit->minute);
    audit_forward_deinit(&audit->forward);
    free(audit);
    core_slot_set(core, CORE_SLOT_AUDIT, NULL);
}

const struct broker_module audit_module = {
    .open = audit_open, .drain = audit_drain, .close = audit_close};
