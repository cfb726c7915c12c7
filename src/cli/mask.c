// Administers masks through the server's HTTP API.
// SPDX-License-Identifier: Apache-2.0
#include "cli/mask.h"

#include <inttypes.h>

#include "cli/term/doc.h"
#include "lib/json/json.h"
#include "schema/mask/rules.h"

#define USER "User:"

enum cli_exit cli_mask_fail(struct cli_http *http, struct slice body)
{
    struct cli *cli = http->cli;
    struct slice message = cli_http_json_member(cli, body, "message");
    if (http->status == 401)
        return cli_http_fail_login(http);
    if (!message.data)
        return cli_fail(cli, CLI_FAILED, "check that --http names the HTTP port of a current leatd",
                        "the server responded with status %d", http->status);
    enum cli_exit result = http->status == 400 ? CLI_USAGE : CLI_FAILED;
    if (http->status == 403 || http->status == 404)
        result = http->status == 403 ? CLI_DENIED : CLI_NOT_FOUND;
    return cli_fail(cli, result, NULL, "%s", cli_string(cli, message));
}

/* Closes the JSON object in `body`, sends it, frees it, and prints the response's warnings. */
static enum cli_exit call(struct cli *cli, const char *path, struct text *body,
                          const struct json_node **out)
{
    struct cli_http http;
    struct slice response;
    struct json_node *root;
    text_add_text(body, "}");
    if (body->failed)
        cli_out_of_memory();
    enum cli_exit result = cli_http_init(cli, &http);
    if (!result)
        result = cli_http_call(&http, cli_words(cli, "POST /api/v1/masks%s", path),
                               text_slice(body), &response);
    text_deinit(body);
    if (result)
        return result;
    if (http.status != 200 || json_parse(response, JSON_TREE_UNIQUE, &cli->arena, &root))
        return cli_mask_fail(&http, response);
    const struct json_node *warnings = json_get(root, "warnings");
    for (const struct json_node *one = warnings ? warnings->first : NULL; one; one = one->next)
        cli_note(cli, "Warning: %s", cli_string(cli, one->text));
    *out = root;
    return CLI_OK;
}

enum cli_exit cli_mask_fetch(struct cli *cli, const struct json_node **out)
{
    struct text body = {0};
    text_add_text(&body, "{");
    return call(cli, "", &body, out);
}

enum cli_exit cli_mask_records(struct cli *cli, uint64_t fallback, uint64_t *out)
{
    const char *given = cli_flags_text(&cli->flags, CLI_FLAG_RECORDS, NULL);
    *out = fallback;
    if (given && (!text_parse_u64(slice_text(given), out) || *out == 0 || *out > INT64_MAX))
        return cli_fail(cli, CLI_USAGE, NULL, "--records needs a positive number, not '%s'", given);
    return CLI_OK;
}

static const char *user_name(const char *argument)
{
    return strncmp(argument, USER, strlen(USER)) == 0 ? argument + strlen(USER) : argument;
}

/* --- changes ---------------------------------------------------------------------------------- */

static void definition_write(struct cli *cli, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, cli_flags_has(&cli->flags, CLI_FLAG_PREFIX) ? "prefix" : "topic",
              cli->arguments[1]);
    json_array(w, "rules");
    for (size_t i = 2; i < cli->argument_count; i++)
        json_text(w, NULL, cli->arguments[i]);
    json_end(w);
    json_text(w, "others", cli_flags_text(&cli->flags, CLI_FLAG_OTHERS, "null"));
    json_text(w, "unparsable", cli_flags_text(&cli->flags, CLI_FLAG_UNPARSABLE, "omit"));
    json_end(w);
}

