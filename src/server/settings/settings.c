// Puts the server's settings together from defaults, configuration file and command line.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings.h"

#include "lib/conf/conf_encoding.h"
#include "lib/conf/conf_properties.h"
#include "server/settings/ports.h"
#include "server/settings/settings_bucket.h"
#include "server/settings/settings_cluster.h"
#include "server/settings/settings_console.h"
#include "server/settings/settings_effective.h"
#include "server/settings/settings_encryption.h"
#include "server/settings/settings_endpoints.h"
#include "server/settings/settings_hint.h"
#include "server/settings/settings_images.h"
#include "server/settings/settings_kafka.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_masking.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_cluster.h"
#include "server/settings/settings_options.h"
#include "server/settings/settings_providers.h"
#include "server/settings/settings_quorum.h"
#include "server/settings/settings_setup.h"
#include "server/settings/settings_topics.h"
#include "server/settings/settings_unsupported.h"
#include "server/settings/settings_users.h"
#include "server/settings/settings_variables.h"

/* --- the file --------------------------------------------------------------------------------- */

static enum err apply_known(struct server_settings_load *load, const struct conf_pair *pair)
{
    struct server_kafka_source source = {.map = &pair->value};
    enum err err = server_settings_options_pair(load, pair);
    if (err == ERR_NOT_FOUND)
        err = server_settings_masking(load->settings, pair, load->diag);
    if (err == ERR_NOT_FOUND)
        err = server_settings_bucket(load->settings, pair, load->diag);
    if (err != ERR_NOT_FOUND)
        return err;
    if (conf_key_equal(pair->key, "kafka"))
        return server_settings_kafka_apply(load->settings, &source, load->diag);
    err = server_settings_console(load->settings, pair, load->diag);
    if (err == ERR_NOT_FOUND)
        err = server_settings_endpoints(load->settings, pair, load->diag);
    if (err == ERR_NOT_FOUND)
        err = server_settings_encryption(load->settings, pair, load->diag);
    return err == ERR_NOT_FOUND ? server_settings_nats_apply(load->settings, pair, load->diag)
                                : err;
}

static enum err apply_pair(struct server_settings_load *load, const struct conf_pair *pair)
{
    struct server_diagnostics *report = &load->settings->report;
    enum err err = apply_known(load, pair);
    if (!err)
        server_diagnostics_origin(report, (const char *)pair->key.data, &pair->place);
    if (err != ERR_NOT_FOUND)
        return err;
    const struct server_unsupported *absent = server_settings_unsupported_nats(pair->key);
    if (absent)
        return server_settings_unsupported_apply(absent, pair, "nats-server", report, load->diag);
    return pair->is_used ? ERR_OK : server_settings_hint_top(pair, load->diag);
}

/* Above 0: a key of Kafka's file; below: one of this language's top level. */
static int judge_key(struct slice key)
{
    bool is_dotted = key.size > 0 && memchr(key.data, '.', key.size);
    if (is_dotted || slice_equal_text(key, "listeners"))
        return server_settings_kafka_is_known(key);
    return server_settings_hint_is_top(key) && !slice_equal_text(key, "port") ? -1 : 0;
}

/* What an interrupted copy leaves is not taken for a choice without a word. */
static enum err parse_properties(struct server_settings_load *load,
                                 struct conf_properties *properties, const struct conf_text *text)
{
    load->has_kafka_source = true;
    const struct conf_pair *last = properties->last;
    enum err err = conf_properties_parse(properties, text, load->diag);
    if (properties->last == last)
        load->settings->report.empty_file = text->name;
    return err;
}

/* The file of -c: in this language, or else Kafka's. */
static enum err apply_file(struct server_settings_load *load, struct conf_properties *properties)
{
    struct server_settings *settings = load->settings;
    struct conf_text text = {.name = settings->file};
    struct conf_value map;
    enum err err = conf_encoding_read(load->input->source, text.name, &settings->arena, &text.bytes,
                                      load->diag);
    if (err)
        return err;
    if (!settings->is_nats_server && conf_properties_is(&text, judge_key))
        return parse_properties(load, properties, &text);
    err = conf_parse(&text, load->input->source, &settings->arena, &map, load->diag);
    if (!err)
        settings->file_map = map;
    if (!err && !map.pairs)
        settings->report.empty_file = text.name;
    for (const struct conf_pair *pair = map.pairs;
         !err && pair && !server_diagnostics_is_full(&settings->report); pair = pair->next)
        err = server_diagnostics_absorb(&settings->report, apply_pair(load, pair), load->diag);
    return err;
}

