// Shares one list of subscribed topic names among all members with the same subscription.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/topics.h"

#include <stdlib.h>

#include "lib/base/hash.h"

void membership_topics_init(struct topic_lists *lists, struct budget *budget, uint64_t seed)
{
    *lists = (struct topic_lists){.budget = budget, .seed = {seed, ~seed}};
    map_init(&lists->by_key, seed);
}

void membership_topics_deinit(struct topic_lists *lists)
{
    CHECK(lists->by_key.count == 0);
    map_deinit(&lists->by_key);
}

static uint64_t key_of(const struct topic_lists *lists, const struct group_names *names)
{
    uint64_t key[2] = {lists->seed[0], lists->seed[1]};
    for (size_t i = 0; i < names->count; i++)
        key[0] = hash_siphash(key, names->items[i]);
    return key[0];
}

static struct topic_list *list_new(struct topic_lists *lists, const struct group_names *names,
                                   uint64_t key)
{
    if (lists->budget && !budget_charge(lists->budget, sizeof(struct topic_list)))
        return NULL;
    struct topic_list *list = calloc(1, sizeof(*list));
    /* On a hash collision the later list is not shared. */
    if (list && !map_get_u64(&lists->by_key, key) &&
        !map_put_u64(&lists->by_key, key, list, NULL)) {
        free(list);
        list = NULL;
    }
    if (!list) {
        if (lists->budget)
            budget_release(lists->budget, sizeof(*list));
        return NULL;
    }
    list->names = *names;
    list->key = key;
    list->id = ++lists->id_last;
    return list;
}

enum err membership_topics_set(struct topic_lists *lists, struct topic_list **own,
                               struct group_names *take_names, bool *out_changed)
{
    uint64_t key = key_of(lists, take_names);
    struct topic_list *list = map_get_u64(&lists->by_key, key);
    if (*own && membership_parts_names_equal(&(*own)->names, take_names))
        list = *own;
    if (list && membership_parts_names_equal(&list->names, take_names)) {
        membership_parts_names_free(lists->budget, take_names);
    } else {
        list = list_new(lists, take_names, key);
        if (!list) {
            membership_parts_names_free(lists->budget, take_names);
            return ERR_NO_MEMORY;
        }
        *take_names = (struct group_names){NULL, 0, 0};
    }
    *out_changed = list != *own;
    list->member_count++;
    membership_topics_drop(lists, own);
    *own = list;
    return ERR_OK;
}

enum err membership_topics_put(struct topic_lists *lists, struct topic_list **own,
                               const struct slice *names, size_t count, bool *out_changed)
{
    struct group_names sorted = {NULL, 0, 0};
    enum err err = membership_parts_names(lists->budget, &sorted, names, count);
    return err ? err : membership_topics_set(lists, own, &sorted, out_changed);
}

void membership_topics_drop(struct topic_lists *lists, struct topic_list **own)
{
    struct topic_list *list = *own;
    *own = NULL;
    if (!list || --list->member_count > 0)
        return;
    if (map_get_u64(&lists->by_key, list->key) == list)
        map_remove_u64(&lists->by_key, list->key);
    membership_parts_names_free(lists->budget, &list->names);
    free(list);
    if (lists->budget)
        budget_release(lists->budget, sizeof(*list));
}

uint64_t membership_topics_walk(struct topic_lists *lists)
{
    return ++lists->walk;
}
