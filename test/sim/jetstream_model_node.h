// A complete server on a simulated machine, configured by the files of a JetStream cluster.
// SPDX-License-Identifier: Apache-2.0
//
// A killed server is not closed. Its memory is abandoned, as that of a killed process is, and the
// test runs each history in a process of its own.
#pragma once

#ifndef BROKERS
#define BROKERS 4
#endif

#include "server/state.h"
#include "server/stop.h"
#include "sim/cluster_model_links.h"

#define NATS_PORT          4222
#define TUNED_SESSION_MS   2000
#define JOURNAL_PIECE_SIZE 65536

struct member {
    struct host host;
    int32_t id;
    unsigned core_count;
    bool is_retired;    /* it is not started again */
    bool has_bad_disk;  /* a write may fail, or the disk may be full */
    struct text config; /* read at each start and reload */
    struct text properties;
    size_t loaded_size; /* of the config that is in effect */
    size_t read_size;
    unsigned faults_had; /* a bit for each kind of fault that has ever struck it */
    uint64_t loss_ns;    /* until this time, it may have lost writes that were not synced */
    struct server *server;
    struct os_fake_snapshot *empty_disk;
    struct transport *bucket_transport;
    struct transport *endpoint_transport;
    struct database *endpoint_database;
    struct diag failure;  /* why the server has last stopped by itself */
    bool recovers_bucket; /* it starts with --recover bucket */
    char ledger[24];      /* and with --ledger, unless this is empty */
    void (*settings_adjust)(struct server_settings *settings); /* after each load; may be NULL */
};

static inline enum err member_file_read(void *arg, const char *path, struct arena *arena,
                                        struct slice *out, struct diag *diag)
{
    const struct member *member = arg;
    *out = text_slice(strstr(path, ".properties") ? &member->properties : &member->config);
    if (strstr(path, ".key"))
        *out = SLICE_LITERAL("the key that all simulated machines share");
    if (strstr(path, ".secret"))
        *out = SLICE_LITERAL("thirty/two/letters/of/base64/abc");
    return ERR_OK;
}

static inline const char *member_variable(void *arg, const char *name)
{
    return NULL;
}

static inline void member_say(void *arg, const char *line)
{
}

static inline struct server_settings *member_load(void *arg)
{
    struct member *member = arg;
    const char *const arguments[] = {"leatd",          "--config",           "/leat.conf",
                                     "--kafka-config", "/broker.properties", "--recover",
                                     "bucket",         "--ledger",           member->ledger};
    int omitted_count = !member->recovers_bucket ? 4 : member->ledger[0] ? 0 : 2;
    const struct conf_source source = {
        .read = member_file_read, .env = member_variable, .arg = member};
    const struct server_settings_input input = {(int)COUNT_OF(arguments) - omitted_count, arguments,
                                                &source};
    struct server_settings *settings = calloc(1, sizeof(*settings));
    struct diag diag = {""};
    CHECK(settings);
    if (server_settings_load(settings, &input, &diag) != ERR_OK)
        fail_msg("the settings are refused: %s", diag.text);
    /* Only a cluster that Leat has founded tiers its topics, and the model stands for one. */
    settings->broker.has_tier = settings->bucket.is_on;
    if (member->settings_adjust)
        member->settings_adjust(settings);
    member->read_size = member->config.size;
    return settings;
}

static inline void member_loaded(void *arg, struct server_settings *take_settings)
{
    struct member *member = arg;
    server_reload(member->server, take_settings);
    member->loaded_size = member->read_size;
}

/* The members must be the hosts that follow the controller, in the order of their ids. The first
 * count of them form the cluster, and the others are standalone. */
static inline void member_configure(struct member *member, unsigned count)
{
    unsigned address = member->host.address, controller = address - (unsigned)member->id;
    text_add_format(&member->config,
                    "server_name: %s\nlisten: 10.0.0.%u:%d\nhttp: none\nmemory: 128m\n"
                    "jetstream { max_file_store: 1G, max_memory_store: 64M }\n",
                    member->host.name, address, NATS_PORT);
    text_add_format(&member->properties,
                    "node.id=%d\nlog.dirs=/data\nlisteners=PLAINTEXT://10.0.0.%u:9092\n",
                    member->id, address);
    if ((unsigned)member->id > count)
        return;
    text_add_format(&member->config, "cluster { name: model, listen: 10.0.0.%u:6222, routes: [",
                    address);
    for (unsigned id = 1; id <= count; id++)
        text_add_format(&member->config, "\"nats://10.0.0.%u:6222\"\n", controller + id);
    text_add_text(&member->config, "], authorization { user: route, password: route } }\n");
    text_add_format(&member->properties,
                    "process.roles=broker\nleat.cluster.member=broker\n"
                    "controller.quorum.bootstrap.servers=10.0.0.%u:%d\n"
                    "controller.listener.names=CONTROLLER\n"
                    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n"
                    "broker.heartbeat.interval.ms=250\nbroker.session.timeout.ms=%d\n"
                    "leat.replica.stall.time.max.ms=500\n",
                    controller, CONTROLLER_PORT, TUNED_SESSION_MS);
}

