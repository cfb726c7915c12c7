// Compares the open transactions of partitions with the state of their coordinators.
// SPDX-License-Identifier: Apache-2.0
//
// A coordinator lists a partition from before the transaction's first record until after its
// marker. A transaction therefore hangs if it is open both before and after a moment at which the
// coordinator does not list the partition. Its age does not matter.
#include "cli/hanging.h"

#include <inttypes.h>

#include "cli/client/error.h"
#include "cli/txn.h"
#include "lib/base/map.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_list_transactions.h"

#define NAMED_MAX 5 /* by leat doctor */

static enum cli_exit refused(struct cli *cli, const struct cli_hanging_search *search,
                             const char *subject, int16_t code)
{
    return search->is_quiet ? CLI_FAILED : cli_error_say(cli, subject, code, SLICE_NULL);
}

static const char *place_name(struct cli *cli, const struct cli_place *place)
{
    return cli_words(cli, "%s-%d", cli_string(cli, place->topic), place->partition);
}

/* --- partitions ------------------------------------------------------------------------------- */

/* Returns the open transactions of a partition, followed by the list `rest`. */
static struct cli_hanging *open_fetch(struct cli *cli, struct cli_hanging_search *search,
                                      const struct cli_place *place, struct cli_hanging *rest)
{
    struct kafka_describe_producers_response_partition found = {0};
    enum cli_exit result = cli_txn_fetch_producers(cli, place, search->is_quiet, &found);
    if (result)
        search->skipped = result;
    for (size_t i = 0; !result && i < found.active_producers_count; i++) {
        if (found.active_producers[i].current_txn_start_offset < 0)
            continue;
        struct cli_hanging *open = cli_alloc(cli, 1, sizeof(*open));
        *open = (struct cli_hanging){
            .next = rest, .place = *place, .producer = found.active_producers[i]};
        rest = open;
    }
    return rest;
}

/* Two requests to each leader rule out the partitions that are stable up to their end. */
static enum cli_exit open_find(struct cli *cli, struct cli_hanging_search *search)
{
    size_t count = search->place_count;
    struct cli_place *ends = search->places, *stable = cli_alloc(cli, count + 1, sizeof(*stable));
    for (size_t i = 0; i < count; i++) {
        ends[i].timestamp_ms = CLI_PLACE_END;
        stable[i] = ends[i];
    }
    enum cli_exit result = cli_topics_offsets(cli, ends, count, false);
    if (!result)
        result = cli_topics_offsets(cli, stable, count, true);
    for (size_t i = count; !result && i-- > 0;) {
        if (ends[i].error)
            search->skipped = refused(cli, search, place_name(cli, &ends[i]), ends[i].error);
        else if (stable[i].error || stable[i].offset < ends[i].offset)
            search->first = open_fetch(cli, search, &ends[i], search->first);
    }
    return result;
}

static bool is_still_open(struct cli *cli, struct cli_hanging_search *search,
                          const struct cli_hanging *before)
{
    for (const struct cli_hanging *now = open_fetch(cli, search, &before->place, NULL); now;
         now = now->next)
        if (now->producer.current_txn_start_offset == before->producer.current_txn_start_offset)
            return now->producer.producer_epoch == before->producer.producer_epoch &&
                   now->producer.last_sequence == before->producer.last_sequence;
    return false;
}

/* --- coordinators ----------------------------------------------------------------------------- */

/* No node lists the transactional ids of a partition that has no leader. */
static enum cli_exit coordinators_check(struct cli *cli, const struct cli_hanging_search *search)
{
    struct slice name = SLICE_LITERAL("__transaction_state");
    struct kafka_metadata_response topics;
    enum cli_exit result = cli_topics_fetch(cli, &name, 1, &topics);
    const struct kafka_metadata_response_topic *topic =
        result ? NULL : cli_topics_find(&topics, name);
    for (size_t i = 0; topic && i < topic->partitions_count; i++)
        if (topic->partitions[i].leader_id < 0)
            return refused(cli, search, cli_string(cli, name), KAFKA_LEADER_NOT_AVAILABLE);
    return result;
}

/* Adds the states of the listed producers on one node to the map, by producer id. */
static enum cli_exit states_fetch(struct cli *cli, const struct cli_hanging_search *search,
                                  int32_t node, const struct kafka_list_transactions_request *list,
                                  struct map *states)
{
    struct kafka_list_transactions_response listed;
    enum cli_exit result = cli_txn_list_on(cli, node, list, search->is_quiet, &listed);
    if (result || listed.transaction_states_count == 0)
        return result;
    struct kafka_describe_transactions_response response;
    struct kafka_describe_transactions_request request = {
        .transactional_ids = cli_alloc(cli, listed.transaction_states_count, sizeof(struct slice)),
        .transactional_ids_count = listed.transaction_states_count,
        .wants_ended_epoch = true};
    for (size_t i = 0; i < listed.transaction_states_count; i++)
        request.transactional_ids[i] = listed.transaction_states[i].transactional_id;
    struct cli_cluster_call call = {.node = node,
                                    .key = KAFKA_API_DESCRIBE_TRANSACTIONS,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = search->is_quiet};
    result = cli_cluster_call(cli, &call);
    for (size_t i = 0; !result && i < response.transaction_states_count; i++) {
        struct kafka_describe_transactions_response_state *state = &response.transaction_states[i];
        if (state->error_code)
            result =
                refused(cli, search, cli_string(cli, state->transactional_id), state->error_code);
        else if (!map_put_u64(states, (uint64_t)state->producer_id, state, NULL))
            cli_out_of_memory();
    }
    return result;
}

