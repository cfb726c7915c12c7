// Reports the node's local topics, why some cannot join, and the offsets that move with them.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/account.h"
#include "lib/json/json.h"
#include "service/join/state.h"

struct plan {
    struct list node;
    struct join *join;
    struct admin_call *call;
    struct text text;
    struct json_writer writer;        /* appends to text */
    const struct broker_topic *topic; /* reference to the topic being measured, or NULL */
    uint32_t partition;
    uint64_t bytes;
    int64_t records;
    struct broker_partition_state state;
    struct join_offsets offsets;
    bool has_offsets; /* offsets must be freed */
    bool awaits_mqtt;
};

static void plan_free(struct plan *plan)
{
    list_remove(&plan->node);
    if (plan->has_offsets)
        join_offsets_deinit(&plan->offsets);
    broker_topic_unref(plan->topic);
    text_deinit(&plan->text);
    free(plan);
}

static void plan_end(struct plan *plan, enum err err)
{
    struct join *join = plan->join;
    if (plan->text.failed)
        err = ERR_NO_MEMORY;
    if (err)
        admin_answer(plan->call, 503, slice_text(err_text(err)));
    else
        admin_answer(plan->call, 200, text_slice(&plan->text));
    plan_free(plan);
    broker_release(join->core);
}

/* Opens an array element on a line of its own. */
static void line_begin(struct json_writer *w)
{
    json_key(w, NULL);
    text_add_text(w->out, "\n");
    json_object(w, NULL);
}

/* --- offsets ---------------------------------------------------------------------------------- */

static void offsets_read(struct join_offsets *offsets, enum err err)
{
    struct plan *plan = CONTAINER_OF(offsets, struct plan, offsets);
    const struct join_offset *offset;
    size_t position = 0;
    struct json_writer *w = &plan->writer;
    json_end(w); /* closes the array of topics */
    json_array(w, "offsets");
    while ((offset = map_next(&offsets->found, &position))) {
        if (offset->group.size > 0 && offset->group.data[0] == BROKER_ACCOUNT_MARK)
            continue; /* the group belongs to another account */
        line_begin(w);
        json_string(w, "group", offset->group);
        json_string(w, "topic", offset->topic);
        json_int(w, "partition", offset->partition);
        json_int(w, "offset", offset->offset);
        json_string(w, "metadata", offset->metadata);
        json_end(w);
    }
    json_end(w);
    json_end(w);
    text_add_text(&plan->text, "\n");
    plan_end(plan, err);
}

/* --- topics ----------------------------------------------------------------------------------- */

struct settings {
    struct json_writer *w;
    bool is_known; /* list settings that Kafka knows; if false, Leat's own */
};

static void setting_add(void *arg, const struct config_entry *entry)
{
    struct settings *settings = arg;
    bool is_known = strncmp(entry->name, "leat.", 5) != 0 && strncmp(entry->name, "nats.", 5) != 0;
    if (entry->source != CONFIG_SOURCE_TOPIC || is_known != settings->is_known)
        return;
    json_object(settings->w, NULL);
    json_text(settings->w, "name", entry->name);
    json_text(settings->w, "value", entry->value);
    json_end(settings->w);
}

static void settings_add(struct plan *plan, const char *name, bool is_known)
{
    struct settings settings = {&plan->writer, is_known};
    json_array(settings.w, name);
    broker_topic_config_each(plan->join->core, plan->topic, setting_add, &settings);
    json_end(settings.w);
}

static void topic_add(struct plan *plan)
{
    const struct broker_topic *topic = plan->topic;
    const struct join *join = plan->join;
    const struct cluster_image *image = join_image(join);
    const char *obstacle = join_obstacle(join, topic);
    struct uuid id;
    bool is_there = image && cluster_image_topic(image, topic->name, &id);
    struct json_writer *w = &plan->writer;
    line_begin(w);
    json_string(w, "topic", topic->name);
    json_uint(w, "partitions", topic->partition_count);
    json_int(w, "records", plan->records);
    json_uint(w, "bytes", plan->bytes);
    json_bool(w, "is_there", is_there);
    json_bool(w, "is_taken",
              is_there && !obstacle && !topic->stream_config && !join_may_fill(join, topic));
    json_bool(w, "is_stream", topic->stream_config != NULL);
    json_text(w, "stays", obstacle);
    settings_add(plan, "settings", true);
    settings_add(plan, "left_out", false);
    json_end(w);
}

