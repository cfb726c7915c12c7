// Reports the node's local topics, why some cannot join, and the offsets that move with them.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/account.h"
#include "broker/query_names.h"
#include "lib/json/json.h"
#include "ops/migrate/state.h"

struct report {
    struct list node;
    struct migrate *migrate;
    struct admin_call *call;
    struct text text;
    struct json_writer writer;        /* appends to text */
    const struct broker_topic *topic; /* reference to the topic being measured, or NULL */
    uint32_t partition;
    uint64_t bytes;
    int64_t records;
    struct broker_partition_state state;
    struct migrate_offsets offsets;
    bool has_offsets; /* offsets must be freed */
    bool awaits_mqtt;
};

static void report_free(struct report *report)
{
    list_remove(&report->node);
    if (report->has_offsets)
        migrate_offsets_deinit(&report->offsets);
    broker_topic_unref(report->topic);
    text_deinit(&report->text);
    free(report);
}

static void report_end(struct report *report, enum err err)
{
    struct migrate *migrate = report->migrate;
    if (report->text.failed)
        err = ERR_NO_MEMORY;
    if (err)
        admin_answer(report->call, 503, slice_text(err_text(err)));
    else
        admin_answer(report->call, 200, text_slice(&report->text));
    report_free(report);
    broker_release(migrate->core);
}

/* Opens an array element on a line of its own. */
static void line_begin(struct json_writer *w)
{
    json_key(w, NULL);
    text_add_text(w->out, "\n");
    json_object(w, NULL);
}

/* --- offsets ---------------------------------------------------------------------------------- */

static void share_groups_add(struct json_writer *w, const struct migrate_offsets *offsets)
{
    const struct migrate_offset *offset;
    size_t position = 0;
    json_array(w, "share_groups");
    while ((offset = map_next(&offsets->found, &position))) {
        if (offset->topic.size > 0)
            continue;
        line_begin(w);
        json_string(w, "name", broker_account_id_plain(offset->group));
        json_end(w);
    }
    json_end(w);
}

