// Applies defaults to a consumer configuration and validates it, in nats-server's order.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/consumer_config_draft.h"
#include "jetstream/config/overlap.h"
#include "jetstream/config/request.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"

#define NAME_SIZE_MAX         255
#define DESCRIPTION_SIZE_MAX  4096
#define ACK_WAIT_NS           (30 * NS_PER_S_SIGNED)
#define ACK_PENDING           INT64_C(1000)
#define WAITING               512
#define INACTIVE_NS           (5 * NS_PER_S_SIGNED) /* ephemeral consumers */
#define PRIORITY_TIMEOUT_NS   (120 * NS_PER_S_SIGNED)
#define FLOW_HEARTBEAT_NS     NS_PER_S_SIGNED
#define HEARTBEAT_SHORTEST_NS (100 * NS_PER_MS_SIGNED)

static bool refuse(struct jetstream_api_error *api_error, enum jetstream_error error)
{
    jetstream_api_error_set(api_error, error);
    return false;
}

static bool refuse_with(struct jetstream_api_error *api_error, enum jetstream_error error,
                        const char *description)
{
    jetstream_api_error_format(api_error, error, "%s", description);
    return false;
}

/* --- Defaults --- */

/* Raises numbers that are below their minimum, `least`. */
static bool complete_numbers(struct jetstream_consumer_draft *draft,
                             struct jetstream_api_error *api_error)
{
    struct jetstream_consumer_config *config = &draft->config;
    const struct {
        int64_t *value;
        int64_t least;
        const char *description;
    } numbers[] = {
        {&config->max_deliver, -1, "max_deliver must be set to -1"},
        {&config->max_waiting, 0, "max_waiting must not be negative"},
        {&config->max_ack_pending, -1, "max_ack_pending must be set to -1"},
        {&config->max_batch, 0, "max_batch must not be negative"},
        {&config->max_expires_ns, 0, "max_expires must not be negative"},
        {&config->max_bytes, 0, "max_bytes must not be negative"},
        {&config->heartbeat_ns, 0, "idle_heartbeat must not be negative"},
        {&config->inactive_ns, 0, "inactive_threshold must not be negative"},
        {&config->priority_timeout_ns, 0, "priority_timeout must not be negative"},
    };
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        if (*numbers[i].value >= numbers[i].least)
            continue;
        if (draft->is_pedantic)
            return refuse_with(api_error, JETSTREAM_ERROR_PEDANTIC, numbers[i].description);
        *numbers[i].value = numbers[i].least;
    }
    if (config->max_deliver == 0)
        config->max_deliver = -1;
    if (!config->deliver_subject.data && config->max_waiting == 0)
        config->max_waiting = WAITING;
    if (!config->deliver_subject.data && config->max_batch == 0 && draft->request_batch_max > 0) {
        if (draft->is_pedantic)
            return refuse_with(api_error, JETSTREAM_ERROR_PEDANTIC,
                               "max_request_batch must be set if it's JetStream limits are set");
        config->max_batch = draft->request_batch_max;
    }
    return true;
}

static bool complete_acks(struct jetstream_consumer_draft *draft,
                          const struct jetstream_stream_config *stream,
                          struct jetstream_api_error *api_error)
{
    struct jetstream_consumer_config *config = &draft->config;
    bool waits = config->ack == JETSTREAM_ACK_EXPLICIT || config->ack == JETSTREAM_ACK_ALL;
    if (config->ack_wait_ns == 0 && waits)
        config->ack_wait_ns = ACK_WAIT_NS;
    if (config->backoff_count > 0) {
        if (draft->is_pedantic && config->ack_wait_ns != config->backoff_ns[0])
            return refuse_with(api_error, JETSTREAM_ERROR_PEDANTIC,
                               "first backoff value has to equal batch AckWait");
        config->ack_wait_ns = config->backoff_ns[0];
    }
    if (config->max_ack_pending == 0) {
        if (draft->is_pedantic && stream->consumer_max_ack_pending > 0)
            return refuse_with(api_error, JETSTREAM_ERROR_PEDANTIC,
                               "max_ack_pending must be set if it's configured in stream limits");
        config->max_ack_pending = stream->consumer_max_ack_pending;
    }
    if (config->inactive_ns == 0) {
        if (draft->is_pedantic && stream->consumer_inactive_ns > 0)
            return refuse_with(
                api_error, JETSTREAM_ERROR_PEDANTIC,
                "inactive_threshold must be set if it's configured in stream limits");
        config->inactive_ns = stream->consumer_inactive_ns;
    }
    if (config->max_ack_pending == 0 && config->ack != JETSTREAM_ACK_NONE)
        config->max_ack_pending =
            draft->ack_pending_max > 0 ? MIN(draft->ack_pending_max, ACK_PENDING) : ACK_PENDING;
    if (config->priority == JETSTREAM_PRIORITY_PINNED && config->priority_timeout_ns == 0)
        config->priority_timeout_ns = PRIORITY_TIMEOUT_NS;
    if (config->ack == JETSTREAM_ACK_FLOW_CONTROL && !draft->is_pedantic) {
        config->flow_control = true;
        config->heartbeat_ns = FLOW_HEARTBEAT_NS;
    }
    return true;
}

