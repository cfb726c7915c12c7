// Gives the planner the fields of a topic's schemas, for a sink into an Iceberg table.
// SPDX-License-Identifier: Apache-2.0
//
// The first type that is found for a name counts. The fields of the replaced plan come first, so a
// replacement keeps the columns of the table. The versions of the subject follow, newest first.
#include <stdlib.h>

#include "schema/schemas/protobuf.h"
#include "sql/continuous/change.h"
#include "sql/continuous/follow.h"
#include "sql/query/topic.h"

#define VERSIONS_MAX 100 /* the task adds the fields of older ones when it meets them */

/* --- the registry ----------------------------------------------------------------------------- */

struct lookup {
    struct query_core_call core_call;
    const struct query_engine *engine;
    struct arena arena;
    struct text subject;
    struct text path;
    struct schemas_reader_find find;
    struct schemas_reader *reader;
};

static void lookup_done(struct schemas_reader_find *find, struct schemas_reader *take_reader)
{
    struct lookup *lookup = CONTAINER_OF(find, struct lookup, find);
    lookup->reader = take_reader;
    query_core_call_reply(&lookup->core_call);
}

/* A caller who may not read the subject sees only the schemas of records, as in any query. */
static void lookup_run(struct core *core, struct query_core_call *core_call)
{
    struct lookup *lookup = CONTAINER_OF(core_call, struct lookup, core_call);
    const struct query_options *options = lookup->engine->options;
    const struct broker_caller *caller = lookup->engine->caller;
    struct schemas_request request = {.method = SLICE_LITERAL("GET"),
                                      .path = text_slice(&lookup->path)};
    enum err err =
        options->schemas_authorize(options->schemas_arg, caller, &request, &lookup->arena);
    struct schemas *registry =
        err ? NULL : options->schemas_find(options->schemas_arg, caller->principal);
    lookup->find.has_failed = err != ERR_ACCESS;
    if (registry)
        schemas_reader_find(registry, &lookup->find);
    else
        query_core_call_reply(core_call);
}

/* Finds a version of the topic's subject, or sets *version from 0 to the latest. The reader is NULL
 * if there is none. */
static enum err version_find(const struct query_topic *opened, int32_t *version,
                             struct schemas_reader **out)
{
    struct slice name = query_source_name(&opened->source);
    struct lookup *lookup = calloc(1, sizeof(*lookup));
    if (!lookup)
        return ERR_NO_MEMORY;
    arena_init(&lookup->arena, 0);
    text_add_format(&lookup->subject, "%.*s-value", (int)name.size, (const char *)name.data);
    /* The name of a topic needs no escapes in a path. */
    text_add_format(&lookup->path, "/subjects/%.*s-value/versions", (int)name.size,
                    (const char *)name.data);
    lookup->engine = opened->engine;
    lookup->core_call.run = lookup_run;
    lookup->find = (struct schemas_reader_find){
        .subject = text_slice(&lookup->subject), .version = *version, .done = lookup_done};
    enum err err = lookup->subject.failed || lookup->path.failed ? ERR_NO_MEMORY : ERR_OK;
    if (!err) {
        query_core_call_send(opened->engine->replies, &lookup->core_call);
        if (!query_core_call_wait(&lookup->core_call))
            return ERR_AGAIN; /* the server has stopped; lookup must not be freed */
        err = lookup->find.has_failed ? ERR_AGAIN : ERR_OK;
    }
    *version = lookup->find.version;
    *out = lookup->reader;
    text_deinit(&lookup->subject);
    text_deinit(&lookup->path);
    arena_deinit(&lookup->arena);
    free(lookup);
    return err;
}

/* --- fields ----------------------------------------------------------------------------------- */

static enum err fields_add(struct query_fields *fields, const struct query_fields *more)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < more->count && fields->count < QUERY_FIELDS_NAMED_MAX && !err; i++)
        err = continuous_follow_types_add(fields, &more->list[i]);
    return err;
}

static enum err schema_add(struct query_fields *fields, struct query_decode_schema schema)
{
    struct query_fields listed = {0};
    enum err err = continuous_follow_types_list(schema, &listed);
    if (!err)
        err = fields_add(fields, &listed);
    query_fields_deinit(&listed);
    return err == ERR_UNSUPPORTED ? ERR_OK : err;
}

/* Returns the message that the sampled records have, or else the first one. */
static const struct schemas_protobuf_block *message_choose(const struct query_topic *opened,
                                                           const struct schemas_reader *reader)
{
    const struct schemas_protobuf *file = schemas_parsed_protobuf(schemas_reader_parsed(reader));
    struct query_decode_schema sampled = opened->decode.last;
    if (!file)
        return NULL;
    const struct schemas_protobuf_block *block =
        sampled.reader && sampled.message ? schemas_protobuf_find(file, sampled.message->full)
                                          : file->root.messages;
    return block && !block->is_enum ? block : NULL;
}

static enum err subject_add(struct query_fields *fields, const struct query_topic *opened)
{
    enum err err = ERR_OK;
    int32_t version = 0;
    for (int i = 0; i < VERSIONS_MAX && !err && (i == 0 || --version > 0); i++) {
        struct schemas_reader *reader = NULL;
        err = version_find(opened, &version, &reader);
        if (!err && reader)
            err = schema_add(fields,
                             (struct query_decode_schema){reader, message_choose(opened, reader)});
        schemas_reader_free(reader);
    }
    return err ? err : schema_add(fields, opened->decode.last);
}

