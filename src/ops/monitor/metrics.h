// The Prometheus endpoints: /metrics, /metrics/kafka and /public_metrics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/topics.h"
#include "nats/report/report.h"
#include "ops/monitor/pages.h"

/* Responds with the metrics under the names of Leat and nats-server, of Kafka, or of Redpanda. */
void monitor_metrics_respond(struct monitor_pages *pages, enum admin_topics_names names,
                             struct admin_call *call);
/* Reads the process usage, which /varz also reports. */
void monitor_metrics_usage(struct monitor_pages *pages, struct nats_report_process *out);