static enum err apply_kafka_file(struct server_settings_load *load,
                                 struct conf_properties *properties)
{
    struct server_settings *settings = load->settings;
    struct conf_text text = {.name = settings->kafka_file};
    enum err err = conf_encoding_read(load->input->source, text.name, &settings->arena, &text.bytes,
                                      load->diag);
    return err ? err : parse_properties(load, properties, &text);
}

/* Kafka listens on every interface when its file does not say where. */
static enum err apply_properties(struct server_settings_load *load,
                                 struct conf_properties *properties)
{
    static const struct conf_place place = {.file = "Kafka's default"};
    struct server_settings *settings = load->settings;
    const char *name = settings->kafka_file ? settings->kafka_file : settings->file;
    enum err err = ERR_OK;
    settings->java.source = load->input->source;
    if (settings->has_kafka_variables)
        err = server_settings_images_apply(settings, properties);
    err =
        err ? err : server_settings_providers_apply(properties, settings->java.source, load->diag);
    if (err)
        return err;
    settings->java.inter_broker_listener =
        conf_properties_get(properties, "inter.broker.listener.name");
    err = server_settings_quorum_apply(settings, properties, load->diag);
    if (err)
        return err;
    settings->properties_map = conf_properties_map(properties, name);
    struct server_kafka_source source = {.map = &settings->properties_map, .is_java = true};
    err = server_settings_kafka_apply(settings, &source, load->diag);
    if (err || !settings->kafka_is_default)
        return err;
    server_diagnostics_origin(&settings->report, "listeners", &place);
    return server_settings_listeners_set(settings, SLICE_LITERAL(":9092"), &place, load->diag);
}

/* Who sets them in vain wonders where the settings are. Those without effect may be somebody
 * else's: KAFKA_PORT is there beside each Kubernetes service called kafka. */
static enum err look_for_variables(struct server_settings_load *load)
{
    struct conf_properties properties;
    conf_properties_init(&properties, &load->settings->arena);
    enum err err = server_settings_variables(&properties, load->input->source->variables);
    for (const struct conf_pair *pair = properties.first; pair; pair = pair->next)
        if (server_settings_kafka_is_known(pair->key) &&
            !server_settings_unsupported_kafka(pair->key))
            load->settings->report.unread_variable = pair->place.file;
    conf_properties_deinit(&properties);
    return err;
}

/* All files, then the variables, of which the later go before the earlier. */
static enum err apply_files(struct server_settings_load *load)
{
    struct server_settings *settings = load->settings;
    struct conf_properties properties;
    enum err err = ERR_OK;
    conf_properties_init(&properties, &settings->arena);
    if (settings->file)
        err = apply_file(load, &properties);
    if (!err && settings->kafka_file)
        err = apply_kafka_file(load, &properties);
    if (!err && settings->has_kafka_variables) {
        const char *const *variables = load->input->source->variables;
        load->has_kafka_source = true;
        settings->has_cluster_id = server_settings_variables_cluster(
            load->input->source, &settings->report, &settings->cluster_id);
        err = server_settings_variables(&properties, variables);
    } else if (!err && !settings->is_nats_server && load->input->source) {
        err = look_for_variables(load);
    }
    if (!err && load->has_kafka_source)
        err = apply_properties(load, &properties);
    conf_properties_deinit(&properties);
    return err;
}

/* --- all together ----------------------------------------------------------------------------- */

size_t server_settings_kafka_client_count(const struct server_settings *settings)
{
    const struct server_settings_cluster *cluster = &settings->cluster;
    return settings->kafka_listener_count - (cluster->is_self_managed && cluster->endpoints);
}

bool server_settings_nats_asks_names(const struct server_settings *settings)
{
    return settings->has_nats ? !server_ports_nats_verifies(settings)
                              : server_settings_kafka_client_count(settings) == 0 &&
                                    !server_ports_require_login(settings);
}

static struct slice plain_path(const char *path)
{
    struct slice plain = slice_text(path);
    while (plain.size > 2 && plain.data[0] == '.' && plain.data[1] == '/')
        plain = slice_make(plain.data + 2, plain.size - 2);
    while (plain.size > 1 && plain.data[plain.size - 1] == '/')
        plain.size--;
    return plain;
}

