// Finds the account of an external origin, through the imports that nats-server would use.
// SPDX-License-Identifier: Apache-2.0
//
// nats-server copies an external stream with a push consumer. Leat reads the origin directly, but
// only if the account could create that consumer, or reset an existing one, and receive its
// messages.
#include "jetstream/source/source.h"
#include "jetstream/stream/account.h"

/* Stands for the random tokens of nats-server, which only a wildcard can match. */
#define ANY "5eWq0cXk"

static void request_write(const struct jetstream_source *source, struct slice prefix,
                          struct text *out)
{
    const struct jetstream_source_config *config = source->config;
    struct slice filter = config->mapping_count == 1 ? config->mappings[0].source : config->filter;
    text_add(out, prefix);
    text_add_text(out, config->has_consumer ? ".CONSUMER.RESET." : ".CONSUMER.CREATE.");
    text_add(out, config->name);
    if (config->has_consumer) {
        text_add_text(out, ".");
        text_add(out, config->consumer_name);
        return;
    }
    if (filter.size == 0)
        return;
    text_add_text(out, "." ANY ".");
    text_add(out, filter);
}

static bool is_own_domain(const struct jetstream *js, struct slice api)
{
    struct slice domain = js->options.domain;
    struct text own = {0};
    text_add_text(&own, "$JS.");
    text_add(&own, domain);
    text_add_text(&own, ".API");
    bool is_own = domain.size > 0 && slice_equal(api, text_slice(&own));
    text_deinit(&own);
    return is_own;
}

struct jetstream_account *jetstream_source_account_of(const struct jetstream_source *source)
{
    const struct jetstream_source_config *config = source->config;
    struct jetstream *js = source->account->js;
    struct text request = {0}, exported = {0}, deliver = {0};
    if (config->external_api.size == 0 || is_own_domain(js, config->external_api))
        return source->account;
    request_write(source, config->external_api, &request);
    request_write(source, SLICE_LITERAL("$JS.API"), &exported);
    text_add(&deliver,
             config->external_deliver.size > 0 ? config->external_deliver : SLICE_LITERAL("$JS"));
    text_add_text(&deliver, source->is_mirror ? ".M." ANY : ".S." ANY);
    const struct bus_import import = {text_slice(&request), text_slice(&exported),
                                      config->has_consumer ? config->consumer_deliver
                                                           : text_slice(&deliver)};
    uint32_t number =
        request.failed || exported.failed || deliver.failed || source->account->number == UINT32_MAX
            ? 0
            : js->bus->ops->exporter_of(js->bus, source->account->number, &import);
    text_deinit(&request);
    text_deinit(&exported);
    text_deinit(&deliver);
    struct jetstream_account *account = number ? jetstream_account_after(js, NULL) : NULL;
    while (account && (account->number != number || !account->limits.has_jetstream))
        account = jetstream_account_after(js, account);
    return account;
}
