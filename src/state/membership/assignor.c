// The assignors: uniform keeps what it can and evens the rest out, range cuts each topic in order.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/assignor.h"

#include <stdlib.h>

#define NOBODY (-1)

/* Where the partition's owner stands, NULL: it is not there. Parts of one member are asked for in
 * order: *hint, first 0, is the topic reached. */
static int32_t *owner_of(const struct assignor *assignor, const struct group_part *part,
                         size_t *hint)
{
    const struct assignor_topic *topics = assignor->topics;
    size_t step = 1, low = *hint, high;
    while (low + step <= assignor->topic_count &&
           memcmp(topics[low + step - 1].id.bytes, part->topic.bytes, sizeof(part->topic.bytes)) <
               0) {
        low += step;
        step *= 2;
    }
    high = MIN(low + step, assignor->topic_count);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (memcmp(topics[middle].id.bytes, part->topic.bytes, sizeof(part->topic.bytes)) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *hint = low;
    bool is_there = low < assignor->topic_count && uuid_equal(&topics[low].id, &part->topic) &&
                    (uint32_t)part->index < topics[low].partition_count;
    return is_there ? &assignor->owners[topics[low].base + (uint32_t)part->index] : NULL;
}

static bool is_subscribed(const struct assignor *assignor, const struct assignor_member *member,
                          size_t topic)
{
    const struct assignor_subscription *subscription =
        &assignor->subscriptions[member->subscription];
    size_t low = 0;
    size_t high = subscription->topic_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (subscription->topics[middle] == topic)
            return true;
        if (subscription->topics[middle] < topic)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

/* --- the members of each subscription, and the subscriptions of each topic --- */

struct crowd {
    int32_t *members; /* in the assignor's order: a heap, or by name */
    size_t count;
    size_t next; /* range: of whom it is the turn */
};

struct crowds {
    struct budget *budget;
    struct crowd *items; /* by subscription */
    size_t item_count;
    int32_t *members;
    size_t *places; /* by member: in its crowd's members */
    size_t member_count;
    size_t *first; /* by topic, and one more: in subscriptions */
    size_t topic_count;
    uint32_t *subscriptions;
    size_t subscription_count;
};

static void crowds_free(struct crowds *crowds)
{
    struct budget *budget = crowds->budget;
    membership_parts_give(budget, crowds->items, crowds->item_count * sizeof(*crowds->items));
    membership_parts_give(budget, crowds->members, crowds->member_count * sizeof(*crowds->members));
    membership_parts_give(budget, crowds->places, crowds->member_count * sizeof(*crowds->places));
    membership_parts_give(budget, crowds->first,
                          (crowds->topic_count + 1) * sizeof(*crowds->first));
    membership_parts_give(budget, crowds->subscriptions,
                          crowds->subscription_count * sizeof(*crowds->subscriptions));
}

static void crowds_fill_topics(const struct assignor *assignor, struct crowds *crowds)
{
    memset(crowds->first, 0, (crowds->topic_count + 1) * sizeof(*crowds->first));
    for (size_t s = 0; s < assignor->subscription_count; s++)
        for (size_t i = 0; i < assignor->subscriptions[s].topic_count; i++)
            crowds->first[assignor->subscriptions[s].topics[i] + 1]++;
    for (size_t t = 0; t < crowds->topic_count; t++)
        crowds->first[t + 1] += crowds->first[t];
    /* Each topic's place moves on while it is filled, and is put back after that. */
    for (size_t s = 0; s < assignor->subscription_count; s++)
        for (size_t i = 0; i < assignor->subscriptions[s].topic_count; i++)
            crowds->subscriptions[crowds->first[assignor->subscriptions[s].topics[i]]++] =
                (uint32_t)s;
    for (size_t t = crowds->topic_count; t > 0; t--)
        crowds->first[t] = crowds->first[t - 1];
    crowds->first[0] = 0;
}

/* The members in the order given. */
static void crowds_fill_members(const struct assignor *assignor, struct crowds *crowds,
                                const int32_t *order)
{
    int32_t *room = crowds->members;
    for (size_t s = 0; s < crowds->item_count; s++)
        crowds->items[s] = (struct crowd){.count = 0};
    for (size_t i = 0; i < crowds->member_count; i++)
        crowds->items[assignor->members[i].subscription].count++;
    for (size_t s = 0; s < crowds->item_count; s++) {
        crowds->items[s].members = room;
        room += crowds->items[s].count;
        crowds->items[s].count = 0;
    }
    for (size_t i = 0; i < crowds->member_count; i++) {
        struct crowd *crowd = &crowds->items[assignor->members[order[i]].subscription];
        crowds->places[order[i]] = crowd->count;
        crowd->members[crowd->count++] = order[i];
    }
}

static enum err crowds_make(const struct assignor *assignor, const int32_t *order,
                            struct crowds *out)
{
    struct budget *budget = assignor->budget;
    *out = (struct crowds){.budget = budget,
                           .item_count = assignor->subscription_count,
                           .member_count = assignor->member_count,
                           .topic_count = assignor->topic_count};
    for (size_t s = 0; s < assignor->subscription_count; s++)
        out->subscription_count += assignor->subscriptions[s].topic_count;
    out->items = membership_parts_take(budget, out->item_count * sizeof(*out->items));
    out->members = membership_parts_take(budget, out->member_count * sizeof(*out->members));
    out->places = membership_parts_take(budget, out->member_count * sizeof(*out->places));
    out->first = membership_parts_take(budget, (out->topic_count + 1) * sizeof(*out->first));
    out->subscriptions =
        membership_parts_take(budget, out->subscription_count * sizeof(*out->subscriptions));
    if (!out->items || !out->members || !out->places || !out->first || !out->subscriptions) {
        crowds_free(out);
        return ERR_NO_MEMORY;
    }
    crowds_fill_topics(assignor, out);
    crowds_fill_members(assignor, out, order);
    return ERR_OK;
}

/* --- uniform, when all read the same topics: everybody gets its share --- */

static bool is_homogeneous(const struct assignor *assignor)
{
    for (size_t i = 0; i < assignor->subscription_count; i++)
        if (assignor->subscriptions[i].topic_count != assignor->topic_count)
            return false;
    return true;
}

static void share_keep(struct assignor *assignor, size_t index, size_t share, size_t *extra)
{
    struct assignor_member *member = &assignor->members[index];
    const struct group_parts *before = member->before;
    size_t topic = 0;
    for (size_t i = 0; i < before->count; i++) {
        int32_t *owner = owner_of(assignor, &before->items[i], &topic);
        if (!owner || *owner != NOBODY)
            continue;
        if (member->count == share && *extra > 0)
            --*extra;
        else if (member->count >= share)
            return;
        *owner = (int32_t)index;
        member->count++;
    }
}

static void share_out(struct assignor *assignor)
{
    const size_t count = assignor->member_count;
    CHECK(count > 0);
    size_t share = assignor->partition_count / count;
    size_t extra = assignor->partition_count % count;
    for (size_t i = 0; i < count; i++)
        share_keep(assignor, i, share, &extra);
    size_t next = 0; /* one after the other, so that a topic is spread */
    size_t short_of = 0;
    for (size_t i = 0; i < count; i++)
        short_of += assignor->members[i].count < share ? share - assignor->members[i].count : 0;
    for (size_t p = 0; p < assignor->partition_count; p++) {
        if (assignor->owners[p] != NOBODY)
            continue;
        size_t limit = short_of > 0 ? share : share + 1;
        while (assignor->members[next].count >= limit)
            next = (next + 1) % count;
        assignor->owners[p] = (int32_t)next;
        assignor->members[next].count++;
        short_of -= short_of > 0;
        next = (next + 1) % count;
    }
}

/* --- uniform, when they do not --- */

static void mixed_keep(struct assignor *assignor, size_t index)
{
    struct assignor_member *member = &assignor->members[index];
    size_t topic = 0;
    for (size_t i = 0; i < member->before->count; i++) {
        int32_t *owner = owner_of(assignor, &member->before->items[i], &topic);
        if (!owner || *owner != NOBODY || !is_subscribed(assignor, member, topic))
            continue;
        *owner = (int32_t)index;
        member->count++;
    }
}

/* Who has less; the earlier one of two that have as much. */
static bool is_poorer(const struct assignor *assignor, int32_t a, int32_t b)
{
    size_t left = assignor->members[a].count, right = assignor->members[b].count;
    return left < right || (left == right && a < b);
}

static int poorer_order(const void *a, const void *b, void *arg)
{
    return is_poorer(arg, *(const int32_t *)a, *(const int32_t *)b) ? -1 : 1;
}

static void crowd_put(struct crowds *crowds, struct crowd *crowd, size_t place, int32_t member)
{
    crowd->members[place] = member;
    crowds->places[member] = place;
}

/* Each crowd is a heap with its poorest member in front; the member's count has changed. */
static void crowd_sift(const struct assignor *assignor, struct crowds *crowds, int32_t member)
{
    struct crowd *crowd = &crowds->items[assignor->members[member].subscription];
    size_t place = crowds->places[member];
    while (place > 0 && is_poorer(assignor, member, crowd->members[(place - 1) / 2])) {
        crowd_put(crowds, crowd, place, crowd->members[(place - 1) / 2]);
        place = (place - 1) / 2;
    }
    for (;;) {
        size_t child = 2 * place + 1;
        if (child + 1 < crowd->count &&
            is_poorer(assignor, crowd->members[child + 1], crowd->members[child]))
            child++;
        if (child >= crowd->count || !is_poorer(assignor, crowd->members[child], member))
            break;
        crowd_put(crowds, crowd, place, crowd->members[child]);
        place = child;
    }
    crowd_put(crowds, crowd, place, member);
}

/* Who of the topic's readers has least; NOBODY reads it. */
static int32_t mixed_poorest(const struct assignor *assignor, const struct crowds *crowds,
                             size_t topic)
{
    int32_t poorest = NOBODY;
    for (size_t i = crowds->first[topic]; i < crowds->first[topic + 1]; i++) {
        const struct crowd *crowd = &crowds->items[crowds->subscriptions[i]];
        if (crowd->count > 0 &&
            (poorest == NOBODY || is_poorer(assignor, crowd->members[0], poorest)))
            poorest = crowd->members[0];
    }
    return poorest;
}

/* Every move makes the sum of squares smaller, so it ends. */
static bool mixed_even(struct assignor *assignor, struct crowds *crowds)
{
    bool moved = false;
    for (size_t t = 0; t < assignor->topic_count; t++) {
        const struct assignor_topic *topic = &assignor->topics[t];
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            int32_t *owner = &assignor->owners[topic->base + p];
            int32_t poorest = mixed_poorest(assignor, crowds, t);
            if (poorest == NOBODY)
                break;
            if (*owner != NOBODY &&
                assignor->members[*owner].count <= assignor->members[poorest].count + 1)
                continue;
            if (*owner != NOBODY) {
                assignor->members[*owner].count--;
                crowd_sift(assignor, crowds, *owner);
            }
            assignor->members[poorest].count++;
            crowd_sift(assignor, crowds, poorest);
            *owner = poorest;
            moved = true;
        }
    }
    return moved;
}

static enum err mixed_run(struct assignor *assignor, int32_t *order)
{
    struct crowds crowds;
    for (size_t i = 0; i < assignor->member_count; i++)
        mixed_keep(assignor, i);
    qsort_r(order, assignor->member_count, sizeof(*order), poorer_order, assignor);
    enum err err = crowds_make(assignor, order, &crowds); /* what is in order is a heap */
    if (err)
        return err;
    while (mixed_even(assignor, &crowds)) {
    }
    crowds_free(&crowds);
    return ERR_OK;
}

/* --- range --- */

static int member_order(const void *a, const void *b, void *arg)
{
    const struct assignor *assignor = arg;
    return slice_compare(assignor->members[*(const int32_t *)a].sort,
                         assignor->members[*(const int32_t *)b].sort);
}

/* The topic's next reader by name; there is one. */
static int32_t range_next(const struct crowds *crowds, size_t topic, const int32_t *ranks)
{
    struct crowd *chosen = NULL;
    for (size_t i = crowds->first[topic]; i < crowds->first[topic + 1]; i++) {
        struct crowd *crowd = &crowds->items[crowds->subscriptions[i]];
        if (crowd->next < crowd->count &&
            (!chosen || ranks[crowd->members[crowd->next]] < ranks[chosen->members[chosen->next]]))
            chosen = crowd;
    }
    CHECK(chosen);
    return chosen->members[chosen->next++];
}

static void range_topic(struct assignor *assignor, struct crowds *crowds, size_t index,
                        const int32_t *ranks)
{
    const struct assignor_topic *topic = &assignor->topics[index];
    size_t readers = 0;
    for (size_t i = crowds->first[index]; i < crowds->first[index + 1]; i++) {
        struct crowd *crowd = &crowds->items[crowds->subscriptions[i]];
        crowd->next = 0;
        readers += crowd->count;
    }
    if (readers == 0)
        return;
    size_t share = topic->partition_count / readers;
    size_t extra = topic->partition_count % readers;
    for (size_t next = 0; next < topic->partition_count;) {
        int32_t reader = range_next(crowds, index, ranks);
        size_t count = share + (extra > 0);
        extra -= extra > 0;
        for (size_t p = next; p < next + count; p++)
            assignor->owners[topic->base + p] = reader;
        assignor->members[reader].count += count;
        next += count;
    }
}

static enum err range_run(struct assignor *assignor, int32_t *order)
{
    struct crowds crowds;
    size_t size = assignor->member_count * sizeof(int32_t);
    int32_t *ranks = membership_parts_take(assignor->budget, size);
    if (!ranks)
        return ERR_NO_MEMORY;
    qsort_r(order, assignor->member_count, sizeof(*order), member_order, assignor);
    for (size_t i = 0; i < assignor->member_count; i++)
        ranks[order[i]] = (int32_t)i;
    enum err err = crowds_make(assignor, order, &crowds);
    for (size_t t = 0; t < assignor->topic_count && !err; t++)
        range_topic(assignor, &crowds, t, ranks);
    if (!err)
        crowds_free(&crowds);
    membership_parts_give(assignor->budget, ranks, size);
    return err;
}

/* --- all of them --- */

static enum err assign(struct assignor *assignor)
{
    if (assignor->kind == ASSIGNOR_UNIFORM && is_homogeneous(assignor)) {
        share_out(assignor);
        return ERR_OK;
    }
    size_t size = assignor->member_count * sizeof(int32_t);
    int32_t *order = membership_parts_take(assignor->budget, size);
    if (!order)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < assignor->member_count; i++)
        order[i] = (int32_t)i;
    enum err err =
        assignor->kind == ASSIGNOR_RANGE ? range_run(assignor, order) : mixed_run(assignor, order);
    membership_parts_give(assignor->budget, order, size);
    return err;
}

