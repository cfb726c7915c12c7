// The steps of controller_exchanges.txt: each sends a request and describes the response.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/controller_client.h"

#define WORDS_MAX         12
#define SCRIPT_SESSION_MS 2000 /* as in compat/controller_record.py */

struct script {
    struct client client;
    char *words[WORDS_MAX]; /* of the step; the unused ones are empty */
    struct text out;
    struct {
        struct uuid incarnation;
        struct uuid folder;
        int64_t epoch;
    } brokers[BROKERS + 1];
    struct uuid topic_id; /* of the last topic that a step has found */
};

static inline bool has(const struct script *s, const char *word)
{
    for (size_t i = 0; i < WORDS_MAX; i++)
        if (strcmp(s->words[i], word) == 0)
            return true;
    return false;
}

static inline int32_t number(const char *word)
{
    return (int32_t)strtol(word, NULL, 10);
}

/* Returns the position of the word in a list with commas. */
static inline int8_t choice(const char *word, const char *choices)
{
    struct slice list = slice_text(choices);
    int8_t index = 0;
    for (; !slice_equal_text(element_take(&list), word); index++)
        assert_true(list.size > 0);
    return index;
}

/* Reads a list such as 1,2,3, and advances the text past it and past a slash. */
static inline int32_t *ids_read(struct script *s, char **text, size_t *out_count)
{
    int32_t *ids = arena_alloc_array(&s->client.arena, strlen(*text), sizeof(*ids));
    *out_count = 0;
    do
        ids[(*out_count)++] = (int32_t)strtol(*text, text, 10);
    while (**text && *(*text)++ == ',');
    return ids;
}

static inline void ids_print(struct text *out, const char *name, const int32_t *ids, size_t count)
{
    for (size_t i = 0; i < count; i++)
        text_add_format(out, "%s%s%d", i ? "" : name, i ? "," : "=", ids[i]);
}

/* The model keeps no order among these. */
static inline void set_print(struct text *out, const char *name, const int32_t *ids, size_t count)
{
    int32_t sorted[BROKERS];
    unsigned set = 0;
    for (size_t i = 0; i < count; i++)
        set |= 1u << ids[i];
    ids_print(out, name, sorted, ids_fill(set, sorted));
}

/* Returns true for success. */
static inline bool code_print(struct script *s, int16_t code)
{
    static const char *const names[] = {
#define KAFKA_ERROR(name, code) [(code) + 1] = #name,
#include "lib/wire/error.def"
#undef KAFKA_ERROR
    };
    text_add_format(&s->out, " %s", code ? names[code + 1] : "OK");
    return code == KAFKA_NONE;
}

/* The first argument is a topic, or a partition such as a-0. A missing topic has the id of the
 * last one. */
static inline struct slice topic_of(struct script *s, int32_t *out_index)
{
    struct slice name = slice_make(s->words[1], strcspn(s->words[1], "-"));
    (void)!cluster_image_topic(s->client.loader.image, name, &s->topic_id);
    if (out_index)
        *out_index = number(s->words[1] + name.size + 1);
    return name;
}

static inline int64_t epoch_of(const struct script *s, int32_t id)
{
    return s->brokers[id].epoch - has(s, "stale");
}

/* --- brokers ---------------------------------------------------------------------------------- */

static inline int16_t registration_send(struct script *s, int32_t id)
{
    struct kafka_broker_registration_request_feature features[] = {
#define CLUSTER_FEATURE(name, min, max) {SLICE_LITERAL(name), min, max},
#include "cluster/metadata/features.def"
#undef CLUSTER_FEATURE
    };
    struct kafka_broker_registration_request_listener listener = {
        SLICE_LITERAL(ENDPOINT_NAME), SLICE_LITERAL("127.0.0.1"), (uint16_t)id, 0};
    struct uuid incarnation = s->brokers[id].incarnation, folder = s->brokers[id].folder;
    incarnation.bytes[0] = folder.bytes[0] = (uint8_t)id;
    incarnation.bytes[1] += !has(s, "same-process");
    folder.bytes[1] += has(s, "new-disk");
    struct kafka_broker_registration_request request = {
        .broker_id = id,
        .cluster_id = slice_text(has(s, "other-cluster") ? "other" : CLUSTER_ID),
        .incarnation_id = incarnation,
        .listeners = &listener,
        .listeners_count = 1,
        .features = features,
        .features_count = COUNT_OF(features),
        .log_dirs = &folder,
        .log_dirs_count = 1,
        .previous_broker_epoch = has(s, "clean") ? s->brokers[id].epoch : -1};
    const struct kafka_broker_registration_response *response =
        CALL(&s->client, broker_registration, &request);
    if (!response->error_code) {
        s->brokers[id].incarnation = incarnation;
        s->brokers[id].folder = folder;
        s->brokers[id].epoch = response->broker_epoch;
    }
    return response->error_code;
}

