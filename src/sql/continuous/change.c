// Queues statements, checks them against the catalogue, and answers them.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/change.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/registry/node.h"
#include "broker/tenant.h"
#include "lib/base/point.h"
#include "lib/database/database.h"
#include "lib/s3/s3.h"
#include "sql/continuous/follow.h"
#include "sql/continuous/retention.h"
#include "sql/continuous/rights.h"
#include "sql/continuous/shared.h"
#include "sql/continuous/task.h"
#include "sql/query/computed.h"

#define APPLY_NS_MAX UINT64_C(5000000000)

static const struct {
    const char *kind, *noun;
    uint8_t key;
} objects[] = {
    [SYNTAX_SOURCE] = {"source", "source", CONTINUOUS_KEY_SOURCE},
    [SYNTAX_VIEW] = {"view", "materialized view", CONTINUOUS_KEY_QUERY},
    [SYNTAX_SINK] = {"sink", "sink", CONTINUOUS_KEY_QUERY},
    [SYNTAX_PLAIN_VIEW] = {"plain view", "view", CONTINUOUS_KEY_PLAIN},
    [SYNTAX_FUNCTION] = {"function", "function", CONTINUOUS_KEY_FUNCTION},
};

const char *continuous_change_noun(enum syntax_object object)
{
    return objects[object].noun;
}

/* --- results ---------------------------------------------------------------------------------- */

enum err continuous_change_fail(struct continuous_change *change, enum err err, const char *format,
                                ...)
{
    struct diag *message = &change->result.message;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message->text, sizeof(message->text), format, arguments);
    va_end(arguments);
    return change->result.err = err;
}

enum err continuous_change_fail_for_memory(struct continuous_change *change)
{
    return continuous_change_fail(change, ERR_NO_MEMORY,
                                  "The server is low on memory. Try again later.");
}

/* Puts the confirmation before a note that the result may have. */
static void confirm(struct continuous_change *change)
{
    struct continuous_result *result = &change->result;
    const struct diag note = result->message;
    if (result->err || !result->action || strcmp(result->action, "unchanged") == 0)
        return;
    diag_set(&result->message, "%c%s %s %s.%s%s", result->action[0] - 'a' + 'A', result->action + 1,
             objects[change->statement.object].noun, (const char *)result->name.data,
             note.text[0] ? " " : "", note.text);
}

/* Has the statement run again before any other. */
static void requeue(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    operator_plan_free(change->plan);
    change->plan = NULL;
    change->query = NULL;
    change->draft = (struct continuous_definition){0};
    change->is_removing = false;
    change->step = 0;
    if (!change->result.is_stored)
        change->result.message.text[0] = 0;
    list_push_front(&continuous->statements, &change->node);
    continuous->statement_count++;
    continuous->change = NULL;
    continuous_proceed(continuous);
}

void continuous_change_end(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    size_t *offset = &change->result.offset;
    if (change->has_more && !change->result.err && continuous->is_stopping)
        (void)continuous_change_fail(change, ERR_CLOSED, "The server is stopping.");
    if (change->has_more && !change->result.err) {
        change->part_count++;
        change->result.is_stored = false;
        requeue(change);
        return;
    }
    change->result.is_stored |= change->part_count > 0;
    if (change->statement.cascades && change->part_count > 0 && !change->result.message.text[0])
        diag_set(&change->result.message, "CASCADE has dropped %zu more that depended on it.",
                 change->part_count);
    confirm(change);
    if (*offset != SIZE_MAX && *offset > change->added_at)
        *offset -= MIN(change->added_size, *offset - change->added_at);
    if (change->request.done)
        change->request.done(change->request.arg, &change->result);
    if (continuous->change == change) {
        continuous->change = NULL;
        continuous_proceed(continuous);
    }
    security_principal_unref(change->caller.principal);
    operator_plan_free(change->plan);
    text_deinit(&change->value);
    arena_deinit(&change->arena);
    free(change);
}

static void answer(struct continuous_change *change)
{
    core_timer_cancel(change->continuous->core, &change->timer);
    list_remove(&change->node);
    continuous_change_end(change);
}

static void answer_unconfirmed(struct core *core, struct core_timer *timer)
{
    struct continuous_change *change = CONTAINER_OF(timer, struct continuous_change, timer);
    const struct diag note = change->result.message;
    SOMETIMES("continuous: a node does not confirm a statement", true);
    diag_set(&change->result.message,
             "A node that runs it has not confirmed this yet, and may still process records as "
             "before.%s%s",
             note.text[0] ? " " : "", note.text);
    answer(change);
}

