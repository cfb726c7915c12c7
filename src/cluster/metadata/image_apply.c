// Applies the records of the metadata log to the image, as Kafka's brokers and controllers do.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "cluster/metadata/image_state.h"
#include "lib/base/text.h"

/* The directory id of a replica that its broker has not assigned yet (KIP-858). */
static const struct uuid directory_unassigned = {{[15] = 1}};

#define LEADER_UNCHANGED   (-2)
#define RECOVERY_UNCHANGED (-1)

static void key_i32(struct cluster_image *image, uint8_t kind, int32_t id)
{
    cluster_image_key(image, kind);
    wire_writer_int32(&image->key, id);
}

static void key_uuid(struct cluster_image *image, uint8_t kind, struct uuid id)
{
    cluster_image_key(image, kind);
    wire_writer_uuid(&image->key, id);
}

static void key_text(struct cluster_image *image, uint8_t kind, struct slice name)
{
    cluster_image_key(image, kind);
    wire_writer_append(&image->key, name);
}

static void key_partition(struct cluster_image *image, struct uuid topic, int32_t index)
{
    key_uuid(image, CLUSTER_RECORD_PARTITION, topic);
    wire_writer_int32(&image->key, index);
}

static struct cluster_entry *found(const struct cluster_image *image)
{
    return cluster_image_find(image, wire_writer_output(&image->key));
}

static enum err remove_found(struct cluster_image *image)
{
    cluster_image_remove(image, found(image));
    return ERR_OK;
}

/* --- brokers ---------------------------------------------------------------------------------- */

/* Arrays that Kafka keeps as maps are sorted by name, so equal state encodes to equal bytes. */
static int compare_endpoints(const void *a, const void *b)
{
    const struct kafka_register_broker_record_broker_endpoint *left = a, *right = b;
    return slice_compare(left->name, right->name);
}

static int compare_features(const void *a, const void *b)
{
    const struct kafka_register_broker_record_broker_feature *left = a, *right = b;
    return slice_compare(left->name, right->name);
}

static int compare_controller_endpoints(const void *a, const void *b)
{
    const struct kafka_register_controller_record_controller_endpoint *left = a, *right = b;
    return slice_compare(left->name, right->name);
}

static int compare_controller_features(const void *a, const void *b)
{
    const struct kafka_register_controller_record_controller_feature *left = a, *right = b;
    return slice_compare(left->name, right->name);
}

static enum err register_broker(struct cluster_image *image, struct cluster_record *record,
                                struct diag *diag)
{
    struct kafka_register_broker_record *broker = &record->register_broker;
    qsort(broker->end_points, broker->end_points_count, sizeof(*broker->end_points),
          compare_endpoints);
    qsort(broker->features, broker->features_count, sizeof(*broker->features), compare_features);
    key_i32(image, CLUSTER_RECORD_REGISTER_BROKER, broker->broker_id);
    return cluster_image_put(image, record);
}

static enum err register_controller(struct cluster_image *image, struct cluster_record *record,
                                    struct diag *diag)
{
    struct kafka_register_controller_record *controller = &record->register_controller;
    qsort(controller->end_points, controller->end_points_count, sizeof(*controller->end_points),
          compare_controller_endpoints);
    qsort(controller->features, controller->features_count, sizeof(*controller->features),
          compare_controller_features);
    key_i32(image, CLUSTER_RECORD_REGISTER_CONTROLLER, controller->controller_id);
    return cluster_image_put(image, record);
}

static enum err unregister_broker(struct cluster_image *image, struct cluster_record *record,
                                  struct diag *diag)
{
    key_i32(image, CLUSTER_RECORD_REGISTER_BROKER, record->unregister_broker.broker_id);
    return remove_found(image);
}

static enum err unregister_controller(struct cluster_image *image, struct cluster_record *record,
                                      struct diag *diag)
{
    key_i32(image, CLUSTER_RECORD_REGISTER_CONTROLLER, record->unregister_controller.controller_id);
    return remove_found(image);
}

