// The members of a share group: they join, say what they read, leave, and fall silent. KIP-932.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/share.h"

#include <stdlib.h>

#include "lib/base/text.h"

#define MEMBER_ID_LENGTH_MAX 36
/* Heartbeat interval while the state of partitions begins. */
#define BEGINNING_HEARTBEAT_MS 200

bool membership_share_is_member_id(struct slice id)
{
    return id.size > 0 && text_utf16_count(id) <= MEMBER_ID_LENGTH_MAX;
}

void membership_share_init(struct group_share *group, struct consumer_env *env, struct slice id,
                           void *owner)
{
    *group = (struct group_share){.env = env,
                                  .id = id,
                                  .epoch = 1, /* the first member makes it 2, as in Kafka */
                                  .target_ms = CONSUMER_NEVER_MS,
                                  .deadline_ms = CONSUMER_NEVER_MS};
    map_init(&group->members, env->random(env));
    list_init(&group->order);
    membership_topics_init(&group->lists, env->budget, env->random(env));
    group->writer = (struct record_writer){.env = env,
                                           .owner = owner,
                                           .facts = {SHARE_FACT_MEMBER, SHARE_FACT_TARGET_EPOCH,
                                                     SHARE_FACT_TARGET, SHARE_FACT_CURRENT},
                                           .is_broken = &group->is_broken};
    codec_output_init(&group->writer.scratch, (size_t)INT32_MAX);
}

void membership_share_deinit(struct group_share *group)
{
    list_for_each_safe (node, following, &group->order)
        membership_share_member_free(group, LIST_ENTRY(node, struct group_share_member, node));
    membership_parts_free(group->env->budget, &group->parts, group->parts.count);
    map_deinit(&group->members);
    membership_topics_deinit(&group->lists);
    codec_output_deinit(&group->writer.scratch);
}

/* --- members --- */

struct group_share_member *membership_share_member_find(const struct group_share *group,
                                                        struct slice id)
{
    return map_get(&group->members, id);
}

static void member_release(struct group_share *group, struct group_share_member *member)
{
    struct budget *budget = group->env->budget;
    struct slice *const texts[] = {&member->id, &member->rack_id, &member->client_id,
                                   &member->client_host};
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        membership_parts_text_free(budget, texts[i]);
    membership_topics_drop(&group->lists, &member->topics);
    membership_parts_free(budget, &member->assigned, member->assigned.count);
    membership_parts_free(budget, &member->target, member->target.count);
    membership_parts_give(budget, member, sizeof(*member));
}

struct group_share_member *membership_share_member_new(struct group_share *group, struct slice id)
{
    struct budget *budget = group->env->budget;
    struct group_share_member *member = membership_parts_take(budget, sizeof(*member));
    if (!member)
        return NULL;
    *member =
        (struct group_share_member){.previous_epoch = -1, .session_deadline_ms = CONSUMER_NEVER_MS};
    bool changed;
    enum err err = membership_parts_text(budget, &member->id, id);
    if (!err)
        err = membership_topics_put(&group->lists, &member->topics, NULL, 0, &changed);
    if (err || !map_put(&group->members, member->id, member, NULL)) {
        member_release(group, member);
        return NULL;
    }
    list_push_back(&group->order, &member->node);
    return member;
}

void membership_share_member_free(struct group_share *group, struct group_share_member *member)
{
    map_remove(&group->members, member->id);
    list_remove(&member->node);
    member_release(group, member);
}

void membership_share_touch(struct group_share *group, struct group_share_member *member,
                            int32_t session_ms)
{
    member->session_deadline_ms = group->env->now_ms + session_ms;
    group->deadline_ms = MIN(group->deadline_ms, member->session_deadline_ms);
}

/* --- partitions that it has begun to read --- */

bool membership_share_has(const struct group_share *group, const struct uuid *topic_id,
                          int32_t index)
{
    const struct group_part part = {.topic = *topic_id, .index = index};
    return membership_parts_has(&group->parts, &part);
}

