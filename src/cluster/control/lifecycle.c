// Sends BrokerRegistration and BrokerHeartbeat, one request at a time.
// SPDX-License-Identifier: Apache-2.0
//
// With is_cordoned, every heartbeat cordons this node's log directory. The controller then places
// no replica here automatically, whether or not the node is fenced.
//
// After an unclean shutdown a broker is removed from the eligible leader replicas, unless it
// registers with its previous broker epoch (KIP-966). This node always does, because every record
// that it has acknowledged is on its disk. Each epoch is stored before the broker unfences with it.
// A disk that was restored from a snapshot is detected by cluster/replication/recovery.c.
#include "cluster/control/lifecycle.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/control/lifecycle_fault.h"
#include "cluster/metadata/buckets.h"
#include "lib/base/text.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_broker_heartbeat.h"
#include "lib/wire/kafka_broker_registration.h"
#include "lib/wire/kafka_describe_configs.h"

#define TIMEOUT_MS_MIN   500
#define TIMEOUT_MS_MAX   4500
#define RETRY_MS         100 /* retry interval until the active controller is known */
#define RETRY_REFUSED_MS 2000
#define RETRY_FAULT_MS   10000 /* each attempt makes the active controller resign */
#define HEARTBEAT_MS     2000  /* default of broker.heartbeat.interval.ms */
#define START_MS         50    /* heartbeat interval until the metadata is complete */
#define LEAVE_MS         5000
#define LEAVE_DOUBT_MS   500
#define CORDON_SINCE     2 /* version of BrokerHeartbeat; Kafka 4.3 */
#define REGISTRATION_MIN 3
#define SESSION_ATTEMPTS 3 /* to ask one controller for its session timeout */
#define SESSION_SETTING  "broker.session.timeout.ms"

struct cluster_lifecycle {
    struct cluster_lifecycle_options options;
    bool has_local_topics;
    bool restores_bucket;
    const char *bucket_feature; /* NULL without a bucket */
    struct slice cluster_id;
    struct cluster_channel *channel;
    struct uuid incarnation; /* identifies this process */
    enum cluster_state state;
    int64_t epoch;    /* broker epoch; -1 if not registered */
    int16_t refusal;  /* the last registration error that was logged */
    uint64_t sent_ns; /* send time of the last heartbeat */
    struct cluster_lease lease;
    struct {
        uint64_t timeout_ms; /* as the controllers have last reported it; 0 if they have not */
        int32_t epoch;       /* of the controller that is being asked, or was */
        unsigned attempts;   /* that are left */
        bool is_due;
        char name[16];
        struct slice key;
        struct kafka_describe_configs_request_resource resource;
    } session;
    bool has_fault;
    bool is_caught_up;
    bool must_fence;
    bool is_quorum_doubtful;
    struct core_timer timer;
    struct core_timer leave_timer;
    void (*left)(void *arg);
    void *left_arg;
    struct arena arena; /* for the request in flight */
    union {
        struct kafka_broker_registration_request registration;
        struct kafka_broker_heartbeat_request heartbeat;
        struct kafka_describe_configs_request describe;
    } request;
    struct diag why;
};

static struct logger *logger_of(const struct cluster_lifecycle *lifecycle)
{
    return core_logger(lifecycle->options.core);
}