enum cli_exit cli_mask_create(struct cli *cli)
{
    const char *name = cli->arguments[0];
    const struct json_node *response = NULL;
    struct mask_definition definition;
    struct diag diag = {"out of memory"};
    struct text body = {0};
    if (strchr(cli->arguments[1], '='))
        return cli_fail(cli, CLI_USAGE, "leat mask create NAME TOPIC RULE...",
                        "expected a topic before the rule '%s'", cli->arguments[1]);
    definition_write(cli, &body);
    struct slice json = slice_text(cli_string(cli, text_slice(&body)));
    text_deinit(&body);
    if (mask_definition_parse(json, &cli->arena, &definition, &diag))
        return cli_fail(cli, CLI_USAGE, "leat mask create --help describes the rules", "%s",
                        diag.text);
    uint64_t count;
    enum cli_exit result = cli_mask_records(cli, CLI_MASK_RECORDS, &count);
    if (result)
        return result;
    bool replaces = cli_flags_has(&cli->flags, CLI_FLAG_REPLACE);
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "name", name);
    json_raw(w, "definition", json);
    json_bool(w, "replace", replaces);
    json_uint(w, "records", count);
    json_flag(w, "unchecked", cli_flags_has(&cli->flags, CLI_FLAG_UNCHECKED));
    result = call(cli, "/create", &body, &response);
    if (result)
        return result;
    cli_note(cli, "%s mask %s.%s", replaces ? "Saved" : "Created", name,
             definition.rules->hides_others
                 ? " It hides all that no rule names; FIELD=keep shows a field."
                 : "");
    return CLI_OK;
}

/* Sends a request that names the mask and, unless that is NULL, a user. */
static enum cli_exit change(struct cli *cli, const char *path, const char *user)
{
    const struct json_node *response = NULL;
    struct text body = {0};
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "name", cli->arguments[0]);
    json_string_nonnull(w, "user", slice_text(user));
    return call(cli, path, &body, &response);
}

static enum cli_exit users_change(struct cli *cli, const char *path, const char *effect)
{
    for (size_t i = 1; i < cli->argument_count; i++) {
        const char *user = user_name(cli->arguments[i]);
        enum cli_exit result = change(cli, path, user);
        if (result)
            return i > 1 ? CLI_PARTIAL : result;
        cli_note(cli, "User %s %s through mask %s.", user, effect, cli->arguments[0]);
    }
    return CLI_OK;
}

enum cli_exit cli_mask_allow(struct cli *cli)
{
    return users_change(cli, "/allow", "now reads");
}

enum cli_exit cli_mask_revoke(struct cli *cli)
{
    return users_change(cli, "/revoke", "no longer reads");
}

enum cli_exit cli_mask_delete(struct cli *cli)
{
    enum cli_exit result = CLI_OK;
    const char *name = cli->arguments[0];
    if (!cli_proceed(cli, cli_words(cli, "delete mask %s and end its users' access", name),
                     &result))
        return result;
    result = change(cli, "/delete", NULL);
    if (!result)
        cli_note(cli, "Deleted mask %s.", name);
    return result;
}

enum cli_exit cli_mask_release(struct cli *cli)
{
    enum cli_exit result = CLI_OK;
    const char *name = cli->arguments[0];
    if (!cli_proceed(cli, cli_words(cli, "show the clear data in %s to all who may read it", name),
                     &result))
        return result;
    result = change(cli, "/release", NULL);
    if (!result)
        cli_note(cli, "Released %s from the masks of its former sources.", name);
    return result;
}

/* --- questions -------------------------------------------------------------------------------- */

static void strings_add(struct cli *cli, struct cli_doc *row, const struct json_node *object,
                        const char *key)
{
    struct cli_doc *list = cli_doc_add_list(cli, row, key);
    for (const struct json_node *one = json_get_first(object, key); one; one = one->next)
        cli_doc_push_text(cli, list, one->text);
}

enum cli_exit cli_mask_list(struct cli *cli)
{
    const struct json_node *response = NULL;
    enum cli_exit result = cli_mask_fetch(cli, &response);
    if (result)
        return result;
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "There are no masks; leat mask scan suggests rules.";
    for (const struct json_node *mask = json_get_first(response, "masks"); mask;
         mask = mask->next) {
        const struct json_node *definition = json_get(mask, "definition");
        bool is_prefix = json_get(definition, "prefix") != NULL;
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "name", json_get_string(mask, "name"));
        cli_doc_add_text(cli, row, "topic",
                         json_get_string(definition, is_prefix ? "prefix" : "topic"));
        cli_doc_add_text(cli, row, "match", slice_text(is_prefix ? "prefix" : "whole"));
        strings_add(cli, row, definition, "users");
        strings_add(cli, row, definition, "rules");
        cli_doc_add_text(cli, row, "others", json_get_string(definition, "others"));
        cli_doc_add_text(cli, row, "unparsable", json_get_string(definition, "unparsable"))->wide =
            true;
        struct slice problem = json_get_string(mask, "problem");
        cli_doc_add_text(cli, row, "problem", problem)->wide = true;
        if (problem.data)
            cli_note(cli, "Mask %s has a problem: %s", cli_string(cli, row->first->text),
                     cli_string(cli, problem));
    }
    return cli_doc_print(cli, list);
}

