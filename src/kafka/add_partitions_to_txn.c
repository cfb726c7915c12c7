// AddPartitionsToTxn: adds partitions to transactions, or verifies them. KIP-98, KIP-890.
// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster.h"
#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_add_partitions_to_txn.h"
#include "state/transaction/transaction.h"

/* Requests carry several transactions from this version on. */
#define ADD_MANY_VERSION 4

/* One transaction. */
struct add_part {
    /* add.places has one entry for each partition in topics, in order. */
    struct transaction_add add;
    struct kafka_request *request;
    const struct kafka_add_partitions_to_txn_response_topic *topics;
    size_t topic_count;
};

static void add_done(struct broker_call *call)
{
    struct add_part *part = CONTAINER_OF(call, struct add_part, add.of.call);
    bool knows_fence = part->request->version >= KAFKA_PRODUCER_FENCED_VERSION;
    const struct transaction_place *place = part->add.places;
    for (size_t i = 0; i < part->topic_count; i++)
        for (size_t j = 0; j < part->topics[i].results_by_partition_count; j++, place++)
            part->topics[i].results_by_partition[j].partition_error_code =
                kafka_error_of_transaction(call->err ? call->err : place->err, knows_fence);
    kafka_request_call_end(part->request);
}

/* Returns the error for a partition that cannot be added, or else OPERATION_NOT_ATTEMPTED, which
 * applies if another partition is refused. Internal topics are added only by the server itself (for
 * groups) or, in a cluster, by another broker. A broker's request needs no ACL on the topic. */
static int16_t add_validate(const struct add_part *part, const struct broker_topic *topic,
                            struct slice name, int32_t index)
{
    bool is_of_broker = part->request->version >= ADD_MANY_VERSION;
    if ((broker_topic_name_is_internal(name) &&
         !(is_of_broker && broker_cluster_is_on(part->request->core))) ||
        (!is_of_broker && kafka_authorizer_topic(part->request, SECURITY_ACL_WRITE, name)))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return broker_topic_has(topic, index) ? KAFKA_OPERATION_NOT_ATTEMPTED
                                          : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Returns false if a partition of the topic cannot be added to a transaction. */
static bool add_topic(struct add_part *part,
                      const struct kafka_add_partitions_to_txn_response_topic *out)
{
    bool ok = true;
    const struct broker_topic *topic =
        broker_topic_find(part->request->core, BROKER_SCOPE_CLUSTER, out->name);
    for (size_t i = 0; i < out->results_by_partition_count; i++) {
        int32_t index = out->results_by_partition[i].partition_index;
        int16_t code = add_validate(part, topic, out->name, index);
        part->add.places[part->add.place_count++] =
            (struct transaction_place){.topic = out->name, .partition = index};
        out->results_by_partition[i].partition_error_code = code;
        ok &= code == KAFKA_OPERATION_NOT_ATTEMPTED;
    }
    return ok;
}

/* Adds all of a transaction's partitions or, when one is refused, none. */
static void add_start(struct add_part *part,
                      const struct kafka_add_partitions_to_txn_request_transaction *asked)
{
    bool ok = true;
    for (size_t i = 0; i < part->topic_count; i++)
        ok &= add_topic(part, &part->topics[i]);
    if (!ok)
        return;
    part->add.of.call.done = add_done;
    part->add.of.id = asked->transactional_id;
    part->add.of.producer_id = asked->producer_id;
    part->add.of.epoch = asked->producer_epoch;
    part->add.verify_only = asked->verify_only;
    kafka_request_call_begin(part->request);
    transaction_add(part->request->core, &part->add);
}

/* Versions up to 3 have one transaction. */
static void add_one(struct add_part *part, const struct kafka_add_partitions_to_txn_request *asked,
                    const struct kafka_add_partitions_to_txn_response *response)
{
    const struct kafka_add_partitions_to_txn_request_transaction one = {
        .transactional_id = asked->v3_and_below_transactional_id,
        .producer_id = asked->v3_and_below_producer_id,
        .producer_epoch = asked->v3_and_below_producer_epoch};
    part->topics = response->results_by_topic_v3_and_below;
    part->topic_count = response->results_by_topic_v3_and_below_count;
    add_start(part, &one);
}

/* The batched form comes from other brokers, which need CLUSTER_ACTION but no ACL on each
 * transactional id. */
static bool authorize_batch(const struct kafka_request *request,
                            const struct kafka_add_partitions_to_txn_request *asked)
{
    for (size_t i = 0; i < asked->transactions_count; i++)
        if (!kafka_account_has(request, SECURITY_ACL_TRANSACTIONAL_ID,
                               asked->transactions[i].transactional_id))
            return false;
    return kafka_authorizer_allows_cluster(request, SECURITY_ACL_CLUSTER_ACTION);
}

void kafka_add_partitions_to_txn_handle(struct kafka_request *request)
{
    size_t count;
    struct kafka_add_partitions_to_txn_request asked;
    struct kafka_add_partitions_to_txn_response *response =
        kafka_request_alloc(request, 1, sizeof(*response));
    if (!response ||
        !kafka_request_decode(request, &kafka_add_partitions_to_txn_request_codec, &asked) ||
        !kafka_request_echo(request, &kafka_add_partitions_to_txn_response_codec, &asked, response,
                            &count))
        return;
    bool is_one = request->version < ADD_MANY_VERSION;
    if (is_one &&
        kafka_authorizer_refuses_transaction(request, asked.v3_and_below_transactional_id,
                                             &kafka_add_partitions_to_txn_response_codec, &asked))
        return;
    if (!is_one && !authorize_batch(request, &asked)) {
        kafka_authorizer_refuse(request, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                                &kafka_add_partitions_to_txn_response_codec, &asked);
        return;
    }
    struct transaction_place *places = kafka_request_alloc(request, count, sizeof(*places));
    if (!places)
        return;
    struct add_part *parts =
        kafka_request_alloc(request, is_one ? 1 : asked.transactions_count, sizeof(*parts));
    if (!parts)
        return;
    if (is_one) {
        *parts = (struct add_part){.request = request, .add.places = places};
        add_one(parts, &asked, response);
    }
    for (size_t i = 0; i < asked.transactions_count; i++) {
        const struct kafka_add_partitions_to_txn_response_transaction *out =
            &response->results_by_transaction[i];
        parts[i] = (struct add_part){.request = request,
                                     .add.places = places,
                                     .topics = out->topic_results,
                                     .topic_count = out->topic_results_count};
        add_start(&parts[i], &asked.transactions[i]);
        places += parts[i].add.place_count;
    }
    kafka_request_answer_after_calls(request, &kafka_add_partitions_to_txn_response_codec,
                                     response);
}