/* A nats-server without JetStream keeps nothing: several may start in one folder, or in one that
 * they must not write to. */
static enum err choose_data(struct server_settings *settings, struct diag *diag)
{
    bool keeps = !settings->is_nats_server || settings->kafka_listener_count > 0 ||
                 settings->nats->view_prefix.data || settings->plan.count > 0 ||
                 settings->jetstream.is_on;
    const char *data = settings->data, *kafka_data = settings->kafka_data;
    if (data && kafka_data && !slice_equal(plain_path(data), plain_path(kafka_data)))
        return conf_complain(diag, &settings->kafka_data_place,
                             "this sets the data directory to '%.100s', but 'data' is "
                             "'%.100s': keep one of the two (or pass --data)",
                             kafka_data, data);
    if (kafka_data) {
        settings->data = kafka_data;
        server_diagnostics_origin(&settings->report, "data", &settings->kafka_data_place);
    }
    if (!settings->data && keeps)
        settings->data = "./leat-data";
    return ERR_OK;
}

static enum err init(struct server_settings *settings, const struct server_settings_input *input,
                     struct diag *diag)
{
    static const struct conf_place nowhere = {.file = "default"};
    *settings = (struct server_settings){
        .log_level = LOG_INFO,
        .monitoring_asks_login = true,
        .bucket.s3.trash_ms = INT64_C(3) * 24 * 3600 * 1000,
        .nats_operator.source = input->source,
        .memory_bytes = SERVER_SETTINGS_MEMORY_DEFAULT_BYTES,
        .scrub_bytes_per_second = SERVER_SETTINGS_SCRUB_RATE_DEFAULT,
        .staples.staples = SERVER_TLS_STAPLES_AUTO,
    };
    settings->report.arena = &settings->arena;
    settings->is_nats_server = server_settings_options_is_nats(input);
    settings->jetstream.is_on = !settings->is_nats_server;
    settings->http_is_default = true;
    settings->jetstream.storage_size_max = -1;
    settings->jetstream.memory_size_max = -1;
    arena_init(&settings->arena, CONF_TREE_SIZE_MAX);
    broker_settings_init(&settings->broker);
    settings->kafka_listeners = arena_alloc_array(&settings->arena, SERVER_SETTINGS_LISTENERS_MAX,
                                                  sizeof(*settings->kafka_listeners));
    if (!settings->kafka_listeners)
        return ERR_NO_MEMORY;
    enum err err = server_settings_nats_init(settings, diag);
    if (!err && settings->is_nats_server) {
        settings->nats->view_prefix = SLICE_NULL;
        return server_settings_nats_listen(settings, SLICE_LITERAL("0.0.0.0:4222"), diag);
    }
    if (!err)
        err = server_settings_listeners_set(settings, SLICE_LITERAL("127.0.0.1:9092"), &nowhere,
                                            diag);
    settings->kafka_is_default = true;
    return err;
}

/* nats-server has no port to read the audit log. Under other controllers, a trial of Leat would
 * leave a topic that no client can delete. */
static void choose_audit_log(struct server_settings *settings)
{
    if (!server_diagnostics_origin_of(&settings->report, "leat.audit.log"))
        settings->broker.audit_log =
            server_ports_require_login(settings) && !settings->is_nats_server &&
            (!settings->cluster.is_on || settings->cluster.is_self_managed);
}

/* What can only be said when file and command line are read. */
static enum err finish(struct server_settings_load *load)
{
    struct server_settings *settings = load->settings;
    struct server_diagnostics *report = &settings->report;
    struct diag *diag = load->diag;
    enum err err = ERR_OK;
    if (load->nats_user.data || load->nats_password.data || load->nats_token.data)
        err = server_settings_nats_login(settings, load->nats_user, load->nats_password,
                                         load->nats_token, diag);
    err = server_diagnostics_absorb(report, err, diag);
    if (!err)
        err = server_diagnostics_absorb(report, server_settings_nats_finish(settings, diag), diag);
    if (!err)
        err = server_settings_kafka_finish(settings, diag);
    if (!err)
        err = server_diagnostics_absorb(report, choose_data(settings, diag), diag);
    if (!err)
        err = server_ports_check(settings, diag);
    if (!err)
        err = server_diagnostics_absorb(
            report, server_settings_masking_finish(settings, load->input->source, diag), diag);
    if (!err)
        err = server_diagnostics_absorb(
            report, server_settings_endpoints_finish(settings, load->input->source, diag), diag);
    if (!err)
        err = server_diagnostics_absorb(
            report, server_settings_bucket_finish(settings, load->input->source, diag), diag);
    if (!err)
        err = server_settings_console_finish(settings, diag);
    if (!err && settings->has_kafka_variables)
        err = server_settings_topics_add_initial(settings);
    if (!err)
        err = server_diagnostics_absorb(report, server_settings_topics_check(settings, diag), diag);
    if (!err)
        err = server_settings_setup_finish(settings, load->input->source, diag);
    if (!err)
        err = server_settings_users_reserve(settings);
    if (!err)
        choose_audit_log(settings);
    return err ? err : server_settings_effective_finish(settings);
}

