// How a member combines its own settings with the settings of its cluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

/* A hidden cluster-wide setting: the last min.insync.replicas that a node took from its file. */
#define BROKER_IN_SYNC_APPLIED "leat.applied.min.insync.replicas"

/* Returns false unless the text is a value of min.insync.replicas that a controller can parse. */
NODISCARD bool broker_cluster_settings_in_sync_min(struct slice text, int32_t *out);
/* Calls found for each cluster-wide setting that this node knows and accepts, except masks. Does
 * nothing without a cluster. Core 0 only. */
void broker_cluster_settings_each(const struct core *core,
                                  void (*found)(void *arg, struct slice name, struct slice value),
                                  void *arg);
/* Returns num.partitions if it is set for this node, or -1 if the controller's value applies. */
int32_t broker_cluster_settings_partitions(struct core *core);
/* Gives version->values the cluster-wide settings that are not defaults of topics. Core 0 only. */
struct settings_version;
void broker_cluster_settings_add(struct core *core, struct settings_version *version);

/* --- settings_alter.c --- */

/* Records that the configuration names this setting. Call before the reactor runs. */
void broker_settings_written(struct broker *broker, const char *name);
/* Returns ERR_INVALID with a message in alter->call.diag if the changes would make a topic of
 * the cluster delete the server's state or a table's rows. The controller checks everything else.
 * Any core. */
enum err broker_settings_check_state(struct core *core, const struct broker_topic *topic,
                                     struct broker_settings_alter *alter);
/* Checks the changes of a cluster stream's topic as a standalone server does, with a message in
 * alter->call.diag. Sets those limits in *out that the changes name. Any core. */
struct broker_stream_config_retain;
enum err broker_settings_check_stream(struct core *core, const struct broker_topic *topic,
                                      struct broker_settings_alter *alter,
                                      struct broker_stream_config_retain *out);
