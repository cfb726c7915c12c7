// Reports on the routes and gateways of the server at the HTTP port.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/http.h"
#include "cli/doctor.h"
#include "lib/json/json.h"

/* Returns a member of the page, or NULL. */
static const struct json_node *member_of(struct cli *cli, const char *request, const char *key)
{
    struct cli_http http;
    struct json_node *page;
    struct slice body;
    if (cli_http_init(cli, &http) || cli_http_call(&http, request, SLICE_NULL, &body) ||
        json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &page))
        return NULL;
    return json_get(page, key);
}

static const struct json_node *first_of(struct cli *cli, const char *request, const char *key)
{
    const struct json_node *array = member_of(cli, request, key);
    return json_is(array, JSON_ARRAY) ? array->first : NULL;
}

void cli_doctor_servers(struct cli *cli, cli_doctor_warn_fn warn, cli_doctor_warn_fn confirm,
                        void *arg)
{
    const struct json_node *regions = member_of(cli, "GET /gatewayz", "outbound_gateways");
    for (const struct json_node *at = json_is(regions, JSON_OBJECT) ? regions->first : NULL; at;
         at = at->next) {
        struct slice rtt = json_get_string(json_get(at, "connection"), "rtt");
        confirm(arg,
                cli_words(cli, "a gateway leads to the cluster %s%s%s", cli_string(cli, at->key),
                          rtt.size > 0 ? ", with a round trip of " : "",
                          cli_string(cli, slice_or_empty(rtt))),
                NULL);
    }
    for (const struct json_node *at = first_of(cli, "GET /routez", "routes"); at; at = at->next)
        if (json_is(json_get(at, "shares_replies"), JSON_TRUE))
            warn(arg,
                 cli_words(cli, "the server %s does not protect JetStream's replies",
                           cli_string(cli, json_get_string(at, "remote_name"))),
                 "upgrade or remove it; until then, clients can read and forge replies");
    for (const struct json_node *at = first_of(cli, "GET /gatewayz", "unreachable"); at;
         at = at->next)
        warn(arg, cli_words(cli, "no gateway leads to the cluster %s", cli_string(cli, at->text)),
             "see the server's log; messages for that cluster are lost meanwhile "
             "(docs/gateways.md)");
    for (const struct json_node *at = first_of(cli, "GET /jsz", "silent_regions"); at;
         at = at->next)
        warn(arg,
             cli_words(cli, "the JetStream of the region %s does not answer",
                       cli_string(cli, at->text)),
             "run leat doctor in that region; new streams are refused meanwhile "
             "(docs/gateways.md)");
    if (member_of(cli, "GET /jsz", "region_conflicts"))
        warn(arg, "streams of this region and of another have the same name or subject",
             "leat gateway conflicts lists them (docs/gateways.md)");
}
