// Reads the exports of accounts, and connects each import to an export that allows it.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_imports.h"

#include "lib/base/subject.h"
#include "lib/conf/conf_scalar.h"
#include "nats/auth/account.h"

#define PERCENT 100

static enum err read_block(const struct server_field_walk *walk, const char *name,
                           const struct server_field *fields, const struct conf_value *value)
{
    const struct server_field_block block = {name, fields, .style = SERVER_FIELD_PROSE};
    return server_field_read_block(walk, &block, value);
}

static enum err copy_subject(const struct server_field_walk *walk, const struct conf_value *value,
                             struct slice *out)
{
    if (value->type != CONF_STRING || !subject_is_valid(value->text))
        return conf_complain(walk->diag, &value->place, "a subject is expected");
    return server_field_read_text(walk, value, out);
}

static enum err read_subject(const struct server_field_walk *walk, const struct conf_value *value)
{
    return copy_subject(walk, value, walk->target);
}

static enum err read_flag(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (value->type != CONF_BOOL)
        return conf_complain(walk->diag, &walk->pair->place, "%s must be true or false",
                             (const char *)walk->pair->key.data);
    return server_field_read_flag(walk, value, walk->target);
}

/* --- sampling --------------------------------------------------------------------------------- */

static enum err read_percent(const struct server_field_walk *walk, const struct conf_value *value)
{
    unsigned *out = walk->target;
    struct slice text = value->text;
    int64_t percent = value->type == CONF_INTEGER ? value->integer : 0;
    text.size -= text.size > 0 && text.data[text.size - 1] == '%';
    if ((value->type == CONF_STRING && !text_parse_i64(text, &percent)) || percent < 1 ||
        percent > PERCENT)
        return conf_complain(walk->diag, &value->place,
                             "sampling must be a percentage between 1 and 100");
    *out = (unsigned)percent;
    return ERR_OK;
}

static enum err read_latency_percent(const struct server_field_walk *walk,
                                     const struct conf_value *value)
{
    unsigned *out = walk->target;
    *out = 0;
    return conf_key_equal(value->text, "headers") ? ERR_OK : read_percent(walk, value);
}

static enum err read_latency(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_export *out = walk->target;
    const struct server_field fields[] = {
        {{"subject"}, .read = read_subject, .target = &out->latency_subject},
        {{"sampling"}, .read = read_latency_percent, .target = &out->latency_percent},
        {.names = {NULL}},
    };
    out->latency_percent = PERCENT;
    if (value->type != CONF_MAP)
        return copy_subject(walk, value, &out->latency_subject);
    enum err err = read_block(walk, "latency", fields, value);
    if (!err && !out->latency_subject.data)
        return conf_complain(walk->diag, &value->place, "Latency subject required, but missing");
    return err;
}

enum err server_settings_nats_imports_trace(const struct server_field_walk *walk,
                                            const struct conf_value *value)
{
    struct nats_account *out = walk->target;
    const struct server_field fields[] = {
        {{"dest"}, .read = read_subject, .target = &out->trace_subject},
        {{"sampling"}, .read = read_percent, .target = &out->trace_percent},
        {.names = {NULL}},
    };
    out->trace_percent = PERCENT;
    enum err err = value->type == CONF_MAP ? read_block(walk, "msg_trace", fields, value)
                                           : copy_subject(walk, value, &out->trace_subject);
    if (!err && out->trace_subject.data && !subject_is_literal(out->trace_subject))
        return conf_complain(walk->diag, &value->place,
                             "a trace destination must not have wildcards");
    return err;
}

/* --- exports ---------------------------------------------------------------------------------- */

struct export_reading {
    struct nats_export *export;
    bool has_response; /* a key that only a service may have */
};

static enum err read_response(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct export_reading *reading = walk->target;
    struct nats_export *out = reading->export;
    reading->has_response = true;
    out->is_streamed = conf_key_equal(value->text, "stream") ||
                       conf_key_equal(value->text, "chunk") ||
                       conf_key_equal(value->text, "chunked");
    if (out->is_streamed || conf_key_equal(value->text, "single") ||
        conf_key_equal(value->text, "singleton"))
        return ERR_OK;
    return conf_complain(walk->diag, &value->place, "Unknown response type: \"%s\"",
                         (const char *)value->text.data);
}

static enum err read_threshold(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct export_reading *reading = walk->target;
    struct nats_export *out = reading->export;
    reading->has_response = true;
    int64_t time_ms;
    if (conf_scalar_duration_ms(value->text, &time_ms) != ERR_OK || time_ms < 1 ||
        time_ms > INT32_MAX)
        return conf_complain(walk->diag, &value->place,
                             "a response threshold must be a duration such as \"2m\"");
    out->threshold_ms = (unsigned)time_ms;
    return ERR_OK;
}

static enum err read_importer(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (!nats_config_account(walk->settings->nats, value->text))
        return conf_complain(walk->diag, &value->place, "\"%s\" account not defined for an export",
                             (const char *)value->text.data);
    return server_field_read_text(walk, value, walk->target);
}

static enum err read_importers(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_export *out = walk->target;
    struct server_field_list list = {read_importer, .item_size = sizeof(*out->importers)};
    if (value->type != CONF_ARRAY)
        return conf_complain(walk->diag, &value->place, "accounts must be an array");
    enum err err = server_field_read_list(walk, value, &list);
    out->is_private = true;
    out->importers = list.items;
    out->importer_count = list.count;
    return err;
}

