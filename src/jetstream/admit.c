// Checks a stream's configuration against limits, rights and the account's other streams.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/admit.h"

#include "broker/authorizer_binding.h"
#include "jetstream/api_gateway.h"
#include "jetstream/gocompat/json_read.h"
#include "jetstream/lifecycle/admission.h"
#include "jetstream/meta/state.h"
#include "jetstream/retention/limits.h"
#include "jetstream/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/reserved.h"
#include "jetstream/stream/stream.h"
#include "lib/base/units.h"

/* --- limits ----------------------------------------------------------------------------------- */

/* The share of the limits that the other streams take. */
struct usage {
    const struct jetstream_account *account;
    const struct jetstream_stream_config *config;
    const struct jetstream_stream_config *before; /* NULL for a new stream */
    const struct bus_account *limits;             /* of the configuration's tier */
    int64_t size_max;                             /* of the account, for its kind of storage */
    int64_t server_size_max;                      /* -1 if there is no limit to check */
    int64_t streams;
    int64_t reserved;        /* bytes in the account */
    int64_t server_reserved; /* bytes in all accounts */
};

/* Adds the configuration's max_bytes, times the factor, without an overflow. */
static int64_t reserve(int64_t reserved, const struct jetstream_stream_config *config,
                       uint64_t factor)
{
    int64_t bytes;
    return __builtin_mul_overflow(MAX(config->max_bytes, INT64_C(0)), factor, &bytes) ||
                   __builtin_add_overflow(reserved, bytes, &bytes)
               ? INT64_MAX
               : bytes;
}

static int64_t reserve_in(const struct jetstream_account *account, int64_t reserved,
                          const struct jetstream_stream_config *config)
{
    return reserve(reserved, config, jetstream_account_factor(account, config));
}

static bool is_limited(const struct usage *usage)
{
    return usage->limits->streams_max >= 0 || usage->size_max >= 0;
}

static void count(struct usage *usage, const struct jetstream_account *account,
                  const struct jetstream_stream_config *other)
{
    const struct jetstream_stream_config *config = usage->config;
    bool is_own = account == usage->account, is_alike = other->storage == config->storage;
    if (is_own && slice_equal(other->name, config->name))
        return;
    if (is_alike)
        usage->server_reserved = reserve(usage->server_reserved, other, 1);
    if (!is_own || (account->has_tiers && other->replicas != config->replicas))
        return;
    usage->streams++;
    if (is_alike)
        usage->reserved = reserve_in(account, usage->reserved, other);
}

/* The meta leader decides on one request at a time, so the directory has all earlier decisions. */
static void count_directory(struct usage *usage)
{
    const struct jetstream_account *account = usage->account;
    const struct jetstream_directory *directory = account->js->front->directory;
    CHECK(!account->js->front->meta->is_deciding); /* invariant 2 of jetstream/meta */
    const struct jetstream_directory_stream *at =
        jetstream_directory_find(directory, account->name, usage->config->name);
    usage->before = at ? at->entry->config : NULL;
    at = is_limited(usage) ? jetstream_directory_first(directory, account->name) : NULL;
    for (; at; at = jetstream_directory_next(at, true))
        count(usage, account, at->entry->config);
}

/* Returns the configuration that reserves most: the stream's own, or that of a pending update. */
static const struct jetstream_stream_config *largest_config(const struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    list_for_each (node, &jetstream_state_main(stream->js)->changes) {
        const struct jetstream_admit_pending *change =
            LIST_ENTRY(node, struct jetstream_admit_pending, node);
        if (change->config->max_bytes > config->max_bytes &&
            change->request->account == stream->account &&
            slice_equal(change->config->name, stream->name))
            config = change->config;
    }
    return config;
}

static void count_account(struct usage *usage, const struct jetstream_account *account)
{
    for (struct tree_node *at = tree_first(&account->streams); at; at = tree_next(at))
        count(usage, account, largest_config(CONTAINER_OF(at, struct jetstream_stream, node)));
    list_for_each (node, &jetstream_state_main(account->js)->changes) {
        const struct jetstream_admit_pending *change =
            LIST_ENTRY(node, struct jetstream_admit_pending, node);
        if (change->request->account == account &&
            !jetstream_stream_find(account, change->config->name))
            count(usage, account, change->config);
    }
}

