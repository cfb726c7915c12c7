// leatd: reads the command line, runs the server, speaks to the terminal.
// SPDX-License-Identifier: Apache-2.0
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/conf/conf_file.h"
#include "lib/os/command.h"
#include "lib/os/exit.h"
#include "nats/nats.h"
#include "ops/monitor/log_ring.h"
#include "server/certs/tls_reload.h"
#include "server/cluster.h"
#include "server/encryption.h"
#include "server/import.h"
#include "server/nats.h"
#include "server/private_folder.h"
#include "server/server.h"
#include "server/settings/cgroup.h"
#include "server/settings/cpus.h"
#include "server/settings/ports.h"
#include "server/settings/settings_changes.h"
#include "server/settings/settings_print.h"
#include "server/setup/controller.h"
#include "server/signal.h"

#define PATH_SIZE_MAX 4096
/* Descriptors that are asked for; fewer do. */
#define OPEN_FILES_WANTED   1048576
#define HEAP_BLOCK_SIZE_MAX (1200 << 10)
#define HEAP_KEPT_SIZE_MAX  (8 << 20)

struct program {
    struct server_encryption encryption;
    struct store_crypt *crypt; /* NULL if the data is not encrypted */
    struct os *os;
    struct logger logger;
    struct monitor_log_ring *recent; /* NULL: out of memory */
    struct conf_file source;
    struct server_settings_input input;
    struct server *server;                  /* NULL: not open yet */
    const char *log_file;                   /* NULL: stderr it is */
    char *reloaded_log_file;                /* backs log_file after a reload has changed it */
    int tls_level;                          /* tls_level_of() the latest accepted settings */
    const struct server_settings *settings; /* it was started with */
    struct server_settings_changes changes; /* of the last reload */
    unsigned pid;
};

static void log_write(struct logger *logger, struct slice line)
{
    struct program *program = CONTAINER_OF(logger, struct program, logger);
    char form[LOG_LINE_SIZE_MAX + SERVER_NATS_LINE_MORE];
    if (program->recent)
        monitor_log_ring_add(program->recent, line);
    if (program->settings && program->settings->is_nats_server)
        line = slice_make(form, server_nats_line(program->pid, line, form));
    fwrite(line.data, 1, line.size, stderr);
}

static int64_t log_now_ms(struct logger *logger)
{
    struct program *program = CONTAINER_OF(logger, struct program, logger);
    return program->os->ops->wall_ms(program->os);
}

static const char *environment(void *arg, const char *name)
{
    return getenv(name);
}

static void say(void *arg, const char *line)
{
    fprintf(stderr, "%s\n", line);
}

static void reopen(void *arg)
{
    struct program *program = arg;
    if (!program->log_file)
        return;
    if (program->os->ops->stderr_to(program->os, program->log_file) == 0)
        log_info(&program->logger, "server", "log file reopened");
    else
        log_error(&program->logger, "server", "cannot reopen the log file: %s", program->log_file);
}

static int tls_level_of(const struct server_settings *settings)
{
    return !settings->tls ? 0 : settings->nats->tls.verifies ? 2 : 1;
}

/* A new block `tls`, or a new `verify` in it, may come with the removal of the passwords. The
 * context is therefore loaded first, and nothing of the file is applied if that fails. */
static bool load_added_tls(struct program *program, struct server_settings *settings)
{
    struct diag diag = {""};
    if (tls_level_of(settings) > program->tls_level && program->settings->has_nats &&
        server_tls_open(settings->tls, program->os, &settings->added_tls, &diag) != ERR_OK) {
        log_error(&program->logger, "server", "configuration not reloaded: %s", diag.text);
        return false;
    }
    program->tls_level = tls_level_of(settings);
    return true;
}

static bool load_again(struct program *program, struct server_settings *settings)
{
    struct conf_source source = conf_file_source(&program->source);
    struct server_settings_input input = program->input;
    struct diag diag = {""};
    input.source = &source;
    enum err err = server_settings_load(settings, &input, &diag);
    if (err && err != ERR_INVALID)
        log_error(&program->logger, "server", "configuration not reloaded: %s", diag.text);
    for (const struct server_diagnostics_note *each = settings->report.refusals.first; err && each;
         each = each->next)
        log_error(&program->logger, "server", "configuration not reloaded: %s", each->words);
    if (!err && (err = server_ports_check_reload(program->settings, settings, &diag)) != ERR_OK)
        log_error(&program->logger, "server", "configuration not reloaded: %s", diag.text);
    const char *added = err ? NULL : server_settings_changes_added_tls(program->settings, settings);
    if (added)
        log_error(&program->logger, "server",
                  "configuration not reloaded: a new block %s needs a restart, and the port has no "
                  "TLS until then",
                  added);
    return err == ERR_OK && !added && load_added_tls(program, settings);
}

