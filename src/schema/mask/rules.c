// Parses the rules of a mask and compiles their paths into a tree.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/rules.h"

#include <stdlib.h>

#include "lib/json/json.h"
#include "lib/record/batch.h"

/* A `*` is repeated under each of its named siblings, so the tree can outgrow the rules. */
#define STEPS_MAX (100000 * (1 + COUNT_OF(envelopes)))

/* The places of a row, other than the top of the value. The longest match comes first. */
static const char *const envelopes[][2] = {
    {"payload", "before"}, {"payload", "after"}, {"before"}, {"after"}, {"payload"}};
#define IMAGE_COUNT 4 /* the first of these are Debezium's images */

const struct mask_node mask_rules_keep = {.method = MASK_KEEP};
const struct mask_node mask_rules_null = {.method = MASK_NULL};

enum step_kind { STEP_END, STEP_ELEMENT, STEP_ANY, STEP_NAME };

struct step {
    enum step_kind kind;
    struct slice name;
    const struct step *next;
};

/* A rule for the value, with the part of its path that is not yet in the tree. */
struct path {
    const struct step *step;
    const struct mask_node *leaf;
    size_t any_count; /* of `*` in the whole path */
    bool is_implied;
    size_t envelope_depth; /* if implied: the envelope's steps that remain, plus 1 if a field
                              follows */
};

struct compiler {
    const struct mask_definition *definition;
    struct arena *arena;
    struct diag *diag;
    size_t rule; /* as in struct mask_node */
    struct slice rest;
    struct path *paths;
    size_t path_count;
    struct mask_member *headers;
    size_t step_count;
};

static enum err refuse(const struct compiler *c, const char *problem)
{
    struct slice text = c->definition->rule_texts[c->rule - 1];
    diag_set(c->diag, "invalid rule '%.*s': %s", (int)MIN(text.size, 200), (const char *)text.data,
             problem);
    return ERR_INVALID;
}

/* --- syntax ----------------------------------------------------------------------------------- */

static bool take(struct compiler *c, const char *word)
{
    size_t size = strlen(word);
    if (c->rest.size < size || memcmp(c->rest.data, word, size) != 0)
        return false;
    c->rest = slice_make(c->rest.data + size, c->rest.size - size);
    return true;
}

static size_t bare_size(struct slice text, const char *ends)
{
    size_t size = 0;
    while (size < text.size && text.data[size] > ' ' && !strchr(ends, text.data[size]))
        size++;
    return size;
}

#define FIELD_ENDS  ".[]=\"*:$"
#define HEADER_ENDS "=\"*"

void mask_rules_name_write(struct text *out, struct slice name)
{
    if (name.size > 0 && bare_size(name, FIELD_ENDS) == name.size)
        text_add(out, name);
    else
        json_quote(out, name, JSON_PLAIN);
}

static enum err name_parse(struct compiler *c, const char *ends, struct slice *out)
{
    size_t size = bare_size(c->rest, ends);
    *out = slice_make(c->rest.data, size);
    if (c->rest.size > 0 && c->rest.data[0] == '"') {
        struct json_reader reader;
        struct json_token token;
        json_reader_init(&reader, c->rest);
        if (json_read(&reader, &token))
            return refuse(c, "a name in quotes must be a JSON string");
        if (json_unescape(&token, c->arena, out))
            return ERR_NO_MEMORY;
        size = reader.position;
    }
    c->rest = slice_make(c->rest.data + size, c->rest.size - size);
    return size > 0 ? ERR_OK : refuse(c, "a name is missing");
}

