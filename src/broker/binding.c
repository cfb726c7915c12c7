// What nats.subjects may be, and that no two topics are bound to one subject.
// SPDX-License-Identifier: Apache-2.0
#include "broker/binding.h"

#include <stdlib.h>

#include "broker/owner.h"
#include "lib/base/subject.h"

#define TEXT_SIZE_MAX ((size_t)32 << 10) /* of the whole list: Kafka's string is not longer */

/* A topic's binding, in force or about to be. */
struct claim_filter {
    struct tree_node node; /* by prefix */
    struct binding_claim *claim;
    struct slice filter;
    struct slice prefix; /* tokens before the first wildcard */
};

struct binding_claim {
    struct list node;
    struct uuid id;
    struct broker_binding *binding;
    struct claim_filter filters[]; /* one for each of the binding */
};

struct broker_binding *broker_binding_ref(struct broker_binding *binding)
{
    if (binding)
        atomic_fetch_add_explicit(&binding->refs, 1, memory_order_relaxed);
    return binding;
}

void broker_binding_unref(struct broker_binding *binding)
{
    if (!binding || atomic_fetch_sub_explicit(&binding->refs, 1, memory_order_acq_rel) != 1)
        return;
    free(binding->filters);
    free(binding->text);
    free(binding);
}

static struct slice first_token(struct slice subject)
{
    struct slice token = SLICE_NULL;
    (void)subject_token_next(&subject, &token);
    return token;
}

