// What programs that start nats-server look for: its log lines, pid file and ports file.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/ready.h"

/* A log line as nats-server writes it: "[PID] 2026/01/02 03:04:05.678000 [INF] words". out must
 * have room for SERVER_NATS_LINE_MORE bytes more than line; returns the size. */
#define SERVER_NATS_LINE_MORE 32
size_t server_nats_line(unsigned pid, struct slice line, char *out);
/* "[INF] Listening for client connections on ..." and "[INF] Server is ready"; there are
 * NATS clients. */
void server_nats_say(const struct server_options *options, const struct server_places *places);
/* "[FTL] words", for a start that fails. */
void server_nats_say_fatal(const struct server_options *options, const char *words);
/* Writes the pid file, unless path is NULL or `current`, and updates `current`. An earlier file
 * stays, because a supervisor may still read it. Describes a failure in diag. */
enum err server_nats_write_pid(const struct server_options *options, const char *path,
                               struct text *current, struct diag *diag);
/* Writes the ports file, if the settings ask for one. */
enum err server_nats_write_ports(const struct server_options *options,
                                 const struct server_places *places, struct diag *diag);
/* Stores the JWT resolver's directory for leat backup. Logs a failure. */
void server_nats_write_resolver(const struct server_options *options,
                                const struct server_settings *settings);
/* Removes both files, and frees pid_file. */
void server_nats_remove_files(const struct server_options *options, struct text *pid_file);
