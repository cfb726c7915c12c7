// Lists, registers, checks and deletes schemas with the registry's REST API.
// SPDX-License-Identifier: Apache-2.0
#include "cli/schema.h"

#include <ctype.h>
#include <inttypes.h>

#include "cli/registry.h"
#include "cli/term/doc.h"
#include "cli/term/escape.h"
#include "cli/term/file.h"

static enum cli_exit call(struct cli *cli, const char *request, struct slice body,
                          struct json_node **out)
{
    struct cli_registry registry;
    enum cli_exit result = cli_registry_open(cli, &registry);
    if (!result)
        result = cli_registry_call(&registry, request, body, out);
    cli_registry_close(&registry);
    return result;
}

static const char *argument_escaped(struct cli *cli)
{
    return cli_registry_escape(cli, slice_text(cli->argument_count > 0 ? cli->arguments[0] : ""));
}

static struct slice upper(struct cli *cli, const char *text)
{
    char *copy = cli_alloc(cli, strlen(text) + 1, 1);
    for (size_t i = 0; text[i]; i++)
        copy[i] = (char)(text[i] == '-' ? '_' : toupper((uint8_t)text[i]));
    return slice_text(copy);
}

/* --- reading ---------------------------------------------------------------------------------- */

static void version_add(struct cli *cli, struct cli_doc *row, const struct json_node *schema,
                        int64_t id)
{
    struct slice type = json_get_string(schema, "schemaType");
    int64_t version = json_get_int(schema, "version");
    cli_doc_add_text(cli, row, "subject", json_get_string(schema, "subject"));
    cli_doc_add(cli, row, "version", version > 0 ? CLI_DOC_NUMBER : CLI_DOC_NULL, version);
    cli_doc_add(cli, row, "id", CLI_DOC_NUMBER, id);
    cli_doc_add_text(cli, row, "type", type.data ? type : SLICE_LITERAL("AVRO"));
}

/* Lists the latest versions of the subjects with a prefix, or all versions of one subject. */
static enum cli_exit versions_print(struct cli *cli, bool is_latest)
{
    struct json_node *found;
    enum cli_exit result = call(cli,
                                cli_words(cli, "GET /schemas?latestOnly=%s&subjectPrefix=%s",
                                          is_latest ? "true" : "false", argument_escaped(cli)),
                                SLICE_NULL, &found);
    if (result)
        return result;
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "There are no such schemas; leat schema create SUBJECT FILE registers one.";
    for (const struct json_node *at = found->first; at; at = at->next)
        if (is_latest || slice_equal_text(json_get_string(at, "subject"), cli->arguments[0]))
            version_add(cli, cli_doc_row(cli, list), at, json_get_int(at, "id"));
    if (!is_latest && !list->first)
        return cli_fail(cli, CLI_NOT_FOUND, "leat schema list shows all subjects",
                        "subject %s does not exist", cli->arguments[0]);
    return cli_doc_print(cli, list);
}

enum cli_exit cli_schema_list(struct cli *cli)
{
    return versions_print(cli, true);
}

enum cli_exit cli_schema_versions(struct cli *cli)
{
    return versions_print(cli, false);
}

enum cli_exit cli_schema_show(struct cli *cli)
{
    struct cli_registry registry;
    struct json_node *schema;
    int32_t id;
    enum cli_exit result = cli_registry_open(cli, &registry);
    if (!result)
        result = cli_registry_fetch(&registry, cli->arguments[0], &schema, &id);
    cli_registry_close(&registry);
    if (result)
        return result;
    struct slice text = slice_or_empty(json_get_string(schema, "schema"));
    if (cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE) {
        struct text safe = {0};
        cli_escape_add(&safe, text, CLI_ESCAPE_LINES);
        (void)cli_write(cli->out_is_terminal ? text_slice(&safe) : text);
        (void)cli_write(slice_text(text.size > 0 && text.data[text.size - 1] == '\n' ? "" : "\n"));
        text_deinit(&safe);
        return CLI_OK;
    }
    struct cli_doc *doc = cli_doc_record(cli);
    const struct json_node *references = json_get(schema, "references");
    version_add(cli, doc, schema, id);
    struct cli_doc *list = cli_doc_add_list(cli, doc, "references");
    for (const struct json_node *at = references ? references->first : NULL; at; at = at->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "name", json_get_string(at, "name"));
        cli_doc_add_text(cli, row, "subject", json_get_string(at, "subject"));
        cli_doc_add(cli, row, "version", CLI_DOC_NUMBER, json_get_int(at, "version"));
    }
    cli_doc_add_text(cli, doc, "schema", text);
    return cli_doc_print(cli, doc);
}

/* --- registering ------------------------------------------------------------------------------ */

/* Avro schemas are also kept in .json files, so the content decides unless the name does. */
static struct slice type_of(struct cli *cli, const char *path, struct slice text)
{
    const char *type = cli_flags_text(&cli->flags, CLI_FLAG_TYPE, NULL);
    const char *extension = strrchr(path, '.') ? strrchr(path, '.') : "";
    char first = (char)text.data[strspn((const char *)text.data, " \t\r\n")];
    struct json_node *json = NULL;
    if (type)
        return upper(cli, type);
    if (strcmp(extension, ".avsc") == 0)
        return SLICE_LITERAL("AVRO");
    if (strcmp(extension, ".proto") == 0 || !strchr("{[\"", first))
        return SLICE_LITERAL("PROTOBUF");
    (void)!json_parse(text, JSON_TREE_UNIQUE, &cli->arena, &json);
    bool is_avro = first != '{' || (json_get(json, "name") && !json_get(json, "properties")) ||
                   json_get(json, "logicalType");
    return slice_text(is_avro ? "AVRO" : "JSON");
}

