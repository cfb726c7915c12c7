// Follows the sources of derived topics to the masks.
// SPDX-License-Identifier: Apache-2.0
//
// The configuration of a stream names its origins, and a broker table has the outputs of queries.
// The same table has the links that derived_links.c remembers.
//
// A node that cannot read the definitions of the queries may miss a new sink into any topic.
// Refusing all readers at each change of their leader would do much harm. But every query has a
// state topic before it writes anything, and the node sees that in the metadata. While the state
// topics all belong to known queries, it refuses only their outputs.
#include "broker/derived.h"

#include <stdlib.h>

#include "broker/account.h"
#include "broker/asker.h"
#include "broker/authorizer_state.h"
#include "broker/cluster.h"
#include "broker/derived_links.h"
#include "broker/mask.h"
#include "broker/mask_letters.h"
#include "broker/query_names.h"
#include "broker/staleness.h"
#include "broker/state.h"
#include "broker/stream_config.h"
#include "broker/tenant.h"
#include "broker/topic_name.h"
#include "lib/base/hash.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"

/* A source can be derived itself. Beyond this many topics, the sources count as unknown. */
#define VISITS_MAX 64
/* Older metadata may lack a state topic. A new query waits for twice as long. */
#define METADATA_AGE_NS_MAX (2500 * NS_PER_MS)
#define KEY_SIZE_MAX        (1 + BROKER_TOPIC_NAME_SIZE_MAX)
/* An announced table has an entry with this key, even if it has no outputs. */
#define SUMMARY SLICE_LITERAL("/")

/* --- the table -------------------------------------------------------------------------------- */

struct output_entry {
    struct table_entry entry; /* its key is the kind in one byte, and the name */
    struct broker_derived_output output;
    uint64_t digest; /* these three are set only in the summary */
    size_t output_count;
    bool is_outdated;
    uint8_t sources[];
};

static struct slice key_make(enum broker_derived_kind kind, struct slice name,
                             uint8_t memory[KEY_SIZE_MAX])
{
    name.size = MIN(name.size, (size_t)KEY_SIZE_MAX - 1);
    memory[0] = (uint8_t)kind;
    (void)slice_put(memory + 1, name);
    return slice_make(memory, 1 + name.size);
}

static struct table_entry *entry_new(struct core *core, const struct broker_derived_output *output)
{
    uint8_t memory[KEY_SIZE_MAX];
    struct output_entry *entry = broker_table_entry_new(
        core, sizeof(*entry) + output->sources.size, key_make(output->kind, output->name, memory));
    if (!entry)
        return NULL;
    (void)slice_put(entry->sources, output->sources);
    entry->output = *output;
    entry->output.name = slice_make(entry->entry.key.data + 1, entry->entry.key.size - 1);
    entry->output.sources.data = entry->sources;
    return &entry->entry;
}

static struct table_entry *summary_new(struct core *core,
                                       const struct broker_derived_queries *queries)
{
    struct output_entry *entry = broker_table_entry_new(core, sizeof(*entry), SUMMARY);
    if (!entry)
        return NULL;
    entry->digest = queries->digest;
    entry->output_count = queries->output_count;
    entry->is_outdated = queries->is_outdated;
    return &entry->entry;
}

static const struct output_entry *summary_find(const struct core *core)
{
    return broker_table_find(core, BROKER_TABLE_LETTERS, SUMMARY);
}

static const struct broker_derived_output *
output_find(const struct core *core, enum broker_derived_kind kind, struct slice name)
{
    uint8_t memory[KEY_SIZE_MAX];
    const struct output_entry *entry =
        broker_table_find(core, BROKER_TABLE_LETTERS, key_make(kind, name, memory));
    return entry ? &entry->output : NULL;
}

