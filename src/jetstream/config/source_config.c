// Validates the mirror and sources of a stream configuration, in nats-server's order.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/source_config.h"

#include <openssl/sha.h>
#include <stdlib.h>

#include "jetstream/config/overlap.h"
#include "jetstream/config/stream_config_draft.h"
#include "lib/base/base62.h"
#include "lib/base/map.h"
#include "lib/base/subject.h"

/* --- keys ------------------------------------------------------------------------------------- */

static void add_or_all(struct slice subject, struct text *out)
{
    text_add(out, subject.size > 0 ? subject : SLICE_LITERAL(">"));
}

bool jetstream_source_config_name_hash(struct slice name, char out[JETSTREAM_NAME_HASH_SIZE])
{
    uint8_t digest[SHA256_DIGEST_LENGTH] = {0};
    bool is_made = SHA256(slice_or_empty(name).data, name.size, digest) != NULL;
    for (size_t i = 0; i < JETSTREAM_NAME_HASH_SIZE; i++)
        out[i] = base62_digit(digest[i]);
    return is_made;
}

static void add_hash(const char *prefix, struct slice name, struct text *out)
{
    char hash[JETSTREAM_NAME_HASH_SIZE];
    out->failed |= !jetstream_source_config_name_hash(name, hash);
    text_add_text(out, prefix);
    text_add(out, slice_make(hash, sizeof(hash)));
}

void jetstream_source_config_key(const struct jetstream_source_config *origin, struct text *out)
{
    text_add(out, origin->name);
    if (origin->has_external)
        add_hash(":", origin->external_api, out);
    if (origin->has_consumer)
        add_hash(":C=", origin->consumer_name, out);
    text_add_text(out, " ");
    if (origin->mapping_count == 0) {
        add_or_all(origin->filter, out);
        text_add_text(out, " >");
        return;
    }
    for (size_t i = 0; i < origin->mapping_count; i++) {
        text_add_text(out, i > 0 ? "\f" : "");
        add_or_all(origin->mappings[i].source, out);
    }
    text_add_text(out, " ");
    for (size_t i = 0; i < origin->mapping_count; i++) {
        text_add_text(out, i > 0 ? "\f" : "");
        add_or_all(origin->mappings[i].target, out);
    }
}

/* --- checks ----------------------------------------------------------------------------------- */

/* The error codes, which differ between mirrors and sources. */
struct errors {
    enum jetstream_error name;
    enum jetstream_error filters;
    enum jetstream_error filter;
    enum jetstream_error target;
    enum jetstream_error overlap;
    enum jetstream_error consumer;
};
static const struct errors mirror_errors = {
    .name = JETSTREAM_ERROR_MIRROR_INVALID_STREAM_NAME,
    .filters = JETSTREAM_ERROR_MIRROR_MULTIPLE_FILTERS_NOT_ALLOWED,
    .filter = JETSTREAM_ERROR_MIRROR_INVALID_SUBJECT_FILTER,
    .target = JETSTREAM_ERROR_MIRROR_INVALID_TRANSFORM_DESTINATION,
    .overlap = JETSTREAM_ERROR_MIRROR_OVERLAPPING_SUBJECT_FILTERS,
    .consumer = JETSTREAM_ERROR_MIRROR_DURABLE_CONSUMER_CFG_INVALID,
};
static const struct errors source_errors = {
    .name = JETSTREAM_ERROR_SOURCE_INVALID_STREAM_NAME,
    .filters = JETSTREAM_ERROR_SOURCE_MULTIPLE_FILTERS_NOT_ALLOWED,
    .filter = JETSTREAM_ERROR_SOURCE_INVALID_SUBJECT_FILTER,
    .target = JETSTREAM_ERROR_SOURCE_INVALID_TRANSFORM_DESTINATION,
    .overlap = JETSTREAM_ERROR_SOURCE_OVERLAPPING_SUBJECT_FILTERS,
    .consumer = JETSTREAM_ERROR_SOURCE_DURABLE_CONSUMER_CFG_INVALID,
};

