// Members of a consumer group: their memory, and the owner of each partition.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/consumer.h"

struct consumer_member *membership_consumer_member_find(const struct group_consumer *group,
                                                        struct slice id)
{
    return map_get(&group->members, id);
}

static void member_release(struct group_consumer *group, struct consumer_member *member)
{
    struct budget *budget = group->env->budget;
    struct slice *const texts[] = {&member->id,        &member->instance_id, &member->rack_id,
                                   &member->client_id, &member->client_host, &member->regex,
                                   &member->assignor,  &member->protocols};
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        membership_parts_text_free(budget, texts[i]);
    membership_topics_drop(&group->lists, &member->topics);
    membership_parts_free(budget, &member->assigned, member->assigned.count);
    membership_parts_free(budget, &member->revoking, member->revoking.count);
    membership_parts_free(budget, &member->target, member->target.count);
    membership_parts_give(budget, member, sizeof(*member));
}

struct consumer_member *membership_consumer_member_new(struct group_consumer *group,
                                                       struct slice id, struct slice instance_id)
{
    struct budget *budget = group->env->budget;
    struct consumer_member *member = membership_parts_take(budget, sizeof(*member));
    if (!member)
        return NULL;
    *member = (struct consumer_member){.rebalance_timeout_ms = -1,
                                       .session_deadline_ms = CONSUMER_NEVER_MS,
                                       .rebalance_deadline_ms = CONSUMER_NEVER_MS,
                                       .join_deadline_ms = CONSUMER_NEVER_MS,
                                       .sync_deadline_ms = CONSUMER_NEVER_MS};
    list_init(&member->node);
    bool changed;
    enum err err = membership_parts_text(budget, &member->id, id);
    if (!err)
        err = membership_parts_text(budget, &member->instance_id, instance_id);
    if (!err)
        err = membership_topics_put(&group->lists, &member->topics, NULL, 0, &changed);
    if (err || !map_put(&group->members, member->id, member, NULL))
        goto fail;
    if (instance_id.data && !map_put(&group->instances, member->instance_id, member, NULL)) {
        map_remove(&group->members, member->id);
        goto fail;
    }
    list_push_back(&group->order, &member->node);
    return member;
fail:
    member_release(group, member);
    return NULL;
}

static void owners_drop(struct group_consumer *group, const struct consumer_member *member,
                        const struct group_parts *parts, const struct group_parts *kept,
                        const struct group_parts *kept_too)
{
    for (size_t i = 0; i < parts->count; i++)
        if (!(kept && membership_parts_has(kept, &parts->items[i])) &&
            !(kept_too && membership_parts_has(kept_too, &parts->items[i])))
            membership_owners_drop(&group->owners, &parts->items[i], member);
}

static enum err owners_add(struct group_consumer *group, struct consumer_member *member,
                           const struct group_parts *parts)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < parts->count && !err; i++)
        err =
            membership_owners_put(&group->owners, &parts->items[i], member, MAX(member->epoch, 0));
    return err;
}

enum err membership_consumer_member_hold(struct group_consumer *group,
                                         struct consumer_member *member,
                                         const struct group_parts *assigned,
                                         const struct group_parts *revoking)
{
    struct budget *budget = group->env->budget;
    if (!assigned)
        assigned = &member->assigned;
    if (!revoking)
        revoking = &member->revoking;
    owners_drop(group, member, &member->assigned, assigned, revoking);
    owners_drop(group, member, &member->revoking, revoking, NULL); /* assigned again: anew */
    enum err err = ERR_OK;
    if (assigned != &member->assigned)
        err = membership_parts_set(budget, &member->assigned, assigned);
    if (!err && revoking != &member->revoking)
        err = membership_parts_set(budget, &member->revoking, revoking);
    if (!err)
        err = owners_add(group, member, &member->assigned);
    if (!err)
        err = owners_add(group, member, &member->revoking);
    if (err)
        group->is_broken = true;
    return err;
}

struct consumer_member *membership_consumer_member_owner(const struct group_consumer *group,
                                                         const struct group_part *part)
{
    const struct owner *owner = membership_owners_get(&group->owners, part);
    return owner ? owner->holder : NULL;
}

int32_t membership_consumer_member_since(const struct group_consumer *group,
                                         const struct group_part *part)
{
    const struct owner *owner = membership_owners_get(&group->owners, part);
    return owner ? owner->epoch : 0;
}

void membership_consumer_member_since_set(struct group_consumer *group,
                                          const struct group_part *part, int32_t epoch)
{
    struct owner *owner = membership_owners_get(&group->owners, part);
    if (owner)
        owner->epoch = epoch;
}

void membership_consumer_member_free(struct group_consumer *group, struct consumer_member *member)
{
    owners_drop(group, member, &member->assigned, NULL, NULL);
    owners_drop(group, member, &member->revoking, NULL, NULL);
    map_remove(&group->members, member->id);
    if (member->instance_id.data && map_get(&group->instances, member->instance_id) == member)
        map_remove(&group->instances, member->instance_id);
    list_remove(&member->node);
    member_release(group, member);
}

enum err membership_consumer_member_rename(struct group_consumer *group,
                                           struct consumer_member *member, struct slice id)
{
    map_remove(&group->members, member->id);
    enum err err = membership_parts_text(group->env->budget, &member->id, id);
    if (!map_put(&group->members, member->id, member, NULL))
        err = ERR_NO_MEMORY;
    member->epoch = 0;
    member->previous_epoch = 0;
    if (err)
        group->is_broken = true;
    return err;
}