static const struct broker_derived_output *output_next(const struct core *core, size_t *position)
{
    const struct output_entry *entry;
    do {
        entry = broker_table_next(core, BROKER_TABLE_LETTERS, position);
    } while (entry &&
             !(broker_derived_links_is_of_queries(&entry->entry) && entry->output.name.data));
    return entry ? &entry->output : NULL;
}

static bool is_announced(const struct core *core, const struct broker_derived_queries *queries)
{
    const struct output_entry *summary = summary_find(core);
    if (!summary || summary->digest != queries->digest ||
        summary->is_outdated != queries->is_outdated ||
        summary->output_count != queries->output_count)
        return false;
    for (size_t i = 0; i < queries->output_count; i++) {
        const struct broker_derived_output *output = &queries->outputs[i];
        const struct broker_derived_output *known = output_find(core, output->kind, output->name);
        if (!known || !slice_equal(known->sources, output->sources) ||
            known->has_unknown_sources != output->has_unknown_sources)
            return false;
    }
    return true;
}

enum err broker_derived_announce(struct core *core, const struct broker_derived_queries *queries)
{
    size_t count = queries->output_count;
    if (is_announced(core, queries)) /* a new table has every consumer authorized again */
        return ERR_OK;
    struct table_entry **entries = calloc(count + 1, sizeof(*entries));
    if (!entries)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        entries[i] = entry_new(core, &queries->outputs[i]);
    entries[count] = summary_new(core, queries);
    enum err err = broker_derived_links_adopt_queries(core, entries, count + 1);
    free(entries);
    return err;
}

/* --- what this node knows --------------------------------------------------------------------- */

enum knowledge {
    KNOWS_ALL,
    KNOWS_OUTPUTS, /* but a replacement may have given them other sources */
    KNOWS_NOTHING, /* any topic may be a copy */
};

uint64_t broker_derived_digest_of_state(struct slice name)
{
    const struct slice prefix = SLICE_LITERAL(BROKER_QUERY_NAMES_STATE);
    /* The names of a query's other hidden topics continue after the id. */
    if (!slice_has_prefix(name, prefix) ||
        memchr(name.data + prefix.size, '.', name.size - prefix.size))
        return 0;
    return hash_siphash((const uint64_t[2]){0}, name);
}

static struct slice origins_of(const struct broker_topic *topic)
{
    return topic && topic->stream_config ? topic->stream_config->origins : SLICE_NULL;
}

uint64_t broker_derived_digest_of_origins(const struct broker_topic *topic)
{
    const uint64_t key[2] = {be64_get(topic->id.bytes), be64_get(topic->id.bytes + 8)};
    return origins_of(topic).size > 0 ? hash_siphash(key, origins_of(topic)) : 0;
}

static const struct broker_topic *topic_find(const struct core *core, struct slice name)
{
    return broker_topic_find((struct core *)(uintptr_t)core, BROKER_SCOPE_BOTH, name);
}

static enum knowledge knowledge_of(const struct core *core)
{
    const struct output_entry *summary = summary_find(core);
    if (!broker_table_has_shared(core)) /* the registry has the former sources */
        return KNOWS_NOTHING;
    if ((summary && !summary->is_outdated) ||
        !topic_find(core, SLICE_LITERAL(BROKER_QUERY_NAMES_TOPIC)))
        return KNOWS_ALL;
    return summary && summary->digest == broker_core(core)->cluster.states_digest &&
                   broker_staleness_age_ns(core) <= METADATA_AGE_NS_MAX
               ? KNOWS_OUTPUTS
               : KNOWS_NOTHING;
}

bool broker_derived_is_current(const struct core *core)
{
    return knowledge_of(core) == KNOWS_ALL;
}

uint64_t broker_derived_generation(const struct core *core)
{
    const struct broker_table *outputs = broker_table_now(core, BROKER_TABLE_LETTERS);
    if (broker_table_count(core, BROKER_TABLE_MASK) == 0)
        return 0;
    uint64_t sources = (outputs ? outputs->generation : 0) + knowledge_of(core) +
                       broker_core(core)->topics.origins_digest +
                       broker_core(core)->cluster.origins_digest;
    /* Generations are odd, so the sum is not 0. */
    return broker_table_now(core, BROKER_TABLE_MASK)->generation + 2 * sources;
}