static bool refuse(struct jetstream_api_error *api_error, enum jetstream_error error)
{
    jetstream_api_error_set(api_error, error);
    return false;
}

static bool is_consumer_valid(const struct jetstream_source_config *origin)
{
    return !origin->has_consumer ||
           (jetstream_stream_config_is_name(origin->consumer_name) &&
            subject_is_valid(origin->consumer_deliver) &&
            !subject_has_wildcard(origin->consumer_deliver) && origin->start_seq == 0 &&
            !origin->has_start && origin->filter.size == 0);
}

static bool overlap(const struct jetstream_transform *a, const struct jetstream_transform *b,
                    const struct errors *errors)
{
    /* nats-server compares strings, so an empty filter overlaps only another empty one. */
    if (a->source.size == 0 || b->source.size == 0)
        return a->source.size == b->source.size;
    return errors == &mirror_errors ? subject_collide(a->source, b->source)
                                    : subject_is_subset(a->source, b->source);
}

/* Returns true if no two transforms overlap, or false if they must be compared pairwise. */
static bool are_disjoint(const struct jetstream_source_config *origin, const struct errors *errors)
{
    struct slice *sources = calloc(origin->mapping_count + 1, sizeof(*sources));
    size_t count = 0;
    size_t pair[2];
    if (!sources)
        return false;
    for (size_t i = 0; i < origin->mapping_count; i++)
        if (origin->mappings[i].source.size > 0)
            sources[count++] = origin->mappings[i].source;
    enum jetstream_overlap found = errors == &mirror_errors
                                       ? jetstream_overlap_find(sources, count, pair)
                                       : jetstream_overlap_find_subset(sources, count, pair);
    free(sources);
    return found == JETSTREAM_OVERLAP_NONE && count + 1 >= origin->mapping_count;
}

static bool check_mappings(const struct jetstream_source_config *origin,
                           const struct errors *errors, struct jetstream_api_error *api_error)
{
    const struct jetstream_transform filter = {.source = origin->filter};
    if (!jetstream_stream_config_check_mapping(&filter, errors->filter, errors->target, api_error))
        return false;
    for (size_t i = 0; i < origin->mapping_count; i++) {
        const struct jetstream_transform *mapping = &origin->mappings[i];
        if (!jetstream_stream_config_check_mapping(mapping, errors->filter, errors->target,
                                                   api_error))
            return false;
    }
    if (origin->mapping_count < 2 || are_disjoint(origin, errors))
        return true;
    for (size_t i = 0; i < origin->mapping_count; i++)
        for (size_t j = 0; j < origin->mapping_count; j++)
            if (i != j && overlap(&origin->mappings[i], &origin->mappings[j], errors))
                return refuse(api_error, errors->overlap);
    return true;
}

static bool is_prefix(struct slice subject)
{
    return subject_is_valid(subject) && subject_is_literal(subject);
}

static bool check_external(const struct jetstream_source_config *origin,
                           struct jetstream_api_error *api_error)
{
    struct slice api = origin->external_api, deliver = origin->external_deliver;
    if (deliver.size > 0 && !is_prefix(deliver))
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_EXTERNAL_DELIVERY_SUBJ,
                                   "%.*s", (int)deliver.size, (const char *)deliver.data);
    else if (api.size > 0 && !is_prefix(api))
        jetstream_api_error_format(
            api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
            "stream external api prefix \"%.*s\" must be a valid subject without wildcards",
            (int)api.size, (const char *)api.data);
    else if (slice_equal_text(api, "$JS.API"))
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_EXTERNAL_API_OVERLAP,
                                   "$JS.API");
    else
        return true;
    return false;
}