/* Everything that is wrong, so that one look is enough. */
static void say_refused(const struct server_settings *settings, enum err err,
                        const struct diag *diag)
{
    const struct server_diagnostics_notes *refusals = &settings->report.refusals;
    size_t said = 0;
    for (const struct server_diagnostics_note *each = refusals->first; each;
         each = each->next, said++)
        fprintf(stderr, "%s: %s\n", settings->is_nats_server ? "nats-server" : "leatd",
                each->words);
    if (refusals->count > said)
        fprintf(stderr, "leatd: and %zu more\n", refusals->count - said);
    if (err != ERR_INVALID || said == 0)
        fprintf(stderr, "leatd: %s\n", diag->text);
}

/* One warning for all settings without effect. */
static void say_idle(struct program *program, const struct server_settings *settings)
{
    struct text words;
    text_init(&words);
    server_diagnostics_warning(&settings->report, &words);
    if (words.size > 0)
        log_warn(&program->logger, "server", "%s", words.data);
    text_deinit(&words);
    if (settings->nats_route.objection)
        log_warn(&program->logger, "server", "the block 'cluster' opens no port for routes: %s",
                 settings->nats_route.objection);
}

/* Users of the system account alone look like a lock to who reads the file, and are none. */
static void say_open(struct program *program, const struct server_settings *settings)
{
    if (settings->has_nats && settings->nats->is_open && !settings->nats_anonymous)
        log_warn(&program->logger, "server",
                 "only the system account has users: NATS clients without credentials have all "
                 "rights in the account $G; add authorization { users: [...] } to require a login");
}

/* The process needs a quarter more than `memory`, and the kernel kills it at the cgroup's limit. */
static void say_cramped(struct program *program, const struct server_settings *settings)
{
    uint64_t fitting_size = server_cgroup_memory(program->os) / 5 * 4;
    if (fitting_size > 0 && settings->memory_bytes > fitting_size)
        log_warn(&program->logger, "server",
                 "'memory' (%llu MiB) does not fit the memory limit of this container or service, "
                 "so the kernel may kill the server; set at most %llu MiB, or raise that limit",
                 (unsigned long long)settings->memory_bytes >> 20,
                 (unsigned long long)fitting_size >> 20);
}

/* Certificates are no settings, but a server that cannot read them does not start. */
static bool check_certificates(const struct program *program,
                               const struct server_settings *settings)
{
    struct text words;
    text_init(&words);
    server_tls_reload_check(settings, program->os, &words);
    struct diag diag = {""};
    if (server_encryption_check(program->os, settings, &diag) != ERR_OK)
        text_add_format(&words, "%s\n", diag.text);
    bool is_fine = words.size == 0;
    if (!is_fine)
        fprintf(stderr, "%s", words.data);
    text_deinit(&words);
    return is_fine;
}

/* A node that is not a voter needs Java too, because it may have to replace a voter. */
static bool lacks_controller(const struct program *program, const struct server_settings *settings,
                             struct diag *diag)
{
    struct server_controller_programs programs;
    return settings->cluster.is_self_managed &&
           !server_controller_is_external(program->input.source) &&
           server_controller_find(program->input.source, &programs, diag) != ERR_OK;
}

static int check(const struct program *program, const struct server_settings *settings)
{
    const char *file = settings->file ? settings->file : settings->kafka_file;
    struct text words;
    text_init(&words);
    if (!settings->is_nats_server)
        server_settings_print(settings, &words);
    if (words.size > 0)
        printf("%s\n", words.data);
    if (server_cluster_notice(settings))
        printf("%s\n", server_cluster_notice(settings));
    if (!check_certificates(program, settings)) {
        text_deinit(&words);
        return 1;
    }
    /* The exit code stays 0, because a file is often checked on another machine than its node. */
    struct diag diag = {""};
    const char *verdict =
        lacks_controller(program, settings, &diag) ? "valid, but it cannot start on this machine: "
        : settings->report.empty_file ? "valid, but empty: all settings have their defaults"
                                      : "fine";
    printf("%s: %s%s\n", file ? file : "no configuration file", verdict, diag.text);
    text_deinit(&words);
    return 0;
}