static enum err method_parse(struct compiler *c, struct mask_node *leaf)
{
    static const char *const names[] = {
        [MASK_KEEP] = "keep", [MASK_NULL] = "null", [MASK_HASH] = "hash"};
    uint64_t count;
    if (!take(c, "="))
        return refuse(c, "expected FIELD=METHOD, as in items[].card=last:4; put a name with "
                         "spaces or any of .[]=*:$ in double quotes");
    if (take(c, "const:")) {
        leaf->method = MASK_CONST;
        leaf->constant = c->rest;
        if (c->rest.size > MASK_RULES_CONSTANT_SIZE_MAX)
            return refuse(c, "a constant has at most 1024 bytes");
        for (size_t i = 0; i < c->rest.size; i++)
            if (c->rest.data[i] < ' ')
                return refuse(c, "a constant cannot contain control characters");
        return ERR_OK;
    }
    if (take(c, "last:")) {
        if (!text_parse_u64(c->rest, &count) || count > MASK_RULES_LAST_MAX)
            return refuse(c, "last needs a number from 0 to 1024, as in last:4");
        leaf->method = MASK_LAST;
        leaf->last_count = (size_t)count;
        return ERR_OK;
    }
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        leaf->method = (enum mask_method)i;
        if (names[i] && slice_equal_text(c->rest, names[i]))
            return ERR_OK;
    }
    return refuse(c, "the method must be null, const:TEXT, last:N, hash or keep");
}

static enum err path_parse(struct compiler *c, struct path *path)
{
    bool needs_dot = take(c, "$");
    struct step *step = arena_alloc_array(c->arena, 1, sizeof(*step));
    path->step = step;
    for (size_t depth = 0; step; depth++, needs_dot = true) {
        if (take(c, "[]"))
            step->kind = STEP_ELEMENT;
        else if (needs_dot && !take(c, "."))
            return ERR_OK;
        else
            step->kind = take(c, "*") ? STEP_ANY : STEP_NAME;
        path->any_count += step->kind == STEP_ANY;
        enum err err = step->kind == STEP_NAME ? name_parse(c, FIELD_ENDS, &step->name) : ERR_OK;
        if (err)
            return err;
        if (depth == JSON_DEPTH_MAX)
            return refuse(c, "a path has at most 64 levels");
        struct step *next = arena_alloc_array(c->arena, 1, sizeof(*step));
        step->next = next;
        step = next;
    }
    return ERR_NO_MEMORY;
}

/* Orders names without regard to the case of ASCII letters. */
static int folded_compare(struct slice one, struct slice two)
{
    if (one.size != two.size)
        return one.size < two.size ? -1 : 1;
    for (size_t i = 0; i < one.size; i++) {
        int x = one.data[i] | (one.data[i] >= 'A' && one.data[i] <= 'Z' ? 0x20 : 0);
        int y = two.data[i] | (two.data[i] >= 'A' && two.data[i] <= 'Z' ? 0x20 : 0);
        if (x != y)
            return x - y;
    }
    return 0;
}

static int header_compare(const void *a, const void *b)
{
    return folded_compare(((const struct mask_member *)a)->name,
                          ((const struct mask_member *)b)->name);
}

static enum err target_parse(struct compiler *c, const struct mask_node *leaf,
                             struct mask_rules *out)
{
    if (take(c, "header:")) {
        struct mask_member *header = &c->headers[out->headers.member_count++];
        header->node = leaf;
        enum err err = name_parse(c, HEADER_ENDS, &header->name);
        const struct mask_member subject = {.name = SLICE_LITERAL(RECORD_SUBJECT_HEADER)};
        if (!err && header_compare(header, &subject) == 0)
            return refuse(c, "this header holds the subject, which cannot be masked");
        return err;
    }
    if (take(c, "key.") || take(c, "key["))
        return refuse(c, "a key is masked as a whole; write $.key for the value's field named key");
    if (bare_size(c->rest, FIELD_ENDS) == 3 && take(c, "key")) {
        if (out->key->rule)
            return refuse(c, "another rule names the key");
        out->key = leaf;
        return ERR_OK;
    }
    struct path *path = &c->paths[c->path_count++];
    path->leaf = leaf;
    return path_parse(c, path);
}

/* --- the tree --------------------------------------------------------------------------------- */

static int step_compare(const struct step *a, const struct step *b)
{
    int order = a->kind != b->kind ? (int)a->kind - (int)b->kind : folded_compare(a->name, b->name);
    return order != 0 ? order : slice_compare(a->name, b->name);
}

