// What monitoring asks the Kafka room: requests by API, as lines of Prometheus' text format.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/kafka.h"
#include "lib/base/metrics.h"
#include "lib/base/text.h"

enum kafka_report_time { KAFKA_REPORT_PRODUCE, KAFKA_REPORT_FETCH, KAFKA_REPORT_TIMES };

/* All of them on any core. */
void kafka_report_metrics(const struct kafka *kafka, struct text *out);
/* Adds the times between requests and their answers, in nanoseconds. */
void kafka_report_times(const struct kafka *kafka, enum kafka_report_time which,
                        struct histogram *into);
/* Where the first of its listeners is; null: it does not listen. On core 0. */
struct slice kafka_report_address(const struct kafka *kafka);
/* Open ones. */
uint64_t kafka_report_connections(const struct kafka *kafka);
/* Requests that closed their connection. */
uint64_t kafka_report_rejected(const struct kafka *kafka);