/* --- Checks --- */

static bool check_names(const struct jetstream_consumer_draft *draft,
                        struct jetstream_api_error *api_error)
{
    const struct jetstream_consumer_config *config = &draft->config;
    if (config->name.size > 0 && !jetstream_stream_config_is_name(config->name))
        return refuse_with(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                           "consumer name can not contain '.', '*', '>', '\\', '/'");
    return true;
}

static bool check_replicas(const struct jetstream_consumer_config *config,
                           const struct jetstream_stream_config *stream,
                           struct jetstream_api_error *api_error)
{
    int64_t replicas = MAX(stream->replicas, INT64_C(1));
    if (config->replicas > replicas)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_REPLICAS_EXCEEDS_STREAM);
    if (config->replicas < 0)
        return refuse(api_error, JETSTREAM_ERROR_REPLICAS_COUNT_CANNOT_BE_NEGATIVE);
    if (config->replicas > 0 && config->replicas != replicas &&
        stream->retention != JETSTREAM_RETENTION_LIMITS)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_REPLICAS_SHOULD_MATCH_STREAM);
    return true;
}

/* Validates ack policy flow_control, in which flow control responses acknowledge messages. */
static enum jetstream_error check_flow_acks(const struct jetstream_consumer_config *config)
{
    if (!config->deliver_subject.data)
        return JETSTREAM_ERROR_CONSUMER_ACK_FC_REQUIRES_PUSH;
    if (!config->flow_control)
        return JETSTREAM_ERROR_CONSUMER_ACK_FC_REQUIRES_FC;
    if (config->heartbeat_ns != FLOW_HEARTBEAT_NS)
        return JETSTREAM_ERROR_STREAM_INVALID_CONFIG;
    if (config->max_ack_pending <= 0)
        return JETSTREAM_ERROR_CONSUMER_ACK_FC_REQUIRES_MAX_ACK_PENDING;
    if (config->ack_wait_ns != 0 || config->backoff_count > 0)
        return JETSTREAM_ERROR_CONSUMER_ACK_FC_REQUIRES_NO_ACK_WAIT;
    if (config->max_deliver > 0)
        return JETSTREAM_ERROR_CONSUMER_ACK_FC_REQUIRES_NO_MAX_DELIVER;
    return JETSTREAM_ERROR_NONE;
}

static bool check_acks(const struct jetstream_consumer_config *config,
                       struct jetstream_api_error *api_error)
{
    for (size_t i = 0; i < config->backoff_count; i++) {
        if (config->backoff_ns[i] < 0)
            return refuse(api_error, JETSTREAM_ERROR_CONSUMER_BACK_OFF_NEGATIVE);
    }
    if (config->ack_wait_ns < 0)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_ACK_WAIT_NEGATIVE);
    enum jetstream_error error =
        config->ack == JETSTREAM_ACK_FLOW_CONTROL ? check_flow_acks(config) : JETSTREAM_ERROR_NONE;
    if (error == JETSTREAM_ERROR_STREAM_INVALID_CONFIG)
        return refuse_with(api_error, error, "flow control ack policy heartbeat needs to be 1s");
    if (error)
        return refuse(api_error, error);
    if (config->max_deliver != -1 && config->backoff_count > (uint64_t)config->max_deliver)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_MAX_DELIVER_BACKOFF);
    if (config->description.size > DESCRIPTION_SIZE_MAX) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_CONSUMER_DESCRIPTION_TOO_LONG, "%d",
                                   DESCRIPTION_SIZE_MAX);
        return false;
    }
    return true;
}