/* --- the present sources --------------------------------------------------------------------- */

/* Returns the stored name of a stream in the account of another, as jetstream_account_topic() does,
 * or null if no stream can have that name. */
static struct slice origin_topic(struct slice stream, struct slice origin, uint8_t *memory)
{
    const struct slice global = SLICE_LITERAL(BROKER_TOPIC_NAME_HIDDEN "_24G.");
    struct slice prefix = broker_topic_name_is_hidden(stream) ? stream : global;
    size_t start = sizeof(BROKER_TOPIC_NAME_HIDDEN) - 1;
    const uint8_t *dot = memchr(prefix.data + start, '.', prefix.size - start);
    if (!dot || origin.size > BROKER_TOPIC_NAME_SIZE_MAX)
        return SLICE_NULL;
    prefix.size = (size_t)(dot - prefix.data) + 1;
    if (slice_equal(prefix, global) && broker_topic_name_validate(origin) == BROKER_TOPIC_NAME_OK)
        return origin;
    size_t size = prefix.size + broker_account_escape(origin, slice_put(memory, prefix));
    return size <= BROKER_TOPIC_NAME_SIZE_MAX ? slice_make(memory, size) : SLICE_NULL;
}

static struct uuid id_of(const struct broker_topic *topic)
{
    return topic ? topic->id : (struct uuid){0};
}

bool broker_derived_each_present(const struct core *core, enum broker_derived_kind kind,
                                 struct slice name, broker_derived_link_fn fn, void *arg)
{
    uint8_t memory[4 * BROKER_TOPIC_NAME_SIZE_MAX];
    const struct broker_derived_output *output = output_find(core, kind, name);
    const struct broker_topic *topic = kind == BROKER_DERIVED_TOPIC ? topic_find(core, name) : NULL;
    struct broker_derived_link link = {.kind = kind,
                                       .name = output ? output->name : name,
                                       .id = id_of(topic),
                                       .source = SLICE_LITERAL("")};
    if (output && output->has_unknown_sources && !fn(arg, &link))
        return false;
    struct slice origins = origins_of(topic);
    for (size_t at = 0; at < origins.size;) {
        struct slice origin = slice_text((const char *)origins.data + at);
        link.source = origin_topic(name, origin, memory);
        at += origin.size + 1;
        /* The origin can have the same name in another domain. */
        if (!link.source.data || slice_equal(link.source, name))
            continue;
        link.source_id = id_of(topic_find(core, link.source));
        if (!fn(arg, &link))
            return false;
    }
    for (size_t at = 0; output && at < output->sources.size;) {
        link.source = slice_text((const char *)output->sources.data + at);
        link.mask = be64_get(output->sources.data + at + link.source.size + 1);
        at += link.source.size + 1 + sizeof(link.mask);
        link.source_id = id_of(topic_find(core, link.source));
        if (!fn(arg, &link))
            return false;
    }
    return true;
}

/* --- following the sources -------------------------------------------------------------------- */

/* A link can lead to a topic that has been deleted, and whose name another has taken. */
struct place {
    struct slice name;
    struct uuid id; /* zero stands for every topic that has had the name */
};

struct walk {
    struct core *core;
    const struct broker_caller *caller; /* may be NULL; see broker_derived_judge() */
    const struct broker_derived_removal *removal;
    enum knowledge knowledge;
    bool has_unknown_sources;
    bool is_pending;
    size_t count;
    struct place places[VISITS_MAX]; /* the first, and the derived topics among its sources */
};

