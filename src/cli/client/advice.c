// Explains advertised addresses and full disks.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/advice.h"

#include "cli/term/stamp.h"
#include "lib/base/text.h"

#define USABLE_PERCENT_MIN   10
#define USABLE_PERCENT_ALARM 2

bool cli_advice_is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0 ||
           strcmp(host, "localhost") == 0 || strcmp(host, "ip6-localhost") == 0;
}

static bool is_wildcard(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 || *host == '\0';
}

static void add_setting(const struct cli_advice_case *found, struct text *fix)
{
    static const char *const protocols[2][2] = {{"PLAINTEXT", "SASL_PLAINTEXT"},
                                                {"SSL", "SASL_SSL"}};
    const char *protocol = protocols[found->dialled.tls != NULL][found->dialled.sasl != NULL];
    bool bracket = strchr(found->dialled.host, ':') != NULL;
    text_add_format(fix,
                    "on the server, set in the kafka block of leat.conf: advertised.listeners: "
                    "\"%s://%s%s%s:%s\" and restart it%s",
                    protocol, bracket ? "[" : "", found->dialled.host, bracket ? "]" : "",
                    found->dialled.port,
                    found->dialled.tls ? "; the certificate must contain that host"
                                       : " (or omit advertised.listeners; leatd then advertises "
                                         "the address that the client connected to)");
}

static void explain(const struct cli_advice_case *found, struct text *what)
{
    bool near = cli_advice_is_loopback(found->dialled.host);
    if (is_wildcard(found->host))
        text_add_text(what, "clients cannot connect to a wildcard address");
    else if (cli_advice_is_loopback(found->host) && !near)
        text_add_text(
            what,
            "this is a loopback address, so only clients on the server's machine can reach it");
    else if (found->err == ERR_NOT_FOUND)
        text_add_text(
            what,
            "the name does not resolve here; it may belong to a container or to another network");
    else if (found->err == ERR_CLOSED && !(found->words && strstr(found->words, "TLS")))
        text_add_text(what, "no server listens there; the port may be mapped to a different one");
    else if (found->err == ERR_TIMEOUT)
        text_add_text(
            what,
            "no response; a firewall may block it, or the address may belong to another network");
    else if (found->other_cluster)
        text_add_text(what, "a different cluster responds there");
    else
        text_add_text(what, found->words ? found->words : "the address is unusable");
}

enum cli_advice_level cli_advice_address(const struct cli_advice_case *found, struct text *what,
                                         struct text *fix)
{
    bool bad_words = is_wildcard(found->host) || (cli_advice_is_loopback(found->host) &&
                                                  !cli_advice_is_loopback(found->dialled.host));
    bool bracket = strchr(found->host, ':') != NULL;
    text_add_format(what, "advertises %s%s%s:%d", bracket ? "[" : "", found->host,
                    bracket ? "]" : "", found->port);
    if (!found->err && !found->other_cluster && !bad_words) {
        text_add_text(what, ", which is reachable");
        return CLI_ADVICE_OK;
    }
    text_add_text(what, ": ");
    explain(found, what);
    text_add_text(what, ". Clients are directed to this address after bootstrap, and then fail");
    add_setting(found, fix);
    return CLI_ADVICE_PROBLEM;
}

enum cli_advice_level cli_advice_disk(int64_t total, int64_t usable, struct text *what,
                                      struct text *fix)
{
    if (total <= 0 || usable < 0) {
        text_add_text(what, "does not report its usage");
        return CLI_ADVICE_OK;
    }
    int64_t percent = usable / MAX(total / 100, 1);
    text_add_text(what, usable == 0 ? "is full, so writes are rejected: it has " : "has ");
    cli_stamp_add_size(what, usable);
    text_add_text(what, " of ");
    cli_stamp_add_size(what, total);
    text_add_text(what, " left");
    if (percent >= USABLE_PERCENT_MIN)
        return CLI_ADVICE_OK;
    text_add_text(fix, "delete unused topics (leat topic list shows sizes), shorten retention "
                       "(leat topic config TOPIC retention.ms=3d), delete old records (leat topic "
                       "trim TOPIC --before @-1d), or use a larger disk. Retention and trims free "
                       "whole segments (segment.bytes, 1 GiB by default); if a trim frees nothing, "
                       "trim further, or empty the topic with --before end");
    return percent < USABLE_PERCENT_ALARM ? CLI_ADVICE_PROBLEM : CLI_ADVICE_WARNING;
}