/* The command commits the offsets in topics, which belong to $G, and commit.c those in streams. */
static void offsets_read(struct migrate_offsets *offsets, enum err err)
{
    struct report *report = CONTAINER_OF(offsets, struct report, offsets);
    const struct migrate_offset *offset;
    size_t position = 0;
    struct json_writer *w = &report->writer;
    json_end(w); /* closes the array of topics */
    share_groups_add(w, offsets);
    json_array(w, "offsets");
    while ((offset = map_next(&offsets->found, &position))) {
        const struct broker_topic *topic =
            broker_topic_find(offsets->core, BROKER_SCOPE_LOCAL, offset->topic);
        if (!topic || topic->stream_config || broker_topic_name_is_hidden(topic->name))
            continue;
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
    text_add_text(&report->text, "\n");
    report_end(report, err);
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

static void settings_add(struct report *report, const char *name, bool is_known)
{
    struct settings settings = {&report->writer, is_known};
    json_array(settings.w, name);
    broker_topic_config_each(report->migrate->core, report->topic, setting_add, &settings);
    json_end(settings.w);
}

static void topic_add(struct report *report)
{
    const struct broker_topic *topic = report->topic;
    const struct migrate *migrate = report->migrate;
    const struct cluster_image *image = migrate_image(migrate);
    const char *obstacle = migrate_obstacle(migrate, topic);
    struct uuid id;
    bool is_there = image && cluster_image_topic(image, topic->name, &id);
    struct json_writer *w = &report->writer;
    line_begin(w);
    json_string(w, "topic", topic->name);
    json_uint(w, "partitions", topic->partition_count);
    json_int(w, "records", report->records);
    json_uint(w, "bytes", report->bytes);
    json_bool(w, "is_there", is_there);
    json_bool(w, "is_taken",
              is_there && !obstacle && !topic->stream_config && !migrate_may_fill(migrate, topic));
    json_bool(w, "is_stream", topic->stream_config != NULL);
    json_text(w, "stays", obstacle);
    settings_add(report, "settings", true);
    settings_add(report, "left_out", false);
    json_end(w);
}

static void topic_next(struct report *report);

static void partition_request(struct report *report);

static void state_known(struct broker_call *call)
{
    struct report *report = CONTAINER_OF(call, struct report, state.call);
    if (!call->err) { /* an error means the topic was just deleted */
        report->bytes += report->state.size_bytes;
        report->records += report->state.high_watermark - report->state.log_start;
    }
    report->partition++;
    partition_request(report);
}

static void partition_request(struct report *report)
{
    if (report->partition == report->topic->partition_count) {
        topic_add(report);
        topic_next(report);
        return;
    }
    report->state = (struct broker_partition_state){.call.done = state_known};
    broker_partition_state(report->migrate->core, report->topic->partitions[report->partition],
                           &report->state);
}

static void topic_next(struct report *report)
{
    struct migrate *migrate = report->migrate;
    const struct broker_topic *before = report->topic;
    const struct broker_topic *next =
        broker_topic_after(migrate->core, BROKER_SCOPE_LOCAL, before ? before->name : SLICE_NULL);
    while (next && next->internal)
        next = broker_topic_after(migrate->core, BROKER_SCOPE_LOCAL, next->name);
    report->topic = next ? broker_topic_ref(next) : NULL;
    broker_topic_unref(before);
    report->partition = 0;
    report->bytes = 0;
    report->records = 0;
    if (migrate->is_stopping) {
        report_end(report, ERR_CLOSED);
    } else if (next) {
        partition_request(report);
    } else {
        report->offsets = (struct migrate_offsets){
            .core = migrate->core, .is_stopping = &migrate->is_stopping, .done = offsets_read};
        report->has_offsets = true;
        migrate_offsets_start(&report->offsets);
    }
}

void migrate_report_start(struct migrate *migrate, struct admin_call *call)
{
    struct report *report = calloc(1, sizeof(*report));
    uint64_t total_bytes, free_bytes;
    if (!report) {
        admin_answer(call, 503, slice_text(err_text(ERR_NO_MEMORY)));
        return;
    }
    report->migrate = migrate;
    report->call = call;
    list_push_back(&migrate->reports, &report->node);
    report->writer = (struct json_writer){.out = &report->text, .style = JSON_PLAIN};
    broker_hold(migrate->core);
    broker_space(migrate->core, &total_bytes, &free_bytes);
    json_object(&report->writer, NULL);
    json_int(&report->writer, "node", broker_node_id(migrate->options.broker));
    json_uint(&report->writer, "free_bytes", free_bytes);
    const struct broker_topic *queries = broker_topic_find(migrate->core, BROKER_SCOPE_LOCAL,
                                                           SLICE_LITERAL(BROKER_QUERY_NAMES_TOPIC));
    json_bool(&report->writer, "has_queries", queries && queries->internal);
    report->awaits_mqtt = true;
    migrate_mqtt_count(migrate);
}

void migrate_report_resume(struct migrate *migrate)
{
    const struct migrate_mqtt *mqtt = &migrate->mqtt;
    list_for_each_safe (node, following, &migrate->reports) {
        struct report *report = LIST_ENTRY(node, struct report, node);
        struct json_writer *w = &report->writer;
        if (!report->awaits_mqtt)
            continue;
        report->awaits_mqtt = false;
        json_uint(w, "mqtt_retained", mqtt->retained);
        json_uint(w, "mqtt_queued", mqtt->queued);
        json_uint(w, "mqtt_subscriptions", mqtt->subscriptions);
        if (mqtt->err)
            json_text(w, "mqtt_error", err_text(mqtt->err));
        json_array(w, "topics");
        topic_next(report);
    }
}

void migrate_report_close(struct migrate *migrate)
{
    struct list *node;
    while ((node = list_first(&migrate->reports)))
        report_free(LIST_ENTRY(node, struct report, node));
}