enum cli_exit cli_mask_explain(struct cli *cli, const char *user, const char *topic,
                               const struct json_node **out)
{
    struct text body = {0};
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "user", user_name(user));
    json_text(w, "topic", topic);
    const char *host = cli_flags_text(&cli->flags, CLI_FLAG_HOST, "*");
    if (strcmp(host, "*") != 0)
        json_text(w, "host", host);
    return call(cli, "/why", &body, out);
}

enum cli_exit cli_mask_why(struct cli *cli)
{
    const struct json_node *response = NULL;
    enum cli_exit result = cli_mask_explain(cli, cli->arguments[0], cli->arguments[1], &response);
    if (result)
        return result;
    struct cli_doc *record = cli_doc_record(cli);
    struct slice access = json_get_string(response, "access");
    cli_doc_add_text(cli, record, "access", access);
    cli_doc_add_text(cli, record, "mask", json_get_string(response, "mask"));
    cli_doc_add_text(cli, record, "why", json_get_string(response, "reason"));
    result = cli_doc_print(cli, record);
    return result || !slice_equal_text(access, "refused") ? result : CLI_FAILED;
}

/* A rule that matches only some records may name an optional field, so this is not a failure. */
static void partial_rules_note(struct cli *cli, const struct json_node *response)
{
    const struct slice keep = SLICE_LITERAL("=keep");
    int64_t parsed = json_get_int(response, "records") - json_get_int(response, "omitted");
    for (const struct json_node *rule = json_get_first(response, "rules"); rule;
         rule = rule->next) {
        struct slice text = json_get_string(rule, "rule");
        int64_t matched = json_get_int(rule, "matched");
        bool is_keep = text.size >= keep.size &&
                       slice_equal(slice_make(text.data + text.size - keep.size, keep.size), keep);
        if (matched > 0 && matched < parsed && !is_keep)
            cli_note(cli,
                     "The rule '%s' matched only %" PRId64 " of %" PRId64 " records. If the field "
                     "has another name in the others, add a rule for that name.",
                     cli_string(cli, text), matched, parsed);
    }
}

enum cli_exit cli_mask_test(struct cli *cli)
{
    const struct json_node *response = NULL;
    struct text body = {0};
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    uint64_t count;
    enum cli_exit result = cli_mask_records(cli, 100, &count);
    if (result)
        return result;
    json_object(w, NULL);
    json_text(w, "name", cli->arguments[0]);
    if (cli->argument_count > 1)
        json_text(w, "topic", cli->arguments[1]);
    json_uint(w, "records", count);
    result = call(cli, "/test", &body, &response);
    if (result)
        return result;
    struct cli_doc *record = cli_doc_record(cli);
    int64_t omitted = json_get_int(response, "omitted");
    cli_doc_add_text(cli, record, "topic", json_get_string(response, "topic"));
    cli_doc_add(cli, record, "records", CLI_DOC_NUMBER, json_get_int(response, "records"));
    cli_doc_add(cli, record, "unparsable", CLI_DOC_NUMBER, omitted);
    struct cli_doc *list = cli_doc_add_list(cli, record, "rules");
    const char *unused = NULL;
    for (const struct json_node *rule = json_get_first(response, "rules"); rule;
         rule = rule->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "rule", json_get_string(rule, "rule"));
        cli_doc_add(cli, row, "matched", CLI_DOC_NUMBER, json_get_int(rule, "matched"));
        if (!unused && row->last->number == 0)
            unused = cli_string(cli, row->first->text);
    }
    result = cli_doc_print(cli, record);
    if (!result)
        partial_rules_note(cli, response);
    if (!result && unused)
        return cli_fail(cli, CLI_FAILED,
                        "check its spelling; a path starts at the top of the value",
                        "the rule '%s' matched no record", unused);
    if (!result && omitted > 0)
        return cli_fail(cli, CLI_FAILED, "docs/privacy.md lists the formats that can be masked",
                        "%" PRId64 " unparsable record%s would not be delivered", omitted,
                        omitted == 1 ? "" : "s");
    return result;
}
