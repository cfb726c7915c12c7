// Collects the diagnostics from loading the settings, and formats the combined warning.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/diagnostics.h"

#include <strings.h>

#define NAMED_MAX 40 /* settings listed in the warning */

/* Always counts the note. Returns false if it was dropped, at the limit or out of memory. */
static bool add(struct server_diagnostics *report, struct server_diagnostics_notes *notes,
                const struct server_diagnostics_note *note)
{
    notes->count++;
    if (notes->count > SERVER_DIAGNOSTICS_NOTES_MAX)
        return false;
    struct server_diagnostics_note *copy = arena_alloc(report->arena, sizeof(*copy));
    if (!copy)
        return false;
    *copy = *note;
    copy->next = NULL;
    if (notes->last)
        notes->last->next = copy;
    else
        notes->first = copy;
    notes->last = copy;
    return true;
}

void server_diagnostics_error(struct server_diagnostics *report, const struct diag *diag)
{
    struct server_diagnostics_note note = {0};
    if (report->refusals.count < SERVER_DIAGNOSTICS_NOTES_MAX)
        note.words = (const char *)arena_copy(report->arena, slice_text(diag->text)).data;
    if (!note.words)
        note.words = "invalid setting (out of memory for the details)";
    (void)add(report, &report->refusals, &note);
}

enum err server_diagnostics_absorb(struct server_diagnostics *report, enum err err,
                                   const struct diag *diag)
{
    if (err != ERR_INVALID && err != ERR_UNSUPPORTED)
        return err;
    server_diagnostics_error(report, diag);
    return ERR_OK;
}

bool server_diagnostics_is_full(const struct server_diagnostics *report)
{
    return report->refusals.count >= SERVER_DIAGNOSTICS_NOTES_MAX;
}

void server_diagnostics_ignored(struct server_diagnostics *report,
                                const struct server_diagnostics_note *note)
{
    (void)add(report, &report->ignored, note);
}

void server_diagnostics_ignored_once(struct server_diagnostics *report, const char *name,
                                     const char *words, const struct conf_place *place)
{
    for (const struct server_diagnostics_note *at = report->ignored.first; at; at = at->next)
        if (strcmp(at->name, name) == 0)
            return;
    struct server_diagnostics_note note = {
        .name = (const char *)arena_copy(report->arena, slice_text(name)).data,
        .words = (const char *)arena_copy(report->arena, slice_text(words)).data,
        .place = *place,
    };
    if (note.name)
        server_diagnostics_ignored(report, &note);
}

void server_diagnostics_unknown(struct server_diagnostics *report,
                                const struct server_diagnostics_note *note)
{
    (void)add(report, &report->unknown, note);
}

static struct server_diagnostics_note *find_origin(const struct server_diagnostics *report,
                                                   const char *name)
{
    for (struct server_diagnostics_note *note = report->origins.first; note; note = note->next)
        if (strcasecmp(note->name, name) == 0)
            return note;
    return NULL;
}

void server_diagnostics_origin(struct server_diagnostics *report, const char *name,
                               const struct conf_place *place)
{
    struct server_diagnostics_note *known = find_origin(report, name);
    struct server_diagnostics_note note = {.name = name, .place = *place};
    if (known)
        known->place = *place;
    else
        (void)add(report, &report->origins, &note);
}

const struct conf_place *server_diagnostics_origin_of(const struct server_diagnostics *report,
                                                      const char *name)
{
    const struct server_diagnostics_note *note = find_origin(report, name);
    return note ? &note->place : NULL;
}

static void add_names(const struct server_diagnostics_notes *notes, const char *title,
                      bool has_words, struct text *out)
{
    size_t named = 0;
    if (notes->count == 0)
        return;
    text_add_format(out, "%s%s: ", out->size > 0 ? "; " : "", title);
    for (const struct server_diagnostics_note *note = notes->first; note && named < NAMED_MAX;
         note = note->next) {
        text_add_format(out, "%s%.80s", named++ > 0 ? ", " : "", note->name);
        if (has_words && note->words)
            text_add_format(out, " (%.120s)", note->words);
    }
    if (notes->count > named)
        text_add_format(out, " and %zu more", notes->count - named);
}

void server_diagnostics_warning(const struct server_diagnostics *report, struct text *out)
{
    add_names(&report->ignored, "settings without effect in Leat", false, out);
    if (out->size > 0)
        text_add_text(out, " (leatd --check shows why)");
    add_names(&report->unknown, "unknown settings, ignored", true, out);
    if (report->unread_variable)
        text_add_format(out,
                        "%s%s and other variables of Kafka's images are not read without "
                        "--kafka-env",
                        out->size > 0 ? "; " : "", report->unread_variable);
    if (report->empty_file)
        text_add_format(out, "%s%s has no settings: all settings have their defaults",
                        out->size > 0 ? "; " : "", report->empty_file);
}
