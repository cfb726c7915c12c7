// The files in which a node keeps its cluster and its controller's configuration.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"
#include "server/setup/node.h"
#include "server/setup/subjects.h"

#define SERVER_FILES_NODE       "cluster.setup"     /* see node.h */
#define SERVER_FILES_CONTROLLER "controller"        /* a private directory with the following */
#define SERVER_FILES_PROPERTIES "server.properties" /* exists only if the controller should run */
#define SERVER_FILES_LOGGING    "log4j2.properties"
#define SERVER_FILES_FOUNDERS   "founders" /* the first voters; removed before the first start */
#define SERVER_FILES_METADATA   "metadata" /* Kafka's log directory */
#define SERVER_FILES_SUBJECTS   "subjects" /* see subjects.h */
#define SERVER_FILES_SECRET     "secret"   /* the generated one, unless the node is encrypted */
#define SERVER_FILES_RESTART    "restart"  /* makes the running controller stop */
#define SERVER_FILES_MOVED      "moved"    /* exists while has_moved is true */
#define SERVER_FILES_REFRESH    "refresh"  /* likewise for takes_snapshots */
#define SERVER_FILES_LOCK       "lock"
#define SERVER_FILES_FORMATTED  SERVER_FILES_METADATA "/meta.properties"
#define SERVER_FILES_LOG        SERVER_FILES_METADATA "/__cluster_metadata-0"
#define SERVER_FILES_CLUSTER_ID "leat.cluster.id" /* a key in the properties, for formatting */

struct server_files {
    struct os *os;
    const char *data_dir;
    const struct server_settings *settings;
    /* The following must not change while a function writes. */
    struct server_subjects *subjects;
    bool has_moved;       /* the node has newer addresses of the voters than the controller's log */
    bool takes_snapshots; /* the controller writes one every few seconds; see refresh.c */
};

/* All functions block, may run on any thread, and describe a failure in diag. Their writes are
 * durable when they return. */

/* Reads the subjects, the secret, the flags and the node, or creates it. `required` is the cluster
 * id that the data directory or the settings demand, or NULL. With --recover controller, it takes
 * over the files of another node. */
enum err server_files_open(struct server_files *files, const char *required,
                           struct server_node *out, struct diag *diag);
enum err server_files_store(const struct server_files *files, const struct server_node *node,
                            struct diag *diag);
/* Returns true if the node's controller has been formatted. */
bool server_files_has_controller(const struct server_files *files);
/* Call before a confirmation is stored, with the node as it was before. Allows the controller to be
 * formatted as one of the first voters, if it is one. */
enum err server_files_confirm(const struct server_files *files, const struct server_node *node,
                              struct diag *diag);
/* Writes the configuration of the node's controller, or removes it if !is_voter or the node lacks
 * its secret. */
enum err server_files_configure(const struct server_files *files, const struct server_node *node,
                                bool is_voter, struct diag *diag);
/* Stores those flags of `files` that have the value. Store the true ones before the files that
 * depend on them, and the false ones afterwards. */
enum err server_files_store_flags(const struct server_files *files, bool value, struct diag *diag);
/* Returns the end offset of the controller's newest snapshot, or 0 if none is found. */
int64_t server_files_snapshot_offset(const struct server_files *files);
/* Writes the stored addresses of the voters to the stopped controller's log, if they have moved.
 * It needs only `os` and `data_dir`. */
enum err server_files_relocate(const struct server_files *files, struct diag *diag);
/* Makes a running controller stop, so that it is started again with the current configuration. */
enum err server_files_restart(const struct server_files *files, struct diag *diag);
