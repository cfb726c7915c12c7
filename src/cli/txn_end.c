// The commands that list hanging transactions, and end them with WriteTxnMarkers.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "cli/client/error.h"
#include "cli/hanging.h"
#include "cli/term/doc.h"
#include "cli/txn.h"
#include "lib/wire/kafka_write_txn_markers.h"

static const char *const outcome_names[] = {[CLI_HANGING_UNKNOWN] = "unknown",
                                            [CLI_HANGING_COMMIT] = "commit",
                                            [CLI_HANGING_ABORT] = "abort"};

/* Searches the topics that the arguments name, or all. */
static enum cli_exit topics_search(struct cli *cli, struct cli_hanging_search *out)
{
    struct slice *names = cli_alloc(cli, cli->argument_count + 1, sizeof(*names));
    struct kafka_metadata_response topics;
    *out = (struct cli_hanging_search){0};
    for (size_t i = 0; i < cli->argument_count; i++)
        names[i] = slice_text(cli->arguments[i]);
    enum cli_exit result = cli_topics_require(cli, names, cli->argument_count, &topics);
    if (!result)
        result = cli_topics_places(cli, &topics, &out->places, &out->place_count);
    return result ? result : cli_hanging_find(cli, out);
}

static void row_add(struct cli *cli, struct cli_doc *list, const struct cli_hanging *hanging)
{
    const struct kafka_describe_producers_response_producer *producer = &hanging->producer;
    const struct kafka_describe_transactions_response_state *state = hanging->state;
    int64_t started_ms = state ? state->transaction_start_time_ms : -1;
    struct cli_doc *row = cli_doc_row(cli, list);
    cli_doc_add_text(cli, row, "topic", hanging->place.topic);
    cli_doc_add(cli, row, "partition", CLI_DOC_NUMBER, hanging->place.partition);
    cli_doc_add(cli, row, "offset", CLI_DOC_NUMBER, producer->current_txn_start_offset);
    cli_doc_add_text(cli, row, "outcome", slice_text(outcome_names[hanging->outcome]));
    cli_doc_add(cli, row, "producer_id", CLI_DOC_NUMBER, producer->producer_id)->wide = true;
    cli_doc_add(cli, row, "epoch", CLI_DOC_NUMBER, producer->producer_epoch)->wide = true;
    cli_doc_add(cli, row, "last_time_ms",
                producer->last_timestamp < 0 ? CLI_DOC_NULL : CLI_DOC_TIME,
                producer->last_timestamp);
    cli_doc_add_text(cli, row, "transactional_id", state ? state->transactional_id : SLICE_NULL);
    cli_doc_add_text(cli, row, "latest_state", state ? state->transaction_state : SLICE_NULL);
    cli_doc_add(cli, row, "latest_start_ms", started_ms < 0 ? CLI_DOC_NULL : CLI_DOC_TIME,
                started_ms);
}

enum cli_exit cli_txn_hanging(struct cli *cli)
{
    struct cli_hanging_search search;
    struct cli_doc *list = cli_doc_list(cli);
    enum cli_exit result = topics_search(cli, &search);
    if (result)
        return result;
    list->no_rows = search.skipped ? NULL : "No transaction hangs.";
    for (const struct cli_hanging *each = search.first; each; each = each->next)
        row_add(cli, list, each);
    result = cli_doc_print(cli, list);
    return result ? result : search.skipped;
}

/* The marker has the transaction's own epoch, so the leader refuses it after a later one. */
static enum cli_exit marker_write(struct cli *cli, const struct cli_hanging *hanging,
                                  enum cli_hanging_outcome outcome)
{
    int32_t partition = hanging->place.partition;
    struct kafka_write_txn_markers_request_topic topic = {.name = hanging->place.topic,
                                                          .partition_indexes = &partition,
                                                          .partition_indexes_count = 1};
    struct kafka_write_txn_markers_request_marker marker = {
        .producer_id = hanging->producer.producer_id,
        .producer_epoch = (int16_t)hanging->producer.producer_epoch,
        .transaction_result = outcome == CLI_HANGING_COMMIT,
        .topics = &topic,
        .topics_count = 1,
        .coordinator_epoch = MAX(hanging->producer.coordinator_epoch, 0)};
    struct kafka_write_txn_markers_request request = {.markers = &marker, .markers_count = 1};
    struct kafka_write_txn_markers_response response;
    struct cli_cluster_call call = {.node = hanging->place.leader,
                                    .key = KAFKA_API_WRITE_TXN_MARKERS,
                                    .request = &request,
                                    .response = &response};
    CHECK(outcome != CLI_HANGING_UNKNOWN);
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (result)
        return result;
    if (response.markers_count != 1 || response.markers->topics_count != 1 ||
        response.markers->topics->partitions_count != 1)
        return cli_fail(cli, CLI_FAILED, NULL, "the server's response contains no result");
    int16_t code = response.markers->topics->partitions->error_code;
    if (code)
        return cli_error_say(cli, cli_hanging_name(cli, hanging), code, SLICE_NULL);
    cli_note(cli, "%s %s.", marker.transaction_result ? "Committed" : "Aborted",
             cli_hanging_name(cli, hanging));
    return CLI_OK;
}

