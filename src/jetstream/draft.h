// Writes the streams' parts of a report in steps, so that many consumers do not stall a core.
// SPDX-License-Identifier: Apache-2.0
//
// The report itself is assembled in one turn, from the streams that exist then. A part that is
// missing, as that of a new stream, is written at that time.
#pragma once

#include "jetstream/report.h"
#include "lib/base/map.h"

#define JETSTREAM_DRAFT_TEXTS 18 /* one for each family of metrics */

struct jetstream_stream;
struct jetstream_dispatcher;

struct jetstream_draft {
    struct jetstream *js;
    const struct jetstream_report_options *options;
    void (*done)(struct jetstream_draft *draft);
    struct core_task task;
    struct map parts;    /* by the id of the stream's topic */
    struct text account; /* the name of the current account, */
    struct text stream;  /* and of its last finished stream */
};

/* Whether the report has a part for each stream, or with an account, for each of its streams. */
bool jetstream_draft_is_needed(const struct jetstream_report_options *options,
                               struct slice account);
/* The options are borrowed. The draft belongs to the core of js. */
void jetstream_draft_init(struct jetstream_draft *draft, struct jetstream *js,
                          const struct jetstream_report_options *options);
void jetstream_draft_deinit(struct jetstream_draft *draft);
/* Takes the first step, and returns false if no other is needed. Otherwise it calls done after the
 * last one, for which a drain waits. */
NODISCARD bool jetstream_draft_start(struct jetstream_draft *draft,
                                     void (*done)(struct jetstream_draft *draft));
/* Returns the JETSTREAM_DRAFT_TEXTS strings of an open stream, or NULL if out of memory. */
const struct text *jetstream_draft_part(struct jetstream_draft *draft,
                                        const struct jetstream_stream *stream);

/* report.c: adds a consumer to the part of its stream. */
void jetstream_report_consumer(struct jetstream_dispatcher *dispatcher,
                               const struct jetstream_report_options *options, struct text *texts);
/* report.c: completes the part after the last consumer. */
void jetstream_report_stream(const struct jetstream_stream *stream,
                             const struct jetstream_report_options *options, struct text *texts);