static inline void member_init(struct member *member, struct world *world, int32_t id,
                               unsigned count)
{
    static const char *const names[] = {"", "n1", "n2", "n3", "n4", "n5", "n6"};
    member->id = id;
    member->core_count = 1 + (unsigned)dice(world, CORES_MAX);
    host_init(&member->host, world, names[id]);
    member->empty_disk = os_fake_snapshot_new(member->host.fake);
    member_configure(member, count);
}

/* Ends the process. Unsynced writes may be lost with the power, and otherwise stay cached. */
static inline void member_kill(struct member *member, bool is_power)
{
    struct host *host = &member->host;
    member->loss_ns = MAX(member->loss_ns, host->world->now_ns);
    if (is_power || os_fake_power_is_off(host->fake)) {
        os_fake_net_power(host->fake, false);
        os_fake_crash(host->fake, dice(host->world, UINT64_MAX), OS_FAKE_CRASH_RANDOM);
    } else {
        os_fake_kill(host->fake);
    }
    member->server = NULL;
    host->reactor = NULL;
    host->threads = NULL;
    memset(host->workers, 0, sizeof(host->workers));
    host->os = store_crypt_fixture_os(os_fake_os(host->fake), "/data", &host->crypt);
}

/* Returns false if the power or the disk failed during the start. */
static inline bool member_start(struct member *member)
{
    struct host *host = &member->host;
    struct diag diag = {""};
    const struct server_options options = {.os = host->os,
                                           .logger = host_logger(host),
                                           .settings = member_load(member),
                                           .data_dir = "/data",
                                           .core_count = member->core_count,
                                           .journal_piece_bytes = JOURNAL_PIECE_SIZE,
                                           .open_files_max = 1024,
                                           .bucket_transport = member->bucket_transport,
                                           .endpoint_transport = member->endpoint_transport,
                                           .endpoint_database = member->endpoint_database,
                                           .say = member_say,
                                           .load = member_load,
                                           .loaded = member_loaded,
                                           .arg = member};
    member->loaded_size = member->read_size;
    os_fake_net_power(host->fake, true);
    if (server_open(&options, &member->server, &diag) != ERR_OK) {
        if (!os_fake_power_is_off(host->fake) && !member->has_bad_disk)
            fail_msg("LEAT_SEED=%llu: %s cannot start: %s", (unsigned long long)host->world->seed,
                     host->name, diag.text);
        member_kill(member, false);
        return false;
    }
    host->reactor = member->server->reactor;
    host->core = reactor_core(host->reactor, 0);
    host->next_turn_ns = 0;
    return true;
}

/* Ends the process if its power is off or it has drained. Returns true if it did. */
static inline bool member_reap(struct member *member)
{
    uint64_t loss_ns = member->loss_ns;
    if (member->server->drained) {
        member->failure = member->server->failure;
        if (member->failure.text[0])
            TRACE(&member->host, "ends: %s", member->failure.text);
        host_settle(&member->host);
        bool has_abandoned_query = query_is_abandoned(member->server->http.query);
        ENSURE(member->host.world, server_close(member->server) || has_abandoned_query);
    } else if (!os_fake_power_is_off(member->host.fake)) {
        return false;
    }
    bool is_orderly = !os_fake_power_is_off(member->host.fake);
    member_kill(member, false);
    if (is_orderly)
        member->loss_ns = loss_ns;
    return true;
}

/* --- damage ----------------------------------------------------------------------------------- */

/* A walk that chooses one of the files with content. */
struct file_choice {
    struct host *host;
    const char *directory;
    unsigned count;
    char path[256];
};

static inline void file_consider(void *arg, const char *name, bool is_directory)
{
    struct file_choice *choice = arg;
    struct os *os = os_fake_os(choice->host->fake);
    const char *parent = choice->directory;
    bool is_top = strcmp(parent, "/data") == 0;
    char path[sizeof(choice->path)];
    (void)snprintf(path, sizeof(path), "%s/%s", parent, name);
    if (is_directory && strcmp(name, "journal") != 0 && strcmp(name, "catalogue") != 0) {
        choice->directory = path;
        (void)os->ops->list(os, path, file_consider, choice);
        choice->directory = parent;
    } else if (!is_directory && !is_top && os_fake_size(choice->host->fake, path, true) > 0 &&
               dice(choice->host->world, ++choice->count) == 0) {
        memcpy(choice->path, path, sizeof(path));
    }
}

/* Flips a bit in a segment, an index or a stream checkpoint. Returns false if there is none. */
static inline bool member_flip(struct member *member)
{
    struct host *host = &member->host;
    struct os *os = os_fake_os(host->fake);
    struct file_choice choice = {.host = host, .directory = "/data"};
    (void)os->ops->list(os, "/data", file_consider, &choice);
    if (choice.count == 0)
        return false;
    uint64_t at = dice(host->world, (uint64_t)os_fake_size(host->fake, choice.path, true));
    TRACE(host, "has a flipped bit at %llu of %s", (unsigned long long)at, choice.path);
    return os_fake_flip(host->fake, choice.path, at, (unsigned)dice(host->world, 8)) == 0 &&
           os_fake_drop_cache(host->fake, choice.path) == 0;
}