/* A list that is too long for one log line continues in the next. */
static void say_names(struct program *program, const char *title, struct slice names)
{
    while (names.size > 0) {
        size_t size = MIN(names.size, (size_t)LOG_LINE_SIZE_MAX / 2);
        const uint8_t *comma = size < names.size ? memrchr(names.data, ',', size) : NULL;
        size = comma ? (size_t)(comma - names.data) : size;
        log_warn(&program->logger, "server", "%s: %.*s", title, (int)size,
                 (const char *)names.data);
        size += comma ? strlen(", ") : 0;
        names = slice_make(names.data + size, names.size - size);
    }
}

static void say_not_reloaded(struct program *program, const struct server_settings *read)
{
    struct server_settings_changes *changes = &program->changes;
    if (server_settings_changes_find(changes, program->settings, read) != ERR_OK) {
        log_warn(&program->logger, "server", "cannot list the settings that need a restart: %s",
                 err_text(ERR_NO_MEMORY));
        return;
    }
    say_names(program, "settings that need a restart to take effect",
              text_slice(&changes->need_restart));
    say_names(program, "settings that apply only to new connections",
              text_slice(&changes->for_new_connections));
}

static struct server_settings *load(void *arg)
{
    struct program *program = arg;
    struct server_settings *settings = calloc(1, sizeof(*settings));
    if (!settings) {
        log_error(&program->logger, "server", "configuration not reloaded: out of memory");
        return NULL;
    }
    if (load_again(program, settings)) {
        server_encryption_reload(&program->encryption, settings, program->crypt != NULL);
        return settings;
    }
    server_settings_deinit(settings);
    free(settings);
    return NULL;
}

static void log_file_change(struct program *program, const char *path)
{
    if (!path || (program->log_file && strcmp(path, program->log_file) == 0))
        return;
    char *copy = strdup(path);
    if (!copy || program->os->ops->stderr_to(program->os, path) != 0) {
        log_error(&program->logger, "server", "cannot write the log file %s", path);
        free(copy);
        return;
    }
    free(program->reloaded_log_file);
    program->log_file = program->reloaded_log_file = copy;
}

/* What can change while the server runs, does; a file that is wrong changes nothing. */
static void loaded(void *arg, struct server_settings *take_settings)
{
    struct program *program = arg;
    program->logger.level = take_settings->log_level;
    log_file_change(program, take_settings->log_file);
    say_not_reloaded(program, take_settings);
    say_idle(program, take_settings);
    say_open(program, take_settings);
    server_reload(program->server, take_settings);
}

static unsigned open_files_raise(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return 1024;
    rlim_t wanted = MIN(limit.rlim_max, (rlim_t)OPEN_FILES_WANTED);
    if (limit.rlim_cur < wanted) {
        struct rlimit raised = {.rlim_cur = wanted, .rlim_max = limit.rlim_max};
        if (setrlimit(RLIMIT_NOFILE, &raised) == 0)
            limit = raised;
    }
    return (unsigned)MIN(limit.rlim_cur, (rlim_t)OPEN_FILES_WANTED);
}

/* malloc() gives each thread its own heap, which keeps about as much as the thread has ever used at
 * once. A small server cannot afford the sum of these. The heap of a very small one keeps the
 * memory for the next step of a query, but not a rare large block such as the keys of a compaction.
 */
static void heaps_limit(const struct server_settings *settings)
{
    if (settings->memory_bytes < 2 * SERVER_SMALL_MEMORY_SIZE)
        (void)mallopt(M_ARENA_MAX, 1);
    if (settings->memory_bytes >= SERVER_SMALL_MEMORY_SIZE)
        return;
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_SIZE_MAX);
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_SIZE_MAX);
}

static bool absolute(const char *path, char out[PATH_SIZE_MAX])
{
    char folder[PATH_SIZE_MAX];
    const char *rest = strncmp(path, "./", 2) == 0 ? path + 2 : path;
    int size;
    if (path[0] == '/')
        size = snprintf(out, PATH_SIZE_MAX, "%s", path);
    else if (getcwd(folder, sizeof(folder)))
        size = snprintf(out, PATH_SIZE_MAX, "%s/%s", folder, rest);
    else
        return false;
    return size > 0 && size < PATH_SIZE_MAX;
}

