// Reads records from arguments, a file or stdin and writes them to a topic.
// SPDX-License-Identifier: Apache-2.0
#include "cli/produce.h"

#include <inttypes.h>
#include <stdio.h>

#include "cli/client/client.h"
#include "cli/client/topics.h"
#include "cli/produce_input.h"
#include "lib/security/acl_explain.h"

#define TXN_TIMEOUT_MS 60000
#define QUEUE_KBYTES   "65536"
#define PROGRESS_MS    500

const char cli_produce_details[] =
    "Writes one record per VALUE or, without any, per line of stdin. An idempotent "
    "producer writes\n"
    "with acks=all, so the records are on disk when the command returns. Keys select "
    "the partition\n"
    "as in Java clients (murmur2).\n\n"
    "Formats (-f) describe a record in the input; the default is '%v\\n'.\n"
    "  %k %v      key, value: up to the delimiter that follows, or of the size read before\n"
    "  %K %V      their sizes: digits and a delimiter, or {big32}, {little16}, {byte} and so on\n"
    "  %p %d      partition (-p overrides it), timestamp in milliseconds\n"
    "  %k{hex}    encoded in hex; also {base64}\n"
    "  json       a line of JSON with key, value, headers, timestamp, partition, as\n"
    "             leat consume -f json writes it\n"
    "  csv        a table with a header row; each row becomes a JSON object\n"
    "--report takes the formats of leat consume.\n\n"
    "Schemas (--schema, --key-schema): JSON is encoded as Confluent's serializers do.\n"
    "  topic      the latest version of TOPIC-value or TOPIC-key\n"
    "  SUBJECT, SUBJECT:VERSION or ID\n\n"
    "Examples:\n"
    "  leat produce orders -f csv -F orders.csv --key-column id --schema topic\n"
    "  echo hello | leat produce greetings\n"
    "  leat produce greetings hello world -k friend\n"
    "  leat produce orders -f '%k\\t%v\\n' -F orders.tsv -z zstd\n"
    "  leat consume orders -f json -e | leat produce copy -f json -p 0\n"
    "                        without -p, copy needs as many partitions as orders\n"
    "  leat produce orders -k 42 -Z ''                  a tombstone\n";

struct producing {
    struct cli *cli;
    rd_kafka_t *client;
    const char *topic;
    rd_kafka_headers_t *headers; /* of every record; NULL: none */
    struct cli_record given;     /* what flags say of every record */
    struct cli_template report;
    bool reports;
    bool null_values;
    int64_t unanswered; /* records; the client's queue also has its errors */
    int64_t done;
    int64_t failed;
    enum cli_exit result;
    rd_kafka_resp_err_t err; /* of the first that failed */
    const char *trouble;
    int32_t missing_partition; /* of the first that failed; -1: that was not the reason */
    struct cli_client_trouble unreachable;
    bool has_file; /* the values are not arguments */
    bool is_generated;
    int64_t moved_ms;    /* when a record was last written, or had no other before it */
    int64_t progress_ms; /* when progress was last shown */
};

static void print_report(struct producing *p, const rd_kafka_message_t *message)
{
    struct text out;
    rd_kafka_timestamp_type_t type;
    text_init(&out);
    struct cli_record record = {.topic = slice_text(rd_kafka_topic_name(message->rkt)),
                                .key = slice_make(message->key, message->key_len),
                                .value = slice_make(message->payload, message->len),
                                .partition = message->partition,
                                .offset = message->offset,
                                .timestamp_ms = rd_kafka_message_timestamp(message, &type),
                                .counter = p->done};
    cli_template_render(&p->report, &record, &out);
    (void)cli_write(text_slice(&out));
    text_deinit(&out);
}

/* Counts a record that was not written, and keeps the first reason. */
static void note_failure(struct producing *p, rd_kafka_resp_err_t err, int32_t partition)
{
    p->failed++;
    if (p->trouble)
        return;
    bool gave_up =
        err == RD_KAFKA_RESP_ERR__PURGE_QUEUE || err == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT;
    if (err == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION)
        p->missing_partition = partition;
    p->trouble = !gave_up             ? cli_words(p->cli, "%s", rd_kafka_err2str(err))
                 : p->unreachable.err ? p->unreachable.words
                                      : cli_words(p->cli, "the server accepted no records for %d s",
                                                  MAX(p->cli->timeout_ms, 1000) / 1000);
    p->err = gave_up ? RD_KAFKA_RESP_ERR__TIMED_OUT : err;
    p->result = cli_client_exit(gave_up && p->unreachable.err ? p->unreachable.err : p->err);
}

