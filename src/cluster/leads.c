// Manages leadership, and sends the ISR changes of all partitions in one AlterPartition request.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/leads.h"

#include <stdlib.h>

#include "base/text.h"
#include "cluster/arrivals.h"
#include "wire/kafka_alter_partition.h"

#define NS_PER_MS UINT64_C(1000000)
#define RETRY_MS  50
#define ALTER_MIN 3 /* the first version with broker epochs (KIP-903) */

struct cluster_leads {
    struct cluster_leads_options options;
    struct core_timer timer; /* checks for lagging followers */
    struct core_timer ask_timer;
    struct cluster_errand errand;
    struct kafka_alter_partition_request request;
    struct arena arena; /* for the request in flight */
    bool is_asking;
};

static struct cluster_moment moment_of(const struct cluster_leads *leads,
                                       const struct cluster_replica *replica)
{
    return (struct cluster_moment){core_now_ns(leads->options.core),
                                   store_log_durable(replica->log)};
}

static void wake_in(struct cluster_leads *leads, struct core_timer *timer, uint64_t wait_ms)
{
    struct core *core = leads->options.core;
    core_timer_set(core, timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static bool is_led(const struct cluster_replica *replica)
{
    return replica->lead && replica->holder;
}

static void moved(struct cluster_leads *leads, struct cluster_replica *replica)
{
    cluster_marks_high_raise(replica, replica->lead->high);
    leads->options.ops->moved(leads->options.arg, replica->holder);
}

/* --- ISR changes ------------------------------------------------------------------------------ */

static enum cluster_verdict verdict_of(int16_t code)
{
    switch (code) {
    case CLUSTER_CODE_NONE:
        return CLUSTER_VERDICT_DONE;
    case CLUSTER_CODE_INELIGIBLE_REPLICA:
    case CLUSTER_CODE_OPERATION_NOT_ATTEMPTED:
        return CLUSTER_VERDICT_REFUSED;
    case CLUSTER_CODE_INVALID_UPDATE_VERSION:
    case CLUSTER_CODE_FENCED_EPOCH:
    case CLUSTER_CODE_UNKNOWN_TOPIC_ID:
    case CLUSTER_CODE_INVALID_REQUEST:
    case CLUSTER_CODE_NEW_LEADER_ELECTED:
        return CLUSTER_VERDICT_WAIT;
    default:
        return CLUSTER_VERDICT_AGAIN;
    }
}

static void answer_take(struct cluster_leads *leads, const struct uuid *topic,
                        const struct kafka_alter_partition_response_partition *partition)
{
    struct store_log_key key = {*topic, (uint32_t)partition->partition_index};
    struct cluster_replica *replica = cluster_replicas_find(leads->options.replicas, &key);
    if (!replica || !is_led(replica) || !replica->lead->is_asking)
        return;
    enum cluster_verdict verdict = verdict_of(partition->error_code);
    if (verdict == CLUSTER_VERDICT_DONE && partition->leader_epoch != replica->lead->epoch)
        verdict = CLUSTER_VERDICT_WAIT;
    if (partition->error_code != CLUSTER_CODE_NONE)
        log_debug(core_logger(leads->options.core), "cluster", "an ISR change failed with error %d",
                  partition->error_code);
    cluster_lead_answer(replica->lead, verdict, partition->isr, partition->isr_count,
                        partition->partition_epoch);
    (void)cluster_lead_advance(replica->lead, moment_of(leads, replica));
    moved(leads, replica);
}

static void answered(struct cluster_errand *errand, const void *message, const char *why)
{
    struct cluster_leads *leads = CONTAINER_OF(errand, struct cluster_leads, errand);
    const struct kafka_alter_partition_response *response = message;
    leads->is_asking = false;
    if (response && response->error_code == CLUSTER_CODE_NONE)
        for (size_t i = 0; i < response->topics_count; i++)
            for (size_t j = 0; j < response->topics[i].partitions_count; j++)
                answer_take(leads, &response->topics[i].topic_id,
                            &response->topics[i].partitions[j]);
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(leads->options.replicas, &position)))
        if (replica->is_asked && is_led(replica) && replica->lead->is_asking &&
            (!response || response->error_code != CLUSTER_CODE_NONE))
            cluster_lead_answer(replica->lead, CLUSTER_VERDICT_AGAIN, NULL, 0, 0);
    wake_in(leads, &leads->ask_timer, RETRY_MS);
}

