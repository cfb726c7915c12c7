// Finds out which features a server of the previous release uses, mainly through its HTTP port.
// SPDX-License-Identifier: Apache-2.0
//
// Only a complete response shows that a feature is absent. After a refused request it is unknown,
// so that a lack of rights does not hide an upgrade step.
#include <inttypes.h>
#include <string.h>

#include "cli/upgrade_check.h"
#include "lib/json/json.h"

#define VERSION_PREFIX "leat "
#define INFO_SIZE_MAX  65536
#define JSZ            "GET /jsz?accounts=1&streams=1&limit=2000000000"

static const struct {
    enum { PAGES, ACCOUNT, SERVER, PARTIAL } source;
    const char *sql;
} features[] = {
#define CLI_FEATURE(name, words, source, sql) {source, sql},
#define CLI_STEP(...)
#include "cli/upgrade_check.def"
#undef CLI_FEATURE
#undef CLI_STEP
};

struct visit {
    struct cli *cli;
    struct cli_upgrade_survey *survey;
    struct cli_http *http;
    enum cli_exit result; /* the first failure, after which nothing is sent */
    bool sees_account;    /* an empty result from the account's tables is true */
    bool sees_server;
};

static void note_unknown(struct visit *visit, enum cli_upgrade_feature feature)
{
    struct cli_upgrade_finding *finding = &visit->survey->findings[feature];
    if (finding->state == CLI_UPGRADE_ABSENT)
        finding->state = CLI_UPGRADE_UNKNOWN;
}

/* name may be empty. */
static void note(struct visit *visit, enum cli_upgrade_feature feature, struct slice name)
{
    struct cli_upgrade_finding *finding = &visit->survey->findings[feature];
    finding->state = CLI_UPGRADE_PRESENT;
    if (name.size == 0 || finding->name_count > COUNT_OF(finding->names))
        return;
    for (size_t i = 0; i < finding->name_count; i++)
        if (slice_equal_text(name, finding->names[i]))
            return;
    if (finding->name_count < COUNT_OF(finding->names))
        finding->names[finding->name_count] = cli_string(visit->cli, name);
    finding->name_count++;
}

/* --- requests --------------------------------------------------------------------------------- */

/* Returns the body of a successful response, or a null slice. */
static struct slice call(struct visit *visit, const char *request, struct slice body)
{
    struct slice response = SLICE_NULL;
    if (!visit->result)
        visit->result = cli_http_call(visit->http, request, body, &response);
    if (!visit->result && visit->http->status == 401 && visit->http->authorization)
        visit->result = cli_http_fail_login(visit->http);
    visit->survey->lacks_login |= !visit->result && visit->http->status == 401;
    return !visit->result && visit->http->status == 200 ? response : SLICE_NULL;
}

static const struct json_node *parse(struct visit *visit, struct slice text)
{
    struct json_node *root = NULL;
    return text.data && json_parse(text, JSON_TREE_UNIQUE, &visit->cli->arena, &root) == ERR_OK
               ? root
               : NULL;
}

static const struct json_node *page(struct visit *visit, const char *request)
{
    return parse(visit, call(visit, request, SLICE_NULL));
}

static const struct json_node *first_of(const struct json_node *object, const char *key)
{
    const struct json_node *array = json_get(object, key);
    return json_is(array, JSON_ARRAY) ? array->first : NULL;
}

static bool is_true(const struct json_node *object, const char *key)
{
    return json_is(json_get(object, key), JSON_TRUE);
}

/* Returns the lines of the result, or a null slice. user is the parameter :user. */
static struct slice select_rows(struct visit *visit, const char *sql, struct slice user)
{
    struct text body = {0};
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "sql", sql);
    json_bool(w, "stats", true);
    json_object(w, "params");
    json_string_nonempty(w, "user", user);
    json_end(w);
    json_end(w);
    if (body.failed)
        cli_out_of_memory();
    struct slice lines = call(visit, "POST /api/v1/sql", text_slice(&body));
    text_deinit(&body);
    return lines;
}

/* Removes lines up to the next row, and returns it. At the end, it sets *is_whole unless the result
 * has failed or lacks the rows of a node. */
static const struct json_node *next_row(struct visit *visit, struct slice *lines, bool *is_whole)
{
    while (lines->size > 0) {
        const uint8_t *end = memchr(lines->data, '\n', lines->size);
        size_t size = end ? (size_t)(end - lines->data) + 1 : lines->size;
        const struct json_node *row = parse(visit, slice_make(lines->data, size));
        *lines = slice_make(lines->data + size, lines->size - size);
        if (json_get(row, "name"))
            return row;
        *is_whole = json_get(row, "@end") && !json_get(json_get(row, "@end"), "note");
    }
    return NULL;
}

