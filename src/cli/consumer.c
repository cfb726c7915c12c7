// leat consumer: explains what a JetStream consumer is waiting for.
// SPDX-License-Identifier: Apache-2.0
#include "cli/consumer.h"

#include <inttypes.h>

#include "cli/client/nats.h"
#include "cli/term/doc.h"
#include "lib/json/json.h"

struct reply {
    struct slice why;     /* null if the response is an error */
    struct slice fix;     /* null if no action is needed */
    struct slice problem; /* description of the error */
    int64_t pending;
};

/* Parses the server's JSON response. The relevant keys are unique, so nesting is ignored. */
static bool read_reply(struct cli *cli, struct slice body, struct reply *out)
{
    struct json_reader json;
    struct json_token token;
    struct slice name = SLICE_NULL;
    enum err err = ERR_OK;
    *out = (struct reply){0};
    json_reader_init(&json, body);
    while (!err && !(err = json_read(&json, &token)) && token.kind != JSON_DONE) {
        if (token.is_key) {
            name = token.raw;
            continue;
        }
        if (slice_equal_text(name, "why"))
            err = json_unescape(&token, &cli->arena, &out->why);
        else if (slice_equal_text(name, "fix"))
            err = json_unescape(&token, &cli->arena, &out->fix);
        else if (slice_equal_text(name, "description"))
            err = json_unescape(&token, &cli->arena, &out->problem);
        else if (slice_equal_text(name, "num_pending") && !text_parse_i64(token.raw, &out->pending))
            err = ERR_INVALID;
        name = SLICE_NULL;
    }
    return !err && (out->why.data || out->problem.data);
}

enum cli_exit cli_consumer_why(struct cli *cli)
{
    const char *stream = cli->arguments[0];
    const char *consumer = cli->arguments[1];
    struct slice json;
    struct reply reply;
    if (strpbrk(stream, " .*>\t\r\n") || strpbrk(consumer, " .*>\t\r\n"))
        return cli_fail(cli, CLI_USAGE, NULL, "'%s %s' is not a valid stream and consumer name",
                        stream, consumer);
    enum cli_exit result = cli_nats_request(
        cli, cli_words(cli, "$JS.API.CONSUMER.WHY.%s.%s", stream, consumer), SLICE_NULL, &json);
    if (result)
        return result;
    if (!read_reply(cli, json, &reply))
        return cli_fail(cli, CLI_FAILED, NULL, "the server's response is invalid");
    if (!reply.why.data)
        return cli_fail(cli, CLI_NOT_FOUND,
                        slice_equal_text(reply.problem, "stream not found")
                            ? "nats stream ls lists the existing streams"
                            : "nats consumer ls lists the existing consumers",
                        "%s > %s: %s", stream, consumer, cli_string(cli, reply.problem));
    if (cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE) {
        struct cli_doc *lines = cli_doc_list(cli);
        const char *rest =
            reply.pending > 0
                ? cli_words(cli, "; %" PRId64 " %s not been delivered yet", reply.pending,
                            reply.pending == 1 ? "message has" : "messages have")
                : "";
        cli_doc_push_text(cli, lines,
                          slice_text(cli_words(cli, "%s > %s: %s%s", stream, consumer,
                                               cli_string(cli, reply.why), rest)));
        if (reply.fix.data)
            cli_doc_push_text(cli, lines,
                              slice_text(cli_words(cli, "Next: %s", cli_string(cli, reply.fix))));
        return cli_doc_print(cli, lines);
    }
    struct cli_doc *doc = cli_doc_record(cli);
    cli_doc_add_text(cli, doc, "stream", slice_text(stream));
    cli_doc_add_text(cli, doc, "consumer", slice_text(consumer));
    cli_doc_add_text(cli, doc, "why", reply.why);
    cli_doc_add(cli, doc, "pending", CLI_DOC_NUMBER, reply.pending);
    cli_doc_add_text(cli, doc, "fix", reply.fix);
    return cli_doc_print(cli, doc);
}
