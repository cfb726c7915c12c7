// Runs leat on the nodes of a cluster, and exchanges the records of archive.h with it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/archive.h"

/* The process that works on one data directory. It prints its own errors. */
struct cli_agent {
    const char *name; /* of the node; NULL until it is known */
    const char *host; /* empty: this machine */
    const char *data;
    pid_t pid; /* 0 unless it runs */
    int input_fd;
    int output_fd;
};

/* Sets host and data from HOST, HOST:/DIRECTORY or a local path with a slash. */
enum cli_exit cli_agent_place(struct cli *cli, struct cli_agent *agent, const char *place);
/* Returns the place in that form. */
const char *cli_agent_where(struct cli *cli, const struct cli_agent *agent);
/* Starts `leat cluster VERB -` there, and sends it the data directory as its first step. */
enum cli_exit cli_agent_start(struct cli *cli, struct cli_agent *agent, const char *verb);
enum cli_exit cli_agent_send(struct cli *cli, const struct cli_agent *agent,
                             enum cli_archive_kind kind, struct slice payload);
enum cli_exit cli_agent_receive(struct cli *cli, const struct cli_agent *agent,
                                struct cli_archive_record *out);
/* Ends the input of each running agent, which undoes its unfinished work, and waits for it. */
void cli_agent_stop(struct cli_agent *agents, size_t count);

/* For the agent itself: sends the response to a step. */
enum cli_exit cli_agent_respond(const char *text);
