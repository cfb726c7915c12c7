// Keeps reserved subjects out of a topic's binding, and authorizes capturing them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/reserved.h"

#include "broker/run_as.h"
#include "broker/topic_name.h"
#include "jetstream/stream/account.h"
#include "lib/base/subject.h"

bool jetstream_reserved_bind(const struct jetstream_stream_config *config, struct text *out)
{
    size_t count = 0;
    for (size_t i = 0; i < config->subject_count; i++) {
        if (broker_binding_is_reserved(config->subjects[i]))
            continue;
        text_add_text(out, count++ > 0 ? "," : "");
        text_add(out, config->subjects[i]);
    }
    return count == config->subject_count;
}

bool jetstream_reserved_fits(const struct jetstream_account *account,
                             const struct jetstream_stream_config *config,
                             struct jetstream_api_error *api_error)
{
    if (slice_equal_text(config->name, "_schemas") &&
        !jetstream_account_config(account, config->name)) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                                   "stream name _schemas is reserved for the schema registry");
        return false;
    }
    bool has_binding = account == account->js->global &&
                       broker_topic_name_validate(config->name) == BROKER_TOPIC_NAME_OK;
    for (size_t i = 0; has_binding && i < config->subject_count; i++) {
        struct slice subject = config->subjects[i];
        if (broker_binding_is_reserved(subject) || !memchr(subject.data, ',', subject.size))
            continue;
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                                   "subjects of a stream in the account $G cannot contain a comma");
        return false;
    }
    return true;
}

bool jetstream_reserved_merge(struct jetstream_stream_config *config,
                              const struct broker_binding *binding)
{
    size_t bound_count = binding ? binding->count : 0;
    struct slice *subjects = arena_alloc_array(
        &config->arena, config->subject_count + bound_count + 1, sizeof(*subjects));
    size_t count = 0;
    size_t bound = 0;
    if (!subjects)
        return false;
    /* Reserved subjects keep their positions; the binding's filters fill the rest. */
    for (size_t i = 0; i < config->subject_count || bound < bound_count; i++) {
        if (i < config->subject_count && broker_binding_is_reserved(config->subjects[i])) {
            subjects[count++] = config->subjects[i];
        } else if (bound < bound_count) {
            subjects[count] = arena_copy(&config->arena, binding->filters[bound++]);
            if (!subjects[count++].data)
                return false;
        }
    }
    config->subjects = subjects;
    config->subject_count = count;
    return true;
}

const struct slice *jetstream_reserved_others(struct jetstream_stream_config *config,
                                              size_t *out_count)
{
    struct slice *subjects =
        arena_alloc_array(&config->arena, config->subject_count + 1, sizeof(*subjects));
    *out_count = 0;
    for (size_t i = 0; subjects && i < config->subject_count; i++)
        if (!broker_binding_is_reserved(config->subjects[i]))
            subjects[(*out_count)++] = config->subjects[i];
    return subjects;
}

static bool overlaps_reserved(struct slice subject)
{
    return subject_collide(subject, SLICE_LITERAL("$JS.>")) ||
           subject_collide(subject, SLICE_LITERAL("$SYS.>")) ||
           subject_collide(subject, SLICE_LITERAL("_INBOX.>"));
}

static bool has_subject(const struct jetstream_stream_config *config, struct slice subject)
{
    for (size_t i = 0; config && i < config->subject_count; i++)
        if (slice_equal(config->subjects[i], subject))
            return true;
    return false;
}

bool jetstream_reserved_check(const struct jetstream_request *request,
                              const struct jetstream_stream_config *config,
                              struct jetstream_api_error *api_error)
{
    const struct jetstream_stream_config *before =
        jetstream_account_config(request->account, config->name);
    for (size_t i = 0; i < config->subject_count; i++) {
        struct slice subject = config->subjects[i];
        if (!overlaps_reserved(subject) || has_subject(before, subject))
            continue;
        if (broker_run_as_allows(request->js->core, request->run_as, request->account->name,
                                 SECURITY_ACL_ALTER, SLICE_NULL))
            return true;
        jetstream_api_error_format(
            api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
            "subject \"%.*s\" overlaps with $JS.>, $SYS.> or _INBOX.>, which "
            "requires the ACL operation ALTER on the cluster",
            (int)MIN(subject.size, (size_t)80), (const char *)subject.data);
        return false;
    }
    return true;
}
