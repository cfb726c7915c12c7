// Explains why a group makes no progress, like leat group why: /api/v1/groups/why?group=G.
// SPDX-License-Identifier: Apache-2.0
//
// If progress could change the diagnosis, the offsets are polled for watch=MILLISECONDS (default
// 3000). With type=jetstream the group is STREAM/CONSUMER, and JetStream's reply is returned.
#include <stdlib.h>

#include "broker/cluster.h"
#include "http/admin/not_yet.h"
#include "http/console/group_state.h"
#include "http/console/request.h"
#include "http/console/state.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"

#define WATCH_MS_MAX     60000
#define WATCH_STEP_MS    250
#define ANSWER_SIZE_MAX  ((size_t)1 << 20)
#define CONSUMER_SUBJECT "$JS.API.CONSUMER.WHY."

struct reason {
    struct console_group_state info;
    struct console_request request;
    struct core_timer timer;
    struct admin_call *call;
    uint8_t *memory; /* decoded group name */
    struct arena arena;
    struct text subject;
    uint32_t account;
    int64_t watch_ms;
};

static void reason_free(struct reason *reason)
{
    text_deinit(&reason->subject);
    arena_deinit(&reason->arena);
    free(reason->memory);
    free(reason);
}

/* --- groups ----------------------------------------------------------------------------------- */

static void respond(const struct reason *reason, const struct group_why_answer *why)
{
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "reason", membership_why_name(why->reason));
    json_bool(w, "stuck", why->stuck);
    json_int(w, "lag", why->lag);
    json_text(w, "what", why->what);
    if (why->fix)
        json_text(w, "fix", why->fix);
    else
        json_null(w, "fix");
    if (why->partition) {
        json_string(w, "topic", why->partition->topic);
        json_int(w, "partition", why->partition->partition);
        json_int(w, "committed", why->partition->committed);
    }
    console_respond(reason->call, w);
}

static void watch_step(struct core *core, struct core_timer *timer)
{
    struct reason *reason = CONTAINER_OF(timer, struct reason, timer);
    reason->info.why.watched_ms += WATCH_STEP_MS;
    console_group_state_poll(&reason->info);
}

/* Diagnoses the group, using names as the caller's account sees them. */
static enum err decide(const struct console_group_state *info, struct arena *arena,
                       struct group_why_answer *out)
{
    const struct security_principal *principal = info->caller.principal;
    struct group_why_facts why = info->why;
    if (!broker_tenant_is(principal))
        return membership_why_decide(&why, arena, out);
    why.group = broker_account_id_plain(why.group);
    why.partitions = arena_alloc_array(arena, why.partition_count, sizeof(*why.partitions));
    for (size_t i = 0; why.partitions && i < why.partition_count; i++) {
        struct group_why_partition *part = &why.partitions[i];
        *part = info->why.partitions[i];
        uint8_t *memory = arena_alloc(arena, BROKER_TOPIC_NAME_SIZE_MAX);
        if (!memory)
            return ERR_NO_MEMORY;
        part->topic = broker_tenant_plain(principal, part->topic, memory);
    }
    return why.partitions ? membership_why_decide(&why, arena, out) : ERR_NO_MEMORY;
}

static void on_group_state(struct console_group_state *info)
{
    struct reason *reason = CONTAINER_OF(info, struct reason, info);
    struct group_why_answer why;
    struct arena arena;
    arena_init(&arena, ANSWER_SIZE_MAX);
    enum err err = info->failed ? ERR_NO_MEMORY : decide(info, &arena, &why);
    if (!err && membership_why_may_pass(&why) && info->why.watched_ms < reason->watch_ms &&
        admin_peer(reason->call)) {
        arena_deinit(&arena);
        core_timer_set(info->core, &reason->timer,
                       core_now_ns(info->core) + WATCH_STEP_MS * NS_PER_MS);
        return;
    }
    if (err)
        console_fail(reason->call, err, "");
    else
        respond(reason, &why);
    arena_deinit(&arena);
    console_group_state_deinit(info);
    reason_free(reason);
}

/* --- JetStream consumers ---------------------------------------------------------------------- */