/* Orders by the next step, and then by precedence. */
static int path_compare(const void *a, const void *b)
{
    const struct path *one = a;
    const struct path *two = b;
    int order = step_compare(one->step, two->step);
    if (order == 0 && one->is_implied != two->is_implied)
        return one->is_implied ? 1 : -1;
    if (order == 0 && one->any_count != two->any_count)
        return one->any_count < two->any_count ? -1 : 1;
    return order != 0 ? order : (int)one->leaf->rule - (int)two->leaf->rule;
}

static int whole_path_compare(const void *a, const void *b)
{
    const struct step *one = ((const struct path *)a)->step;
    const struct step *two = ((const struct path *)b)->step;
    for (; one->kind != STEP_END && step_compare(one, two) == 0; one = one->next)
        two = two->next;
    return step_compare(one, two);
}

struct paths {
    struct path *list;
    size_t count;
};

/* Consumes the sorted paths that have the same next step as the first, if that is of this kind. */
static struct paths paths_take(struct paths *paths, enum step_kind kind)
{
    struct paths run = {paths->list, 0};
    while (run.count < paths->count && run.list->step->kind == kind &&
           step_compare(run.list->step, run.list[run.count].step) == 0)
        run.count++;
    *paths = (struct paths){paths->list + run.count, paths->count - run.count};
    return run;
}

static enum err node_build(struct compiler *c, struct paths paths, const struct mask_node *unlisted,
                           const struct mask_node **out);

/* Builds the node that the next step of both lists leads to. */
static enum err child_build(struct compiler *c, struct paths own, struct paths any,
                            const struct mask_node *unlisted, const struct mask_node **out)
{
    size_t count = own.count + any.count;
    c->step_count += count;
    if (c->step_count > STEPS_MAX) {
        diag_set(c->diag, "the rules combine too many names with *");
        return ERR_INVALID;
    }
    struct path *list = arena_alloc_array(c->arena, count, sizeof(*list));
    if (!list)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        list[i] = i < own.count ? own.list[i] : any.list[i - own.count];
        list[i].step = list[i].step->next;
        list[i].envelope_depth -= list[i].envelope_depth > 0;
    }
    return node_build(c, (struct paths){list, count}, unlisted, out);
}

static bool has_stated(struct paths paths)
{
    for (size_t i = 0; i < paths.count; i++)
        if (!paths.list[i].is_implied)
            return true;
    return false;
}

/* Whether all paths have at least this envelope_depth. */
static bool is_in_envelope(struct paths paths, size_t depth)
{
    for (size_t i = 0; i < paths.count; i++)
        if (paths.list[i].envelope_depth < depth)
            return false;
    return true;
}

/* Builds the nodes of an object's members from sorted paths that begin with a name or `*`. */
static enum err members_build(struct compiler *c, struct paths paths,
                              const struct mask_node *unlisted, struct mask_node *node)
{
    struct mask_member *members = arena_alloc_array(c->arena, paths.count, sizeof(*members));
    struct paths any = paths_take(&paths, STEP_ANY);
    enum err err =
        members ? child_build(c, any, (struct paths){0}, unlisted, &node->other) : ERR_NO_MEMORY;
    node->members = members;
    while (!err && paths.count > 0) {
        struct mask_member *member = &members[node->member_count];
        member->name = paths.list->step->name;
        struct paths own = paths_take(&paths, STEP_NAME);
        err = child_build(c, own, any, unlisted, &member->node);
        if (err || (member->node == node->other && !has_stated(own)))
            continue;
        if (is_in_envelope(own, 2)) /* these paths continue, so the node is not a shared leaf */
            ((struct mask_node *)(uintptr_t)member->node)->is_implied = true;
        node->member_sizes |= UINT64_C(1) << member->name.size % 64;
        node->member_count++;
    }
    return err;
}