/* Those who start a nats-server look for its words. */
static void say_fatal(const struct server_options *options, const char *words)
{
    if (options->settings->is_nats_server)
        server_nats_say_fatal(options, words);
    else
        fprintf(stderr, "leatd: %s\n", words);
}

/* The unit's restrictions look like missing permissions, which the owner of the file has. */
static void say_unit(void)
{
    if (getenv("INVOCATION_ID"))
        fputs("leatd: the systemd unit may be the cause: it allows writing only below its "
              "StateDirectory and ReadWritePaths, and ports below 1024 only with "
              "CAP_NET_BIND_SERVICE; change it with \"systemctl edit leat\"\n",
              stderr);
}

/* The folders above the data folder, as Kafka and nats-server make them. What cannot be made is
 * said when the data folder itself is. */
static void make_parents(const struct program *program, const char *path)
{
    char parent[PATH_SIZE_MAX];
    for (size_t i = 1; path[i]; i++) {
        if (path[i] != '/')
            continue;
        memcpy(parent, path, i);
        parent[i] = 0;
        (void)program->os->ops->mkdir(program->os, parent);
    }
}

/* The folder of the settings, or one that goes with the process. */
static bool find_data(const struct program *program, const struct server_settings *settings,
                      char out[PATH_SIZE_MAX])
{
    const char *parent = getenv("TMPDIR");
    if (settings->data) {
        if (absolute(settings->data, out)) {
            make_parents(program, out);
            return true;
        }
        fprintf(stderr, "leatd: the path of the data directory is too long: %s\n", settings->data);
        return false;
    }
    parent = parent && parent[0] == '/' ? parent : "/tmp";
    enum err err = server_private_folder_make(program->os, parent, out, PATH_SIZE_MAX);
    if (err != ERR_OK)
        fprintf(stderr, "leatd: cannot create a temporary directory in %s: %s\n", parent,
                err_text(err));
    return err == ERR_OK;
}

/* Opens the server with the table that encrypts, if there is a key. A core dump would contain the
 * keys and the data. */
static enum err open_with_key(struct program *program, const struct server_options *plain,
                              struct server **out, struct diag *diag)
{
    struct server_options options = *plain;
    struct rlimit none = {0, 0};
    if (plain->settings->encryption.key.kind != SERVER_KEY_NONE)
        (void)setrlimit(RLIMIT_CORE, &none);
    enum err err = server_cluster_mark(plain, false, diag);
    if (err == ERR_OK)
        err = server_encryption_open(&program->encryption, &program->crypt, diag);
    if (program->crypt)
        options.os = store_crypt_os(program->crypt);
    return err == ERR_OK ? server_open(&options, out, diag) : err;
}

static int decrypt(struct program *program, const struct server_options *options)
{
    struct diag diag = {""};
    if (server_encryption_decrypt(&program->encryption, &diag) != ERR_OK) {
        say_fatal(options, diag.text);
        return 1;
    }
    printf("Decrypted %s. Remove the key from the configuration before the next start, which would "
           "otherwise encrypt it again.\n",
           options->data_dir);
    return 0;
}

static int serve_from(struct program *program, struct os *os,
                      const struct server_settings *settings, const char *data_dir)
{
    struct diag diag = {""};
    struct server *server;
    if (settings->log_file && program->os->ops->stderr_to(program->os, settings->log_file) != 0) {
        fprintf(stderr, "leatd: cannot write the log file %s\n", settings->log_file);
        say_unit();
        return 1;
    }
    program->log_file = settings->log_file;
    heaps_limit(settings);
    struct server_options options = {
        .os = os,
        .logger = &program->logger,
        .recent = program->recent,
        .settings = settings,
        .data_dir = data_dir,
        .core_count = settings->core_count ? settings->core_count : server_cpus_count(program->os),
        .open_files_max = open_files_raise(),
        .pid = (unsigned)getpid(),
        .started_ns = program->os->ops->mono_ns(program->os),
        .notify_socket = getenv("NOTIFY_SOCKET"),
        .runs_controller = !server_controller_is_external(program->input.source),
        .say = say,
        .load = load,
        .loaded = loaded,
        .reopen = reopen,
        .arg = program,
    };
    program->encryption = (struct server_encryption){options, getenv("CREDENTIALS_DIRECTORY")};
    if (settings->act == SERVER_ACT_DECRYPT)
        return decrypt(program, &options);
    enum err err = open_with_key(program, &options, &server, &diag);
    if (err != ERR_OK) {
        store_crypt_free(program->crypt);
        say_fatal(&options, diag.text);
        if (err == ERR_ACCESS)
            say_unit();
        return 1;
    }
    if (server_cluster_mark(&options, true, &diag) !=
        ERR_OK) /* a full disk must not end the start */
        log_warn(&program->logger, "server", "%s", diag.text);
    if (!settings->data)
        server_private_folder_mark(program->os, data_dir);
    program->server = server;
    bool is_drained = server_run(server);
    bool has_failed = server_failure(server) != NULL;
    if (has_failed)
        say_fatal(&options, server_failure(server));
    if (!is_drained)
        return 1; /* at once: what was not drained is recovered at the next start */
    if (server_close(server)) {
        store_crypt_free(program->crypt); /* only now has every worker thread ended */
        return has_failed;
    }
    if (!settings->data)
        server_private_folder_remove(program->os, data_dir);
    os_exit_now(has_failed);
}