static int16_t code_of(const void *response)
{
    return ((const struct kafka_alter_partition_response *)response)->error_code;
}

static bool waits(const struct cluster_replica *replica)
{
    return is_led(replica) && replica->lead->is_asking && !replica->lead->is_sent;
}

static bool partition_ask(struct cluster_leads *leads, struct cluster_replica *replica,
                          struct kafka_alter_partition_request_topic *topic)
{
    const struct cluster_lead *lead = replica->lead;
    struct kafka_alter_partition_request_partition *partition =
        arena_alloc_array(&leads->arena, 1, sizeof(*partition));
    struct kafka_alter_partition_request_broker_state *states =
        arena_alloc_array(&leads->arena, lead->peer_count + 1, sizeof(*states));
    if (!partition || !states)
        return false;
    *topic = (struct kafka_alter_partition_request_topic){
        .topic_id = replica->key.topic, .partitions = partition, .partitions_count = 1};
    *partition = (struct kafka_alter_partition_request_partition){
        .partition_index = (int32_t)replica->key.partition,
        .leader_epoch = lead->epoch,
        .new_isr_with_epochs = states,
        .new_isr_with_epochs_count = 1,
        .partition_epoch = lead->partition_epoch,
    };
    states[0] = (struct kafka_alter_partition_request_broker_state){
        leads->options.node_id, cluster_membership_epoch(leads->options.membership)};
    for (size_t i = 0; i < lead->peer_count; i++)
        if (lead->peers[i].is_wanted)
            states[partition->new_isr_with_epochs_count++] =
                (struct kafka_alter_partition_request_broker_state){lead->peers[i].id,
                                                                    lead->peers[i].broker_epoch};
    return true;
}

/* Sends all pending changes in one request; later changes go into the next. */
static void ask_run(struct core *core, struct core_timer *timer)
{
    struct cluster_leads *leads = CONTAINER_OF(timer, struct cluster_leads, ask_timer);
    struct kafka_alter_partition_request *request = &leads->request;
    struct cluster_replica *replica;
    size_t position = 0, count = 0;
    if (leads->is_asking)
        return;
    while ((replica = cluster_replicas_next(leads->options.replicas, &position)))
        count += waits(replica);
    if (count == 0)
        return;
    arena_reset(&leads->arena);
    kafka_alter_partition_request_init(request);
    request->broker_id = leads->options.node_id;
    request->broker_epoch = cluster_membership_epoch(leads->options.membership);
    request->topics = arena_alloc_array(&leads->arena, count, sizeof(*request->topics));
    position = 0;
    while (request->topics &&
           (replica = cluster_replicas_next(leads->options.replicas, &position))) {
        replica->is_asked = waits(replica) &&
                            partition_ask(leads, replica, &request->topics[request->topics_count]);
        request->topics_count += replica->is_asked;
        if (replica->is_asked)
            replica->lead->is_sent = true;
    }
    if (request->topics_count == 0) {
        wake_in(leads, &leads->ask_timer, RETRY_MS);
        return;
    }
    leads->is_asking = true;
    leads->errand = (struct cluster_errand){
        .request = &kafka_alter_partition_request_codec,
        .message = request,
        .response = &kafka_alter_partition_response_codec,
        .version_min = ALTER_MIN,
        .code = code_of,
        .done = answered,
    };
    cluster_errands_add(leads->options.errands, &leads->errand);
}

static void judge(struct cluster_leads *leads, struct cluster_replica *replica)
{
    if (cluster_lead_judge(replica->lead, moment_of(leads, replica)) && !leads->is_asking)
        wake_in(leads, &leads->ask_timer, 0);
}

/* Runs at Kafka's interval, half the lag time. Also resends changes whose outcome has not yet
 * appeared in the metadata. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_leads *leads = CONTAINER_OF(timer, struct cluster_leads, timer);
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(leads->options.replicas, &position))) {
        if (!is_led(replica))
            continue;
        if (!leads->is_asking)
            replica->lead->is_sent = false;
        judge(leads, replica);
        /* a lagging follower may no longer hold back the high watermark */
        cluster_leads_grown(replica);
    }
    if (!leads->is_asking)
        wake_in(leads, &leads->ask_timer, 0);
    wake_in(leads, &leads->timer, leads->options.lag_ms / 2);
}

/* --- fetches and log growth ------------------------------------------------------------------- */

