// Sends BrokerRegistration and BrokerHeartbeat, one request at a time.
// SPDX-License-Identifier: Apache-2.0
//
// With is_cordoned, every heartbeat cordons this node's log directory. The controller then places
// no replica here automatically, whether or not the node is fenced.
//
// After an unclean shutdown a broker is removed from the eligible leader replicas, unless it
// registers with its previous broker epoch (KIP-966). This node always does, because every record
// that it has acknowledged is on its disk. Each epoch is stored before the broker unfences with it.
#include "cluster/membership.h"

#include <stdlib.h>

#include "wire/kafka_broker_heartbeat.h"
#include "wire/kafka_broker_registration.h"

#define NS_PER_MS        UINT64_C(1000000)
#define ASK_TIMEOUT_MS   4500 /* half a session */
#define RETRY_MS         100  /* retry interval until the active controller is known */
#define RETRY_REFUSED_MS 2000
#define HEARTBEAT_MS     2000 /* default of broker.heartbeat.interval.ms */
#define START_MS         50   /* heartbeat interval until the metadata is complete */
#define LEAVE_MS         5000
#define CORDON_SINCE     2 /* version of BrokerHeartbeat; Kafka 4.3 */
#define REGISTRATION_MIN 3

struct cluster_membership {
    struct cluster_membership_options options;
    struct slice cluster_id;
    struct cluster_channel *channel;
    struct uuid incarnation; /* identifies this process */
    enum cluster_state state;
    int64_t epoch;    /* broker epoch; -1 if not registered */
    int16_t refusal;  /* the last registration error that was logged */
    uint64_t sent_ns; /* send time of the last heartbeat */
    struct cluster_lease lease;
    bool is_caught_up;
    bool must_fence;
    struct core_timer timer;
    struct core_timer leave_timer;
    void (*left)(void *arg);
    void *left_arg;
    struct arena arena; /* for the request in flight */
    union {
        struct kafka_broker_registration_request registration;
        struct kafka_broker_heartbeat_request heartbeat;
    } request;
    struct diag why;
};

static struct logger *logger_of(const struct cluster_membership *membership)
{
    return core_logger(membership->options.core);
}