static enum jetstream_error check_push(const struct jetstream_consumer_config *config,
                                       const struct jetstream_stream_config *stream)
{
    if (subject_has_wildcard(config->deliver_subject))
        return JETSTREAM_ERROR_CONSUMER_DELIVER_TO_WILDCARDS;
    if (!subject_is_valid(config->deliver_subject))
        return JETSTREAM_ERROR_CONSUMER_INVALID_DELIVER_SUBJECT;
    for (size_t i = 0; i < stream->subject_count; i++) {
        if (subject_is_subset(config->deliver_subject, stream->subjects[i]))
            return JETSTREAM_ERROR_CONSUMER_DELIVER_CYCLE;
    }
    if (config->max_waiting != 0)
        return JETSTREAM_ERROR_CONSUMER_PUSH_MAX_WAITING;
    if (config->max_ack_pending > 0 && config->ack == JETSTREAM_ACK_NONE)
        return JETSTREAM_ERROR_CONSUMER_MAX_PENDING_ACK_POLICY_REQUIRED;
    if (config->heartbeat_ns > 0 && config->heartbeat_ns < HEARTBEAT_SHORTEST_NS)
        return JETSTREAM_ERROR_CONSUMER_SMALL_HEARTBEAT;
    return JETSTREAM_ERROR_NONE;
}

static enum jetstream_error check_pull(const struct jetstream_consumer_config *config,
                                       const struct jetstream_stream_config *stream)
{
    if (config->ack == JETSTREAM_ACK_NONE && stream->retention == JETSTREAM_RETENTION_WORKQUEUE)
        return JETSTREAM_ERROR_CONSUMER_PULL_REQUIRES_ACK;
    if (config->rate_limit_bps > 0)
        return JETSTREAM_ERROR_CONSUMER_PULL_WITH_RATE_LIMIT;
    if (config->heartbeat_ns > 0)
        return JETSTREAM_ERROR_CONSUMER_HB_REQUIRES_PUSH;
    if (config->flow_control)
        return JETSTREAM_ERROR_CONSUMER_FC_REQUIRES_PUSH;
    if (config->max_expires_ns != 0 && config->max_expires_ns < NS_PER_MS_SIGNED)
        return JETSTREAM_ERROR_CONSUMER_MAX_REQUEST_EXPIRES_TOO_SMALL;
    return JETSTREAM_ERROR_NONE;
}

static bool check_limits(const struct jetstream_consumer_draft *draft,
                         const struct jetstream_stream_config *stream,
                         struct jetstream_api_error *api_error)
{
    const struct jetstream_consumer_config *config = &draft->config;
    enum jetstream_error error =
        config->deliver_subject.data ? check_push(config, stream) : check_pull(config, stream);
    if (error)
        return refuse(api_error, error);
    if (!config->deliver_subject.data && draft->request_batch_max > 0 &&
        config->max_batch > draft->request_batch_max) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_CONSUMER_MAX_REQUEST_BATCH_EXCEEDED,
                                   "%lld", (long long)draft->request_batch_max);
        return false;
    }
    int64_t pending_max = stream->consumer_max_ack_pending;
    if (draft->ack_pending_max > 0 && config->max_ack_pending > draft->ack_pending_max)
        pending_max = draft->ack_pending_max;
    if (pending_max > 0 && config->max_ack_pending > pending_max) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_CONSUMER_MAX_PENDING_ACK_EXCESS,
                                   "%lld", (long long)pending_max);
        return false;
    }
    if (stream->consumer_inactive_ns > 0 && config->inactive_ns > stream->consumer_inactive_ns) {
        struct text limit;
        text_init(&limit);
        jetstream_time_write_duration(&limit, stream->consumer_inactive_ns);
        refuse_with(api_error, JETSTREAM_ERROR_CONSUMER_INACTIVE_THRESHOLD_EXCESS,
                    limit.failed ? "?" : limit.data);
        text_deinit(&limit);
        return false;
    }
    if (config->is_direct && !config->deliver_subject.data)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_DIRECT_REQUIRES_PUSH);
    if (config->is_direct && config->is_durable)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_DIRECT_REQUIRES_EPHEMERAL);
    return true;
}

