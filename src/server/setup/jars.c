// Compares the names of a directory's jars with the artifacts of etc/controller-jars.txt.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/jars.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#define MAJOR_MIN 4
#define MINOR_MIN 3
#define REMEDY                                                                                     \
    "install the package leat-controller, or name their directory in LEAT_KAFKA_JARS, such as "    \
    "libs of Kafka 4.3 or 4.4"

static const char *const artifacts[] = {"kafka_2.13",
                                        "kafka-clients",
                                        "kafka-coordinator-common",
                                        "kafka-group-coordinator",
                                        "kafka-group-coordinator-api",
                                        "kafka-metadata",
                                        "kafka-raft",
                                        "kafka-server",
                                        "kafka-server-common",
                                        "kafka-share-coordinator",
                                        "kafka-storage",
                                        "kafka-storage-api",
                                        "kafka-transaction-coordinator",
                                        "scala-library",
                                        "scala-logging_2.13",
                                        "jackson-annotations",
                                        "jackson-core",
                                        "jackson-databind",
                                        "jackson-dataformat-yaml",
                                        "log4j-api",
                                        "log4j-core",
                                        "log4j-slf4j-impl",
                                        "slf4j-api",
                                        "metrics-core",
                                        "pcollections",
                                        "argparse4j",
                                        "jopt-simple",
                                        "commons-validator",
                                        "jakarta.servlet-api",
                                        "zstd-jni",
                                        "snappy-java"};

struct survey {
    bool is_found[COUNT_OF(artifacts)];
    char version[64]; /* of the first jar of Kafka's own */
    char other[64];   /* a different version of such a jar */
};

static void jar_found(void *arg, const char *name, bool is_directory)
{
    struct survey *survey = arg;
    for (size_t i = 0; i < COUNT_OF(artifacts); i++) {
        size_t size = strlen(artifacts[i]);
        char version[sizeof(survey->version)];
        if (strncmp(name, artifacts[i], size) != 0 || fnmatch("-[0-9]*.jar", name + size, 0) != 0)
            continue;
        survey->is_found[i] = true;
        /* Kafka's archives also have jars with a classifier, such as -test. */
        (void)snprintf(
            version, sizeof(version), "%.*s",
            (int)MIN(strcspn(name + size + 1, "-"), strlen(name + size) - strlen("-.jar")),
            name + size + 1);
        if (strncmp(name, "kafka", strlen("kafka")) == 0 && strcmp(version, survey->version) != 0)
            memcpy(survey->version[0] ? survey->other : survey->version, version, sizeof(version));
    }
}

static bool is_too_old(const char *version)
{
    char *rest;
    long major = strtol(version, &rest, 10);
    return major < MAJOR_MIN ||
           (major == MAJOR_MIN && (*rest != '.' || strtol(rest + 1, NULL, 10) < MINOR_MIN));
}

enum err server_jars_find(const struct conf_source *source, const char *dir,
                          char out_class_path[PATH_MAX], struct diag *diag)
{
    struct survey survey = {0};
    char path[PATH_MAX];
    size_t missing = 0;
    bool is_listed = realpath(dir, path) &&
                     source->list(source->arg, path, jar_found, &survey) == ERR_OK &&
                     snprintf(out_class_path, PATH_MAX, "%s/*", path) < PATH_MAX;
    while (missing < COUNT_OF(artifacts) && survey.is_found[missing])
        missing++;
    if (!is_listed || !survey.version[0])
        diag_set(diag,
                 "a cluster with JetStream runs Apache Kafka's controller, but its jars are not in "
                 "%.200s: " REMEDY,
                 dir);
    else if (survey.other[0])
        diag_set(diag, "%.200s has jars of both Kafka %s and %s: remove one set, or " REMEDY, dir,
                 survey.version, survey.other);
    else if (is_too_old(survey.version))
        diag_set(diag, "the jars in %.200s are of Kafka %s, which is too old: " REMEDY, dir,
                 survey.version);
    else if (missing < COUNT_OF(artifacts))
        diag_set(diag, "the controller's jars in %.200s lack %s: " REMEDY, dir, artifacts[missing]);
    else
        return ERR_OK;
    return ERR_NOT_FOUND;
}
