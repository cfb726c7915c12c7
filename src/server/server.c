// Opens every room in order, runs them, and closes them in the opposite order.
// SPDX-License-Identifier: Apache-2.0
#include "server/server.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "cluster/replication/homes.h"
#include "jetstream/jetstream.h"
#include "kafka/kafka.h"
#include "lib/reactor/balance.h"
#include "lib/reactor/core_work.h"
#include "nats/leaf/leaf.h"
#include "nats/nats.h"
#include "ops/monitor/system.h"
#include "server/bucket.h"
#include "server/certs/keystore.h"
#include "server/certs/staple.h"
#include "server/certs/tls_reload.h"
#include "server/cluster.h"
#include "server/gateways.h"
#include "server/http.h"
#include "server/leaves.h"
#include "server/modules.h"
#include "server/mqtt.h"
#include "server/nats.h"
#include "server/reload.h"
#include "server/secure.h"
#include "server/settings/ports.h"
#include "server/settings/sasl.h"
#include "server/settings/settings_jetstream.h"
#include "server/setup/setup.h"
#include "server/state.h"
#include "server/stop.h"
#include "store/crypt/crypt.h"
#include "store/loss.h"

/* Shares of the memory budget. */
#define SERVER_FILES_SHARE         4  /* of the descriptors: for segments and key indexes */
#define SERVER_FILES_CORE          64 /* of each core, for its journal */
#define SERVER_CACHE_SHARE         8  /* who is behind it reads files, and the page cache */
#define SERVER_SMALL_SHARE         32 /* the same in a small server */
#define SERVER_BUFFERS_SHARE       16
#define SERVER_SPARE_SHARE         8 /* never for topics, groups and the like */
#define SERVER_CALM_NS             60000000000ull
#define SERVER_JOURNAL_SIZE_MAX    ((size_t)128 << 20)
#define SERVER_JOURNAL_PIECE_BYTES ((size_t)8 << 20)
#define SERVER_FREE_SPACE_MIN      ((uint64_t)64 << 20)

static enum err open_signals(struct server *server, struct diag *diag)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2};
    struct os *os = server->options.os;
    int fd = os->ops->signal_create(os, numbers, COUNT_OF(numbers));
    if (fd < 0) {
        diag_set(diag, "cannot watch for signals: %s", err_text(err_from_errno(-fd)));
        return err_from_errno(-fd);
    }
    server->loading.core = reactor_core(server->reactor, 0);
    server->loading.options = &server->options;
    server->loading.certificates = &server->secure;
    server->signals = (struct core_watch){.run = server_stop_on_signal, .fd = fd};
    enum err err = core_watch_add(reactor_core(server->reactor, 0), &server->signals, EPOLLIN);
    server->watching = err == ERR_OK;
    if (err) {
        diag_set(diag, "cannot watch for signals: %s", err_text(err));
        os->ops->close(os, fd);
    }
    return err;
}

/* What files leave of the descriptors: a partition whose files cannot be opened serves nobody. */
static unsigned connections_max(const struct server_options *options)
{
    unsigned share = options->open_files_max / SERVER_FILES_SHARE;
    return options->open_files_max - share - MIN(share, SERVER_FILES_CORE * options->core_count);
}

/* Told once, until nobody has been refused for a minute; any core. */
static void memory_is_short(void *arg)
{
    struct server *server = arg;
    uint64_t now_ns = server->options.os->ops->mono_ns(server->options.os);
    if (now_ns < atomic_exchange(&server->short_until_ns, now_ns + SERVER_CALM_NS))
        return;
    size_t wanted_size = budget_wanted_size(&server->budget);
    if (wanted_size > 0) {
        log_warn(server->options.logger, "server",
                 "memory limit reached with the stored state; new state is refused, and writes may "
                 "exceed the limit: set 'memory' (now %zu MiB) to %zu MiB",
                 server->budget.size_max >> 20, wanted_size >> 20);
        return;
    }
    log_warn(server->options.logger, "server",
             "memory limit reached, requests that need more are refused: raise 'memory' (now %zu "
             "MiB), or use fewer topics, groups, subscriptions, connections or producers",
             server->budget.size_max >> 20);
}