static void count_local(struct usage *usage)
{
    const struct jetstream *js = usage->account->js;
    const struct jetstream_stream_config *config = usage->config;
    const struct jetstream_stream *stream = jetstream_stream_find(usage->account, config->name);
    usage->before = stream ? stream->config : NULL;
    if (!stream || config->max_bytes > MAX(stream->config->max_bytes, INT64_C(0)))
        usage->server_size_max = config->storage == JETSTREAM_STORAGE_MEMORY
                                     ? js->options.memory_size_max
                                     : js->options.storage_size_max;
    bool needs_all = usage->server_size_max > 0 && config->max_bytes > 0;
    const struct jetstream_account *each = jetstream_account_after(js, NULL);
    for (; each; each = jetstream_account_after(js, each))
        if (needs_all || (each == usage->account && is_limited(usage)))
            count_account(usage, each);
}

/* An update that needs neither another place in a tier nor more bytes always fits. */
static enum jetstream_error find_excess(const struct usage *usage)
{
    const struct jetstream_account *account = usage->account;
    const struct jetstream_stream_config *config = usage->config, *before = usage->before;
    bool is_added = !before || (account->has_tiers && before->replicas != config->replicas);
    int64_t needed = reserve_in(account, 0, config), streams_max = usage->limits->streams_max;
    if (!usage->limits->has_jetstream)
        return JETSTREAM_ERROR_NO_LIMITS;
    if (is_added && streams_max >= 0 && usage->streams >= streams_max)
        return JETSTREAM_ERROR_MAXIMUM_STREAMS_LIMIT;
    if (usage->size_max >= 0 && MAX(needed, INT64_C(1)) > usage->size_max - usage->reserved &&
        (is_added || needed > reserve_in(account, 0, before)))
        return jetstream_admission_no_room(config);
    if (!jetstream_admission_has_room(config, usage->server_size_max,
                                      (uint64_t)usage->server_reserved))
        return jetstream_admission_no_room(config);
    return JETSTREAM_ERROR_NONE;
}

bool jetstream_admit_has_room(const struct jetstream_account *account,
                              const struct jetstream_stream_config *config)
{
    struct usage usage = {.account = account,
                          .config = config,
                          .limits = &account->limits,
                          .size_max = -1,
                          .server_size_max = -1};
    count_local(&usage);
    return jetstream_admission_has_room(config, usage.server_size_max,
                                        (uint64_t)usage.server_reserved);
}

static bool is_within_limits(const struct jetstream_request *request,
                             const struct jetstream_stream_config *config,
                             struct jetstream_api_error *api_error)
{
    const struct bus_account *limits = jetstream_account_limits(request->account, config->replicas);
    struct usage usage = {
        .account = request->account,
        .config = config,
        .limits = limits,
        .size_max = config->storage == JETSTREAM_STORAGE_MEMORY ? limits->memory_size_max
                                                                : limits->storage_size_max,
        .server_size_max = -1,
    };
    if (request->is_cluster)
        count_directory(&usage);
    else
        count_local(&usage);
    enum jetstream_error error = find_excess(&usage);
    if (error)
        jetstream_api_error_set(api_error, error);
    return !error;
}

/* --- the configuration ------------------------------------------------------------------------ */