/* --- features --------------------------------------------------------------------------------- */

static void read_tables(struct visit *visit)
{
    for (enum cli_upgrade_feature each = 0; each < CLI_UPGRADE_FEATURE_COUNT; each++) {
        if (features[each].source == PAGES)
            continue;
        const char *sql = cli_words(visit->cli, "%s ORDER BY 1 LIMIT %zu", features[each].sql,
                                    COUNT_OF(visit->survey->findings[each].names) + 1);
        struct slice lines = select_rows(visit, sql, SLICE_NULL);
        bool is_whole = false;
        for (const struct json_node *row; (row = next_row(visit, &lines, &is_whole));)
            note(visit, each, json_get_string(row, "name"));
        if (!is_whole || features[each].source == PARTIAL ||
            !(features[each].source == SERVER ? visit->sees_server : visit->sees_account))
            note_unknown(visit, each);
    }
}

/* A system table is empty for a user without the right to it, so this reads rows that must exist:
 * the number of nodes, and the user's own entry. */
static void read_rights(struct visit *visit, const struct json_node *about)
{
    const char *nodes_sql = "SELECT name, CAST(value AS INTEGER) AS n FROM sys.metrics "
                            "WHERE name = 'leat_cluster_nodes'";
    const char *user_sql = "SELECT name, super FROM sys.users WHERE name = :user";
    struct slice lines = select_rows(visit, nodes_sql, SLICE_NULL);
    const struct json_node *nodes = next_row(visit, &lines, &(bool){false});
    struct slice name = json_get_string(about, "user");
    lines = name.size > 0 ? select_rows(visit, user_sql, name) : SLICE_NULL;
    const struct json_node *user = next_row(visit, &lines, &(bool){false});
    bool has_no_acls = json_is(json_get(about, "acls"), JSON_FALSE);
    bool sees_all = json_get_int(user, "super") != 0 || (has_no_acls && (nodes || user));
    visit->sees_server = nodes != NULL;
    visit->sees_account = sees_all || nodes;
    visit->survey->may_miss_topics |= !sees_all;
    visit->survey->node_count = MAX(visit->survey->node_count, json_get_int(nodes, "n"));
}

/* A server without the console has no such page. */
static void read_console(struct visit *visit, const struct json_node *about)
{
    static const struct {
        enum cli_upgrade_feature feature;
        const char *key;
    } flags[] = {{CLI_UPGRADE_ACLS, "acls"},
                 {CLI_UPGRADE_CLUSTER, "member"},
                 {CLI_UPGRADE_LEAVES, "leaves"},
                 {CLI_UPGRADE_MQTT, "mqtt"}};
    for (size_t i = 0; i < COUNT_OF(flags); i++)
        if (is_true(about, flags[i].key))
            note(visit, flags[i].feature, SLICE_NULL);
        else if (!about)
            note_unknown(visit, flags[i].feature);
}

static void read_accounts(struct visit *visit)
{
    const struct json_node *list = page(visit, "GET /accountz");
    if (!list)
        note_unknown(visit, CLI_UPGRADE_ACCOUNTS);
    for (const struct json_node *at = first_of(list, "accounts"); at; at = at->next)
        if (!slice_equal_text(at->text, "$G") &&
            !slice_equal(at->text, json_get_string(list, "system_account")))
            note(visit, CLI_UPGRADE_ACCOUNTS, at->text);
}

/* No page shows the absence of logins on every port. auth_required alone proves none, because it is
 * also set if only the system account has users. */
static void read_logins(struct visit *visit, const struct json_node *varz)
{
    struct cli_http stranger = *visit->http;
    struct slice ignored;
    stranger.authorization = NULL;
    if (!visit->result)
        visit->result = cli_http_call(&stranger, "GET /api/v1/console", SLICE_NULL, &ignored);
    bool has_accounts = visit->survey->findings[CLI_UPGRADE_ACCOUNTS].state == CLI_UPGRADE_PRESENT;
    if (stranger.status == 401 || is_true(varz, "tls_verify") ||
        (is_true(varz, "auth_required") && has_accounts))
        note(visit, CLI_UPGRADE_LOGINS, SLICE_NULL);
    else
        note_unknown(visit, CLI_UPGRADE_LOGINS);
}

