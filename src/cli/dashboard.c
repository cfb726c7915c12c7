// Lists, exports, imports and deletes dashboards through the server's HTTP API.
// SPDX-License-Identifier: Apache-2.0
#include "cli/dashboard.h"

#include "cli/mask.h"
#include "cli/term/doc.h"
#include "cli/term/file.h"
#include "lib/base/percent.h"
#include "lib/json/json.h"
#include "schema/schemas/json.h"

struct exchange {
    const char *name;     /* NULL for the list */
    struct slice version; /* the condition of a change, or null; a response sets it */
    int status_allowed;   /* an error that the caller handles, or 0 */
    struct cli_http http;
    struct json_node *response;
};

static enum cli_exit call(struct cli *cli, struct exchange *exchange, const char *method,
                          struct slice body)
{
    struct cli_http *http = &exchange->http;
    struct text request = {0};
    struct slice response;
    text_add_format(&request, "%s /api/v1/dashboards", method);
    if (exchange->name) {
        text_add_text(&request, "?name=");
        percent_add(&request, slice_text(exchange->name), "-_");
    }
    if (exchange->version.data) {
        text_add_text(&request, "&version=");
        percent_add(&request, exchange->version, "");
    }
    if (request.failed)
        cli_out_of_memory();
    enum cli_exit result = cli_http_init(cli, http);
    if (!result)
        result = cli_http_call(http, request.data, body, &response);
    text_deinit(&request);
    if (result || http->status == exchange->status_allowed)
        return result;
    if (http->status != 200 ||
        json_parse(response, JSON_TREE_UNIQUE, &cli->arena, &exchange->response))
        return cli_mask_fail(http, response);
    exchange->version = json_get_string(exchange->response, "version");
    return CLI_OK;
}

enum cli_exit cli_dashboard_list(struct cli *cli)
{
    struct exchange exchange = {0};
    enum cli_exit result = call(cli, &exchange, "GET", SLICE_NULL);
    if (result)
        return result;
    const struct json_node *all = json_get(exchange.response, "dashboards");
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "There are no dashboards; leat demo --all creates an example.";
    for (const struct json_node *one = all ? all->first : NULL; one; one = one->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "name", json_get_string(one, "name"));
        cli_doc_add_text(cli, row, "title", json_get_string(one, "title"));
        cli_doc_add(cli, row, "updated", CLI_DOC_TIME, json_get_int(one, "updated"));
        cli_doc_add_text(cli, row, "by", json_get_string(one, "by"));
        cli_doc_add_text(cli, row, "version", json_get_string(one, "version"))->wide = true;
    }
    return cli_doc_print(cli, list);
}

enum cli_exit cli_dashboard_export(struct cli *cli)
{
    struct exchange exchange = {.name = cli->arguments[0]};
    struct text json = {0};
    enum cli_exit result = call(cli, &exchange, "GET", SLICE_NULL);
    if (result)
        return result;
    const struct json_node *document = json_get(exchange.response, "dashboard");
    if (!document)
        return cli_fail(cli, CLI_FAILED, NULL, "the server's response is invalid");
    schemas_json_write(JSON_WRITER(&json, JSON_PRETTY), NULL, document, SCHEMAS_JSON_AS_DECIMAL);
    text_add_text(&json, "\n");
    if (json.failed)
        cli_out_of_memory();
    result = cli_write(text_slice(&json)) ? CLI_OK : CLI_FAILED;
    text_deinit(&json);
    return result;
}

enum cli_exit cli_dashboard_import(struct cli *cli)
{
    struct exchange exchange = {.name = cli->arguments[0], .status_allowed = 404};
    bool may_replace = cli_flags_has(&cli->flags, CLI_FLAG_REPLACE);
    struct slice document;
    enum cli_exit result =
        cli_file_load(cli, cli->argument_count > 1 ? cli->arguments[1] : "-",
                      cli_flags_text(&cli->flags, CLI_FLAG_ENCODING, ""), &document);
    if (!result && may_replace)
        result = call(cli, &exchange, "GET", SLICE_NULL);
    bool replaces = exchange.version.data != NULL;
    exchange.status_allowed = may_replace ? 0 : 409;
    if (!result)
        result = call(cli, &exchange, "PUT", document);
    if (!result && exchange.http.status == 409)
        return cli_fail(cli, CLI_FAILED, "choose another name, or add --replace",
                        "dashboard %s already exists", exchange.name);
    if (!result)
        cli_note(cli, "%s dashboard %s.", replaces ? "Replaced" : "Created", exchange.name);
    return result;
}

/* The version is read before the question, so a change while the user decides is not lost. */
enum cli_exit cli_dashboard_delete(struct cli *cli)
{
    struct exchange exchange = {.name = cli->arguments[0]};
    enum cli_exit result = call(cli, &exchange, "GET", SLICE_NULL);
    if (result || !cli_proceed(cli, cli_words(cli, "delete dashboard %s", exchange.name), &result))
        return result;
    result = call(cli, &exchange, "DELETE", SLICE_NULL);
    if (!result)
        cli_note(cli, "Deleted dashboard %s.", exchange.name);
    return result;
}

enum cli_exit cli_dashboard_ensure(struct cli *cli, const char *name, struct slice document,
                                   const char **out_address)
{
    struct exchange exchange = {.name = name, .status_allowed = 409};
    enum cli_exit result = call(cli, &exchange, "PUT", document);
    if (result)
        return result;
    const struct cli_http *http = &exchange.http;
    const char *host = strchr(http->host, ':') ? cli_words(cli, "[%s]", http->host) : http->host;
    *out_address = cli_words(cli, "http%s://%s:%s/#/dashboards/%s", http->use_tls ? "s" : "", host,
                             http->port, name);
    return CLI_OK;
}