static enum err node_build(struct compiler *c, struct paths paths, const struct mask_node *unlisted,
                           const struct mask_node **out)
{
    qsort(paths.list, paths.count, sizeof(*paths.list), path_compare);
    struct paths ends = paths_take(&paths, STEP_END);
    bool has_end = has_stated(ends) || (ends.count > 0 && unlisted == &mask_rules_keep);
    bool is_stated = has_stated(paths);
    *out = has_end ? ends.list->leaf : unlisted;
    /* A rule that hides a field also hides everything in it. */
    if (paths.count == 0 || ((has_end || !is_stated) && (*out)->method != MASK_KEEP))
        return ERR_OK;
    struct mask_node *node = arena_alloc_array(c->arena, 1, sizeof(*node));
    if (!node)
        return ERR_NO_MEMORY;
    *node = (struct mask_node){
        .method = MASK_NULL, .rule = (*out)->rule, .is_optional = is_in_envelope(paths, 1)};
    *out = node;
    unlisted = has_end ? &mask_rules_keep : unlisted;
    struct paths elements = paths_take(&paths, STEP_ELEMENT);
    enum err err = ERR_OK;
    /* A shape that the stated rules do not expect stays hidden. */
    if (is_stated ? has_stated(elements) : elements.count > 0)
        err = child_build(c, elements, (struct paths){0}, unlisted, &node->element);
    if (!err && (is_stated ? has_stated(paths) : paths.count > 0))
        err = members_build(c, paths, unlisted, node);
    return err;
}

/* Returns the rest of a path that leads into the envelope, or else NULL. */
static const struct step *envelope_skip(const struct step *step, const char *const names[2])
{
    for (size_t i = 0; i < 2 && names[i]; i++, step = step->next)
        if (step->kind != STEP_NAME || !slice_equal_text(step->name, names[i]))
            return NULL;
    return step;
}

/* Adds the rules that a path implies: its part within the row, in each other envelope. */
static enum err implied_add(struct compiler *c, struct path stated)
{
    const struct step *row = NULL;
    size_t own = 0;
    while (own < COUNT_OF(envelopes) && !(row = envelope_skip(stated.step, envelopes[own])))
        own++;
    row = row ? row : stated.step;
    bool is_image = own < IMAGE_COUNT;
    if (row->kind == STEP_ELEMENT || (row->kind != STEP_NAME && !is_image))
        return ERR_OK;
    for (size_t i = 0; i < (is_image ? IMAGE_COUNT : COUNT_OF(envelopes)); i++) {
        size_t depth = envelopes[i][1] ? 2 : 1;
        if (i == own)
            continue;
        struct step *steps = arena_alloc_array(c->arena, depth, sizeof(*steps));
        if (!steps)
            return ERR_NO_MEMORY;
        for (size_t j = 0; j < depth; j++)
            steps[j] = (struct step){STEP_NAME, slice_text(envelopes[i][j]),
                                     j + 1 < depth ? &steps[j + 1] : row};
        c->paths[c->path_count++] =
            (struct path){.step = steps,
                          .leaf = stated.leaf,
                          .any_count = stated.any_count,
                          .is_implied = true,
                          .envelope_depth = depth + (row->kind != STEP_END)};
    }
    return ERR_OK;
}

static enum err duplicates_check(struct compiler *c, size_t header_count)
{
    qsort(c->paths, c->path_count, sizeof(*c->paths), whole_path_compare);
    qsort(c->headers, header_count, sizeof(*c->headers), header_compare);
    for (size_t i = 1; i < c->path_count; i++) {
        c->rule = c->paths[i].leaf->rule;
        if (whole_path_compare(&c->paths[i - 1], &c->paths[i]) == 0)
            return refuse(c, "another rule names the same field");
    }
    for (size_t i = 1; i < header_count; i++) {
        c->rule = c->headers[i].node->rule;
        if (header_compare(&c->headers[i - 1], &c->headers[i]) == 0)
            return refuse(c, "another rule names the same header");
    }
    return ERR_OK;
}

