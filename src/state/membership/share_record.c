// The records of a share group's members, as Kafka writes them to __consumer_offsets.
// SPDX-License-Identifier: Apache-2.0
//
// Keys and values as told in consumer_record.c and form.h; a value begins with its version 0.
//   key 10: group, member   value: rack string?, client id string, client host string,
//                           topics []string
//   key 11: group           value: epoch i32, hash of the topics i64
//   key 12: group           value: assignment epoch i32; tag 0: when it was made i64 (ms)
//   key 13: group, member   value: []{topic uuid, partitions []i32}: its target
//   key 14: group, member   value: epoch i32, previous epoch i32, state i8 (0), assigned as in 13
//   key 15: group           value: beginning []{topic uuid, name string, partitions []i32},
//                           begun: the same, ending []{topic uuid, name string}
// Here nothing is ever beginning or ending: what a group forgets goes before this record says so.
#include "state/membership/parts_codec.h"
#include "state/membership/share.h"

/* --- writing --- */

void membership_share_record_member(struct group_share *group,
                                    const struct group_share_member *member)
{
    struct form_out w = membership_record_begin(&group->writer);
    form_put_text(&w, member->rack_id);
    form_put_text_not_null(&w, member->client_id);
    form_put_text_not_null(&w, member->client_host);
    membership_parts_codec_put_names(&w, &member->topics->names);
    form_put_count(&w, 0);
    membership_record_end(&group->writer, &w, SHARE_FACT_MEMBER, member->id);
}

void membership_share_record_epoch(struct group_share *group)
{
    struct form_out w = membership_record_begin(&group->writer);
    form_put_i32(&w, group->epoch);
    form_put_i64(&w, (int64_t)group->hash);
    form_put_count(&w, 0);
    membership_record_end(&group->writer, &w, SHARE_FACT_EPOCH, SLICE_NULL);
}

void membership_share_record_current(struct group_share *group,
                                     const struct group_share_member *member)
{
    struct form_out w = membership_record_begin(&group->writer);
    form_put_i32(&w, member->epoch);
    form_put_i32(&w, member->previous_epoch);
    form_put_i8(&w, CONSUMER_STABLE);
    membership_parts_codec_put_parts(&w, &member->assigned);
    form_put_count(&w, 0);
    membership_record_end(&group->writer, &w, SHARE_FACT_CURRENT, member->id);
}

static void put_begun(struct group_share *group, struct form_out *w)
{
    const struct group_parts *parts = &group->parts;
    membership_parts_codec_put_topic_count(w, parts);
    for (size_t i = 0; i < parts->count;) {
        size_t end = membership_parts_codec_topic_end(parts, i);
        const struct uuid *id = &parts->items[i].topic;
        struct consumer_topic topic = {.name = SLICE_LITERAL("<UNKNOWN>")};
        if (!group->env->topic_with_id(group->env, id, &topic))
            topic.name = SLICE_LITERAL("<UNKNOWN>");
        form_put(w, id->bytes, sizeof(id->bytes));
        form_put_text(w, topic.name);
        membership_parts_codec_put_indexes(w, parts, i, end);
        form_put_count(w, 0);
        i = end;
    }
}

void membership_share_record_parts(struct group_share *group)
{
    struct form_out w = membership_record_begin(&group->writer);
    form_put_count(&w, 1); /* nothing is beginning */
    put_begun(group, &w);
    form_put_count(&w, 1); /* nor ending */
    form_put_count(&w, 0);
    membership_record_end(&group->writer, &w, SHARE_FACT_PARTITIONS, SLICE_NULL);
}

void membership_share_record_none(struct group_share *group)
{
    list_for_each (node, &group->order)
        membership_record_member_gone(&group->writer,
                                      LIST_ENTRY(node, struct group_share_member, node)->id);
    membership_record_gone(&group->writer, SHARE_FACT_TARGET_EPOCH, SLICE_NULL);
    membership_record_gone(&group->writer, SHARE_FACT_PARTITIONS, SLICE_NULL);
    membership_record_gone(&group->writer, SHARE_FACT_EPOCH, SLICE_NULL);
}

/* --- back from the log --- */

static enum err member_read(struct group_share *group, struct group_share_member *member,
                            struct form_in *r)
{
    struct budget *budget = group->env->budget;
    if (member->client_id.data)
        return ERR_CORRUPT; /* it has one such record */
    struct slice rack_id = form_take_text(r, true);
    struct slice client_id = form_take_text(r, false);
    struct slice client_host = form_take_text(r, false);
    struct group_names names = {NULL, 0, 0};
    bool changed;
    enum err err = membership_parts_codec_take_names(r, budget, &names);
    if (!err)
        err = membership_topics_set(&group->lists, &member->topics, &names, &changed);
    if (!err)
        err = membership_parts_text(budget, &member->rack_id, rack_id);
    if (!err)
        err = membership_parts_text(budget, &member->client_host, client_host);
    if (!err)
        err = membership_parts_text(budget, &member->client_id, client_id);
    return err;
}

