// Asks a node for its plan over HTTP, and prints the moves and the load before and after.
// SPDX-License-Identifier: Apache-2.0
#include "cli/balance.h"

#include <inttypes.h>

#include "cli/client/http.h"
#include "cli/term/doc.h"
#include "lib/json/json.h"

static enum cli_exit call(struct cli *cli, const char *method, struct json_node **out)
{
    struct cli_http http;
    struct slice response;
    enum cli_exit result = cli_http_init(cli, &http);
    if (!result)
        result = cli_http_call(&http, cli_words(cli, "%s /api/v1/cluster/balance", method),
                               SLICE_LITERAL(""), &response);
    if (result ||
        (http.status == 200 && json_parse(response, JSON_TREE_UNIQUE, &cli->arena, out) == ERR_OK))
        return result;
    if (http.status == 401)
        return cli_http_fail_login(&http);
    if (http.status == 404 || http.status == 405)
        return cli_fail(cli, CLI_FAILED, "--http names the HTTP address of a node",
                        "the server at %s:%s is not a broker of a cluster", http.host, http.port);
    struct slice message = cli_http_json_member(cli, response, "message");
    return cli_fail(cli, http.status == 403 ? CLI_DENIED : CLI_FAILED, NULL, "%s",
                    message.data
                        ? cli_string(cli, message)
                        : cli_words(cli, "unexpected response with HTTP status %d", http.status));
}

static const struct json_node *first_of(const struct json_node *plan, const char *list)
{
    return json_is(json_get(plan, list), JSON_ARRAY) ? json_get(plan, list)->first : NULL;
}

/* Returns the first of the nodes with their names, or NULL. Only a terminal shows names. They come
 * from the node that made the plan, because the bootstrap server may belong to another cluster. */
static const struct json_node *names_fetch(struct cli *cli)
{
    struct cli_http http;
    struct slice body;
    struct json_node *about;
    if (!cli->out_is_terminal || cli_http_init(cli, &http) ||
        cli_http_call(&http, "GET /api/v1/console", SLICE_NULL, &body) || http.status != 200 ||
        json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &about))
        return NULL;
    return first_of(about, "nodes");
}

static void name_show(const struct json_node *names, struct cli_doc *id)
{
    for (; names && id->kind == CLI_DOC_NUMBER; names = names->next)
        if (json_get_int(names, "id") == id->number && json_get_string(names, "name").size > 0)
            id->text = json_get_string(names, "name");
}

static void moves_add(struct cli *cli, struct cli_doc *list, const struct json_node *plan,
                      const struct json_node *names)
{
    list->no_rows = "There is nothing to move.";
    for (const struct json_node *move = first_of(plan, "planned"); move; move = move->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        struct slice reason = json_get_string(move, "reason");
        bool is_leader =
            slice_equal_text(reason, "preferred") || slice_equal_text(reason, "leaders");
        int64_t to = json_get_int(move, "to");
        cli_doc_add_text(cli, row, "topic", json_get_string(move, "topic"));
        cli_doc_add(cli, row, "partition", CLI_DOC_NUMBER, json_get_int(move, "partition"));
        cli_doc_add_text(cli, row, "moves", slice_text(is_leader ? "leader" : "replica"));
        name_show(names, cli_doc_add(cli, row, "from", CLI_DOC_NUMBER, json_get_int(move, "from")));
        name_show(names, cli_doc_add(cli, row, "to", to < 0 ? CLI_DOC_NULL : CLI_DOC_NUMBER, to));
        cli_doc_add(cli, row, "size_bytes", is_leader ? CLI_DOC_NULL : CLI_DOC_BYTES,
                    json_get_int(move, "size"));
        cli_doc_add_text(cli, row, "reason", reason);
    }
}

