// Warns when the server's health check reports that its memory is full.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/http.h"
#include "cli/doctor.h"
#include "lib/json/json.h"

#define FULL_WARNING "the memory limit is reached"

void cli_doctor_memory(struct cli *cli, cli_doctor_warn_fn warn, void *arg)
{
    struct cli_http http;
    struct json_node *health;
    struct slice body;
    if (cli_http_init(cli, &http) || cli_http_call(&http, "GET /healthz", SLICE_NULL, &body) ||
        json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &health))
        return;
    if (strstr(cli_string(cli, json_get_string(health, "warning")), FULL_WARNING))
        warn(arg, FULL_WARNING ", so new topics, consumers, producers and sessions are refused",
             "raise the setting memory, or delete what is not needed (docs/sizing.md)");
}
