// Keeps log lines in a ring buffer whose writers never wait.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/log_ring.h"

/* Removes and returns the bytes before the first space. */
static struct slice take_word(struct slice *line)
{
    const uint8_t *blank = line->size > 0 ? memchr(line->data, ' ', line->size) : NULL;
    size_t size = blank ? (size_t)(blank - line->data) : line->size;
    struct slice word = slice_make(line->data, size);
    size_t used = MIN(size + 1, line->size);
    *line = slice_make(line->data + used, line->size - used);
    return word;
}

void monitor_log_ring_add(struct monitor_log_ring *recent, struct slice line)
{
    struct slice rest = line;
    uint8_t bytes[MONITOR_LOG_RING_SIZE_MAX] = {0};
    (void)take_word(&rest);
    struct slice level = take_word(&rest);
    if (!slice_equal_text(level, "WARN") && !slice_equal_text(level, "ERROR"))
        return;
    if (line.size > 0 && line.data[line.size - 1] == '\n')
        line.size--;
    size_t size = MIN(line.size, sizeof(bytes));
    memcpy(bytes, line.data, size);
    if (size < line.size)
        memcpy(bytes + size - 3, "...", 3);
    struct monitor_log_ring_line *slot =
        &recent->lines[atomic_fetch_add(&recent->next, 1) % MONITOR_LOG_RING_LINES];
    uint32_t version = atomic_load(&slot->version);
    /* drop this line if another writer holds the slot */
    if (version % 2 == 1 || !atomic_compare_exchange_strong(&slot->version, &version, version + 1))
        return;
    for (size_t i = 0; i < MONITOR_LOG_RING_WORDS; i++) {
        uint64_t word;
        memcpy(&word, bytes + i * sizeof(word), sizeof(word));
        atomic_store(&slot->words[i], word);
    }
    atomic_store(&slot->size, (uint32_t)size);
    atomic_store(&slot->version, version + 2);
}

bool monitor_log_ring_get(const struct monitor_log_ring *recent, uint32_t index, uint8_t *memory,
                          struct monitor_log_ring_entry *out)
{
    uint32_t next = atomic_load(&recent->next);
    if (index >= MONITOR_LOG_RING_LINES || index >= next)
        return false;
    const struct monitor_log_ring_line *slot =
        &recent->lines[(next - 1 - index) % MONITOR_LOG_RING_LINES];
    uint32_t version = atomic_load(&slot->version);
    for (size_t i = 0; i < MONITOR_LOG_RING_WORDS; i++) {
        uint64_t word = atomic_load(&slot->words[i]);
        memcpy(memory + i * sizeof(word), &word, sizeof(word));
    }
    struct slice rest = slice_make(memory, atomic_load(&slot->size));
    if (version % 2 == 1 || atomic_load(&slot->version) != version)
        return false;
    out->time = take_word(&rest);
    out->level = take_word(&rest);
    out->room = take_word(&rest);
    out->room.size -= out->room.size > 0; /* strip the colon */
    out->text = rest;
    return true;
}
