// Records which earlier topic a partition continues after a restore from the bucket.
// SPDX-License-Identifier: Apache-2.0
#include "broker/registry/restored.h"

#include <stdio.h>

#include "lib/base/endian.h"

#define PREFIX      "restored/"
#define PREFIX_SIZE (sizeof(PREFIX) - 1)
#define KEY_SIZE    (PREFIX_SIZE + UUID_TEXT_SIZE + sizeof("/4294967295"))
#define VALUE_SIZE  (sizeof(struct uuid) + sizeof(int64_t))

static struct slice key_of(const struct uuid *id, uint32_t partition, char out[KEY_SIZE])
{
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(id, text);
    (void)snprintf(out, KEY_SIZE, PREFIX "%s/%u", text, partition);
    return slice_text(out);
}

/* Returns NULL if there is no valid entry. */
static const uint8_t *value_of(struct core *core, const struct uuid *id, uint32_t partition)
{
    char key[KEY_SIZE];
    const struct broker_registry *registry = broker_registry_of(core);
    const struct broker_registry_entry *entry =
        registry ? broker_registry_get(registry, key_of(id, partition, key)) : NULL;
    return entry && entry->value.size == VALUE_SIZE ? entry->value.data : NULL;
}

void broker_registry_restored_write(struct core *core,
                                    const struct broker_registry_restored *restored,
                                    struct broker_registry_call *call)
{
    char key[KEY_SIZE];
    uint8_t value[VALUE_SIZE];
    memcpy(value, &restored->stored, sizeof(struct uuid));
    be64_put(value + sizeof(struct uuid), (uint64_t)restored->end);
    const struct broker_registry_change change = {key_of(&restored->id, restored->partition, key),
                                                  slice_make(value, sizeof(value))};
    broker_registry_write(broker_registry_of(core), 0, &change, 1, call);
}

int64_t broker_registry_restored_end(struct core *core, const struct uuid *id, uint32_t partition)
{
    const uint8_t *value = value_of(core, id, partition);
    return value ? (int64_t)be64_get(value + sizeof(struct uuid)) : -1;
}

/* Partition 0 is restored last, so its entry stands for the topic. */
void broker_registry_restored_ids(struct core *core, const struct uuid *id, struct text *out)
{
    const uint8_t *stored = value_of(core, id, 0);
    if (!stored)
        return;
    text_add(out, slice_make(stored, sizeof(struct uuid)));
    const struct broker_registry_entry *each = NULL;
    while ((each = broker_registry_after(broker_registry_of(core), SLICE_LITERAL(PREFIX),
                                         each ? each->key : SLICE_NULL))) {
        struct uuid other;
        if (each->key.size == PREFIX_SIZE + UUID_TEXT_SIZE + strlen("/0") &&
            each->key.data[each->key.size - 1] == '0' && each->value.size == VALUE_SIZE &&
            memcmp(each->value.data, stored, sizeof(other)) == 0 &&
            uuid_from_text(slice_make(each->key.data + PREFIX_SIZE, UUID_TEXT_SIZE), &other) &&
            !uuid_equal(&other, id))
            text_add(out, slice_make(&other, sizeof(other)));
    }
}