static inline const struct kafka_broker_heartbeat_response *heartbeat_send(struct script *s,
                                                                           int32_t id)
{
    int64_t end = client_follow(&s->client), epoch = s->brokers[id].epoch;
    struct kafka_broker_heartbeat_request request = {.broker_id = id,
                                                     .broker_epoch = epoch_of(s, id),
                                                     .current_metadata_offset =
                                                         has(s, "behind")     ? epoch - 1
                                                         : has(s, "at-epoch") ? epoch
                                                                              : end - 1,
                                                     .want_fence = has(s, "fence"),
                                                     .want_shut_down = has(s, "shutdown")};
    return CALL(&s->client, broker_heartbeat, &request);
}

static inline void step_register(struct script *s)
{
    int32_t id = number(s->words[1]);
    int64_t before = s->brokers[id].epoch;
    if (code_print(s, registration_send(s, id)))
        text_add_text(&s->out, s->brokers[id].epoch == before ? " same-epoch" : " new-epoch");
}

static inline void step_heartbeat(struct script *s)
{
    const struct kafka_broker_heartbeat_response *response = heartbeat_send(s, number(s->words[1]));
    if (code_print(s, response->error_code))
        text_add_format(&s->out, "%s%s%s", response->is_fenced ? " fenced" : "",
                        response->is_caught_up ? "" : " behind",
                        response->should_shut_down ? " shut-down" : "");
}

static inline void step_start(struct script *s)
{
    size_t count;
    const int32_t *ids = ids_read(s, &s->words[1], &count);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(registration_send(s, ids[i]), KAFKA_NONE);
        assert_false(heartbeat_send(s, ids[i])->is_fenced);
    }
}

static inline void step_expire(struct script *s)
{
    struct client *client = &s->client;
    struct kafka_register_broker_record broker;
    for (unsigned round = 0; round < 6; round++) {
        for (int32_t id = 1; id <= BROKERS; id++)
            if (id != number(s->words[1]) &&
                cluster_image_broker(client->loader.image, id, &client->arena, &broker) &&
                !broker.fenced)
                (void)heartbeat_send(s, id);
        uint64_t until_ms = client_now_ms(client) + SCRIPT_SESSION_MS / 4;
        while (client_now_ms(client) < until_ms)
            client_turn(client);
    }
}

static inline void step_unregister(struct script *s)
{
    struct kafka_unregister_broker_request request = {number(s->words[1])};
    (void)code_print(s, CALL(&s->client, unregister_broker, &request)->error_code);
}

static inline void step_producer_ids(struct script *s)
{
    int32_t id = number(s->words[1]);
    struct kafka_allocate_producer_ids_request request = {id, epoch_of(s, id)};
    const struct kafka_allocate_producer_ids_response *response =
        CALL(&s->client, allocate_producer_ids, &request);
    if (code_print(s, response->error_code))
        text_add_format(&s->out, " %d from %lld", response->producer_id_len,
                        (long long)response->producer_id_start);
}

/* --- partitions ------------------------------------------------------------------------------- */

static inline void step_isr(struct script *s)
{
    struct kafka_alter_partition_request_broker_state members[2 * BROKERS];
    struct kafka_alter_partition_request_partition asked = {.new_isr_with_epochs = members};
    struct kafka_partition_record now = {0};
    int32_t id = number(s->words[2]);
    (void)topic_of(s, &asked.partition_index);
    (void)!cluster_image_partition(s->client.loader.image, &s->topic_id, asked.partition_index,
                                   &s->client.arena, &now);
    asked.leader_epoch = now.leader_epoch + has(s, "later-leader") - has(s, "earlier-leader");
    asked.partition_epoch = now.partition_epoch + has(s, "later-state") - has(s, "earlier-state");
    asked.leader_recovery_state = has(s, "recovering");
    const int32_t *ids = ids_read(s, &s->words[3], &asked.new_isr_with_epochs_count);
    for (size_t i = 0; i < asked.new_isr_with_epochs_count; i++) {
        int64_t epoch = s->brokers[ids[i]].epoch - (ids[i] != id && has(s, "stale-followers"));
        members[i].broker_id = ids[i];
        members[i].broker_epoch = has(s, "no-epochs") ? -1 : epoch;
    }
    struct kafka_alter_partition_request_topic topic = {s->topic_id, &asked, 1};
    struct kafka_alter_partition_request request = {id, epoch_of(s, id), &topic, 1};
    const struct kafka_alter_partition_response *response =
        CALL(&s->client, alter_partition, &request);
    if (response->error_code) {
        (void)code_print(s, response->error_code);
        return;
    }
    const struct kafka_alter_partition_response_partition *answer = response->topics->partitions;
    if (code_print(s, answer->error_code) || answer->leader_id || answer->partition_epoch)
        text_add_format(&s->out, " leader=%d epochs=%d/%d", answer->leader_id, answer->leader_epoch,
                        answer->partition_epoch);
    set_print(&s->out, " isr", answer->isr, answer->isr_count);
}

