// Checks the NATS port: the given one, or else that which the server reports on its HTTP port.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "cli/client/conn.h"
#include "cli/client/http.h"
#include "cli/client/nats.h"
#include "cli/client/profiles.h"
#include "cli/doctor.h"
#include "lib/json/json.h"

#define LINE_SIZE_MAX 65536

/* Returns false if the server reports no NATS port. */
static bool place_ask(struct cli *cli, struct cli_nats_address *place, const char **out_id)
{
    struct cli_http http;
    struct json_node *page;
    struct slice body;
    if (cli_http_init(cli, &http) || cli_http_call(&http, "GET /varz", SLICE_NULL, &body) ||
        json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &page) || json_get_int(page, "port") <= 0)
        return false;
    *place = (struct cli_nats_address){
        .host = http.host, .port = cli_words(cli, "%" PRId64, json_get_int(page, "port"))};
    *out_id = cli_string(cli, json_get_string(page, "server_id"));
    return true;
}

/* A NATS server greets with INFO. Where ports are mapped, another may have the reported one. */
static bool is_served(struct cli *cli, struct cli_nats_address *place, const char *id,
                      struct diag *diag)
{
    char *line = cli_alloc(cli, LINE_SIZE_MAX, 1);
    struct cli_conn conn;
    if (cli_nats_connect(cli, place, &conn, diag))
        return false;
    enum err err =
        cli_conn_read_line(&conn, cli_conn_now_ms() + cli->timeout_ms, line, LINE_SIZE_MAX);
    cli_conn_close(&conn);
    bool is_nats = !err && strncmp(line, "INFO ", 5) == 0;
    diag_set(diag, "the response is %s",
             is_nats ? "from another server" : "not from a NATS server");
    return is_nats && strstr(line, id);
}

void cli_doctor_nats(struct cli *cli, bool has_http, cli_doctor_warn_fn problem,
                     cli_doctor_warn_fn confirm, void *arg)
{
    struct cli_nats_address place;
    struct diag diag = {""};
    const char *id = "";
    if (!cli_nats_address_parse(cli, &place) && place.given) {
        const char *at = strrchr(place.given, '@');
        problem(arg, cli_words(cli, "'%s' is not a NATS address", at ? at + 1 : place.given),
                "use the form HOST:PORT");
        return;
    }
    if (!place.given && !(has_http && place_ask(cli, &place, &id))) {
        confirm(arg, "the NATS port is not checked without --nats HOST:PORT", NULL);
        return;
    }
    bool is_up = is_served(cli, &place, id, &diag);
    const char *where = cli_words(cli, "%s:%s", place.host, place.port);
    if (is_up)
        confirm(arg, cli_words(cli, "NATS clients are served at %s", where), NULL);
    else
        (place.given ? problem : confirm)(
            arg, cli_words(cli, "NATS clients are not served at %s (%s)", where, diag.text),
            place.given ? "leatd --nats-listen ADDRESS sets the NATS address" : NULL);
}
