// Collects what the monitoring pages need from the streams of other cores and nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/draft.h"

/* The order is part of the protocol between nodes. */
enum jetstream_survey_sum {
    JETSTREAM_SUM_STREAMS,
    JETSTREAM_SUM_LED,        /* streams that this node leads */
    JETSTREAM_SUM_REPLICATED, /* streams with several replicas */
    JETSTREAM_SUM_CONSUMERS,
    JETSTREAM_SUM_MESSAGES,
    JETSTREAM_SUM_STORAGE,
    JETSTREAM_SUM_MEMORY,
    JETSTREAM_SUM_RESERVED_STORAGE,
    JETSTREAM_SUM_RESERVED_MEMORY,
    JETSTREAM_SUM_REQUESTS,
    JETSTREAM_SUM_ERRORS, /* in the row of a health check: the HTTP status */
    JETSTREAM_SUM_COUNT,
};

/* A row describes a stream. Without a name it has an account's request counts, or a failed health
 * check. Without an account it has the lines of the named metric. */
struct jetstream_survey_row {
    struct slice account;
    struct slice name;
    struct slice text;
    uint64_t sums[JETSTREAM_SUM_COUNT];
};

/* The rows are sorted by account and name. A single server has none for the streams of core 0. */
struct jetstream_survey {
    struct jetstream_survey_row *rows;
    size_t count;
};

/* Lets the homes answer surveys. Call it after jetstream_meta_open(). */
void jetstream_survey_open(struct jetstream *js);
/* Collects the rows, and passes the output of jetstream_report_write() to done, possibly
 * synchronously. */
void jetstream_survey_run(struct jetstream *js, const struct jetstream_report_options *options,
                          jetstream_report_fn done, void *arg);
/* Appends a row to a home's answer. */
void jetstream_survey_add(struct text *out, const struct jetstream_survey_row *row);

/* report.c: appends the rows of a home. */
void jetstream_report_home(struct jetstream_draft *draft, struct text *out);
/* report.c: appends the text of the report, and returns its status. */
int jetstream_report_write(struct jetstream_draft *draft, const struct jetstream_survey *survey,
                           struct text *out);
/* Appends the reason of the first failed health check, and returns its status, or else 0. */
int jetstream_survey_first_failure(const struct jetstream_survey *survey, struct text *out);
/* Checks the meta leader and this node's replicas, with the results of JETSTREAM_REPORT_HEALTH. */
int jetstream_survey_health(const struct jetstream *js, const struct jetstream_survey *survey,
                            const struct jetstream_report_options *options, struct text *out);