/* Only a broker that the metadata shows as live may join the ISR. */
static bool may_join(const struct cluster_image *image, const struct cluster_peer *peer)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_fine = cluster_image_broker(image, peer->id, &arena, &broker) && !broker.fenced &&
                   !broker.in_controlled_shutdown && broker.broker_epoch == peer->broker_epoch;
    arena_deinit(&arena);
    return is_fine;
}

/* Returns the broker's epoch from the metadata, or -1 if it is not registered. */
static int64_t broker_epoch_of(const struct cluster_image *image, int32_t id)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_known = image && cluster_image_broker(image, id, &arena, &broker);
    int64_t epoch = is_known ? broker.broker_epoch : -1;
    arena_deinit(&arena);
    return epoch;
}

enum err cluster_leads_fetched(struct cluster_replica *replica, int32_t id, int64_t broker_epoch,
                               struct cluster_span has)
{
    struct cluster_leads *leads = replica->leads;
    const struct cluster_image *image = cluster_observer_image(leads->options.observer);
    struct cluster_peer *peer = cluster_lead_peer(replica->lead, id);
    struct cluster_moment at = moment_of(leads, replica);
    if (!peer || !image)
        return ERR_EPOCH_UNKNOWN;
    if (peer->broker_epoch != broker_epoch) {
        if (broker_epoch >= 0 && broker_epoch < broker_epoch_of(image, id))
            return ERR_MOVED;
        peer->broker_epoch = broker_epoch;
        peer->may_join = false;
    }
    if (!peer->may_join)
        peer->may_join = may_join(image, peer);
    peer->start = has.first;
    cluster_lead_fetched(replica->lead, peer, has.next, at);
    if (cluster_lead_advance(replica->lead, at))
        moved(leads, replica);
    if (!peer->is_in_sync)
        judge(leads, replica);
    return ERR_OK;
}

static bool is_alive(const struct cluster_image *image, int32_t id)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_so = !image || (cluster_image_broker(image, id, &arena, &broker) && !broker.fenced);
    arena_deinit(&arena);
    return is_so;
}

int64_t cluster_leads_low(const struct cluster_replica *replica)
{
    const struct cluster_image *image = cluster_observer_image(replica->leads->options.observer);
    int64_t low = store_log_start(replica->log);
    for (size_t i = 0; i < replica->lead->peer_count; i++) {
        const struct cluster_peer *peer = &replica->lead->peers[i];
        if (peer->start < low && is_alive(image, peer->id))
            low = peer->start;
    }
    return low;
}

bool cluster_leads_may_skip(struct cluster_replica *replica, struct cluster_span damage,
                            bool is_replica)
{
    if (!cluster_lead_is_elsewhere(replica->lead, damage.first, damage.next) ||
        (!is_replica && cluster_repairs_are_hopeless(replica)))
        return true;
    replica->repair.is_needed = true;
    return false;
}

bool cluster_leads_is_sure(const struct cluster_replica *replica)
{
    const struct cluster_leads_options *options = &replica->leads->options;
    return replica->lead->peer_count == 0 ||
           cluster_lease_holds(cluster_membership_lease(options->membership),
                               cluster_observer_fresh_ns(options->observer),
                               core_now_ns(options->core));
}

void cluster_leads_grown(struct cluster_replica *replica)
{
    struct cluster_leads *leads = replica->leads;
    if (store_log_state(replica->log) != ERR_OK)
        leads->options.on_offline(leads->options.offline_arg);
    if (cluster_lead_advance(replica->lead, moment_of(leads, replica)))
        moved(leads, replica);
}

/* --- gaining and losing leadership ------------------------------------------------------------ */

int32_t cluster_leads_in_sync_min(const struct cluster_image *image, struct slice topic,
                                  int32_t of_file)
{
    const struct cluster_entry *layers[] = {
        cluster_image_default_first(image, false),
        cluster_image_default_first(image, true),
        cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, topic),
    };
    int64_t found = MAX(of_file, 1);
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < COUNT_OF(layers); i++)
        for (const struct cluster_entry *each = layers[i]; each;
             each = cluster_image_setting_next(each)) {
            struct cluster_record record;
            int64_t value;
            if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK &&
                slice_equal_text(record.config.name, "min.insync.replicas") &&
                text_parse_i64(record.config.value, &value) && value > 0 && value <= INT32_MAX)
                found = value;
        }
    arena_deinit(&arena);
    return (int32_t)found;
}