static bool check_filters(const struct jetstream_consumer_draft *draft,
                          struct jetstream_api_error *api_error)
{
    const struct jetstream_consumer_config *config = &draft->config;
    size_t pair[2];
    if (draft->filter.size > 0 && draft->filter_list_count > 0)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_DUPLICATE_FILTER_SUBJECTS);
    for (size_t i = 0; i < config->filter_count; i++) {
        if (config->filters[i].size == 0)
            return refuse(api_error, JETSTREAM_ERROR_CONSUMER_EMPTY_FILTER);
    }
    for (size_t i = 0; i < config->filter_count; i++) {
        if (!subject_is_valid(config->filters[i]))
            return refuse_with(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG, "invalid subject");
    }
    switch (jetstream_overlap_find_subset(config->filters, config->filter_count, pair)) {
    case JETSTREAM_OVERLAP_NONE:
        return true;
    case JETSTREAM_OVERLAP_FOUND:
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_OVERLAPPING_SUBJECT_FILTERS);
    default:
        return refuse_with(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                           "subject filters have too many wildcards to check for overlap");
    }
}

/* A start position must be set exactly for the deliver policies that need one. */
static bool check_start(const struct jetstream_consumer_draft *draft,
                        struct jetstream_api_error *api_error)
{
    static const char *const names[] = {
        [JETSTREAM_DELIVER_ALL] = "all",
        [JETSTREAM_DELIVER_LAST] = "last",
        [JETSTREAM_DELIVER_NEW] = "new",
        [JETSTREAM_DELIVER_BY_START_SEQUENCE] = "by start sequence",
        [JETSTREAM_DELIVER_BY_START_TIME] = "by start time",
        [JETSTREAM_DELIVER_LAST_PER_SUBJECT] = "last per subject",
    };
    const struct jetstream_consumer_config *config = &draft->config;
    enum jetstream_deliver deliver = config->deliver;
    bool by_seq = deliver == JETSTREAM_DELIVER_BY_START_SEQUENCE;
    bool by_time = deliver == JETSTREAM_DELIVER_BY_START_TIME;
    const char *missing = NULL;
    const char *extra = NULL;
    if (by_seq && config->start_seq == 0)
        missing = "start sequence";
    else if (by_time && !draft->has_start_time)
        missing = "start time";
    else if (!by_seq && config->start_seq > 0)
        extra = by_time ? "start sequence" : "sequence";
    else if (!by_time && draft->has_start_time)
        extra = "time";
    else if (deliver == JETSTREAM_DELIVER_LAST_PER_SUBJECT && config->filter_count == 0)
        missing = "filter subject";
    if (!missing && !extra)
        return true;
    jetstream_api_error_format(api_error, JETSTREAM_ERROR_CONSUMER_INVALID_POLICY,
                               "consumer delivery policy is deliver %s, but optional %s%s is %s",
                               names[deliver], extra ? "start " : "", extra ? extra : missing,
                               extra ? "also set" : "not set");
    return false;
}

bool jetstream_consumer_config_read_sample(struct jetstream_consumer_config *config,
                                           struct jetstream_api_error *api_error)
{
    struct slice number = config->sample_frequency;
    int64_t percent = 0;
    if (number.size == 0)
        return true;
    if (number.data[number.size - 1] == '%')
        number.size--;
    if (text_parse_i64(number, &percent) && percent >= 0 && percent <= UINT32_MAX) {
        config->sample_percent = (unsigned)percent;
        return true;
    }
    struct text description;
    text_init(&description);
    text_add_text(&description, percent < 0 ? "<nil>" : "strconv.Atoi: parsing ");
    if (percent >= 0) {
        jetstream_json_quote(&description, number);
        text_add_text(&description, percent > 0 ? ": value out of range" : ": invalid syntax");
    }
    refuse_with(api_error, JETSTREAM_ERROR_CONSUMER_INVALID_SAMPLING,
                description.failed ? "not a number" : description.data);
    text_deinit(&description);
    return false;
}

static bool check_metadata(struct jetstream_consumer_draft *draft,
                           struct jetstream_api_error *api_error)
{
    struct jetstream_consumer_config *config = &draft->config;
    struct jetstream_metadata_list list = {config->metadata, config->metadata_count};
    if (config->flow_control && config->heartbeat_ns == 0)
        return refuse(api_error, JETSTREAM_ERROR_CONSUMER_WITH_FLOW_CONTROL_NEEDS_HEARTBEATS);
    jetstream_metadata_strip(&list);
    config->metadata_count = list.count;
    if (jetstream_metadata_size(&list) > JETSTREAM_METADATA_SIZE_MAX)
        return refuse_with(api_error, JETSTREAM_ERROR_CONSUMER_METADATA_LENGTH, "128KB");
    return true;
}