/* Finds the registration that a change refers to, and sets image->key to its key. */
static enum err broker_find(struct cluster_image *image, int32_t id, int64_t epoch,
                            struct cluster_record *out, struct diag *diag)
{
    key_i32(image, CLUSTER_RECORD_REGISTER_BROKER, id);
    const struct cluster_entry *entry = found(image);
    if (!entry) {
        diag_set(diag, "a record changes broker %d, which is not registered", id);
        return ERR_CORRUPT;
    }
    enum err err = cluster_image_decode(image, entry, out);
    if (!err && out->register_broker.broker_epoch != epoch) {
        diag_set(diag, "a record changes broker %d in epoch %lld, but its epoch is %lld", id,
                 (long long)epoch, (long long)out->register_broker.broker_epoch);
        err = ERR_CORRUPT;
    }
    return err;
}

static enum err broker_fence(struct cluster_image *image, int32_t id, int64_t epoch, bool is_fenced,
                             struct diag *diag)
{
    struct cluster_record broker;
    enum err err = broker_find(image, id, epoch, &broker, diag);
    if (err)
        return err;
    broker.register_broker.fenced = is_fenced;
    return cluster_image_put(image, &broker);
}

static enum err fence_broker(struct cluster_image *image, struct cluster_record *record,
                             struct diag *diag)
{
    return broker_fence(image, record->fence_broker.id, record->fence_broker.epoch, true, diag);
}

static enum err unfence_broker(struct cluster_image *image, struct cluster_record *record,
                               struct diag *diag)
{
    return broker_fence(image, record->unfence_broker.id, record->unfence_broker.epoch, false,
                        diag);
}

static enum err broker_registration_change(struct cluster_image *image,
                                           struct cluster_record *record, struct diag *diag)
{
    const struct kafka_broker_registration_change_record *change =
        &record->broker_registration_change;
    struct cluster_record found_record;
    struct kafka_register_broker_record *broker = &found_record.register_broker;
    enum err err = broker_find(image, change->broker_id, change->broker_epoch, &found_record, diag);
    if (err)
        return err;
    if (change->fenced != 0)
        broker->fenced = change->fenced > 0;
    if (change->in_controlled_shutdown != 0)
        broker->in_controlled_shutdown = change->in_controlled_shutdown > 0;
    if (change->log_dirs_count > 0) {
        broker->log_dirs = change->log_dirs;
        broker->log_dirs_count = change->log_dirs_count;
    }
    if (change->cordoned_log_dirs) {
        broker->cordoned_log_dirs = change->cordoned_log_dirs;
        broker->cordoned_log_dirs_count = change->cordoned_log_dirs_count;
    }
    return cluster_image_put(image, &found_record);
}

/* --- topics ----------------------------------------------------------------------------------- */

static enum err topic(struct cluster_image *image, struct cluster_record *record, struct diag *diag)
{
    const struct kafka_topic_record *wanted = &record->topic;
    struct uuid id;
    if (cluster_image_topic(image, wanted->name, &id) && !uuid_equal(&id, &wanted->topic_id)) {
        diag_set(diag, "a record creates topic %.*s, which already exists",
                 (int)MIN(wanted->name.size, 249), (const char *)wanted->name.data);
        return ERR_CORRUPT;
    }
    key_text(image, IMAGE_TOPIC_NAME, wanted->name);
    enum err err =
        cluster_image_put_bytes(image, slice_make(wanted->topic_id.bytes, sizeof(id.bytes)));
    if (err)
        return err;
    key_uuid(image, CLUSTER_RECORD_TOPIC, wanted->topic_id);
    return cluster_image_put(image, record);
}

static enum err topic_find(struct cluster_image *image, struct uuid id, struct cluster_record *out,
                           struct diag *diag)
{
    key_uuid(image, CLUSTER_RECORD_TOPIC, id);
    const struct cluster_entry *entry = found(image);
    if (entry)
        return cluster_image_decode(image, entry, out);
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(&id, text);
    diag_set(diag, "a record changes the topic with id %s, which does not exist", text);
    return ERR_CORRUPT;
}