static enum err open_reactor(struct server *server, struct diag *diag)
{
    const struct server_options *options = &server->options;
    budget_init(&server->budget, options->settings->memory_bytes);
    server->budget.spare_size = options->settings->memory_bytes / SERVER_SPARE_SHARE;
    server->budget.on_refusal = memory_is_short;
    server->budget.arg = server;
    struct reactor_options reactor = {
        .os = options->os,
        .logger = options->logger,
        .budget = &server->budget,
        .core_count = options->core_count,
        .helper_count = core_work_threads_for(options->core_count, options->settings->memory_bytes),
        .buffers_keep_bytes =
            options->settings->memory_bytes / SERVER_BUFFERS_SHARE / options->core_count,
        .connections_max = connections_max(options),
    };
    enum err err = reactor_open(&reactor, &server->reactor);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    return err;
}

static enum err open_store(struct server *server, struct diag *diag)
{
    const struct server_options *options = &server->options;
    const struct broker_settings *kafka = &options->settings->broker;
    size_t piece_bytes =
        options->journal_piece_bytes ? options->journal_piece_bytes : SERVER_JOURNAL_PIECE_BYTES;
    size_t memory_size = options->settings->memory_bytes;
    bool is_small = memory_size < SERVER_SMALL_MEMORY_SIZE;
    struct store_options store = {
        .reactor = server->reactor,
        .os = options->os,
        .logger = options->logger,
        .data_dir = options->data_dir,
        .journal_size_max_bytes =
            SERVER_JOURNAL_SIZE_MAX / SERVER_JOURNAL_PIECE_BYTES * piece_bytes,
        .journal_piece_bytes = piece_bytes,
        .cache_size_max_bytes = memory_size / (is_small ? SERVER_SMALL_SHARE : SERVER_CACHE_SHARE),
        .free_space_min_bytes = SERVER_FREE_SPACE_MIN,
        .scrub_bytes_per_second =
            (options->settings->scrub_bytes_per_second + options->core_count - 1) /
            options->core_count,
        .open_files_max = options->open_files_max / SERVER_FILES_SHARE -
                          options->open_files_max / QUERY_FILES_SHARE,
        .turn_interval_ms = kafka->log_retention_check_interval_ms,
        .recover = options->settings->recover,
        .lost = broker_facts_lost,
    };
    broker_settings_compaction(kafka, options->settings->memory_bytes, &store.compaction);
    enum err err = store_open(&store, &server->store, diag);
    if (!err)
        err = cluster_homes_open(server->reactor, server->store, &server->homes);
    if (err && !diag->text[0])
        diag_set(diag, "cannot open %s: %s", options->data_dir, err_text(err));
    return err;
}

static enum err open_backup(struct server *server, struct diag *diag)
{
    struct diag why = {""};
    enum err err = server_backup_open(&server->backup, reactor_core(server->reactor, 0),
                                      server->store, server->options.data_dir, &why);
    if (err)
        log_warn(server->options.logger, "server", "leat backup cannot connect to this server: %s",
                 why.text[0] ? why.text : err_text(err));
    server_nats_write_resolver(&server->options, server->options.settings);
    return ERR_OK;
}

static enum err open_broker(struct server *server, struct diag *diag)
{
    const struct server_options *options = &server->options;
    struct broker_options broker = {
        .reactor = server->reactor,
        .store = server->store,
        .os = options->os,
        .logger = options->logger,
        .view_prefix = options->settings->nats->view_prefix,
        .data_dir = options->data_dir,
        .settings = &options->settings->broker,
        .ignored = options->settings->ignored,
        .idle_count = options->settings->idle_count,
        .modules = server_modules,
        .authorizer = options->settings->authorizer,
        .token_secret = options->settings->token_secret,
        .mask_key = options->settings->mask_key,
        .cluster_id = options->settings->has_cluster_id ? &options->settings->cluster_id : NULL,
    };
    enum err err = broker_open(&broker, &server->broker, diag);
    if (!err && server->bucket)
        bucket_start(server->bucket);
    if (err && !diag->text[0])
        diag_set(diag, "cannot start: %s", err_text(err));
    return err;
}