static enum jetstream_error check_priority(const struct jetstream_consumer_config *config)
{
    if (config->priority == JETSTREAM_PRIORITY_NONE) {
        if (config->priority_group_count > 0)
            return JETSTREAM_ERROR_CONSUMER_PRIORITY_GROUP_WITH_POLICY_NONE;
        return config->priority_timeout_ns > 0
                   ? JETSTREAM_ERROR_CONSUMER_PINNED_TTL_WITHOUT_PRIORITY_POLICY_NONE
                   : JETSTREAM_ERROR_NONE;
    }
    if (config->deliver_subject.data)
        return JETSTREAM_ERROR_CONSUMER_PUSH_WITH_PRIORITY_GROUP;
    if (config->priority_group_count == 0)
        return JETSTREAM_ERROR_CONSUMER_PRIORITY_POLICY_WITHOUT_GROUP;
    for (size_t i = 0; i < config->priority_group_count; i++) {
        if (config->priority_groups[i].size == 0)
            return JETSTREAM_ERROR_CONSUMER_EMPTY_GROUP_NAME;
        if (!jetstream_request_is_group(config->priority_groups[i]))
            return JETSTREAM_ERROR_CONSUMER_INVALID_GROUP_NAME;
    }
    return JETSTREAM_ERROR_NONE;
}

bool jetstream_consumer_config_check(struct jetstream_consumer_draft *draft,
                                     const struct jetstream_stream_config *stream,
                                     struct jetstream_api_error *api_error)
{
    struct jetstream_consumer_config *config = &draft->config;
    if (!complete_numbers(draft, api_error) || !complete_acks(draft, stream, api_error) ||
        !check_names(draft, api_error) || !check_replicas(config, stream, api_error) ||
        !check_acks(config, api_error) || !check_limits(draft, stream, api_error) ||
        !check_filters(draft, api_error) || !check_start(draft, api_error) ||
        !jetstream_consumer_config_read_sample(config, api_error) ||
        !check_metadata(draft, api_error))
        return false;
    enum jetstream_error error = check_priority(config);
    if (error)
        return refuse(api_error, error);
    if (config->name.size > NAME_SIZE_MAX) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_CONSUMER_NAME_TOO_LONG, "%d",
                                   NAME_SIZE_MAX);
        return false;
    }
    if (!config->is_durable && config->inactive_ns == 0) {
        config->inactive_ns = INACTIVE_NS;
        config->has_default_inactive = true;
    }
    return true;
}

bool jetstream_consumer_config_may_change(const struct jetstream_consumer_config *before,
                                          struct jetstream_consumer_config *after,
                                          struct jetstream_api_error *api_error)
{
    bool was_push = before->deliver_subject.data;
    bool is_push = after->deliver_subject.data;
    /* A source names its position in each request, but its consumer continues after the last
     * acknowledgement. */
    if (before->is_sourcing && after->is_sourcing && after->is_durable) {
        after->deliver = before->deliver;
        after->start_seq = before->start_seq;
        after->start_time_ns = before->start_time_ns;
    }
    const struct {
        bool differs;
        const char *description;
    } changes[] = {
        {before->deliver != after->deliver, "deliver policy can not be updated"},
        {before->mem_storage != after->mem_storage, "storage type can not be updated"},
        {before->is_direct != after->is_direct, "direct can not be updated"},
        {before->is_sourcing != after->is_sourcing, "sourcing can not be updated"},
        {before->start_seq != after->start_seq, "start sequence can not be updated"},
        {before->start_time_ns != after->start_time_ns, "start time can not be updated"},
        {before->ack != after->ack, "ack policy can not be updated"},
        {before->replays_original != after->replays_original, "replay policy can not be updated"},
        {before->heartbeat_ns != after->heartbeat_ns, "heart beats can not be updated"},
        {before->flow_control != after->flow_control, "flow control can not be updated"},
        {!was_push && is_push, "can not update pull consumer to push based"},
        {was_push && !is_push, "can not update push consumer to pull based"},
        {before->max_waiting != after->max_waiting, "max waiting can not be updated"},
    };
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        if (changes[i].differs)
            return refuse_with(api_error, JETSTREAM_ERROR_CONSUMER_CREATE, changes[i].description);
    }
    after->pause_until_ns = before->pause_until_ns;
    return true;
}