void continuous_change_end_when_applied(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    const char *action = change->result.err ? NULL : change->result.action;
    change->offset = change->query->offset;
    if (!action || (strcmp(action, "paused") != 0 && strcmp(action, "replaced") != 0) ||
        continuous->is_stopping || continuous_status_is_applied(change->query, change->offset)) {
        continuous_change_end(change);
        return;
    }
    /* Statuses are applied only between changes. */
    change->query = NULL;
    list_push_back(&continuous->answers, &change->node);
    core_timer_init(&change->timer, answer_unconfirmed);
    core_timer_set(continuous->core, &change->timer, core_now_ns(continuous->core) + APPLY_NS_MAX);
    continuous->change = NULL;
    continuous_proceed(continuous);
}

void continuous_change_answer(struct continuous *continuous)
{
    list_for_each_safe (node, following, &continuous->answers) {
        struct continuous_change *change = LIST_ENTRY(node, struct continuous_change, node);
        const struct continuous_query *query = map_get(&continuous->by_key, change->key);
        if (!query || continuous_status_is_applied(query, change->offset))
            answer(change);
    }
}

void continuous_change_repeat(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    if (!change->request.done || continuous->is_stopping) {
        (void)continuous_change_fail(change, ERR_CLOSED, "The server is stopping.");
        continuous_change_end(change);
        return;
    }
    SOMETIMES("continuous: a statement conflicts with another node", true);
    requeue(change);
}

void continuous_change_submit(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    enum err err = continuous_threads_start(&continuous->threads, continuous->options.query);
    if (err)
        change->job.done(&change->job, err);
    else
        continuous_threads_submit(&continuous->threads, &change->job, true);
}

/* --- names and rights ------------------------------------------------------------------------- */

enum err continuous_change_name(struct continuous_change *change, struct slice name,
                                struct continuous_topic *out)
{
    struct slice stored = broker_tenant_topic(change->caller.principal, name, &change->arena);
    if (!stored.data)
        return continuous_change_fail_for_memory(change);
    if (broker_topic_name_validate(name) != BROKER_TOPIC_NAME_OK ||
        broker_topic_name_is_hidden(name) || broker_query_names_has(name) ||
        stored.size > BROKER_TOPIC_NAME_SIZE_MAX)
        return continuous_change_fail(
            change, ERR_INVALID,
            "The name %.*s cannot be used. Like the name of a topic, it must consist of at most %d "
            "ASCII letters, digits, '.', '_' and '-', and must not be reserved for the server.",
            (int)MIN(name.size, (size_t)BROKER_TOPIC_NAME_SIZE_MAX), (const char *)name.data,
            BROKER_TOPIC_NAME_SIZE_MAX);
    *out = (struct continuous_topic){0};
    return continuous_definition_name(out, stored, &change->arena)
               ? ERR_OK
               : continuous_change_fail_for_memory(change);
}

enum err continuous_change_select(struct continuous_change *change, uint8_t kind,
                                  struct slice stored)
{
    uint8_t *key = arena_alloc(&change->arena, 1 + stored.size);
    if (!key)
        return continuous_change_fail_for_memory(change);
    key[0] = kind;
    memcpy(key + 1, stored.data, stored.size);
    change->key = slice_make(key, 1 + stored.size);
    change->query = continuous_find(change->continuous, kind, stored);
    return ERR_OK;
}

enum err continuous_change_authorize(struct continuous_change *change,
                                     enum security_acl_operation operation,
                                     const struct continuous_topic *topic)
{
    struct slice user = change->caller.principal->name;
    if (continuous_rights_allows(change->continuous, &change->caller, operation, topic->stored))
        return ERR_OK;
    return continuous_change_fail(change, ERR_ACCESS, "%.*s may not %s the topic %s.",
                                  (int)user.size, (const char *)user.data,
                                  operation == SECURITY_ACL_CREATE   ? "create"
                                  : operation == SECURITY_ACL_DELETE ? "delete"
                                                                     : "alter",
                                  topic->name);
}