static enum err open_kafka_listener(struct server *server,
                                    const struct server_kafka_listener *wanted, struct diag *diag)
{
    struct listener **out = &server->listeners[server->listener_count];
    const struct server_settings_cluster *cluster = &server->options.settings->cluster;
    struct server_address address = wanted->address;
    struct kafka_listener_options options = {
        .name = wanted->name,
        .address = &address.socket,
        .advertised_host = wanted->advertised_host,
        .advertised_port = wanted->advertised_port,
        /* The other nodes find the replication port where they find the routes. */
        .has_both_families = cluster->is_self_managed && !strcmp(wanted->name, cluster->between),
    };
    enum err err = server_address_resolve(&address, server->options.os, diag);
    options.address_size = address.socket_size;
    if (!err && wanted->tls)
        err = server_tls_reload_add(&server->secure, wanted->tls, &options.tls, diag);
    if (!err && wanted->sasl)
        err =
            server_sasl_open(&server->sasl, wanted->sasl, server->options.os, &options.sasl, diag);
    if (!err)
        err = kafka_listen(server->kafka, &options, out, diag);
    if (err)
        server_ports_complain(options.has_both_families ? SERVER_PORT_REPLICATION
                                                        : SERVER_PORT_KAFKA,
                              &address, false, diag);
    else if (wanted->tls)
        server->secured[server->secure.count - 1] = *out;
    server->listener_count += err == ERR_OK;
    return err;
}

static enum err check_repair_setting(struct slice name, struct slice value, struct diag *diag)
{
    struct repair_settings unused = {0};
    return repair_settings_apply(&unused, name, value, diag);
}

static enum err open_kafka(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct kafka_options kafka = {
        .broker = server->broker,
        .reactor = server->reactor,
        .logger = server->options.logger,
        .data_dir = server->options.data_dir,
        .listeners = server_keystore_settings(&server->keystores),
        .node = {settings->effective, settings->effective_count, check_repair_setting,
                 settings->cluster.is_self_managed},
    };
    server->keystores = (struct server_keystores){.secure = &server->secure, .settings = settings};
    enum err err = kafka_open(&kafka, &server->kafka);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    else
        server_login_share_users(server->kafka);
    for (size_t i = 0; !err && i < settings->kafka_listener_count; i++)
        err = open_kafka_listener(server, &settings->kafka_listeners[i], diag);
    return err;
}

static enum err open_websocket(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct server_address address = settings->websocket.address;
    if (!settings->nats->websocket.is_on)
        return ERR_OK;
    enum err err = server_address_resolve(&address, server->options.os, diag);
    if (!err)
        err = nats_listen_websocket(server->nats, &address.socket, address.socket_size,
                                    &server->websocket_listener, diag);
    if (err)
        server_ports_complain(SERVER_PORT_WEBSOCKET, &address, settings->is_nats_server, diag);
    else if (settings->websocket.tls)
        err = server_secure_add(server, &server->websocket_listener, settings->websocket.tls, diag);
    return err;
}

static uint64_t voter_dead_ms(void *arg)
{
    return repair_dead_ms(((const struct server *)arg)->repair);
}

static enum err open_setup(struct server *server, struct diag *diag)
{
    const struct server_options *options = &server->options;
    struct server_setup_options setup = {
        .core = reactor_core(server->reactor, 0),
        .settings = options->settings,
        .data_dir = options->data_dir,
        .pid = options->pid,
        .runs_controller = options->runs_controller,
        .subject_of = server_secure_subject_of,
        .secret_set = server_secure_secret_set,
        .dead_ms = voter_dead_ms,
        .arg = server,
    };
    if (!options->settings->cluster.is_self_managed)
        return ERR_OK;
    enum err err = server_setup_open(&setup, &server->setup, diag);
    struct security_tls *tls =
        server_tls_reload_current(&server->secure, options->settings->cluster.between);
    if (!err && tls)
        server_setup_restrict(server->setup, tls);
    security_tls_unref(tls);
    return err;
}

static enum err start_setup(struct server *server, struct diag *diag)
{
    if (!server->setup)
        return ERR_OK;
    return server_setup_start(server->setup, server->cluster, nats_bus(server->nats)->peers, diag);
}

static enum err open_cluster(struct server *server, struct diag *diag)
{
    const struct server_cluster_parts parts = {server->kafka, server->broker, server->homes,
                                               server->setup ? server_setup_endpoints(server->setup)
                                                             : NULL};
    enum err err = server_cluster_open(&server->options, &parts, &server->cluster, diag);
    if (err || !server->cluster)
        return err;
    server_in_sync_open(&server->in_sync, &server->options, server->cluster);
    server_own_topics_open(&server->own_topics, server->reactor, server->cluster);
    server_bucket_announce(server);
    server_stop_clients_on_halt(server);
    return ERR_OK;
}

