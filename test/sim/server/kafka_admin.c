// Sends an operator's requests through any node, until they succeed.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/kafka_admin.h"

#define TIMEOUT_MS    1000
#define SETTINGS_MAX  16
#define REPLICAS      3
#define TICK_MS       100
#define SETTLED_TICKS 3

/* --- repetition ------------------------------------------------------------------------------- */

void admin_unsettle(struct admin *admin)
{
    admin->metadata_end = admin->caller.sim->site.controller.end;
    admin->tick_count = 0;
}

bool admin_is_settled(const struct admin *admin)
{
    return !admin->is_busy && admin->tick_count >= SETTLED_TICKS;
}

static bool has_reached_all(const struct admin *admin)
{
    const struct sim *sim = admin->caller.sim;
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        const struct member *member = &sim->site.members[id];
        bool is_slow = member->host.next_turn_ns > sim_now_ns(sim) + MS;
        bool lags =
            sim->hub_count > 1 && sim->site.controller.brokers[id].seen + 1 < admin->metadata_end;
        /* A node that is down must apply the change before it serves again. */
        if (member->server && (is_slow || lags))
            return false;
    }
    return true;
}

static void act(struct caller *caller)
{
    struct admin *admin = CONTAINER_OF(caller, struct admin, caller);
    if (admin->is_busy) {
        caller_call(caller, admin->call);
        return;
    }
    admin->tick_count += has_reached_all(admin);
    sim_wake_in(caller->sim, &caller->timer, TICK_MS);
}

void admin_start(struct admin *admin, struct sim *sim, const char *name)
{
    admin->caller = (struct caller){sim, name, .act = act};
    arena_init(&admin->arena, 0);
    caller_start(&admin->caller);
}

static void begin(struct admin *admin, struct call call)
{
    CHECK(!admin->is_busy);
    admin->call = call;
    admin->is_busy = true;
    admin->caller.has_failed = false;
    admin->caller.routes[ROUTE_ANY].address.port = 0;
    sim_wake_in(admin->caller.sim, &admin->caller.timer, 0);
}

/* A repetition gets code_again if an earlier attempt has taken effect. A node also repeats a
 * request whose response the controller has lost. */
static int16_t result_take(struct caller *caller, int16_t code, int16_t code_again)
{
    struct admin *admin = CONTAINER_OF(caller, struct admin, caller);
    bool may_be_repeated = caller->has_failed || caller->sim->hub_count > 1;
    if (code && !(may_be_repeated && code == code_again))
        return code;
    TRACE(&caller->sim->clients, "%s succeeds with %s", caller->name, caller->codec.name);
    admin->is_busy = false;
    admin_unsettle(admin);
    return KAFKA_NONE;
}

static const char *success_lack(struct sim *sim, void *admin)
{
    return ((struct admin *)admin)->is_busy ? "a request of a Kafka operator never succeeds" : NULL;
}

static const char *settled_lack(struct sim *sim, void *admin)
{
    return admin_is_settled(admin) ? NULL : "a change of a Kafka operator does not reach all nodes";
}

void admin_await(struct admin *admin)
{
    sim_await(admin->caller.sim, success_lack, admin);
}

void admin_await_settled(struct admin *admin)
{
    sim_await(admin->caller.sim, settled_lack, admin);
}

/* --- topics and settings ---------------------------------------------------------------------- */

/* Returns a copy of the text before the separator, and moves past both. */
static struct slice field_take(struct admin *admin, const char **text, const char *separator)
{
    struct slice field = slice_make(*text, strcspn(*text, separator));
    *text += field.size + 1;
    return arena_copy(&admin->arena, field);
}

static int16_t created(struct caller *caller, const void *message)
{
    const struct kafka_create_topics_response *response = message;
    return result_take(caller, response->topics->error_code, KAFKA_TOPIC_ALREADY_EXISTS);
}

void admin_topic_create(struct admin *admin, const char *topic, int32_t partition_count,
                        const char *settings)
{
    struct sim *sim = admin->caller.sim;
    struct kafka_create_topics_request_topic *asked =
        NEW(admin, kafka_create_topics_request_topic, .name = slice_text(topic), partition_count,
            (int16_t)MIN(sim->hub_count, REPLICAS));
    TRACE(&sim->clients, "%s has %d partitions and these settings:\n%s", topic, partition_count,
          settings);
    asked->configs = arena_alloc_array(&admin->arena, SETTINGS_MAX, sizeof(*asked->configs));
    for (; *settings; asked->configs_count++) {
        CHECK(asked->configs_count < SETTINGS_MAX);
        asked->configs[asked->configs_count].name = field_take(admin, &settings, "=");
        asked->configs[asked->configs_count].value = field_take(admin, &settings, "\n");
    }
    void *request = NEW(admin, kafka_create_topics_request, asked, 1, TIMEOUT_MS, false);
    begin(admin, (struct call){ROUTE_ANY, API(create_topics), 7, request, .take = created});
}

