// The Prometheus endpoints: /metrics, /metrics/kafka and /public_metrics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "admin/topics.h"
#include "nats/report.h"
#include "server/pages.h"

/* Responds with the metrics under the names of Leat and nats-server, of Kafka, or of Redpanda. */
void server_metrics_respond(struct server_pages *pages, enum admin_topics_names names,
                            struct admin_call *call);
/* Reads the process usage, which /varz also reports. */
void server_metrics_usage(struct server_pages *pages, struct nats_report_process *out);
