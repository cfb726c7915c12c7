// Finds hanging transactions, which are open in a partition although no coordinator will end them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/topics.h"
#include "cli/doctor.h"
#include "lib/wire/kafka_describe_producers.h"
#include "lib/wire/kafka_describe_transactions.h"

enum cli_hanging_outcome { CLI_HANGING_UNKNOWN, CLI_HANGING_COMMIT, CLI_HANGING_ABORT };

/* A transaction in one partition. */
struct cli_hanging {
    struct cli_hanging *next;
    struct cli_place place;
    struct kafka_describe_producers_response_producer producer;
    /* The producer's latest state; NULL if no coordinator shows the producer to this user. */
    const struct kafka_describe_transactions_response_state *state;
    enum cli_hanging_outcome outcome; /* that the coordinator has recorded for this transaction */
};

struct cli_hanging_search {
    struct cli_place *places;
    size_t place_count;
    bool is_quiet; /* the errors of partitions and coordinators are not printed */
    /* out */
    struct cli_hanging *first;
    enum cli_exit skipped; /* the error of a partition that could not be examined */
};

/* Fails if a coordinator cannot be asked, because it may own any of the open transactions. */
enum cli_exit cli_hanging_find(struct cli *cli, struct cli_hanging_search *search);
/* Returns "the transaction of billing-1 at offset 17 of orders-0". */
const char *cli_hanging_name(struct cli *cli, const struct cli_hanging *hanging);
const char *cli_hanging_remedy(struct cli *cli, const struct cli_hanging *hanging);
/* Reports the hanging transactions of these topics for leat doctor. */
void cli_hanging_check(struct cli *cli, const struct kafka_metadata_response *topics,
                       cli_doctor_warn_fn problem, cli_doctor_warn_fn warn, void *arg);
