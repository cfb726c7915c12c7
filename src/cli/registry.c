// Fetches schemas with their references, and caches them for decoding.
// SPDX-License-Identifier: Apache-2.0
#include "cli/registry.h"

#include <inttypes.h>

#include "lib/base/hex.h"
#include "lib/base/percent.h"
#include "schema/schemas/decode.h"

/* Limits on the references of a schema, as in the server's registry. */
#define IMPORTS_MAX       1000
#define IMPORTS_DEPTH_MAX 50
/* Binary data may look like any number of ids. Only so many unknown ones are remembered. */
#define KNOWN_MAX 10000

/* A cached schema. */
struct known {
    struct schemas_parsed *parsed; /* NULL if the registry does not have it */
    bool is_of_topic;              /* for keys: it is a version of TOPIC-key */
};

enum cli_exit cli_registry_open(struct cli *cli, struct cli_registry *out)
{
    *out = (struct cli_registry){0};
    map_init(&out->known, (uint64_t)cli_now_ms());
    return cli_http_init_registry(cli, &out->http);
}

void cli_registry_close(struct cli_registry *registry)
{
    map_deinit(&registry->known);
    text_deinit(&registry->path);
    text_deinit(&registry->json[0]);
    text_deinit(&registry->json[1]);
}

/* --- requests --------------------------------------------------------------------------------- */

enum cli_exit cli_registry_call(struct cli_registry *registry, const char *request,
                                struct slice body, struct json_node **out)
{
    struct cli *cli = registry->http.cli;
    struct slice response;
    *out = NULL;
    enum cli_exit result = cli_http_call(&registry->http, request, body, &response);
    if (result)
        return result;
    int status = registry->http.status;
    if (json_parse(response, JSON_TREE_UNIQUE, &cli->arena, out) == ERR_OK && status == 200)
        return CLI_OK;
    const char *message = cli_string(cli, json_get_string(*out, "message"));
    if (status == 401)
        return cli_http_fail_login(&registry->http);
    if (status == 403)
        return cli_fail(cli, CLI_DENIED,
                        "leat acl allow grants rights on the topic _schemas and on its subjects",
                        "%s", *message ? message : cli_string(cli, response));
    if (!*message)
        return cli_fail(cli, CLI_FAILED, "specify its address with --registry HOST:PORT",
                        "%s:%s is not a schema registry (HTTP status %d)", registry->http.host,
                        registry->http.port, status);
    if (status == 404 && registry->allows_missing)
        return CLI_NOT_FOUND;
    if (status == 404)
        return cli_fail(cli, CLI_NOT_FOUND, "leat schema list shows all subjects", "%s", message);
    return cli_fail(cli, status == 422 ? CLI_USAGE : CLI_FAILED, NULL, "%s", message);
}

const char *cli_registry_escape(struct cli *cli, struct slice text)
{
    char *escaped = cli_alloc(cli, text.size + 1, PERCENT_ESCAPE_SIZE);
    escaped[percent_write(text, "-_", escaped)] = 0;
    return escaped;
}

const char *cli_registry_subject_path(struct cli *cli, const char *name, const char *version)
{
    struct slice subject = slice_text(name);
    const char *colon = strrchr(name, ':');
    uint64_t number;
    if (colon && (text_parse_u64(slice_text(colon + 1), &number) || !strcmp(colon, ":latest"))) {
        subject.size = (size_t)(colon - name);
        version = colon + 1;
    }
    return cli_words(cli, "/subjects/%s%s%s", cli_registry_escape(cli, subject),
                     version ? "/versions/" : "", version ? version : "");
}