enum err continuous_change_check_shared(struct continuous_change *change,
                                        const struct continuous_topic *topic)
{
    struct core *core = change->continuous->core;
    if (broker_topic_find(core, BROKER_SCOPE_CLUSTER, topic->stored) ||
        !broker_topic_find(core, BROKER_SCOPE_LOCAL, topic->stored))
        return ERR_OK;
    return continuous_change_fail(
        change, ERR_INVALID,
        "%s exists only on this node. A query can run on any node of the cluster, so it must use "
        "the cluster's topics and streams.",
        topic->name);
}

/* A view takes its topic with it, so even its creator needs the right to delete that. */
static enum err authorize_existing(struct continuous_change *change,
                                   const struct continuous_topic *name)
{
    const struct continuous_definition *definition = change->query->definition;
    if (change->statement.verb == SYNTAX_DROP && definition->statement.object == SYNTAX_VIEW)
        return continuous_change_authorize(change, SECURITY_ACL_DELETE, &definition->target);
    if (continuous_rights_is_creator(definition, &change->caller))
        return ERR_OK;
    if (!continuous_rights_is_external(definition))
        return continuous_change_authorize(change, SECURITY_ACL_ALTER,
                                           definition->target.name ? &definition->target : name);
    for (size_t i = 0; i < definition->input_count; i++)
        if (!continuous_rights_allows(change->continuous, &change->caller, SECURITY_ACL_ALTER,
                                      definition->inputs[i].stored))
            return continuous_change_fail(change, ERR_ACCESS,
                                          "Only its creator, and users with ALTER on its sources, "
                                          "may change this sink.");
    return ERR_OK;
}

/* --- statements ------------------------------------------------------------------------------- */

static enum err check_room(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    bool is_function = change->statement.object == SYNTAX_FUNCTION;
    int count = 0, count_max = is_function ? CONTINUOUS_FUNCTIONS_MAX : CONTINUOUS_DEFINITIONS_MAX;
    list_for_each (node, &continuous->queries) {
        const struct continuous_definition *other =
            LIST_ENTRY(node, struct continuous_query, node)->definition;
        count += (other->statement.object == SYNTAX_FUNCTION) == is_function &&
                 continuous_rights_is_in_account(other, change->caller.principal->account);
    }
    if (count >= count_max)
        return continuous_change_fail(change, ERR_INVALID, "An account can have at most %d %s.",
                                      count_max,
                                      is_function ? "functions" : "sources, views and sinks");
    return budget_admits(reactor_budget(continuous->options.reactor))
               ? ERR_OK
               : continuous_change_fail_for_memory(change);
}

/* Ends a statement that cannot apply, which IF EXISTS or IF NOT EXISTS turns into a success. */
static enum err refuse(struct continuous_change *change, bool is_tolerated, const char *why)
{
    const struct syntax_statement *statement = &change->statement;
    enum syntax_object object =
        change->query ? change->query->definition->statement.object : statement->object;
    change->result.action = "unchanged";
    change->result.offset = statement->name_offset;
    (void)continuous_change_fail(change, is_tolerated ? ERR_OK : ERR_INVALID, "The %s %s %s.",
                                 objects[object].noun, (const char *)statement->name.data, why);
    return ERR_INVALID;
}

/* Checks that the name is defined or free, as the statement requires. */
static enum err check_existence(struct continuous_change *change,
                                const struct continuous_topic *name)
{
    const struct syntax_statement *statement = &change->statement;
    bool creates = statement->verb == SYNTAX_CREATE;
    if (!change->query)
        return creates ? check_room(change)
                       : refuse(change, statement->if_exists, "does not exist");
    const struct continuous_definition *definition = change->query->definition;
    if (definition->statement.object != statement->object)
        return refuse(change, false, "has this name");
    if (definition->phase == CONTINUOUS_DROPPING && statement->verb != SYNTAX_DROP)
        return refuse(change, false, "is being dropped");
    if (creates && !statement->or_replace) {
        change->result.fault = SYNTAX_FAULT_EXISTS;
        return refuse(change, statement->if_not_exists, "already exists");
    }
    if (definition->is_unreadable && statement->verb != SYNTAX_DROP)
        return refuse(change, false,
                      "can only be dropped, because this version cannot read its definition");
    return statement->object == SYNTAX_SOURCE ? ERR_OK : authorize_existing(change, name);
}

static enum err widen_times(struct continuous_change *change)
{
    struct syntax_statement *source = &change->draft.statement;
    struct syntax_error error = {0};
    if ((source->options.has_dialect ? source->options.dialect : change->request.dialect) !=
        SYNTAX_POSTGRES)
        return ERR_OK;
    enum err err =
        syntax_dialect_widen(&change->arena, source,
                             change->query ? &change->query->definition->statement : NULL, &error);
    return err ? continuous_change_fail(change, err, "%s", error.diag.text) : ERR_OK;
}

