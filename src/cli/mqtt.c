// Lists and deletes MQTT sessions through the server's HTTP API.
// SPDX-License-Identifier: Apache-2.0
#include "cli/mqtt.h"

#include "cli/mask.h"
#include "cli/term/doc.h"
#include "lib/base/percent.h"
#include "lib/json/json.h"

#define LIST   "GET /api/v1/mqtt/sessions?after="
#define DELETE "POST /api/v1/mqtt/sessions/delete?client="

/* Sends a request whose query ends with the name of a value. */
static enum cli_exit call(struct cli *cli, const char *start, struct slice value,
                          struct json_node **out)
{
    struct text request = {0};
    struct cli_http http;
    struct slice response;
    text_add_text(&request, start);
    percent_add(&request, value, "-");
    text_add_text(&request, "&account=");
    percent_add(&request, slice_text(cli_flags_text(&cli->flags, CLI_FLAG_ACCOUNT, "$G")), "-");
    if (request.failed)
        cli_out_of_memory();
    enum cli_exit result = cli_http_init(cli, &http);
    if (!result)
        result = cli_http_call(&http, request.data, SLICE_NULL, &response);
    text_deinit(&request);
    if (!result && (http.status != 200 || json_parse(response, JSON_TREE_UNIQUE, &cli->arena, out)))
        return cli_mask_fail(&http, response);
    return result;
}

static const struct json_node *first_of(const struct json_node *object, const char *key)
{
    const struct json_node *list = json_get(object, key);
    return list ? list->first : NULL;
}

static struct cli_doc *number_add(struct cli *cli, struct cli_doc *row,
                                  const struct json_node *from, const char *key,
                                  enum cli_doc_kind kind)
{
    bool has = json_get(from, key) != NULL;
    int64_t value =
        kind == CLI_DOC_BOOL ? json_is(json_get(from, key), JSON_TRUE) : json_get_int(from, key);
    return cli_doc_add(cli, row, key, has ? kind : CLI_DOC_NULL, value);
}

static void session_add(struct cli *cli, struct cli_doc *row, const struct json_node *session)
{
    cli_doc_add_text(cli, row, "client_id", json_get_string(session, "client_id"));
    cli_doc_add_text(cli, row, "user", json_get_string(session, "user"));
    number_add(cli, row, session, "connected", CLI_DOC_BOOL);
    number_add(cli, row, session, "subscriptions", CLI_DOC_NUMBER);
    number_add(cli, row, session, "queued", CLI_DOC_NUMBER);
    number_add(cli, row, session, "in_flight", CLI_DOC_NUMBER);
    number_add(cli, row, session, "disconnected_ms", CLI_DOC_TIME);
    cli_doc_add_text(cli, row, "version", json_get_string(session, "version"))->wide = true;
    number_add(cli, row, session, "expiry_s", CLI_DOC_NUMBER)->wide = true;
    number_add(cli, row, session, "will", CLI_DOC_BOOL)->wide = true;
    number_add(cli, row, session, "dropping", CLI_DOC_BOOL)->wide = true;
}

enum cli_exit cli_mqtt_list(struct cli *cli)
{
    struct cli_doc *list = cli_doc_list(cli);
    struct json_node *page = NULL;
    struct slice after = SLICE_NULL;
    list->no_rows = "The account has no MQTT sessions.";
    do {
        enum cli_exit result = call(cli, LIST, after, &page);
        if (result)
            return result;
        for (const struct json_node *one = first_of(page, "sessions"); one; one = one->next) {
            session_add(cli, cli_doc_row(cli, list), one);
            after = json_get_string(one, "client_id");
        }
    } while (json_is(json_get(page, "more"), JSON_TRUE) && first_of(page, "sessions"));
    return cli_doc_print(cli, list);
}

enum cli_exit cli_mqtt_groups(struct cli *cli)
{
    struct cli_doc *list = cli_doc_list(cli);
    struct json_node *page = NULL;
    enum cli_exit result = call(cli, LIST, SLICE_NULL, &page);
    if (result)
        return result;
    list->no_rows = "The account has no shared subscriptions with QoS 1.";
    for (const struct json_node *one = first_of(page, "groups"); one; one = one->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "filter", json_get_string(one, "filter"));
        number_add(cli, row, one, "members", CLI_DOC_NUMBER);
        number_add(cli, row, one, "queued", CLI_DOC_NUMBER);
    }
    return cli_doc_print(cli, list);
}

enum cli_exit cli_mqtt_delete(struct cli *cli)
{
    enum cli_exit result = CLI_OK;
    const char *name = cli->arguments[0];
    struct json_node *response = NULL;
    if (!cli_proceed(cli, cli_words(cli, "delete the MQTT session %s and its queue", name),
                     &result))
        return result;
    result = call(cli, DELETE, slice_text(name), &response);
    if (!result)
        cli_note(cli, "Deleted the MQTT session %s.", name);
    return result;
}
