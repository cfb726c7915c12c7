// Starts the query or the definition of a portal, and buffers its rows.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/staleness.h"
#include "http/admin/sql.h"
#include "sql/postgres/catalog.h"
#include "sql/postgres/state.h"
#include "sql/postgres/typed.h"

#define ARENA_FIRST_SIZE   1024
#define CATALOG_LOG_GAP_NS UINT64_C(1000000000)
#define API                "PostgreSQL" /* in the audit log */

static bool no_memory(struct postgres_error *error)
{
    return postgres_command_fail(error, "53200", "%s", err_text(ERR_NO_MEMORY));
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static void portal_free(struct postgres_portal *portal)
{
    security_principal_unref(portal->principal);
    arena_deinit(&portal->arena);
    free(portal);
}

struct postgres_portal *postgres_portal_find(struct postgres_session *session, struct slice name)
{
    list_for_each (node, &session->portals) {
        struct postgres_portal *portal = LIST_ENTRY(node, struct postgres_portal, node);
        if (portal->name.data && slice_equal(portal->name, name))
            return portal;
    }
    return NULL;
}

void postgres_portal_close(struct postgres_portal *portal)
{
    if (!portal)
        return;
    CHECK(portal != portal->session->job.portal && portal != portal->session->job.source);
    postgres_release(portal->session, portal->charged + portal->rows.size - portal->rows_at);
    text_deinit(&portal->rows);
    list_remove(&portal->node);
    portal->session = NULL;
    if (portal->query)
        query_cancel(portal->query);
    else if (!portal->is_defining)
        portal_free(portal);
}

void postgres_portal_close_all(struct postgres_session *session, bool keeps_held)
{
    list_for_each_safe (node, following, &session->portals) {
        struct postgres_portal *portal = LIST_ENTRY(node, struct postgres_portal, node);
        if (portal != session->job.portal && !(keeps_held && portal->is_held))
            postgres_portal_close(portal);
    }
}

size_t postgres_portal_count_running(const struct postgres_session *session)
{
    size_t count = 0;
    list_for_each (node, &session->portals)
        count += LIST_ENTRY(node, struct postgres_portal, node)->query != NULL;
    return count;
}

bool postgres_portal_charge(struct postgres_portal *portal, struct postgres_error *error)
{
    size_t size = sizeof(*portal) + portal->arena.size_total;
    if (!postgres_charge(portal->session, size - portal->charged, error))
        return false;
    portal->charged = size;
    return true;
}

static bool make_room(struct postgres_session *session, struct slice name,
                      struct postgres_error *error)
{
    struct postgres_portal *old = name.data ? postgres_portal_find(session, name) : NULL;
    size_t count = 0;
    if (old && name.size > 0)
        return postgres_command_fail(error, "42P03", "The cursor \"%.200s\" already exists.",
                                     name.data);
    postgres_portal_close(old);
    list_for_each (node, &session->portals)
        count++;
    /* The unnamed portal is always allowed, so that the client can close the others. */
    return count < POSTGRES_PORTALS_MAX || name.size == 0 ||
           postgres_command_fail(error, "54000", "The connection has %d open cursors.",
                                 POSTGRES_PORTALS_MAX);
}

static bool parse(struct postgres_portal *portal, struct postgres_error *error)
{
    struct slice rest = portal->sql, text = postgres_command_next(&rest);
    portal->start = text.data ? (size_t)(text.data - portal->sql.data) : 0;
    if (postgres_command_next(&rest).data)
        return postgres_command_fail(error, "42601",
                                     "A prepared statement cannot have several statements.");
    if (postgres_command_parse(text, &portal->arena, &portal->command, error))
        return postgres_execute_is_allowed(portal->session, &portal->command, error);
    error->offset += portal->start;
    return false;
}

struct postgres_portal *postgres_portal_new(struct postgres_session *session, struct slice name,
                                            struct slice sql, struct postgres_error *error)
{
    if (!make_room(session, name, error))
        return NULL;
    struct postgres_portal *portal = calloc(1, sizeof(*portal));
    if (!portal) {
        (void)no_memory(error);
        return NULL;
    }
    portal->session = session;
    portal->postgres = session->postgres;
    arena_init(&portal->arena, 0);
    portal->arena.size_first = ARENA_FIRST_SIZE;
    portal->name = arena_copy(&portal->arena, name);
    portal->sql = arena_copy(&portal->arena, sql);
    list_push_front(&session->portals, &portal->node);
    bool is_copied = portal->sql.data && (portal->name.data || !name.data);
    if ((is_copied || no_memory(error)) && parse(portal, error) &&
        postgres_portal_charge(portal, error))
        return portal;
    postgres_portal_close(portal);
    return NULL;
}

/* --- rows ------------------------------------------------------------------------------------- */

void postgres_portal_add(struct postgres_portal *portal, struct slice messages)
{
    if (portal->error.code || !postgres_charge(portal->session, messages.size, &portal->error))
        return;
    text_add(&portal->rows, messages);
    if (!portal->rows.failed)
        return;
    postgres_release(portal->session, messages.size);
    (void)no_memory(&portal->error);
}

void postgres_portal_consume(struct postgres_portal *portal, size_t size)
{
    portal->rows_at += size;
    postgres_release(portal->session, size);
    size_t left = portal->rows.size - portal->rows_at;
    if (left == 0) {
        text_deinit(&portal->rows);
        portal->rows_at = 0;
    } else if (left <= portal->rows_at) {
        memmove(portal->rows.data, portal->rows.data + portal->rows_at, left);
        portal->rows.size = left;
        portal->rows_at = 0;
    }
    if (portal->query && portal->is_paused && left < POSTGRES_BUFFER_SIZE) {
        portal->is_paused = false;
        query_continue(portal->query);
    }
}

static struct slice take_body(struct slice *rest, uint8_t type)
{
    struct wire_postgres_frame frame;
    CHECK(wire_postgres_frame(*rest, SIZE_MAX, &frame) == ERR_OK && frame.type == type);
    *rest = slice_make(rest->data + frame.size, rest->size - frame.size);
    return frame.body;
}

static void on_output(void *arg, struct slice bytes)
{
    struct postgres_portal *portal = arg;
    if (!portal->is_described) {
        struct slice types = take_body(&bytes, 't');
        portal->types = arena_copy(&portal->arena, slice_make(types.data + 2, types.size - 2));
        postgres_typed_apply(portal->hints, (uint8_t *)portal->types.data, portal->types.size / 4);
        portal->description = arena_copy(&portal->arena, take_body(&bytes, 'T'));
        portal->is_described = portal->types.data && portal->description.data
                                   ? postgres_portal_charge(portal, &portal->error)
                                   : no_memory(&portal->error);
    }
    postgres_portal_add(portal, bytes);
    portal->is_paused = true;
    if (portal->error.code)
        query_cancel(portal->query);
    else
        postgres_portal_consume(portal, 0);
    if (portal == portal->session->job.source)
        postgres_wake(portal->session);
}

/* --- errors ----------------------------------------------------------------------------------- */

static const char *code_of_invalid(enum syntax_fault fault, size_t offset, bool has_begun)
{
    static const char *const codes[] = {
        [SYNTAX_FAULT_GRAMMAR] = "42601",      [SYNTAX_FAULT_NO_TABLE] = "42P01",
        [SYNTAX_FAULT_NO_COLUMN] = "42703",    [SYNTAX_FAULT_NO_FUNCTION] = "42883",
        [SYNTAX_FAULT_NO_PARAMETER] = "42P02", [SYNTAX_FAULT_NO_OBJECT] = "42704",
        [SYNTAX_FAULT_AMBIGUOUS] = "42702",    [SYNTAX_FAULT_EXISTS] = "42710",
        [SYNTAX_FAULT_READ_ONLY] = "25006",    [SYNTAX_FAULT_OVERFLOW] = "22003",
        [SYNTAX_FAULT_ZERO_DIVISOR] = "22012",
    };
    CHECK(fault < COUNT_OF(codes));
    if (fault != SYNTAX_FAULT_OTHER)
        return codes[fault];
    return offset != SIZE_MAX ? "42601" : has_begun ? "22000" : "42000";
}

static const char *code_of(enum err err)
{
    switch (err) {
    case ERR_ACCESS:
        return "42501";
    case ERR_TIMEOUT:
    case ERR_CANCELLED:
        return "57014";
    case ERR_LIMIT:
    case ERR_TOO_LARGE:
        return "54000";
    case ERR_NO_MEMORY:
        return "53200";
    case ERR_RECORD_INVALID:
        return "22P02";
    case ERR_OUT_OF_RANGE:
        return "72000"; /* snapshot too old */
    case ERR_NOT_FOUND:
        return "42P01";
    case ERR_FENCED:
        return "0A000";
    case ERR_IO:
    case ERR_CORRUPT:
        return "58030";
    default:
        return "55000";
    }
}

/* The log shows the operator which tool needs more of the catalog. */
static void note_catalog(struct postgres_portal *portal)
{
    struct postgres *postgres = portal->postgres;
    struct diag *message = &portal->error.message, reason = *message;
    uint64_t now_ns = core_now_ns(postgres->core);
    if (!portal->uses_catalog || !portal->session)
        return;
    diag_set(message, "%.400s Leat has only a part of PostgreSQL's catalog.", reason.text);
    if (now_ns < postgres->catalog_log_ns)
        return;
    postgres->catalog_log_ns = now_ns + CATALOG_LOG_GAP_NS;
    log_info(core_logger(postgres->core), "postgres",
             "a catalog query of the application \"%s\" failed: %s",
             portal->session->scope.current.values[POSTGRES_APPLICATION_NAME], reason.text);
}

static void set_error(struct postgres_portal *portal, enum err err, const char *message,
                      size_t offset, enum syntax_fault fault)
{
    if (portal->error.code)
        return;
    (void)postgres_command_fail(
        &portal->error,
        err == ERR_INVALID ? code_of_invalid(fault, offset, portal->is_described) : code_of(err),
        "%s", message);
    if (err == ERR_INVALID)
        note_catalog(portal);
    if (offset < portal->same_size && portal->command.query_offset != SIZE_MAX)
        portal->error.offset = portal->start + portal->command.query_offset + offset;
    /* The JDBC driver then prepares the statement again. */
    portal->error.routine = err == ERR_FENCED ? "RevalidateCachedQuery" : NULL;
}

/* --- queries ---------------------------------------------------------------------------------- */

static struct admin_actor actor_of(const struct postgres_portal *portal)
{
    return (struct admin_actor){.api = API, .principal = portal->principal, .peer = &portal->peer};
}

static enum syntax_dialect dialect_of(const struct postgres_portal *portal)
{
    return postgres_settings_dialect(&portal->session->scope.current);
}

static void on_end(struct postgres_portal *portal)
{
    if (portal->session && portal == portal->session->job.source)
        postgres_wake(portal->session);
    /* The thread of an abandoned query may still read the request. */
    else if (!portal->session && !query_is_abandoned(portal->postgres->query))
        portal_free(portal);
}

static void on_query_done(void *arg, const struct query_end *end)
{
    struct postgres_portal *portal = arg;
    const struct admin_actor actor = actor_of(portal);
    if (query_is_abandoned(portal->postgres->query) && portal->session) {
        postgres_fatal(portal->session, "57P01", "The server is stopping.");
        return;
    }
    portal->query = NULL;
    /* The query may have missed topics, which vanish before the connections are closed. */
    if (broker_cluster_has_left(portal->postgres->core) && portal->session)
        postgres_fatal(portal->session, "57P01", "The server is stopping.");
    if (end->err == ERR_ACCESS)
        admin_audit_query(portal->postgres->core, &actor, end->message);
    if (end->err)
        set_error(portal, end->err, end->message, end->offset, end->fault);
    on_end(portal);
}

/* Checks that the user may still start statements here. */
static bool authorize(struct postgres_portal *portal, struct broker_caller *out)
{
    struct postgres_session *session = portal->session;
    portal->is_started = true;
    if (!postgres_renew(session))
        return postgres_command_fail(&portal->error, "28000", "The user was removed or changed.");
    if (broker_staleness_refuses(portal->postgres->core, session->principal))
        return postgres_command_fail(&portal->error, "57P03", BROKER_STALENESS_REASON);
    portal->principal = security_principal_ref(session->principal);
    portal->peer = *conn_peer_address(session->conn);
    const struct admin_actor actor = actor_of(portal);
    admin_sql_caller(&actor, out);
    return true;
}

static bool translate(struct postgres_portal *portal, struct postgres_catalog_result *result)
{
    struct postgres_session *session = portal->session;
    const struct postgres_catalog_session names = {.user = session->principal->name,
                                                   .database = text_slice(&session->database),
                                                   .id = session->id,
                                                   .settings = &session->scope.current,
                                                   .request = &portal->request};
    if (postgres_portal_count_running(session) >= POSTGRES_RUNNING_MAX)
        return postgres_command_fail(&portal->error, "54000",
                                     "The connection has %d cursors whose queries are running. "
                                     "Close one of them.",
                                     POSTGRES_RUNNING_MAX);
    /* The zone is in the cache since it was set. */
    CHECK(postgres_settings_zone(&portal->postgres->zones,
                                 names.settings->values[POSTGRES_TIME_ZONE], &portal->request.zone,
                                 portal->zone_name));
    bool is_done =
        postgres_catalog_translate(&names, portal->command.query, result, &portal->error);
    portal->same_size = result->same_size;
    portal->uses_catalog = result->uses_catalog;
    if (!is_done) {
        note_catalog(portal);
        return false;
    }
    portal->hints = arena_copy(&portal->arena, slice_or_empty(text_slice(&result->hints)));
    return portal->hints.data || no_memory(&portal->error);
}

void postgres_portal_start(struct postgres_portal *portal, enum query_postgres_mode mode)
{
    struct broker_caller caller;
    struct postgres_catalog_result result = {0};
    portal->request.mode = mode;
    portal->request.has_header = mode >= QUERY_POSTGRES_COPY && portal->command.has_header;
    if (authorize(portal, &caller) && translate(portal, &result))
        portal->query =
            query_start(portal->postgres->query,
                        &(struct query_request){.sql = text_slice(&result.sql),
                                                .dialect = dialect_of(portal),
                                                .format = QUERY_FORMAT_POSTGRES,
                                                .postgres = &portal->request,
                                                .time_zone = slice_text(portal->zone_name),
                                                .caller = &caller,
                                                .output = on_output,
                                                .done = on_query_done,
                                                .arg = portal});
    text_deinit(&result.sql);
    text_deinit(&result.hints);
    if (!portal->query && !portal->error.code)
        (void)postgres_command_fail(&portal->error, "53000", "%s",
                                    query_refusal(portal->command.query));
}

/* --- definitions ------------------------------------------------------------------------------ */

static void take_result(struct postgres_portal *portal, const struct continuous_result *result)
{
    struct postgres_session *session = portal->session;
    struct text rows = {0};
    if (result->err) {
        set_error(portal, result->err, result->message.text, result->offset, result->fault);
        return;
    }
    if (result->operation && result->message.text[0])
        postgres_protocol_notice(session, "NOTICE", "00000", result->message.text);
    if (result->is_stored && session->status == 'T' && !portal->command.may_wait)
        postgres_protocol_notice(session, "WARNING", "01000",
                                 "The statement has taken effect, and ROLLBACK does not undo it.");
    for (size_t i = 0; i < result->plan_count && !result->operation; i++) {
        size_t at = wire_postgres_begin(&rows, 'D');
        wire_postgres_add_int16(&rows, 1);
        wire_postgres_add_value(&rows, result->plan[i]);
        wire_postgres_end(&rows, at);
    }
    if (rows.failed)
        (void)no_memory(&portal->error);
    postgres_portal_add(portal, text_slice(&rows));
    text_deinit(&rows);
}

static void on_definition_done(void *arg, const struct continuous_result *result)
{
    struct postgres_portal *portal = arg;
    const struct admin_actor actor = actor_of(portal);
    portal->is_defining = false;
    admin_audit_definition(portal->postgres->core, &actor, result);
    if (portal->session)
        take_result(portal, result);
    on_end(portal);
}

void postgres_portal_define(struct postgres_portal *portal)
{
    struct slice rest = portal->sql;
    struct broker_caller caller;
    if (!authorize(portal, &caller))
        return;
    portal->is_defining = true;
    portal->same_size = SIZE_MAX;
    continuous_execute(
        portal->postgres->continuous,
        &(struct continuous_request){.sql = postgres_command_next(&rest),
                                     .dialect = dialect_of(portal),
                                     .caller = &caller,
                                     .is_read_only = portal->postgres->options.is_read_only,
                                     .done = on_definition_done,
                                     .arg = portal});
}
