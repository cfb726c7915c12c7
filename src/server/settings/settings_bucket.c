// Reads the block 'bucket', its Kafka properties, and the environment variables of Amazon's SDKs.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_bucket.h"

#include <stdio.h>
#include <strings.h>

#include "lib/conf/conf_scalar.h"

#define PROPERTY_PREFIX "leat.bucket."
#define KEY_SIZE_MIN    32
#define INSTANCE_URL    "http://169.254.169.254"
#define CONTAINER_URL   "http://169.254.170.2"
#define TIMEOUT_MS_MAX  3600000
#define TRASH_MS_MAX    (INT64_C(3650) * 24 * 3600 * 1000)

/* No message quotes a value, which may be a secret. */
static enum err text_set(const char **out, const struct conf_pair *pair, struct diag *diag)
{
    const struct conf_value *value = &pair->value;
    if (value->type == CONF_MAP || value->type == CONF_ARRAY || value->text.size == 0 ||
        memchr(value->text.data, 0, value->text.size))
        return conf_complain(diag, &pair->place, "'%s' must be a string that is not empty",
                             (const char *)pair->key.data);
    *out = (const char *)value->text.data;
    return ERR_OK;
}

static enum err typed_set(struct s3_options *s3, struct slice name, const struct conf_pair *pair,
                          struct diag *diag)
{
    bool is_scalar = pair->value.type != CONF_MAP && pair->value.type != CONF_ARRAY;
    struct slice text = is_scalar ? pair->value.text : SLICE_LITERAL("");
    const char *key = (const char *)pair->key.data;
    uint64_t number;
    if (conf_key_equal(name, "path_style")) {
        if (pair->value.type == CONF_BOOL)
            s3->path_style = pair->value.boolean;
        else if (!text_parse_bool(text, &s3->path_style))
            return conf_complain(diag, &pair->place, "'%s' must be true or false", key);
    } else if (conf_key_equal(name, "timeout_ms")) {
        if (!text_parse_u64(text, &number) || number == 0 || number > TIMEOUT_MS_MAX)
            return conf_complain(diag, &pair->place, "'%s' must be from 1 to %d", key,
                                 TIMEOUT_MS_MAX);
        s3->timeout_ms = (uint32_t)number;
    } else if (conf_key_equal(name, "trash")) {
        if (conf_scalar_time_ms(&pair->value, 1000, &s3->trash_ms) || s3->trash_ms < 0 ||
            s3->trash_ms > TRASH_MS_MAX)
            return conf_complain(diag, &pair->place, "'%s' must be a time from 0 to 3650d", key);
    } else if (!conf_key_equal(name, "credentials")) {
        return conf_complain(diag, &pair->place,
                             "the bucket has no setting '%s'; see docs/object-storage.md", key);
    } else if (conf_key_equal(text, "instance")) {
        s3->credentials = S3_CREDENTIALS_INSTANCE;
    } else if (conf_key_equal(text, "container")) {
        s3->credentials = S3_CREDENTIALS_CONTAINER;
    } else {
        return conf_complain(diag, &pair->place, "'%s' must be instance or container", key);
    }
    return ERR_OK;
}

static enum err pair_apply(struct server_settings *settings, const struct conf_pair *pair,
                           size_t prefix_size, struct diag *diag)
{
    struct s3_options *s3 = &settings->bucket.s3;
    const struct {
        const char *name;
        const char **field;
    } texts[] = {
        {"url", &s3->url},
        {"endpoint", &s3->endpoint},
        {"region", &s3->region},
        {"ca_file", &s3->ca_file},
        {"access_key_id", &s3->access_key_id},
        {"secret_access_key", &s3->secret_access_key},
        {"session_token", &s3->session_token},
        {"credentials_file", &s3->credentials_file},
        {"profile", &s3->profile},
        {"identity_token_file", &s3->identity_token_file},
        {"role_arn", &s3->role_arn},
        {"sts_endpoint", &s3->sts_endpoint},
        {"metadata_url", &s3->metadata_url},
        {"key_file", &settings->bucket.key_file},
        {"previous_key_file", &settings->bucket.previous_key_file},
    };
    char key[32];
    size_t size = MIN(pair->key.size - prefix_size, sizeof(key));
    for (size_t i = 0; i < size; i++) { /* a property has dots for underscores */
        uint8_t byte = pair->key.data[prefix_size + i];
        key[i] = (char)(byte == '.' ? '_' : byte);
    }
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (conf_key_equal(slice_make(key, size), texts[i].name))
            return text_set(texts[i].field, pair, diag);
    return typed_set(s3, slice_make(key, size), pair, diag);
}

enum err server_settings_bucket(struct server_settings *settings, const struct conf_pair *pair,
                                struct diag *diag)
{
    bool is_property =
        strncasecmp((const char *)pair->key.data, PROPERTY_PREFIX, strlen(PROPERTY_PREFIX)) == 0;
    /* A file of nats-server may have a variable of this name. */
    if (!is_property &&
        (!conf_key_equal(pair->key, "bucket") || (pair->is_used && pair->value.type != CONF_MAP)))
        return ERR_NOT_FOUND;
    if (!is_property && pair->value.type != CONF_MAP)
        return conf_complain(diag, &pair->place,
                             "'bucket' must be a block such as bucket { url: \"s3://name\" }");
    settings->bucket.is_on = true;
    settings->bucket.place = pair->place;
    if (is_property)
        return pair_apply(settings, pair, strlen(PROPERTY_PREFIX), diag);
    enum err err = ERR_OK;
    for (const struct conf_pair *each = pair->value.pairs; each && !err; each = each->next)
        err = pair_apply(settings, each, 0, diag);
    return err;
}

