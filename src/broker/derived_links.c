// Records the links between masked sources and their copies, so that a copy stays protected.
// SPDX-License-Identifier: Apache-2.0
//
// The records of a copy outlast the query or the mirror that wrote them. There are many ways to
// remove such a link, and some requests never pass through a Leat node. Each node therefore
// records a link as soon as it sees that a mask protects it, and no removal needs a check.
//
// A node first keeps the link in memory as *noticed*, which protects the copy until the *stored*
// link arrives. It keeps that entry while it sees the link. A node that learns of a release before
// the preceding DROP thus knows that it must not store the link again.
//
//   key "copy/l" SHA-256   a link; the digest covers the value after the time
//     1 byte    version, 1
//     8 bytes   when it was noticed, in milliseconds since 1970
//     1 byte    enum broker_derived_kind
//     16 bytes  the topic id of the copy, and then 16 of the source
//     8 bytes   the id of the mask
//     1 byte    the size of the copy's name, then that name, and then the source's to the end
//   key "copy/m"           the version; only in the catalogue of a member that has seen masks
// Numbers are big-endian.
#include "broker/derived_links.h"

#include <openssl/sha.h>
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/staleness.h"
#include "broker/state.h"
#include "broker/topic_name.h"

#define VERSION   1
#define LINKS_MAX ((size_t)1 << 20)
/* A node can receive a link before the metadata of its topic. */
#define UNUSED_AGE_MS_MIN INT64_C(600000)

#define KEY_STORED  'l'
#define KEY_NOTICED 'n'
#define KEY_SIZE    (1 + SHA256_DIGEST_LENGTH)
#define HAD_MASKS   SLICE_LITERAL("m")

enum {
    AT_TIME = 1,
    AT_KIND = AT_TIME + 8,
    AT_ID = AT_KIND + 1,
    AT_SOURCE_ID = AT_ID + 16,
    AT_MASK = AT_SOURCE_ID + 16,
    AT_NAME_SIZE = AT_MASK + 8,
    AT_NAME = AT_NAME_SIZE + 1,
    VALUE_SIZE_MAX = AT_NAME + 2 * BROKER_TOPIC_NAME_SIZE_MAX
};
_Static_assert(AT_NAME == 51 && BROKER_TOPIC_NAME_SIZE_MAX <= UINT8_MAX, "the layout of a link");

struct link_entry {
    struct table_entry entry;
    struct broker_derived_link link; /* its names are in the value */
    bool was_stored;                 /* of a noticed link; changes on core 0 */
    size_t size;
    uint8_t value[] COUNTED_BY(size);
};

/* --- the table -------------------------------------------------------------------------------- */

bool broker_derived_links_is_of_queries(const struct table_entry *entry)
{
    return entry->key.data[0] < 'a';
}

static bool is_link(const struct table_entry *entry)
{
    return entry->key.data[0] == KEY_STORED || entry->key.data[0] == KEY_NOTICED;
}

/* out must hold VALUE_SIZE_MAX bytes. */
static struct slice value_make(const struct broker_derived_link *link, int64_t time_ms,
                               uint8_t *out)
{
    CHECK(MAX(link->name.size, link->source.size) <= BROKER_TOPIC_NAME_SIZE_MAX);
    out[0] = VERSION;
    be64_put(out + AT_TIME, (uint64_t)time_ms);
    out[AT_KIND] = (uint8_t)link->kind;
    memcpy(out + AT_ID, link->id.bytes, sizeof(link->id.bytes));
    memcpy(out + AT_SOURCE_ID, link->source_id.bytes, sizeof(link->id.bytes));
    be64_put(out + AT_MASK, link->mask);
    out[AT_NAME_SIZE] = (uint8_t)link->name.size;
    (void)slice_put(slice_put(out + AT_NAME, link->name), link->source);
    return slice_make(out, AT_NAME + link->name.size + link->source.size);
}

/* Returns the key of the entry's link in the other state. */
static struct slice key_as(const struct link_entry *entry, uint8_t state, uint8_t out[KEY_SIZE])
{
    memcpy(out, entry->entry.key.data, KEY_SIZE);
    out[0] = state;
    return slice_make(out, KEY_SIZE);
}

