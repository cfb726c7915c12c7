// Share sessions: which partitions a member reads through one connection, call after call.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "state/share/share_state.h"

#define EPOCH_FINAL (-1)
#define PARTS_MIN   16

static struct share_session *session_find(struct share_group *group, struct slice member_id)
{
    struct share_session *session = map_get(&group->by_member, member_id);
    return session && !session->is_gone ? session : NULL;
}

static struct session_part *session_part_find(const struct share_session *session,
                                              const struct share_call_part *part)
{
    const struct group_part place = {.topic = part->topic_id, .index = part->index};
    return map_get(&session->by_place, slice_make(&place, sizeof(place)));
}

void share_session_rest(struct share_session *session, const struct share_call_part *part)
{
    struct share_cursor *cursor = part->cursor;
    bool is_at_end = cursor->is_ready && !cursor->reader && cursor->limit >= 0 &&
                     cursor->cursor.start == cursor->cursor.end &&
                     cursor->cursor.end >= cursor->limit;
    if (session->is_gone || part->err || !is_at_end)
        return;
    struct session_part *own = session_part_find(session, part);
    if (!own || !own->is_listed || own->cursor)
        return;
    own->cursor = cursor;
    list_push_back(&cursor->resting, &own->rest_node);
    list_remove(&own->node);
    list_push_back(&session->resting, &own->node);
    share_cursor_watch(cursor);
}

void share_session_wake(struct session_part *part)
{
    if (!part->cursor)
        return;
    part->cursor = NULL;
    list_remove(&part->rest_node);
    list_remove(&part->node);
    list_push_back(&part->session->woken, &part->node);
}

static void session_part_free(struct share_group *group, struct share_session *session,
                              struct session_part *part)
{
    struct share_cursor *cursor = part->cursor;
    share_session_wake(part);
    if (cursor && list_empty(&cursor->resting) && list_empty(&cursor->waiters))
        broker_watch_disarm(group->shares->core, &cursor->watch);
    map_remove(&session->by_place, slice_make(&part->part, sizeof(part->part)));
    list_remove(&part->node);
    session->part_count--;
    free(part);
    budget_release(group->shares->budget, sizeof(*part));
}

void share_session_free(struct share_group *group, struct share_session *session)
{
    if (map_get(&group->by_member, session->member_id) == session)
        map_remove(&group->by_member, session->member_id);
    list_remove(&session->node);
    group->shares->session_count--;
    list_splice_back(&session->woken, &session->parts);
    list_splice_back(&session->woken, &session->resting);
    list_for_each_safe (node, following, &session->woken)
        session_part_free(group, session, LIST_ENTRY(node, struct session_part, node));
    map_deinit(&session->by_place);
    budget_release(group->shares->budget, sizeof(*session) + session->member_id.size);
    free(session);
}

void share_session_end(struct share_group *group, struct share_session *session)
{
    uint64_t owner = session->owner;
    bool is_stopped = session->is_stopped;
    session->is_gone = true;
    if (!session->is_busy)
        share_session_free(group, session);
    if (is_stopped)
        return;
    list_for_each_safe (node, following, &group->cursors) {
        struct share_cursor *cursor = LIST_ENTRY(node, struct share_cursor, node);
        if (cursor->cursor.run_count > 0)
            share_dead_letter_refresh(cursor);
        if (!share_cursor_release(&cursor->cursor, owner))
            continue;
        share_cursor_write(cursor, NULL);
        share_cursor_wake(cursor);
    }
}

static enum err session_new(struct share_group *group, const struct share_call *call,
                            struct share_session **out)
{
    struct shares *shares = group->shares;
    const struct broker_settings *settings = broker_settings_now(shares->core);
    struct share_session *old = session_find(group, call->member_id);
    size_t size = sizeof(*old) + call->member_id.size;
    uint64_t owner = old && !old->is_busy ? old->owner : ++shares->owner_last;
    if (!old && shares->session_count >= (size_t)settings->group_share_max_share_sessions)
        return ERR_LIMIT;
    if (!budget_charge(shares->budget, size))
        return ERR_NO_MEMORY;
    struct share_session *session = calloc(1, size);
    if (session) {
        memcpy(session + 1, call->member_id.data, call->member_id.size);
        session->member_id = slice_make(session + 1, call->member_id.size);
    }
    if (!session || !map_put(&group->by_member, session->member_id, session, NULL)) {
        free(session);
        budget_release(shares->budget, size);
        return ERR_NO_MEMORY;
    }
    if (old)
        old->is_gone = true;
    if (old && !old->is_busy)
        share_session_free(group, old);
    session->client = call->client;
    session->owner = owner;
    list_init(&session->parts);
    list_init(&session->resting);
    list_init(&session->woken);
    map_init(&session->by_place, core_random(shares->core));
    shares->session_count++;
    list_push_back(&group->sessions, &session->node);
    *out = session;
    return ERR_OK;
}