static void send_in(struct cluster_lifecycle *lifecycle, unsigned wait_ms)
{
    struct core *core = lifecycle->options.core;
    core_timer_set(core, &lifecycle->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static void state_set(struct cluster_lifecycle *lifecycle, enum cluster_state state)
{
    static const char *const descriptions[] = {
        [CLUSTER_STATE_SEEKING] = "is looking for the active controller",
        [CLUSTER_STATE_REFUSED] = "was rejected",
        [CLUSTER_STATE_STARTING] = "is registered and loading the metadata",
        [CLUSTER_STATE_FENCED] = "is registered, fenced",
        [CLUSTER_STATE_RUNNING] = "is registered, live",
        [CLUSTER_STATE_LEAVING] = "is leaving",
        [CLUSTER_STATE_LEFT] = "has left",
    };
    if (lifecycle->state == state)
        return;
    lifecycle->state = state;
    log_info(logger_of(lifecycle), "cluster", "broker %d %s epoch=%lld", lifecycle->options.node_id,
             descriptions[state], (long long)lifecycle->epoch);
}

static void left(struct cluster_lifecycle *lifecycle)
{
    void (*done)(void *arg) = lifecycle->left;
    core_timer_cancel(lifecycle->options.core, &lifecycle->timer);
    core_timer_cancel(lifecycle->options.core, &lifecycle->leave_timer);
    lifecycle->left = NULL;
    state_set(lifecycle, CLUSTER_STATE_LEFT);
    if (done)
        done(lifecycle->left_arg);
}

/* --- registration ----------------------------------------------------------------------------- */

static void refusal_explain(struct cluster_lifecycle *lifecycle, int16_t code)
{
    struct diag *why = &lifecycle->why;
    switch (code) {
    case KAFKA_DUPLICATE_BROKER_REGISTRATION:
        diag_set(
            why,
            "another process is registered as broker %d. If it has exited, its session expires "
            "after broker.session.timeout.ms; if it is running, choose another node.id",
            lifecycle->options.node_id);
        break;
    case KAFKA_UNSUPPORTED_VERSION:
        diag_set(why, "the cluster uses a level of a feature that this node does not support");
        break;
    case KAFKA_INCONSISTENT_CLUSTER_ID:
        diag_set(why, "the controllers belong to a cluster other than %.*s",
                 (int)lifecycle->cluster_id.size, (const char *)lifecycle->cluster_id.data);
        break;
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        diag_set(why, "this node needs ClusterAction on the cluster");
        break;
    case KAFKA_INVALID_REGISTRATION:
        diag_set(
            why,
            "the controller rejected the registration as invalid; see its log. If the data "
            "directory is a copy, it has the id of the original: remove its cluster.properties");
        break;
    case KAFKA_UNKNOWN_SERVER_ERROR:
        diag_set(why,
                 "the active controller fails with an internal error when this node registers; "
                 "wait two minutes, in which a founded cluster restarts its controllers from new "
                 "snapshots, and otherwise "
                 "see \"A node that the controllers cannot register\" in "
                 "docs/recovery.md");
        break;
    default:
        diag_set(why, "the controller returned error %d", code);
    }
}

static void refused(struct cluster_lifecycle *lifecycle, int16_t code)
{
    if (code == KAFKA_NOT_CONTROLLER) {
        send_in(lifecycle, RETRY_MS);
        return;
    }
    refusal_explain(lifecycle, code);
    if (lifecycle->refusal != code)
        log_warn(logger_of(lifecycle), "cluster", "broker %d is not registered yet: %s",
                 lifecycle->options.node_id, lifecycle->why.text);
    lifecycle->refusal = code;
    lifecycle->state = CLUSTER_STATE_REFUSED;
    lifecycle->has_fault |= code == KAFKA_UNKNOWN_SERVER_ERROR;
    send_in(lifecycle, code == KAFKA_UNKNOWN_SERVER_ERROR ? RETRY_FAULT_MS : RETRY_REFUSED_MS);
}

static void response_report(const struct cluster_lifecycle *lifecycle)
{
    if (lifecycle->options.on_response)
        lifecycle->options.on_response(lifecycle->options.arg);
}

static void registered(void *arg, const void *message, const char *why)
{
    struct cluster_lifecycle *lifecycle = arg;
    const struct kafka_broker_registration_response *response = message;
    if (!response) {
        diag_set(&lifecycle->why, "the controller does not respond: %s", why);
        send_in(lifecycle, RETRY_MS);
    } else if (response->error_code != KAFKA_NONE) {
        refused(lifecycle, response->error_code);
    } else {
        lifecycle->epoch = response->broker_epoch;
        lifecycle->refusal = KAFKA_NONE;
        lifecycle->has_fault = false;
        lifecycle->why.text[0] = 0;
        if (lifecycle->options.epoch_ops)
            (void)lifecycle->options.epoch_ops->store(lifecycle->options.epoch_arg,
                                                      lifecycle->epoch);
        state_set(lifecycle, CLUSTER_STATE_STARTING);
        send_in(lifecycle, 0);
    }
    response_report(lifecycle);
}

static bool endpoints_fill(struct cluster_lifecycle *lifecycle,
                           struct kafka_broker_registration_request *request)
{
    const struct cluster_lifecycle_options *options = &lifecycle->options;
    request->listeners =
        arena_alloc_array(&lifecycle->arena, options->endpoint_count, sizeof(*request->listeners));
    if (!request->listeners)
        return false;
    for (size_t i = 0; i < options->endpoint_count; i++)
        request->listeners[i] = (struct kafka_broker_registration_request_listener){
            .name = slice_text(options->endpoints[i].name),
            .host = slice_text(options->endpoints[i].host),
            .port = options->endpoints[i].port,
            .security_protocol = options->endpoints[i].protocol,
        };
    request->listeners_count = options->endpoint_count;
    return true;
}

static const struct cluster_request registration_request = {
    .request = &kafka_broker_registration_request_codec,
    .response = &kafka_broker_registration_response_codec,
    .version_min = REGISTRATION_MIN,
    .done = registered,
};

static void request_send(struct cluster_lifecycle *lifecycle, struct cluster_request what,
                         const void *message)
{
    what.message = message;
    what.arg = lifecycle;
    /* After half a session there is still time to reach another controller. */
    what.timeout_ms =
        (unsigned)MIN(MAX(lifecycle->options.session_ms / 2, TIMEOUT_MS_MIN), TIMEOUT_MS_MAX);
    cluster_channel_send(lifecycle->channel, cluster_quorum_target(lifecycle->options.quorum),
                         &what);
}

static void registration_send(struct cluster_lifecycle *lifecycle)
{
    struct kafka_broker_registration_request_feature features[] = {
#define CLUSTER_FEATURE(text, low, high) {SLICE_LITERAL(text), low, high},
#include "cluster/metadata/features.def"
#undef CLUSTER_FEATURE
    };
    bool runs_queries = lifecycle->options.runs_queries;
    const char *const own[] = {
        runs_queries ? CLUSTER_LIFECYCLE_QUERIES : NULL,
        runs_queries && lifecycle->has_local_topics ? CLUSTER_LIFECYCLE_LOCAL_TOPICS : NULL,
        lifecycle->bucket_feature, lifecycle->bucket_feature ? CLUSTER_BUCKETS_LEDGER : NULL,
        lifecycle->restores_bucket ? CLUSTER_BUCKETS_RESTORES : NULL};
    struct kafka_broker_registration_request *request = &lifecycle->request.registration;
    kafka_broker_registration_request_init(request);
    request->features =
        arena_alloc_array(&lifecycle->arena, COUNT_OF(features) + COUNT_OF(own), sizeof(*features));
    if (!request->features || !endpoints_fill(lifecycle, request)) {
        send_in(lifecycle, RETRY_REFUSED_MS);
        return;
    }
    request->broker_id = lifecycle->options.node_id;
    request->cluster_id = lifecycle->cluster_id;
    request->incarnation_id = lifecycle->incarnation;
    memcpy(request->features, features, sizeof(features));
    request->features_count = COUNT_OF(features);
    for (size_t i = 0; i < COUNT_OF(own); i++)
        if (own[i])
            request->features[request->features_count++] =
                (struct kafka_broker_registration_request_feature){slice_text(own[i]), 0, 1};
    request->rack = slice_text(lifecycle->options.rack);
    request->log_dirs = &lifecycle->options.directory_id;
    request->log_dirs_count = 1;
    if (lifecycle->options.epoch_ops)
        request->previous_broker_epoch =
            lifecycle->options.epoch_ops->load(lifecycle->options.epoch_arg);
    request_send(lifecycle, registration_request, request);
}

/* --- the controllers' session timeout --------------------------------------------------------- */

static void session_take(struct cluster_lifecycle *lifecycle, uint64_t timeout_ms)
{
    uint64_t own_ms = lifecycle->options.session_ms;
    if (timeout_ms < own_ms && timeout_ms != lifecycle->session.timeout_ms)
        log_warn(logger_of(lifecycle), "cluster",
                 SESSION_SETTING " is %llu on this node, but %llu on the active controller, whose "
                                 "value applies",
                 (unsigned long long)own_ms, (unsigned long long)timeout_ms);
    lifecycle->session.timeout_ms = timeout_ms;
    lifecycle->lease.session_ns = MIN(timeout_ms, own_ms) * NS_PER_MS;
}

/* A controller refuses unless this node has DescribeConfigs on the cluster. */
static void session_described(void *arg, const void *message, const char *why)
{
    struct cluster_lifecycle *lifecycle = arg;
    const struct kafka_describe_configs_response *response = message;
    const struct kafka_describe_configs_response_result *result =
        response && response->results_count == 1 ? response->results : NULL;
    lifecycle->session.attempts = response ? 0 : lifecycle->session.attempts - 1;
    for (size_t i = 0; result && i < result->configs_count; i++) {
        int64_t value;
        if (slice_equal_text(result->configs[i].name, SESSION_SETTING) &&
            text_parse_i64(result->configs[i].value, &value) && value > 0 && value <= INT32_MAX)
            session_take(lifecycle, (uint64_t)value);
    }
    uint64_t due_ns = lifecycle->sent_ns + lifecycle->options.heartbeat_ms * NS_PER_MS;
    bool is_urgent = lifecycle->left || lifecycle->must_fence;
    if (lifecycle->state != CLUSTER_STATE_LEFT)
        core_timer_set(lifecycle->options.core, &lifecycle->timer, is_urgent ? 0 : due_ns);
    response_report(lifecycle);
}

static const struct cluster_request session_request = {
    .request = &kafka_describe_configs_request_codec,
    .response = &kafka_describe_configs_response_codec,
    .done = session_described,
};

static void session_ask(struct cluster_lifecycle *lifecycle)
{
    struct kafka_describe_configs_request *request = &lifecycle->request.describe;
    (void)snprintf(lifecycle->session.name, sizeof(lifecycle->session.name), "%d",
                   lifecycle->options.quorum->leader_id);
    lifecycle->session.is_due = false;
    lifecycle->session.key = SLICE_LITERAL(SESSION_SETTING);
    lifecycle->session.resource = (struct kafka_describe_configs_request_resource){
        .resource_type = CLUSTER_RESOURCE_BROKER,
        .resource_name = slice_text(lifecycle->session.name),
        .configuration_keys = &lifecycle->session.key,
        .configuration_keys_count = 1};
    kafka_describe_configs_request_init(request);
    request->resources = &lifecycle->session.resource;
    request->resources_count = 1;
    request_send(lifecycle, session_request, request);
}

/* Each active controller fences by its own value. It is asked directly after a heartbeat, so that
 * the next one is not delayed. Returns whether that is due. */
static bool session_check(struct cluster_lifecycle *lifecycle)
{
    if (lifecycle->session.epoch != lifecycle->options.quorum->epoch)
        lifecycle->session.attempts = SESSION_ATTEMPTS;
    lifecycle->session.epoch = lifecycle->options.quorum->epoch;
    lifecycle->session.is_due = lifecycle->session.attempts > 0;
    return lifecycle->session.is_due;
}

/* --- heartbeats ------------------------------------------------------------------------------- */

/* Handles a stale broker epoch: the registration was removed, or another process replaced it. */
static void epoch_lost(struct cluster_lifecycle *lifecycle)
{
    const struct cluster_image *image = cluster_observer_image(lifecycle->options.observer);
    struct kafka_register_broker_record broker;
    bool is_taken =
        image &&
        cluster_image_broker(image, lifecycle->options.node_id, &lifecycle->arena, &broker) &&
        !uuid_equal(&broker.incarnation_id, &lifecycle->incarnation);
    log_warn(logger_of(lifecycle), "cluster", "broker %d %s: registering again",
             lifecycle->options.node_id,
             is_taken ? "was registered by another process" : "is no longer registered");
    lifecycle->epoch = -1;
    lifecycle->is_caught_up = false;
    state_set(lifecycle, CLUSTER_STATE_SEEKING);
    send_in(lifecycle, is_taken ? RETRY_REFUSED_MS : RETRY_MS);
}

/* Whether the current broker epoch is not yet durable. */
static bool is_epoch_unsaved(const struct cluster_lifecycle *lifecycle)
{
    const struct cluster_lifecycle_epoch_ops *ops = lifecycle->options.epoch_ops;
    return ops && ops->load(lifecycle->options.epoch_arg) != lifecycle->epoch;
}

static bool wants_fence(const struct cluster_lifecycle *lifecycle)
{
    return is_epoch_unsaved(lifecycle) || lifecycle->options.stays_fenced ||
           lifecycle->must_fence || !lifecycle->is_caught_up ||
           !cluster_observer_image(lifecycle->options.observer);
}

static void heartbeat_take(struct cluster_lifecycle *lifecycle,
                           const struct kafka_broker_heartbeat_response *response)
{
    lifecycle->is_caught_up |= response->is_caught_up;
    /* Invariant 20. */
    CHECK(lifecycle->session.timeout_ms == 0 ||
          lifecycle->lease.session_ns <= lifecycle->session.timeout_ms * NS_PER_MS);
    if (!response->is_fenced)
        cluster_lease_renew(&lifecycle->lease, lifecycle->sent_ns,
                            core_now_ns(lifecycle->options.core));
    if (lifecycle->left) {
        if (response->should_shut_down)
            left(lifecycle);
        else
            send_in(lifecycle, START_MS);
        return;
    }
    if (lifecycle->is_caught_up)
        state_set(lifecycle, response->is_fenced ? CLUSTER_STATE_FENCED : CLUSTER_STATE_RUNNING);
    bool is_keeping =
        is_epoch_unsaved(lifecycle) &&
        lifecycle->options.epoch_ops->store(lifecycle->options.epoch_arg, lifecycle->epoch);
    bool is_changing =
        !lifecycle->is_caught_up || is_keeping || (response->is_fenced && !wants_fence(lifecycle));
    if (is_changing)
        send_in(lifecycle, START_MS);
    else
        send_in(lifecycle, !response->is_fenced && session_check(lifecycle)
                               ? 0
                               : lifecycle->options.heartbeat_ms);
}

static void heartbeat_done(void *arg, const void *message, const char *why)
{
    struct cluster_lifecycle *lifecycle = arg;
    const struct kafka_broker_heartbeat_response *response = message;
    if (!response) {
        log_debug(logger_of(lifecycle), "cluster", "no response to a heartbeat: %s", why);
        send_in(lifecycle, RETRY_MS);
    } else if (response->error_code == KAFKA_NONE) {
        heartbeat_take(lifecycle, response);
    } else if (response->error_code == KAFKA_STALE_BROKER_EPOCH) {
        if (lifecycle->left)
            left(lifecycle);
        else
            epoch_lost(lifecycle);
    } else {
        send_in(lifecycle, RETRY_MS); /* with an error, the other fields are meaningless */
    }
    response_report(lifecycle);
}

static const struct cluster_request heartbeat_request = {
    .request = &kafka_broker_heartbeat_request_codec,
    .response = &kafka_broker_heartbeat_response_codec,
    .version_min = CORDON_SINCE,
    .done = heartbeat_done,
};

static void heartbeat_send(struct cluster_lifecycle *lifecycle)
{
    struct kafka_broker_heartbeat_request *request = &lifecycle->request.heartbeat;
    const struct cluster_observer *observer = lifecycle->options.observer;
    kafka_broker_heartbeat_request_init(request);
    request->broker_id = lifecycle->options.node_id;
    request->broker_epoch = lifecycle->epoch;
    request->current_metadata_offset = cluster_observer_offset(observer) - 1;
    request->want_fence = wants_fence(lifecycle);
    CHECK(request->want_fence || !is_epoch_unsaved(lifecycle)); /* invariant 11 */
    request->want_shut_down = lifecycle->left != NULL;
    request->cordoned_log_dirs = &lifecycle->options.directory_id;
    request->cordoned_log_dirs_count = lifecycle->options.is_cordoned;
    lifecycle->sent_ns = core_now_ns(lifecycle->options.core);
    request_send(lifecycle, heartbeat_request, request);
    /* The request may take effect although its response is lost. */
    if (request->want_fence && cluster_lease_end(&lifecycle->lease))
        response_report(lifecycle);
}

/* --- the lifecycle ---------------------------------------------------------------------------- */

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_lifecycle *lifecycle = CONTAINER_OF(timer, struct cluster_lifecycle, timer);
    if (cluster_channel_is_busy(lifecycle->channel))
        return;
    arena_reset(&lifecycle->arena);
    if (lifecycle->options.quorum->leader_id < 0)
        send_in(lifecycle, RETRY_MS);
    else if (lifecycle->epoch < 0)
        registration_send(lifecycle);
    else if (lifecycle->session.is_due)
        session_ask(lifecycle);
    else
        heartbeat_send(lifecycle);
}

static void leave_timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_lifecycle *lifecycle =
        CONTAINER_OF(timer, struct cluster_lifecycle, leave_timer);
    if (lifecycle->epoch >= 0 && lifecycle->is_quorum_doubtful)
        log_info(logger_of(lifecycle), "cluster",
                 "most voters are unreachable, so broker %d stops without a controller's approval",
                 lifecycle->options.node_id);
    else if (lifecycle->epoch >= 0)
        log_warn(logger_of(lifecycle), "cluster",
                 "no controller approved the shutdown of broker %d: stopping anyway",
                 lifecycle->options.node_id);
    left(lifecycle);
}