static enum err prepare_source(struct continuous_change *change,
                               const struct continuous_topic *topic)
{
    const struct broker_topic *found =
        broker_topic_find(change->continuous->core, BROKER_SCOPE_BOTH, topic->stored);
    if (found)
        return continuous_change_check_shared(change, topic) ||
                       continuous_retention_check_source(change, found, topic->name)
                   ? change->result.err
                   : widen_times(change);
    change->result.offset = change->statement.name_offset;
    change->result.fault = SYNTAX_FAULT_NO_TABLE;
    return continuous_change_fail(
        change, ERR_INVALID,
        "There is no topic %s. A source describes an existing topic; create the topic first.",
        topic->name);
}

/* Resuming a query that has reported lost input is the agreement to go on without it. */
static enum err prepare_resume(struct continuous_change *change)
{
    bool has_loss = false;
    continuous_status_refresh(change->query);
    for (size_t i = 0; i < change->query->task_count; i++)
        has_loss |= change->query->tasks[i].halt == CONTINUOUS_HALT_LOSS;
    change->draft.is_paused = false;
    change->draft.skip_count += has_loss;
    return continuous_create_dead_topic(change);
}

/* Fills in the draft, except for what continuous_create_begin() adds. */
static enum err prepare(struct continuous_change *change, const struct continuous_topic *name)
{
    const struct syntax_statement *statement = &change->statement;
    struct continuous_definition *draft = &change->draft;
    const char **action = &change->result.action;
    if (change->query)
        *draft = *change->query->definition;
    else
        draft->created_ms = core_wall_ms(change->continuous->core);
    switch (statement->verb) {
    case SYNTAX_PAUSE:
        *action = "paused";
        draft->is_paused = true;
        return ERR_OK;
    case SYNTAX_RESUME:
        *action = "resumed";
        return prepare_resume(change);
    case SYNTAX_DROP:
        *action = "dropped";
        change->is_removing = !syntax_is_continuous(statement);
        return change->is_removing ? ERR_OK : continuous_drop_prepare(change);
    case SYNTAX_RENAME:
        *action = "renamed";
        return continuous_plain_rename(change);
    case SYNTAX_REFRESH:
        *action = "refreshed";
        return ERR_OK;
    default:
        *action = change->query ? "replaced" : "created";
        draft->statement = *statement;
        if (!change->request.addition)
            draft->creator = continuous_rights_creator(&change->caller);
        if (statement->object == SYNTAX_FUNCTION)
            return continuous_function_check_name(change, name);
        if (statement->object == SYNTAX_PLAIN_VIEW && !change->query)
            return continuous_plain_check_name(change, name);
        return statement->object == SYNTAX_SOURCE ? prepare_source(change, name) : ERR_OK;
    }
}

static enum err check_server(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    const struct broker_topic *topic =
        broker_topic_find(continuous->core, BROKER_SCOPE_LOCAL, SLICE_LITERAL(CONTINUOUS_TOPIC));
    if (continuous->load_err)
        return continuous_change_fail(
            change, ERR_LOADING, "The definitions of the queries cannot be read: %s.",
            continuous->load_err == ERR_MOVED ? "their topic has no leader that this node reaches"
                                              : err_text(continuous->load_err));
    if (continuous->options.is_member && !continuous->shared)
        return continuous_change_fail(change, ERR_INVALID,
                                      "This node leads no partitions, so it runs no queries. Send "
                                      "the statement to a node with leat.cluster.member=broker.");
    if (topic && !topic->internal && !continuous->shared)
        return continuous_change_fail(change, ERR_INVALID,
                                      "A client has created the topic " CONTINUOUS_TOPIC
                                      ", whose name continuous queries need. Delete that topic.");
    return ERR_OK;
}

/* A node of the previous release would ignore a definition that it cannot parse. */
static enum err check_releases(struct continuous_change *change)
{
    struct diag why;
    enum err err = change->statement.is_after_0_6
                       ? broker_registry_node_check_level(change->continuous->core,
                                                          "The statement has a newer form", &why)
                       : ERR_OK;
    if (err == ERR_NO_MEMORY)
        return continuous_change_fail_for_memory(change);
    return err ? continuous_change_fail(change, ERR_INVALID, "%s.", why.text) : ERR_OK;
}