/* Returns the INFO with which a port greets other servers, or NULL. */
static const struct json_node *greeting_of(struct visit *visit, struct slice host, int64_t port)
{
    struct cli *cli = visit->cli;
    bool is_any =
        host.size == 0 || slice_equal_text(host, "0.0.0.0") || slice_equal_text(host, "::");
    const struct cli_ask_address address = {.host =
                                                is_any ? visit->http->host : cli_string(cli, host),
                                            .port = cli_words(cli, "%" PRId64, port)};
    char *line = cli_alloc(cli, INFO_SIZE_MAX, 1);
    struct cli_conn conn;
    if (cli_conn_connect(&address, cli->timeout_ms, &conn, &(struct diag){""}))
        return NULL;
    enum err err =
        cli_conn_read_line(&conn, cli_conn_now_ms() + cli->timeout_ms, line, INFO_SIZE_MAX);
    cli_conn_close(&conn);
    return err || strncmp(line, "INFO ", 5) != 0 ? NULL : parse(visit, slice_text(line + 5));
}

/* Only the greeting of the port for routes or gateways shows whether it needs a password. From
 * another machine, the address may be closed or belong to another server. */
static void read_link(struct visit *visit, const struct json_node *varz,
                      enum cli_upgrade_feature feature)
{
    bool is_route = feature == CLI_UPGRADE_OPEN_ROUTES;
    const struct json_node *block = json_get(varz, is_route ? "cluster" : "gateway");
    int64_t port = json_get_int(block, is_route ? "cluster_port" : "port");
    if (visit->result || (varz && (port <= 0 || is_true(block, "tls_required"))))
        return;
    const struct json_node *info =
        varz ? greeting_of(visit, json_get_string(block, is_route ? "addr" : "host"), port) : NULL;
    if (!info ||
        !slice_equal(json_get_string(info, "server_id"), json_get_string(varz, "server_id")))
        note_unknown(visit, feature);
    else if (!is_true(info, "auth_required"))
        note(visit, feature, json_get_string(varz, "server_name"));
}

static void read_masks(struct visit *visit)
{
    const struct json_node *list =
        parse(visit, call(visit, "POST /api/v1/masks", SLICE_LITERAL("{}")));
    if (!list)
        note_unknown(visit, CLI_UPGRADE_MASKS);
    for (const struct json_node *at = first_of(list, "masks"); at; at = at->next)
        note(visit, CLI_UPGRADE_MASKS, json_get_string(at, "name"));
}

/* This page has the streams of all accounts, but in a cluster only those with a replica here. */
static void read_streams(struct visit *visit)
{
    const struct json_node *report = page(visit, JSZ);
    if (!report)
        note_unknown(visit, CLI_UPGRADE_STREAMS);
    for (const struct json_node *at = first_of(report, "account_details"); at; at = at->next)
        for (const struct json_node *one = first_of(at, "stream_detail"); one; one = one->next)
            note(visit, CLI_UPGRADE_STREAMS, json_get_string(one, "name"));
}

enum cli_exit cli_upgrade_survey_add(struct cli_upgrade_survey *survey, struct cli_http *http,
                                     struct slice *out_id)
{
    struct visit visit = {.cli = http->cli, .survey = survey, .http = http};
    const struct json_node *about = page(&visit, "GET /api/v1/console");
    const struct json_node *varz = page(&visit, "GET /varz");
    const char *version = cli_string(http->cli, json_get_string(about, "version"));
    const char *program = cli_string(http->cli, json_get_string(varz, "go"));
    if (strncmp(program, VERSION_PREFIX, strlen(VERSION_PREFIX)) == 0)
        version = program + strlen(VERSION_PREFIX);
    if (visit.result)
        return visit.result;
    if (!*version && survey->lacks_login)
        return cli_http_fail_login(http);
    if (!*version)
        return cli_fail(http->cli, CLI_FAILED,
                        "check that --http names the HTTP port of leatd, and that the user may "
                        "read /varz",
                        "%s:%s does not report a version of Leat", http->host, http->port);
    if (!survey->version || strverscmp(version, survey->version) < 0)
        survey->version = version;
    read_rights(&visit, about);
    read_console(&visit, about);
    read_accounts(&visit);
    read_logins(&visit, varz);
    read_link(&visit, varz, CLI_UPGRADE_OPEN_ROUTES);
    read_link(&visit, varz, CLI_UPGRADE_OPEN_GATEWAYS);
    read_masks(&visit);
    read_streams(&visit);
    read_tables(&visit);
    if (!visit.result)
        *out_id = varz ? json_get_string(varz, "server_id")
                       : slice_text(cli_words(http->cli, "%s:%s", http->host, http->port));
    return visit.result;
}