struct cluster_lifecycle *cluster_lifecycle_new(const struct cluster_lifecycle_options *options)
{
    struct cluster_lifecycle *lifecycle = calloc(1, sizeof(*lifecycle));
    uint8_t random[sizeof(lifecycle->incarnation.bytes)];
    struct os *os = core_os(options->core);
    if (!lifecycle)
        return NULL;
    os->ops->random(os, random, sizeof(random));
    lifecycle->options = *options;
    if (options->heartbeat_ms == 0)
        lifecycle->options.heartbeat_ms = HEARTBEAT_MS;
    lifecycle->lease.session_ns = options->session_ms * NS_PER_MS;
    lifecycle->incarnation = uuid_from_random(random);
    lifecycle->epoch = -1;
    arena_init(&lifecycle->arena, 0);
    core_timer_init(&lifecycle->timer, timer_run);
    core_timer_init(&lifecycle->leave_timer, leave_timer_run);
    lifecycle->channel =
        cluster_channel_new(options->core, options->client_id, options->quorum->secure);
    if (lifecycle->channel)
        return lifecycle;
    free(lifecycle);
    return NULL;
}

void cluster_lifecycle_free(struct cluster_lifecycle *lifecycle)
{
    if (!lifecycle)
        return;
    cluster_channel_free(lifecycle->channel);
    core_timer_cancel(lifecycle->options.core, &lifecycle->timer);
    core_timer_cancel(lifecycle->options.core, &lifecycle->leave_timer);
    arena_deinit(&lifecycle->arena);
    free(lifecycle);
}