static enum err open_repair(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    const struct repair_options options = {
        .reactor = server->reactor,
        .cluster = server->cluster,
        .node_id = settings->broker.node_id,
        .settings = settings->cluster.repair,
        .unique_tag = settings->jetstream.unique_tag,
        .runs_controllers = settings->cluster.is_self_managed,
        .is_read_only = settings->console_is_read_only,
    };
    if (!server->cluster || !settings->cluster.holds_partitions)
        return ERR_OK;
    enum err err = repair_open(&options, &server->repair);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    else if (server->http.admin)
        admin_add(server->http.admin, repair_pages(server->repair));
    return err;
}

static enum err open_nats(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct nats_options nats = {
        .reactor = server->reactor,
        .logger = server->options.logger,
        .config = settings->nats,
        .domain = settings->jetstream.is_on ? settings->nats->domain : SLICE_NULL,
        .software = "leat " LEAT_VERSION,
        .ocsp_cache = &server->secure.peers.cache,
    };
    enum err err = nats_open(&nats, &server->nats);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    if (err || !settings->has_nats)
        return err;
    struct server_address address = settings->nats_address;
    if (settings->tls)
        err = server_secure_add(server, server->nats, settings->tls, diag);
    if (err)
        return err;
    err = server_address_resolve(&address, server->options.os, diag);
    if (!err)
        err = nats_listen(server->nats, &address.socket, address.socket_size,
                          &server->nats_listener, diag);
    if (!err)
        return open_websocket(server, diag);
    server_ports_complain(SERVER_PORT_NATS, &address, settings->is_nats_server, diag);
    if (!settings->nats_is_default)
        return err;
    log_warn(server->options.logger, "server", "%s; the NATS listener is disabled", diag->text);
    diag->text[0] = 0;
    return ERR_OK;
}

static enum err open_jetstream(struct server *server, struct diag *diag)
{
    struct jetstream_options options = {
        .reactor = server->reactor,
        .bus = nats_bus(server->nats),
        .server_name = slice_text(nats_id(server->nats)),
        .data_dir = server->options.data_dir,
        .is_encrypted = store_crypt_is_on(server->options.os),
        .journal_loss = store_loss_of_journal(server->store),
        .cluster = server->cluster,
    };
    if (!server->options.settings->jetstream.is_on)
        return ERR_OK;
    /* The other regions would take each server's streams for those of the whole cluster. */
    const struct nats_config *nats = server->options.settings->nats;
    if (nats->gateway && nats->cluster.route_count > 0 && !server->cluster) {
        diag_set(diag,
                 "with gateways and routes, the servers need one JetStream for their cluster: "
                 "add the block 'jetstream', or set 'jetstream: false'");
        return ERR_INVALID;
    }
    server_settings_jetstream_options(server->options.settings, server->options.os, &options);
    enum err err = jetstream_open(&options, &server->jetstream);
    if (err)
        diag_set(diag, "cannot start JetStream: %s", err_text(err));
    return err;
}

static enum err open_http(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    enum err err = server_http_open(&server->http, server->reactor, server->nats, settings, diag);
    if (server->http.admin && server->bucket)
        admin_add(server->http.admin, bucket_pages(server->bucket));
    if (!err && server->http.admin && settings->http_is_secure)
        err = server_secure_add(server, server->http.admin, &settings->http_tls, diag);
    if (!err && server->http.registry.admin && settings->registry_is_secure)
        err = server_secure_add(server, server->http.registry.admin, &settings->http_tls, diag);
    if (!err && server->http.postgres && settings->postgres.is_secure)
        err = server_secure_add(server, server->http.postgres, &settings->http_tls, diag);
    return err;
}

static struct server_places places_of(const struct server *server)
{
    return (struct server_places){
        .kafka = server->listeners,
        .kafka_count = server->listener_count,
        .nats = server->nats_listener,
        .websocket = server->websocket_listener,
        .mqtt = server->mqtt_listener,
        .routes = server->routes.listener,
        .gateways = server->gateways.listener,
        .leaves = server->leaf_listener,
        .http = server->http.listener,
        .registry = server->http.registry.listener,
        .postgres = server->http.postgres_listener,
    };
}

/* The pages of HTTP, which are also asked for over NATS. */
static enum err open_pages(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct monitor_pages_options pages = {
        .data_dir = server->options.data_dir,
        .recent = server->options.recent,
        .reactor = server->reactor,
        .store = server->store,
        .broker = server->broker,
        .kafka = server->kafka,
        .nats = server->nats,
        .jetstream = server->jetstream,
        .cluster = server->cluster,
        .repair = server->repair,
        .bucket = server->bucket,
        .mqtt = mqtt_service_of(server->mqtt),
        .draining = &server->sending_away,
        .starting = &server->is_waiting,
        .started_ns = server->options.started_ns,
        .open_files_max = server->options.open_files_max,
        .reload_fn = server_reload_begin,
        .reload_arg = &server->loading,
    };
    struct server_places places = places_of(server);
    server_http_set_targets(&server->http, &server->options, server->mqtt);
    enum err err = server_http_listen(&server->http, &pages, &places, settings, diag);
    return err ? err
               : monitor_system_open(&server->http.pages, settings->nats->system_account,
                                     &server->system, diag);
}