enum err mask_rules_compile(const struct mask_definition *definition, bool hides_others,
                            struct arena *arena, struct mask_rules *out, struct diag *diag)
{
    static const struct mask_node all_members = {.method = MASK_NULL, .other = &mask_rules_null};
    size_t count = definition->rule_count;
    struct compiler c = {.definition = definition, .arena = arena, .diag = diag};
    struct mask_node *leaves = arena_alloc_array(arena, count, sizeof(*leaves));
    c.paths = arena_alloc_array(arena, count * (1 + COUNT_OF(envelopes)), sizeof(*c.paths));
    c.headers = arena_alloc_array(arena, count, sizeof(*c.headers));
    *out = (struct mask_rules){
        .key = &mask_rules_keep, .headers.members = c.headers, .hides_others = hides_others};
    enum err err = leaves && c.paths && c.headers ? ERR_OK : ERR_NO_MEMORY;
    bool hides = hides_others;
    for (size_t i = 0; i < count && !err; i++) {
        c.rule = leaves[i].rule = i + 1;
        c.rest = definition->rule_texts[i];
        err = target_parse(&c, &leaves[i], out);
        if (!err)
            err = method_parse(&c, &leaves[i]);
        hides |= leaves[i].method != MASK_KEEP;
        out->needs_hash_key |= leaves[i].method == MASK_HASH;
    }
    if (!err && !hides) {
        diag_set(diag,
                 "the mask hides nothing; add a rule such as card=null, or set others to null");
        return ERR_INVALID;
    }
    if (!err)
        err = duplicates_check(&c, out->headers.member_count);
    for (size_t i = 0, stated_count = c.path_count; i < stated_count && !err; i++)
        err = implied_add(&c, c.paths[i]);
    if (!err)
        err = node_build(&c, (struct paths){c.paths, c.path_count},
                         hides_others ? &mask_rules_null : &mask_rules_keep, &out->value);
    if (out->value == &mask_rules_null)
        out->value = &all_members;
    return err;
}

/* --- lookup ----------------------------------------------------------------------------------- */

const struct mask_node *mask_rules_stricter(const struct mask_node *own,
                                            const struct mask_node *similar)
{
    if (similar == own || similar->method == MASK_KEEP)
        return own;
    return own->method == MASK_KEEP ? similar : &mask_rules_null;
}

/* Returns the index of the first member that is not ordered before the name in any case. */
static size_t member_search(const struct mask_node *node, struct slice name)
{
    size_t low = 0;
    for (size_t high = node->member_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (folded_compare(node->members[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct mask_node *mask_rules_member(const struct mask_node *node, struct slice name)
{
    const struct mask_node *found = node->other ? node->other : node;
    const struct mask_node *envelope = NULL, *unnamed = found;
    if (!(node->member_sizes >> name.size % 64 & 1))
        return found;
    /* SQL and many deserializers match names in any case, so a rule hides all their spellings. */
    for (size_t i = member_search(node, name);
         i < node->member_count && folded_compare(node->members[i].name, name) == 0; i++) {
        const struct mask_member *member = &node->members[i];
        bool is_exact = slice_equal(member->name, name);
        if (member->node->is_implied)
            envelope = is_exact ? member->node : envelope;
        else if (is_exact)
            return member->node;
        else
            found = mask_rules_stricter(found, member->node);
    }
    return envelope && found == unnamed ? envelope : found;
}

const struct mask_node *mask_rules_header(const struct mask_rules *rules, struct slice name)
{
    const struct mask_member wanted = {.name = name};
    const struct mask_member *member =
        bsearch(&wanted, rules->headers.members, rules->headers.member_count, sizeof(wanted),
                header_compare);
    bool hides_key = rules->key->method != MASK_KEEP;
    /* Leat-Block holds a whole block of NATS headers. The next two can repeat the key. */
    if (slice_equal_text(name, "Leat-Block"))
        return rules->hides_others || rules->headers.member_count > 0 || hides_key
                   ? NULL
                   : &mask_rules_keep;
    if (hides_key &&
        (slice_equal_text(name, RECORD_SUBJECT_HEADER) || slice_equal_text(name, "Leat-Key")))
        return NULL;
    if (member)
        return member->node;
    /* In a dead letter, this is the error message of a query, which may quote any field. */
    if (slice_equal_text(name, "Leat-Message"))
        return NULL;
    /* Without these, a client would misread the subject, a deletion in a bucket, or the key. */
    bool is_needed =
        slice_equal_text(name, RECORD_SUBJECT_HEADER) || slice_equal_text(name, "KV-Operation") ||
        slice_equal_text(name, "Nats-Marker-Reason") || slice_equal_text(name, "__key_schema_id");
    return rules->hides_others && !is_needed ? NULL : &mask_rules_keep;
}