static bool has_read(const struct walk *walk, struct slice topic)
{
    return walk->caller && broker_authorizer_grants(walk->core, walk->caller, SECURITY_ACL_TOPIC,
                                                    SECURITY_ACL_READ, topic);
}

/* Whether the caller may read the source through the mask with this id. */
static bool has_mask(const struct walk *walk, struct slice source, uint64_t id)
{
    const struct broker_mask *mask = id ? broker_mask_get(walk->core, id) : NULL;
    if (!mask || mask == walk->removal->mask)
        return false;
    for (size_t i = 0; walk->caller && i < mask->user_count; i++)
        if (slice_equal(mask->users[i], walk->caller->principal->name))
            return !broker_authorizer_denies_read(walk->core, walk->caller, source);
    return !walk->caller;
}

static const struct broker_mask *mask_next(const struct walk *walk, size_t *position)
{
    const struct broker_mask *mask = broker_table_next(walk->core, BROKER_TABLE_MASK, position);
    if (!mask || mask != walk->removal->mask)
        return mask;
    return walk->removal->replacement ? walk->removal->replacement
                                      : broker_table_next(walk->core, BROKER_TABLE_MASK, position);
}

static bool is_masked(const struct walk *walk, struct slice topic)
{
    const struct broker_mask *mask;
    for (size_t at = 0; (mask = mask_next(walk, &at));)
        if (broker_mask_covers(mask, topic))
            return true;
    return false;
}

/* Returns the name in memory that lasts for this turn, or null if the topic cannot be derived. */
static struct slice derived_find(const struct core *core, enum knowledge knowledge,
                                 struct slice name)
{
    const struct broker_derived_output *output = output_find(core, BROKER_DERIVED_TOPIC, name);
    const struct broker_derived_links *links = broker_derived_links_find(core, name);
    if (output || links)
        return output ? output->name : links->link->name;
    const struct broker_topic *topic = topic_find(core, name);
    if (!topic)
        return SLICE_NULL;
    return origins_of(topic).size > 0 || broker_mask_letters_are_in(topic) ||
                   (knowledge == KNOWS_NOTHING && !broker_topic_name_is_internal(name))
               ? topic->name
               : SLICE_NULL;
}

bool broker_derived_is_possible(const struct core *core, struct slice topic)
{
    return derived_find(core, knowledge_of(core), topic).data != NULL;
}

bool broker_derived_each_copy(const struct core *core, broker_derived_copy_fn fn, void *arg)
{
    struct core *own = (struct core *)(uintptr_t)core;
    const struct broker_derived_output *output;
    const struct broker_derived_link *link;
    for (size_t at = 0; (output = output_next(core, &at));)
        if (!fn(arg, output->kind, output->name))
            return false;
    for (size_t at = 0; (link = broker_derived_links_next(core, &at));)
        if (link->kind == BROKER_DERIVED_TABLE && !fn(arg, link->kind, link->name))
            return false;
    const struct broker_topic *topic = broker_topic_after(own, BROKER_SCOPE_BOTH, SLICE_NULL);
    for (; topic; topic = broker_topic_after(own, BROKER_SCOPE_BOTH, topic->name))
        if (derived_find(core, KNOWS_ALL, topic->name).data &&
            !fn(arg, BROKER_DERIVED_TOPIC, topic->name))
            return false;
    return true;
}

/* Returns false if a mask keeps the caller from the source. */
static bool link_admits(void *arg, const struct broker_derived_link *link)
{
    struct walk *walk = arg;
    struct slice source = link->source;
    walk->has_unknown_sources |= source.size == 0;
    if (source.size == 0 || has_mask(walk, source, link->mask))
        return true;
    if (!has_read(walk, source) && is_masked(walk, source))
        return false;
    struct slice name = derived_find(walk->core, walk->knowledge, source);
    /* Dead letters that were deleted after their query may still have copies. */
    walk->has_unknown_sources |=
        !name.data && broker_mask_letters_have_name(source) &&
        !broker_topic_find_id(walk->core, BROKER_SCOPE_BOTH, &link->source_id);
    for (size_t i = 1; name.data && i < walk->count; i++)
        if (slice_equal(walk->places[i].name, name) &&
            uuid_equal(&walk->places[i].id, &link->source_id))
            return true;
    if (name.data && walk->count == VISITS_MAX)
        walk->has_unknown_sources = true;
    else if (name.data)
        walk->places[walk->count++] = (struct place){name, link->source_id};
    return true;
}