static void say_ready(struct server *server)
{
    struct server_places places = places_of(server);
    server_ready_announce(&server->options, &places);
    server_ready_open(&server->ready, &server->options, server->cluster);
}

static enum err listeners_each(struct server *server, enum err (*act)(struct listener *listener))
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < server->listener_count && !err; i++)
        err = act(server->listeners[i]);
    if (!err && server->nats_listener)
        err = act(server->nats_listener);
    if (!err && server->websocket_listener)
        err = act(server->websocket_listener);
    if (!err && server->mqtt_listener)
        err = act(server->mqtt_listener);
    if (!err && server->leaf_listener)
        err = act(server->leaf_listener);
    if (!err && server->http.postgres_listener)
        err = act(server->http.postgres_listener);
    return err;
}

/* The files that say where it listens appear when clients may come. */
static enum err let_in(struct server *server, struct diag *diag)
{
    server->has_files = true;
    struct server_places places = places_of(server);
    enum err err = server_nats_write_pid(&server->options, server->options.settings->pid_file,
                                         &server->pid_file, diag);
    if (!err)
        err = server_nats_write_ports(&server->options, &places, diag);
    if (!err && server->is_waiting) {
        err = listeners_each(server, listener_release);
        if (err)
            diag_set(diag, "cannot start: %s", err_text(err));
    }
    server->is_waiting = false;
    if (!err)
        nats_leaf_start(server->nats);
    return err;
}

/* --- what has to be there before anybody comes in --------------------------------------------- */

/* words: why the server cannot run, or not go on. */
static void one_is_there(void *arg, const char *words)
{
    struct server *server = arg;
    if (server->draining)
        return;
    if (words)
        diag_set(&server->failure, "%s", words);
    else if (--server->waits == 0 && let_in(server, &server->failure) == ERR_OK)
        say_ready(server);
    if (server->failure.text[0])
        server_stop(server);
}

/* Topics of the configuration, and the status of certificates; without either clients are let in at
 * once. */
static enum err open_doors(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct core *core = reactor_core(server->reactor, 0);
    server->staples = (struct server_staples){&server->secure, core, server->options.data_dir,
                                              one_is_there, .arg = server};
    bool restores = settings->bucket.recovers && !server->cluster;
    server->waits = (settings->plan.count > 0 || restores) + server_staple_start(&server->staples);
    if (server->waits == 0)
        return let_in(server, diag);
    enum err err = listeners_each(server, listener_hold);
    if (err) {
        diag_set(diag, "cannot start: %s", err_text(err));
        return err;
    }
    server->is_waiting = true;
    server->topics.settings = settings;
    server->topics.done = one_is_there;
    server->topics.arg = server;
    if (restores)
        server_bucket_restore(server);
    else if (settings->plan.count > 0)
        server_topics_start(&server->topics, core);
    return ERR_OK;
}

static void reload_jetstream(struct server *server, const struct server_settings *settings)
{
    struct jetstream_options options = {0};
    if (!server->jetstream || !settings->jetstream.is_on)
        return;
    server_settings_jetstream_options(settings, server->options.os, &options);
    if (jetstream_set_limits(server->jetstream, &options) != ERR_OK)
        log_error(server->options.logger, "server", "JetStream's limits not reloaded: %s",
                  err_text(ERR_NO_MEMORY));
}