enum cli_exit cli_registry_fetch(struct cli_registry *registry, const char *name,
                                 struct json_node **out, int32_t *out_id)
{
    struct cli *cli = registry->http.cli;
    uint64_t id;
    bool is_id = text_parse_u64(slice_text(name), &id) && id <= INT32_MAX;
    const char *request =
        is_id ? cli_words(cli, "GET /schemas/ids/%s", name)
              : cli_words(cli, "GET %s", cli_registry_subject_path(cli, name, "latest"));
    enum cli_exit result = cli_registry_call(registry, request, SLICE_NULL, out);
    *out_id = is_id ? (int32_t)id : (int32_t)json_get_int(*out, "id");
    return result;
}

/* --- parsing ---------------------------------------------------------------------------------- */

struct imports {
    struct schemas_import list[IMPORTS_MAX];
    size_t count;
};

/* Adds the references of the schema, each after its own references. */
static enum cli_exit imports_add(struct cli_registry *registry, const struct json_node *schema,
                                 unsigned depth, struct imports *imports)
{
    struct cli *cli = registry->http.cli;
    const struct json_node *references = json_get(schema, "references");
    for (const struct json_node *at = references ? references->first : NULL; at; at = at->next) {
        struct slice name = slice_or_empty(json_get_string(at, "name"));
        struct json_node *import;
        size_t index = 0;
        while (index < imports->count && !slice_equal(imports->list[index].name, name))
            index++;
        if (index < imports->count) {
            imports->list[index].is_direct |= depth == 0;
            continue;
        }
        const char *request = cli_words(cli, "GET /subjects/%s/versions/%" PRId64 "?deleted=true",
                                        cli_registry_escape(cli, json_get_string(at, "subject")),
                                        json_get_int(at, "version"));
        enum cli_exit result = cli_registry_call(registry, request, SLICE_NULL, &import);
        if (!result && depth < IMPORTS_DEPTH_MAX)
            result = imports_add(registry, import, depth + 1, imports);
        if (result)
            return result;
        if (depth == IMPORTS_DEPTH_MAX || imports->count == IMPORTS_MAX)
            return cli_fail(
                cli, CLI_FAILED, NULL,
                "the schema has too many references; the limits are %d schemas and a depth of %d",
                IMPORTS_MAX, IMPORTS_DEPTH_MAX);
        imports->list[imports->count++] = (struct schemas_import){
            name, slice_or_empty(json_get_string(import, "schema")), depth == 0};
    }
    return CLI_OK;
}

enum cli_exit cli_registry_parse(struct cli_registry *registry, const struct json_node *schema,
                                 struct schemas_parsed **out)
{
    struct cli *cli = registry->http.cli;
    struct imports imports = {0};
    struct diag diag = {"its type is unknown"};
    struct slice type = json_get_string(schema, "schemaType");
    enum cli_exit result = imports_add(registry, schema, 0, &imports);
    struct schemas_source source = {.text = slice_or_empty(json_get_string(schema, "schema")),
                                    .imports = imports.list,
                                    .import_count = imports.count,
                                    .seed = (uint64_t)cli_now_ms()};
    if (!result && ((type.data && !schemas_parsed_type_read(type, &source.type)) ||
                    schemas_parsed_create(&source, true, &cli->arena, out, &diag)))
        result = cli_fail(cli, CLI_FAILED, NULL, "cannot parse the schema: %s", diag.text);
    return result;
}

/* --- decoding --------------------------------------------------------------------------------- */

/* Fetches the schema at registry->path. */
static enum cli_exit known_fetch(struct cli_registry *registry, struct slice topic, bool is_key,
                                 struct known *out)
{
    struct cli *cli = registry->http.cli;
    const char *path = cli_string(cli, text_slice(&registry->path));
    const char *subject = cli_words(cli, "%s-%s", cli_string(cli, topic), is_key ? "key" : "value");
    int size = (int)strcspn(path, "?");
    struct json_node *found;
    registry->allows_missing = true;
    enum cli_exit result =
        cli_registry_call(registry, cli_words(cli, "GET %s", path), SLICE_NULL, &found);
    if (!result)
        result = cli_registry_parse(registry, found, &out->parsed);
    if (!result && is_key)
        result = cli_registry_call(registry,
                                   cli_words(cli, "GET %.*s/subjects?deleted=true", size, path),
                                   SLICE_NULL, &found);
    for (const struct json_node *at = !result && is_key ? found->first : NULL; at; at = at->next)
        out->is_of_topic |= slice_equal_text(at->text, subject);
    registry->allows_missing = false;
    return result == CLI_NOT_FOUND ? CLI_OK : result;
}