static struct link_entry *entry_new(struct core *core, struct slice key, struct slice value)
{
    struct link_entry *entry = broker_table_entry_new(core, sizeof(*entry) + value.size, key);
    if (!entry)
        return NULL;
    entry->size = value.size;
    const uint8_t *bytes = memcpy(entry->value, value.data, value.size);
    struct broker_derived_link *link = &entry->link;
    if (!is_link(&entry->entry))
        return entry;
    link->kind = bytes[AT_KIND];
    memcpy(link->id.bytes, bytes + AT_ID, sizeof(link->id.bytes));
    memcpy(link->source_id.bytes, bytes + AT_SOURCE_ID, sizeof(link->id.bytes));
    link->mask = be64_get(bytes + AT_MASK);
    link->name = slice_make(bytes + AT_NAME, bytes[AT_NAME_SIZE]);
    link->source =
        slice_make(link->name.data + link->name.size, value.size - AT_NAME - link->name.size);
    return entry;
}

static bool is_stored_link(struct slice key, struct slice value)
{
    return key.size == KEY_SIZE && key.data[0] == KEY_STORED && value.size >= AT_NAME &&
           value.data[AT_KIND] <= BROKER_DERIVED_TABLE &&
           value.data[AT_NAME_SIZE] <= MIN(value.size - AT_NAME, BROKER_TOPIC_NAME_SIZE_MAX) &&
           value.size - AT_NAME - value.data[AT_NAME_SIZE] <= BROKER_TOPIC_NAME_SIZE_MAX;
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    if (value.size == 0 || value.data[0] != VERSION ||
        !(slice_equal(key, HAD_MASKS) || is_stored_link(key, value)))
        return ERR_CORRUPT;
    struct link_entry *entry = entry_new(core, key, value);
    if (!entry)
        return ERR_NO_MEMORY;
    *out = &entry->entry;
    return ERR_OK;
}

static void entry_encode(const struct table_entry *head, struct text *out)
{
    const struct link_entry *entry = CONTAINER_OF(head, const struct link_entry, entry);
    text_add(out, slice_make(entry->value, entry->size));
}

static bool entry_is_shared(struct core *core, const struct table_entry *head)
{
    const struct link_entry *entry = CONTAINER_OF(head, const struct link_entry, entry);
    return is_link(head) && !broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &entry->link.id);
}

struct link_index {
    struct arena arena;
    struct map by_name; /* -> struct broker_derived_links */
};

static void index_release(void *compiled)
{
    struct link_index *index = compiled;
    map_deinit(&index->by_name);
    arena_deinit(&index->arena);
    free(index);
}

static bool index_add(struct link_index *index, const struct broker_derived_link *link)
{
    struct broker_derived_links *first = arena_alloc(&index->arena, sizeof(*first));
    if (!first)
        return false;
    *first = (struct broker_derived_links){link, map_get(&index->by_name, link->name)};
    return map_put(&index->by_name, link->name, first, NULL);
}

/* This may run on a worker thread. */
static enum err index_compile(struct core *core, const struct map *entries, const void *base,
                              void **out)
{
    const struct link_index *earlier = base;
    const struct broker_derived_links *links;
    const struct link_entry *entry;
    struct link_index *index = calloc(1, sizeof(*index));
    bool is_whole = true;
    if (!index)
        return ERR_NO_MEMORY;
    arena_init(&index->arena, 0);
    map_init(&index->by_name, entries->seed[0]);
    for (size_t at = 0; is_whole && earlier && (links = map_next(&earlier->by_name, &at));)
        for (; is_whole && links; links = links->next)
            is_whole = index_add(index, links->link);
    for (size_t at = 0; is_whole && (entry = map_next(entries, &at));)
        is_whole = !is_link(&entry->entry) || index_add(index, &entry->link);
    *out = is_whole && index->by_name.count > 0 ? index : NULL;
    if (!*out)
        index_release(index);
    return is_whole ? ERR_OK : ERR_NO_MEMORY;
}