void cluster_lifecycle_announce_local_topics(struct cluster_lifecycle *lifecycle)
{
    lifecycle->has_local_topics = true;
}

void cluster_lifecycle_announce_bucket(struct cluster_lifecycle *lifecycle, const char *feature,
                                       bool restores)
{
    lifecycle->bucket_feature = feature;
    lifecycle->restores_bucket = restores;
}

void cluster_lifecycle_start(struct cluster_lifecycle *lifecycle, struct slice cluster_id)
{
    lifecycle->cluster_id = cluster_id;
    send_in(lifecycle, 0);
}

void cluster_lifecycle_fence(struct cluster_lifecycle *lifecycle, bool must_fence)
{
    if (lifecycle->must_fence == must_fence)
        return;
    lifecycle->must_fence = must_fence;
    if (lifecycle->epoch >= 0)
        send_in(lifecycle, 0);
}

void cluster_lifecycle_leave(struct cluster_lifecycle *lifecycle, void (*done)(void *arg),
                             void *arg)
{
    struct core *core = lifecycle->options.core;
    lifecycle->left = done;
    lifecycle->left_arg = arg;
    state_set(lifecycle, CLUSTER_STATE_LEAVING);
    uint64_t wait_ms = lifecycle->is_quorum_doubtful ? LEAVE_DOUBT_MS : LEAVE_MS;
    if (lifecycle->epoch < 0)
        wait_ms = 0;
    core_timer_set(core, &lifecycle->leave_timer, core_now_ns(core) + wait_ms * NS_PER_MS);
    if (lifecycle->epoch >= 0)
        send_in(lifecycle, 0);
}