/* Also removes the topic's partitions and settings. */
static enum err remove_topic(struct cluster_image *image, struct cluster_record *record,
                             struct diag *diag)
{
    struct uuid id = record->remove_topic.topic_id;
    struct cluster_record old;
    enum err err = topic_find(image, id, &old, diag);
    if (err)
        return err;
    cluster_image_key(image, CLUSTER_RECORD_CONFIG);
    wire_writer_int8(&image->key, CLUSTER_RESOURCE_TOPIC);
    cluster_image_key_text(image, old.topic.name);
    cluster_image_remove_prefix(image);
    key_uuid(image, CLUSTER_RECORD_PARTITION, id);
    cluster_image_remove_prefix(image);
    key_text(image, IMAGE_TOPIC_NAME, old.topic.name);
    (void)remove_found(image);
    key_uuid(image, CLUSTER_RECORD_TOPIC, id);
    return remove_found(image);
}

/* --- partitions ------------------------------------------------------------------------------- */

static bool lists_replica(const int32_t *replicas, size_t count, int32_t replica, size_t *out_index)
{
    for (*out_index = 0; *out_index < count; ++*out_index)
        if (replicas[*out_index] == replica)
            return true;
    return false;
}

/* Each replica keeps its directory from old, which may be NULL; new replicas are unassigned. */
static enum err directories_fill(struct cluster_image *image,
                                 const struct kafka_partition_record *old,
                                 struct kafka_partition_record *partition)
{
    struct uuid *directories =
        arena_alloc_array(&image->arena, partition->replicas_count, sizeof(*directories));
    if (!directories)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < partition->replicas_count; i++) {
        size_t at;
        bool is_kept =
            old && lists_replica(old->replicas, old->replicas_count, partition->replicas[i], &at);
        directories[i] = is_kept ? old->directories[at] : directory_unassigned;
    }
    partition->directories = directories;
    partition->directories_count = partition->replicas_count;
    return ERR_OK;
}

/* Empty lists of eligible leaders are null, as in Kafka's snapshots. */
static enum err partition_put(struct cluster_image *image, struct cluster_record *record,
                              struct diag *diag)
{
    struct kafka_partition_record *partition = &record->partition;
    if (partition->directories_count != partition->replicas_count) {
        diag_set(diag, "partition %d has %zu replicas in %zu directories", partition->partition_id,
                 partition->replicas_count, partition->directories_count);
        return ERR_CORRUPT;
    }
    if (partition->eligible_leader_replicas_count == 0)
        partition->eligible_leader_replicas = NULL;
    if (partition->last_known_elr_count == 0)
        partition->last_known_elr = NULL;
    key_partition(image, partition->topic_id, partition->partition_id);
    enum err err = cluster_image_put(image, record);
    size_t at;
    if (!err &&
        lists_replica(partition->replicas, partition->replicas_count, image->node_id, &at)) {
        list_push_back(&image->partitions_here, &found(image)->here);
        image->here++;
        cluster_image_here_note(image, &partition->topic_id, partition->partition_id);
    }
    return err;
}

static enum err partition(struct cluster_image *image, struct cluster_record *record,
                          struct diag *diag)
{
    struct cluster_record its_topic;
    enum err err = topic_find(image, record->partition.topic_id, &its_topic, diag);
    if (!err && record->partition.directories_count == 0)
        err = directories_fill(image, NULL, &record->partition);
    return err ? err : partition_put(image, record, diag);
}

#define TAKE(field)                                                                                \
    if (change->field) {                                                                           \
        merged->field = change->field;                                                             \
        merged->field##_count = change->field##_count;                                             \
    }

/* Fields that the change omits keep their values. Every change increments the partition epoch. A
 * change that names a leader also increments the leader epoch, even if the leader is the same. */
