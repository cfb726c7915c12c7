// Finds the leader for a Kafka client, and decides which errors a client may see.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/kafka_client.h"

#define TIMEOUT_MS_MIN 1000
#define TIMEOUT_MS_MAX 6000

static void send_to(struct kafka_peer *client, const struct cluster_address *address,
                    struct cluster_request request)
{
    request.timeout_ms =
        TIMEOUT_MS_MIN + (unsigned)sim_dice(client->sim, TIMEOUT_MS_MAX - TIMEOUT_MS_MIN);
    request.arg = client;
    cluster_channel_send(client->channel, address, &request);
}

void kafka_peer_send(struct kafka_peer *client, struct cluster_request request)
{
    send_to(client, &client->leader, request);
}

/* As Kafka's clients do, this ignores metadata with an older leader epoch. */
static void located(void *arg, const void *message, const char *why)
{
    struct kafka_peer *client = arg;
    const struct kafka_metadata_response *response = message;
    sim_pause(client->sim, &client->timer);
    if (!response || response->topics_count != 1 || response->topics->partitions_count != 1 ||
        response->topics->partitions->leader_epoch < client->leader_epoch)
        return;
    for (size_t i = 0; i < response->brokers_count; i++) {
        const struct kafka_metadata_response_broker *broker = &response->brokers[i];
        if (broker->node_id != response->topics->partitions->leader_id)
            continue;
        (void)snprintf(client->leader.host, sizeof(client->leader.host), "%.*s",
                       (int)broker->host.size, (const char *)broker->host.data);
        client->leader.port = (uint16_t)broker->port;
        client->leader_epoch = response->topics->partitions->leader_epoch;
        client->topic_id = response->topics->topic_id;
    }
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct kafka_peer *client = CONTAINER_OF(timer, struct kafka_peer, timer);
    if (client->leader.port) {
        client->act(client);
        return;
    }
    client->metadata_topic.name = slice_text(client->log->name);
    client->metadata =
        (struct kafka_metadata_request){.topics = &client->metadata_topic, .topics_count = 1};
    client->asked.port = KAFKA_PORT;
    (void)snprintf(client->asked.host, sizeof(client->asked.host), "10.0.0.%u",
                   sim_hub(client->sim)->host.address);
    send_to(client, &client->asked,
            (struct cluster_request){&kafka_metadata_request_codec, &client->metadata,
                                     &kafka_metadata_response_codec, 12, .done = located});
}

void kafka_peer_start(struct kafka_peer *client)
{
    client->leader_epoch = -1;
    client->channel = cluster_channel_new(client->sim->clients.core, client->name,
                                          (struct cluster_security){NULL, NULL});
    CHECK(client->channel);
    core_timer_init(&client->timer, timer_run);
    sim_pause(client->sim, &client->timer);
}

bool kafka_peer_may_retry(int16_t code)
{
    static const int16_t codes[] = {
        KAFKA_UNKNOWN_TOPIC_OR_PARTITION, KAFKA_LEADER_NOT_AVAILABLE,
        KAFKA_NOT_LEADER_OR_FOLLOWER,     KAFKA_REQUEST_TIMED_OUT,
        KAFKA_NOT_ENOUGH_REPLICAS,        KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        KAFKA_KAFKA_STORAGE_ERROR,        KAFKA_FENCED_LEADER_EPOCH,
        KAFKA_UNKNOWN_LEADER_EPOCH,       KAFKA_UNKNOWN_TOPIC_ID,
        KAFKA_OFFSET_NOT_AVAILABLE,
    };
    for (size_t i = 0; i < COUNT_OF(codes); i++)
        if (codes[i] == code)
            return true;
    return false;
}

void kafka_peer_done(struct kafka_peer *client, int16_t code)
{
    struct sim *sim = client->sim;
    sim_pause(sim, &client->timer);
    if (code == KAFKA_NONE)
        return;
    TRACE(&sim->clients, "%s gets the error %d from %s", client->name, code, client->leader.host);
    REQUIRE(&sim->site.world, kafka_peer_may_retry(code), "%s gets the fatal error %d from %s",
            client->name, code, client->leader.host);
    client->leader.port = 0;
}
