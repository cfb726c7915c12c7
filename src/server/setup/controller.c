// Formats and executes Apache Kafka's controller: the command `leatd controller`.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/controller.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/conf/conf_properties.h"
#include "lib/os/command.h"
#include "server/setup/files.h"
#include "server/setup/jars.h"
#include "server/setup/secrets.h"
#include "store/disk/sync_dir.h"

#define PACKAGE_JARS      "/usr/share/leat/controller"
#define METADATA_VERSION  "4.3" /* of a new cluster, also if the jars are newer */
#define FORMAT_TIMEOUT_MS 600000
#define OUTPUT_SIZE_MAX   65536
#define JAVA_VERSION_MIN  17
#define PATH_SIZE         (PATH_MAX + 128)

/* The heap starts small and grows on demand, and so does its young generation. Without the size of
 * the metaspace, loading the classes causes full collections. Addresses change when containers
 * restart. */
#define JAVA(programs)                                                                             \
    (programs)->java, "-Xms24m", "-XX:NewRatio=7", "-XX:MetaspaceSize=64m",                        \
        collector_option(programs), "-XX:TieredStopAtLevel=1", "-XX:CompileThresholdScaling=4",    \
        "-XX:-UsePerfData", "-XX:+ExitOnOutOfMemoryError", "-Dsun.net.inetaddr.ttl=2",             \
        "-Dsun.net.inetaddr.negative.ttl=1", logging_option, "-cp", (programs)->class_path

static const char logging_option[] = "-Dlog4j2.configurationFile=" SERVER_FILES_LOGGING;
/* Starting the full logger would take a fifth of the time of a format. */
static const char simple_logging_option[] =
    "-Dlog4j2.provider=org.apache.logging.log4j.simple.internal.SimpleProvider";

static const char *variable(const struct conf_source *source, const char *name)
{
    const char *value = source->env(source->arg, name);
    return value && value[0] ? value : NULL;
}

bool server_controller_is_external(const struct conf_source *source)
{
    return slice_equal_text(slice_text(variable(source, "LEAT_CONTROLLER")), "external");
}

static bool has_collector(const struct conf_source *source)
{
    static const char *const names[] = {"JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS", "_JAVA_OPTIONS"};
    static const char *const others[] = {"+UseG1GC", "+UseParallelGC", "+UseZGC",
                                         "+UseShenandoahGC"};
    bool is_found = false;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const char *options = variable(source, names[i]);
        for (size_t k = 0; options && k < COUNT_OF(others); k++)
            is_found |= strstr(options, others[k]) != NULL;
    }
    return is_found;
}

/* Java refuses to start with two collectors. */
static const char *collector_option(const struct server_controller_programs *programs)
{
    return programs->has_collector ? "-XX:-UseSerialGC" : "-XX:+UseSerialGC";
}

/* The parts of a version such as 17.0.15. */
struct java_version {
    long feature; /* 0: unknown */
    long update;
};

/* Reads the file `release` of the installation, which is cheaper than starting Java. A wrapper has
 * no such file. Java 8 may have its program in jre/bin. */
static struct java_version version_read(const struct conf_source *source, const char *java)
{
    static const char *const places[] = {"../release", "../../release"};
    static const char key[] = "JAVA_VERSION=\"";
    const char *name = strrchr(java, '/');
    char path[PATH_SIZE];
    struct arena arena;
    struct diag ignored;
    struct java_version version = {0};
    arena_init(&arena, 0);
    for (size_t i = 0; name && version.feature == 0 && i < COUNT_OF(places); i++) {
        struct slice bytes;
        if (snprintf(path, sizeof(path), "%.*s/%s", (int)(name - java), java, places[i]) <= 0 ||
            source->read(source->arg, path, &arena, &bytes, &ignored) != ERR_OK)
            continue;
        const char *text = (const char *)arena_copy(&arena, bytes).data;
        const char *found = text ? strstr(text, key) : NULL;
        char *rest = NULL;
        version.feature = found ? strtol(found + strlen(key), &rest, 10) : 0;
        version.update = rest && strncmp(rest, ".0.", 3) == 0 ? strtol(rest + 3, NULL, 10) : 0;
    }
    arena_deinit(&arena);
    return version;
}

/* Whether Java certainly knows TrimNativeHeapInterval. It refuses to start with an unknown option,
 * and if it were asked to ignore those, it would also hide the user's mistakes. */