static void fill(const char **field, const struct conf_source *source, const char *variable)
{
    const char *value = *field || !source->env ? NULL : source->env(source->arg, variable);
    if (value && *value)
        *field = value;
}

static enum err container_fill(struct server_settings *settings, const struct conf_source *source)
{
    struct s3_options *s3 = &settings->bucket.s3;
    const char *path = NULL;
    fill(&s3->metadata_token, source, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    fill(&s3->metadata_token_file, source, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    fill(&s3->metadata_url, source, "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    fill(&path, source, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    if (s3->metadata_url || !path || *path != '/')
        return ERR_OK;
    size_t size = sizeof(CONTAINER_URL) + strlen(path);
    char *url = arena_alloc_array(&settings->arena, size, 1);
    if (!url)
        return ERR_NO_MEMORY;
    (void)snprintf(url, size, CONTAINER_URL "%s", path);
    s3->metadata_url = url;
    return ERR_OK;
}

/* The environment counts only if the settings name no source of credentials. */
static void credentials_fill(struct s3_options *s3, const struct conf_source *source)
{
    if (!s3->access_key_id && !s3->secret_access_key && !s3->credentials_file &&
        !s3->identity_token_file) {
        fill(&s3->access_key_id, source, "AWS_ACCESS_KEY_ID");
        fill(&s3->secret_access_key, source, "AWS_SECRET_ACCESS_KEY");
        fill(&s3->session_token, source, "AWS_SESSION_TOKEN");
        fill(&s3->credentials_file, source, "AWS_SHARED_CREDENTIALS_FILE");
        fill(&s3->identity_token_file, source, "AWS_WEB_IDENTITY_TOKEN_FILE");
    }
    fill(&s3->profile, source, "AWS_PROFILE");
    fill(&s3->role_arn, source, "AWS_ROLE_ARN");
}

static enum err key_read(struct server_settings *settings, const struct conf_source *source,
                         const char *path, struct slice *out, struct diag *diag)
{
    struct slice key = SLICE_NULL;
    if (!path)
        return ERR_OK;
    enum err err = source->read(source->arg, path, &settings->arena, &key, diag);
    if (err)
        return err;
    /* Copies of the file on several nodes must give the same key, with or without a line end. */
    while (key.size > 0 && (key.data[key.size - 1] == '\n' || key.data[key.size - 1] == '\r'))
        key.size--;
    if (key.size < KEY_SIZE_MIN)
        return conf_complain(diag, &settings->bucket.place,
                             "the bucket's key in %s has fewer than %d bytes", path, KEY_SIZE_MIN);
    *out = key;
    return ERR_OK;
}

static enum err keys_read(struct server_settings *settings, const struct conf_source *source,
                          struct diag *diag)
{
    const char *path = settings->bucket.key_file, *previous = settings->bucket.previous_key_file;
    if (!path && settings->encryption.key.kind != SERVER_KEY_NONE)
        return conf_complain(diag, &settings->bucket.place,
                             "an encrypted server uploads no log in clear: set key_file in the "
                             "block bucket, to a file from leat key create");
    if (!path && previous)
        return conf_complain(diag, &settings->bucket.place,
                             "the bucket's previous_key_file needs a key_file");
    enum err err = key_read(settings, source, path, &settings->bucket.key, diag);
    return err ? err : key_read(settings, source, previous, &settings->bucket.previous_key, diag);
}

enum err server_settings_bucket_finish(struct server_settings *settings,
                                       const struct conf_source *source, struct diag *diag)
{
    struct s3_options *s3 = &settings->bucket.s3;
    struct diag why;
    settings->broker.has_tier =
        settings->bucket.is_on && (!settings->cluster.is_on || settings->cluster.is_self_managed);
    if (settings->bucket.recovers && !settings->broker.has_tier) {
        diag_set(diag, "--recover bucket needs the block bucket, on a standalone server or in a "
                       "cluster that Leat has founded");
        return ERR_INVALID;
    }
    if ((settings->bucket.before_ms || settings->bucket.from || settings->bucket.writer ||
         settings->bucket.topics) &&
        !settings->bucket.recovers) {
        diag_set(diag, "--topic, --before, --from and --ledger need --recover bucket");
        return ERR_INVALID;
    }
    if (!settings->bucket.is_on)
        return ERR_OK;
    fill(&s3->region, source, "AWS_REGION");
    fill(&s3->region, source, "AWS_DEFAULT_REGION");
    if (s3->credentials == S3_CREDENTIALS_DEFAULT)
        credentials_fill(s3, source);
    if (s3->credentials == S3_CREDENTIALS_INSTANCE && !s3->metadata_url)
        s3->metadata_url = INSTANCE_URL;
    if (s3->credentials == S3_CREDENTIALS_CONTAINER && container_fill(settings, source))
        return ERR_NO_MEMORY;
    if (s3_options_check(s3, &why))
        return conf_complain(diag, &settings->bucket.place, "bucket: %s", why.text);
    return keys_read(settings, source, diag);
}
