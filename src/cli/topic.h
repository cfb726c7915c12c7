// The commands leat topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_topic_list(struct cli *cli);
enum cli_exit cli_topic_describe(struct cli *cli);
enum cli_exit cli_topic_create(struct cli *cli);
enum cli_exit cli_topic_delete(struct cli *cli);
enum cli_exit cli_topic_grow(struct cli *cli);
enum cli_exit cli_topic_trim(struct cli *cli);
/* rpk's spellings of grow and config. */
enum cli_exit cli_topic_add_partitions(struct cli *cli);
enum cli_exit cli_topic_alter_config(struct cli *cli);
/* Creates a topic with the default number of replicas, for another command. */
enum cli_exit cli_topic_create_one(struct cli *cli, const char *name, int32_t partitions,
                                   const char *retention_ms);