static enum err partition_merge(struct cluster_image *image,
                                const struct kafka_partition_change_record *change,
                                struct kafka_partition_record *merged)
{
    struct kafka_partition_record old = *merged;
    TAKE(isr)
    TAKE(replicas)
    TAKE(removing_replicas)
    TAKE(adding_replicas)
    TAKE(eligible_leader_replicas)
    TAKE(last_known_elr)
    if (change->leader != LEADER_UNCHANGED) {
        merged->leader = change->leader;
        merged->leader_epoch++;
    }
    if (change->leader_recovery_state != RECOVERY_UNCHANGED)
        merged->leader_recovery_state = change->leader_recovery_state;
    merged->partition_epoch++;
    if (change->directories_count > 0) {
        merged->directories = change->directories;
        merged->directories_count = change->directories_count;
        return ERR_OK;
    }
    return change->replicas ? directories_fill(image, &old, merged) : ERR_OK;
}

static enum err partition_change(struct cluster_image *image, struct cluster_record *record,
                                 struct diag *diag)
{
    const struct kafka_partition_change_record *change = &record->partition_change;
    struct cluster_record merged;
    key_partition(image, change->topic_id, change->partition_id);
    const struct cluster_entry *entry = found(image);
    if (!entry) {
        char id[UUID_TEXT_SIZE + 1];
        uuid_to_text(&change->topic_id, id);
        diag_set(diag,
                 "a record changes partition %d of the topic with id %s, which does not exist",
                 change->partition_id, id);
        return ERR_CORRUPT;
    }
    enum err err = cluster_image_decode(image, entry, &merged);
    if (!err)
        err = partition_merge(image, change, &merged.partition);
    return err ? err : partition_put(image, &merged, diag);
}

/* Clears the eligible leader replicas of one topic, or of all if the name is empty. */
static enum err clear_elr(struct cluster_image *image, struct cluster_record *record,
                          struct diag *diag)
{
    struct slice name = record->clear_elr.topic_name;
    struct uuid id = {{0}};
    if (name.size > 0 && !cluster_image_topic(image, name, &id))
        return ERR_OK;
    enum err err = ERR_OK;
    const struct cluster_entry *entry = cluster_image_first(image, CLUSTER_RECORD_PARTITION);
    while (entry && !err) {
        struct cluster_record changed;
        struct kafka_partition_record *its = &changed.partition;
        arena_reset(&image->arena); /* frees the previous partition */
        err = cluster_image_decode(image, entry, &changed);
        bool is_meant = !err && (name.size == 0 || uuid_equal(&its->topic_id, &id)) &&
                        (its->eligible_leader_replicas || its->last_known_elr);
        if (is_meant) {
            its->eligible_leader_replicas_count = 0;
            its->last_known_elr_count = 0;
            its->partition_epoch++;
            err = partition_put(image, &changed, diag);
            entry = found(image);
        }
        entry = entry ? cluster_image_next(entry) : NULL;
    }
    return err;
}

/* --- settings, features, quotas --------------------------------------------------------------- */

static enum err config(struct cluster_image *image, struct cluster_record *record,
                       struct diag *diag)
{
    const struct kafka_config_record *setting = &record->config;
    int64_t id;
    if (setting->resource_type == CLUSTER_RESOURCE_BROKER &&
        (!text_parse_i64(setting->resource_name, &id) || id == image->node_id)) {
        image->default_changes++;
        cluster_image_here_note(image, NULL, -1);
    }
    image->default_changes += setting->resource_type == CLUSTER_RESOURCE_METRICS;
    cluster_image_key(image, CLUSTER_RECORD_CONFIG);
    wire_writer_int8(&image->key, setting->resource_type);
    cluster_image_key_text(image, setting->resource_name);
    wire_writer_append(&image->key, setting->name);
    return setting->value.data ? cluster_image_put(image, record) : remove_found(image);
}

static enum err feature_level(struct cluster_image *image, struct cluster_record *record,
                              struct diag *diag)
{
    key_text(image, CLUSTER_RECORD_FEATURE_LEVEL, record->feature_level.name);
    return record->feature_level.feature_level > 0 ? cluster_image_put(image, record)
                                                   : remove_found(image);
}