static void loads_add(struct cli *cli, struct cli_doc *list, const struct json_node *plan,
                      const struct json_node *names, const char *when)
{
    for (const struct json_node *node = first_of(plan, "nodes"); node; node = node->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        const struct json_node *load = json_get(node, when);
        double size = (double)json_get_int(node, "disk_bytes");
        double used = (double)json_get_int(node, "disk_used_bytes") +
                      (double)json_get_int(load, "bytes") -
                      (double)json_get_int(json_get(node, "before"), "bytes");
        name_show(names, cli_doc_add(cli, row, "node", CLI_DOC_NUMBER, json_get_int(node, "id")));
        cli_doc_add_text(cli, row, "state", json_get_string(node, "state"));
        cli_doc_add(cli, row, "replicas", CLI_DOC_NUMBER, json_get_int(load, "replicas"));
        cli_doc_add(cli, row, "leaders", CLI_DOC_NUMBER, json_get_int(load, "leaders"));
        cli_doc_add(cli, row, "size_bytes", CLI_DOC_BYTES, json_get_int(load, "bytes"));
        cli_doc_add(cli, row, "disk_percent", size > 0 ? CLI_DOC_NUMBER : CLI_DOC_NULL,
                    size > 0 ? (int64_t)MIN(MAX(used / size * 100 + 0.5, 0), 100) : 0);
        cli_doc_add(cli, row, "written_per_s", CLI_DOC_BYTES, json_get_int(load, "write_rate"));
        cli_doc_add(cli, row, "led_per_s", CLI_DOC_BYTES, json_get_int(load, "leader_write_rate"));
    }
}

static enum cli_exit plan_print(struct cli *cli, const struct json_node *plan)
{
    struct cli_doc *doc = cli_doc_record(cli);
    const struct json_node *names = names_fetch(cli);
    moves_add(cli, cli_doc_add_list(cli, doc, "moves"), plan, names);
    loads_add(cli, cli_doc_add_list(cli, doc, "before"), plan, names, "before");
    loads_add(cli, cli_doc_add_list(cli, doc, "after"), plan, names, "after");
    enum cli_exit result = cli_doc_print(cli, doc);
    for (const struct json_node *each = first_of(plan, "blocked"); each; each = each->next)
        cli_note(cli, "Partition %" PRId64 " of %s stays on a dead or leaving node: %s.",
                 json_get_int(each, "partition"), cli_string(cli, json_get_string(each, "topic")),
                 cli_string(cli, json_get_string(each, "why")));
    return result;
}

enum cli_exit cli_balance_run(struct cli *cli)
{
    bool is_dry = cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN);
    struct json_node *plan = NULL;
    if (cli_flags_has(&cli->flags, CLI_FLAG_CANCEL)) {
        enum cli_exit result = is_dry ? CLI_OK : call(cli, "DELETE", &plan);
        if (!result)
            cli_note(cli, is_dry ? "Nothing was changed (--dry-run)."
                                 : "Cancelled the balancing. Moves that have begun will complete.");
        return result;
    }
    enum cli_exit result = call(cli, "GET", &plan);
    if (!result)
        result = plan_print(cli, plan);
    if (result)
        return result;
    int64_t count = json_get_int(plan, "planned_count");
    const char *hold = cli_string(cli, json_get_string(plan, "hold"));
    if (hold[0] && !is_dry)
        return cli_fail(cli, CLI_FAILED, NULL, "the cluster cannot be balanced now: %s", hold);
    if (hold[0])
        cli_note(cli, "The cluster cannot be balanced now: %s.", hold);
    if (is_dry)
        cli_note(cli, "Nothing was changed (--dry-run).");
    if (is_dry || count == 0)
        return CLI_OK;
    if (!cli_confirm(cli, cli_words(cli, "balance the cluster with about %" PRId64 " move%s", count,
                                    count == 1 ? "" : "s")))
        return CLI_USAGE;
    result = call(cli, "POST", &plan);
    if (!result)
        cli_note(cli, "The cluster is balancing itself. leat cluster balance --dry-run shows the "
                      "remaining moves.");
    return result;
}
