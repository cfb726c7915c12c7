// Prints the effective settings, each with its origin.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_print.h"

#include <inttypes.h>

#include "server/settings/settings_effective.h"

#define NAME_WIDTH  46
#define VALUE_WIDTH 30

static void add_place(struct text *out, const struct conf_place *place)
{
    if (!place)
        text_add_text(out, "default");
    else if (place->line == 0)
        text_add_text(out, place->file);
    else
        text_add_format(out, "%s:%u", place->file, place->line);
}

static void add(const struct server_settings *settings, const char *name, const char *value,
                struct text *out)
{
    text_add_format(out, "%-*s %-*s ", NAME_WIDTH, name, VALUE_WIDTH, *value ? value : "(empty)");
    add_place(out, server_diagnostics_origin_of(&settings->report, name));
    text_add_text(out, "\n");
}

static void add_number(const struct server_settings *settings, const char *name, uint64_t number,
                       struct text *out)
{
    struct text value;
    text_init(&value);
    text_add_format(&value, "%" PRIu64, number);
    if (!value.failed)
        add(settings, name, value.data, out);
    text_deinit(&value);
}

/* --- addresses -------------------------------------------------------------------------------- */

static void add_address(struct text *out, const struct server_address *address)
{
    if (address->host[0])
        text_add_format(out, "%s:%u", address->host, server_address_port(&address->socket));
    else
        server_address_add(out, &address->socket);
}

static void print_address(const struct server_settings *settings, const char *name,
                          const struct server_address *address, struct text *out)
{
    struct text value;
    text_init(&value);
    if (address)
        add_address(&value, address);
    else
        text_add_text(&value, "none");
    if (!value.failed)
        add(settings, name, value.data, out);
    text_deinit(&value);
}

static void print_listeners(const struct server_settings *settings, struct text *out)
{
    struct text listeners, advertised;
    text_init(&listeners);
    text_init(&advertised);
    text_add_text(&listeners, settings->kafka_listener_count == 0 ? "none" : "");
    for (size_t i = 0; i < settings->kafka_listener_count; i++) {
        const struct server_kafka_listener *listener = &settings->kafka_listeners[i];
        const char *comma = i > 0 ? "," : "";
        text_add_format(&listeners, "%s%s://", comma, listener->name);
        add_address(&listeners, &listener->address);
        text_add_format(&advertised, "%s%s://%s:", comma, listener->name,
                        listener->advertised_host ? listener->advertised_host : "(as dialled)");
        if (listener->advertised_port)
            text_add_format(&advertised, "%u", listener->advertised_port);
        else
            text_add_text(&advertised, "(as dialled)");
    }
    if (!listeners.failed && !advertised.failed) {
        add(settings, "listeners", listeners.data, out);
        add(settings, "advertised.listeners", advertised.data ? advertised.data : "", out);
    }
    text_deinit(&listeners);
    text_deinit(&advertised);
}

/* --- tables ----------------------------------------------------------------------------------- */

struct printing {
    const struct server_settings *settings;
    struct text *out;
};

static void print_entry(void *arg, const struct config_entry *entry)
{
    const struct printing *printing = arg;
    add(printing->settings, entry->name, entry->value ? entry->value : "(hidden)", printing->out);
}

static void print_kafka(const struct server_settings *settings, struct text *out)
{
    text_add_text(out, "\n# kafka\n");
    print_listeners(settings, out);
    add(settings, "anonymous", settings->kafka_anonymous ? "true" : "false", out);
    add(settings, "nats_users", settings->kafka_has_nats_users ? "true" : "false", out);
    server_settings_effective_each(settings, print_entry, &(struct printing){settings, out});
}

enum kind { KIND_SIZE, KIND_COUNT, KIND_FLAG, KIND_DURATION };