void cluster_lifecycle_doubt_quorum(struct cluster_lifecycle *lifecycle, bool is_doubtful)
{
    struct core *core = lifecycle->options.core;
    if (is_doubtful && !lifecycle->is_quorum_doubtful && lifecycle->left)
        core_timer_set(core, &lifecycle->leave_timer,
                       core_now_ns(core) + LEAVE_DOUBT_MS * NS_PER_MS);
    lifecycle->is_quorum_doubtful = is_doubtful;
}

bool cluster_lifecycle_is_in_image(const struct cluster_lifecycle *lifecycle,
                                   const struct cluster_image *image)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_in = cluster_image_broker(image, lifecycle->options.node_id, &arena, &broker) &&
                 uuid_equal(&broker.incarnation_id, &lifecycle->incarnation);
    arena_deinit(&arena);
    return is_in;
}

struct uuid cluster_lifecycle_incarnation(const struct cluster_lifecycle *lifecycle)
{
    return lifecycle->incarnation;
}

enum cluster_state cluster_lifecycle_state(const struct cluster_lifecycle *lifecycle)
{
    return lifecycle->state;
}

const struct cluster_lease *cluster_lifecycle_lease(const struct cluster_lifecycle *lifecycle)
{
    return &lifecycle->lease;
}

uint64_t cluster_lifecycle_session_ms(const struct cluster_lifecycle *lifecycle)
{
    return MAX(lifecycle->options.session_ms, lifecycle->session.timeout_ms);
}

int64_t cluster_lifecycle_epoch(const struct cluster_lifecycle *lifecycle)
{
    return lifecycle->epoch;
}

bool cluster_lifecycle_has_fault(const struct cluster_lifecycle *lifecycle)
{
    return lifecycle->has_fault;
}

const char *cluster_lifecycle_why(const struct cluster_lifecycle *lifecycle)
{
    return lifecycle->why.text;
}
