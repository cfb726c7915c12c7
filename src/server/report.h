// Diagnostics from loading the settings: errors, ignored settings, and the origin of each value.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "server/conf.h"

/* One diagnostic. Its strings live as long as the settings. */
struct server_report_note {
    struct server_report_note *next;
    const char *name;   /* setting name; NULL for an error */
    const char *words;  /* error with location, or why it is ignored, or NULL */
    struct slice value; /* of an ignored setting; null unless it is a scalar */
    struct server_conf_place place;
};

struct server_report_notes {
    struct server_report_note *first;
    struct server_report_note *last;
    size_t count; /* includes notes beyond SERVER_REPORT_NOTES_MAX, which are dropped */
};

#define SERVER_REPORT_NOTES_MAX 1000

struct server_report {
    struct arena *arena;
    struct server_report_notes refusals;
    struct server_report_notes idle;    /* known settings that have no effect */
    struct server_report_notes unknown; /* unknown settings, ignored as in Kafka */
    const char *unread_variable;        /* a KAFKA_ variable set without --kafka-env, or NULL */
    const char *empty_file;             /* a file that had no settings, or NULL */
    struct server_report_notes origins; /* where each setting was last assigned */
};

/* Records an error. Loading continues, so that all errors are reported together. */
void server_report_refuse(struct server_report *report, const struct diag *diag);
/* Records ERR_INVALID or ERR_UNSUPPORTED and returns ERR_OK. Returns any other err unchanged. */
NODISCARD enum err server_report_take(struct server_report *report, enum err err,
                                      const struct diag *diag);
/* Returns true if no more errors can be recorded; callers then stop reading long lists. */
bool server_report_is_full(const struct server_report *report);
/* The note's strings must live as long as the settings. */
void server_report_idle(struct server_report *report, const struct server_report_note *note);
void server_report_unknown(struct server_report *report, const struct server_report_note *note);
void server_report_origin(struct server_report *report, const char *name,
                          const struct server_conf_place *place);
/* Returns where the setting was assigned, or NULL if it has its default. */
const struct server_conf_place *server_report_origin_of(const struct server_report *report,
                                                        const char *name);
/* Writes the single warning that lists all ignored settings, or nothing if there are none. */
void server_report_warning(const struct server_report *report, struct text *out);
