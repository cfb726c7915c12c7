// The server names of a cluster's nodes, which can be used instead of their broker ids.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/cluster.h"
#include "cli/term/doc.h"

/* The first call asks the bootstrap server. Only Leat nodes with clustered JetStream have names,
 * and only a user who may describe the cluster learns them. */

/* Returns the node's name, or a null slice. */
struct slice cli_names_of(struct cli *cli, int32_t id);
/* Returns the node that runs the active controller, or -1 if there is none or it is unknown.
 * If Leat does not run the controllers, each call asks them, and the node need not be a broker. */
int32_t cli_names_controller(struct cli *cli);
/* Takes a broker id or a name; digits are always an id. */
enum cli_exit cli_names_parse(struct cli *cli, const char *text, int32_t *out);
/* Adds the member "name" to the row of a node, if any node has a name. */
void cli_names_add(struct cli *cli, struct cli_doc *row, int32_t id);
/* Shows names for an id or a list of ids on a terminal. Scripts still get the ids. */
void cli_names_show(struct cli *cli, struct cli_doc *ids);
/* Returns "2 (n2)" for a message on a terminal, and otherwise "2". */
const char *cli_names_label(struct cli *cli, int32_t id);