/* Returns false if a mask keeps the caller from any direct source, present or former. */
static bool visit(struct walk *walk, enum broker_derived_kind kind, const struct place *place)
{
    const struct broker_derived_output *output = output_find(walk->core, kind, place->name);
    const struct broker_topic *topic =
        kind == BROKER_DERIVED_TOPIC ? topic_find(walk->core, place->name) : NULL;
    walk->is_pending |= output ? walk->knowledge != KNOWS_ALL : walk->knowledge == KNOWS_NOTHING;
    /* An ordinary topic can take the name of deleted letters. */
    walk->has_unknown_sources |= !output && topic && broker_mask_letters_are_in(topic);
    if (!broker_derived_each_present(walk->core, kind, place->name, link_admits, walk))
        return false;
    /* A topic that is yet to be created has no records of an earlier one. */
    if (kind == BROKER_DERIVED_TOPIC && !topic && place == walk->places)
        return true;
    const struct broker_derived_links *links = broker_derived_links_find(walk->core, place->name);
    for (; links; links = links->next)
        if (links->link->kind == kind &&
            (uuid_is_zero(&place->id) || uuid_equal(&place->id, &links->link->id)) &&
            !link_admits(walk, links->link))
            return false;
    return true;
}

/* The prefix itself stands for the topics that have been deleted. */
static bool reads_all_of(const struct walk *walk, const struct broker_mask *mask,
                         struct arena *arena)
{
    struct slice name = broker_tenant_topic(walk->caller->principal, mask->topic, arena);
    while (name.data && has_read(walk, name)) {
        const struct broker_topic *next = broker_topic_after(walk->core, BROKER_SCOPE_BOTH, name);
        if (!next || !broker_mask_covers(mask, next->name))
            return true;
        name = next->name;
    }
    return false;
}

static bool reads_all_masked(const struct walk *walk)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    const struct broker_mask *mask;
    struct arena arena;
    bool reads = true;
    arena_init(&arena, 0);
    for (size_t at = 0; reads && (mask = mask_next(walk, &at));) {
        struct slice name = walk->places[0].name;
        if (mask->topic.data &&
            broker_authorizer_is_in_account(mask->account, SECURITY_ACL_TOPIC, &name, memory))
            reads = walk->caller && reads_all_of(walk, mask, &arena);
    }
    arena_deinit(&arena);
    return reads;
}

/* Returns false if a mask keeps the caller from any source. */
static bool walk_run(struct walk *walk, enum broker_derived_kind kind, struct slice name)
{
    static const struct broker_derived_removal none;
    walk->removal = walk->removal ? walk->removal : &none;
    walk->places[0] = (struct place){
        name, id_of(kind == BROKER_DERIVED_TOPIC ? topic_find(walk->core, name) : NULL)};
    walk->count = 1;
    for (size_t i = 0; i < walk->count; i++)
        if (!visit(walk, i == 0 ? kind : BROKER_DERIVED_TOPIC, &walk->places[i]))
            return false;
    return true;
}

bool broker_derived_has_clear(const struct core *core, enum broker_derived_kind kind,
                              struct slice name)
{
    struct walk walk = {.core = (struct core *)(uintptr_t)core, .knowledge = KNOWS_ALL};
    return !walk_run(&walk, kind, name) || (walk.has_unknown_sources && !reads_all_masked(&walk));
}

