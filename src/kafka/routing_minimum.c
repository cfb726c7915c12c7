// Collects a request's changes of min.insync.replicas, and has core 0 check them.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/routing_minimum.h"

#include "cluster/minimum.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/state.h"

struct checking {
    struct cluster_minimum_check check;
    struct kafka_settings *settings;
    struct cluster_call *call;
    void (*done)(struct cluster_call *call);
};

/* Returns false if the resource leaves the setting alone, or has a value that the later validation
 * refuses. AlterConfigs deletes the setting by omission. */
static bool value_find(const struct kafka_settings_resource *one, struct slice *out)
{
    bool is_changed = one->alter.replace_all;
    *out = SLICE_NULL;
    for (size_t i = 0; i < one->alter.change_count; i++) {
        const struct broker_setting_change *change = &one->alter.changes[i];
        if (!slice_equal_text(change->name, CLUSTER_MINIMUM_NAME))
            continue;
        is_changed = true;
        *out = change->op == BROKER_SETTING_DELETE ? SLICE_NULL : change->value;
    }
    int64_t count;
    bool is_valid =
        !out->data || (text_parse_i64(*out, &count) && count >= 1 && count <= INT32_MAX);
    return is_changed && is_valid && !one->code &&
           one->type == (one->name.size > 0 ? KAFKA_RESOURCE_TOPIC : KAFKA_RESOURCE_BROKER);
}

static void checked(struct cluster_call *call)
{
    struct checking *checking = CONTAINER_OF(call, struct checking, check.call);
    struct kafka_settings *settings = checking->settings;
    const struct cluster_minimum_change *change = checking->check.changes;
    struct slice value;
    if (call->err) {
        kafka_request_reject(settings->request, call->err, "the cluster is not available");
        return;
    }
    for (size_t i = 0; i < settings->count; i++) {
        struct kafka_settings_resource *one = &settings->ones[i];
        if (!value_find(one, &value))
            continue;
        if (change->refusal.text[0]) {
            one->code = KAFKA_POLICY_VIOLATION;
            one->words = kafka_request_words(settings->request, &change->refusal);
        }
        change++;
    }
    checking->done(checking->call);
}

void kafka_routing_minimum_check(struct kafka_settings *settings, struct cluster_call *call,
                                 void (*done)(struct cluster_call *call))
{
    struct kafka_request *request = settings->request;
    struct slice value;
    size_t count = 0;
    for (size_t i = 0; i < settings->count; i++)
        count += value_find(&settings->ones[i], &value);
    if (count == 0) {
        done(call);
        return;
    }
    struct checking *checking = kafka_request_alloc(request, 1, sizeof(*checking));
    struct cluster_minimum_change *changes =
        checking ? kafka_request_alloc(request, count, sizeof(*changes)) : NULL;
    if (!changes)
        return;
    *checking = (struct checking){{.call.done = checked, .changes = changes}, settings, call, done};
    for (size_t i = 0; i < settings->count; i++)
        if (value_find(&settings->ones[i], &value))
            changes[checking->check.count++] =
                (struct cluster_minimum_change){.topic = settings->ones[i].name, .value = value};
    cluster_minimum_check(kafka_core(request->core)->kafka->cluster, request->core,
                          &checking->check);
}
