// Has the broker record the copies of masked data, and serves the request that releases one.
// SPDX-License-Identifier: Apache-2.0
//
// A copy must be recorded before its query or its origin is removed. The broker therefore looks for
// new copies in the turn after each change of the masks, the queries or a derived topic.
#include "broker/cluster.h"
#include "broker/derived_links.h"
#include "lib/base/units.h"
#include "schema/mask/state.h"
#include "state/audit/audit.h"

#define RETRY_NS NS_PER_S

/* --- recording -------------------------------------------------------------------------------- */

static void look_in(struct masks *masks, uint64_t delay_ns)
{
    if (!masks->is_stopping)
        core_timer_set(masks->core, &masks->copies.timer,
                       delay_ns ? core_now_ns(masks->core) + delay_ns : 0);
}

static void retry(struct masks *masks, enum err err)
{
    if (!masks->copies.has_failed && !masks->is_stopping)
        log_warn(core_logger(masks->core), "mask",
                 "cannot store the sources of the copies of masked data yet: %s", err_text(err));
    masks->copies.has_failed = true;
    look_in(masks, RETRY_NS);
}

static void store_done(struct broker_call *call)
{
    struct masks *masks = CONTAINER_OF(call, struct masks, copies.store);
    masks->copies.is_storing = false;
    if (call->err) {
        retry(masks, call->err);
        return;
    }
    masks->copies.has_failed = false;
    look_in(masks, 0);
}

static void look_run(struct core *core, struct core_timer *timer)
{
    struct masks *masks = CONTAINER_OF(timer, struct masks, copies.timer);
    bool is_due = false;
    mask_table_halt_check(masks);
    enum err err = broker_derived_links_notice(core, &is_due);
    if (err) {
        retry(masks, err);
    } else if (is_due && !masks->copies.is_storing) {
        masks->copies.is_storing = true;
        masks->copies.store = (struct broker_call){.done = store_done};
        broker_derived_links_store(core, &masks->copies.store);
    } else if (!broker_table_has_shared(core) || !broker_cluster_is_known(core)) {
        look_in(masks, RETRY_NS);
    }
}

static void topic_changed(struct masks *masks, const struct broker_topic *topic)
{
    if (topic && broker_table_count(masks->core, BROKER_TABLE_MASK) > 0 &&
        broker_derived_is_possible(masks->core, topic->name))
        look_in(masks, 0);
}

static void local_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    topic_changed(CONTAINER_OF(listener, struct masks, copies.local), after ? after : before);
}

static void cluster_changed(struct broker_topic_listener *listener,
                            const struct broker_topic *before, const struct broker_topic *after)
{
    topic_changed(CONTAINER_OF(listener, struct masks, copies.cluster), after ? after : before);
}

void mask_copies_table_replaced(struct core *core, enum broker_table_id id)
{
    struct broker_masker *masker = broker_mask_masker(core);
    if (masker && core_id(core) == 0 && (id == BROKER_TABLE_MASK || id == BROKER_TABLE_LETTERS))
        look_in(CONTAINER_OF(masker, struct masks, masker), 0);
}

void mask_copies_init(struct masks *masks)
{
    masks->copies.local.changed = local_changed;
    masks->copies.cluster.changed = cluster_changed;
    broker_topic_listen(masks->core, &masks->copies.local);
    broker_cluster_listen(masks->core, &masks->copies.cluster);
    core_timer_init(&masks->copies.timer, look_run);
    look_in(masks, 0);
}

void mask_copies_deinit(struct masks *masks)
{
    core_timer_cancel(masks->core, &masks->copies.timer);
    list_remove(&masks->copies.local.node);
    list_remove(&masks->copies.cluster.node);
}

/* --- releasing -------------------------------------------------------------------------------- */

struct release {
    struct mask_request *request;
    struct broker_derived_links_release links;
};

static void release_done(struct broker_call *call)
{
    struct release *release = CONTAINER_OF(call, struct release, links.call);
    struct mask_request *request = release->request;
    struct core *core = request->masks->core;
    if ((!call->err || call->err == ERR_TIMEOUT) && audit_is_on(core)) {
        struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
        mask_request_audit_begin(request, "release", "topic", w);
        json_flag(w, "unconfirmed", call->err != ERR_OK);
        audit_change(core, AUDIT_MASK_RELEASE, w);
    }
    if (call->err == ERR_NOT_FOUND)
        diag_set(&request->diag, "The topic has no former source to release. To open a topic that "
                                 "a query or an origin still fills, give it a mask of its own.");
    else if (call->err == ERR_BUSY)
        diag_set(&request->diag, "The sources of the topic are not known yet. Try again later.");
    if (call->err) {
        mask_request_fail(request, call->err);
        return;
    }
    const char *rest = broker_derived_reason(broker_derived_judge(core, NULL, release->links.name));
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "name", request->name);
    json_array(w, "warnings");
    if (rest)
        json_text(w, NULL, rest);
    json_end(w);
    mask_request_respond(request, w);
}

void mask_copies_release(void *arg, struct slice query, struct admin_call *call)
{
    struct mask_request *request = mask_request_new_change(arg, call);
    if (!request)
        return;
    if (request->name.size == 0 || request->name.size > BROKER_TOPIC_NAME_SIZE_MAX) {
        diag_set(&request->diag, "The request needs the name of a topic or a table.");
        mask_request_fail(request, ERR_INVALID);
        return;
    }
    struct release *release = arena_alloc(&request->arena, sizeof(*release));
    struct slice name = mask_request_topic(request, request->name);
    if (!release || !name.data) {
        mask_request_fail(request, ERR_NO_MEMORY);
        return;
    }
    *release = (struct release){request, {.call.done = release_done, .name = name}};
    broker_derived_links_release(request->masks->core, &release->links);
}
