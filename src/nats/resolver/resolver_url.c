// Sends the HTTP requests of the URL resolver, and reports a server that is unreachable.
// SPDX-License-Identifier: Apache-2.0
#include "nats/resolver/resolver_url.h"

#include "lib/http/url.h"
#include "lib/security/jwt.h"
#include "nats/resolver/resolver.h"

static void log_unreachable(struct nats_resolver_url *url, const char *why)
{
    if (!url->has_warned)
        log_warn(core_logger(url->core), "nats",
                 "the account resolver is unreachable: %s; logins that need it fail url=%.*s", why,
                 (int)url->settings->resolver_url.size,
                 (const char *)url->settings->resolver_url.data);
    url->has_warned = true;
}

void nats_resolver_url_observe(struct nats_resolver_url *url, const struct http_result *result)
{
    if (result->status > 0)
        url->has_warned = false;
    else
        log_unreachable(url, result->why);
}

struct http_request *
nats_resolver_url_get(struct nats_resolver_url *url, struct slice key,
                      void (*done)(void *arg, const struct http_result *result), void *arg)
{
    const struct nats_config *settings = url->settings;
    struct text address;
    struct http_request *request = NULL;
    text_init(&address);
    text_add(&address, settings->resolver_url);
    text_add(&address, key);
    const struct http_options options = {
        .url = address.data,
        .tls = settings->resolver_tls ? settings->resolver_tls : url->tls,
        .timeout_ms = NATS_RESOLVER_FETCH_MS,
        .size_max = SECURITY_JWT_SIZE_MAX,
        .done = done,
        .arg = arg,
    };
    if (!address.failed)
        request = http_get(url->core, &options);
    text_deinit(&address);
    return request;
}

static void probe_done(void *arg, const struct http_result *result)
{
    struct nats_resolver_url *url = arg;
    url->probe = NULL;
    if (result->why && !result->is_last)
        log_unreachable(url, result->why);
}

static void probe(struct nats_resolver_url *url)
{
    if (url->settings && !url->probe)
        url->probe = nats_resolver_url_get(url, SLICE_NULL, probe_done, url);
}

static void tls_run(struct core_work *work)
{
    struct nats_resolver_url *url = CONTAINER_OF(work, struct nats_resolver_url, tls_work);
    struct security_tls_options options = {
        .is_outgoing = true, .version_min = SECURITY_TLS_1_2, .version_max = SECURITY_TLS_1_3};
    struct diag diag;
    if (security_tls_new(&options, &url->tls, &diag) != ERR_OK)
        url->tls = NULL; /* https requests will report the missing context */
}

static void tls_done(struct core *core, struct core_work *work)
{
    struct nats_resolver_url *url = CONTAINER_OF(work, struct nats_resolver_url, tls_work);
    url->is_preparing = false;
    probe(url);
    url->ready(url);
}

void nats_resolver_url_configure(struct nats_resolver_url *url, const struct nats_config *config)
{
    struct http_url parsed;
    url->settings = config && config->resolver_url.data ? config : NULL;
    url->has_warned = false;
    if (url->probe)
        http_cancel(url->probe);
    url->probe = NULL;
    if (!url->settings || url->is_preparing)
        return;
    if (url->settings->resolver_tls || url->tls ||
        !http_url_parse(url->settings->resolver_url, &parsed) || !parsed.is_secure) {
        probe(url);
        return;
    }
    url->is_preparing = true;
    url->tls_work = (struct core_work){.run = tls_run, .done = tls_done};
    core_work_submit(url->core, CORE_LANE_COMPUTE, &url->tls_work);
}

void nats_resolver_url_deinit(struct nats_resolver_url *url)
{
    if (url->probe)
        http_cancel(url->probe);
    security_tls_unref(url->tls);
}