static bool check_mirror(const struct jetstream_stream_config *config,
                         struct jetstream_api_error *api_error)
{
    const struct jetstream_source_config *mirror = config->mirror;
    if (config->first_seq > 0)
        return refuse(api_error, JETSTREAM_ERROR_MIRROR_WITH_FIRST_SEQ);
    if (config->subject_count > 0)
        return refuse(api_error, JETSTREAM_ERROR_MIRROR_WITH_SUBJECTS);
    if (config->source_count > 0)
        return refuse(api_error, JETSTREAM_ERROR_MIRROR_WITH_SOURCES);
    if (config->allow_counter)
        return refuse(api_error, JETSTREAM_ERROR_MIRROR_WITH_COUNTERS);
    if (config->allow_atomic)
        return refuse(api_error, JETSTREAM_ERROR_MIRROR_WITH_ATOMIC_PUBLISH);
    if (config->allow_batched)
        return refuse(api_error, JETSTREAM_ERROR_MIRROR_WITH_BATCH_PUBLISH);
    if (config->allow_schedules)
        return refuse(api_error, JETSTREAM_ERROR_MIRROR_WITH_MSG_SCHEDULES);
    if (!is_consumer_valid(mirror))
        return refuse(api_error, mirror_errors.consumer);
    if (mirror->filter.size > 0 && mirror->mapping_count > 0)
        return refuse(api_error, mirror_errors.filters);
    if (config->marker_ttl_ns > 0) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                                   "subject delete markers forbidden on mirrors");
        return false;
    }
    if (!check_mappings(mirror, &mirror_errors, api_error))
        return false;
    if (!jetstream_stream_config_is_name(mirror->name))
        return refuse(api_error, mirror_errors.name);
    return check_external(mirror, api_error);
}

/* The keys of the sources validated so far. */
struct keys {
    struct map set;
    struct arena arena;
};

/* Adds the source's key or, with is_of_consumer, only its first word. Returns true if it is a
 * duplicate, or if out of memory. */
static bool is_duplicate(struct keys *keys, const struct jetstream_source_config *source,
                         bool is_of_consumer)
{
    struct text text;
    void *earlier = NULL;
    text_init(&text);
    jetstream_source_config_key(source, &text);
    if (is_of_consumer && !text.failed)
        text.size = strcspn(text.data, " ");
    struct slice key = text.failed ? SLICE_NULL : arena_copy(&keys->arena, text_slice(&text));
    text_deinit(&text);
    return !key.data || !map_put(&keys->set, key, keys, &earlier) || earlier;
}

static bool check_source(const struct jetstream_source_config *source, struct keys *keys,
                         struct jetstream_api_error *api_error)
{
    if (!jetstream_stream_config_is_name(source->name))
        return refuse(api_error, source_errors.name);
    if (is_duplicate(keys, source, false))
        return refuse(api_error, JETSTREAM_ERROR_SOURCE_DUPLICATE_DETECTED);
    if (source->filter.size > 0 && source->mapping_count > 0)
        return refuse(api_error, source_errors.filters);
    if (!check_mappings(source, &source_errors, api_error))
        return false;
    if (!is_consumer_valid(source))
        return refuse(api_error, source_errors.consumer);
    if (source->has_consumer && is_duplicate(keys, source, true))
        return refuse(api_error, JETSTREAM_ERROR_SOURCE_DURABLE_CONSUMER_DUPLICATE_DETECTED);
    return check_external(source, api_error);
}

bool jetstream_source_config_check(const struct jetstream_stream_draft *draft,
                                   struct jetstream_api_error *api_error)
{
    const struct jetstream_stream_config *config = &draft->config;
    if (config->mirror_count > 0 && !check_mirror(config, api_error))
        return false;
    if (config->source_count > 0 && config->allow_schedules)
        return refuse(api_error, JETSTREAM_ERROR_SOURCE_WITH_MSG_SCHEDULES);
    struct keys keys;
    bool is_good = true;
    /* No random seed is needed: a configuration is too small for hash collisions to be costly. */
    map_init(&keys.set, 0);
    arena_init(&keys.arena, 0);
    for (size_t i = 0; i < config->source_count && is_good; i++)
        is_good = check_source(&config->sources[i], &keys, api_error);
    map_deinit(&keys.set);
    arena_deinit(&keys.arena);
    return is_good;
}