static void delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque)
{
    (void)client;
    struct producing *p = opaque;
    p->moved_ms = cli_now_ms();
    p->unanswered--;
    if (message->err) {
        note_failure(p, message->err, message->partition);
        return;
    }
    p->done++;
    if (p->reports)
        print_report(p, message);
}

static void complain(rd_kafka_t *client, int err, const char *words, void *opaque)
{
    (void)client;
    struct producing *p = opaque;
    cli_client_complain(&p->unreachable, err, words);
}

/* librdkafka logs a fatal error at every log level, but the command reports that error itself. */
static void print_log(const rd_kafka_t *client, int level, const char *facility, const char *line)
{
    if (strcmp(facility, "FATAL") != 0)
        rd_kafka_log_print(client, level, facility, line);
}

/* --- setting up --- */

static enum cli_exit take_header(struct producing *p, const char *text)
{
    const char *mark = strpbrk(text, "=:");
    if (!mark || mark == text)
        return cli_fail(p->cli, CLI_USAGE, "use the form -H NAME=VALUE", "invalid header '%s'",
                        text);
    if (!p->headers)
        p->headers = rd_kafka_headers_new(8);
    const char *value = mark + 1;
    (void)rd_kafka_header_add(p->headers, text, mark - text, value, (ssize_t)strlen(value));
    return CLI_OK;
}

static enum cli_exit check_word(struct cli *cli, enum cli_flag flag, const char *words)
{
    const char *given = cli_flags_text(&cli->flags, flag, NULL);
    size_t size = given ? strlen(given) : 0;
    const char *at = words;
    while (size > 0 && (at = strstr(at, given)) != NULL) {
        if ((at == words || at[-1] == ' ') && (at[size] == ',' || at[size] == ' ' || !at[size]))
            return CLI_OK;
        at++;
    }
    return given ? cli_fail(cli, CLI_USAGE, cli_words(cli, "use one of %s", words),
                            "--%s cannot be '%s'", cli_flags_row(flag)->name, given)
                 : CLI_OK;
}

static enum cli_exit take_flags(struct producing *p)
{
    struct cli *cli = p->cli;
    struct diag diag = {""};
    bool kcat = cli_flags_has(&cli->flags, CLI_FLAG_KCAT);
    if (check_word(cli, CLI_FLAG_CODEC, "none, gzip, snappy, lz4, zstd") ||
        check_word(cli, CLI_FLAG_ACKS, "all, -1, 1, 0"))
        return CLI_USAGE;
    const char *report = cli_flags_text(&cli->flags, CLI_FLAG_REPORT, NULL);
    if (report && cli_template_parse(slice_text(report), kcat, &cli->arena, &p->report, &diag))
        return cli_fail(cli, CLI_USAGE, "leat consume --help explains formats", "--report %s: %s",
                        report, diag.text);
    p->reports = report != NULL;
    p->null_values = cli_flags_has(&cli->flags, CLI_FLAG_TOMBSTONE);
    p->given = (struct cli_record){.partition = RD_KAFKA_PARTITION_UA, .timestamp_ms = -1};
    const char *key = cli_flags_text(&cli->flags, CLI_FLAG_KEY, NULL);
    p->given.key = slice_text(key);
    const char *partition = cli_flags_text(&cli->flags, CLI_FLAG_PARTITION, NULL);
    int64_t number = -1;
    if (partition &&
        (!text_parse_i64(slice_text(partition), &number) || number < 0 || number > INT32_MAX))
        return cli_fail(cli, CLI_USAGE, "use a number of at least 0", "invalid partition '%s'",
                        partition);
    p->given.partition = (int32_t)number;
    size_t position = 0;
    const char *text;
    enum cli_exit result = CLI_OK;
    while (!result && (text = cli_flags_next(&cli->flags, CLI_FLAG_HEADER, &position)) != NULL)
        result = take_header(p, text);
    return result;
}

