// Finds or registers the schema of a query that writes Avro or Protobuf.
// SPDX-License-Identifier: Apache-2.0
//
// The definition gets a copy of the schema with its id, so that no step calls the registry.
#include "sql/continuous/format.h"

#include "lib/json/json.h"
#include "schema/schemas/reader.h"
#include "sql/continuous/derive.h"

#define STATUS_OK          200
#define STATUS_UNAVAILABLE 500 /* and above */

/* It is in the change's arena. */
struct choice {
    struct continuous_change *change;
    struct schemas *registry;
    enum schemas_type type;
    struct slice subject;
    struct schemas_reader_find find;
    struct schemas_job job;
};

static enum err fail_for_memory(struct continuous_change *change)
{
    return continuous_change_fail(change, ERR_NO_MEMORY,
                                  "The server is low on memory. Try again later.");
}

static void conclude(struct continuous_change *change, enum err err)
{
    if (err)
        continuous_change_end(change);
    else
        continuous_settle_store(change);
}

/* Returns a copy of the text in the change's arena, or null if out of memory. */
static struct slice keep(struct continuous_change *change, struct text *take_text)
{
    struct slice copy =
        take_text->failed ? SLICE_NULL : arena_copy(&change->arena, text_slice(take_text));
    text_deinit(take_text);
    return copy;
}

static enum err authorize(struct choice *choice, struct schemas_request *request)
{
    struct continuous_change *change = choice->change;
    const struct query_options *options = change->continuous->threads.host.options;
    enum err err =
        options->schemas_authorize(options->schemas_arg, &change->caller, request, &change->arena);
    if (err != ERR_ACCESS)
        return err ? fail_for_memory(change) : ERR_OK;
    return continuous_change_fail(change, err, "The option format needs the right %s.",
                                  request->denied);
}

/* --- a derived schema ------------------------------------------------------------------------- */

static void register_done(struct schemas_job *job, int status, struct slice body)
{
    struct choice *choice = CONTAINER_OF(job, struct choice, job);
    struct continuous_change *change = choice->change;
    struct json_node *root = NULL;
    int64_t id = 0;
    enum err err = json_parse(body, JSON_TREE_VERBATIM, &change->arena, &root);
    struct slice message = slice_or_empty(err ? SLICE_NULL : json_get_string(root, "message"));
    if (err || status != STATUS_OK || !json_to_int(json_get(root, "id"), &id))
        err = continuous_change_fail(
            change, err || status >= STATUS_UNAVAILABLE ? ERR_AGAIN : ERR_INVALID,
            "The schema cannot be registered in the subject %s: %.*s",
            (const char *)choice->subject.data, (int)message.size, (const char *)message.data);
    change->draft.schema_id = (int32_t)id;
    conclude(change, err);
}

static enum err register_begin(struct choice *choice, const struct schemas_reader *latest)
{
    struct continuous_change *change = choice->change;
    const struct continuous_definition *old = change->query ? change->query->definition : NULL;
    const struct schemas_parsed *previous = latest ? schemas_reader_parsed(latest) : NULL;
    struct schemas_parsed *parsed;
    struct text text = {0}, body = {0};
    /* The subject may have been deleted, while the query's records remain. */
    if (!previous && old && old->schema.text.data) {
        if (schemas_parsed_create(&old->schema, true, &change->arena, &parsed, NULL))
            return fail_for_memory(change);
        previous = parsed;
    }
    continuous_derive(&change->statement, operator_plan_fields(change->plan), previous, &text);
    change->draft.schema = (struct schemas_source){choice->type, .text = keep(change, &text)};
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "schemaType", schemas_parsed_type_name(choice->type));
    json_string(w, "schema", slice_or_empty(change->draft.schema.text));
    json_end(w);
    choice->job.request.body = keep(change, &body);
    if (!change->draft.schema.text.data || !choice->job.request.body.data)
        return fail_for_memory(change);
    choice->job.done = register_done;
    schemas_serve(choice->registry, &choice->job);
    return ERR_OK;
}

/* --- a given schema --------------------------------------------------------------------------- */

