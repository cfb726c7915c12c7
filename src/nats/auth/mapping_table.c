// Validates subject mappings and chooses their targets by weight.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/mapping_table.h"

#include "lib/base/subject.h"

#define PERCENT 100

static enum err complain(struct diag *diag, struct slice source, const char *words)
{
    diag_set(diag, "Error adding mapping for \"%.*s\": %s", (int)source.size,
             (const char *)source.data, words);
    return ERR_INVALID;
}

enum err nats_mapping_table_add(struct nats_config *config, struct nats_mapping **list,
                                struct slice source, const struct nats_mapping_target *targets,
                                struct diag *diag)
{
    size_t count = 0;
    while (targets[count].subject.data)
        count++;
    struct nats_mapping *mapping = arena_alloc_array(&config->arena, 1, sizeof(*mapping));
    struct nats_destination *destinations =
        arena_alloc_array(&config->arena, count + 1, sizeof(*destinations));
    if (!mapping || !destinations)
        return ERR_NO_MEMORY;
    int64_t total = 0;
    bool has_source = false;
    for (size_t i = 0; i < count; i++) {
        if (targets[i].weight < 0 || targets[i].weight > PERCENT)
            return complain(diag, source, "individual weights need to be <= 100");
        for (size_t k = 0; k < i; k++)
            if (slice_equal(targets[k].subject, targets[i].subject))
                return complain(diag, source, "duplicate entry");
        total += targets[i].weight;
        has_source |= slice_equal(targets[i].subject, source);
        destinations[i].upto = (unsigned)total;
        destinations[i].target = targets[i].subject;
        const char *why = subject_transform_make(&config->arena, source, targets[i].subject,
                                                 &destinations[i].transform);
        if (why)
            return complain(diag, source, why);
    }
    if (total > PERCENT)
        return complain(diag, source, "total weight needs to be <= 100");
    if (total < PERCENT && !has_source)
        destinations[count++] =
            (struct nats_destination){.target = source, .upto = PERCENT, .is_source = true};
    *mapping = (struct nats_mapping){
        .source = source, .destinations = destinations, .destination_count = count};
    while (*list)
        list = &(*list)->next;
    *list = mapping;
    return ERR_OK;
}

bool nats_mapping_table_apply(const struct nats_mapping *list, struct slice subject,
                              uint64_t random, struct text *out)
{
    while (list && !subject_matches(subject, list->source))
        list = list->next;
    if (!list)
        return false;
    size_t i = 0;
    while (i < list->destination_count && random % PERCENT >= list->destinations[i].upto)
        i++;
    if (i == list->destination_count)
        return true;
    if (list->destinations[i].is_source)
        text_add(out, subject);
    else
        subject_transform_apply(&list->destinations[i].transform, subject, random / PERCENT, out);
    return true;
}