static const struct broker_table_kind table_kind = {
    .id = BROKER_TABLE_LETTERS,
    .prefix = "copy/",
    .what = "the source of a copy of masked data",
    .count_max = LINKS_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
    .compile = index_compile,
    .release = index_release,
    .is_shared = entry_is_shared,
    .keeps_local = true,
};

const struct broker_module broker_derived_links_module = {.table = &table_kind};

const struct broker_derived_links *broker_derived_links_find(const struct core *core,
                                                             struct slice name)
{
    const struct broker_table *table = broker_table_now(core, BROKER_TABLE_LETTERS);
    const struct link_index *index = table ? table->compiled : NULL;
    return index ? map_get(&index->by_name, name) : NULL;
}

static const struct link_entry *entry_next(const struct core *core, size_t *position)
{
    const struct link_entry *entry;
    do {
        entry = broker_table_next(core, BROKER_TABLE_LETTERS, position);
    } while (entry && !is_link(&entry->entry));
    return entry;
}

const struct broker_derived_link *broker_derived_links_next(const struct core *core,
                                                            size_t *position)
{
    const struct link_entry *entry = entry_next(core, position);
    return entry ? &entry->link : NULL;
}

static const struct link_entry *twin_find(const struct core *core, const struct link_entry *entry,
                                          uint8_t state)
{
    uint8_t key[KEY_SIZE];
    return broker_table_find(core, BROKER_TABLE_LETTERS, key_as(entry, state, key));
}

static bool is_noticed(const struct table_entry *entry)
{
    return entry->key.data[0] == KEY_NOTICED;
}

static bool is_unstored(const struct core *core, const struct link_entry *entry)
{
    return is_noticed(&entry->entry) && !entry->was_stored && !twin_find(core, entry, KEY_STORED);
}

/* Replaces the entries that are only in memory with these, but keeps each that is_kept selects. */
static enum err adopt(struct core *core, struct table_entry **take_entries, size_t count,
                      bool (*is_kept)(const struct table_entry *entry))
{
    size_t capacity = count + broker_table_count(core, BROKER_TABLE_LETTERS) + 1;
    struct table_entry **all = calloc(capacity, sizeof(*all));
    const struct table_entry *entry;
    for (size_t i = 0; i < count; i++)
        if (all)
            all[i] = take_entries[i];
        else
            broker_table_entry_unref(take_entries[i]);
    if (!all)
        return ERR_NO_MEMORY;
    for (size_t at = 0; (entry = broker_table_next(core, BROKER_TABLE_LETTERS, &at));)
        if (is_kept(entry))
            all[count++] = broker_table_entry_ref(entry);
    enum err err = broker_table_adopt(core, &table_kind, BROKER_TABLE_METADATA, all, count);
    free(all);
    return err;
}

enum err broker_derived_links_adopt_queries(struct core *core, struct table_entry **take_entries,
                                            size_t count)
{
    return adopt(core, take_entries, count, is_noticed);
}

/* --- whether the cluster has masks ------------------------------------------------------------ */

bool broker_derived_links_had_masks(const struct core *core)
{
    return broker_cluster_is_on(core) && broker_table_find(core, BROKER_TABLE_LETTERS, HAD_MASKS);
}

static bool is_mark_outdated(const struct core *core)
{
    bool has_masks = broker_table_count(core, BROKER_TABLE_MASK) > 0;
    return broker_cluster_is_on(core) && broker_cluster_is_known(core) &&
           (has_masks || broker_table_has_shared(core)) &&
           has_masks != broker_derived_links_had_masks(core);
}

static enum err mark_change(struct broker_table_change *change)
{
    static const uint8_t version = VERSION;
    struct core *core = broker_table_change_core(change);
    if (broker_derived_links_had_masks(core))
        return broker_table_change_remove(change, HAD_MASKS);
    struct link_entry *mark = entry_new(core, HAD_MASKS, slice_make(&version, 1));
    return mark ? broker_table_change_put(change, &mark->entry) : ERR_NO_MEMORY;
}