static void topic_next(struct plan *plan);

static void partition_request(struct plan *plan);

static void state_known(struct broker_call *call)
{
    struct plan *plan = CONTAINER_OF(call, struct plan, state.call);
    if (!call->err) { /* an error means the topic was just deleted */
        plan->bytes += plan->state.size_bytes;
        plan->records += plan->state.high_watermark - plan->state.log_start;
    }
    plan->partition++;
    partition_request(plan);
}

static void partition_request(struct plan *plan)
{
    if (plan->partition == plan->topic->partition_count) {
        topic_add(plan);
        topic_next(plan);
        return;
    }
    plan->state = (struct broker_partition_state){.call.done = state_known};
    broker_partition_state(plan->join->core, plan->topic->partitions[plan->partition],
                           &plan->state);
}

static void topic_next(struct plan *plan)
{
    struct join *join = plan->join;
    const struct broker_topic *before = plan->topic;
    const struct broker_topic *next =
        broker_topic_after(join->core, BROKER_SCOPE_LOCAL, before ? before->name : SLICE_NULL);
    while (next && next->internal)
        next = broker_topic_after(join->core, BROKER_SCOPE_LOCAL, next->name);
    plan->topic = next ? broker_topic_ref(next) : NULL;
    broker_topic_unref(before);
    plan->partition = 0;
    plan->bytes = 0;
    plan->records = 0;
    if (join->is_stopping) {
        plan_end(plan, ERR_CLOSED);
    } else if (next) {
        partition_request(plan);
    } else {
        plan->offsets = (struct join_offsets){
            .core = join->core, .is_stopping = &join->is_stopping, .done = offsets_read};
        plan->has_offsets = true;
        join_offsets_start(&plan->offsets);
    }
}

void join_plan_start(struct join *join, struct admin_call *call)
{
    struct plan *plan = calloc(1, sizeof(*plan));
    uint64_t total_bytes, free_bytes;
    if (!plan) {
        admin_answer(call, 503, slice_text(err_text(ERR_NO_MEMORY)));
        return;
    }
    plan->join = join;
    plan->call = call;
    list_push_back(&join->plans, &plan->node);
    plan->writer = (struct json_writer){.out = &plan->text, .style = JSON_PLAIN};
    broker_hold(join->core);
    broker_space(join->core, &total_bytes, &free_bytes);
    json_object(&plan->writer, NULL);
    json_int(&plan->writer, "node", broker_node_id(join->options.broker));
    json_uint(&plan->writer, "free_bytes", free_bytes);
    plan->awaits_mqtt = true;
    join_mqtt_count(join);
}

void join_plan_resume(struct join *join)
{
    const struct join_mqtt *mqtt = &join->mqtt;
    list_for_each_safe (node, following, &join->plans) {
        struct plan *plan = LIST_ENTRY(node, struct plan, node);
        struct json_writer *w = &plan->writer;
        if (!plan->awaits_mqtt)
            continue;
        plan->awaits_mqtt = false;
        json_uint(w, "mqtt_retained", mqtt->retained);
        json_uint(w, "mqtt_queued", mqtt->queued);
        json_uint(w, "mqtt_subscriptions", mqtt->subscriptions);
        if (mqtt->err)
            json_text(w, "mqtt_error", err_text(mqtt->err));
        json_array(w, "topics");
        topic_next(plan);
    }
}

void join_plan_close(struct join *join)
{
    struct list *node;
    while ((node = list_first(&join->plans)))
        plan_free(LIST_ENTRY(node, struct plan, node));
}