static int compare_entities(const void *a, const void *b)
{
    const struct kafka_client_quota_record_entity_data *left = a, *right = b;
    return slice_compare(left->entity_type, right->entity_type);
}

static enum err client_quota(struct cluster_image *image, struct cluster_record *record,
                             struct diag *diag)
{
    struct kafka_client_quota_record *quota = &record->client_quota;
    qsort(quota->entity, quota->entity_count, sizeof(*quota->entity), compare_entities);
    cluster_image_key(image, CLUSTER_RECORD_CLIENT_QUOTA);
    for (size_t i = 0; i < quota->entity_count; i++) {
        cluster_image_key_text(image, quota->entity[i].entity_type);
        wire_writer_bool(&image->key, quota->entity[i].entity_name.data != NULL);
        cluster_image_key_text(image, slice_or_empty(quota->entity[i].entity_name));
    }
    wire_writer_append(&image->key, quota->key);
    image->quota_changes++;
    return quota->remove ? remove_found(image) : cluster_image_put(image, record);
}

static enum err producer_ids(struct cluster_image *image, struct cluster_record *record,
                             struct diag *diag)
{
    /* The requesting broker is irrelevant, and snapshots omit it. */
    record->producer_ids.broker_id = -1;
    record->producer_ids.broker_epoch = -1;
    cluster_image_key(image, CLUSTER_RECORD_PRODUCER_IDS);
    return cluster_image_put(image, record);
}

/* --- users and ACLs --------------------------------------------------------------------------- */

static enum err access_control_entry(struct cluster_image *image, struct cluster_record *record,
                                     struct diag *diag)
{
    key_uuid(image, CLUSTER_RECORD_ACCESS_CONTROL_ENTRY, record->access_control_entry.id);
    return cluster_image_put(image, record);
}

static enum err remove_access_control_entry(struct cluster_image *image,
                                            struct cluster_record *record, struct diag *diag)
{
    key_uuid(image, CLUSTER_RECORD_ACCESS_CONTROL_ENTRY, record->remove_access_control_entry.id);
    return remove_found(image);
}

static void key_user(struct cluster_image *image, int8_t mechanism, struct slice name)
{
    cluster_image_key(image, CLUSTER_RECORD_USER_SCRAM_CREDENTIAL);
    wire_writer_int8(&image->key, mechanism);
    wire_writer_append(&image->key, name);
}

static enum err user_scram_credential(struct cluster_image *image, struct cluster_record *record,
                                      struct diag *diag)
{
    key_user(image, record->user_scram_credential.mechanism, record->user_scram_credential.name);
    return cluster_image_put(image, record);
}

static enum err remove_user_scram_credential(struct cluster_image *image,
                                             struct cluster_record *record, struct diag *diag)
{
    key_user(image, record->remove_user_scram_credential.mechanism,
             record->remove_user_scram_credential.name);
    return remove_found(image);
}

static enum err delegation_token(struct cluster_image *image, struct cluster_record *record,
                                 struct diag *diag)
{
    key_text(image, CLUSTER_RECORD_DELEGATION_TOKEN, record->delegation_token.token_id);
    return cluster_image_put(image, record);
}

static enum err remove_delegation_token(struct cluster_image *image, struct cluster_record *record,
                                        struct diag *diag)
{
    key_text(image, CLUSTER_RECORD_DELEGATION_TOKEN, record->remove_delegation_token.token_id);
    return remove_found(image);
}

/* --- dispatch --------------------------------------------------------------------------------- */

/* These records have no effect on a broker. */
static enum err no_op(struct cluster_image *image, struct cluster_record *record, struct diag *diag)
{
    return ERR_OK;
}

static enum err zk_migration_state(struct cluster_image *image, struct cluster_record *record,
                                   struct diag *diag)
{
    return ERR_OK;
}

/* cluster/metadata/image_loader.c handles transaction records, so they should never reach the
 * image. */