/* --- noticing --------------------------------------------------------------------------------- */

/* A set of noticed links. */
struct survey {
    struct core *core;
    struct map entries; /* references, by their keys */
    bool has_new;
};

static void survey_init(struct survey *survey, struct core *core)
{
    *survey = (struct survey){.core = core};
    map_init(&survey->entries, core_random(core));
}

static void survey_deinit(struct survey *survey)
{
    struct table_entry *entry;
    for (size_t at = 0; (entry = map_next(&survey->entries, &at));)
        broker_table_entry_unref(entry);
    map_deinit(&survey->entries);
}

/* Returns false if out of memory. */
static bool survey_add(void *arg, const struct broker_derived_link *link)
{
    struct survey *survey = arg;
    uint8_t memory[VALUE_SIZE_MAX], digest[KEY_SIZE] = {KEY_NOTICED};
    struct slice value = value_make(link, core_wall_ms(survey->core), memory);
    struct slice key = slice_make(digest, sizeof(digest));
    if (!SHA256(value.data + AT_KIND, value.size - AT_KIND, digest + 1))
        return false;
    if (map_get(&survey->entries, key))
        return true;
    const struct table_entry *known = broker_table_find(survey->core, BROKER_TABLE_LETTERS, key);
    struct link_entry *entry =
        known ? broker_table_entry_ref(known) : entry_new(survey->core, key, value);
    survey->has_new |= !known;
    if (entry && map_put(&survey->entries, entry->entry.key, entry, NULL))
        return true;
    if (entry)
        broker_table_entry_unref(&entry->entry);
    return false;
}

static bool survey_copy(void *arg, enum broker_derived_kind kind, struct slice name)
{
    struct survey *survey = arg;
    /* The messages of an MQTT sink are not stored. */
    return kind == BROKER_DERIVED_MQTT || !broker_derived_has_clear(survey->core, kind, name) ||
           broker_derived_each_present(survey->core, kind, name, survey_add, survey);
}

static enum err survey_adopt(const struct survey *survey)
{
    struct table_entry **entries = calloc(survey->entries.count + 1, sizeof(*entries));
    const struct table_entry *entry;
    size_t count = 0;
    if (!entries)
        return ERR_NO_MEMORY;
    for (size_t at = 0; (entry = map_next(&survey->entries, &at));)
        entries[count++] = broker_table_entry_ref(entry);
    enum err err = adopt(survey->core, entries, count, broker_derived_links_is_of_queries);
    free(entries);
    return err;
}

enum err broker_derived_links_notice(struct core *core, bool *out_is_due)
{
    const struct link_entry *entry;
    struct survey survey;
    size_t noticed_count = 0;
    survey_init(&survey, core);
    bool is_whole = broker_table_count(core, BROKER_TABLE_MASK) == 0 ||
                    broker_derived_each_copy(core, survey_copy, &survey);
    for (size_t at = 0; is_whole && (entry = entry_next(core, &at));) {
        noticed_count += is_noticed(&entry->entry);
        is_whole = !is_unstored(core, entry) || survey_add(&survey, &entry->link);
    }
    enum err err = is_whole ? ERR_OK : ERR_NO_MEMORY;
    if (!err && (survey.has_new || survey.entries.count != noticed_count))
        err = survey_adopt(&survey);
    bool is_due = is_mark_outdated(core);
    struct link_entry *noticed;
    for (size_t at = 0; !err && (noticed = map_next(&survey.entries, &at));) {
        noticed->was_stored = !is_unstored(core, noticed);
        is_due |= !noticed->was_stored && broker_table_has_shared(core);
    }
    survey_deinit(&survey);
    if (!err)
        *out_is_due = is_due;
    return err;
}

/* --- storing ---------------------------------------------------------------------------------- */

static struct slice id_bytes(const struct uuid *id)
{
    return slice_make(id->bytes, sizeof(id->bytes));
}