static inline void step_directory(struct script *s)
{
    struct kafka_assign_replicas_to_dirs_request_partition asked;
    int32_t id = number(s->words[2]);
    (void)topic_of(s, &asked.partition_index);
    struct kafka_assign_replicas_to_dirs_request_topic topic = {s->topic_id, &asked, 1};
    struct kafka_assign_replicas_to_dirs_request_directory folder = {
        has(s, "lost") ? dir_lost : s->brokers[id].folder, &topic, 1};
    struct kafka_assign_replicas_to_dirs_request request = {id, epoch_of(s, id), &folder, 1};
    const struct kafka_assign_replicas_to_dirs_response *response =
        CALL(&s->client, assign_replicas_to_dirs, &request);
    (void)code_print(s, response->error_code
                            ? response->error_code
                            : response->directories->topics->partitions->error_code);
}

static inline void step_move(struct script *s)
{
    struct kafka_alter_partition_reassignments_request_partition asked;
    kafka_alter_partition_reassignments_request_partition_init(&asked);
    struct kafka_alter_partition_reassignments_request_topic topic = {
        topic_of(s, &asked.partition_index), &asked, 1};
    struct kafka_alter_partition_reassignments_request request;
    kafka_alter_partition_reassignments_request_init(&request);
    request.topics = &topic;
    request.topics_count = 1;
    asked.replicas = has(s, "cancel") ? NULL : ids_read(s, &s->words[2], &asked.replicas_count);
    (void)code_print(s, CALL(&s->client, alter_partition_reassignments, &request)
                            ->responses->partitions->error_code);
}

static inline void step_elect(struct script *s)
{
    int32_t index;
    struct kafka_elect_leaders_request_topic topic = {topic_of(s, &index), &index, 1};
    struct kafka_elect_leaders_request request = {choice(s->words[2], "preferred,unclean"), &topic,
                                                  1, RESPONSE_MS};
    (void)code_print(s, CALL(&s->client, elect_leaders, &request)
                            ->replica_election_results->partition_result->error_code);
}

/* --- topics, settings and ACLs ---------------------------------------------------------------- */

static inline void step_create(struct script *s)
{
    struct kafka_create_topics_request_assignment given[WORDS_MAX];
    struct kafka_create_topics_request_config config = {slice_text(s->words[3]),
                                                        slice_text(s->words[4])};
    struct kafka_create_topics_request_topic topic = {topic_of(s, NULL), -1, -1, given, 0, &config,
                                                      *s->words[4] != 0};
    const char *times = strchr(s->words[2], 'x');
    if (times) {
        topic.num_partitions = number(s->words[2]);
        topic.replication_factor = (int16_t)number(times + 1);
    }
    for (int32_t i = 0; !times && *s->words[2]; i++, topic.assignments_count++) {
        given[i].partition_index = i;
        given[i].broker_ids = ids_read(s, &s->words[2], &given[i].broker_ids_count);
    }
    struct kafka_create_topics_request request = {&topic, 1, RESPONSE_MS, has(s, "validate")};
    const struct kafka_create_topics_response_topic *answer =
        CALL(&s->client, create_topics, &request)->topics;
    if (code_print(s, answer->error_code))
        text_add_format(&s->out, " %dx%d", answer->num_partitions, answer->replication_factor);
}

