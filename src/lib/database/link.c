// Loads libpq, and drives its nonblocking calls.
// SPDX-License-Identifier: Apache-2.0
#include "lib/database/link.h"

#include <dlfcn.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "lib/base/units.h"
#include "lib/os/os.h"

#define LIBRARY        "libpq.so.5"
#define RAISE_FUNCTION "exec_stmt_raise" /* the server's source of the errors of RAISE */
/* No file can have this path. libpq replaces an empty one by a file in the home directory. */
#define NO_FILE "/dev/null/none"

/* --- the library ------------------------------------------------------------------------------ */

/* No option overrides PGSERVICE, and later versions add variables, so all of them are removed. */
static bool environment_clear(const struct database_link_library *lib)
{
    static const char *const unlisted[] = {"PGSERVICE", "PGREQUIRESSL", "PGTZ", "PGDATESTYLE",
                                           "PGGEQO"};
    for (size_t i = 0; i < COUNT_OF(unlisted); i++)
        (void)unsetenv(unlisted[i]);
    PQconninfoOption *options = lib->PQconndefaults();
    if (!options)
        return false;
    for (const PQconninfoOption *option = options; option->keyword; option++)
        if (option->envvar)
            (void)unsetenv(option->envvar);
    lib->PQconninfoFree(options);
    return true;
}