void share_session_list(struct share_session *session, struct share_call_part *part)
{
    if (part->is_listed)
        return;
    struct session_part *own = session_part_find(session, part);
    part->is_listed = true;
    part->is_first = own && !own->is_listed;
    if (own)
        own->is_listed = true;
}

/* With what is named the session's parts change; those are marked with this call's epoch. */
static enum err session_add(struct share_group *group, struct share_session *session,
                            const struct share_call_part *named)
{
    struct budget *budget = group->shares->budget;
    const struct group_part place = {.topic = named->topic_id, .index = named->index};
    struct session_part *part = map_get(&session->by_place, slice_make(&place, sizeof(place)));
    if (part) {
        part->epoch = session->epoch;
        if (named->forgotten)
            session_part_free(group, session, part);
        else
            share_session_wake(part);
        return ERR_OK;
    }
    if (named->forgotten)
        return ERR_OK;
    if (!budget_charge(budget, sizeof(*part)))
        return ERR_NO_MEMORY;
    part = malloc(sizeof(*part));
    if (part)
        *part = (struct session_part){.session = session, .part = place, .epoch = session->epoch};
    if (!part ||
        !map_put(&session->by_place, slice_make(&part->part, sizeof(part->part)), part, NULL)) {
        free(part);
        budget_release(budget, sizeof(*part));
        return ERR_NO_MEMORY;
    }
    list_push_back(&session->parts, &part->node);
    session->part_count++;
    return ERR_OK;
}

/* Returns false if out of memory. */
static bool parts_add(struct share_call *call, struct share_call_part *part)
{
    if (call->part_count == call->part_capacity) {
        size_t capacity = MAX(2 * call->part_capacity, (size_t)PARTS_MIN);
        struct share_call_part **parts =
            arena_alloc_array(&call->arena, capacity, sizeof(struct share_call_part *));
        if (!parts)
            return false;
        for (size_t i = 0; i < call->part_count; i++)
            parts[i] = call->parts[i];
        call->parts = parts;
        call->part_capacity = capacity;
    }
    part->call = call;
    list_init(&part->waiting);
    call->parts[call->part_count++] = part;
    return true;
}

static bool parts_add_own(struct share_call *call, const struct session_part *own)
{
    struct share_call_part *part = arena_alloc(&call->arena, sizeof(*part));
    if (!part)
        return false;
    *part = (struct share_call_part){
        .topic_id = own->part.topic, .index = own->part.index, .is_listed = own->is_listed};
    return parts_add(call, part);
}

bool share_session_take_woken(struct share_call *call)
{
    struct list *node = list_first(&call->session->woken);
    if (!node)
        return false;
    if (!parts_add_own(call, LIST_ENTRY(node, struct session_part, node))) {
        call->is_over = true; /* the next call takes it */
        return false;
    }
    list_remove(node);
    list_push_back(&call->session->parts, node);
    return true;
}

/* Adds the named partitions, and then the session's other partitions unless they rest. */
static enum err parts_fill(struct share_call *call, struct share_session *session)
{
    for (size_t i = 0; i < call->named_count; i++)
        if (!parts_add(call, &call->named[i]))
            return ERR_NO_MEMORY;
    if (!call->is_fetch || call->is_final)
        return ERR_OK;
    list_splice_back(&session->parts, &session->woken);
    list_for_each (node, &session->parts) {
        const struct session_part *part = LIST_ENTRY(node, struct session_part, node);
        if (part->epoch != session->epoch && !parts_add_own(call, part))
            return ERR_NO_MEMORY;
    }
    call->rotated_count = call->part_count;
    return ERR_OK;
}

enum err share_session_enter(struct share_group *group, struct share_call *call,
                             struct share_session **out)
{
    struct share_session *session = session_find(group, call->member_id);
    enum err err = ERR_OK;
    call->is_final = call->epoch == EPOCH_FINAL;
    if (call->epoch == 0)
        err = call->is_fetch ? session_new(group, call, &session) : ERR_SEQUENCE;
    else if (!session)
        err = ERR_NOT_FOUND;
    else if (session->is_busy || (!call->is_final && session->epoch != call->epoch))
        err = ERR_SEQUENCE;
    if (err)
        return err;
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    session->client = call->client;
    for (size_t i = 0; i < call->named_count && call->is_fetch && !err; i++)
        err = session_add(group, session, &call->named[i]);
    if (!err)
        err = parts_fill(call, session);
    if (err)
        return err;
    session->is_busy = true;
    session->call = call;
    *out = session;
    return ERR_OK;
}