/* Whether the link's topic was deleted, and no other link leads to it. A table has no known end. */
static bool is_unused(struct core *core, const struct link_entry *entry, const struct map *sources)
{
    const struct broker_derived_link *link = &entry->link;
    int64_t age_ms = core_wall_ms(core) - (int64_t)be64_get(entry->value + AT_TIME);
    if (broker_cluster_is_on(core) &&
        (age_ms < UNUSED_AGE_MS_MIN || !broker_staleness_is_current(core)))
        return false;
    return link->kind == BROKER_DERIVED_TOPIC && !twin_find(core, entry, KEY_NOTICED) &&
           !broker_topic_find_id(core, BROKER_SCOPE_BOTH, &link->id) &&
           !map_get(sources, id_bytes(&link->id)) && !map_get(sources, link->name);
}

static enum err unused_remove(struct broker_table_change *change)
{
    struct core *core = broker_table_change_core(change);
    const struct link_entry *entry;
    struct map sources; /* by their ids, or by their names if they have none */
    enum err err = ERR_OK;
    map_init(&sources, core_random(core));
    for (size_t at = 0; !err && (entry = entry_next(core, &at));) {
        const struct broker_derived_link *link = &entry->link;
        struct slice key =
            uuid_is_zero(&link->source_id) ? link->source : id_bytes(&link->source_id);
        err = map_put(&sources, key, change, NULL) ? ERR_OK : ERR_NO_MEMORY;
    }
    for (size_t at = 0; !err && (entry = entry_next(core, &at));)
        if (is_unused(core, entry, &sources))
            err = broker_table_change_remove(change, entry->entry.key);
    map_deinit(&sources);
    return err;
}

static enum err store_prepare(struct broker_table_change *change, struct broker_call *call)
{
    struct core *core = broker_table_change_core(change);
    const struct link_entry *entry;
    uint8_t key[KEY_SIZE];
    /* The mark is stored alone, because it must not wait for the registry. */
    if (is_mark_outdated(core))
        return mark_change(change);
    enum err err = broker_derived_is_current(core) ? unused_remove(change) : ERR_OK;
    for (size_t at = 0; !err && (entry = entry_next(core, &at));) {
        if (!is_unstored(core, entry))
            continue;
        struct link_entry *stored =
            entry_new(core, key_as(entry, KEY_STORED, key), slice_make(entry->value, entry->size));
        err = stored ? broker_table_change_put(change, &stored->entry) : ERR_NO_MEMORY;
    }
    return err;
}

static void store_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &table_kind, .prepare = store_prepare};
    broker_table_serve(core, call, &request);
}

void broker_derived_links_store(struct core *core, struct broker_call *call)
{
    broker_call_to_owner(core, call, store_serve);
}

/* --- releasing -------------------------------------------------------------------------------- */

static bool has_other_source(void *arg, const struct broker_derived_link *present)
{
    const struct broker_derived_link *link = arg;
    return !slice_equal(present->source, link->source) || present->mask != link->mask;
}

static bool is_former(const struct core *core, struct broker_derived_link link)
{
    return broker_derived_each_present(core, link.kind, link.name, has_other_source, &link);
}

static enum err release_prepare(struct broker_table_change *change, struct broker_call *call)
{
    struct slice name = CONTAINER_OF(call, struct broker_derived_links_release, call)->name;
    struct core *core = broker_table_change_core(change);
    const struct link_entry *entry;
    enum err result = ERR_NOT_FOUND;
    if (!broker_derived_is_current(core))
        return ERR_BUSY;
    for (size_t at = 0; (entry = entry_next(core, &at));) {
        if (!slice_equal(entry->link.name, name) || !is_former(core, entry->link))
            continue;
        if (is_unstored(core, entry))
            return ERR_BUSY;
        if (!is_noticed(&entry->entry) &&
            (result = broker_table_change_remove(change, entry->entry.key)))
            return result;
    }
    return result;
}

static void release_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &table_kind, .prepare = release_prepare};
    broker_table_serve(core, call, &request);
}

void broker_derived_links_release(struct core *core, struct broker_derived_links_release *release)
{
    broker_call_to_owner(core, &release->call, release_serve);
}