/* Only a stored statement may leave that choice to the option idle. */
static enum err check_idle(struct continuous_change *change)
{
    const struct syntax_options *options = &change->statement.options;
    if (change->request.addition || !options->advances_when_idle || options->has_on_idle ||
        options->idle_ms == 0)
        return ERR_OK;
    return continuous_change_fail(
        change, ERR_INVALID,
        "The option idle needs the option on_idle. With 'advance' the clock closes windows while "
        "the whole input is silent, and with 'wait' only later records close them.");
}

static enum err look_up(struct continuous_change *change, struct continuous_topic *out_name)
{
    bool is_source = change->statement.object == SYNTAX_SOURCE;
    *out_name = (struct continuous_topic){0};
    enum err err = continuous_change_name(change, change->statement.name, out_name);
    if (err)
        return err;
    uint8_t kind = objects[change->statement.object].key;
    err = continuous_change_select(change, kind, out_name->stored);
    if (err)
        return err;
    if (kind == CONTINUOUS_KEY_FUNCTION)
        continuous_function_match(change);
    /* All views and sinks share their names. */
    else if (!change->query && !is_source)
        change->query = continuous_find(change->continuous,
                                        kind == CONTINUOUS_KEY_PLAIN ? CONTINUOUS_KEY_QUERY
                                                                     : CONTINUOUS_KEY_PLAIN,
                                        out_name->stored);
    /* A source changes what every query of the topic returns. */
    return is_source ? continuous_change_authorize(change, SECURITY_ACL_ALTER, out_name) : ERR_OK;
}

static void begin(struct continuous_change *change)
{
    const struct syntax_statement *statement = &change->statement;
    struct continuous_topic name;
    change->has_more = false;
    enum err err = check_server(change);
    if (!err)
        err = check_releases(change);
    if (!err)
        err = check_idle(change);
    if (!err)
        err = look_up(change, &name);
    if (!err && change->request.addition)
        err = continuous_follow_admit(change);
    if (statement->is_explain)
        change->query = NULL;
    else if (!err)
        err = check_existence(change, &name);
    if (!err)
        err = prepare(change, &name);
    if (err)
        continuous_change_end(change);
    else if (statement->verb == SYNTAX_CREATE && syntax_is_continuous(statement))
        continuous_create_begin(change);
    else if (statement->verb == SYNTAX_CREATE && statement->object == SYNTAX_PLAIN_VIEW)
        continuous_plain_create(change);
    else if (statement->verb == SYNTAX_CREATE && statement->object == SYNTAX_FUNCTION)
        continuous_function_create(change);
    else if (statement->verb == SYNTAX_REFRESH)
        continuous_refresh_begin(change);
    else
        continuous_settle_store(change);
}

/* Continues a statement that has been stored, after another node has changed the catalogue. */
static void resume(struct continuous_change *change)
{
    change->query = map_get(&change->continuous->by_key, change->key);
    bool is_drop = change->statement.verb == SYNTAX_DROP;
    bool is_gone = !change->query || change->query->definition->phase == CONTINUOUS_DROPPING;
    if (is_gone && !is_drop && !change->result.err)
        (void)continuous_change_fail(change, ERR_INVALID,
                                     "Another node has dropped the query meanwhile.");
    if (change->query && (is_gone || !is_drop))
        continuous_settle(change);
    else
        continuous_change_end(change);
}

/* --- the queue -------------------------------------------------------------------------------- */

static struct continuous_change *change_new(struct continuous *continuous)
{
    struct continuous_change *change = calloc(1, sizeof(*change));
    if (!change)
        return NULL;
    change->continuous = continuous;
    change->result.offset = SIZE_MAX;
    change->result.fault = SYNTAX_FAULT_OTHER;
    arena_init(&change->arena, 0);
    text_init(&change->value);
    return change;
}

void continuous_change_settle(struct continuous_query *query)
{
    struct continuous *continuous = query->continuous;
    continuous->change = change_new(continuous);
    if (!continuous->change) {
        continuous_delay(query);
        continuous_proceed(continuous);
        return;
    }
    continuous->change->query = query;
    continuous->change->key = query->key;
    continuous_settle(continuous->change);
}