struct jetstream_stream_config *jetstream_admit_read(const struct jetstream_request *request,
                                                     struct slice json, struct slice name,
                                                     enum jetstream_stream_action action,
                                                     struct jetstream_api_error *api_error)
{
    const struct bus_account *of_account = jetstream_account_limits(
        request->account, (int64_t)jetstream_json_number(json, "num_replicas"));
    struct jetstream_stream_limits limits = {
        .duplicate_window_ns =
            request->js->options.limits.duplicate_window_ms_max * NS_PER_MS_SIGNED,
        .bytes_max = {[JETSTREAM_STORAGE_FILE] = of_account->storage_stream_max,
                      [JETSTREAM_STORAGE_MEMORY] = of_account->memory_stream_max},
        .needs_bytes_max = of_account->needs_stream_max,
        .allows_replicas = request->is_cluster,
    };
    struct jetstream_stream_config *config =
        jetstream_stream_config_read(json, name, action, &limits, api_error);
    if (config && (action == JETSTREAM_STREAM_RESTORE ||
                   jetstream_source_config_resolve(request->account, config, api_error)))
        return config;
    /* A single nats-server checks the account's storage before its limit for one stream. */
    if (!config && !request->is_cluster && action == JETSTREAM_STREAM_CREATE &&
        api_error->error == JETSTREAM_ERROR_STREAM_MAX_STREAM_BYTES_EXCEEDED) {
        struct jetstream_api_error other;
        memset(limits.bytes_max, 0, sizeof(limits.bytes_max));
        config = jetstream_stream_config_read(json, name, action, &limits, &other);
        if (config)
            (void)is_within_limits(request, config, api_error);
    }
    jetstream_stream_config_free(config);
    return NULL;
}

static bool overlaps(const struct jetstream_account *account,
                     const struct jetstream_stream_config *config)
{
    const struct jetstream *js = account->js;
    return jetstream_admission_overlaps_local(account, config) ||
           (js->role == JETSTREAM_ROLE_FRONT &&
            jetstream_directory_overlaps(js->front->directory, account->name, config));
}

/* A new stream takes over the subjects of the topic that it adopts. */
static void find_subjects_before(const struct jetstream_request *request,
                                 struct broker_authorizer_binding *binding)
{
    const struct jetstream_stream_config *stream =
        jetstream_account_config(request->account, binding->name);
    const struct broker_topic *topic =
        broker_topic_find(request->js->core, BROKER_SCOPE_BOTH, binding->name);
    if (stream) {
        binding->before = stream->subjects;
        binding->before_count = stream->subject_count;
    } else if (request->account == request->js->global && topic && topic->binding) {
        binding->before = topic->binding->filters;
        binding->before_count = topic->binding->count;
    }
}

static bool may_bind(const struct jetstream_request *request,
                     const struct jetstream_stream_config *config,
                     struct jetstream_api_error *api_error)
{
    struct broker_authorizer_binding binding = {.account = request->account->name,
                                                .run_as = request->run_as,
                                                .name = config->name,
                                                .subjects = config->subjects,
                                                .subject_count = config->subject_count};
    struct diag why;
    /* A node asks only for an existing stream, which joins the cluster or gets other limits. */
    if (request->question)
        return true;
    find_subjects_before(request, &binding);
    enum err err = broker_authorizer_binding_check(request->js->core, &binding, &why);
    if (err == ERR_AGAIN)
        jetstream_api_error_set(api_error, JETSTREAM_ADMIT_NOT_YET);
    else if (err)
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG, "%s",
                                   why.text);
    return !err;
}

bool jetstream_admit_check(const struct jetstream_request *request,
                           const struct jetstream_stream_config *config,
                           struct jetstream_api_error *api_error)
{
    const struct jetstream_account *account = request->account;
    bool is_new = !jetstream_account_config(account, config->name);
    if (!jetstream_reserved_check(request, config, api_error) ||
        !jetstream_reserved_fits(account, config, api_error) ||
        !may_bind(request, config, api_error) ||
        (is_new && !jetstream_mask_admits(account, config->name, api_error)))
        return false;
    if (!jetstream_creator_may_copy(request, config)) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                                   "a mirror or a source requires the ACL operation WRITE on the "
                                   "stream that receives the messages");
        return false;
    }
    if (overlaps(account, config)) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_STREAM_SUBJECT_OVERLAP);
        return false;
    }
    /* The leader or the stream has changed since the other regions were asked. */
    if (!jetstream_api_gateway_allows(request, config)) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_CLUSTER_NOT_AVAIL);
        return false;
    }
    return is_within_limits(request, config, api_error);
}

bool jetstream_admit_topic(const struct jetstream_account *account, struct slice name,
                           struct text *out, struct jetstream_api_error *api_error)
{
    if (jetstream_account_topic(account, name, out))
        return true;
    jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                               "stream name is too long for this account: the name of its topic "
                               "would have %zu bytes, and the limit is %d",
                               out->size, BROKER_TOPIC_NAME_SIZE_MAX);
    return false;
}
