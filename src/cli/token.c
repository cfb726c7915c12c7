// Implements leat token with the Create-, Renew-, Expire- and DescribeDelegationToken APIs.
// SPDX-License-Identifier: Apache-2.0
#include "cli/token.h"

#include "cli/client/cluster.h"
#include "cli/client/error.h"
#include "cli/term/doc.h"
#include "lib/base/base64.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_create_delegation_token.h"
#include "lib/wire/kafka_describe_delegation_token.h"
#include "lib/wire/kafka_expire_delegation_token.h"
#include "lib/wire/kafka_renew_delegation_token.h"

static enum cli_exit send_request(struct cli *cli, int16_t key, const void *request, void *response)
{
    struct cli_cluster_call call = {
        .node = CLI_CLUSTER_CONTROLLER, .key = key, .request = request, .response = response};
    return cli_cluster_call(cli, &call);
}

/* Returns the token's SCRAM password, which is its HMAC in base64. */
static struct slice password_of(struct cli *cli, struct slice hmac)
{
    uint8_t *text = cli_alloc(cli, base64_size(hmac.size) + 1, 1);
    return slice_make(text, base64_write(hmac, BASE64_PADDED, text));
}

static enum cli_exit describe(struct cli *cli, struct kafka_describe_delegation_token_response *out)
{
    struct kafka_describe_delegation_token_request request;
    kafka_describe_delegation_token_request_init(&request);
    enum cli_exit result = send_request(cli, KAFKA_API_DESCRIBE_DELEGATION_TOKEN, &request, out);
    return !result && out->error_code
               ? cli_error_say(cli, "cannot list the tokens", out->error_code, SLICE_NULL)
               : result;
}

enum cli_exit cli_token_list(struct cli *cli)
{
    struct kafka_describe_delegation_token_response response;
    enum cli_exit result = describe(cli, &response);
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "No delegation tokens are visible to you.";
    for (size_t i = 0; !result && i < response.tokens_count; i++) {
        const struct kafka_describe_delegation_token_response_token *token = &response.tokens[i];
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "token", token->token_id);
        cli_doc_add_text(cli, row, "owner", token->principal_name);
        cli_doc_add(cli, row, "expires", CLI_DOC_TIME, token->expiry_timestamp);
        cli_doc_add(cli, row, "renewable_until", CLI_DOC_TIME, token->max_timestamp);
        struct cli_doc *renewers = cli_doc_add_list(cli, row, "renewers");
        for (size_t j = 0; j < token->renewers_count; j++)
            cli_doc_push_text(cli, renewers, token->renewers[j].principal_name);
    }
    return result ? result : cli_doc_print(cli, list);
}

enum cli_exit cli_token_create(struct cli *cli)
{
    struct kafka_create_delegation_token_request request;
    struct kafka_create_delegation_token_response response;
    kafka_create_delegation_token_request_init(&request);
    request.max_lifetime_ms = -1;
    request.renewers = cli_alloc(cli, cli->argument_count + 1, sizeof(*request.renewers));
    for (size_t i = 0; i < cli->argument_count; i++)
        request.renewers[request.renewers_count++] =
            (struct kafka_create_delegation_token_request_renewer){
                .principal_type = SLICE_LITERAL("User"),
                .principal_name = slice_text(cli->arguments[i])};
    enum cli_exit result =
        send_request(cli, KAFKA_API_CREATE_DELEGATION_TOKEN, &request, &response);
    if (!result && response.error_code)
        result = cli_error_say(cli, "cannot create a token", response.error_code, SLICE_NULL);
    if (result)
        return result;
    struct cli_doc *doc = cli_doc_record(cli);
    cli_doc_add_text(cli, doc, "token", response.token_id);
    cli_doc_add_text(cli, doc, "password", password_of(cli, response.hmac));
    cli_doc_add_text(cli, doc, "owner", response.principal_name);
    cli_doc_add(cli, doc, "expires", CLI_DOC_TIME, response.expiry_timestamp_ms);
    cli_doc_add(cli, doc, "renewable_until", CLI_DOC_TIME, response.max_timestamp_ms);
    return cli_doc_print(cli, doc);
}

/* --- renew and delete ------------------------------------------------------------------------- */

static enum cli_exit renew(struct cli *cli, const char *name, struct slice hmac)
{
    struct kafka_renew_delegation_token_request request = {.hmac = hmac, .renew_period_ms = -1};
    struct kafka_renew_delegation_token_response response;
    enum cli_exit result = send_request(cli, KAFKA_API_RENEW_DELEGATION_TOKEN, &request, &response);
    return !result && response.error_code
               ? cli_error_say(cli, name, response.error_code, SLICE_NULL)
               : result;
}

static enum cli_exit expire(struct cli *cli, const char *name, struct slice hmac)
{
    struct kafka_expire_delegation_token_request request = {.hmac = hmac,
                                                            .expiry_time_period_ms = -1};
    struct kafka_expire_delegation_token_response response;
    enum cli_exit result =
        send_request(cli, KAFKA_API_EXPIRE_DELEGATION_TOKEN, &request, &response);
    return !result && response.error_code
               ? cli_error_say(cli, name, response.error_code, SLICE_NULL)
               : result;
}

/* Looks up the HMAC of each token in the arguments, because requests identify tokens by HMAC. */
static enum cli_exit find_all(struct cli *cli, struct slice *out)
{
    struct kafka_describe_delegation_token_response known;
    enum cli_exit result = describe(cli, &known);
    for (size_t i = 0; !result && i < cli->argument_count; i++) {
        out[i] = SLICE_NULL;
        for (size_t j = 0; j < known.tokens_count; j++)
            if (slice_equal_text(known.tokens[j].token_id, cli->arguments[i]))
                out[i] = known.tokens[j].hmac;
        if (!out[i].data)
            result = cli_fail(cli, CLI_NOT_FOUND, "leat token list shows the tokens visible to you",
                              "token %s was not found", cli->arguments[i]);
    }
    return result;
}

static enum cli_exit change(struct cli *cli, const char *verb,
                            enum cli_exit (*run)(struct cli *, const char *, struct slice))
{
    struct slice *tokens = cli_alloc(cli, cli->argument_count, sizeof(*tokens));
    enum cli_exit result = find_all(cli, tokens);
    const char *what = cli_words(cli, "%s %zu delegation token%s", verb, cli->argument_count,
                                 cli->argument_count == 1 ? "" : "s");
    if (result)
        return result;
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        cli_note(cli, "This would %s.", what);
        return CLI_OK;
    }
    if (run == expire && !cli_confirm(cli, what))
        return CLI_USAGE;
    for (size_t i = 0; !result && i < cli->argument_count; i++)
        result = run(cli, cli->arguments[i], tokens[i]);
    return result;
}

enum cli_exit cli_token_renew(struct cli *cli)
{
    return change(cli, "renew", renew);
}

enum cli_exit cli_token_delete(struct cli *cli)
{
    return change(cli, "delete", expire);
}