/* A member serves its local topics before it has any metadata, which may have masks for them. */
static bool awaits_masks(const struct core *core, const struct broker_caller *caller)
{
    return !broker_cluster_is_known(core) && broker_derived_links_had_masks(core) && caller &&
           broker_authorizer_is_enabled(core) &&
           caller->principal->login != SECURITY_LOGIN_INTERNAL &&
           !broker_asker_is_super(core, caller->principal->name) &&
           !broker_authorizer_is_node(core, caller);
}

enum broker_derived_verdict broker_derived_judge_after(const struct core *core,
                                                       const struct broker_caller *caller,
                                                       enum broker_derived_kind kind,
                                                       struct slice name,
                                                       const struct broker_derived_removal *removal)
{
    if (awaits_masks(core, caller))
        return BROKER_DERIVED_PENDING;
    if (broker_table_count(core, BROKER_TABLE_MASK) == 0 || !broker_authorizer_is_enabled(core))
        return BROKER_DERIVED_ALLOWED;
    enum knowledge knowledge = knowledge_of(core);
    /* A node reads for its clients, whose rights it checks itself. */
    if ((kind == BROKER_DERIVED_TOPIC && !derived_find(core, knowledge, name).data) ||
        (caller && broker_authorizer_is_node(core, caller)))
        return BROKER_DERIVED_ALLOWED;
    struct walk walk = {.core = (struct core *)(uintptr_t)core,
                        .caller = caller,
                        .removal = removal,
                        .knowledge = knowledge};
    if (!walk_run(&walk, kind, name))
        return BROKER_DERIVED_MASKED;
    if (!(walk.is_pending || walk.has_unknown_sources) || reads_all_masked(&walk))
        return BROKER_DERIVED_ALLOWED;
    return walk.is_pending ? BROKER_DERIVED_PENDING : BROKER_DERIVED_UNKNOWN;
}

enum broker_derived_verdict broker_derived_judge(const struct core *core,
                                                 const struct broker_caller *caller,
                                                 struct slice topic)
{
    return broker_derived_judge_after(core, caller, BROKER_DERIVED_TOPIC, topic, NULL);
}

enum broker_derived_verdict broker_derived_blame(const struct core *core,
                                                 const struct broker_caller *caller,
                                                 struct slice topic)
{
    const struct broker_mask *mask = NULL;
    enum broker_derived_verdict verdict = broker_derived_judge(core, caller, topic);
    if (!verdict)
        return verdict;
    enum broker_mask_verdict own = broker_mask_judge(core, caller, topic, &mask);
    bool has_right =
        own == BROKER_MASK_DERIVED ||
        (own != BROKER_MASK_APPLIES &&
         broker_authorizer_grants(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, topic));
    return has_right ? verdict : BROKER_DERIVED_ALLOWED;
}

const char *broker_derived_reason(enum broker_derived_verdict verdict)
{
    switch (verdict) {
    case BROKER_DERIVED_MASKED:
        return "The server has filled the topic from a masked source, so it also needs READ on "
               "that source, or a mask of its own. If nothing fills it any longer, leat mask "
               "release lifts this rule.";
    case BROKER_DERIVED_UNKNOWN:
        return "The sources of the topic are no longer known, so it also needs READ on "
               "every masked topic.";
    case BROKER_DERIVED_PENDING:
        return "This node does not know yet whether the topic has data of a masked source. Try "
               "again later.";
    case BROKER_DERIVED_ALLOWED:
        break;
    }
    return NULL;
}

bool broker_derived_allows_table(const struct core *core, const struct broker_caller *caller,
                                 struct slice name)
{
    return broker_authorizer_allows(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, name) &&
           !broker_derived_judge_after(core, caller, BROKER_DERIVED_TABLE, name, NULL);
}

bool broker_derived_is_protected(const struct core *core, struct slice topic)
{
    return broker_mask_any(core, topic, false) || broker_derived_judge(core, NULL, topic);
}
