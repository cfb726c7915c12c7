// Validates the options, and opens and closes clients.
// SPDX-License-Identifier: Apache-2.0
#include <openssl/crypto.h>
#include <stdlib.h>

#include "lib/base/slice_prefix.h"
#include "lib/http/url.h"
#include "lib/s3/state.h"

#define SCHEME          "s3://"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-._"
#define NAME_SIZE_MAX   63
#define PREFIX_SIZE_MAX 400 /* leaves room in a key of 1,024 bytes */

static bool is_name(const char *name, size_t size)
{
    return size > 0 && size <= NAME_SIZE_MAX && strspn(name, NAME_CHARACTERS) == size;
}

static bool is_endpoint(const char *text)
{
    struct http_url url;
    return http_url_parse(slice_text(text), &url) &&
           (url.path.size == 0 || slice_equal_text(url.path, "/"));
}

static const char *check_credentials(const struct s3_options *options)
{
    struct http_url url;
    if (options->credentials != S3_CREDENTIALS_DEFAULT)
        return options->metadata_url && http_url_parse(slice_text(options->metadata_url), &url)
                   ? NULL
                   : "the URL of the metadata service is missing or invalid";
    if (!options->access_key_id != !options->secret_access_key)
        return "an access key id and a secret access key must be given together";
    if (options->access_key_id || options->credentials_file)
        return NULL;
    if (!options->identity_token_file)
        return "there are no credentials: give an access key, a credentials file or a web "
               "identity, or name a metadata service";
    if (options->sts_endpoint && !http_url_parse(slice_text(options->sts_endpoint), &url))
        return "the URL of STS is invalid";
    return options->role_arn ? NULL : "a web identity needs the ARN of a role";
}

static const char *check(const struct s3_options *options)
{
    if (!options->url || !slice_has_prefix_text(slice_text(options->url), SCHEME))
        return "the URL must have the form s3://bucket or s3://bucket/prefix";
    const char *bucket = options->url + strlen(SCHEME);
    const char *prefix = bucket + strcspn(bucket, "/");
    if (!is_name(bucket, (size_t)(prefix - bucket)))
        return "a bucket's name has 1 to 63 lower-case letters, digits, dots and hyphens";
    if (strlen(prefix) > PREFIX_SIZE_MAX || !text_is_utf8(slice_text(prefix)) ||
        strstr(prefix, "//") || strstr(prefix, "/."))
        return "the prefix must be UTF-8 of at most 400 bytes, and no part of it may be empty or "
               "begin with a dot";
    if (options->region && !is_name(options->region, strlen(options->region)))
        return "the region is invalid";
    if (options->endpoint && !is_endpoint(options->endpoint))
        return "the endpoint must have the form https://host or http://host:port";
    return check_credentials(options);
}

enum err s3_options_check(const struct s3_options *options, struct diag *diag)
{
    const char *error = check(options);
    if (error)
        diag_set(diag, "%s", error);
    return error ? ERR_INVALID : ERR_OK;
}

static void locate(struct s3_client *client)
{
    const struct s3_options *options = &client->options;
    const char *bucket = options->url + strlen(SCHEME);
    int size = (int)strcspn(bucket, "/");
    const char *prefix = bucket + size + (bucket[size] == '/');
    struct http_url url = {.is_secure = true};
    /* A wildcard certificate does not cover a name with dots. */
    if (options->path_style || memchr(bucket, '.', (size_t)size))
        text_add_format(&client->root, "/%.*s", size, bucket);
    else
        text_add_format(&client->host, "%.*s.", size, bucket);
    if (options->endpoint && http_url_parse(slice_text(options->endpoint), &url))
        http_url_add_host(&url, &client->host);
    else
        text_add_format(&client->host, "s3.%s.amazonaws.com", options->region);
    client->scheme = url.is_secure ? "https" : "http";
    text_add_text(&client->prefix, prefix);
    if (*prefix && prefix[strlen(prefix) - 1] != '/')
        text_add_text(&client->prefix, "/");
}

struct s3_client *s3_client_open(const struct s3_options *options)
{
    CHECK(!check(options));
    struct s3_client *client = calloc(1, sizeof(*client));
    if (!client)
        return NULL;
    client->options = *options;
    client->options.region = options->region ? options->region : "us-east-1";
    client->options.profile = options->profile ? options->profile : "default";
    client->options.timeout_ms = options->timeout_ms ? options->timeout_ms : 20000;
    client->options.attempt_count = options->attempt_count ? options->attempt_count : 4;
    locate(client);
    client->session = options->transport->open(options->transport);
    if (client->session && !client->host.failed && !client->root.failed && !client->prefix.failed)
        return client;
    s3_client_close(client);
    return NULL;
}

void s3_client_cancel(struct s3_client *client)
{
    client->session->ops->cancel(client->session);
}

void s3_client_close(struct s3_client *client)
{
    if (!client)
        return;
    if (client->session)
        client->session->ops->close(client->session);
    text_deinit(&client->host);
    text_deinit(&client->root);
    text_deinit(&client->prefix);
    OPENSSL_cleanse(&client->secret, sizeof(client->secret));
    free(client);
}

const char *s3_client_error(const struct s3_client *client)
{
    return client->diag.text;
}

const struct s3_counts *s3_client_counts(const struct s3_client *client)
{
    return &client->counts;
}