/* --- planning --------------------------------------------------------------------------------- */

static const struct continuous_follow_topic *topic_find(const struct continuous_follow_topic *list,
                                                        struct slice name)
{
    while (list && !slice_equal(list->name, name))
        list = list->next;
    return list;
}

/* Returns the fields that the replaced plan has for the topic, or NULL. */
static const struct query_fields *earlier_fields(const struct continuous_change *change,
                                                 struct slice name, bool must_be_followed)
{
    const struct continuous_query *query = change->query;
    for (size_t i = 0; query && query->plan && i < query->definition->input_count; i++)
        if (slice_equal(operator_plan_summary(query->plan)->inputs[i].name, name) &&
            (query->definition->inputs[i].is_followed || !must_be_followed))
            return operator_plan_input_fields(query->plan, i);
    return NULL;
}

bool continuous_follow_plan_is_kept(const struct continuous_change *change)
{
    const struct continuous_definition *old = change->query ? change->query->definition : NULL;
    return old && continuous_definition_follows(old) &&
           slice_equal(old->statement.select, change->statement.select);
}

static enum err fields_find(const struct continuous_change *change,
                            const struct query_topic *opened, const struct operator_topic *topic,
                            struct query_fields *out)
{
    const struct continuous_follow_addition *addition = change->request.addition;
    const struct syntax_statement *source = topic->source;
    const struct query_fields *earlier = earlier_fields(change, topic->name, true);
    if (addition) {
        const struct operator_summary *summary = operator_plan_summary(change->query->plan);
        enum err err = earlier ? query_fields_copy(out, earlier) : ERR_OK;
        return err || !slice_equal(summary->inputs[addition->input].name, topic->name)
                   ? err
                   : fields_add(out, &addition->fields);
    }
    if (topic->view || !opened->engine->options->schemas_find ||
        (source && (source->column_count > 0 || source->options.envelope)))
        return ERR_OK;
    out->is_declared = true;
    enum err err = earlier ? fields_add(out, earlier) : ERR_OK;
    if (!err)
        err = subject_add(out, opened);
    return err || !source ? err : query_fields_declare(out, source, PLAN_MEANING_NEWEST);
}

enum err continuous_follow_plan_describe(struct continuous_change *change,
                                         const struct query_topic *opened,
                                         struct continuous_follow_topic **list,
                                         struct operator_topic *topic, struct diag *diag)
{
    const struct continuous_follow_topic *known = topic_find(*list, topic->name);
    if (!known) {
        struct continuous_follow_topic *added =
            arena_alloc_array(&change->arena, 1, sizeof(*added));
        enum err err = added ? fields_find(change, opened, topic, &added->fields) : ERR_NO_MEMORY;
        if (added) {
            added->name = topic->name;
            added->next = *list;
            known = *list = added;
        }
        if (err) {
            diag_set(diag, "The schema registry is not available.");
            return err;
        }
    }
    topic->fields = known->fields.count > 0 ? &known->fields : NULL;
    /* A query keeps the sources that it has copied, so an addition changes nothing else. */
    if (change->request.addition) {
        topic->source = NULL;
        topic->fields = topic->fields ? topic->fields : earlier_fields(change, topic->name, false);
    }
    return ERR_OK;
}

/* The planner renames the second of two columns with one name, which may be the table's. */
static enum err columns_check(struct continuous_change *change)
{
    const struct query_fields *before = operator_plan_fields(change->query->plan);
    const struct query_fields *after = operator_plan_fields(change->plan);
    for (size_t i = 0; i < after->count; i++) {
        struct slice name = slice_text(after->list[i].name);
        const char *mark = strrchr(after->list[i].name, ':');
        if (!mark || query_fields_find(before, name))
            continue;
        diag_set(&change->diag, "The query has another column named %.*s.",
                 (int)(mark - after->list[i].name), after->list[i].name);
        return ERR_INVALID;
    }
    return ERR_OK;
}

static bool uses_fields(const struct operator_plan *plan, size_t input)
{
    for (size_t i = 0; i < operator_plan_input_fields(plan, input)->count; i++)
        if (operator_plan_uses_field(plan, input, i))
            return true;
    return false;
}

enum err continuous_follow_plan_end(struct continuous_change *change,
                                    const struct continuous_follow_topic *list)
{
    const struct operator_summary *summary = operator_plan_summary(change->plan);
    struct continuous_definition *draft = &change->draft;
    if (strcmp(summary->kind, "pass") != 0 || summary->input_count != draft->input_count)
        return ERR_OK; /* the statement is refused later */
    /* The draft of a replacement shares its inputs with the running definition. */
    struct continuous_topic *inputs =
        arena_alloc_array(&change->arena, draft->input_count, sizeof(*inputs));
    if (!inputs)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < draft->input_count; i++) {
        const struct continuous_follow_topic *typed = topic_find(list, summary->inputs[i].name);
        inputs[i] = draft->inputs[i];
        inputs[i].is_followed = typed && typed->fields.count > 0 && uses_fields(change->plan, i);
    }
    draft->inputs = inputs;
    return change->request.addition ? columns_check(change) : ERR_OK;
}

void continuous_follow_plan_release(struct continuous_follow_topic *list)
{
    for (; list; list = list->next)
        query_fields_deinit(&list->fields);
}
