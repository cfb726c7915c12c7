// Sends the clients that wait for a stalled disk to the new leaders of their partitions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

/* One for each core. */
struct kafka_stall {
    struct core *core;
    struct broker_topic_listener listener;
    struct core_timer timer;
    uint64_t resigned_ns; /* when this node last ceased to lead a partition */
};

void kafka_stall_open(struct kafka_stall *stall, struct core *core);
void kafka_stall_close(struct kafka_stall *stall);