void server_reload(struct server *server, struct server_settings *take_settings)
{
    if (server_sasl_reload(server->kafka, server->listeners, server->options.settings,
                           take_settings) != ERR_OK ||
        server_login_set_users(&server->http.login, take_settings) != ERR_OK)
        log_error(server->options.logger, "server", "Kafka users not reloaded: %s",
                  err_text(ERR_NO_MEMORY));
    server_secure_reload(server, take_settings);
    /* If clients now need certificates, the HTTP port must not be left open. */
    server->http.login.nats_asks_names =
        server_settings_nats_asks_names(server->options.settings) &&
        server_settings_nats_asks_names(take_settings);
    server->http.login.kafka_is_open = server_ports_kafka_is_open(server->options.settings) &&
                                       server_ports_kafka_is_open(take_settings);
    server_nats_write_resolver(&server->options, take_settings);
    if (server->nats && nats_reload(server->nats, take_settings->nats) != ERR_OK)
        log_error(server->options.logger, "server", "NATS configuration not reloaded: %s",
                  err_text(ERR_NO_MEMORY));
    server_http_reload(&server->http);
    monitor_system_reload(server->system);
    reload_jetstream(server, take_settings);
    struct diag why = {"the pid file cannot be changed: out of memory"};
    if (server->has_files && server_nats_write_pid(&server->options, take_settings->pid_file,
                                                   &server->pid_file, &why) != ERR_OK)
        log_error(server->options.logger, "server", "%s", why.text);
    server_topics_reload(&server->topics, reactor_core(server->reactor, 0), take_settings);
}

enum err server_open(const struct server_options *options, struct server **out, struct diag *diag)
{
    static enum err (*const steps[])(struct server *, struct diag *) = {
        open_reactor,         open_signals,       open_store,
        server_bucket_open,   open_backup,        open_broker,
        server_secure_open,   open_kafka,         open_setup,
        open_cluster,         open_nats,          server_leaves_open,
        server_gateways_open, server_routes_open, open_jetstream,
        server_mqtt_open,     open_http,          open_repair,
        open_pages,           start_setup,        open_doors,
    };
    struct server *server = calloc(1, sizeof(*server));
    if (!server) {
        diag_set(diag, "cannot start: %s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    server->options = *options;
    for (size_t i = 0; i < COUNT_OF(steps); i++) {
        enum err err = steps[i](server, diag);
        if (err) {
            server_close(server);
            return err;
        }
    }
    budget_excuse(&server->budget);
    if (options->settings->placement == SERVER_PLACEMENT_LOAD)
        balance_start(server->reactor, NULL);
    else
        balance_start_spread(server->reactor,
                             options->settings->placement == SERVER_PLACEMENT_ROTATE);
    server_tls_reload_watch(&server->secure);
    *out = server;
    return ERR_OK;
}

enum err server_verify_store(const struct server_options *options, struct diag *diag)
{
    struct server *server = calloc(1, sizeof(*server));
    if (!server) {
        diag_set(diag, "cannot start: %s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    server->options = *options;
    enum err err = open_reactor(server, diag);
    if (!err)
        err = open_store(server, diag);
    server_close(server);
    return err;
}

bool server_run(struct server *server)
{
    if (!server->is_waiting)
        say_ready(server);
    reactor_run(server->reactor);
    if (server->drained)
        log_info(server->options.logger, "server",
                 server->options.settings->is_nats_server ? "Server Exiting.." : "stopped");
    return server->drained;
}

const char *server_failure(const struct server *server)
{
    return server->failure.text[0] ? server->failure.text : NULL;
}

bool server_close(struct server *server)
{
    struct os *os = server->options.os;
    server_stop_listeners(server);
    bucket_stop(server->bucket);
    if (server->has_files)
        server_nats_remove_files(&server->options, &server->pid_file);
    server_staple_close(&server->staples);
    server_setup_stop(server->setup);
    if (!server_http_close(&server->http))
        return false;
    server_routes_close(&server->routes);
    server_ready_close(&server->ready);
    server_in_sync_close(&server->in_sync);
    server_own_topics_close(&server->own_topics);
    mqtt_close(server->mqtt);
    cluster_close(server->cluster);
    repair_close(server->repair);
    monitor_system_close(server->system);
    if (server->jetstream)
        jetstream_close(server->jetstream);
    if (server->nats)
        nats_close(server->nats);
    if (server->kafka)
        kafka_close(server->kafka);
    if (server->broker)
        broker_close(server->broker);
    server_topics_close(&server->topics);
    server_backup_close(&server->backup);
    cluster_homes_close(server->homes);
    if (server->store)
        store_close(server->store);
    if (server->watching) {
        core_watch_remove(reactor_core(server->reactor, 0), &server->signals);
        os->ops->close(os, server->signals.fd);
    }
    if (server->reactor)
        reactor_close(server->reactor);
    mqtt_free(server->mqtt);
    bucket_close(server->bucket);
    server_setup_close(server->setup);
    server_reload_close(&server->loading);
    server_pins_close(&server->pins);
    server_tls_reload_deinit(&server->secure);
    server_sasl_close(&server->sasl);
    free(server);
    return true;
}