bool broker_binding_is_reserved(struct slice subject)
{
    if (subject.size == 0 || (subject.data[0] != '$' && subject.data[0] != '_'))
        return false;
    struct slice first = first_token(subject);
    return slice_equal_text(first, "$JS") || slice_equal_text(first, "$SYS") ||
           slice_equal_text(first, "_INBOX");
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct slice trim(struct slice text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t'))
        text = slice_make(text.data + 1, text.size - 1);
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t'))
        text.size--;
    return text;
}

static struct slice list_next(struct slice *rest)
{
    const uint8_t *comma = memchr(rest->data, ',', rest->size);
    struct slice part = slice_make(rest->data, comma ? (size_t)(comma - rest->data) : rest->size);
    size_t used = part.size + (comma ? 1 : 0);
    *rest = slice_make(rest->data + used, rest->size - used);
    return trim(part);
}

static enum err complain(struct diag *diag, struct slice filter, const char *words)
{
    diag_set(diag, BROKER_BINDING_NAME ": '%.*s' %s", (int)MIN(filter.size, (size_t)80),
             (const char *)filter.data, words);
    return ERR_INVALID;
}

static bool has_control(struct slice filter)
{
    for (size_t i = 0; i < filter.size; i++)
        if (filter.data[i] <= ' ' || filter.data[i] == 0x7f)
            return true;
    return false;
}

static enum err check_filter(struct slice filter, struct diag *diag)
{
    if (filter.size > BROKER_BINDING_FILTER_SIZE_MAX)
        return complain(diag, filter, "is longer than 256 bytes");
    if (has_control(filter) || !subject_is_valid(filter))
        return complain(diag, filter, "is not a valid subject");
    if (broker_binding_is_reserved(filter))
        return complain(diag, filter, "is reserved ($JS.>, $SYS.> and _INBOX.> cannot be bound)");
    return ERR_OK;
}

/* Filters under construction; they point into texts that outlive it. */
struct draft {
    struct slice filters[BROKER_BINDING_FILTERS_MAX];
    size_t count;
};

static enum err draft_add(struct draft *draft, struct slice filter, struct diag *diag)
{
    enum err err = check_filter(filter, diag);
    if (err)
        return err;
    for (size_t i = 0; i < draft->count; i++)
        if (subject_collide(draft->filters[i], filter))
            return complain(diag, filter, "overlaps with another subject in the list");
    if (draft->count == BROKER_BINDING_FILTERS_MAX)
        return complain(diag, filter, "exceeds the limit of 256 subjects per topic");
    draft->filters[draft->count++] = filter;
    return ERR_OK;
}

static enum err draft_add_list(struct draft *draft, struct slice text, struct diag *diag)
{
    enum err err = ERR_OK;
    while (text.size > 0 && !err)
        err = draft_add(draft, list_next(&text), diag);
    return err;
}

static void draft_remove(struct draft *draft, struct slice filter)
{
    size_t kept = 0;
    for (size_t i = 0; i < draft->count; i++)
        if (!slice_equal(draft->filters[i], filter))
            draft->filters[kept++] = draft->filters[i];
    draft->count = kept;
}

static struct broker_binding *draft_finish(const struct draft *draft)
{
    struct broker_binding *binding = calloc(1, sizeof(*binding));
    size_t size = 0;
    for (size_t i = 0; i < draft->count; i++)
        size += draft->filters[i].size + 1;
    if (!binding)
        return NULL;
    atomic_init(&binding->refs, 1);
    binding->count = draft->count;
    binding->filters = calloc(draft->count, sizeof(*binding->filters));
    binding->text = malloc(size);
    if (!binding->filters || !binding->text) {
        broker_binding_unref(binding);
        return NULL;
    }
    char *at = binding->text;
    for (size_t i = 0; i < draft->count; i++) {
        size_t filter_size = draft->filters[i].size;
        memcpy(at, draft->filters[i].data, filter_size);
        binding->filters[i] = slice_make(at, filter_size);
        at += filter_size;
        *at++ = i + 1 < draft->count ? ',' : '\0';
    }
    return binding;
}

static enum err draft_change(struct draft *draft, const struct broker_binding *now,
                             const struct broker_setting_change *change, struct diag *diag)
{
    struct slice rest = change->value;
    enum broker_setting_op op = change->op;
    bool keeps = op == BROKER_SETTING_APPEND || op == BROKER_SETTING_SUBTRACT;
    for (size_t i = 0; keeps && now && i < now->count; i++)
        draft->filters[draft->count++] = now->filters[i];
    if (op == BROKER_SETTING_DELETE || !rest.data)
        return ERR_OK;
    while (op == BROKER_SETTING_SUBTRACT && rest.size > 0)
        draft_remove(draft, list_next(&rest));
    return op == BROKER_SETTING_SUBTRACT ? ERR_OK : draft_add_list(draft, trim(rest), diag);
}

enum err broker_binding_change(struct broker_binding **binding,
                               const struct broker_setting_change *change, struct diag *diag)
{
    struct broker_binding *after = NULL;
    if (change->value.size > TEXT_SIZE_MAX) {
        diag_set(diag, BROKER_BINDING_NAME ": the value is longer than %zu bytes", TEXT_SIZE_MAX);
        return ERR_INVALID;
    }
    struct draft *draft = calloc(1, sizeof(*draft));
    enum err err = draft ? draft_change(draft, *binding, change, diag) : ERR_NO_MEMORY;
    if (!err && draft->count > 0) {
        after = draft_finish(draft);
        err = after ? ERR_OK : ERR_NO_MEMORY;
    }
    free(draft);
    if (err)
        return err;
    broker_binding_unref(*binding);
    *binding = after;
    return ERR_OK;
}

/* --- claims ----------------------------------------------------------------------------------- */

static enum err check_view(struct slice prefix, struct slice filter, struct diag *diag)
{
    if (prefix.data && slice_equal(first_token(filter), prefix))
        return complain(diag, filter, "overlaps with the subjects of the topic view");
    return ERR_OK;
}

/* The tokens before the first wildcard. */
static struct slice literal_prefix(struct slice filter)
{
    size_t end = filter.size;
    for (size_t i = 0; i < filter.size; i++) {
        bool is_first = i == 0 || filter.data[i - 1] == '.';
        bool is_last = i + 1 == filter.size || filter.data[i + 1] == '.';
        if (is_first && is_last && (filter.data[i] == '*' || filter.data[i] == '>')) {
            end = i > 0 ? i - 1 : 0;
            break;
        }
    }
    return slice_make(filter.data, end);
}

static bool begins_with(struct slice prefix, struct slice start)
{
    return start.size == 0 ||
           (prefix.size >= start.size && memcmp(prefix.data, start.data, start.size) == 0 &&
            (prefix.size == start.size || prefix.data[start.size] == '.'));
}

/* '.' comes before all else, so that "a", "a.b" and "a.c" lie together and "a-b" behind them. */
static int compare_prefixes(struct slice a, struct slice b)
{
    for (size_t i = 0; i < MIN(a.size, b.size); i++) {
        int left = a.data[i] == '.' ? 0 : a.data[i], right = b.data[i] == '.' ? 0 : b.data[i];
        if (left != right)
            return left - right;
    }
    return (a.size > b.size) - (a.size < b.size);
}

static int compare_filters(const struct tree_node *a, const struct tree_node *b)
{
    const struct claim_filter *left = CONTAINER_OF(a, struct claim_filter, node);
    const struct claim_filter *right = CONTAINER_OF(b, struct claim_filter, node);
    int order = compare_prefixes(left->prefix, right->prefix);
    if (order != 0)
        return order;
    /* a key of look-ups has no filter, and comes first */
    return ((uintptr_t)left->filter.data > (uintptr_t)right->filter.data) -
           ((uintptr_t)left->filter.data < (uintptr_t)right->filter.data);
}

/* The first one whose prefix is this, or behind it; NULL: none. */
static const struct claim_filter *filters_from(const struct binding_claims *claims,
                                               struct slice prefix)
{
    struct claim_filter key = {.prefix = prefix};
    struct tree_node *node = tree_at_least(&claims->filters, &key.node);
    return node ? CONTAINER_OF(node, struct claim_filter, node) : NULL;
}

static const struct claim_filter *filters_next(const struct claim_filter *at)
{
    struct tree_node *node = tree_next(&at->node);
    return node ? CONTAINER_OF(node, struct claim_filter, node) : NULL;
}

static enum err check_pair(const struct claim_filter *claimed, const struct uuid *id,
                           struct slice filter, struct diag *diag)
{
    if (uuid_equal(&claimed->claim->id, id) || !subject_collide(claimed->filter, filter))
        return ERR_OK;
    diag_set(diag, BROKER_BINDING_NAME ": '%.*s' overlaps with '%.*s' of another topic",
             (int)MIN(filter.size, (size_t)80), (const char *)filter.data,
             (int)MIN(claimed->filter.size, (size_t)80), (const char *)claimed->filter.data);
    return ERR_INVALID;
}

/* Two filters can only collide when the literal beginning of one begins that of the other. */
static enum err check_filter_among(const struct binding_claims *claims, const struct uuid *id,
                                   struct slice filter, struct diag *diag)
{
    struct slice prefix = literal_prefix(filter);
    const struct claim_filter *at = filters_from(claims, prefix);
    enum err err = ERR_OK;
    for (; at && !err && begins_with(at->prefix, prefix); at = filters_next(at))
        err = check_pair(at, id, filter, diag);
    while (!err && prefix.size > 0) {
        const uint8_t *dot = memrchr(prefix.data, '.', prefix.size);
        prefix.size = dot ? (size_t)(dot - prefix.data) : 0;
        at = filters_from(claims, prefix);
        for (; at && !err && slice_equal(at->prefix, prefix); at = filters_next(at))
            err = check_pair(at, id, filter, diag);
    }
    return err;
}

static size_t count_of_others(const struct binding_claims *claims, const struct uuid *id)
{
    size_t total = 0;
    list_for_each (node, &claims->list) {
        const struct binding_claim *claim = LIST_ENTRY(node, struct binding_claim, node);
        total += uuid_equal(&claim->id, id) ? 0 : claim->binding->count;
    }
    return total;
}

void broker_binding_claims_init(struct binding_claims *claims)
{
    list_init(&claims->list);
    tree_init(&claims->filters, compare_filters);
}

enum err broker_binding_check_among(const struct binding_claims *claims, struct slice view_prefix,
                                    const struct uuid *id, const struct broker_binding *binding,
                                    struct diag *diag)
{
    for (size_t i = 0; binding && i < binding->count; i++) {
        enum err err = check_view(view_prefix, binding->filters[i], diag);
        if (!err)
            err = check_filter_among(claims, id, binding->filters[i], diag);
        if (err)
            return err;
    }
    if (!binding || claims->filters.count + binding->count <= BROKER_BINDING_TOTAL_MAX ||
        count_of_others(claims, id) + binding->count <= BROKER_BINDING_TOTAL_MAX)
        return ERR_OK;
    diag_set(diag, BROKER_BINDING_NAME ": more than %d subjects are bound in total",
             BROKER_BINDING_TOTAL_MAX);
    return ERR_INVALID;
}

enum err broker_binding_check(struct core *core, const struct uuid *id,
                              const struct broker_binding *binding, struct diag *diag)
{
    return broker_binding_check_among(&broker_owner_of(core)->bindings,
                                      broker_core(core)->broker->view_prefix, id, binding, diag);
}

enum err broker_binding_take(struct core *core, const struct uuid *id,
                             struct broker_binding *binding, struct diag *diag)
{
    enum err err = broker_binding_check(core, id, binding, diag);
    return err ? err : broker_binding_claim(core, id, binding);
}

enum err broker_binding_claim_among(struct binding_claims *claims, const struct uuid *id,
                                    struct broker_binding *binding)
{
    if (!binding)
        return ERR_OK;
    struct binding_claim *claim =
        calloc(1, sizeof(*claim) + binding->count * sizeof(claim->filters[0]));
    if (!claim)
        return ERR_NO_MEMORY;
    claim->id = *id;
    claim->binding = broker_binding_ref(binding);
    list_push_back(&claims->list, &claim->node);
    for (size_t i = 0; i < binding->count; i++) {
        struct claim_filter *filter = &claim->filters[i];
        filter->claim = claim;
        filter->filter = binding->filters[i];
        filter->prefix = literal_prefix(filter->filter);
        CHECK(!tree_insert(&claims->filters, &filter->node));
    }
    return ERR_OK;
}

enum err broker_binding_claim(struct core *core, const struct uuid *id,
                              struct broker_binding *binding)
{
    return broker_binding_claim_among(&broker_owner_of(core)->bindings, id, binding);
}

static void claim_free(struct binding_claims *claims, struct binding_claim *claim)
{
    for (size_t i = 0; i < claim->binding->count; i++)
        tree_remove(&claims->filters, &claim->filters[i].node);
    list_remove(&claim->node);
    broker_binding_unref(claim->binding);
    free(claim);
}

void broker_binding_release(struct core *core, const struct uuid *id,
                            const struct broker_binding *binding)
{
    struct binding_claims *claims = &broker_owner_of(core)->bindings;
    if (!binding)
        return;
    struct slice prefix = literal_prefix(binding->filters[0]);
    const struct claim_filter *at = filters_from(claims, prefix);
    for (; at && slice_equal(at->prefix, prefix); at = filters_next(at)) {
        if (at->claim->binding != binding || !uuid_equal(&at->claim->id, id))
            continue;
        claim_free(claims, at->claim);
        return;
    }
}

void broker_binding_free_claims(struct binding_claims *claims)
{
    struct list *node;
    while ((node = list_first(&claims->list)))
        claim_free(claims, LIST_ENTRY(node, struct binding_claim, node));
}