static enum cli_exit states_find(struct cli *cli, const struct cli_hanging_search *search)
{
    struct kafka_list_transactions_request list;
    struct map states;
    size_t count = 0;
    for (const struct cli_hanging *each = search->first; each; each = each->next)
        count++;
    kafka_list_transactions_request_init(&list);
    list.producer_id_filters = cli_alloc(cli, count, sizeof(*list.producer_id_filters));
    for (const struct cli_hanging *each = search->first; each; each = each->next)
        list.producer_id_filters[list.producer_id_filters_count++] = each->producer.producer_id;
    map_init(&states, (uint64_t)cli_now_ms());
    enum cli_exit result = coordinators_check(cli, search);
    for (size_t i = 0; !result && i < cli->cluster->node_count; i++)
        result = states_fetch(cli, search, cli->cluster->nodes[i].id, &list, &states);
    for (struct cli_hanging *each = search->first; each; each = each->next)
        each->state = map_get_u64(&states, (uint64_t)each->producer.producer_id);
    map_deinit(&states);
    return result;
}

static bool is_coordinated(const struct cli_hanging *open)
{
    for (size_t t = 0; open->state && t < open->state->topics_count; t++) {
        const struct kafka_describe_transactions_response_topic *topic = &open->state->topics[t];
        for (size_t p = 0; p < topic->partitions_count; p++)
            if (topic->partitions[p] == open->place.partition &&
                slice_equal(topic->topic, open->place.topic))
                return true;
    }
    return false;
}

/* With the older protocol, many transactions share an epoch, and the coordinator's outcome may be
 * that of an earlier or a later one. Timestamps prove nothing, because the producer sets them. */
static enum cli_hanging_outcome outcome_of(const struct cli_hanging *hanging)
{
    const struct kafka_describe_transactions_response_state *state = hanging->state;
    if (!state || state->ended_epoch < 0 || state->ended_epoch != hanging->producer.producer_epoch)
        return CLI_HANGING_UNKNOWN;
    return slice_equal_text(state->transaction_state, "CompleteCommit") ? CLI_HANGING_COMMIT
                                                                        : CLI_HANGING_ABORT;
}

enum cli_exit cli_hanging_find(struct cli *cli, struct cli_hanging_search *search)
{
    search->first = NULL;
    search->skipped = CLI_OK;
    enum cli_exit result = open_find(cli, search);
    if (!result && search->first)
        result = states_find(cli, search);
    for (struct cli_hanging **link = &search->first; *link;) {
        struct cli_hanging *each = *link;
        each->outcome = outcome_of(each);
        if (result || is_coordinated(each) || !is_still_open(cli, search, each))
            *link = each->next;
        else
            link = &each->next;
    }
    return result;
}

/* --- reports ---------------------------------------------------------------------------------- */

const char *cli_hanging_name(struct cli *cli, const struct cli_hanging *hanging)
{
    const char *owner = hanging->state
                            ? cli_string(cli, hanging->state->transactional_id)
                            : cli_words(cli, "producer %" PRId64, hanging->producer.producer_id);
    return cli_words(cli, "the transaction of %s at offset %" PRId64 " of %s", owner,
                     hanging->producer.current_txn_start_offset, place_name(cli, &hanging->place));
}

const char *cli_hanging_remedy(struct cli *cli, const struct cli_hanging *hanging)
{
    if (hanging->outcome != CLI_HANGING_UNKNOWN)
        return "leat txn resolve ends it as its coordinator has decided";
    return cli_words(cli,
                     "see leat txn hanging; then discard its records with "
                     "leat txn abort %s %d %" PRId64 ", or keep them with leat txn commit",
                     cli_string(cli, hanging->place.topic), hanging->place.partition,
                     hanging->producer.current_txn_start_offset);
}

void cli_hanging_check(struct cli *cli, const struct kafka_metadata_response *topics,
                       cli_doctor_warn_fn problem, cli_doctor_warn_fn warn, void *arg)
{
    struct cli_hanging_search search = {.is_quiet = true};
    size_t count = 0;
    if (cli_topics_places(cli, topics, &search.places, &search.place_count) ||
        cli_hanging_find(cli, &search))
        return;
    for (const struct cli_hanging *each = search.first; each; each = each->next) {
        if (count++ >= NAMED_MAX)
            continue;
        const char *name = cli_hanging_name(cli, each);
        const char *fix = cli_hanging_remedy(cli, each);
        if (each->state)
            problem(arg,
                    cli_words(cli, "%s hangs, and blocks consumers of committed records", name),
                    fix);
        else
            warn(arg,
                 cli_words(cli, "%s hangs, unless ACLs hide its transactional id from this user",
                           name),
                 fix);
    }
    if (count > NAMED_MAX)
        warn(arg, cli_words(cli, "only %d of %zu hanging transactions are shown", NAMED_MAX, count),
             "leat txn hanging lists all");
}
