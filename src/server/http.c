// Opens the HTTP port and registers its endpoints.
// SPDX-License-Identifier: Apache-2.0
#include "server/http.h"

#include "cluster/describe.h"
#include "kafka/internal.h"
#include "lib/database/database.h"
#include "lib/transport/transport.h"
#include "mqtt/publisher.h"
#include "nats/client/internal.h"
#include "ops/bucket/bucket.h"
#include "ops/monitor/tables_connections.h"
#include "server/server.h"
#include "server/settings/address.h"
#include "server/settings/ports.h"
#include "server/settings/sasl.h"
#include "server/settings/settings_setup.h"
#include "sql/query/tables.h"
#include "store/crypt/crypt.h"

#define SESSION_MS (INT64_C(12) * 3600 * 1000)

/* Returns the delay before the response to a failed login, which is the same as on the Kafka
 * listeners. */
static uint32_t failure_delay_ms(const struct server_settings *settings)
{
    for (size_t i = 0; i < settings->kafka_listener_count; i++)
        if (settings->kafka_listeners[i].sasl)
            return (uint32_t)settings->kafka_listeners[i].sasl->failure_delay_ms;
    return SERVER_SASL_FAILURE_DELAY_MS;
}

static enum err open_postgres(struct server_http *http, const struct server_settings *settings)
{
    struct server_login *login = &http->login;
    struct os *os = core_os(reactor_core(login->reactor, 0));
    const struct postgres_options options = {
        .reactor = login->reactor,
        .login = &server_login_postgres_ops,
        .login_arg = login,
        .trusted_networks = settings->console_networks,
        .asks_cleartext = settings->postgres.asks_cleartext,
        .is_read_only = settings->console_is_read_only,
    };
    os->ops->random(os, login->secret, sizeof(login->secret));
    return postgres_open(&options, &http->postgres);
}

