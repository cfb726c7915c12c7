// Resolves each import into an import route from the publishing to the receiving account.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/account.h"

#include <stdio.h>

#include "lib/base/subject.h"
#include "lib/base/text.h"

#define CHAIN_MAX 8 /* accounts that one request may pass through */

void nats_account_add_export(struct nats_config *config, struct nats_export *export)
{
    export->next = config->exports;
    config->exports = export;
}

static bool allows(const struct nats_export *export, const struct nats_account *importer)
{
    size_t i = 0;
    while (i < export->importer_count && !slice_equal(export->importers[i], importer->name))
        i++;
    return !export->is_private || i < export->importer_count;
}

static const struct nats_export *export_of(const struct nats_config *config,
                                           const struct nats_import *import,
                                           const struct nats_account *importer)
{
    const struct nats_export *export = config->exports;
    while (export &&
           !(slice_equal(export->account->name, import->account) &&
             export->is_service == import->is_service &&
             subject_is_subset(import->subject, export->subject) && allows(export, importer)))
        export = export->next;
    return export;
}

/* Returns whether both subjects have the same wildcards in the same order. */
static bool has_same_wildcards(struct slice subject, struct slice local)
{
    struct slice a = SLICE_NULL, b = SLICE_NULL;
    bool has_a, has_b;
    do {
        do
            has_a = subject_token_next(&subject, &a);
        while (has_a && !subject_has_wildcard(a));
        do
            has_b = subject_token_next(&local, &b);
        while (has_b && !subject_has_wildcard(b));
        if (has_a != has_b || (has_a && !slice_equal(a, b)))
            return false;
    } while (has_a);
    return true;
}

/* "$1", "$2" ..., when used in order, denote the wildcards of the imported subject. */
static void add_local(struct text *text, struct slice local)
{
    struct slice token;
    unsigned count = 0;
    while (subject_token_next(&local, &token)) {
        char name[16];
        snprintf(name, sizeof(name), "$%u", count + 1);
        bool is_next = slice_equal_text(token, name);
        count += is_next;
        text_add_text(text, text->size > 0 ? "." : "");
        text_add(text, is_next ? SLICE_LITERAL("*") : token);
    }
}

static enum err make_local(struct nats_config *config, struct nats_import *import)
{
    struct text text;
    text_init(&text);
    if (import->prefix.data) {
        text_add(&text, import->prefix);
        text_add_text(&text, ".");
        text_add(&text, import->subject);
    } else {
        add_local(&text, import->local.data ? import->local : import->subject);
    }
    import->local = text.failed ? SLICE_NULL : arena_copy(&config->arena, text_slice(&text));
    text_deinit(&text);
    return import->local.data ? ERR_OK : ERR_NO_MEMORY;
}

/* Returns whether a request on this route could pass through more than CHAIN_MAX accounts. */
static bool is_cyclic(const struct nats_import_route *route, unsigned depth)
{
    if (depth == CHAIN_MAX)
        return true;
    for (const struct nats_import_route *next = route->to->import_routes; next; next = next->next)
        if (next->is_service && subject_collide(next->from_filter, route->to_filter) &&
            is_cyclic(next, depth + 1))
            return true;
    return false;
}

static enum err refuse(struct diag *diag, const struct nats_import *import, const char *reason)
{
    const char *kind = import->is_service ? "service" : "stream";
    diag_set(diag, "Error adding %s import \"%.*s\": %s", kind, (int)import->subject.size,
             (const char *)import->subject.data, reason);
    return ERR_INVALID;
}

enum err nats_account_add_import(struct nats_config *config, struct nats_account *importer,
                                 struct nats_import *import, struct diag *diag)
{
    struct nats_account *exporter = nats_config_account(config, import->account);
    if (!exporter) {
        diag_set(diag, "\"%.*s\" account not defined for %s import", (int)import->account.size,
                 (const char *)import->account.data, import->is_service ? "service" : "stream");
        return ERR_INVALID;
    }
    const struct nats_export *export = export_of(config, import, importer);
    if (!export)
        return refuse(diag, import,
                      import->is_service ? "service import not authorized"
                                         : "stream import not authorized");
    enum err err = make_local(config, import);
    if (err)
        return err;
    if (!has_same_wildcards(import->subject, import->local))
        return refuse(diag, import,
                      "Leat does not support a local subject with different wildcards");
    struct nats_import_route *route = arena_alloc_array(&config->arena, 1, sizeof(*route));
    if (!route)
        return ERR_NO_MEMORY;
    struct nats_account *publisher = import->is_service ? importer : exporter;
    *route = (struct nats_import_route){
        .next = publisher->import_routes,
        .from = publisher,
        .to = import->is_service ? exporter : importer,
        .from_filter = import->is_service ? import->local : import->subject,
        .to_filter = import->is_service ? import->subject : import->local,
        .is_service = import->is_service,
        .is_shared = import->is_service && import->is_shared,
        .is_streamed = export->is_streamed,
        .threshold_ms = export->threshold_ms,
    };
    publisher->import_routes = route;
    if (!import->is_service || !is_cyclic(route, 0))
        return ERR_OK;
    publisher->import_routes = route->next;
    return refuse(diag, import, "import forms a cycle");
}
