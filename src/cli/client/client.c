// Makes librdkafka's clients.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/client.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>

#include "cli/client/cluster.h"
#include "cli/client/property.h"
#include "cli/client/sasl.h"

#define SCRAM_VERSION_MIN 0x020601ff /* earlier versions of librdkafka send their nonce twice */

enum cli_exit cli_client_set(struct cli *cli, rd_kafka_conf_t **conf, const char *name,
                             const char *value)
{
    char words[256];
    if (rd_kafka_conf_set(*conf, name, value, words, sizeof(words)) == RD_KAFKA_CONF_OK)
        return CLI_OK;
    rd_kafka_conf_destroy(*conf);
    *conf = NULL;
    return cli_fail(cli, CLI_USAGE, "librdkafka's CONFIGURATION.md lists its settings", "%s",
                    words);
}

enum cli_exit cli_client_default(struct cli *cli, rd_kafka_conf_t **conf, const char *name,
                                 const char *value)
{
    return cli_property_get(cli, name, NULL) ? CLI_OK : cli_client_set(cli, conf, name, value);
}

static bool is_address(const char *name)
{
    return strcmp(name, "bootstrap.servers") == 0 || strcmp(name, "metadata.broker.list") == 0;
}

/* Commands that do not use librdkafka ignore an unknown setting. If it is meant to select another
 * server, that would send the command to the wrong one. `value` is NULL if there is none. */
static enum cli_exit report_unknown(struct cli *cli, const char *name, const char *value)
{
    bool is_server = strstr(name, "bootstrap") || strcmp(name, "brokers") == 0;
    if (is_server && value && strcmp(value, cli->bootstrap) != 0)
        return cli_fail(cli, CLI_USAGE, "-b selects the server", "unknown setting '%s'", name);
    /* A word without a value may be part of a password. */
    cli_note(cli, "Settings have the form KEY=VALUE and librdkafka's names; %s is not one.",
             value ? name : "a word in -X or LEAT_PROPERTIES");
    return CLI_OK;
}

enum cli_exit cli_client_apply_properties(struct cli *cli)
{
    const char *given = cli_flags_text(&cli->flags, CLI_FLAG_BOOTSTRAP, NULL);
    struct cli_property_iter walk = {0};
    rd_kafka_conf_t *conf = NULL;
    enum cli_exit result = CLI_OK;
    const char *text;
    while (!result && (text = cli_property_next(cli, &walk)) != NULL) {
        char words[256];
        const char *name = cli_string(cli, slice_make(text, strcspn(text, "=")));
        const char *value = strchr(text, '=');
        conf = conf ? conf : rd_kafka_conf_new();
        if (!value++ ||
            rd_kafka_conf_set(conf, name, value, words, sizeof(words)) == RD_KAFKA_CONF_UNKNOWN)
            result = report_unknown(cli, name, value);
        else if (is_address(name) && !given)
            cli->bootstrap = value;
        else if (is_address(name) && walk.flag > 0 && strcmp(value, given) != 0)
            result = cli_fail(cli, CLI_USAGE, "remove one of them",
                              "-b and -X %s name different servers", name);
    }
    if (conf)
        rd_kafka_conf_destroy(conf);
    return result;
}

enum cli_exit cli_client_conf(struct cli *cli, rd_kafka_conf_t **out)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    enum cli_exit result = cli_client_set(cli, &conf, "bootstrap.servers", cli->bootstrap);
    if (!result)
        result = cli_client_set(cli, &conf, "client.id", "leat");
    /* What goes wrong is said by the commands, in their words. */
    if (!result)
        result = cli_client_set(cli, &conf, "log_level", "0");
    if (!result)
        result = cli_client_set(cli, &conf, "reconnect.backoff.max.ms", "1000");
    struct cli_property_iter walk = {0};
    const char *text;
    while (!result && (text = cli_property_next(cli, &walk)) != NULL) {
        const char *name = cli_string(cli, slice_make(text, strcspn(text, "=")));
        if (!*name || !text[strlen(name)]) {
            rd_kafka_conf_destroy(conf);
            return cli_fail(cli, CLI_USAGE, "use the form -X KEY=VALUE", "invalid setting '%s'",
                            text);
        }
        if (!is_address(name))
            result = cli_client_set(cli, &conf, name, text + strlen(name) + 1);
    }
    *out = conf;
    return result;
}

enum cli_exit cli_client_new(struct cli *cli, rd_kafka_type_t type, rd_kafka_conf_t *take_conf,
                             rd_kafka_t **out)
{
    char words[256];
    *out = rd_kafka_new(type, take_conf, words, sizeof(words));
    if (*out)
        return CLI_OK;
    rd_kafka_conf_destroy(take_conf);
    return cli_fail(cli, CLI_USAGE, NULL, "%s", words);
}

enum cli_exit cli_client_exit(rd_kafka_resp_err_t err)
{
    switch (err) {
    case RD_KAFKA_RESP_ERR__TRANSPORT:
    case RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN:
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
    case RD_KAFKA_RESP_ERR__MSG_TIMED_OUT:
    case RD_KAFKA_RESP_ERR__RESOLVE:
    case RD_KAFKA_RESP_ERR__SSL:
        return CLI_UNREACHABLE;
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR__AUTHENTICATION:
        return CLI_DENIED;
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
        return CLI_NOT_FOUND;
    default:
        return CLI_FAILED;
    }
}

void cli_client_complain(struct cli_client_trouble *trouble, int err, const char *words)
{
    if (err == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && trouble->err)
        return;
    if (err == RD_KAFKA_RESP_ERR__TRANSPORT && trouble->err &&
        trouble->err != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
        return;
    trouble->err = (rd_kafka_resp_err_t)err;
    snprintf(trouble->words, sizeof(trouble->words), "%s", words);
}

enum cli_exit cli_client_check_scram(struct cli *cli, const struct cli_client_trouble *trouble)
{
    const struct cli_sasl *sasl = cli->cluster ? cli->cluster->sasl : NULL;
    if (trouble->err != RD_KAFKA_RESP_ERR__AUTHENTICATION || !sasl ||
        strcmp(sasl->mechanism, "PLAIN") == 0 || rd_kafka_version() >= SCRAM_VERSION_MIN)
        return CLI_OK;
    /* The password may have been changed since the command's own login. */
    cli_cluster_close(cli);
    enum cli_exit result = cli_cluster_open(cli);
    if (result)
        return result;
    return cli_fail(cli, CLI_DENIED,
                    "install librdkafka 2.6.1 or later, log in with PLAIN or a certificate, or use "
                    "Kafka's console tools",
                    "the password is correct, but the server refuses the SCRAM login of librdkafka "
                    "%s; Kafka 4 does not accept the nonce of that version",
                    rd_kafka_version_str());
}

static sigset_t stop_signals(void)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    return set;
}

void cli_client_stop_watch(void)
{
    sigset_t set = stop_signals();
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
}

bool cli_client_stop_requested(void)
{
    sigset_t set = stop_signals();
    struct timespec now = {0, 0};
    return sigtimedwait(&set, NULL, &now) > 0;
}
