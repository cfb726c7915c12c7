// Writes and parses the JSON of an action.
// SPDX-License-Identifier: Apache-2.0
#include "ops/repair/entry.h"

#include "lib/json/json.h"

/* A release that does not know "also" takes such a reassignment for someone else's, and lets it
 * complete. */
#define FORMAT 1

size_t repair_entry_copy_count(const struct repair_entry *entry)
{
    size_t count = 0;
    for (size_t i = 0; !repair_entry_is_election(entry) && i <= entry->also_count; i++)
        count += repair_entry_swap(entry, i).to != REPAIR_NONE;
    return count;
}

const char *repair_entry_state_name(enum repair_state state)
{
    static const char *const names[REPAIR_STATE_COUNT] = {"started", "done", "cancelled", "failed"};
    return names[state];
}

void repair_entry_key(const struct repair_entry *entry, enum repair_state state, struct text *out)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&entry->topic_id, id);
    if (state == REPAIR_STARTED)
        text_add_format(out, REPAIR_ENTRY_MOVE "%s/%d", id, entry->partition);
    else
        text_add_format(out, REPAIR_ENTRY_MOVED "%s/%d/%s", id, entry->partition,
                        repair_entry_is_election(entry) ? "leader" : "replica");
}

void repair_entry_write(const struct repair_entry *entry, struct json_writer *w)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&entry->topic_id, id);
    json_int(w, "format", FORMAT);
    json_string(w, "topic", entry->topic);
    json_text(w, "topic_id", id);
    json_int(w, "partition", entry->partition);
    json_text(w, "reason", repair_plan_reason_name(entry->reason));
    json_int(w, "from", entry->from);
    json_int(w, "to", entry->to);
    if (entry->also_count > 0) {
        json_array(w, "also");
        for (size_t i = 0; i < entry->also_count; i++) {
            json_object(w, NULL);
            json_int(w, "from", entry->also[i].from);
            json_int(w, "to", entry->also[i].to);
            json_end(w);
        }
        json_end(w);
    }
    json_array(w, "replicas");
    for (size_t i = 0; i < entry->replica_count; i++)
        json_int(w, NULL, entry->replicas[i]);
    json_end(w);
    json_int(w, "size", entry->size);
    json_flag(w, "throttled", entry->is_throttled);
    json_string_nonempty(w, "user", entry->user);
    json_text(w, "state", repair_entry_state_name(entry->state));
    json_string_nonempty(w, "why", entry->why);
    json_int(w, "time_ms", entry->time_ms);
}

static bool id_read(const struct json_node *node, int64_t min, int32_t *out)
{
    int64_t id;
    if (!json_to_int(node, &id) || id < min || id > INT32_MAX)
        return false;
    *out = (int32_t)id;
    return true;
}

/* The action must start at one of the replicas. An election ends at one, and a move elsewhere. */
static bool replicas_read(const struct json_node *list, struct arena *arena,
                          struct repair_entry *out)
{
    size_t from_count = 0, to_count = 0;
    if (!json_is(list, JSON_ARRAY) ||
        !(out->replicas = arena_alloc_array(arena, list->count + 1, sizeof(*out->replicas))))
        return false;
    for (const struct json_node *each = list->first; each; each = each->next) {
        int32_t *id = &out->replicas[out->replica_count++];
        if (!id_read(each, 0, id))
            return false;
        from_count += *id == out->from;
        to_count += *id == out->to;
    }
    return from_count == 1 && to_count == repair_entry_is_election(out);
}

/* Each further swap replaces another one of the replicas by another new node. */
static bool also_read(const struct json_node *list, struct arena *arena, struct repair_entry *out)
{
    if (!list)
        return true;
    if (!json_is(list, JSON_ARRAY) || repair_entry_is_election(out) ||
        !(out->also = arena_alloc_array(arena, list->count + 1, sizeof(*out->also))))
        return false;
    for (const struct json_node *each = list->first; each; each = each->next) {
        struct repair_swap swap;
        size_t from_count = 0, clashes = 0;
        if (!id_read(json_get(each, "from"), 0, &swap.from) ||
            !id_read(json_get(each, "to"), REPAIR_NONE, &swap.to))
            return false;
        for (size_t i = 0; i < out->replica_count; i++) {
            from_count += out->replicas[i] == swap.from;
            clashes += out->replicas[i] == swap.to;
        }
        for (size_t i = 0; i <= out->also_count; i++) {
            struct repair_swap earlier = repair_entry_swap(out, i);
            clashes += earlier.from == swap.from || (earlier.to == swap.to && swap.to >= 0);
        }
        if (from_count != 1 || clashes > 0)
            return false;
        out->also[out->also_count++] = swap;
    }
    return true;
}

bool repair_entry_parse(struct slice value, struct arena *arena, struct repair_entry *out)
{
    struct json_node *root;
    *out = (struct repair_entry){0};
    if (json_parse(value, JSON_TREE_UNIQUE, arena, &root) ||
        !uuid_from_text(json_get_string(root, "topic_id"), &out->topic_id) ||
        !id_read(json_get(root, "partition"), 0, &out->partition))
        return false;
    while (out->reason < REPAIR_REASON_COUNT &&
           !slice_equal_text(json_get_string(root, "reason"), repair_plan_reason_name(out->reason)))
        out->reason++;
    while (out->state < REPAIR_STATE_COUNT &&
           !slice_equal_text(json_get_string(root, "state"), repair_entry_state_name(out->state)))
        out->state++;
    out->topic = json_get_string(root, "topic");
    out->size = json_get_int(root, "size");
    out->is_throttled = json_is(json_get(root, "throttled"), JSON_TRUE);
    out->user = json_get_string(root, "user");
    out->why = json_get_string(root, "why");
    out->time_ms = json_get_int(root, "time_ms");
    return json_get_int(root, "format") == FORMAT && out->reason < REPAIR_REASON_COUNT &&
           out->state < REPAIR_STATE_COUNT && out->topic.size > 0 && out->time_ms >= 0 &&
           id_read(json_get(root, "from"), 0, &out->from) &&
           id_read(json_get(root, "to"), REPAIR_NONE, &out->to) &&
           replicas_read(json_get(root, "replicas"), arena, out) &&
           also_read(json_get(root, "also"), arena, out);
}

size_t repair_entry_target(const struct repair_entry *entry, int32_t *out)
{
    bool is_election = repair_entry_is_election(entry);
    size_t count = 0;
    if (is_election)
        out[count++] = entry->to;
    for (size_t i = 0; i < entry->replica_count; i++) {
        int32_t id = entry->replicas[i];
        for (size_t s = 0; !is_election && s <= entry->also_count; s++)
            if (entry->replicas[i] == repair_entry_swap(entry, s).from)
                id = repair_entry_swap(entry, s).to;
        if (id != (is_election ? entry->to : REPAIR_NONE))
            out[count++] = id;
    }
    return count;
}