static void lead_refresh(struct cluster_leads *leads, struct cluster_replica *replica,
                         const struct cluster_image *image)
{
    struct slice name;
    if (cluster_image_topic_name(image, &replica->key.topic, &name))
        replica->lead->in_sync_min =
            cluster_leads_in_sync_min(image, name, leads->options.in_sync_min);
    for (size_t i = 0; i < replica->lead->peer_count; i++)
        replica->lead->peers[i].may_join = may_join(image, &replica->lead->peers[i]);
    judge(leads, replica);
    (void)cluster_lead_advance(replica->lead, moment_of(leads, replica));
}

/* The high watermark starts at the value from this replica's last Fetch, or the value stored before
 * a restart. Fetch requests from the in-sync replicas advance it from there. */
static bool lead_begin(struct cluster_leads *leads, struct cluster_replica *replica)
{
    int64_t end = store_log_durable(replica->log);
    replica->lead = cluster_lead_new(leads->options.lag_ms * NS_PER_MS);
    replica->leads = leads;
    if (!replica->lead)
        return false;
    replica->lead->high = MIN(MAX(replica->mark.high, store_log_start(replica->log)), end);
    return true;
}

/* Returns false if out of memory. */
static bool lead_take(struct cluster_leads *leads, struct cluster_replica *replica,
                      const struct cluster_image *image)
{
    struct kafka_partition_record partition;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_fine = (replica->lead || lead_begin(leads, replica)) &&
                   cluster_image_partition(image, &replica->key.topic,
                                           (int32_t)replica->key.partition, &arena, &partition) &&
                   cluster_lead_take(replica->lead, leads->options.node_id, &partition,
                                     moment_of(leads, replica)) == ERR_OK;
    arena_deinit(&arena);
    if (is_fine)
        lead_refresh(leads, replica, image);
    if (is_fine && !replica->holder)
        replica->holder = leads->options.ops->begin(leads->options.arg, replica);
    if (is_fine && replica->holder)
        moved(leads, replica);
    if (!replica->holder) {
        cluster_lead_free(replica->lead);
        replica->lead = NULL;
    }
    return is_fine && replica->holder;
}

static void lead_end(struct cluster_leads *leads, struct cluster_replica *replica)
{
    void *holder = replica->holder;
    replica->holder = NULL;
    leads->options.ops->end(leads->options.arg, holder);
}

void cluster_leads_update(struct cluster_leads *leads, const struct cluster_image *image,
                          const struct cluster_dirty *dirty)
{
    struct cluster_replica *replica;
    size_t position = 0;
    bool is_fine = true;
    while ((replica = cluster_replicas_next_of(leads->options.replicas, dirty, &position))) {
        bool is_here = replica->log && replica->is_assigned && !replica->must_go &&
                       replica->leader == leads->options.node_id &&
                       !cluster_arrivals_hold(cluster_replicas_arrivals(leads->options.replicas),
                                              &replica->key.topic, image);
        if (replica->lead && !replica->holder)
            continue; /* the log must be returned first, which triggers another update */
        replica->is_awaited |= is_here && replica->under_way > 0;
        if (is_here && (replica->lead || replica->under_way == 0))
            is_fine &= lead_take(leads, replica, image);
        else if (replica->lead)
            lead_end(leads, replica);
    }
    is_fine &= leads->options.ops->told(leads->options.arg, image);
    if (!is_fine)
        cluster_replicas_again(leads->options.replicas);
}

/* --- creation and shutdown -------------------------------------------------------------------- */

struct cluster_leads *cluster_leads_new(const struct cluster_leads_options *options)
{
    struct cluster_leads *leads = calloc(1, sizeof(*leads));
    if (!leads)
        return NULL;
    leads->options = *options;
    arena_init(&leads->arena, 0);
    core_timer_init(&leads->timer, timer_run);
    core_timer_init(&leads->ask_timer, ask_run);
    wake_in(leads, &leads->timer, options->lag_ms / 2);
    return leads;
}

void cluster_leads_end(struct cluster_leads *leads)
{
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(leads->options.replicas, &position)))
        if (is_led(replica))
            lead_end(leads, replica);
    (void)leads->options.ops->told(leads->options.arg, NULL);
}

void cluster_leads_free(struct cluster_leads *leads)
{
    if (!leads)
        return;
    core_timer_cancel(leads->options.core, &leads->timer);
    core_timer_cancel(leads->options.core, &leads->ask_timer);
    arena_deinit(&leads->arena);
    free(leads);
}
