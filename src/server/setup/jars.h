// Checks that a directory has the jars that Kafka's controller needs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/setup/controller.h"

/* Writes Java's class path for the directory. Returns ERR_NOT_FOUND with the remedy if a jar is
 * missing, or if Kafka's own jars are too old or of different versions. */
enum err server_jars_find(const struct conf_source *source, const char *dir,
                          char out_class_path[PATH_MAX], struct diag *diag);