enum err database_link_load(struct database_link_library *lib, struct diag *diag)
{
    void *handle = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    void *found = handle;
#define LOAD(name)                                                                                 \
    found = found ? dlsym(handle, #name) : NULL;                                                   \
    memcpy(&lib->name, &found, sizeof(found));
    DATABASE_LINK_FUNCTIONS(LOAD)
#undef LOAD
    if (!found) {
        diag_set(diag, "an endpoint of PostgreSQL needs libpq (Debian: libpq5): %s", dlerror());
        return ERR_UNSUPPORTED;
    }
    diag_set(diag, "libpq could not be initialized");
    return environment_clear(lib) ? ERR_OK : ERR_NO_MEMORY;
}

/* --- waiting ---------------------------------------------------------------------------------- */

bool database_link_init(struct database_link *link, const struct database_link_library *lib)
{
    struct os *os = lib->os;
    *link = (struct database_link){
        .lib = lib, .poll_fd = os->ops->poll_create(os), .event_fd = os->ops->event_create(os)};
    return link->poll_fd >= 0 && link->event_fd >= 0 &&
           os->ops->poll_set(os, link->poll_fd, link->event_fd, EPOLLIN, 0, true) == 0;
}

void database_link_deinit(struct database_link *link)
{
    struct os *os = link->lib->os;
    database_link_disconnect(link);
    if (link->poll_fd >= 0)
        (void)os->ops->close(os, link->poll_fd);
    if (link->event_fd >= 0)
        (void)os->ops->close(os, link->event_fd);
}

void database_link_cancel(struct database_link *link)
{
    atomic_store(&link->is_cancelled, true);
    (void)link->lib->os->ops->event_signal(link->lib->os, link->event_fd);
}

static void deadline_set(struct database_link *link)
{
    struct os *os = link->lib->os;
    link->deadline_ns = os->ops->mono_ns(os) + link->endpoint->timeout_ms * NS_PER_MS;
}

/* The socket is registered for each wait, because libpq replaces it while it connects. */
static enum err socket_wait(struct database_link *link, uint32_t events)
{
    struct os *os = link->lib->os;
    struct os_event event;
    int fd = link->lib->PQsocket(link->conn), count = 0;
    if (fd < 0 || os->ops->poll_set(os, link->poll_fd, fd, events, 0, true) < 0)
        return ERR_OFFLINE;
    for (uint64_t now_ns; count == 0 && (now_ns = os->ops->mono_ns(os)) < link->deadline_ns;)
        count =
            os->ops->poll_wait(os, link->poll_fd, &event, 1, (int64_t)(link->deadline_ns - now_ns));
    (void)os->ops->poll_set(os, link->poll_fd, fd, 0, 0, false);
    if (atomic_load(&link->is_cancelled))
        return ERR_CANCELLED;
    return count > 0 ? ERR_OK : count == 0 ? ERR_TIMEOUT : ERR_OFFLINE;
}

/* Describes a failure of the connection, and closes it. */
static enum err link_fail(struct database_link *link, enum err err, struct diag *diag)
{
    const char *name = (const char *)link->endpoint->name.data;
    const char *why = err == ERR_OFFLINE ? link->lib->PQerrorMessage(link->conn) : err_text(err);
    /* The start of libpq's message contains the address, which only the operator may see. */
    const char *cause = strstr(why, " failed: ");
    why = cause ? cause + strlen(" failed: ") : why;
    if (strstr(why, "host name"))
        why = "its host name is unknown, or is not that of its certificate";
    if (err == ERR_TIMEOUT)
        diag_set(diag, "The endpoint %s has not responded in time.", name);
    else
        diag_set(diag, "The endpoint %s cannot be reached: %.*s.", name, (int)strcspn(why, "\n"),
                 why);
    database_link_disconnect(link);
    return err;
}

/* --- connecting ------------------------------------------------------------------------------- */

static void notice_drop(void *arg, const char *message)
{
}

/* Returns the system's certificates, which OpenSSL lets the environment name. */
static const char *certificates_find(void)
{
    const char *path = getenv(X509_get_default_cert_file_env());
    return path && *path ? path : X509_get_default_cert_file();
}

/* The URL overrides the options before it, and the settings allow only sslmode in it. With a file
 * of certificates, libpq verifies the server in every mode. */
static PGconn *connect_start(const struct database_link *link)
{
    const struct endpoint *endpoint = link->endpoint;
    const char *url = (const char *)endpoint->url.data;
    const char *trusted = endpoint->ca_file.data            ? (const char *)endpoint->ca_file.data
                          : strstr(url, "?sslmode=require") ? NO_FILE
                                                            : certificates_find();
    const char *const options[][2] = {{"sslmode", "verify-full"},
                                      {"dbname", url},
                                      {"password", (const char *)endpoint->password.data},
                                      {"passfile", NO_FILE},
                                      {"sslrootcert", trusted},
                                      {"sslcert", NO_FILE},
                                      {"sslkey", NO_FILE},
                                      {"sslcrl", NO_FILE},
                                      {"gssencmode", "disable"},
                                      {"client_encoding", "UTF8"},
                                      {"application_name", "leat"}};
    const char *names[COUNT_OF(options) + 1] = {NULL}, *values[COUNT_OF(options) + 1] = {NULL};
    for (size_t i = 0; i < COUNT_OF(options); i++) {
        names[i] = options[i][0];
        values[i] = options[i][1];
    }
    return link->lib->PQconnectStartParams(names, values, 1);
}

enum err database_link_connect(struct database_link *link, const struct endpoint *endpoint,
                               struct diag *diag)
{
    const struct database_link_library *lib = link->lib;
    CHECK(!link->conn);
    link->endpoint = endpoint;
    deadline_set(link);
    if (atomic_load(&link->is_cancelled))
        return link_fail(link, ERR_CANCELLED, diag);
    if (!(link->conn = connect_start(link)))
        return link_fail(link, ERR_NO_MEMORY, diag);
    (void)lib->PQsetNoticeProcessor(link->conn, notice_drop, NULL);
    PostgresPollingStatusType status =
        lib->PQstatus(link->conn) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
    while (status == PGRES_POLLING_READING || status == PGRES_POLLING_WRITING) {
        enum err err = socket_wait(link, status == PGRES_POLLING_READING ? EPOLLIN : EPOLLOUT);
        if (err)
            return link_fail(link, err, diag);
        status = lib->PQconnectPoll(link->conn);
    }
    if (status != PGRES_POLLING_OK || lib->PQsetnonblocking(link->conn, 1))
        return link_fail(link, ERR_OFFLINE, diag);
    return ERR_OK;
}

void database_link_disconnect(struct database_link *link)
{
    link->lib->PQclear(link->result);
    link->lib->PQfinish(link->conn);
    link->result = NULL;
    link->conn = NULL;
}

/* --- requests --------------------------------------------------------------------------------- */

/* Sends all output, and then waits until PQgetResult() would not block. */
static enum err result_wait(struct database_link *link)
{
    const struct database_link_library *lib = link->lib;
    for (;;) {
        int unsent = lib->PQflush(link->conn);
        if (unsent < 0)
            return ERR_OFFLINE;
        if (!unsent && !lib->PQisBusy(link->conn))
            return ERR_OK;
        enum err err = socket_wait(link, unsent ? EPOLLIN | EPOLLOUT : EPOLLIN);
        if (err || !lib->PQconsumeInput(link->conn))
            return err ? err : ERR_OFFLINE;
    }
}

/* libpq enlarges its buffer as needed, so no call has to be repeated. The server stores each piece
 * while the next is built. An error of the request's function is left in response. */
static enum err copy_send(struct database_link *link, const struct database_link_request *request,
                          enum err *response, struct diag *diag)
{
    const struct database_link_library *lib = link->lib;
    for (struct slice bytes = request->copied; bytes.size > 0 && !*response;) {
        CHECK(bytes.size <= INT32_MAX);
        if (lib->PQputCopyData(link->conn, (const char *)bytes.data, (int)bytes.size) != 1 ||
            lib->PQflush(link->conn) < 0)
            return ERR_OFFLINE;
        bytes = SLICE_NULL;
        if (request->copy_more)
            *response = request->copy_more(request->arg, &bytes, diag);
    }
    return lib->PQputCopyEnd(link->conn, *response ? "abandoned" : NULL) == 1 ? ERR_OK
                                                                              : ERR_OFFLINE;
}

static bool is_among(const char *state, const char *const *prefixes)
{
    while (*prefixes && strncmp(state, *prefixes, strlen(*prefixes)) != 0)
        prefixes++;
    return *prefixes != NULL;
}

/* Classifies an SQLSTATE.
 *
 * A row may be stored later if it is refused for a foreign key (23001, 23503) or for a missing
 * partition, if a trigger's lookup fails (P0002, P0003), or if a function fails for an
 * unknown reason (27, 2F, 38, 39).
 *
 * It is at fault for a key that a statement has twice (21), a value (22), another constraint (23),
 * the syntax of a value such as a tsquery (42601) or of an extension's type (XX000), a view's check
 * (44) and the size of an index entry (54000). A trigger's RAISE or ASSERT also refuses the row,
 * unless its SQLSTATE denotes a temporary error. */
static enum err state_classify(const struct database_link_fault *fault, const char *function)
{
    static const char *const taken[] = {"23505", "23P01", NULL};
    static const char *const lacking[] = {"23001", "23503", "P0002", "P0003", "27",
                                          "2F",    "38",    "39",    NULL};
    static const char *const of_rows[] = {"21",    "22", "23",    "42601", "44",
                                          "54000", "P0", "XX000", NULL};
    static const char *const passing[] = {"08", "40", "53", "55", "57", "58", NULL};
    const char *state = fault->state;
    bool is_raised = strcmp(function, RAISE_FUNCTION) == 0;
    if (is_among(state, taken))
        return ERR_EXISTS;
    if (is_among(state, lacking) || strcmp(function, "ExecFindPartition") == 0)
        return ERR_NOT_FOUND;
    if (is_among(state, of_rows) || (is_raised && !is_among(state, passing)))
        return ERR_RECORD_INVALID;
    if (strcmp(state, "57014") == 0)
        return ERR_TIMEOUT;
    return is_among(state, (const char *const[]){"0A", "3F", "42", NULL}) ? ERR_INVALID : ERR_AGAIN;
}

static const char *field_of(const struct database_link *link, const PGresult *result, int code)
{
    const char *field = link->lib->PQresultErrorField(result, code);
    return field ? field : "";
}

/* Returns ERR_OFFLINE if the error comes from libpq rather than from the server. */
static enum err response_describe(struct database_link *link, const PGresult *result,
                                  struct diag *diag)
{
    struct database_link_fault *fault = &link->fault;
    (void)snprintf(fault->state, sizeof(fault->state), "%s",
                   field_of(link, result, PG_DIAG_SQLSTATE));
    (void)snprintf(fault->column, sizeof(fault->column), "%s",
                   field_of(link, result, PG_DIAG_COLUMN_NAME));
    (void)snprintf(fault->constraint, sizeof(fault->constraint), "%s",
                   field_of(link, result, PG_DIAG_CONSTRAINT_NAME));
    if (!fault->state[0])
        return ERR_OFFLINE;
    const char *function = field_of(link, result, PG_DIAG_SOURCE_FUNCTION);
    /* Every translation of the context has the name of the language. */
    fault->is_indirect = strstr(field_of(link, result, PG_DIAG_CONTEXT), "PL/") &&
                         strcmp(function, RAISE_FUNCTION) != 0;
    enum err err = state_classify(fault, function);
    diag_set(diag, "The endpoint %s has %s with SQLSTATE %s: %s.",
             (const char *)link->endpoint->name.data,
             database_is_refusal(err) ? "refused a row" : "responded", fault->state,
             field_of(link, result, PG_DIAG_MESSAGE_PRIMARY));
    return err;
}

enum err database_link_run(struct database_link *link, const struct database_link_request *request,
                           struct diag *diag)
{
    const struct database_link_library *lib = link->lib;
    enum err response = ERR_OK;
    PGresult *result;
    CHECK(link->conn);
    lib->PQclear(link->result);
    link->result = NULL;
    link->fault.state[0] = 0;
    deadline_set(link);
    int is_sent =
        request->parameter_count == 0
            ? lib->PQsendQuery(link->conn, request->sql)
            : lib->PQsendQueryParams(link->conn, request->sql, (int)request->parameter_count, NULL,
                                     request->parameters, NULL, NULL, 0);
    enum err err = is_sent ? result_wait(link) : ERR_OFFLINE;
    while (!err && (result = lib->PQgetResult(link->conn))) {
        ExecStatusType status = lib->PQresultStatus(result);
        if (status == PGRES_COPY_IN)
            err = copy_send(link, request, &response, diag);
        else if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && !response)
            response = response_describe(link, result, diag);
        lib->PQclear(status == PGRES_TUPLES_OK ? link->result : result);
        if (status == PGRES_TUPLES_OK)
            link->result = result;
        if (!err)
            err = response == ERR_OFFLINE ? response : result_wait(link);
    }
    return err ? link_fail(link, err, diag) : response;
}

enum err database_link_query(struct database_link *link, const char *sql,
                             const char *const *parameters, size_t count, struct diag *diag)
{
    const struct database_link_request request = {
        .sql = sql, .parameters = parameters, .parameter_count = count};
    return database_link_run(link, &request, diag);
}

size_t database_link_row_count(const struct database_link *link)
{
    return (size_t)link->lib->PQntuples(link->result);
}

const char *database_link_value(const struct database_link *link, size_t row, int column)
{
    const char *value = link->lib->PQgetvalue(link->result, (int)row, column);
    return value ? value : "";
}

bool database_link_is_true(const struct database_link *link, size_t row, int column)
{
    return database_link_value(link, row, column)[0] == 't';
}