static bool has_controller(const struct program *program, const struct server_settings *settings)
{
    struct diag diag = {""};
    if (settings->act != SERVER_ACT_RUN || !lacks_controller(program, settings, &diag))
        return true;
    fprintf(stderr, "%s: %s\n", settings->is_nats_server ? "nats-server" : "leatd", diag.text);
    return false;
}

static int serve(struct program *program, const struct server_settings *settings)
{
    char data_dir[PATH_SIZE_MAX];
    const char *notice = server_cluster_notice(settings);
    if (notice && settings->cluster.is_on)
        log_info(&program->logger, "server", "%s", notice);
    else if (notice)
        log_warn(&program->logger, "server", "%s", notice);
    say_idle(program, settings);
    say_open(program, settings);
    say_cramped(program, settings);
    if (!has_controller(program, settings) || !find_data(program, settings, data_dir))
        return 1;
    struct server_private_os private_os;
    server_private_folder_os(program->os, &private_os);
    int status =
        serve_from(program, settings->data ? program->os : &private_os.os, settings, data_dir);
    if (!settings->data)
        server_private_folder_remove(program->os, data_dir);
    return status;
}

static int send_signal(struct program *program, const struct server_settings *settings)
{
    struct diag diag = {""};
    if (server_signal_send(program->os, slice_text(settings->signal), (unsigned)getpid(), &diag) ==
        ERR_OK)
        return 0;
    fprintf(stderr, "nats-server: %s\n", diag.text);
    return 1;
}

static int act(struct program *program, const struct server_settings *settings)
{
    switch (settings->act) {
    case SERVER_ACT_VERSION:
        puts(settings->is_nats_server ? "nats-server: v" NATS_VERSION " (leatd " LEAT_VERSION ")"
                                      : "leatd " LEAT_VERSION);
        return 0;
    case SERVER_ACT_HELP:
        fputs(settings->is_nats_server ? server_settings_nats_help() : server_settings_help(),
              stdout);
        return 0;
    case SERVER_ACT_CHECK:
        return check(program, settings);
    case SERVER_ACT_SIGNAL:
        return send_signal(program, settings);
    default:
        return serve(program, settings);
    }
}

/* --- leatd import --- */

static const char import_help[] =
    "usage: leatd import DIR... [--data DIR]\n\nCopies the topics of a stopped Apache Kafka broker "
    "into a new Leat data directory: records with\ntheir offsets and timestamps, committed "
    "offsets, and settings. Kafka's files are not modified.\n\n  DIR         the broker's "
    "log.dirs, and its metadata.log.dir if that is separate\n  --data DIR  the new data directory "
    "(./leat-data)\n\nRun the same command again if it was interrupted. Then start: leatd --data "
    "DIR\n";

static void say_leatd(void *arg, const char *line)
{
    fprintf(stderr, "leatd: %s\n", line);
}

static void say_progress(void *arg, uint64_t done_bytes, uint64_t all_bytes, bool is_last)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r%llu of %llu MiB copied%s", (unsigned long long)(done_bytes >> 20),
                (unsigned long long)(all_bytes >> 20), is_last ? "\n" : "");
}

