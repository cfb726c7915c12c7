// Turns the server's review of bindings and passwords into warnings.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/http.h"
#include "cli/doctor.h"
#include "lib/json/json.h"

#define ROUTE     "GET /api/v1/acls/review"
#define NAMED_MAX 20

struct review {
    struct cli *cli;
    cli_doctor_warn_fn warn;
    void *arg;
    const char *users; /* the first users who may have two passwords */
    size_t user_count;
};

static void finding_report(struct review *review, const struct json_node *finding)
{
    struct cli *cli = review->cli;
    struct slice kind = json_get_string(finding, "kind");
    const char *name = cli_string(cli, json_get_string(finding, "name"));
    const char *subject = cli_string(cli, json_get_string(finding, "subject"));
    if (slice_equal_text(kind, "binding"))
        review->warn(review->arg,
                     cli_words(cli,
                               "%s is bound to the subject %s, which the user %s may have added, "
                               "but could not add now",
                               name, subject, cli_string(cli, json_get_string(finding, "user"))),
                     "remove the subject unless you intend it: the topic stores its messages, and "
                     "the topic's ACLs apply to its clients (docs/acls.md)");
    else if (slice_equal_text(kind, "open"))
        review->warn(review->arg,
                     cli_words(cli,
                               "the account %s has had no ACLs since before 0.7, so its NATS "
                               "clients have every right on its streams",
                               name),
                     "grant its users their rights; its first ACL closes it (docs/accounts.md)");
    else if (slice_equal_text(kind, "passwords") && review->user_count++ < NAMED_MAX)
        review->users = review->users ? cli_words(cli, "%s, %s", review->users, name) : name;
}

static void users_report(const struct review *review)
{
    struct cli *cli = review->cli;
    size_t count = review->user_count;
    if (count > 0)
        review->warn(review->arg,
                     cli_words(cli,
                               "%zu user%s may have different passwords for SCRAM-SHA-256 and "
                               "SCRAM-SHA-512: %s%s",
                               count, count == 1 ? "" : "s", review->users,
                               count > NAMED_MAX ? ", ..." : ""),
                     "an old password works until both are changed; leat user create NAME sets "
                     "both");
}

void cli_doctor_access(struct cli *cli, cli_doctor_warn_fn warn, void *arg)
{
    struct review review = {.cli = cli, .warn = warn, .arg = arg};
    struct cli_http http;
    if (cli_http_init(cli, &http))
        return;
    for (const char *request = ROUTE; request;) {
        struct json_node *page = NULL;
        struct slice body;
        bool has_failed = cli_http_call(&http, request, SLICE_NULL, &body) != CLI_OK;
        /* The server has an earlier release, or the user is not an administrator. */
        if (!has_failed && http.status / 100 == 4)
            break;
        if (has_failed || json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &page) ||
            !json_is(json_get(page, "findings"), JSON_ARRAY)) {
            warn(arg, "bound subjects and passwords could not be checked", NULL);
            break;
        }
        for (const struct json_node *at = json_get(page, "findings")->first; at; at = at->next)
            finding_report(&review, at);
        struct slice next = json_get_string(page, "next");
        request = next.size > 0 ? cli_words(cli, ROUTE "?after=%s", cli_string(cli, next)) : NULL;
    }
    users_report(&review);
}