static bool can_trim(struct java_version version)
{
    return version.feature >= 22 || (version.feature == 21 && version.update >= 3) ||
           (version.feature == 17 && version.update >= 12);
}

enum err server_controller_find(const struct conf_source *source,
                                struct server_controller_programs *out, struct diag *diag)
{
    const char *home = variable(source, "JAVA_HOME"), *jars = variable(source, "LEAT_KAFKA_JARS");
    char path[PATH_MAX];
    jars = jars ? jars : PACKAGE_JARS;
    out->has_collector = has_collector(source);
    (void)snprintf(path, sizeof(path), "%s%s", home ? home : "", home ? "/bin/java" : "java");
    bool is_found = os_command_find(path, out->java);
    struct java_version version =
        is_found ? version_read(source, out->java) : (struct java_version){0};
    out->can_trim = can_trim(version);
    /* Later versions may remove the option together with the methods. */
    out->warns_of_unsafe = version.feature >= 24 && version.feature <= 26;
    if (!is_found)
        diag_set(diag,
                 "a cluster with JetStream runs Apache Kafka's controller, but %.200s was not "
                 "found: install the package leat-controller, or Java 17 or later "
                 "(default-jre-headless)",
                 path);
    else if (version.feature > 0 && version.feature < JAVA_VERSION_MIN)
        diag_set(diag,
                 "Apache Kafka's controller needs Java %d or later, but %.200s is older: install "
                 "a newer one, and name it in JAVA_HOME",
                 JAVA_VERSION_MIN, out->java);
    else
        return server_jars_find(source, jars, out->class_path, diag);
    return ERR_NOT_FOUND;
}

static const char *path_of(const char *dir, const char *name, char out[PATH_SIZE])
{
    /* A truncated path is longer than PATH_MAX, so the system refuses it. */
    int size = snprintf(out, PATH_SIZE, "%s/%s", dir, name);
    CHECK(size > 0);
    return out;
}

static enum err cluster_id_read(const struct conf_source *source, const char *dir,
                                struct arena *arena, struct slice *out, struct diag *diag)
{
    char path[PATH_SIZE];
    struct conf_text text = {.name = path_of(dir, SERVER_FILES_PROPERTIES, path)};
    struct conf_properties properties;
    conf_properties_init(&properties, arena);
    enum err err = source->read(source->arg, path, arena, &text.bytes, diag);
    err = err ? err : conf_properties_parse(&properties, &text, diag);
    *out = conf_properties_get(&properties, SERVER_FILES_CLUSTER_ID);
    conf_properties_deinit(&properties);
    if (err || out->data)
        return err;
    diag_set(diag, "%s has no " SERVER_FILES_CLUSTER_ID ": restart leatd", path);
    return ERR_CORRUPT;
}

/* Without the file of founders, the controller gets a new directory id and no vote, and asks the
 * quorum to add it. Kafka writes meta.properties last, so an interrupted run is repeated. */
static enum err format(const struct conf_source *source,
                       const struct server_controller_programs *programs, const char *dir,
                       struct arena *arena, struct diag *diag)
{
    char path[PATH_SIZE];
    struct slice id, founders = SLICE_NULL;
    struct iovec output = {arena_alloc(arena, OUTPUT_SIZE_MAX), OUTPUT_SIZE_MAX};
    enum err err = output.iov_base ? cluster_id_read(source, dir, arena, &id, diag) : ERR_NO_MEMORY;
    if (err)
        return err;
    path_of(dir, SERVER_FILES_FOUNDERS, path);
    err = source->read(source->arg, path, arena, &founders, diag);
    if (err && err != ERR_NOT_FOUND)
        return err;
    const char *voters = err ? NULL : (const char *)arena_copy(arena, founders).data;
    if (!err && !voters)
        return ERR_NO_MEMORY;
    const char *arguments[] = {JAVA(programs),
                               simple_logging_option,
                               "kafka.tools.StorageTool",
                               "format",
                               "--config",
                               SERVER_FILES_PROPERTIES,
                               "--cluster-id",
                               (const char *)id.data,
                               "--release-version",
                               METADATA_VERSION,
                               voters ? "--initial-controllers" : "--no-initial-controllers",
                               voters,
                               NULL};
    int status = os_command_run(arguments, FORMAT_TIMEOUT_MS, &output);
    if (status < 0)
        diag_set(diag, "cannot run %s: %s", programs->java, err_text(err_from_errno(-status)));
    else if (status > 0)
        diag_set(diag, "formatting %s/" SERVER_FILES_METADATA " failed with status %d: %.*s", dir,
                 status, (int)output.iov_len, (const char *)output.iov_base);
    return status == 0 ? ERR_OK : ERR_IO;
}

