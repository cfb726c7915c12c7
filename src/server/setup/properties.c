// Writes the settings of Kafka's controller in Java's Properties syntax.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/properties.h"

#include "server/settings/settings_effective.h"
#include "server/settings/settings_setup.h"
#include "server/setup/files.h"
#include "server/setup/secrets.h"

static void add_address(struct text *out, const char *host, uint16_t port)
{
    text_add_format(out, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

static void add_uuid(struct text *out, const char *before, const struct uuid *uuid)
{
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(uuid, text);
    text_add_format(out, "%s%s", before, text);
}

/* Java reads the file as ISO 8859-1, and expects other characters as escaped UTF-16. */
static void add_escaped(struct text *out, struct slice value)
{
    for (size_t at = 0; at < value.size;) {
        int32_t point = text_utf8_next(value, &at);
        if (point > 0xffff)
            text_add_format(out, "\\u%04x\\u%04x", 0xd7c0 + (point >> 10),
                            0xdc00 + (point & 0x3ff));
        else if (point < ' ' || point > '~' || point == '\\')
            text_add_format(out, "\\u%04x", point < 0 ? 0xfffd : point);
        else
            text_add_format(out, "%c", point);
    }
}

static void add_listeners(const struct server_settings_cluster *cluster,
                          const struct server_node *node, struct text *out)
{
    static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    text_add_text(out, "controller.listener.names=CONTROLLER\nlisteners=CONTROLLER://");
    add_address(out, cluster->own.listen_host ? cluster->own.listen_host : "", cluster->own.port);
    text_add_text(out, "\nadvertised.listeners=CONTROLLER://");
    add_address(out, node->address.host, node->address.port);
    text_add_format(out, "\nlistener.security.protocol.map=CONTROLLER:%s\n",
                    protocols[!!cluster->controller_tls + 2 * !!cluster->controller_login]);
    text_add_text(out, "controller.quorum.bootstrap.servers=");
    for (size_t i = 0; i < node->voter_count; i++) {
        text_add_text(out, i > 0 ? "," : "");
        add_address(out, node->voters[i].address.host, node->voters[i].address.port);
    }
    text_add_text(out, "\n");
}

static void add_rules(const struct server_settings *settings,
                      const struct server_subjects *subjects, struct text *out)
{
    struct text rules = {0};
    if (server_subjects_apply(settings))
        server_subjects_rules(subjects, &rules);
    else
        text_add_text(&rules, SERVER_SETTINGS_SETUP_RULE);
    text_add_text(out, "ssl.principal.mapping.rules=");
    add_escaped(out, text_slice(&rules));
    text_add_text(out, "\n");
    out->failed |= rules.failed;
    text_deinit(&rules);
}

static void add_tls(const struct server_tls *tls, bool is_withheld, struct text *out)
{
    static const char keys[] = SERVER_SECRETS_REFERENCE(SERVER_SECRETS_KEYS);
    text_add_text(out,
                  "ssl.keystore.type=PEM\nlistener.name.controller.ssl.client.auth=required\n");
    if (is_withheld)
        text_add_format(out, "ssl.keystore.key=%s\nssl.keystore.certificate.chain=%s\n", keys,
                        keys);
    else
        text_add_text(out, "ssl.keystore.location=" SERVER_PROPERTIES_KEYS "\n");
    if (tls->trusted.certificates_file || tls->trusted.certificates)
        text_add_text(out, "ssl.truststore.type=PEM\n"
                           "ssl.truststore.location=" SERVER_PROPERTIES_TRUSTED "\n");
    if (tls->version_min == SECURITY_TLS_1_3)
        text_add_text(out, "ssl.enabled.protocols=TLSv1.3\n");
}

void server_properties_login(const struct server_settings *settings, const struct uuid *secret,
                             struct text *out)
{
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(secret, text);
    const char *password = server_settings_setup_needs_secret(settings)
                               ? text
                               : (const char *)settings->cluster.controller_login->password.data;
    text_add_format(out,
                    "org.apache.kafka.common.security.plain.PlainLoginModule required "
                    "username=\"" SERVER_SETTINGS_SETUP_USER "\" password=\"%s\" "
                    "user_" SERVER_SETTINGS_SETUP_USER "=\"%s\";",
                    password, password);
}

static void add_login(const struct server_settings *settings, const struct uuid *secret,
                      struct text *out)
{
    text_add_text(out, "sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.controller.protocol=PLAIN\n"
                       "listener.name.controller.plain.sasl.jaas.config=");
    if (server_secrets_are_withheld(settings))
        text_add_text(out, SERVER_SECRETS_REFERENCE(SERVER_SECRETS_LOGIN));
    else
        server_properties_login(settings, secret, out);
    text_add_text(out, "\n");
}

static void add_security(const struct server_settings *settings,
                         const struct server_subjects *subjects, struct text *out)
{
    const struct server_settings_cluster *cluster = &settings->cluster;
    bool is_withheld = server_secrets_are_withheld(settings);
    if (is_withheld)
        text_add_text(out, "config.providers=env\nconfig.providers.env.class="
                           "org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
                           "config.providers.env.param.allowlist.pattern=LEAT_CONTROLLER_.*\n");
    if (cluster->controller_tls) {
        add_tls(cluster->controller_tls, is_withheld, out);
        add_rules(settings, subjects, out);
    }
}

/* The controller creates topics, describes their defaults, checks the settings of groups, issues
 * tokens, and authorizes the requests that brokers forward. The other settings of the broker would
 * change the controller's own listener. */
static bool is_for_controller(const char *name)
{
    static const char *const prefixes[] = {
        "allow.everyone.",
        "authorizer.",
        "broker.heartbeat.",
        "broker.session.",
        "compression.",
        "controller.quota.",
        "default.replication.",
        "delegation.token.",
        "delete.topic.",
        "group.",
        "log.",
        "message.max.",
        "min.insync.",
        "num.partitions",
        "super.users",
    };
    for (size_t i = 0; i < COUNT_OF(prefixes); i++)
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return false;
}

static void add_setting(struct text *out, const char *name, struct slice value)
{
    text_add_format(out, "%s=", name);
    add_escaped(out, value);
    text_add_text(out, "\n");
}

/* Leat accepts these values, but Kafka does not start with them. */
static bool is_refused(const char *name, const char *value)
{
    return strcmp(name, "group.coordinator.rebalance.protocols") == 0 || /* without classic */
           (strcmp(name, "compression.gzip.level") == 0 && strcmp(value, "0") == 0) ||
           (strcmp(name, "log.cleaner.dedupe.buffer.size") == 0 && strcmp(value, "1048576") == 0);
}

/* The controller reports a default that is in its file as a configured value. */
static void add_entry(void *arg, const struct config_entry *entry)
{
    if (entry->value && entry->source != CONFIG_SOURCE_DEFAULT && is_for_controller(entry->name) &&
        !is_refused(entry->name, entry->value))
        add_setting(arg, entry->name, slice_text(entry->value));
}

void server_properties_controller(const struct server_settings *settings,
                                  const struct server_node *node,
                                  const struct server_subjects *subjects, struct text *out)
{
    const struct server_settings_cluster *cluster = &settings->cluster;
    const struct {
        const char *name;
        int value;
    } numbers[] = {
        {"node.id", node->id + CLUSTER_VOTERS_ID_BASE},
        {"controller.quorum.fetch.timeout.ms", MAX(cluster->session_ms / 2, 1000)},
        {"controller.quorum.election.timeout.ms", MAX(cluster->session_ms / 4, 500)},
        {"controller.quorum.election.backoff.max.ms", MAX(cluster->session_ms / 4, 500)},
    };
    add_uuid(out, "# leatd replaces this file at each start.\n" SERVER_FILES_CLUSTER_ID "=",
             &node->cluster);
    text_add_text(out, "\nprocess.roles=controller\nlog.dirs=" SERVER_FILES_METADATA "\n"
                       "controller.quorum.auto.join.enable=true\n"
                       "auto.leader.rebalance.enable=false\n");
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        text_add_format(out, "%s=%d\n", numbers[i].name, numbers[i].value);
    if (settings->bucket.is_on) /* or the controller refuses remote.storage.enable */
        text_add_text(out, "remote.log.storage.system.enable=true\n");
    add_listeners(cluster, node, out);
    add_security(settings, subjects, out);
    if (cluster->controller_login)
        add_login(settings, &node->secret, out);
    if (settings->token_secret.size > 0)
        add_setting(out, "delegation.token.secret.key",
                    server_secrets_are_withheld(settings)
                        ? SLICE_LITERAL(SERVER_SECRETS_REFERENCE(SERVER_SECRETS_TOKENS))
                        : settings->token_secret);
    server_settings_effective_each(settings, add_entry, out);
}

void server_properties_logging(struct text *out)
{
    text_add_text(out, "appender.file.type=RollingFile\n"
                       "appender.file.name=file\n"
                       "appender.file.fileName=controller.log\n"
                       "appender.file.filePattern=controller.log.%i\n"
                       "appender.file.layout.type=PatternLayout\n"
                       "appender.file.layout.pattern=%d{ISO8601} %p %c{1}: %m%n\n"
                       "appender.file.policy.type=SizeBasedTriggeringPolicy\n"
                       "appender.file.policy.size=10MB\n"
                       "appender.file.strategy.type=DefaultRolloverStrategy\n"
                       "appender.file.strategy.max=3\n"
                       "rootLogger.level=INFO\n"
                       "rootLogger.appenderRef.file.ref=file\n");
}

void server_properties_founders(const struct server_node *node, struct text *out)
{
    for (size_t i = 0; i < node->voter_count; i++) {
        const struct cluster_voter *voter = &node->voters[i];
        text_add_format(out, "%s%d@", i > 0 ? "," : "", voter->id);
        add_address(out, voter->address.host, voter->address.port);
        add_uuid(out, ":", &voter->directory);
    }
}

void server_properties_identity(const struct server_node *node, const struct cluster_voter *voter,
                                struct text *out)
{
    add_uuid(out, "version=1\ncluster.id=", &node->cluster);
    add_uuid(out, "\ndirectory.id=", &voter->directory);
    text_add_format(out, "\nnode.id=%d\n", voter->id);
}