static enum err adopt(struct choice *choice, const struct schemas_reader *reader)
{
    struct continuous_change *change = choice->change;
    const char *subject = (const char *)choice->subject.data;
    if (!reader)
        return continuous_change_fail(change, ERR_INVALID, "The registry has no %ssubject %s.",
                                      choice->find.version ? "such version in the " : "", subject);
    if (schemas_reader_source(reader)->type != choice->type)
        return continuous_change_fail(
            change, ERR_INVALID, "The schema of %s has the type %s.", subject,
            schemas_parsed_type_name(schemas_reader_source(reader)->type));
    if (!continuous_derive_check(&change->statement, operator_plan_fields(change->plan),
                                 schemas_reader_parsed(reader), &change->diag))
        return continuous_change_fail(change, ERR_INVALID, "%s", change->diag.text);
    change->draft.schema = *schemas_reader_source(reader);
    change->draft.schema_id = choice->find.id.number;
    return schemas_reader_copy_source(&change->draft.schema, &change->arena)
               ? fail_for_memory(change)
               : ERR_OK;
}

static void find_done(struct schemas_reader_find *find, struct schemas_reader *take_reader)
{
    struct choice *choice = CONTAINER_OF(find, struct choice, find);
    struct continuous_change *change = choice->change;
    bool is_given = change->statement.options.subject.data != NULL;
    enum err err =
        find->has_failed
            ? continuous_change_fail(change, ERR_AGAIN, "The schema registry is not available.")
        : is_given ? adopt(choice, take_reader)
                   : register_begin(choice, take_reader);
    schemas_reader_free(take_reader);
    if (err || is_given)
        conclude(change, err);
}

static enum err prepare(struct choice *choice)
{
    struct continuous_change *change = choice->change;
    const struct syntax_statement *statement = &change->statement;
    const struct query_options *options = change->continuous->threads.host.options;
    struct schemas_request *request = &choice->job.request;
    struct text subject = {0}, path = {0};
    if (!options->schemas_find)
        return continuous_change_fail(change, ERR_INVALID,
                                      "The option format needs the schema registry, which is off.");
    choice->type =
        statement->options.encoding == SYNTAX_ENCODING_AVRO ? SCHEMAS_AVRO : SCHEMAS_PROTOBUF;
    choice->subject = statement->options.subject;
    *request = (struct schemas_request){.method = SLICE_LITERAL("GET"),
                                        .path = SLICE_LITERAL("/subjects")};
    if (!choice->subject.data) {
        if (!continuous_derive_check(statement, operator_plan_fields(change->plan), NULL,
                                     &change->diag))
            return continuous_change_fail(change, ERR_INVALID, "%s", change->diag.text);
        /* The name of a topic needs no escapes in a path. */
        text_add_format(&subject, "%s-value", change->draft.target.name);
        text_add_format(&path, "/subjects/%s-value/versions", change->draft.target.name);
        choice->subject = keep(change, &subject);
        *request =
            (struct schemas_request){.method = SLICE_LITERAL("POST"), .path = keep(change, &path)};
    }
    enum err err = choice->subject.data && request->path.data ? authorize(choice, request)
                                                              : fail_for_memory(change);
    if (err)
        return err;
    choice->registry = options->schemas_find(options->schemas_arg, change->caller.principal);
    return choice->registry ? ERR_OK : fail_for_memory(change);
}

void continuous_format_begin(struct continuous_change *change)
{
    if (change->statement.options.encoding == SYNTAX_ENCODING_JSON) {
        change->draft.schema = (struct schemas_source){0};
        continuous_settle_store(change);
        return;
    }
    struct choice *choice = arena_alloc_array(&change->arena, 1, sizeof(*choice));
    if (choice)
        choice->change = change;
    if (choice ? prepare(choice) : fail_for_memory(change)) {
        continuous_change_end(change);
        return;
    }
    choice->find = (struct schemas_reader_find){.subject = choice->subject,
                                                .version = change->statement.options.version,
                                                .done = find_done};
    schemas_reader_find(choice->registry, &choice->find);
}