static int import(struct program *program, int argc, char **argv)
{
    char data[PATH_SIZE_MAX];
    const char *named = "leat-data";
    bool is_help = argc == 1 && strcmp(argv[0], "--help") == 0, is_usage = is_help;
    char(*dirs)[PATH_SIZE_MAX] = calloc((size_t)argc + 1, sizeof(*dirs));
    const char **list = calloc((size_t)argc + 1, sizeof(*list));
    size_t count = 0;
    for (int i = 0; i < argc && dirs && list; i++) {
        if (strcmp(argv[i], "--data") == 0 && i + 1 < argc)
            named = argv[++i];
        else if (strncmp(argv[i], "--data=", 7) == 0)
            named = argv[i] + 7;
        else if (argv[i][0] != '-' && absolute(argv[i], dirs[count])) {
            list[count] = dirs[count];
            count++;
        } else
            is_usage = true;
    }
    int status = is_help ? 0 : 2;
    if (is_usage || count == 0 || !absolute(named, data)) {
        fputs(import_help, is_help ? stdout : stderr);
    } else {
        struct server_import_options options = {.os = program->os,
                                                .logger = &program->logger,
                                                .dirs = list,
                                                .dir_count = count,
                                                .data_dir = data,
                                                .say = say_leatd,
                                                .progress = say_progress};
        make_parents(program, data);
        status = server_import(&options) ? 0 : 1;
    }
    free(dirs);
    free(list);
    return status;
}

/* --- leatd controller --- */

static const char controller_help[] =
    "usage: leatd controller [--data DIR] [--parent PID]\n\n"
    "Runs Apache Kafka's controller for a node whose leatd has LEAT_CONTROLLER=external. The "
    "command\nwaits until the node is a voter, formats the metadata if necessary, and becomes "
    "Java.\n\n"
    "  --data DIR    the node's data directory (./leat-data)\n"
    "  --parent PID  exit when the parent process, which must be PID, exits\n";

static int controller(const struct conf_source *source, int argc, char **argv)
{
    char data[PATH_SIZE_MAX];
    const char *named = "leat-data";
    struct diag diag = {"the parent process has exited"};
    int64_t parent = 0;
    bool is_help = argc == 1 && strcmp(argv[0], "--help") == 0, is_valid = argc % 2 == 0;
    for (int i = 0; is_valid && i < argc; i += 2) {
        if (strcmp(argv[i], "--data") == 0)
            named = argv[i + 1];
        else
            is_valid = strcmp(argv[i], "--parent") == 0 &&
                       text_parse_i64(slice_text(argv[i + 1]), &parent) && parent > 0 &&
                       parent <= INT_MAX;
    }
    if (!is_valid || !absolute(named, data)) {
        fputs(controller_help, is_help ? stdout : stderr);
        return is_help ? 0 : 2;
    }
    if (parent == 0 || os_command_follow((int)parent))
        server_controller_run(source, data, &diag);
    fprintf(stderr, "leatd: %s\n", diag.text);
    return 1;
}

int main(int argc, char **argv)
{
    struct program program = {.os = os_posix(), .pid = (unsigned)getpid()};
    struct server_settings settings;
    struct diag diag = {""};
    /* nothing that this process makes is for others to write to */
    (void)umask(umask(S_IWGRP | S_IWOTH) | S_IWGRP | S_IWOTH);
    program.logger = (struct logger){LOG_INFO, log_write, log_now_ms};
    if (argc > 1 && strcmp(argv[1], "import") == 0)
        return import(&program, argc - 2, argv + 2);
    program.source = (struct conf_file){
        .os = program.os,
        .env = environment,
        .variables = (const char *const *)environ,
    };
    program.input = (struct server_settings_input){
        .argument_count = argc,
        .arguments = (const char *const *)argv,
    };
    struct conf_source source = conf_file_source(&program.source);
    program.input.source = &source;
    if (argc > 1 && strcmp(argv[1], "controller") == 0)
        return controller(&source, argc - 2, argv + 2);
    int status;
    enum err err = server_settings_load(&settings, &program.input, &diag);
    if (err == ERR_OK) {
        program.logger.level = settings.log_level;
        program.settings = &settings;
        program.tls_level = tls_level_of(&settings);
        program.recent = calloc(1, sizeof(*program.recent));
        status = act(&program, &settings);
        server_settings_changes_deinit(&program.changes);
        free(program.recent);
        free(program.reloaded_log_file);
    } else {
        say_refused(&settings, err, &diag);
        status = settings.is_nats_server ? 1 : 2; /* as that one ends */
    }
    server_settings_deinit(&settings);
    return status;
}