static const struct {
    const char *key;
    enum kind kind;
    size_t offset; /* in struct nats_config; aliases share an offset */
} nats_numbers[] = {
#define NATS_NUMBER(key, kind, field, min, max)                                                    \
    {key, KIND_##kind, offsetof(struct nats_config, field)},
#include "server/settings/nats_settings_known.def"
#undef NATS_NUMBER
};

static void print_number(const struct server_settings *settings, size_t at, struct text *out)
{
    const char *key = nats_numbers[at].key;
    const char *field = (const char *)settings->nats + nats_numbers[at].offset;
    for (size_t i = at + 1; i < COUNT_OF(nats_numbers); i++)
        if (nats_numbers[i].offset == nats_numbers[at].offset &&
            server_diagnostics_origin_of(&settings->report, nats_numbers[i].key))
            key = nats_numbers[i].key;
    if (nats_numbers[at].kind == KIND_SIZE)
        add_number(settings, key, *(const size_t *)(const void *)field, out);
    else if (nats_numbers[at].kind == KIND_FLAG)
        add(settings, key, *(const bool *)field ? "true" : "false", out);
    else if (*(const int *)(const void *)field < 0)
        add(settings, key, "-1", out);
    else
        add_number(settings, key, *(const unsigned *)(const void *)field, out);
}

static void print_nats(const struct server_settings *settings, struct text *out)
{
    const struct nats_config *nats = settings->nats;
    text_add_text(out, "\n# NATS (times in milliseconds)\n");
    print_address(settings, "listen", settings->has_nats ? &settings->nats_address : NULL, out);
    add_number(settings, "authorization", nats->user_count + (nats->token.data ? 1 : 0), out);
    for (size_t i = 0; i < COUNT_OF(nats_numbers); i++)
        if (i == 0 || nats_numbers[i].offset != nats_numbers[i - 1].offset)
            print_number(settings, i, out);
}

static void print_notes(const struct server_diagnostics_notes *notes, const char *title,
                        struct text *out)
{
    if (notes->count == 0)
        return;
    text_add_format(out, "\n# %s\n", title);
    for (const struct server_diagnostics_note *note = notes->first; note; note = note->next) {
        text_add_format(out, "%-*s ", NAME_WIDTH, note->name);
        add_place(out, &note->place);
        text_add_format(out, "%s%s\n", note->words ? ": " : "", note->words ? note->words : "");
    }
}

void server_settings_print(const struct server_settings *settings, struct text *out)
{
    static const char *const levels[] = {"trace", "debug", "info", "warn", "error"};
    static const char *const placements[] = SERVER_PLACEMENT_NAMES;
    add(settings, "data", settings->data ? settings->data : "(temporary)", out);
    add_number(settings, "cores", settings->core_count, out);
    add(settings, "core_placement", placements[settings->placement], out);
    add_number(settings, "memory", settings->memory_bytes, out);
    add_number(settings, "scrub_rate", settings->scrub_bytes_per_second, out);
    if (settings->encryption.key.kind != SERVER_KEY_NONE)
        add(settings, "encryption", "AES-256-XTS", out);
    if (settings->bucket.is_on)
        add(settings, "bucket", settings->bucket.s3.url, out);
    add(settings, "log_level", levels[settings->log_level], out);
    add(settings, "log_file", settings->log_file ? settings->log_file : "(stderr)", out);
    add(settings, "pid_file", settings->pid_file ? settings->pid_file : "(none)", out);
    print_address(settings, settings->http_is_secure ? "https" : "http",
                  settings->has_http ? &settings->http_address : NULL, out);
    if (settings->has_registry)
        print_address(settings, "schema_registry", &settings->registry_address, out);
    if (settings->postgres.is_on)
        print_address(settings, "postgres", &settings->postgres.address, out);
    if (settings->has_postgres_dialect)
        add(settings, "sql_dialect", "postgres", out);
    print_kafka(settings, out);
    print_nats(settings, out);
    print_notes(&settings->report.ignored, "without effect in Leat", out);
    print_notes(&settings->report.unknown, "unknown, ignored", out);
}