static enum cli_exit make_client(struct producing *p)
{
    struct cli *cli = p->cli;
    const char *acks = cli_flags_text(&cli->flags, CLI_FLAG_ACKS, "all");
    const char *codec = cli_flags_text(&cli->flags, CLI_FLAG_CODEC, NULL);
    const char *txn = cli_flags_text(&cli->flags, CLI_FLAG_TXN, NULL);
    rd_kafka_conf_t *conf;
    enum cli_exit result = cli_client_conf(cli, &conf);
    if (!result)
        result = cli_client_set(cli, &conf, "acks", acks);
    if (!result && strcmp(acks, "all") == 0)
        result = cli_client_set(cli, &conf, "enable.idempotence", "true");
    if (!result)
        result = cli_client_set(cli, &conf, "partitioner", "murmur2_random");
    /* serve() gives up when nothing moves: however much waits for a slow link, it gets its time. */
    if (!result)
        result = cli_client_set(cli, &conf, "message.timeout.ms", "0");
    if (!result)
        result = cli_client_default(cli, &conf, "queue.buffering.max.kbytes", QUEUE_KBYTES);
    /* The limit is the topic's, and it is the server that says it. */
    if (!result)
        result = cli_client_default(cli, &conf, "message.max.bytes", "1000000000");
    if (!result && codec)
        result = cli_client_set(cli, &conf, "compression.type", codec);
    if (!result && txn)
        result = cli_client_set(cli, &conf, "transactional.id", txn);
    if (!result && txn)
        result = cli_client_set(cli, &conf, "transaction.timeout.ms",
                                cli_words(cli, "%d", MAX(cli->timeout_ms, TXN_TIMEOUT_MS)));
    if (result)
        return result;
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    rd_kafka_conf_set_error_cb(conf, complain);
    rd_kafka_conf_set_log_cb(conf, print_log);
    rd_kafka_conf_set_opaque(conf, p);
    return cli_client_new(cli, RD_KAFKA_PRODUCER, conf, &p->client);
}

/* --- transactions --- */

static enum cli_exit check_txn(struct producing *p, rd_kafka_error_t *error, const char *what)
{
    if (!error)
        return CLI_OK;
    (void)rd_kafka_poll(p->client, 0); /* delivers the complaints of the connections */
    enum cli_exit result = cli_client_check_scram(p->cli, &p->unreachable);
    if (!result)
        result =
            cli_fail(p->cli, cli_client_exit(rd_kafka_error_code(error)),
                     "no records were committed", "%s: %s", what, rd_kafka_error_string(error));
    rd_kafka_error_destroy(error);
    return result;
}

static enum cli_exit begin_txn(struct producing *p)
{
    enum cli_exit result = check_txn(p, rd_kafka_init_transactions(p->client, p->cli->timeout_ms),
                                     "cannot use transactions");
    if (!result)
        result =
            check_txn(p, rd_kafka_begin_transaction(p->client), "cannot begin the transaction");
    return result;
}

static enum cli_exit end_txn(struct producing *p, bool commit)
{
    if (commit)
        return check_txn(p, rd_kafka_commit_transaction(p->client, p->cli->timeout_ms),
                         "cannot commit the transaction");
    return check_txn(p, rd_kafka_abort_transaction(p->client, p->cli->timeout_ms),
                     "cannot abort the transaction");
}

/* --- writing --- */

static rd_kafka_headers_t *headers_of(struct producing *p, const struct cli_record *record)
{
    if (record->header_count == 0)
        return p->headers ? rd_kafka_headers_copy(p->headers) : NULL;
    rd_kafka_headers_t *headers =
        p->headers ? rd_kafka_headers_copy(p->headers) : rd_kafka_headers_new(record->header_count);
    for (size_t i = 0; i < record->header_count; i++) {
        const struct cli_record_header *header = &record->headers[i];
        (void)rd_kafka_header_add(headers, (const char *)header->name.data,
                                  (ssize_t)header->name.size, header->value.data,
                                  (ssize_t)header->value.size);
    }
    return headers;
}

/* Shows a person how far it is. */
static void show_progress(struct producing *p, bool is_last)
{
    int64_t now_ms = cli_now_ms();
    bool is_shown = p->has_file && p->cli->error_is_terminal && !p->cli->in_is_terminal &&
                    !cli_flags_has(&p->cli->flags, CLI_FLAG_QUIET);
    if (!is_shown || now_ms - p->progress_ms < (is_last ? 0 : PROGRESS_MS))
        return;
    if (is_last)
        fputs("\r\033[K", stderr);
    else if (p->progress_ms > 0)
        fprintf(stderr, "\r%" PRId64 " record%s written ", p->done, p->done == 1 ? "" : "s");
    p->progress_ms = now_ms;
}