static void on_consumer_reply(struct console_request *request, enum err err)
{
    struct reason *reason = CONTAINER_OF(request, struct reason, request);
    if (err)
        console_fail(reason->call, err, "JetStream did not respond.");
    else
        admin_answer(reason->call, 200, text_slice(&request->reply));
    text_deinit(&request->reply);
    reason_free(reason);
}

/* Returns false if the name is not a valid STREAM/CONSUMER pair. */
static bool consumer_request(struct reason *reason, struct console *console)
{
    struct slice name = reason->info.group;
    const uint8_t *slash = name.size > 0 ? memchr(name.data, '/', name.size) : NULL;
    if (!slash)
        return false;
    size_t size = (size_t)(slash - name.data);
    text_add_text(&reason->subject, CONSUMER_SUBJECT);
    text_add(&reason->subject, slice_make(name.data, size));
    text_add_text(&reason->subject, ".");
    text_add(&reason->subject, slice_make(slash + 1, name.size - size - 1));
    if (reason->subject.failed || !subject_is_literal(text_slice(&reason->subject)))
        return false;
    const struct bus_outbound_message outbound = {.account = reason->account,
                                                  .to = text_slice(&reason->subject)};
    reason->request = (struct console_request){.core = reason->info.core,
                                               .bus = console->options.bus,
                                               .is_for_jetstream = true,
                                               .done = on_consumer_reply};
    console_request_send(&reason->request, &outbound);
    return true;
}

/* --- the endpoint ----------------------------------------------------------------------------- */

/* Returns an error message if the caller is not authorized, or NULL. A consumer is authorized
 * through its stream's topic, which has the name of the stream. */
static const char *authorize(struct reason *reason, const struct console *console, bool is_consumer)
{
    struct console_group_state *info = &reason->info;
    const struct security_principal *principal = info->caller.principal;
    struct slice name = info->group;
    const uint8_t *slash = is_consumer && name.size > 0 ? memchr(name.data, '/', name.size) : NULL;
    if (slash)
        name.size = (size_t)(slash - name.data);
    if (is_consumer)
        name = broker_tenant_topic(principal, name, &reason->arena);
    else
        name = info->group = broker_tenant_id(principal, name, &reason->arena);
    return !principal->permissions && console_account(console, reason->call, &reason->account) &&
                   broker_authorizer_allows(info->core, &info->caller,
                                            is_consumer ? SECURITY_ACL_TOPIC : SECURITY_ACL_GROUP,
                                            SECURITY_ACL_DESCRIBE, name)
               ? NULL
               : "You are not authorized to describe this group.";
}

void console_group_why(void *arg, struct slice query, struct admin_call *call)
{
    struct console *console = arg;
    struct reason *reason = calloc(1, sizeof(*reason));
    struct slice type = SLICE_NULL, watch = SLICE_NULL;
    if (!reason) {
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    reason->call = call;
    reason->watch_ms = 3000;
    text_init(&reason->subject);
    arena_init(&reason->arena, 0);
    core_timer_init(&reason->timer, watch_step);
    reason->info.core = reactor_core(console->options.reactor, 0);
    reason->info.done = on_group_state;
    console_caller(call, &reason->info.caller);
    enum err err = console_parameter(query, "group", &reason->memory, &reason->info.group);
    bool is_consumer =
        admin_http_query(query, "type", &type) && slice_equal_text(type, "jetstream");
    if (!err && admin_http_query(query, "watch", &watch) &&
        (!text_parse_i64(watch, &reason->watch_ms) || reason->watch_ms > WATCH_MS_MAX))
        err = ERR_INVALID;
    const char *error = err ? NULL : authorize(reason, console, is_consumer);
    if (error) {
        admin_refuse(call, 403, error);
    } else if (!err && !is_consumer && !broker_cluster_is_known(reason->info.core)) {
        admin_refuse(call, 503, ADMIN_NOT_YET);
    } else if (!err && !is_consumer) {
        console_group_state_collect(&reason->info);
        return;
    } else if (!err && consumer_request(reason, console)) {
        return;
    } else {
        console_fail(call, err ? err : ERR_INVALID, "");
    }
    reason_free(reason);
}