static enum cli_exit references_write(struct cli *cli, struct json_writer *w)
{
    const char *text;
    size_t position = 0;
    json_array(w, "references");
    while ((text = cli_flags_next(&cli->flags, CLI_FLAG_REFERENCE, &position)) != NULL) {
        const char *equals = strchr(text, '='), *colon = strrchr(text, ':');
        int64_t version;
        if (!equals || !colon || colon < equals || !text_parse_i64(slice_text(colon + 1), &version))
            return cli_fail(cli, CLI_USAGE, "use the form NAME=SUBJECT:VERSION",
                            "invalid reference '%s'", text);
        json_object(w, NULL);
        json_string(w, "name", slice_make(text, (size_t)(equals - text)));
        json_string(w, "subject", slice_make(equals + 1, (size_t)(colon - equals - 1)));
        json_int(w, "version", version);
        json_end(w);
    }
    json_end(w);
    return CLI_OK;
}

/* Sends the schema in the file that the second argument names. */
static enum cli_exit file_send(struct cli *cli, const char *request, struct json_node **out)
{
    struct text body = {0};
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    struct slice text;
    enum cli_exit result = cli_file_load(cli, cli->arguments[1],
                                         cli_flags_text(&cli->flags, CLI_FLAG_ENCODING, ""), &text);
    if (result)
        return result;
    json_object(w, NULL);
    json_string(w, "schemaType", type_of(cli, cli->arguments[1], text));
    json_string(w, "schema", text);
    result = references_write(cli, w);
    json_end(w);
    if (body.failed)
        cli_out_of_memory();
    if (!result)
        result = call(cli, request, text_slice(&body), out);
    text_deinit(&body);
    return result;
}

enum cli_exit cli_schema_create(struct cli *cli)
{
    struct json_node *found;
    enum cli_exit result =
        file_send(cli, cli_words(cli, "POST /subjects/%s/versions", argument_escaped(cli)), &found);
    if (result)
        return result;
    struct cli_doc *doc = cli_doc_record(cli);
    int64_t version = json_get_int(found, "version"); /* older registries omit it */
    cli_doc_add_text(cli, doc, "subject", slice_text(cli->arguments[0]));
    cli_doc_add(cli, doc, "version", version > 0 ? CLI_DOC_NUMBER : CLI_DOC_NULL, version);
    cli_doc_add(cli, doc, "id", CLI_DOC_NUMBER, json_get_int(found, "id"));
    return cli_doc_print(cli, doc);
}

enum cli_exit cli_schema_check(struct cli *cli)
{
    struct json_node *found;
    const char *request = cli_words(cli, "POST /compatibility/subjects/%s/versions?verbose=true",
                                    argument_escaped(cli));
    enum cli_exit result = file_send(cli, request, &found);
    if (result)
        return result;
    bool is_compatible = json_is(json_get(found, "is_compatible"), JSON_TRUE);
    const struct json_node *messages = json_get(found, "messages");
    struct cli_doc *doc = cli_doc_record(cli);
    cli_doc_add(cli, doc, "compatible", CLI_DOC_BOOL, is_compatible);
    struct cli_doc *list = cli_doc_add_list(cli, doc, "reasons");
    bool is_text = cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE;
    if (is_text)
        cli_doc_push_text(cli, list,
                          slice_text(is_compatible ? "The schema is compatible."
                                                   : "The schema is not compatible:"));
    for (const struct json_node *at = messages ? messages->first : NULL; at; at = at->next)
        cli_doc_push_text(cli, list, at->text);
    result = cli_doc_print(cli, is_text ? list : doc);
    return result ? result : is_compatible ? CLI_OK : CLI_FAILED;
}

/* --- settings and deletion -------------------------------------------------------------------- */

enum cli_exit cli_schema_compatibility(struct cli *cli)
{
    bool is_global = cli->argument_count == 0 || strcmp(cli->arguments[0], "default") == 0;
    const char *path = is_global ? "/config" : cli_words(cli, "/config/%s", argument_escaped(cli));
    struct json_node *found;
    enum cli_exit result = CLI_OK;
    if (cli->argument_count > 1) {
        const char *body = cli_words(cli, "{\"compatibility\":\"%s\"}",
                                     cli_registry_escape(cli, upper(cli, cli->arguments[1])));
        result = call(cli, cli_words(cli, "PUT %s", path), slice_text(body), &found);
    }
    if (!result)
        result = call(cli, cli_words(cli, "GET %s?defaultToGlobal=true", path), SLICE_NULL, &found);
    if (result)
        return result;
    struct cli_doc *doc = cli_doc_record(cli);
    cli_doc_add_text(cli, doc, "subject", slice_text(is_global ? "default" : cli->arguments[0]));
    cli_doc_add_text(cli, doc, "compatibility", json_get_string(found, "compatibilityLevel"));
    return cli_doc_print(cli, doc);
}

enum cli_exit cli_schema_delete(struct cli *cli)
{
    bool is_permanent = cli_flags_has(&cli->flags, CLI_FLAG_PERMANENT);
    const char *path = cli_registry_subject_path(cli, cli->arguments[0], NULL);
    const char *what = cli_words(
        cli, "%s %s",
        strstr(path + strlen("/subjects/"), "/") ? "schema version" : "all versions of subject",
        cli->arguments[0]);
    struct json_node *found;
    enum cli_exit result = CLI_OK;
    if (!cli_proceed(cli, cli_words(cli, "%sdelete %s", is_permanent ? "permanently " : "", what),
                     &result))
        return result;
    result = call(cli, cli_words(cli, "DELETE %s%s", path, is_permanent ? "?permanent=true" : ""),
                  SLICE_NULL, &found);
    if (!result)
        cli_note(cli, "Deleted %s.", what);
    return result;
}