static enum err current_read(struct group_share *group, struct group_share_member *member,
                             struct form_in *r)
{
    member->epoch = form_take_i32(r);
    member->previous_epoch = form_take_i32(r);
    form_take_i8(r);
    return membership_parts_codec_take_parts(r, group->env->budget, &member->assigned);
}

/* Partitions of one topic: how many, then into out. */
static size_t topic_walk(struct form_in *r, struct group_parts *out)
{
    const uint8_t *id = form_take(r, sizeof(struct uuid));
    form_take_text(r, false);
    size_t count = form_take_count(r, 4);
    for (size_t i = 0; i < count && !r->err; i++) {
        struct group_part part = {.index = form_take_i32(r)};
        if (!out || !id || r->err)
            continue;
        memcpy(part.topic.bytes, id, sizeof(part.topic.bytes));
        out->items[out->count++] = part;
    }
    form_take_tags(r, 0, 0);
    return count;
}

/* Those that were beginning, too: nothing of them is lost that way. Not where their state is with
 * another coordinator, which may never have heard of them. */
static size_t begun_walk(const struct group_share *group, struct form_in *r,
                         struct group_parts *out)
{
    size_t total = 0;
    for (unsigned list = 0; list < 2; list++) {
        bool is_begun = list == 1 || !group->env->share_begin;
        size_t topics = form_take_count(r, sizeof(struct uuid) + 3);
        for (size_t i = 0; i < topics && !r->err; i++) {
            size_t count = topic_walk(r, is_begun ? out : NULL);
            total += is_begun ? count : 0;
        }
    }
    return total;
}

static enum err parts_read(struct group_share *group, struct form_in *r)
{
    struct budget *budget = group->env->budget;
    struct form_in ahead = *r;
    struct group_parts parts;
    size_t room = begun_walk(group, &ahead, NULL);
    if (ahead.err)
        return ahead.err;
    enum err err = membership_parts_room(budget, room, &parts);
    if (err)
        return err;
    begun_walk(group, r, &parts);
    membership_parts_sort(&parts);
    err = r->err ? r->err : membership_parts_set(budget, &group->parts, &parts);
    membership_parts_free(budget, &parts, room);
    return err;
}

static struct group_share_member *member_get(struct group_share *group, struct slice id)
{
    struct group_share_member *member = membership_share_member_find(group, id);
    return member ? member : membership_share_member_new(group, id);
}

enum err membership_share_record_restore(struct group_share *group, enum consumer_fact fact,
                                         struct slice name, struct slice value)
{
    struct form_in r = {.rest = value};
    if (!membership_record_take_version(&r))
        return ERR_UNSUPPORTED;
    struct group_share_member *member = NULL;
    if (fact == SHARE_FACT_MEMBER || fact == SHARE_FACT_TARGET || fact == SHARE_FACT_CURRENT) {
        member = member_get(group, name);
        if (!member)
            return ERR_NO_MEMORY;
    }
    enum err err = ERR_OK;
    switch (fact) {
    case SHARE_FACT_MEMBER:
        err = member_read(group, member, &r);
        break;
    case SHARE_FACT_EPOCH:
        group->epoch = form_take_i32(&r);
        group->hash = (uint64_t)form_take_i64(&r);
        break;
    case SHARE_FACT_TARGET_EPOCH:
        group->assignment_epoch = form_take_i32(&r);
        break;
    case SHARE_FACT_TARGET:
        err = membership_parts_codec_take_parts(&r, group->env->budget, &member->target);
        member->has_target = true;
        break;
    case SHARE_FACT_CURRENT:
        err = current_read(group, member, &r);
        break;
    case SHARE_FACT_PARTITIONS:
        err = parts_read(group, &r);
        break;
    default:
        break;
    }
    return err ? err : r.err;
}

void membership_share_record_restored(struct group_share *group, int32_t session_ms)
{
    list_for_each_safe (node, following, &group->order) {
        struct group_share_member *member = LIST_ENTRY(node, struct group_share_member, node);
        if (member->client_id.data) /* only a member's own record has that */
            membership_share_touch(group, member, session_ms);
        else
            membership_share_member_free(group, member);
    }
    membership_share_target_check(group);
}