/* A voter that has run must never start again with an empty log and its old directory id. */
static int founders_remove(struct os *os, const char *dir)
{
    char path[PATH_SIZE];
    int error = sync_dir(os, dir);
    error = error < 0 ? error : os->ops->unlink(os, path_of(dir, SERVER_FILES_FOUNDERS, path));
    return error < 0 && error != -ENOENT ? error : sync_dir(os, dir);
}

/* Likewise if only its log is gone. Without meta.properties, it is formatted again. */
static int identity_retire(struct os *os, const char *dir)
{
    char path[PATH_SIZE], retired[PATH_SIZE];
    struct os_stat found;
    if (os->ops->stat(os, path_of(dir, SERVER_FILES_LOG, path), &found) != -ENOENT)
        return 0;
    int error = os->ops->rename(os, path_of(dir, SERVER_FILES_FORMATTED, path),
                                path_of(dir, "meta.properties.old", retired));
    return error == -ENOENT ? 0 : error;
}

/* This start fulfils a request to restart, because it reads the node's files afterwards. */
static int restart_accept(struct os *os, const char *dir)
{
    char path[PATH_SIZE];
    int error = os->ops->unlink(os, path_of(dir, SERVER_FILES_RESTART, path));
    return error == -ENOENT ? 0 : error;
}

/* Java continues on deleted files, and would count as a voter that has the metadata. */
static int guard_start(const char *dir)
{
    char wanted[PATH_SIZE], lock[PATH_SIZE], metadata[PATH_SIZE], log[PATH_SIZE];
    char restart[PATH_SIZE];
    const char *used[] = {path_of(dir, SERVER_FILES_LOCK, lock),
                          path_of(dir, SERVER_FILES_METADATA, metadata),
                          path_of(dir, SERVER_FILES_LOG, log), NULL};
    path_of(dir, SERVER_FILES_RESTART, restart);
    return os_command_guard(path_of(dir, SERVER_FILES_PROPERTIES, wanted), restart, used);
}

/* Returns only after a failure. */
static int java_exec(const struct server_controller_programs *programs)
{
    const char *common[] = {JAVA(programs)};
    const char *arguments[COUNT_OF(common) + 6] = {0};
    size_t count = COUNT_OF(common);
    memcpy(arguments, common, sizeof(common));
    if (programs
            ->can_trim) { /* only then does Java return the memory that its compiler has freed */
        arguments[count++] = "-XX:+UnlockExperimentalVMOptions";
        arguments[count++] = "-XX:TrimNativeHeapInterval=10000";
    }
    if (programs->warns_of_unsafe)
        arguments[count++] = "--sun-misc-unsafe-memory-access=allow";
    arguments[count++] = "kafka.Kafka";
    arguments[count] = SERVER_FILES_PROPERTIES;
    return os_command_exec(arguments);
}

void server_controller_run(const struct conf_source *source, const char *data_dir,
                           struct diag *diag)
{
    struct os *os = os_posix();
    struct server_controller_programs programs;
    char dir[PATH_SIZE], path[PATH_SIZE];
    struct os_stat found;
    if (server_controller_find(source, &programs, diag) != ERR_OK)
        return;
    path_of(data_dir, SERVER_FILES_CONTROLLER, dir);
    os_command_await(path_of(dir, SERVER_FILES_PROPERTIES, path));
    int error = os_command_enter(dir, SERVER_FILES_LOCK);
    error = error ? error : server_secrets_receive(source);
    error = error ? error : identity_retire(os, dir);
    if (!error &&
        os->ops->stat(os, path_of(dir, SERVER_FILES_FORMATTED, path), &found) == -ENOENT) {
        struct arena arena;
        arena_init(&arena, 0);
        diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
        enum err err = format(source, &programs, dir, &arena, diag);
        arena_deinit(&arena);
        if (err)
            return;
    }
    struct server_files files = {.os = os, .data_dir = data_dir};
    error = error ? error : restart_accept(os, dir);
    if (!error && server_files_relocate(&files, diag) != ERR_OK)
        return;
    error = error ? error : founders_remove(os, dir);
    error = error ? error : guard_start(dir);
    error = error ? error : java_exec(&programs);
    diag_set(diag, "cannot start the controller in %s: %s", dir, err_text(err_from_errno(-error)));
}