static void ask_in(struct cluster_membership *membership, unsigned wait_ms)
{
    struct core *core = membership->options.core;
    core_timer_set(core, &membership->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static void state_set(struct cluster_membership *membership, enum cluster_state state)
{
    static const char *const words[] = {
        [CLUSTER_STATE_SEEKING] = "is looking for the active controller",
        [CLUSTER_STATE_REFUSED] = "was rejected",
        [CLUSTER_STATE_STARTING] = "is registered and loading the metadata",
        [CLUSTER_STATE_FENCED] = "is registered, fenced",
        [CLUSTER_STATE_RUNNING] = "is registered, live",
        [CLUSTER_STATE_LEAVING] = "is leaving",
        [CLUSTER_STATE_LEFT] = "has left",
    };
    if (membership->state == state)
        return;
    membership->state = state;
    log_info(logger_of(membership), "cluster", "broker %d %s epoch=%lld",
             membership->options.node_id, words[state], (long long)membership->epoch);
}

static void left(struct cluster_membership *membership)
{
    void (*done)(void *arg) = membership->left;
    core_timer_cancel(membership->options.core, &membership->timer);
    core_timer_cancel(membership->options.core, &membership->leave_timer);
    membership->left = NULL;
    state_set(membership, CLUSTER_STATE_LEFT);
    if (done)
        done(membership->left_arg);
}

/* --- registration ----------------------------------------------------------------------------- */

/* Returns a feature whose finalized level this node does not support. Returns NULL if there is none
 * or the metadata is not loaded. */
static const char *feature_missing(const struct cluster_membership *membership)
{
    static const struct {
        const char *name;
        int16_t min, max;
    } features[] = {
#define CLUSTER_FEATURE(text, low, high) {text, low, high},
#include "cluster/features.def"
#undef CLUSTER_FEATURE
    };
    const struct cluster_image *image = cluster_observer_image(membership->options.observer);
    for (size_t i = 0; image && i < COUNT_OF(features); i++) {
        int16_t level = cluster_image_feature(image, features[i].name);
        if (level > features[i].max || (level > 0 && level < features[i].min))
            return features[i].name;
    }
    return NULL;
}

static void refusal_explain(struct cluster_membership *membership, int16_t code)
{
    struct diag *why = &membership->why;
    const char *feature = feature_missing(membership);
    switch (code) {
    case CLUSTER_CODE_DUPLICATE_REGISTRATION:
        diag_set(
            why,
            "another process is registered as broker %d. If it has exited, its session expires "
            "after broker.session.timeout.ms; if it is running, choose another node.id",
            membership->options.node_id);
        break;
    case CLUSTER_CODE_UNSUPPORTED_VERSION:
        diag_set(why, "the cluster uses a level of %s that this node does not support",
                 feature ? feature : "a feature");
        break;
    case CLUSTER_CODE_INCONSISTENT_CLUSTER_ID:
        diag_set(why, "the controllers belong to a cluster other than %.*s",
                 (int)membership->cluster_id.size, (const char *)membership->cluster_id.data);
        break;
    case CLUSTER_CODE_AUTHORIZATION_FAILED:
        diag_set(why, "this node needs ClusterAction on the cluster");
        break;
    case CLUSTER_CODE_INVALID_REGISTRATION:
        diag_set(
            why,
            "the controller rejected the registration as invalid; see its log. If the data "
            "directory is a copy, it has the id of the original: remove its cluster.properties");
        break;
    default:
        diag_set(why, "the controller returned error %d", code);
    }
}

static void refused(struct cluster_membership *membership, int16_t code)
{
    if (code == CLUSTER_CODE_NOT_CONTROLLER) {
        ask_in(membership, RETRY_MS);
        return;
    }
    refusal_explain(membership, code);
    if (membership->refusal != code)
        log_warn(logger_of(membership), "cluster", "broker %d is not registered yet: %s",
                 membership->options.node_id, membership->why.text);
    membership->refusal = code;
    membership->state = CLUSTER_STATE_REFUSED;
    ask_in(membership, RETRY_REFUSED_MS);
}

static void registered(void *arg, const void *message, const char *why)
{
    struct cluster_membership *membership = arg;
    const struct kafka_broker_registration_response *response = message;
    if (!response) {
        diag_set(&membership->why, "the controller does not respond: %s", why);
        ask_in(membership, RETRY_MS);
    } else if (response->error_code != CLUSTER_CODE_NONE) {
        refused(membership, response->error_code);
    } else {
        membership->epoch = response->broker_epoch;
        membership->refusal = CLUSTER_CODE_NONE;
        membership->why.text[0] = 0;
        if (membership->options.epoch_ops)
            (void)membership->options.epoch_ops->store(membership->options.epoch_arg,
                                                       membership->epoch);
        state_set(membership, CLUSTER_STATE_STARTING);
        ask_in(membership, 0);
    }
}

static bool endpoints_fill(struct cluster_membership *membership,
                           struct kafka_broker_registration_request *request)
{
    const struct cluster_membership_options *options = &membership->options;
    request->listeners =
        arena_alloc_array(&membership->arena, options->endpoint_count, sizeof(*request->listeners));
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

static const struct cluster_ask registration_ask = {
    .request = &kafka_broker_registration_request_codec,
    .response = &kafka_broker_registration_response_codec,
    .version_min = REGISTRATION_MIN,
    .timeout_ms = ASK_TIMEOUT_MS,
    .done = registered,
};

static void ask(struct cluster_membership *membership, struct cluster_ask what, const void *message)
{
    what.message = message;
    what.arg = membership;
    cluster_channel_ask(membership->channel, cluster_quorum_target(membership->options.quorum),
                        &what);
}

static void registration_send(struct cluster_membership *membership)
{
    struct kafka_broker_registration_request_feature features[] = {
#define CLUSTER_FEATURE(text, low, high) {SLICE_LITERAL(text), low, high},
#include "cluster/features.def"
#undef CLUSTER_FEATURE
    };
    struct kafka_broker_registration_request *request = &membership->request.registration;
    kafka_broker_registration_request_init(request);
    request->features = arena_alloc(&membership->arena, sizeof(features));
    if (!request->features || !endpoints_fill(membership, request)) {
        ask_in(membership, RETRY_REFUSED_MS);
        return;
    }
    request->broker_id = membership->options.node_id;
    request->cluster_id = membership->cluster_id;
    request->incarnation_id = membership->incarnation;
    memcpy(request->features, features, sizeof(features));
    request->features_count = COUNT_OF(features);
    request->rack = slice_text(membership->options.rack);
    request->log_dirs = &membership->options.folder_id;
    request->log_dirs_count = 1;
    if (membership->options.epoch_ops)
        request->previous_broker_epoch =
            membership->options.epoch_ops->load(membership->options.epoch_arg);
    ask(membership, registration_ask, request);
}

/* --- heartbeats ------------------------------------------------------------------------------- */

/* Handles a stale broker epoch: the registration was removed, or another process replaced it. */
static void epoch_lost(struct cluster_membership *membership)
{
    const struct cluster_image *image = cluster_observer_image(membership->options.observer);
    struct kafka_register_broker_record broker;
    bool is_taken =
        image &&
        cluster_image_broker(image, membership->options.node_id, &membership->arena, &broker) &&
        !uuid_equal(&broker.incarnation_id, &membership->incarnation);
    log_warn(logger_of(membership), "cluster", "broker %d %s: registering again",
             membership->options.node_id,
             is_taken ? "was registered by another process" : "is no longer registered");
    membership->epoch = -1;
    membership->is_caught_up = false;
    state_set(membership, CLUSTER_STATE_SEEKING);
    ask_in(membership, is_taken ? RETRY_REFUSED_MS : RETRY_MS);
}

/* Whether the current broker epoch is not yet durable. */
static bool is_forgetful(const struct cluster_membership *membership)
{
    const struct cluster_membership_epoch_ops *ops = membership->options.epoch_ops;
    return ops && ops->load(membership->options.epoch_arg) != membership->epoch;
}

static bool wants_fence(const struct cluster_membership *membership)
{
    return is_forgetful(membership) || membership->options.stays_fenced || membership->must_fence ||
           !membership->is_caught_up || !cluster_observer_image(membership->options.observer);
}

static void heartbeat_take(struct cluster_membership *membership,
                           const struct kafka_broker_heartbeat_response *response)
{
    membership->is_caught_up |= response->is_caught_up;
    if (!response->is_fenced)
        cluster_lease_heard(&membership->lease, membership->sent_ns,
                            core_now_ns(membership->options.core));
    if (membership->left) {
        if (response->should_shut_down)
            left(membership);
        else
            ask_in(membership, START_MS);
        return;
    }
    if (membership->is_caught_up)
        state_set(membership, response->is_fenced ? CLUSTER_STATE_FENCED : CLUSTER_STATE_RUNNING);
    bool is_keeping =
        is_forgetful(membership) &&
        membership->options.epoch_ops->store(membership->options.epoch_arg, membership->epoch);
    bool is_changing = !membership->is_caught_up || is_keeping ||
                       (response->is_fenced && !wants_fence(membership));
    ask_in(membership, is_changing ? START_MS : membership->options.heartbeat_ms);
}

static void heartbeat_done(void *arg, const void *message, const char *why)
{
    struct cluster_membership *membership = arg;
    const struct kafka_broker_heartbeat_response *response = message;
    if (!response) {
        log_debug(logger_of(membership), "cluster", "no response to a heartbeat: %s", why);
        ask_in(membership, RETRY_MS);
    } else if (response->error_code == CLUSTER_CODE_NONE) {
        heartbeat_take(membership, response);
    } else if (response->error_code == CLUSTER_CODE_STALE_BROKER_EPOCH) {
        if (membership->left)
            left(membership);
        else
            epoch_lost(membership);
    } else {
        ask_in(membership, RETRY_MS); /* with an error, the other fields are meaningless */
    }
}

static const struct cluster_ask heartbeat_ask = {
    .request = &kafka_broker_heartbeat_request_codec,
    .response = &kafka_broker_heartbeat_response_codec,
    .version_min = CORDON_SINCE,
    .timeout_ms = ASK_TIMEOUT_MS,
    .done = heartbeat_done,
};

static void heartbeat_send(struct cluster_membership *membership)
{
    struct kafka_broker_heartbeat_request *request = &membership->request.heartbeat;
    const struct cluster_observer *observer = membership->options.observer;
    kafka_broker_heartbeat_request_init(request);
    request->broker_id = membership->options.node_id;
    request->broker_epoch = membership->epoch;
    request->current_metadata_offset = cluster_observer_offset(observer) - 1;
    request->want_fence = wants_fence(membership);
    request->want_shut_down = membership->left != NULL;
    request->cordoned_log_dirs = &membership->options.folder_id;
    request->cordoned_log_dirs_count = membership->options.is_cordoned;
    membership->sent_ns = core_now_ns(membership->options.core);
    ask(membership, heartbeat_ask, request);
}

/* --- the lifecycle ---------------------------------------------------------------------------- */

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_membership *membership = CONTAINER_OF(timer, struct cluster_membership, timer);
    if (cluster_channel_is_busy(membership->channel))
        return;
    arena_reset(&membership->arena);
    if (membership->options.quorum->leader_id < 0)
        ask_in(membership, RETRY_MS);
    else if (membership->epoch < 0)
        registration_send(membership);
    else
        heartbeat_send(membership);
}

static void leave_timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_membership *membership =
        CONTAINER_OF(timer, struct cluster_membership, leave_timer);
    if (membership->epoch >= 0)
        log_warn(logger_of(membership), "cluster",
                 "no controller approved the shutdown of broker %d: stopping anyway",
                 membership->options.node_id);
    left(membership);
}

struct cluster_membership *cluster_membership_new(const struct cluster_membership_options *options)
{
    struct cluster_membership *membership = calloc(1, sizeof(*membership));
    uint8_t random[sizeof(membership->incarnation.bytes)];
    struct os *os = core_os(options->core);
    if (!membership)
        return NULL;
    os->ops->random(os, random, sizeof(random));
    membership->options = *options;
    if (options->heartbeat_ms == 0)
        membership->options.heartbeat_ms = HEARTBEAT_MS;
    membership->lease.session_ns = options->session_ms * NS_PER_MS;
    membership->incarnation = uuid_from_random(random);
    membership->epoch = -1;
    arena_init(&membership->arena, 0);
    core_timer_init(&membership->timer, timer_run);
    core_timer_init(&membership->leave_timer, leave_timer_run);
    membership->channel =
        cluster_channel_new(options->core, options->client_id, options->quorum->secure);
    if (membership->channel)
        return membership;
    free(membership);
    return NULL;
}

void cluster_membership_free(struct cluster_membership *membership)
{
    if (!membership)
        return;
    cluster_channel_free(membership->channel);
    core_timer_cancel(membership->options.core, &membership->timer);
    core_timer_cancel(membership->options.core, &membership->leave_timer);
    arena_deinit(&membership->arena);
    free(membership);
}

void cluster_membership_start(struct cluster_membership *membership, struct slice cluster_id)
{
    membership->cluster_id = cluster_id;
    ask_in(membership, 0);
}

void cluster_membership_fence(struct cluster_membership *membership, bool must_fence)
{
    if (membership->must_fence == must_fence)
        return;
    membership->must_fence = must_fence;
    if (membership->epoch >= 0)
        ask_in(membership, 0);
}

void cluster_membership_leave(struct cluster_membership *membership, void (*done)(void *arg),
                              void *arg)
{
    struct core *core = membership->options.core;
    membership->left = done;
    membership->left_arg = arg;
    state_set(membership, CLUSTER_STATE_LEAVING);
    uint64_t wait_ms = membership->epoch >= 0 ? LEAVE_MS : 0;
    core_timer_set(core, &membership->leave_timer, core_now_ns(core) + wait_ms * NS_PER_MS);
    if (membership->epoch >= 0)
        ask_in(membership, 0);
}

bool cluster_membership_is_in(const struct cluster_membership *membership,
                              const struct cluster_image *image)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_in = cluster_image_broker(image, membership->options.node_id, &arena, &broker) &&
                 uuid_equal(&broker.incarnation_id, &membership->incarnation);
    arena_deinit(&arena);
    return is_in;
}

enum cluster_state cluster_membership_state(const struct cluster_membership *membership)
{
    return membership->state;
}

const struct cluster_lease *cluster_membership_lease(const struct cluster_membership *membership)
{
    return &membership->lease;
}

int64_t cluster_membership_epoch(const struct cluster_membership *membership)
{
    return membership->epoch;
}

const char *cluster_membership_why(const struct cluster_membership *membership)
{
    return membership->why.text;
}