void continuous_change_next(struct continuous *continuous)
{
    struct list *node = list_pop_front(&continuous->statements);
    if (!node)
        return;
    continuous->statement_count--;
    continuous->change = LIST_ENTRY(node, struct continuous_change, node);
    if (continuous->change->result.is_stored)
        resume(continuous->change);
    else
        begin(continuous->change);
}

void continuous_change_refuse_all(struct continuous *continuous)
{
    struct list *node;
    if (continuous->change)
        atomic_store(&continuous->change->job.meter.is_cancelled, true);
    if (continuous->change && continuous->change->bucket)
        s3_client_cancel(continuous->change->bucket);
    if (continuous->change && continuous->change->database)
        continuous->change->database->ops->cancel(continuous->change->database);
    while ((node = list_pop_front(&continuous->answers)))
        answer_unconfirmed(continuous->core,
                           &LIST_ENTRY(node, struct continuous_change, node)->timer);
    while ((node = list_pop_front(&continuous->statements))) {
        struct continuous_change *change = LIST_ENTRY(node, struct continuous_change, node);
        (void)continuous_change_fail(change, ERR_CLOSED, "The server is stopping.");
        continuous_change_end(change);
    }
}

/* The switch has no default, so that a new verb without an action does not compile. */
static enum audit_action audit_action_of(enum syntax_verb verb)
{
    switch (verb) {
    case SYNTAX_CREATE:
        return AUDIT_QUERY_CREATE;
    case SYNTAX_DROP:
        return AUDIT_QUERY_DROP;
    case SYNTAX_PAUSE:
        return AUDIT_QUERY_PAUSE;
    case SYNTAX_RESUME:
        return AUDIT_QUERY_RESUME;
    case SYNTAX_RENAME:
        return AUDIT_QUERY_RENAME;
    case SYNTAX_REFRESH:
        return AUDIT_QUERY_REFRESH;
    case SYNTAX_QUERY:
        break;
    }
    return AUDIT_EXEMPT_READ;
}

static enum err admit(struct continuous_change *change)
{
    const struct syntax_statement *statement = &change->statement;
    struct continuous_result *result = &change->result;
    struct syntax_error error = {0};
    enum err err = syntax_parse(&change->arena, change->request.sql, &change->statement, &error);
    change->added_at = statement->options_offset;
    if (!err)
        err = syntax_dialect_apply(&change->arena, change->request.dialect, &change->statement,
                                   &error);
    if (!err)
        change->added_size = statement->text.size - change->request.sql.size;
    if (!err && statement->verb == SYNTAX_CREATE)
        err = query_computed_check(statement, core_os(change->continuous->core), &error);
    if (err) {
        result->offset = error.offset;
        result->fault = error.fault;
        return continuous_change_fail(change, err, "%s", error.diag.text);
    }
    if (statement->verb == SYNTAX_QUERY ||
        (statement->is_explain && statement->object == SYNTAX_SOURCE))
        return continuous_change_fail(change, ERR_INVALID,
                                      "Only a materialized view or a sink can be explained.");
    result->kind = objects[statement->object].kind;
    result->name = statement->name;
    result->statement = statement->text;
    result->audit_action = audit_action_of(statement->verb);
    if (!statement->is_explain)
        result->operation = statement->verb == SYNTAX_CREATE ? "create"
                            : statement->verb == SYNTAX_DROP ? "drop"
                                                             : "alter";
    if (change->request.is_read_only && !statement->is_explain)
        return continuous_change_fail(change, ERR_ACCESS,
                                      "The console is read-only, so nothing can be changed here.");
    if (change->continuous->is_stopping ||
        change->continuous->statement_count >= CONTINUOUS_STATEMENTS_MAX)
        return continuous_change_fail(
            change, ERR_BUSY, "Too many statements are waiting, or the server is stopping.");
    return ERR_OK;
}

void continuous_execute(struct continuous *continuous, const struct continuous_request *request)
{
    static const struct continuous_result no_memory = {
        .err = ERR_NO_MEMORY, .message = {"The server is low on memory."}, .offset = SIZE_MAX};
    struct continuous_change *change = change_new(continuous);
    if (!change) {
        request->done(request->arg, &no_memory);
        return;
    }
    change->request = *request;
    change->caller = *request->caller;
    security_principal_ref(change->caller.principal);
    if (admit(change)) {
        continuous_change_end(change);
        return;
    }
    list_push_back(&continuous->statements, &change->node);
    continuous->statement_count++;
    if (continuous->shared)
        continuous_shared_sync(continuous->shared);
    continuous_proceed(continuous);
}