/* The controller places no replica while all brokers are fenced. */
static int16_t grown(struct caller *caller, const void *message)
{
    int16_t code = ((const struct kafka_create_partitions_response *)message)->results->error_code;
    if (code == KAFKA_INVALID_REPLICATION_FACTOR && caller->sim->hub_count > 1)
        return KAFKA_LEADER_NOT_AVAILABLE;
    return result_take(caller, code, KAFKA_INVALID_PARTITIONS);
}

void admin_topic_grow(struct admin *admin, const char *topic, int32_t partition_count)
{
    void *asked = NEW(admin, kafka_create_partitions_request_topic, slice_text(topic),
                      .count = partition_count);
    void *request = NEW(admin, kafka_create_partitions_request, asked, 1, TIMEOUT_MS, false);
    begin(admin, (struct call){ROUTE_ANY, API(create_partitions), 3, request, .take = grown});
}

static int16_t deleted(struct caller *caller, const void *message)
{
    const struct kafka_delete_topics_response *response = message;
    return result_take(caller, response->responses->error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

void admin_topic_delete(struct admin *admin, const char *topic)
{
    void *asked = NEW(admin, kafka_delete_topics_request_topic, .name = slice_text(topic));
    void *request =
        NEW(admin, kafka_delete_topics_request, .topics = asked, 1, .timeout_ms = TIMEOUT_MS);
    begin(admin, (struct call){ROUTE_ANY, API(delete_topics), 6, request, .take = deleted});
}

static int16_t altered(struct caller *caller, const void *message)
{
    const struct kafka_incremental_alter_configs_response *response = message;
    return result_take(caller, response->responses->error_code, KAFKA_NONE);
}

void admin_alter(struct admin *admin, int8_t type, const char *resource, const char *settings)
{
    struct kafka_incremental_alter_configs_request_resource *asked =
        NEW(admin, kafka_incremental_alter_configs_request_resource, type,
            .resource_name = slice_text(resource));
    TRACE(&admin->caller.sim->clients, "%s gets these settings:\n%s", resource, settings);
    asked->configs = arena_alloc_array(&admin->arena, SETTINGS_MAX, sizeof(*asked->configs));
    for (; *settings; asked->configs_count++) {
        CHECK(asked->configs_count < SETTINGS_MAX);
        asked->configs[asked->configs_count].name = field_take(admin, &settings, "=");
        asked->configs[asked->configs_count].value = field_take(admin, &settings, "\n");
    }
    void *request = NEW(admin, kafka_incremental_alter_configs_request, asked, 1, false);
    begin(admin,
          (struct call){ROUTE_ANY, API(incremental_alter_configs), 1, request, .take = altered});
}

/* --- ACLs ------------------------------------------------------------------------------------- */

static int16_t acl_created(struct caller *caller, const void *message)
{
    const struct kafka_create_acls_response *response = message;
    return result_take(caller, response->results->error_code, KAFKA_NONE);
}

static int16_t acl_deleted(struct caller *caller, const void *message)
{
    const struct kafka_delete_acls_response *response = message;
    return result_take(caller, response->filter_results->error_code, KAFKA_NONE);
}

void admin_acl_set(struct admin *admin, const struct kafka_delete_acls_request_filter *acl,
                   bool is_present)
{
    if (is_present) {
        void *asked =
            NEW(admin, kafka_create_acls_request_creation, acl->resource_type_filter,
                acl->resource_name_filter, acl->pattern_type_filter, acl->principal_filter,
                acl->host_filter, acl->operation, acl->permission_type);
        void *request = NEW(admin, kafka_create_acls_request, asked, 1);
        begin(admin, (struct call){ROUTE_ANY, API(create_acls), 3, request, .take = acl_created});
        return;
    }
    struct kafka_delete_acls_request_filter *asked =
        NEW(admin, kafka_delete_acls_request_filter, 0);
    *asked = *acl;
    void *request = NEW(admin, kafka_delete_acls_request, asked, 1);
    begin(admin, (struct call){ROUTE_ANY, API(delete_acls), 3, request, .take = acl_deleted});
}
