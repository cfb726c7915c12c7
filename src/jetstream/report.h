// JetStream's part of the monitoring pages.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/jetstream.h"
#include "lib/base/text.h"

struct jetstream;

struct jetstream_report_options {
    struct slice account; /* only this account, with details; null for all */
    bool accounts;        /* include account details */
    bool streams;         /* include their streams */
    bool consumers;       /* include the streams' consumers */
    bool config;          /* include configurations */
    uint64_t offset;      /* accounts to skip */
    uint64_t limit;       /* maximum number of accounts */
};

/* Appends the fields of nats-server's /jsz page after "now", and the closing brace. Core 0 only. */
void jetstream_report(const struct jetstream *js, const struct jetstream_report_options *options,
                      struct text *out);
/* Appends the value of "jetstream" in nats-server's /varz page. Core 0 only. */
void jetstream_report_summary(const struct jetstream *js, struct text *out);
/* Checks the health of an account, stream or consumer; null names are not checked. Returns 0 if
 * healthy. Otherwise appends the reason and returns the status of nats-server's /healthz page. Core
 * 0 only. */
int jetstream_report_health(const struct jetstream *js, struct slice account, struct slice stream,
                            struct slice consumer, struct text *out);
/* Appends Prometheus metrics, named as in nats-server's exporter. Core 0 only. */
void jetstream_report_metrics(const struct jetstream *js, struct text *out);
