// Computes the target assignment of a share group.
// SPDX-License-Identifier: Apache-2.0
//
// If all members subscribe to the same topics, all partitions are spread over them together: each
// goes to one member, or to as many as are needed for every member to have one. Members keep their
// previous partitions as far as balance allows. If subscriptions differ, each topic is spread over
// its own subscribers.
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/hash.h"
#include "state/membership/share.h"

/* Limit on the partitions assigned to all members together. */
#define PARTS_MAX ((size_t)1 << 22)

/* --- subscribed topics --- */

/* Collects the names of each distinct subscription once. If out is NULL, only counts them. */
static size_t names_gather(struct group_share *group, struct slice *out)
{
    size_t count = 0;
    uint64_t walk = membership_topics_walk(&group->lists);
    list_for_each (node, &group->order) {
        struct topic_list *list = LIST_ENTRY(node, struct group_share_member, node)->topics;
        if (list->walk == walk)
            continue;
        list->walk = walk;
        for (size_t i = 0; i < list->names.count && out; i++)
            out[count + i] = list->names.items[i];
        count += list->names.count;
    }
    return count;
}

static int name_order(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Calls fn for each subscribed topic that exists, in name order. */
static enum err topics_each(struct group_share *group,
                            void (*fn)(void *arg, const struct consumer_topic *topic), void *arg)
{
    struct budget *budget = group->env->budget;
    size_t count = names_gather(group, NULL);
    struct slice *names = membership_parts_take(budget, count * sizeof(*names));
    if (!names)
        return ERR_NO_MEMORY;
    names_gather(group, names);
    if (count > 1)
        qsort(names, count, sizeof(*names), name_order);
    for (size_t i = 0; i < count; i++) {
        struct consumer_topic topic;
        if ((i == 0 || !slice_equal(names[i - 1], names[i])) &&
            group->env->topic_named(group->env, names[i], &topic))
            fn(arg, &topic);
    }
    membership_parts_give(budget, names, count * sizeof(*names));
    return ERR_OK;
}

/* Returns a nonzero fingerprint of the topics generation and the members' subscriptions. It shows
 * whether the subscribed topics may have changed, without looking them up. */
static uint64_t topics_number(struct group_share *group)
{
    uint64_t sum = 0;
    uint64_t walk = membership_topics_walk(&group->lists);
    list_for_each (node, &group->order) {
        struct topic_list *list = LIST_ENTRY(node, struct group_share_member, node)->topics;
        const uint64_t key[2] = {list->id, 0};
        if (list->walk != walk)
            sum += hash_siphash(key, SLICE_LITERAL("list"));
        list->walk = walk;
    }
    const uint64_t key[2] = {sum, group->env->topics_generation(group->env)};
    return hash_siphash(key, SLICE_LITERAL("topics")) | 1;
}

static void hash_topic(void *arg, const struct consumer_topic *topic)
{
    uint64_t *hash = arg;
    uint8_t tail[sizeof(struct uuid) + 4];
    memcpy(tail, topic->id.bytes, sizeof(struct uuid));
    be32_put(tail + sizeof(struct uuid), topic->partition_count);
    const uint64_t key[2] = {*hash, topic->name.size};
    *hash = hash_siphash(key, slice_make(tail, sizeof(tail)));
}

enum err membership_share_target_hash(struct group_share *group, uint64_t *out)
{
    uint64_t hash = 0, number = topics_number(group);
    if (number == group->hash_of) {
        *out = group->hash;
        return ERR_OK;
    }
    enum err err = topics_each(group, hash_topic, &hash);
    if (err)
        return err;
    *out = hash;
    group->hash_of = number;
    return ERR_OK;
}

static void count_topic(void *arg, const struct consumer_topic *topic)
{
    *(size_t *)arg += topic->partition_count;
}

static void begin_topic(void *arg, const struct consumer_topic *topic)
{
    struct group_parts *parts = arg;
    for (uint32_t i = 0; i < topic->partition_count; i++)
        parts->items[parts->count++] = (struct group_part){.topic = topic->id, .index = (int32_t)i};
}

/* Initialises the partitions that have no share state yet, at once or asynchronously. */
static enum err parts_begin(struct group_share *group, struct group_parts *parts)
{
    struct consumer_env *env = group->env;
    size_t count = 0;
    if (!env->share_begin)
        return membership_share_begin(group, parts->items, parts->count);
    for (size_t i = 0; i < parts->count; i++)
        if (!membership_parts_has(&group->parts, &parts->items[i]))
            parts->items[count++] = parts->items[i];
    parts->count = count;
    if (count == 0 || group->is_beginning)
        return ERR_OK;
    enum err err = env->share_begin(env, group->writer.owner, parts->items, count);
    group->is_beginning = !err;
    return err == ERR_UNSUPPORTED ? membership_share_begin(group, parts->items, count) : err;
}

enum err membership_share_target_begin(struct group_share *group)
{
    size_t total = 0, before = group->parts.count;
    struct group_parts parts;
    uint64_t number = topics_number(group);
    if (number == group->begun_of)
        return ERR_OK;
    enum err err = topics_each(group, count_topic, &total);
    if (!err && total > PARTS_MAX)
        err = ERR_LIMIT;
    if (!err)
        err = membership_parts_room(group->env->budget, total, &parts);
    if (err)
        return err;
    err = topics_each(group, begin_topic, &parts);
    if (!err)
        err = parts_begin(group, &parts);
    membership_parts_free(group->env->budget, &parts, total);
    group->is_pending = group->is_pending || group->parts.count > before;
    group->begun_of = err ? 0 : number;
    return err;
}

/* --- homogeneous subscriptions --- */

static bool is_homogeneous(const struct group_share *group)
{
    const struct topic_list *first = NULL;
    list_for_each (node, &group->order) {
        const struct topic_list *list = LIST_ENTRY(node, struct group_share_member, node)->topics;
        if (first && list != first)
            return false;
        first = list;
    }
    return true;
}

/* Returns the index after the last initialised partition that has the same topic as the one at
 * first. */
static size_t topic_end(const struct group_parts *parts, size_t first)
{
    size_t end = first + 1;
    while (end < parts->count && uuid_equal(&parts->items[end].topic, &parts->items[first].topic))
        end++;
    return end;
}

/* The state of a round-robin assignment. */
struct spread {
    struct group_parts parts;             /* partitions to assign */
    uint32_t *sharing;                    /* number of members assigned to each partition */
    struct group_share_member **unfilled; /* ring of the members that need more partitions */
    size_t unfilled_count;
    size_t turn;
    size_t sharing_max;
};

/* Lets each member keep its previous partitions, up to its quota. The quotas are rounded
 * cumulatively, so that their sum is exact. */
static void spread_keep(struct group_share *group, struct spread *spread, struct group_part *room)
{
    size_t places = spread->parts.count * spread->sharing_max, members = group->members.count;
    size_t index = 0, begun = 0;
    list_for_each (node, &group->order) {
        struct group_share_member *member = LIST_ENTRY(node, struct group_share_member, node);
        size_t end = (++index * places + members - 1) / members;
        member->making = (struct group_parts){.items = room + begun};
        member->wanted_count = end - begun;
        begun = end;
        for (size_t i = 0; i < member->target.count; i++) {
            size_t at = membership_parts_find(&spread->parts, &member->target.items[i]);
            if (member->making.count == member->wanted_count)
                break;
            if (at == spread->parts.count || spread->sharing[at] == spread->sharing_max)
                continue;
            spread->sharing[at]++;
            member->making.items[member->making.count++] = spread->parts.items[at];
        }
        if (member->making.count < member->wanted_count)
            spread->unfilled[spread->unfilled_count++] = member;
    }
}

static bool has_part(const struct group_parts *parts, const struct group_part *part)
{
    for (size_t i = 0; i < parts->count; i++)
        if (membership_parts_compare(&parts->items[i], part) == 0)
            return true;
    return false;
}

/* Assigns the remaining partitions round-robin, so that each topic is spread over the members. */
static void spread_fill(struct spread *spread)
{
    for (size_t p = 0; p < spread->parts.count; p++) {
        const struct group_part *part = &spread->parts.items[p];
        size_t passed = 0; /* members skipped because they already have the partition */
        while (spread->sharing[p] < spread->sharing_max && passed < spread->unfilled_count) {
            spread->turn = spread->turn < spread->unfilled_count ? spread->turn : 0;
            struct group_share_member *member = spread->unfilled[spread->turn];
            if (spread->sharing_max > 1 && has_part(&member->making, part)) {
                spread->turn++;
                passed++;
                continue;
            }
            member->making.items[member->making.count++] = *part;
            spread->sharing[p]++;
            if (member->making.count == member->wanted_count)
                spread->unfilled[spread->turn] = spread->unfilled[--spread->unfilled_count];
            else
                spread->turn++;
        }
    }
}

static enum err member_take(struct group_share *group, struct group_share_member *member)
{
    membership_parts_sort(&member->making);
    bool is_same = membership_parts_equal(&member->making, &member->target);
    if (is_same && member->has_target)
        return ERR_OK;
    enum err err = membership_parts_set(group->env->budget, &member->target, &member->making);
    if (!err)
        membership_record_target(&group->writer, member->id, &member->target);
    member->has_target = true;
    return err;
}

/* Collects the initialised partitions of the topics that are still subscribed. */
static void spread_parts(struct group_share *group, struct group_parts *out)
{
    const struct group_parts *parts = &group->parts;
    const struct group_names *names =
        &LIST_ENTRY(group->order.next, struct group_share_member, node)->topics->names;
    for (size_t i = 0; i < parts->count;) {
        size_t end = topic_end(parts, i);
        struct consumer_topic topic;
        bool is_read = group->env->topic_with_id(group->env, &parts->items[i].topic, &topic) &&
                       membership_parts_names_have(names, topic.name);
        for (; i < end; i++)
            if (is_read)
                out->items[out->count++] = parts->items[i];
    }
}

static enum err spread_make(struct group_share *group)
{
    struct budget *budget = group->env->budget;
    size_t members = group->members.count, room_count = group->parts.count + members;
    size_t sharing_size = group->parts.count * sizeof(uint32_t);
    struct spread spread = {.sharing = membership_parts_take(budget, sharing_size),
                            .unfilled = membership_parts_take(budget, members * sizeof(void *))};
    struct group_parts room = {NULL, 0};
    enum err err = spread.sharing && spread.unfilled ? ERR_OK : ERR_NO_MEMORY;
    if (!err)
        err = membership_parts_room(budget, group->parts.count, &spread.parts);
    if (!err)
        err = membership_parts_room(budget, room_count, &room);
    if (!err) {
        spread_parts(group, &spread.parts);
        size_t count = spread.parts.count;
        spread.sharing_max = count > 0 ? (members + count - 1) / count : 0;
        memset(spread.sharing, 0, sharing_size);
        spread_keep(group, &spread, room.items);
        spread_fill(&spread);
        list_for_each (node, &group->order)
            if (!err)
                err = member_take(group, LIST_ENTRY(node, struct group_share_member, node));
    }
    membership_parts_free(budget, &room, room_count);
    membership_parts_free(budget, &spread.parts, group->parts.count);
    membership_parts_give(budget, spread.sharing, sharing_size);
    membership_parts_give(budget, spread.unfilled, members * sizeof(void *));
    return err;
}

/* --- heterogeneous subscriptions: one topic at a time --- */

/* A member that subscribes to a topic. */
struct reader {
    struct slice topic; /* topic name, owned by the member */
    struct group_share_member *member;
    size_t order; /* position in the join order */
};

struct readers {
    struct reader *items; /* sorted by topic, then by join order */
    size_t count;
    size_t size; /* size of the allocation */
};

static int reader_order(const void *a, const void *b)
{
    const struct reader *x = a, *y = b;
    int order = slice_compare(x->topic, y->topic);
    return order ? order : (x->order > y->order) - (x->order < y->order);
}

static enum err readers_make(const struct group_share *group, struct readers *out)
{
    size_t room = 0, order = 0;
    list_for_each (node, &group->order)
        room += LIST_ENTRY(node, struct group_share_member, node)->topics->names.count;
    *out = (struct readers){.size = room * sizeof(*out->items)};
    out->items = membership_parts_take(group->env->budget, out->size);
    if (!out->items)
        return ERR_NO_MEMORY;
    list_for_each (node, &group->order) {
        struct group_share_member *member = LIST_ENTRY(node, struct group_share_member, node);
        const struct group_names *names = &member->topics->names;
        for (size_t i = 0; i < names->count; i++)
            out->items[out->count++] = (struct reader){names->items[i], member, order};
        order++;
    }
    if (out->count > 1)
        qsort(out->items, out->count, sizeof(*out->items), reader_order);
    return ERR_OK;
}

/* Returns the index after the last subscriber that has the same topic as the one at first. */
static size_t readers_end(const struct readers *readers, size_t first)
{
    size_t end = first + 1;
    while (end < readers->count &&
           slice_equal(readers->items[end].topic, readers->items[first].topic))
        end++;
    return end;
}

/* Assigns a topic's initialised partitions to its subscribers. With is_counting, only counts how
 * many each would get. */
static void topic_share(const struct group_share *group, const struct reader *readers, size_t count,
                        const struct uuid *topic_id, bool is_counting)
{
    const struct group_part from = {.topic = *topic_id, .index = 0};
    size_t first = membership_parts_place(&group->parts, &from);
    if (first == group->parts.count || !uuid_equal(&group->parts.items[first].topic, topic_id))
        return;
    size_t part_count = topic_end(&group->parts, first) - first;
    for (size_t i = 0; i < MAX(count, part_count); i++) {
        struct group_parts *parts = &readers[i % count].member->making;
        if (!is_counting)
            parts->items[parts->count] = group->parts.items[first + i % part_count];
        parts->count++;
    }
}

static void pass(const struct group_share *group, const struct readers *readers, bool is_counting)
{
    for (size_t i = 0; i < readers->count;) {
        size_t end = readers_end(readers, i);
        struct consumer_topic topic;
        if (group->env->topic_named(group->env, readers->items[i].topic, &topic))
            topic_share(group, &readers->items[i], end - i, &topic.id, is_counting);
        i = end;
    }
}

static enum err mixed_make(struct group_share *group)
{
    struct readers readers;
    struct budget *budget = group->env->budget;
    enum err err = readers_make(group, &readers);
    if (err)
        return err;
    size_t total = 0, used = 0;
    list_for_each (node, &group->order)
        LIST_ENTRY(node, struct group_share_member, node)->making = (struct group_parts){NULL, 0};
    pass(group, &readers, true);
    list_for_each (node, &group->order)
        total += LIST_ENTRY(node, struct group_share_member, node)->making.count;
    struct group_parts room;
    err = total > PARTS_MAX ? ERR_LIMIT : membership_parts_room(budget, total, &room);
    if (!err) {
        list_for_each (node, &group->order) {
            struct group_parts *making = &LIST_ENTRY(node, struct group_share_member, node)->making;
            size_t count = making->count;
            *making = (struct group_parts){.items = room.items + used};
            used += count;
        }
        pass(group, &readers, false);
        list_for_each (node, &group->order)
            if (!err)
                err = member_take(group, LIST_ENTRY(node, struct group_share_member, node));
        membership_parts_free(budget, &room, total);
    }
    membership_parts_give(budget, readers.items, readers.size);
    return err;
}

/* --- the whole group --- */

enum err membership_share_target_make(struct group_share *group)
{
    enum err err = ERR_OK;
    if (group->members.count > 0)
        err = is_homogeneous(group) ? spread_make(group) : mixed_make(group);
    if (err)
        return err;
    group->assignment_epoch = group->epoch;
    group->target_ms = group->env->now_ms;
    group->is_pending = false;
    membership_record_target_epoch(&group->writer, group->assignment_epoch);
    return ERR_OK;
}

/* Marks the initialised partitions that are in some member's target. */
static void marks_set(const struct group_share *group, uint8_t *marks)
{
    memset(marks, 0, group->parts.count);
    list_for_each (node, &group->order) {
        const struct group_parts *target =
            &LIST_ENTRY(node, struct group_share_member, node)->target;
        for (size_t i = 0; i < target->count; i++) {
            size_t at = membership_parts_find(&group->parts, &target->items[i]);
            if (at < group->parts.count)
                marks[at] = 1;
        }
    }
}

static void topic_check(void *arg, const struct consumer_topic *topic)
{
    struct group_share *group = arg;
    const struct group_part from = {.topic = topic->id, .index = 0};
    const struct group_parts *parts = &group->parts;
    for (size_t i = membership_parts_place(parts, &from);
         i < parts->count && uuid_equal(&parts->items[i].topic, &topic->id); i++)
        group->is_pending = group->is_pending || !group->marks[i];
}

void membership_share_target_check(struct group_share *group)
{
    size_t size = group->parts.count;
    group->marks = membership_parts_take(group->env->budget, size);
    group->is_pending = !group->marks; /* out of memory: assume that some are unassigned */
    if (!group->marks)
        return;
    marks_set(group, group->marks);
    if (topics_each(group, topic_check, group))
        group->is_pending = true;
    membership_parts_give(group->env->budget, group->marks, size);
    group->marks = NULL;
}

int32_t membership_share_target_wait_ms(const struct group_share *group, int32_t interval_ms)
{
    if (group->target_ms == CONSUMER_NEVER_MS)
        return 0;
    return (int32_t)MAX(group->target_ms + interval_ms - group->env->now_ms, (int64_t)0);
}