enum err membership_assignor_run(struct assignor *assignor)
{
    size_t total = 0;
    for (size_t i = 0; i < assignor->topic_count; i++) {
        assignor->topics[i].base = total;
        total += assignor->topics[i].partition_count;
    }
    assignor->partition_count = total;
    assignor->owners = membership_parts_take(assignor->budget, total * sizeof(*assignor->owners));
    if (!assignor->owners)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < total; i++)
        assignor->owners[i] = NOBODY;
    for (size_t i = 0; i < assignor->member_count; i++)
        assignor->members[i].count = 0;
    return assignor->member_count > 0 ? assign(assignor) : ERR_OK;
}

void membership_assignor_free(struct assignor *assignor)
{
    membership_parts_give(assignor->budget, assignor->owners,
                          assignor->partition_count * sizeof(*assignor->owners));
    assignor->owners = NULL;
}

enum err membership_assignor_parts(const struct assignor *assignor, struct budget *budget,
                                   struct group_parts *parts)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < assignor->member_count; i++)
        parts[i] = (struct group_parts){NULL, 0};
    for (size_t i = 0; i < assignor->member_count && !err; i++)
        err = membership_parts_room(budget, assignor->members[i].count, &parts[i]);
    for (size_t t = 0; t < assignor->topic_count && !err; t++) {
        const struct assignor_topic *topic = &assignor->topics[t];
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            int32_t owner = assignor->owners[topic->base + p];
            if (owner != NOBODY)
                parts[owner].items[parts[owner].count++] =
                    (struct group_part){.topic = topic->id, .index = (int32_t)p};
        }
    }
    for (size_t i = 0; i < assignor->member_count && err; i++)
        membership_parts_free(budget, &parts[i], assignor->members[i].count);
    return err;
}