enum cli_exit cli_txn_resolve(struct cli *cli)
{
    struct cli_hanging_search search;
    enum cli_exit result = topics_search(cli, &search);
    if (result)
        return result;
    result = search.skipped;
    if (!result && !search.first)
        cli_note(cli, "No transaction hangs.");
    for (const struct cli_hanging *each = search.first; each; each = each->next) {
        const char *name = cli_hanging_name(cli, each);
        enum cli_exit its = CLI_OK;
        if (each->outcome == CLI_HANGING_UNKNOWN)
            its = cli_fail(cli, CLI_FAILED, cli_hanging_remedy(cli, each),
                           "the outcome of %s is unknown", name);
        else if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN))
            cli_note(cli, "This would %s %s.", outcome_names[each->outcome], name);
        else
            its = marker_write(cli, each, each->outcome);
        result = result ? result : its;
    }
    return result;
}

/* --- the operator's decision ------------------------------------------------------------------ */

/* Searches the partition that the arguments name, and reads their offset. */
static enum cli_exit partition_search(struct cli *cli, struct cli_hanging_search *search,
                                      int64_t *out_offset)
{
    struct slice name = slice_text(cli->arguments[0]);
    struct kafka_metadata_response topics;
    int64_t partition;
    if (!text_parse_i64(slice_text(cli->arguments[1]), &partition) || partition < 0 ||
        !text_parse_i64(slice_text(cli->arguments[2]), out_offset) || *out_offset < 0)
        return cli_fail(cli, CLI_USAGE, "leat txn hanging shows both",
                        "the partition and the offset must be numbers from 0 on");
    enum cli_exit result = cli_topics_require(cli, &name, 1, &topics);
    if (!result)
        result = cli_topics_places(cli, &topics, &search->places, &search->place_count);
    if (result || (uint64_t)partition >= search->place_count)
        return result;
    search->places += partition;
    search->place_count = 1;
    result = cli_hanging_find(cli, search);
    return result ? result : search->skipped;
}

/* Finds the transaction that the arguments name, if it hangs and may get this outcome. */
static enum cli_exit named_find(struct cli *cli, enum cli_hanging_outcome outcome,
                                struct cli_hanging *out)
{
    struct cli_hanging_search search = {0};
    int64_t offset = -1;
    enum cli_exit result = partition_search(cli, &search, &offset);
    if (result)
        return result;
    const struct cli_hanging *found = search.first;
    while (found && found->producer.current_txn_start_offset != offset)
        found = found->next;
    if (!found)
        return cli_fail(
            cli, CLI_NOT_FOUND,
            "leat txn hanging lists them; any other open transaction ends at its timeout",
            "no hanging transaction begins at offset %" PRId64 " of %s-%s", offset,
            cli->arguments[0], cli->arguments[1]);
    if (found->outcome != CLI_HANGING_UNKNOWN && found->outcome != outcome)
        return cli_fail(cli, CLI_FAILED, cli_hanging_remedy(cli, found),
                        "the coordinator has decided to %s %s", outcome_names[found->outcome],
                        cli_hanging_name(cli, found));
    *out = *found;
    return CLI_OK;
}

static enum cli_exit named_end(struct cli *cli, enum cli_hanging_outcome outcome)
{
    struct cli_hanging hanging = {0};
    enum cli_exit result = named_find(cli, outcome, &hanging);
    if (result)
        return result;
    const char *what = cli_words(cli, "%s %s, and %s its records there", outcome_names[outcome],
                                 cli_hanging_name(cli, &hanging),
                                 outcome == CLI_HANGING_COMMIT ? "publish" : "discard");
    if (!cli_proceed(cli, what, &result))
        return result;
    /* The producer may have returned while the operator was asked. */
    result = named_find(cli, outcome, &hanging);
    return result ? result : marker_write(cli, &hanging, outcome);
}

enum cli_exit cli_txn_abort(struct cli *cli)
{
    return named_end(cli, CLI_HANGING_ABORT);
}

enum cli_exit cli_txn_commit(struct cli *cli)
{
    return named_end(cli, CLI_HANGING_COMMIT);
}