static enum err misplaced(struct diag *diag)
{
    diag_set(diag, "unexpected metadata transaction record");
    return ERR_CORRUPT;
}

static enum err begin_transaction(struct cluster_image *image, struct cluster_record *record,
                                  struct diag *diag)
{
    return misplaced(diag);
}

static enum err end_transaction(struct cluster_image *image, struct cluster_record *record,
                                struct diag *diag)
{
    return misplaced(diag);
}

static enum err abort_transaction(struct cluster_image *image, struct cluster_record *record,
                                  struct diag *diag)
{
    return misplaced(diag);
}

/* Broker changes affect all local replicas, since each leader tracks which followers are live. */
static bool is_of_broker(enum cluster_record_type type)
{
    switch (type) {
    case CLUSTER_RECORD_REGISTER_BROKER:
    case CLUSTER_RECORD_UNREGISTER_BROKER:
    case CLUSTER_RECORD_FENCE_BROKER:
    case CLUSTER_RECORD_UNFENCE_BROKER:
    case CLUSTER_RECORD_BROKER_REGISTRATION_CHANGE:
        return true;
    default:
        return false;
    }
}

static void state_changed(struct cluster_image *image, const struct uuid *id)
{
    image->states_changed[image->state_changes++ % IMAGE_CHANGES_KEPT] = *id;
}

static void topic_changed(struct cluster_image *image, const struct uuid *id)
{
    state_changed(image, id);
    image->topics_changed[image->topic_changes % IMAGE_CHANGES_KEPT] = *id;
    image->topic_changes++;
}

static void topics_note(struct cluster_image *image, const struct cluster_record *record)
{
    const struct kafka_config_record *setting = &record->config;
    struct uuid id;
    if (record->type == CLUSTER_RECORD_TOPIC)
        topic_changed(image, &record->topic.topic_id);
    else if (record->type == CLUSTER_RECORD_PARTITION)
        topic_changed(image, &record->partition.topic_id);
    else if (record->type == CLUSTER_RECORD_PARTITION_CHANGE)
        state_changed(image, &record->partition_change.topic_id);
    else if (record->type == CLUSTER_RECORD_REMOVE_TOPIC)
        topic_changed(image, &record->remove_topic.topic_id);
    else if (record->type == CLUSTER_RECORD_CONFIG &&
             setting->resource_type == CLUSTER_RESOURCE_TOPIC &&
             cluster_image_topic(image, setting->resource_name, &id)) {
        topic_changed(image, &id);
        cluster_image_here_note(image, &id, -1);
    }
}

enum err cluster_image_apply(struct cluster_image *image, struct slice value, struct diag *diag)
{
    static enum err (*const apply[])(struct cluster_image *, struct cluster_record *,
                                     struct diag *) = {
#define CLUSTER_RECORD(number, name, message) [number] = message,
#include "cluster/metadata/records.def"
#undef CLUSTER_RECORD
    };
    struct cluster_record record;
    enum err err = cluster_record_decode(value, &image->arena, &record, diag);
    if (!err)
        err = apply[record.type](image, &record, diag);
    if (!err && is_of_broker(record.type))
        cluster_image_here_note(image, NULL, -1);
    if (!err)
        topics_note(image, &record);
    if (!err && (record.type == CLUSTER_RECORD_ACCESS_CONTROL_ENTRY ||
                 record.type == CLUSTER_RECORD_REMOVE_ACCESS_CONTROL_ENTRY))
        image->acl_changes++;
    image->user_changes += !err && (record.type == CLUSTER_RECORD_USER_SCRAM_CREDENTIAL ||
                                    record.type == CLUSTER_RECORD_REMOVE_USER_SCRAM_CREDENTIAL ||
                                    record.type == CLUSTER_RECORD_DELEGATION_TOKEN ||
                                    record.type == CLUSTER_RECORD_REMOVE_DELEGATION_TOKEN);
    arena_reset(&image->arena);
    if (err == ERR_NO_MEMORY)
        diag_set(diag, "%s", err_text(err));
    return err;
}
