// Parses the plan from JSON, driven by tables of object members.
// SPDX-License-Identifier: Apache-2.0
#include "cli/join_plan.h"

#include <stdlib.h>

#include "lib/base/text.h"
#include "lib/json/json.h"

enum kind { TEXT, NUMBER, FLAG, LIST };

struct shape;

struct member {
    const char *name;
    enum kind kind;
    size_t at;
    size_t count_at;          /* LIST only: offset of the count field */
    const struct shape *item; /* LIST only: layout of an element */
};

struct shape {
    size_t size;
    size_t count;
    const struct member *members;
};

#define MEMBER(type, name, kind, field)                                                            \
    {                                                                                              \
        name, kind, offsetof(struct type, field), 0, NULL                                          \
    }
#define LIST_OF(type, name, field, number, of)                                                     \
    {                                                                                              \
        name, LIST, offsetof(struct type, field), offsetof(struct type, number), of                \
    }
#define SHAPE(type, table)                                                                         \
    {                                                                                              \
        sizeof(struct type), COUNT_OF(table), table                                                \
    }

static const struct member setting_members[] = {
    MEMBER(cli_join_setting, "name", TEXT, name),
    MEMBER(cli_join_setting, "value", TEXT, value),
};
static const struct shape setting = SHAPE(cli_join_setting, setting_members);
static const struct member topic_members[] = {
    MEMBER(cli_join_topic, "topic", TEXT, name),
    MEMBER(cli_join_topic, "partitions", NUMBER, partitions),
    MEMBER(cli_join_topic, "records", NUMBER, records),
    MEMBER(cli_join_topic, "bytes", NUMBER, bytes),
    MEMBER(cli_join_topic, "is_there", FLAG, exists),
    MEMBER(cli_join_topic, "is_stream", FLAG, is_stream),
    MEMBER(cli_join_topic, "is_taken", FLAG, is_taken),
    MEMBER(cli_join_topic, "stays", TEXT, stay_reason),
    LIST_OF(cli_join_topic, "settings", settings, setting_count, &setting),
    LIST_OF(cli_join_topic, "left_out", left_out, left_out_count, &setting),
};
static const struct shape topic = SHAPE(cli_join_topic, topic_members);
static const struct member offset_members[] = {
    MEMBER(cli_join_offset, "group", TEXT, group),
    MEMBER(cli_join_offset, "topic", TEXT, topic),
    MEMBER(cli_join_offset, "metadata", TEXT, metadata),
    MEMBER(cli_join_offset, "partition", NUMBER, partition),
    MEMBER(cli_join_offset, "offset", NUMBER, offset),
};
static const struct shape offset = SHAPE(cli_join_offset, offset_members);
static const struct member group_members[] = {MEMBER(cli_join_group, "name", TEXT, name)};
static const struct shape group = SHAPE(cli_join_group, group_members);
static const struct member plan_members[] = {
    MEMBER(cli_join_plan, "node", NUMBER, node),
    MEMBER(cli_join_plan, "free_bytes", NUMBER, free_bytes),
    MEMBER(cli_join_plan, "mqtt_retained", NUMBER, mqtt_retained),
    MEMBER(cli_join_plan, "mqtt_queued", NUMBER, mqtt_queued),
    MEMBER(cli_join_plan, "mqtt_subscriptions", NUMBER, mqtt_subscriptions),
    MEMBER(cli_join_plan, "mqtt_error", TEXT, mqtt_error),
    MEMBER(cli_join_plan, "has_queries", FLAG, has_queries),
    LIST_OF(cli_join_plan, "share_groups", share_groups, share_group_count, &group),
    LIST_OF(cli_join_plan, "topics", topics, topic_count, &topic),
    LIST_OF(cli_join_plan, "offsets", offsets, offset_count, &offset),
};
static const struct shape plan = SHAPE(cli_join_plan, plan_members);

struct reading {
    struct cli *cli;
    struct json_reader json;
};

static bool read_object(struct reading *reading, const struct shape *shape, void *out);

/* Parses the rest of an array after its opening bracket. */
static bool read_list(struct reading *reading, const struct member *member, void *out)
{
    size_t count = 0, capacity = 0, size = member->item->size;
    uint8_t *items = NULL;
    struct json_token token;
    while (json_read(&reading->json, &token) == ERR_OK) {
        if (token.kind == JSON_END) {
            memcpy((uint8_t *)out + member->at, &items, sizeof(items));
            memcpy((uint8_t *)out + member->count_at, &count, sizeof(count));
            return true;
        }
        if (count == capacity) {
            uint8_t *more = cli_alloc(reading->cli, capacity * 2 + 16, size);
            if (count > 0)
                memcpy(more, items, count * size);
            items = more;
            capacity = capacity * 2 + 16;
        }
        if (token.kind != JSON_OBJECT ||
            !read_object(reading, member->item, items + count++ * size))
            return false;
    }
    return false;
}

static bool read_value(struct reading *reading, const struct member *member,
                       const struct json_token *token, void *out)
{
    uint8_t *at = (uint8_t *)out + member->at;
    switch (member->kind) {
    case TEXT:
        return token->kind == JSON_STRING &&
               json_unescape(token, &reading->cli->arena, (struct slice *)(void *)at) == ERR_OK;
    case NUMBER:
        return token->kind == JSON_NUMBER && text_parse_i64(token->raw, (int64_t *)(void *)at);
    case FLAG:
        *(bool *)at = token->kind == JSON_TRUE;
        return true;
    case LIST:
        return token->kind == JSON_ARRAY && read_list(reading, member, out);
    }
    return false;
}

/* Parses the rest of an object after its opening brace. */
static bool read_object(struct reading *reading, const struct shape *shape, void *out)
{
    struct json_token token, value;
    while (json_read(&reading->json, &token) == ERR_OK) {
        const struct member *member = NULL;
        if (token.kind == JSON_END)
            return true;
        for (size_t i = 0; i < shape->count; i++)
            if (slice_equal_text(token.raw, shape->members[i].name))
                member = &shape->members[i];
        if (json_read(&reading->json, &value) != ERR_OK)
            return false;
        if (member ? !read_value(reading, member, &value, out)
                   : json_skip(&reading->json, &value) != ERR_OK)
            return false;
    }
    return false;
}

static int offset_order(const void *a, const void *b)
{
    const struct cli_join_offset *x = a, *y = b;
    int order = slice_compare(x->topic, y->topic);
    if (order == 0)
        order = slice_compare(x->group, y->group);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

bool cli_join_plan_read(struct cli *cli, struct slice json, struct cli_join_plan *out)
{
    struct reading reading = {.cli = cli};
    struct json_token token;
    *out = (struct cli_join_plan){0};
    json_reader_init(&reading.json, json);
    if (json_read(&reading.json, &token) != ERR_OK || token.kind != JSON_OBJECT ||
        !read_object(&reading, &plan, out))
        return false;
    if (out->offset_count > 0)
        qsort(out->offsets, out->offset_count, sizeof(*out->offsets), offset_order);
    return true;
}