/* Takes what the server says, for up to wait_ms; gives up what waits when nothing has moved for
 * longer than the server may take. */
static void serve(struct producing *p, int wait_ms)
{
    rd_kafka_poll(p->client, wait_ms);
    show_progress(p, false);
    if (p->unanswered > 0 && cli_now_ms() - p->moved_ms > MAX(p->cli->timeout_ms, 1000))
        (void)rd_kafka_purge(p->client, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
}

static void finish(struct producing *p)
{
    while (rd_kafka_outq_len(p->client) > 0) {
        (void)rd_kafka_flush(p->client, 100);
        serve(p, 0);
    }
}

static enum cli_exit send_record(struct producing *p, const struct cli_record *record)
{
    struct slice value = record->value;
    if (p->null_values && value.size == 0)
        value = SLICE_NULL;
    int32_t partition = p->given.partition >= 0 ? p->given.partition : record->partition;
    rd_kafka_headers_t *headers = headers_of(p, record);
    rd_kafka_resp_err_t err;
    if (p->unanswered == 0)
        p->moved_ms = cli_now_ms();
    do {
        err = rd_kafka_producev(
            p->client, RD_KAFKA_V_TOPIC(p->topic), RD_KAFKA_V_PARTITION(partition),
            RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
            RD_KAFKA_V_KEY(record->key.data, record->key.size),
            RD_KAFKA_V_VALUE((void *)value.data, value.size),
            RD_KAFKA_V_TIMESTAMP(record->timestamp_ms < 0 ? 0 : record->timestamp_ms),
            RD_KAFKA_V_HEADERS(headers), RD_KAFKA_V_END);
        p->unanswered += !err;
        serve(p, err == RD_KAFKA_RESP_ERR__QUEUE_FULL ? 100 : 0);
    } while (err == RD_KAFKA_RESP_ERR__QUEUE_FULL && !cli_client_stop_requested());
    if (err) {
        if (headers)
            rd_kafka_headers_destroy(headers);
        note_failure(p, err, partition);
        return p->result;
    }
    if (p->cli->in_is_terminal)
        finish(p);
    return p->failed > 0 ? p->result : CLI_OK;
}

static enum cli_exit send_all(struct producing *p, struct cli_produce_input *input)
{
    enum cli_exit result = CLI_OK;
    bool is_over = false;
    if (input->file && p->cli->in_is_terminal && !input->is_csv)
        cli_note(p->cli, "Type one record per line; press Ctrl-D to finish.");
    while (!result && !is_over) {
        struct cli_record record = p->given;
        result = cli_produce_input_next(input, &record, &is_over);
        if (!result && !is_over)
            result = send_record(p, &record);
    }
    return result;
}

static enum cli_exit say_result(struct producing *p)
{
    struct cli *cli = p->cli;
    enum cli_exit refused =
        p->failed > 0 && p->done == 0 ? cli_client_check_scram(cli, &p->unreachable) : CLI_OK;
    if (refused)
        return refused;
    if (p->failed > 0) {
        const char *fix = NULL;
        char fatal_text[256];
        rd_kafka_resp_err_t fatal = rd_kafka_fatal_error(p->client, fatal_text, sizeof(fatal_text));
        /* A user who may write to no topic is already denied a producer id, which is fatal. */
        if (fatal == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED ||
            p->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) {
            p->trouble = cli_words(cli, "you are not authorized to write to %s", p->topic);
            fix = strcmp(p->topic, SECURITY_ACL_SCHEMAS) == 0
                      ? SECURITY_ACL_SCHEMAS_REFUSAL
                      : cli_words(cli,
                                  "an administrator can grant access: leat acl allow USER write %s",
                                  p->topic);
        } else if (fatal) {
            p->trouble = cli_words(cli, "%s", fatal_text);
        } else if (p->missing_partition >= 0) {
            p->trouble = cli_words(cli, "%s has no partition %d", p->topic, p->missing_partition);
            fix = cli_words(cli,
                            "leat topic grow %s COUNT adds partitions; -p N writes all records to "
                            "one partition",
                            p->topic);
        } else if (p->result == CLI_NOT_FOUND)
            fix = cli_words(cli, "leat topic create %s creates the topic", p->topic);
        else if (p->err == RD_KAFKA_RESP_ERR_INVALID_RECORD)
            fix = "a compacted topic needs keys: -k KEY, or -f '%k:%v\\n'; a JetStream stream "
                  "may be full or sealed";
        else if (p->err == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
            fix = cli_words(cli,
                            "leat topic config %s max.message.bytes=10mib raises the limit; for a "
                            "JetStream stream, use nats stream edit %s --max-msg-size",
                            p->topic, p->topic);
        else if (p->err == RD_KAFKA_RESP_ERR__TIMED_OUT)
            fix = "leat doctor checks for causes such as a full disk; --timeout 1m waits longer";
        bool is_partial = p->done > 0 && !cli_flags_has(&cli->flags, CLI_FLAG_TXN);
        /* After a fatal error, the error of each record only says that it was purged. */
        enum cli_exit result = is_partial ? CLI_PARTIAL
                               : fatal    ? cli_client_exit(fatal)
                                          : p->result;
        if (p->failed + p->done == 1)
            return cli_fail(cli, result, fix, "the record was not written: %s", p->trouble);
        return cli_fail(cli, result, fix, "%" PRId64 " of %" PRId64 " records %s not written: %s",
                        p->failed, p->failed + p->done, p->failed == 1 ? "was" : "were",
                        p->trouble);
    }
    if (cli->error_is_terminal)
        cli_note(cli, "%" PRId64 " record%s written%s%s.", p->done, p->done == 1 ? "" : "s",
                 p->is_generated ? "" : " to ", p->is_generated ? "" : p->topic);
    return CLI_OK;
}

/* Waits for the records in flight, and reports the outcome. `result` is that of the input. */
static enum cli_exit conclude(struct producing *p, enum cli_exit result)
{
    struct cli *cli = p->cli;
    bool txn = cli_flags_has(&cli->flags, CLI_FLAG_TXN);
    finish(p);
    show_progress(p, true);
    if (p->failed > 0 || !result)
        result = say_result(p);
    else if (!txn && p->done == 0)
        cli_note(cli, "No records were written.");
    else if (!txn)
        cli_note(cli, "%" PRId64 " record%s before that %s written.", p->done,
                 p->done == 1 ? "" : "s", p->done == 1 ? "was" : "were");
    if (txn && result)
        cli_note(cli, "No records were committed.");
    enum cli_exit ended = txn ? end_txn(p, !result) : CLI_OK;
    return result ? result : ended;
}

enum cli_exit cli_produce_run(struct cli *cli)
{
    struct producing p = {.cli = cli, .topic = cli->arguments[0], .missing_partition = -1};
    struct cli_produce_input input = {0};
    enum cli_exit result = take_flags(&p);
    if (!result) /* before a topic is created for it */
        result = cli_produce_input_open(cli, &input);
    p.has_file = input.file != NULL;
    if (!result)
        result = cli_topics_touch(cli, slice_text(p.topic));
    if (!result)
        result = make_client(&p);
    if (!result && cli_flags_has(&cli->flags, CLI_FLAG_TXN))
        result = begin_txn(&p);
    if (!result)
        result = conclude(&p, send_all(&p, &input));
    cli_produce_input_close(&input);
    if (p.headers)
        rd_kafka_headers_destroy(p.headers);
    if (p.client)
        rd_kafka_destroy(p.client);
    return result;
}

enum cli_exit cli_produce_generate(struct cli *cli, cli_produce_next_fn next, void *arg)
{
    struct producing p = {.cli = cli,
                          .given.partition = -1,
                          .missing_partition = -1,
                          .has_file = true,
                          .is_generated = true};
    struct cli_record record = {.partition = -1, .timestamp_ms = -1};
    cli->in_is_terminal = false; /* so that records are not written one at a time */
    enum cli_exit result = make_client(&p);
    if (result)
        return result;
    while (!result && next(arg, &record)) {
        p.topic = (const char *)record.topic.data;
        result = send_record(&p, &record);
    }
    result = conclude(&p, result);
    rd_kafka_destroy(p.client);
    return result;
}