enum err membership_share_begin(struct group_share *group, const struct group_part *parts,
                                size_t count)
{
    struct group_parts all;
    size_t room = group->parts.count + count;
    enum err err = membership_parts_room(group->env->budget, room, &all);
    if (err)
        return err;
    for (size_t i = 0; i < group->parts.count; i++)
        all.items[all.count++] = group->parts.items[i];
    for (size_t i = 0; i < count; i++)
        if (!membership_parts_has(&group->parts, &parts[i]))
            all.items[all.count++] = parts[i];
    membership_parts_sort(&all);
    if (all.count > group->parts.count) {
        err = membership_parts_set(group->env->budget, &group->parts, &all);
        if (!err)
            membership_share_record_parts(group);
    }
    membership_parts_free(group->env->budget, &all, room);
    return err;
}

enum err membership_share_begun(struct group_share *group, const struct group_part *parts,
                                size_t count)
{
    size_t before = group->parts.count;
    enum err err = membership_share_begin(group, parts, count);
    group->is_beginning = false;
    group->is_pending = group->is_pending || group->parts.count > before;
    group->begun_of = group->topics_seen = 0; /* the next heartbeat looks for others */
    return err;
}

/* Keeps the partitions of the topics that stay; is_gone is asked once for each topic. */
static enum err parts_keep(struct group_share *group,
                           bool (*is_gone)(struct group_share *group, const struct uuid *topic_id,
                                           const struct share_topics *topics),
                           const struct share_topics *topics)
{
    struct group_parts left;
    size_t room = group->parts.count;
    enum err err = membership_parts_room(group->env->budget, room, &left);
    if (err)
        return err;
    bool goes = false;
    for (size_t i = 0; i < room; i++) {
        const struct group_part *part = &group->parts.items[i];
        if (i == 0 || !uuid_equal(&part->topic, &part[-1].topic))
            goes = is_gone(group, &part->topic, topics);
        if (!goes)
            left.items[left.count++] = *part;
    }
    if (left.count < room) {
        group->begun_of = 0;
        err = membership_parts_set(group->env->budget, &group->parts, &left);
        if (!err)
            membership_share_record_parts(group);
    }
    membership_parts_free(group->env->budget, &left, room);
    return err;
}

static int topic_order(const void *a, const void *b)
{
    return memcmp(((const struct uuid *)a)->bytes, ((const struct uuid *)b)->bytes,
                  sizeof(struct uuid));
}

void membership_share_topics_sort(struct share_topics *topics)
{
    if (topics->count > 1)
        qsort(topics->ids, topics->count, sizeof(*topics->ids), topic_order);
}

bool membership_share_topics_have(const struct share_topics *topics, const struct uuid *topic_id)
{
    return topics->count > 0 &&
           bsearch(topic_id, topics->ids, topics->count, sizeof(*topics->ids), topic_order);
}

static bool is_named(struct group_share *group, const struct uuid *topic_id,
                     const struct share_topics *topics)
{
    return membership_share_topics_have(topics, topic_id);
}

enum err membership_share_forget(struct group_share *group, const struct share_topics *topics)
{
    return parts_keep(group, is_named, topics);
}

static bool is_deleted(struct group_share *group, const struct uuid *topic_id,
                       const struct share_topics *topics)
{
    struct consumer_topic topic;
    return !group->env->topic_with_id(group->env, topic_id, &topic);
}

enum err membership_share_tidy(struct group_share *group)
{
    return parts_keep(group, is_deleted, NULL);
}