static enum err load_all(struct server_settings_load *load)
{
    struct server_settings *settings = load->settings;
    enum err err = server_settings_options_apply(load, true);
    if (err)
        return err;
    if (settings->is_nats_server && settings->act == SERVER_ACT_CHECK && !settings->file) {
        diag_set(load->diag,
                 "must specify [-c, --config] option to check configuration file syntax");
        return ERR_INVALID;
    }
    if (settings->act == SERVER_ACT_RUN || settings->act == SERVER_ACT_CHECK)
        err = apply_files(load);
    if (!err)
        err = server_settings_options_apply(load, false);
    return err ? err : finish(load);
}

/* The result of an earlier load of the same settings. */
enum finding { FINDING_NONE, FINDING_OWN_DATA, FINDING_SELF_MANAGED };

static enum err load_once(struct server_settings *settings,
                          const struct server_settings_input *input, enum finding finding,
                          const char *objection, struct diag *diag)
{
    struct server_settings_load load = {.settings = settings, .input = input, .diag = diag};
    diag->text[0] = 0;
    enum err err = init(settings, input, diag);
    settings->nats_route.objection = objection;
    settings->cluster.has_own_data = finding == FINDING_OWN_DATA;
    if (finding == FINDING_SELF_MANAGED)
        server_settings_setup_begin(settings);
    return err ? err : server_diagnostics_absorb(&settings->report, load_all(&load), diag);
}

enum err server_settings_load(struct server_settings *settings,
                              const struct server_settings_input *input, struct diag *diag)
{
    enum err err = load_once(settings, input, FINDING_NONE, NULL, diag);
    const char *objection =
        err ? NULL : server_settings_nats_cluster_objection(settings, input->source);
    if (objection) {
        server_settings_deinit(settings);
        err = load_once(settings, input, FINDING_NONE, objection, diag);
    }
    /* After an unreadable file too, or the settings of a cluster would be reported as well. */
    bool may_be_cluster = !err || (err != ERR_NO_MEMORY && settings->nats);
    /* The settings name the data folder, and its content decides what they mean. */
    if (!err && settings->cluster.is_implied &&
        server_settings_cluster_has_own_data(input->source, settings->data)) {
        server_settings_deinit(settings);
        err = load_once(settings, input, FINDING_OWN_DATA, objection, diag);
    } else if (may_be_cluster && server_settings_setup_is_wanted(settings)) {
        server_settings_deinit(settings);
        err = load_once(settings, input, FINDING_SELF_MANAGED, NULL, diag);
    }
    if (!err && settings->cluster.own.recovers && !settings->cluster.is_self_managed) {
        diag_set(diag, "--recover controller needs a configuration with cluster and jetstream");
        err = ERR_INVALID;
    }
    if (!err && settings->encryption.previous.kind && !settings->encryption.key.kind)
        err = conf_complain(diag, &settings->encryption.previous.place,
                            "a previous key needs a master key that replaces it");
    if (err == ERR_NO_MEMORY && !diag->text[0])
        diag_set(diag, "the configuration exceeds its memory limit of %d MiB",
                 CONF_TREE_SIZE_MAX >> 20);
    if (err || settings->report.refusals.count == 0)
        return err;
    const struct server_diagnostics_note *first = settings->report.refusals.first;
    diag_set(diag, "%s", first ? first->words : err_text(ERR_NO_MEMORY));
    return ERR_INVALID;
}

void server_settings_deinit(struct server_settings *settings)
{
    nats_config_unref(settings->nats);
    security_tls_unref(settings->added_tls);
    arena_deinit(&settings->arena);
}