static enum cli_exit known_find(struct cli_registry *registry, const struct schemas_decode_id *id,
                                struct slice topic, bool is_key, struct known *out)
{
    struct cli *cli = registry->http.cli;
    struct text *path = &registry->path;
    text_clear(path);
    text_add_text(path, id->number < 0 ? "/schemas/guids/" : "/schemas/ids/");
    if (id->number < 0)
        hex_add_uuid(path, id->guid);
    else
        text_add_format(path, "%d", id->number);
    text_add_format(path, "?subject=%.*s-%s", (int)topic.size, (const char *)topic.data,
                    is_key ? "key" : "value");
    if (path->failed)
        cli_out_of_memory();
    const struct known *cached = map_get(&registry->known, text_slice(path));
    *out = cached ? *cached : (struct known){0};
    if (cached)
        return CLI_OK;
    if (registry->known.count == KNOWN_MAX)
        return cli_fail(cli, CLI_FAILED, "read binary data without --decode",
                        "the records name more than %d different schemas", KNOWN_MAX);
    enum cli_exit result = known_fetch(registry, topic, is_key, out);
    if (!map_put(&registry->known, slice_text(cli_string(cli, text_slice(path))),
                 memcpy(cli_alloc(cli, 1, sizeof(*out)), out, sizeof(*out)), NULL))
        cli_out_of_memory();
    return result;
}

static enum cli_exit part_decode(struct cli_registry *registry, struct cli_record *record,
                                 struct cli_record_header *headers, bool is_key)
{
    struct slice *bytes = is_key ? &record->key : &record->value;
    struct schemas_decode_input input = {.payload = *bytes};
    struct text *json = &registry->json[is_key];
    struct schemas_decode_id id;
    struct known known;
    size_t index = 0;
    for (size_t i = 0; i < record->header_count; i++) {
        if (slice_equal_text(headers[i].name, is_key ? "__key_schema_id" : "__value_schema_id")) {
            input.indexes = headers[i].value;
            index = i;
        }
    }
    bool has_header = input.indexes.data != NULL;
    if (!bytes->data || !schemas_decode_id_take(has_header ? &input.indexes : &input.payload, &id))
        return CLI_OK;
    enum cli_exit result = known_find(registry, &id, record->topic, is_key, &known);
    /* A key that is a 64-bit integer often begins like the id of an unrelated schema. */
    if (result || (is_key && !has_header && bytes->size == sizeof(int64_t) && !known.is_of_topic))
        return result;
    text_clear(json);
    if (known.parsed && schemas_parsed_decode(known.parsed, &input, json) && !json->failed) {
        *bytes = slice_or_empty(text_slice(json));
        if (has_header)
            memmove(headers + index, headers + index + 1,
                    (--record->header_count - index) * sizeof(*headers));
    } else if (registry->failed_count++ == 0) {
        cli_note(registry->http.cli,
                 "leat: partition %d, offset %" PRId64 ": the %s is printed undecoded, because %s",
                 record->partition, record->offset, is_key ? "key" : "value",
                 known.parsed ? "it does not match its schema" : "the registry lacks its schema");
    }
    return CLI_OK;
}

enum cli_exit cli_registry_decode(struct cli_registry *registry, struct cli_record *record,
                                  struct cli_record_header *headers)
{
    enum cli_exit result = part_decode(registry, record, headers, true);
    return result ? result : part_decode(registry, record, headers, false);
}
