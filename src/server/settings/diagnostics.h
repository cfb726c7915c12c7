// Diagnostics from loading the settings: errors, ignored settings, and the origin of each value.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "lib/conf/conf.h"

/* One diagnostic. Its strings live as long as the settings. */
struct server_diagnostics_note {
    struct server_diagnostics_note *next;
    const char *name; /* setting name; NULL for an error */
    /* The error with its location, or the reason why the setting is ignored, or NULL. */
    const char *words;
    struct slice value; /* The value of an ignored setting; null unless it is a scalar. */
    struct conf_place place;
};

struct server_diagnostics_notes {
    struct server_diagnostics_note *first;
    struct server_diagnostics_note *last;
    size_t count; /* includes notes beyond SERVER_DIAGNOSTICS_NOTES_MAX, which are dropped */
};

#define SERVER_DIAGNOSTICS_NOTES_MAX 1000

struct server_diagnostics {
    struct arena *arena;
    struct server_diagnostics_notes refusals;
    struct server_diagnostics_notes ignored; /* known settings that have no effect */
    struct server_diagnostics_notes unknown; /* unknown settings, ignored as in Kafka */
    const char *unread_variable; /* a KAFKA_ variable set without --kafka-env, or NULL */
    const char *empty_file;      /* a file that had no settings, or NULL */
    struct server_diagnostics_notes origins; /* where each setting was last assigned */
};

/* Records an error. Loading continues, so that all errors are reported together. */
void server_diagnostics_error(struct server_diagnostics *report, const struct diag *diag);
/* Records ERR_INVALID or ERR_UNSUPPORTED and returns ERR_OK. Returns any other err unchanged. */
enum err server_diagnostics_absorb(struct server_diagnostics *report, enum err err,
                                   const struct diag *diag);
/* Returns true if no more errors can be recorded; callers then stop reading long lists. */
bool server_diagnostics_is_full(const struct server_diagnostics *report);
/* The note's strings must live as long as the settings. */
void server_diagnostics_ignored(struct server_diagnostics *report,
                                const struct server_diagnostics_note *note);
/* Records an ignored setting or part of one, unless a note of that name exists. Copies the strings.
 */
void server_diagnostics_ignored_once(struct server_diagnostics *report, const char *name,
                                     const char *words, const struct conf_place *place);
void server_diagnostics_unknown(struct server_diagnostics *report,
                                const struct server_diagnostics_note *note);
void server_diagnostics_origin(struct server_diagnostics *report, const char *name,
                               const struct conf_place *place);
/* Returns where the setting was assigned, or NULL if it has its default. */
const struct conf_place *server_diagnostics_origin_of(const struct server_diagnostics *report,
                                                      const char *name);
/* Writes the single warning that lists all ignored settings, or nothing if there are none. */
void server_diagnostics_warning(const struct server_diagnostics *report, struct text *out);