static enum err read_exported(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_export *out = walk->target;
    if (out->subject.data)
        return conf_complain(walk->diag, &walk->pair->place,
                             "an export must have exactly one stream or service");
    out->is_service = conf_key_equal(walk->pair->key, "service");
    return copy_subject(walk, value, &out->subject);
}

static enum err read_export_fields(const struct server_field_walk *walk,
                                   const struct conf_value *value, struct nats_export *out)
{
    struct export_reading reading = {.export = out};
    const struct conf_value *position = NULL;
    const struct server_field fields[] = {
        {{"stream", "service"}, .read = read_exported, .target = out},
        {{"accounts"}, .read = read_importers, .target = out},
        {{"response", "response_type"}, .read = read_response, .target = &reading},
        {{"threshold", "response_threshold", "response_max_time", "response_time"},
         .read = read_threshold,
         .target = &reading},
        {{"latency"}, .read = read_latency, .target = out},
        {{"allow_trace"}, .read = read_flag, .target = &out->allows_trace},
        {{"account_token_position"}, .later = &position},
        {.names = {NULL}},
    };
    enum err err = read_block(walk, "an export", fields, value);
    if (err)
        return err;
    if (position)
        out->token_position = position->type == CONF_INTEGER ? position->integer : -1;
    if (!out->subject.data)
        return conf_complain(walk->diag, &value->place, "an export needs a stream or a service");
    if (reading.has_response && !out->is_service)
        return conf_complain(walk->diag, &value->place,
                             "Detected response directive on non-service");
    const char *why = nats_account_check_export(out);
    return why ? conf_complain(walk->diag, &value->place, "%s", why) : ERR_OK;
}

static enum err read_export(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config *config = walk->settings->nats;
    struct nats_export *export = arena_alloc_array(&config->arena, 1, sizeof(*export));
    if (!export)
        return ERR_NO_MEMORY;
    export->account = walk->target;
    export->threshold_ms = NATS_ACCOUNT_THRESHOLD_MS;
    enum err err = read_export_fields(walk, value, export);
    if (err)
        return err;
    if (!nats_account_expand(&config->arena, &export->subject, export->account->name, SLICE_NULL))
        return ERR_NO_MEMORY;
    nats_account_add_export(config, export);
    return ERR_OK;
}

/* --- imports ---------------------------------------------------------------------------------- */

static enum err read_source(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_import *out = walk->target;
    const struct conf_value *account = NULL;
    const struct server_field fields[] = {
        {{"account"}, .later = &account},
        {{"subject"}, .read = read_subject, .target = &out->subject},
        {.names = {NULL}},
    };
    if (out->subject.data)
        return conf_complain(walk->diag, &walk->pair->place,
                             "an import must have exactly one stream or service");
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place,
                             "the source of an import must be { account, subject }");
    enum err err = read_block(walk, "an import", fields, value);
    out->is_service = conf_key_equal(walk->pair->key, "service");
    out->account = account ? account->text : SLICE_NULL; /* not copied: used only for lookup */
    if (!err && (!out->account.data || !out->subject.data))
        return conf_complain(walk->diag, &value->place, "Expect an account name and a subject");
    return err;
}

static enum err read_import_fields(const struct server_field_walk *walk,
                                   const struct conf_value *value, struct nats_import *out)
{
    const struct server_field fields[] = {
        {{"stream", "service"}, .read = read_source, .target = out},
        {{"prefix"}, .read = read_subject, .target = &out->prefix},
        {{"to"}, .read = read_subject, .target = &out->local},
        {{"share"}, .read = read_flag, .target = &out->is_shared},
        {{"allow_trace"}, .read = read_flag, .target = &out->allows_trace},
        {.names = {NULL}},
    };
    enum err err = read_block(walk, "an import", fields, value);
    if (err)
        return err;
    const char *message = NULL;
    if (!out->subject.data)
        message = "an import needs a stream or a service";
    else if (out->prefix.data && (out->local.data || out->is_service))
        message = "Stream import can not have a 'prefix' and a 'to' property";
    else if (out->prefix.data && subject_has_wildcard(out->prefix))
        message = "stream import prefix can not contain wildcard tokens";
    else if (out->allows_trace && out->is_service)
        message = "Detected allow_trace directive on a non-stream";
    return message ? conf_complain(walk->diag, &value->place, "%s", message) : ERR_OK;
}

static enum err read_import(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_import import = {0};
    struct diag why = {0};
    enum err err = read_import_fields(walk, value, &import);
    if (err)
        return err;
    err = nats_account_add_import(walk->settings->nats, walk->target, &import, &why);
    return err == ERR_INVALID ? conf_complain(walk->diag, &value->place, "%s", why.text) : err;
}

/* Reads the list of that name in every account, with the account as the target. */
static enum err read_lists(const struct server_field_walk *walk, const struct conf_value *accounts,
                           const char *name, server_field_fn read)
{
    enum err err = ERR_OK;
    for (const struct conf_pair *pair = accounts->pairs; !err && pair; pair = pair->next) {
        if (pair->value.type != CONF_MAP) /* a variable */
            continue;
        const struct conf_value *value = conf_get(&pair->value, name);
        struct nats_account *account = nats_config_account(walk->settings->nats, pair->key);
        if (!value || !account)
            continue;
        if (value->type != CONF_ARRAY)
            return conf_complain(walk->diag, &value->place, "%s must be an array", name);
        err = server_field_read_each(walk, value, read, account);
    }
    return err;
}

enum err server_settings_nats_imports(const struct server_field_walk *walk,
                                      const struct conf_value *accounts)
{
    enum err err = read_lists(walk, accounts, "exports", read_export);
    return err ? err : read_lists(walk, accounts, "imports", read_import);
}
