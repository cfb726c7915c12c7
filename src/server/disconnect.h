// Closes a Kafka or NATS connection, identified by its id in the table sys.connections.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/console/console.h"
#include "kafka/kafka.h"
#include "nats/nats.h"

struct server_disconnect {
    struct nats *nats;
    struct kafka *kafka;
};

/* A console_disconnect_fn; arg is a struct server_disconnect. */
void server_disconnect(void *arg, struct slice id, console_disconnected_fn done, void *done_arg);