static inline void step_grow(struct script *s)
{
    struct kafka_create_partitions_request_assignment given[WORDS_MAX];
    struct kafka_create_partitions_request_topic topic = {topic_of(s, NULL), number(s->words[2]),
                                                          *s->words[3] ? given : NULL, 0};
    for (size_t i = 0; *s->words[3]; i++, topic.assignments_count++)
        given[i].broker_ids = ids_read(s, &s->words[3], &given[i].broker_ids_count);
    struct kafka_create_partitions_request request = {&topic, 1, RESPONSE_MS, false};
    (void)code_print(s, CALL(&s->client, create_partitions, &request)->results->error_code);
}

static inline void step_delete(struct script *s)
{
    struct kafka_delete_topics_request_topic topic = {.name = topic_of(s, NULL)};
    struct kafka_delete_topics_request request = {
        .topics = &topic, .topics_count = 1, .timeout_ms = RESPONSE_MS};
    if (has(s, "by-id"))
        topic = (struct kafka_delete_topics_request_topic){.topic_id = s->topic_id};
    (void)code_print(s, CALL(&s->client, delete_topics, &request)->responses->error_code);
}

static inline void step_config(struct script *s)
{
    bool is_default = strcmp(s->words[1], "cluster") == 0;
    struct kafka_incremental_alter_configs_request_config config = {
        slice_text(s->words[3]), choice(s->words[2], "set,delete,append,subtract"),
        slice_text(*s->words[4] ? s->words[4] : NULL)};
    struct kafka_incremental_alter_configs_request_resource resource = {
        is_default || number(s->words[1]) ? CLUSTER_RESOURCE_BROKER : CLUSTER_RESOURCE_TOPIC,
        slice_text(is_default ? "" : s->words[1]), &config, 1};
    struct kafka_incremental_alter_configs_request request = {&resource, 1, has(s, "validate")};
    (void)code_print(s,
                     CALL(&s->client, incremental_alter_configs, &request)->responses->error_code);
}

static inline void step_acl(struct script *s)
{
    struct slice name = slice_text(strcmp(s->words[3], "any") ? s->words[3] : NULL);
    struct slice user = slice_text(strcmp(s->words[4], "any") ? s->words[4] : NULL);
    struct slice host = SLICE_LITERAL("*");
    int8_t pattern = choice(s->words[2], ",any,match,literal,prefixed");
    int8_t operation = choice(s->words[5], ",any,all,read,write");
    struct kafka_create_acls_request_creation creation = {
        SECURITY_ACL_TOPIC, name, pattern, user, host, operation, SECURITY_ACL_ALLOW};
    struct kafka_delete_acls_request_filter filter = {FILTER_ANY, name,      pattern,   user,
                                                      SLICE_NULL, operation, FILTER_ANY};
    struct kafka_describe_acls_request describe = {
        SECURITY_ACL_TOPIC, name, pattern, user, host, operation, FILTER_ANY, SLICE_NULL};
    if (has(s, "create")) {
        struct kafka_create_acls_request request = {&creation, 1};
        (void)code_print(s, CALL(&s->client, create_acls, &request)->results->error_code);
    } else if (has(s, "delete")) {
        struct kafka_delete_acls_request request = {&filter, 1};
        const struct kafka_delete_acls_response_filter_result *result =
            CALL(&s->client, delete_acls, &request)->filter_results;
        (void)code_print(s, result->error_code);
        text_add_format(&s->out, " %zu", result->matching_acls_count);
    } else {
        size_t count = 0;
        const struct kafka_describe_acls_response *response =
            CALL(&s->client, describe_acls, &describe);
        for (size_t i = 0; i < response->resources_count; i++)
            count += response->resources[i].acls_count;
        (void)code_print(s, response->error_code);
        text_add_format(&s->out, " %zu", count);
    }
}

/* Runs one step, and adds the description of its response to s->out. */
static inline void step_run(struct script *s, struct slice line)
{
    static void (*const steps[])(struct script * s) = {
        step_register,     step_heartbeat, step_start,     step_expire, step_unregister,
        step_producer_ids, step_isr,       step_directory, step_move,   step_elect,
        step_create,       step_grow,      step_delete,    step_config, step_acl};
    char *rest = arena_alloc_array(&s->client.arena, line.size + 1, 1);
    memcpy(rest, line.data, line.size);
    for (size_t i = 0; i < WORDS_MAX; i++) {
        s->words[i] = rest;
        rest += strcspn(rest, " ");
        if (*rest)
            *rest++ = 0;
    }
    s->client.forwards = has(s, "forwarded");
    steps[choice(s->words[0], "register,heartbeat,start,expire,unregister,producer-ids,isr,"
                              "directory,move,elect,create,grow,delete,config,acl")](s);
}