bool membership_share_has_topic(const struct group_share *group, const struct uuid *topic_id)
{
    size_t low = 0, high = group->parts.count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (topic_order(&group->parts.items[middle].topic, topic_id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < group->parts.count && uuid_equal(&group->parts.items[low].topic, topic_id);
}

/* --- who is in --- */

static void member_drop(struct group_share *group, struct group_share_member *member)
{
    membership_record_member_gone(&group->writer, member->id);
    membership_share_member_free(group, member);
}

static enum err bump(struct group_share *group)
{
    enum err err = membership_share_target_hash(group, &group->hash);
    group->epoch++;
    membership_share_record_epoch(group);
    if (group->members.count > 0)
        return err;
    group->assignment_epoch = group->epoch;
    group->target_ms = CONSUMER_NEVER_MS; /* the next member gets its partitions at once */
    membership_record_target_epoch(&group->writer, group->epoch);
    return err;
}

void membership_share_expire(struct group_share *group)
{
    group->deadline_ms = CONSUMER_NEVER_MS;
    bool is_bumped = false;
    list_for_each_safe (node, following, &group->order) {
        struct group_share_member *member = LIST_ENTRY(node, struct group_share_member, node);
        if (member->session_deadline_ms > group->env->now_ms) {
            group->deadline_ms = MIN(group->deadline_ms, member->session_deadline_ms);
            continue;
        }
        member_drop(group, member);
        is_bumped = true;
    }
    if (is_bumped && bump(group))
        group->is_broken = true;
}

/* --- words for a person, as Kafka's --- */

static enum err member_unknown(const struct group_share *group, struct share_beat *beat)
{
    diag_set(&beat->call.diag, "Member %.*s is not a member of group %.*s.",
             (int)MIN(beat->member_id.size, (size_t)100), (const char *)beat->member_id.data,
             (int)MIN(group->id.size, (size_t)100), (const char *)group->id.data);
    return ERR_MEMBER_UNKNOWN;
}

static enum err member_fenced(const struct group_share_member *member, struct share_beat *beat)
{
    bool is_ahead = beat->member_epoch > member->epoch;
    diag_set(&beat->call.diag,
             "The share group member has a %s member epoch (%d) than the one known by the group "
             "coordinator (%d). The member must abandon all its partitions and rejoin.",
             is_ahead ? "greater" : "smaller", (int)beat->member_epoch, (int)member->epoch);
    return ERR_EPOCH_FENCED;
}

static enum err group_full(const struct group_share_terms *terms, struct share_beat *beat)
{
    diag_set(&beat->call.diag, "The share group has reached its maximum capacity of %d members.",
             (int)terms->size_max);
    return ERR_GROUP_FULL;
}

static enum err leave(struct group_share *group, struct share_beat *beat)
{
    struct group_share_member *member = membership_share_member_find(group, beat->member_id);
    if (!member)
        return member_unknown(group, beat);
    beat->member_epoch_out = SHARE_EPOCH_LEAVE;
    member_drop(group, member);
    if (bump(group))
        group->is_broken = true;
    return ERR_OK;
}

/* --- what a member says of itself --- */

static enum err member_update(struct group_share *group, struct group_share_member *member,
                              const struct share_beat *beat, bool *out_bump)
{
    bool is_new = !member->client_id.data;
    bool changed = is_new;
    enum err err =
        membership_parts_text_update(group->env->budget, &member->rack_id, beat->rack_id, &changed);
    if (!err)
        err = membership_parts_text_update(group->env->budget, &member->client_id, beat->client_id,
                                           &changed);
    if (!err)
        err = membership_parts_text_update(group->env->budget, &member->client_host,
                                           beat->client_host, &changed);
    if (!err && beat->has_topics)
        err = membership_topics_put(&group->lists, &member->topics, beat->topics, beat->topic_count,
                                    out_bump);
    *out_bump = *out_bump || is_new;
    if (!err && (changed || *out_bump))
        membership_share_record_member(group, member);
    return err;
}

/* Topics may have come, grown or gone. */
static enum err topics_refresh(struct group_share *group, bool *is_bumped)
{
    struct consumer_env *env = group->env;
    uint64_t generation = env->topics_generation(env);
    uint64_t before = group->hash;
    if (generation == group->topics_seen && !*is_bumped)
        return ERR_OK;
    enum err err = membership_share_target_hash(group, &group->hash);
    if (!err && group->hash != before)
        *is_bumped = true;
    if (!err && generation != group->topics_seen)
        err = membership_share_tidy(group);
    if (!err)
        group->topics_seen = generation;
    return err;
}

static enum err member_advance(struct group_share *group, struct group_share_member *member)
{
    if (member->epoch == group->assignment_epoch)
        return ERR_OK;
    enum err err = membership_parts_set(group->env->budget, &member->assigned, &member->target);
    if (err)
        return err;
    member->previous_epoch = member->epoch;
    member->epoch = group->assignment_epoch;
    membership_share_record_current(group, member);
    return ERR_OK;
}

static enum err group_advance(struct group_share *group, bool is_bumped, int32_t interval_ms)
{
    is_bumped = is_bumped || (group->is_pending && group->epoch == group->assignment_epoch);
    uint64_t seen = group->topics_seen;
    enum err err = topics_refresh(group, &is_bumped);
    if (!err && is_bumped) {
        group->epoch++;
        membership_share_record_epoch(group);
    }
    if (!err && group->epoch > group->assignment_epoch &&
        membership_share_target_wait_ms(group, interval_ms) == 0)
        err = membership_share_target_make(group);
    if (!err && (is_bumped || seen != group->topics_seen))
        err = membership_share_target_begin(group);
    return err;
}

static enum err answer(const struct group_share_member *member, struct share_beat *beat)
{
    const struct group_parts *parts = &member->assigned;
    struct group_part *items = arena_alloc_array(&beat->arena, parts->count, sizeof(*items));
    if (!items)
        return ERR_NO_MEMORY;
    if (parts->count > 0)
        memcpy(items, parts->items, parts->count * sizeof(*items));
    beat->assignment = (struct group_parts){.items = items, .count = parts->count};
    return ERR_OK;
}

static enum err member_serve(struct group_share *group, struct group_share_member *member,
                             struct share_beat *beat, const struct group_share_terms *terms)
{
    struct group_parts before = {NULL, 0};
    bool is_bumped = false;
    bool is_late = beat->member_epoch != member->epoch; /* the last answer may have been lost */
    enum err err = membership_parts_set(group->env->budget, &before, &member->assigned);
    if (!err)
        err = member_update(group, member, beat, &is_bumped);
    if (!err)
        err = group_advance(group, is_bumped, terms->interval_ms);
    if (!err)
        err = member_advance(group, member);
    beat->has_assignment = beat->member_epoch == 0 || is_late || beat->has_topics ||
                           !membership_parts_equal(&before, &member->assigned);
    if (!err && beat->has_assignment)
        err = answer(member, beat);
    membership_parts_free(group->env->budget, &before, before.count);
    if (err) {
        group->is_broken = true;
        return err;
    }
    membership_share_touch(group, member, terms->session_ms);
    beat->member_epoch_out = member->epoch;
    beat->heartbeat_ms = terms->heartbeat_ms;
    if (group->is_pending || group->epoch > group->assignment_epoch) {
        /* There may be more for the member as soon as the next target is made. */
        int32_t wait_ms = membership_share_target_wait_ms(group, terms->interval_ms);
        beat->heartbeat_ms = MIN(beat->heartbeat_ms, MAX(wait_ms, 1));
    }
    if (group->is_beginning)
        beat->heartbeat_ms = MIN(beat->heartbeat_ms, BEGINNING_HEARTBEAT_MS);
    return ERR_OK;
}

enum err membership_share_beat(struct group_share *group, struct share_beat *beat,
                               const struct group_share_terms *terms)
{
    if (beat->member_epoch == SHARE_EPOCH_LEAVE)
        return leave(group, beat);
    struct group_share_member *member = membership_share_member_find(group, beat->member_id);
    if (!member && group->members.count >= (size_t)terms->size_max)
        return group_full(terms, beat);
    if (!member && beat->member_epoch != 0)
        return member_unknown(group, beat);
    if (member && beat->member_epoch != 0 && beat->member_epoch != member->epoch &&
        beat->member_epoch != member->previous_epoch)
        return member_fenced(member, beat);
    if (!member)
        member = membership_share_member_new(group, beat->member_id);
    return member ? member_serve(group, member, beat, terms) : ERR_NO_MEMORY;
}