enum err server_http_open(struct server_http *http, struct reactor *reactor, struct nats *nats,
                          const struct server_settings *settings, struct diag *diag)
{
    http->login = (struct server_login){
        .reactor = reactor,
        .nats = nats,
        .kafka_is_open = server_ports_kafka_is_open(settings),
        .nats_asks_names = server_settings_nats_asks_names(settings),
        .has_kafka_names = settings->http_has_kafka_names,
        .has_nats = settings->has_nats,
        .has_kafka = server_settings_kafka_client_count(settings) > 0,
        .ignores_stored_users = server_settings_setup_gives_secret(settings),
        .failure_delay_ms = failure_delay_ms(settings),
    };
    list_init(&http->login.waiting);
    list_init(&http->login.delayed);
    if (server_login_set_users(&http->login, settings) != ERR_OK) {
        diag_set(diag, "cannot start: %s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    struct admin_options options = {
        .reactor = reactor,
        .base_path = settings->http_base_path,
        .login = server_login,
        .renew = server_login_renew,
        .login_arg = &http->login,
        .session_ms = SESSION_MS,
        .trusted_networks = settings->console_networks,
        .allowed_origins = settings->monitoring_origins,
        .event_origins = settings->event_origins,
        .has_certificate = settings->tls != NULL,
        .hosts = settings->monitoring_hosts,
    };
    enum err err = settings->has_http ? admin_open(&options, &http->admin) : ERR_OK;
    if (!err && (settings->has_http || settings->has_registry) && !settings->is_nats_server)
        err = server_schemas_http_open(&http->registry, &options, settings->has_registry);
    if (!err && settings->postgres.is_on)
        err = open_postgres(http, settings);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    return err;
}

static enum err listen_at(struct server_http *http, const struct server_settings *settings,
                          struct core *core, struct diag *diag)
{
    struct server_address address = settings->http_address;
    struct os *os = core_os(core);
    enum err err = server_address_resolve(&address, os, diag);
    if (!err)
        err =
            admin_listen(http->admin, &address.socket, address.socket_size, &http->listener, diag);
    if (!err)
        return ERR_OK;
    server_ports_complain(SERVER_PORT_HTTP, &address, settings->is_nats_server, diag);
    if (!settings->http_is_default)
        return err;
    log_warn(core_logger(core), "server", "%s; the console is disabled", diag->text);
    diag->text[0] = 0;
    return ERR_OK;
}

static enum err listen_for_postgres(struct server_http *http,
                                    const struct server_settings *settings, struct core *core,
                                    struct diag *diag)
{
    struct server_address address = settings->postgres.address;
    enum err err = server_address_resolve(&address, core_os(core), diag);
    if (!err)
        err = postgres_listen(http->postgres, &address.socket, address.socket_size,
                              &http->postgres_listener, diag);
    if (err)
        server_ports_complain(SERVER_PORT_POSTGRES, &address, false, diag);
    postgres_attach(http->postgres, http->query, http->continuous);
    return err;
}

static uint16_t port_of(struct listener *listener)
{
    struct sockaddr_storage bound;
    if (!listener)
        return 0;
    listener_address(listener, &bound);
    return server_address_port(&bound);
}

static bool is_exposed(struct listener *listener)
{
    struct sockaddr_storage bound;
    if (!listener)
        return false;
    listener_address(listener, &bound);
    return !server_address_is_loopback(&bound);
}

static void warn_of_exposure(const struct server_http *http, const struct server_settings *settings,
                             struct logger *logger)
{
    const struct server_login *login = &http->login;
    bool is_open = login->kafka_is_open || settings->nats->no_auth_user ||
                   (login->nats_asks_names && !nats_config_needs_login(settings->nats));
    bool has_http = is_exposed(http->listener), has_registry = is_exposed(http->registry.listener);
    bool has_postgres = is_exposed(http->postgres_listener);
    if (is_open && (has_http || has_postgres) && settings->console_networks.size > 0)
        log_warn(logger, "server",
                 "clients in these networks can use SQL, the console and the schema registry "
                 "without a login: %.*s",
                 (int)settings->console_networks.size,
                 (const char *)settings->console_networks.data);
    if (is_open && has_registry)
        log_warn(logger, "server",
                 "every client that reaches the schema_registry port can read and "
                 "change schemas without a login");
    if (!is_open && (has_http || has_registry || has_postgres) && !settings->tls)
        log_warn(logger, "server",
                 "other machines use the HTTP or PostgreSQL ports without encryption; add "
                 "tls { cert_file, key_file }");
}

static enum err add_console(struct server_http *http, struct reactor *reactor,
                            const struct server_places *places,
                            const struct server_settings *settings, struct diag *diag)
{
    http->disconnect =
        (struct server_disconnect){.nats = http->login.nats, .kafka = http->tables.kafka};
    const struct console_options options = {
        .reactor = reactor,
        .bus = nats_bus(http->login.nats),
        .base_path = settings->http_base_path,
        .view_prefix = settings->nats->view_prefix,
        .system_account = settings->nats->system_account,
        .kafka_port = places->kafka_count > 0 ? port_of(places->kafka[0]) : 0,
        .nats_port = port_of(places->nats),
        .disconnect = server_disconnect,
        .disconnect_arg = &http->disconnect,
        .kafka = {&kafka_internal_ops, server_login_kafka_admits},
        .nats = {&nats_internal_ops, server_login_nats_admits},
        .lacks_nats_login = server_login_lacks_nats_login,
        .login_arg = &http->login,
        .is_member = settings->cluster.is_on,
        .has_cluster = settings->cluster.is_on && settings->cluster.holds_partitions,
        .has_mqtt = settings->nats->mqtt.is_on,
        .has_leaves = settings->nats->leaf != NULL,
        .has_gateways = settings->nats->gateway != NULL,
        .is_read_only = settings->console_is_read_only,
    };
    enum err err = console_open(&options, &http->console);
    if (err)
        diag_set(diag, "cannot start the console: %s", err_text(err));
    else
        admin_add(http->admin, console_pages(http->console));
    return err;
}

static void describe_topic(void *arg, const struct broker_topic *topic,
                           struct query_declaration *out)
{
    const struct server_http *http = arg;
    continuous_describe(http->continuous, topic, out);
}

/* Runs even without HTTP, because stored continuous queries must go on. */
static enum err open_query(struct server_http *http, const struct monitor_pages_options *pages,
                           const struct server_settings *settings)
{
    const struct query_options options = {
        .reactor = pages->reactor,
        .data_dir = pages->data_dir,
        .view_prefix = settings->nats->view_prefix,
        .schemas_find = http->registry.schemas ? server_schemas_http_find : NULL,
        .schemas_authorize = server_schemas_http_authorize,
        .schemas_arg = &http->registry,
        .describe = describe_topic,
        .describe_arg = http,
        .views = &continuous_plain_ops,
        .views_arg = &http->continuous,
        .dialect = settings->has_postgres_dialect ? SYNTAX_POSTGRES : SYNTAX_SQLITE,
        .tables = http->tables.tables,
        .table_count = COUNT_OF(http->tables.tables),
        .open_files_max = pages->open_files_max,
    };
    enum err err = query_open(&options, &http->query);
    const struct continuous_options continuous = {
        .reactor = pages->reactor,
        .query = http->query,
        .bus = nats_bus(pages->nats),
        .data_dir = pages->data_dir,
        .view_prefix = settings->nats->view_prefix,
        .is_member = settings->cluster.is_on,
        .cluster = settings->cluster.holds_partitions ? pages->cluster : NULL,
        .bucket = pages->bucket ? bucket_client_options(pages->bucket) : NULL,
        .endpoints = settings->endpoints,
        .transport = http->transport ? http->transport : http->libcurl,
        .database = http->database ? http->database : http->libpq,
        .mqtt = http->publisher,
        .publisher = &mqtt_publisher_ops,
        .has_bucket_key = settings->bucket.key_file != NULL,
        .is_encrypted = store_crypt_is_on(core_os(reactor_core(pages->reactor, 0))),
        .earlier_sqlite = settings->earlier_sqlite,
        .creator_find = server_login_find_creator,
        .creator_arg = &http->login,
    };
    return err ? err : continuous_open(&continuous, &http->continuous);
}

static enum err add_sql(struct server_http *http, const struct monitor_pages_options *pages,
                        const struct server_settings *settings)
{
    http->tables = (struct monitor_tables){.jetstream = pages->jetstream,
                                           .nats = pages->nats,
                                           .kafka = pages->kafka,
                                           .continuous = http->continuous,
                                           .postgres = http->postgres,
                                           .pages = &http->pages.set,
                                           .recent = pages->recent,
                                           .authorizer = settings->authorizer};
    monitor_tables_init(&http->tables);
    const struct query_table connections = monitor_tables_connections_total(&http->tables);
    const struct monitor_history_options history = {
        .reactor = pages->reactor,
        .store = pages->store,
        .topics = &query_tables[QUERY_TABLES_TOPICS],
        .lagging = &http->tables.lagging,
        .connections = &connections,
    };
    enum err err = monitor_history_open(&history, &http->tables.history);
    admin_sql_init(&http->sql, http->query, http->continuous, settings->console_is_read_only);
    dashboard_init(&http->dashboards, pages->reactor, settings->console_is_read_only);
    if (http->admin) {
        admin_add(http->admin, &http->sql.pages);
        admin_add(http->admin, &http->dashboards.pages);
    }
    if (http->admin && pages->bucket) {
        iceberg_catalog_init(&http->catalog, pages->reactor, bucket_pool(pages->bucket),
                             bucket_client_options(pages->bucket));
        admin_add(http->admin, &http->catalog.pages);
    }
    return err;
}

/* Runs even without HTTP, because an earlier join may have to be completed. */
static enum err open_join(struct server_http *http, const struct monitor_pages_options *pages,
                          struct diag *diag)
{
    const struct migrate_options options = {.reactor = pages->reactor,
                                            .broker = pages->broker,
                                            .cluster = pages->cluster,
                                            .jetstream = pages->jetstream,
                                            .shares_sessions =
                                                nats_bus(pages->nats)->peers != NULL};
    enum err err = migrate_open(&options, &http->migrate);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    else if (http->admin)
        admin_add(http->admin, migrate_pages(http->migrate));
    return err;
}

static enum err open_masks(struct server_http *http, const struct monitor_pages_options *pages,
                           const struct server_settings *settings, struct diag *diag)
{
    const struct mask_options options = {
        .reactor = pages->reactor,
        .broker = pages->broker,
        .cluster = pages->cluster,
        .schemas_find = http->registry.schemas ? server_schemas_http_find : NULL,
        .schemas_arg = &http->registry,
        .is_read_only = settings->console_is_read_only,
    };
    enum err err = mask_open(&options, &http->masks);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    else if (http->admin)
        admin_add(http->admin, mask_pages(http->masks));
    return err;
}

void server_http_set_targets(struct server_http *http, const struct server_options *options,
                             struct mqtt *mqtt)
{
    http->transport = options->endpoint_transport;
    http->database = options->endpoint_database;
    http->publisher = mqtt;
}

enum err server_http_listen(struct server_http *http, struct monitor_pages_options *pages,
                            const struct server_places *places,
                            const struct server_settings *settings, struct diag *diag)
{
    struct core *core = reactor_core(pages->reactor, 0);
    enum err err = http->admin ? listen_at(http, settings, core, diag) : ERR_OK;
    if (!err && endpoint_has_kind(&settings->endpoints, ENDPOINT_HTTP) && !http->transport)
        err = transport_load(core_os(core), "an endpoint", &http->libcurl, diag);
    if (!err && endpoint_has_kind(&settings->endpoints, ENDPOINT_POSTGRES) && !http->database)
        err = database_load(core_os(core), &http->libpq, diag);
    if (err)
        return err;
    err = open_query(http, pages, settings);
    if (err) {
        diag_set(diag, "cannot start: %s", err_text(err));
        return err;
    }
    pages->continuous = http->continuous;
    pages->postgres = http->postgres;
    pages->http_port = port_of(http->listener);
    pages->schemas = http->registry.schemas;
    pages->registry_metrics = &http->registry.metrics;
    pages->asks_login = settings->monitoring_asks_login;
    pages->is_nats_server = server_ports_is_nats_server(settings) &&
                            !(settings->monitoring_has_login_key && pages->asks_login);
    bool holds_partitions = pages->cluster && settings->cluster.holds_partitions;
    monitor_pages_init(&http->pages, pages);
    err = server_schemas_http_listen(&http->registry, http->admin, settings, diag);
    if (!err && http->postgres)
        err = listen_for_postgres(http, settings, core, diag);
    if (!err)
        warn_of_exposure(http, settings, core_logger(core));
    if (!err)
        err = open_masks(http, pages, settings, diag);
    if (!err && holds_partitions)
        err = open_join(http, pages, diag);
    if (err || !(http->admin || http->postgres))
        return err;
    http->mqtt = (struct monitor_mqtt){
        .core = core, .service = pages->mqtt, .is_read_only = settings->console_is_read_only};
    monitor_mqtt_init(&http->mqtt);
    if (http->admin) {
        admin_add(http->admin, &http->pages.set);
        admin_add(http->admin, &http->mqtt.pages);
    }
    err = add_sql(http, pages, settings);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    produce_init(&http->produce, pages->reactor, settings->nats->view_prefix,
                 holds_partitions ? cluster_describe_id(pages->cluster)
                                  : broker_cluster_id(pages->broker));
    if (http->admin && !settings->console_is_read_only)
        admin_add(http->admin, &http->produce.pages);
    if (!err && http->admin)
        err = add_console(http, pages->reactor, places, settings, diag);
    return err;
}

static void review_run(struct core *core, struct core_message *message)
{
    struct server_http *http = CONTAINER_OF(message, struct server_http, review);
    http->is_reviewing = false;
    http->login.reloads++;
    if (http->postgres)
        postgres_review(http->postgres);
    if (http->admin)
        admin_review(http->admin, server_login_is_valid, &http->login);
    if (http->registry.admin)
        admin_review(http->registry.admin, server_login_is_valid, &http->login);
}

void server_http_reload(struct server_http *http)
{
    if (!(http->admin || http->postgres) || http->is_reviewing)
        return;
    http->is_reviewing = true;
    http->review.run = review_run; /* queued after the message that delivers the new users */
    core_send(reactor_core(http->login.reactor, 0), 0, &http->review);
}

void server_http_stop(struct server_http *http)
{
    if (http->login.reactor)
        server_login_stop(&http->login);
    server_schemas_http_stop(&http->registry);
    if (http->listener)
        listener_close(http->listener);
    if (http->postgres_listener)
        listener_close(http->postgres_listener);
    http->listener = http->postgres_listener = NULL;
    migrate_stop(http->migrate);
    mask_stop(http->masks);
    monitor_history_stop(http->tables.history);
    if (http->query)
        query_refuse(http->query);
    continuous_stop(http->continuous);
}

bool server_http_close(struct server_http *http)
{
    if (query_is_abandoned(http->query) || continuous_is_active(http->continuous))
        return false;
    server_schemas_http_close(&http->registry);
    monitor_mqtt_deinit(&http->mqtt);
    iceberg_catalog_stop(&http->catalog);
    if (http->admin)
        admin_close(http->admin);
    continuous_close(http->continuous);
    transport_unload(http->libcurl);
    database_unload(http->libpq);
    query_close(http->query);
    postgres_close(http->postgres);
    monitor_history_close(http->tables.history);
    console_close(http->console);
    migrate_close(http->migrate);
    mask_close(http->masks);
    server_login_deinit(&http->login);
    return true;
}
