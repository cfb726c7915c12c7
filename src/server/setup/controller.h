// Finds Java and Kafka's jars, and turns this process into the node's controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <limits.h>

#include "lib/conf/conf.h"

struct server_controller_programs {
    char java[PATH_MAX];
    char class_path[PATH_MAX];
    bool has_collector;   /* the environment chooses the garbage collector */
    bool warns_of_unsafe; /* unless an option allows Kafka to use sun.misc.Unsafe */
    bool can_trim;        /* Java can return freed memory to the system */
};

/* Returns true if a service manager runs `leatd controller`, so that the server must not. */
bool server_controller_is_external(const struct conf_source *source);
/* Searches JAVA_HOME or PATH, and LEAT_KAFKA_JARS or the package's directory. Returns
 * ERR_NOT_FOUND with a message that names the package to install, also if Java is too old. */
enum err server_controller_find(const struct conf_source *source,
                                struct server_controller_programs *out, struct diag *diag);
/* Waits until the server has configured a controller in data_dir, which must be absolute. Formats
 * its metadata directory if necessary, and executes Java. Returns only after a failure, with a
 * message in diag. The process must have one thread. Java is stopped when the server removes the
 * configuration, and killed when its directory is deleted or replaced. */
void server_controller_run(const struct conf_source *source, const char *data_dir,
                           struct diag *diag);
