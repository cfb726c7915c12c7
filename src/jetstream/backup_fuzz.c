// Fuzz target for decompressed backups and the consumer states in them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/backup.h"
#include "jetstream/consumer/consumer_import.h"
#include "jetstream/gocompat/json_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void use_consumer(const struct jetstream_backup_item *item)
{
    struct slice state =
        item->is_json ? jetstream_json_member(item->payload, "state") : item->payload;
    struct text text;
    text_init(&text);
    if (jetstream_consumer_import_read(state, item->is_json, &text))
        CHECK(text.size > 0);
    text_deinit(&text);
}

/* Writes a parsed item and parses it again. */
static void use(const struct jetstream_backup_item *item)
{
    struct jetstream_backup copy;
    struct jetstream_backup_item again;
    if (item->kind == JETSTREAM_BACKUP_CONSUMER)
        use_consumer(item);
    if (item->kind != JETSTREAM_BACKUP_MESSAGE)
        return;
    jetstream_backup_init(&copy);
    CHECK(jetstream_backup_write(item, true, &copy.bytes) == ERR_OK);
    CHECK(jetstream_backup_next(&copy, &again) == ERR_OK);
    CHECK(again.seq == item->seq && again.time_ns == item->time_ns);
    CHECK(slice_equal(again.name, item->name) && slice_equal(again.header, item->header));
    CHECK(slice_equal(again.payload, item->payload));
    jetstream_backup_deinit(&copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct jetstream_backup backup;
    struct jetstream_backup_item item;
    enum err err = ERR_AGAIN;
    jetstream_backup_init(&backup);
    for (size_t at = 0; at < size && err == ERR_AGAIN;) {
        size_t piece = MIN(size - at, size / 2 + 1);
        CHECK(codec_output_add(&backup.bytes, slice_make(data + at, piece)) == ERR_OK);
        at += piece;
        while ((err = jetstream_backup_next(&backup, &item)) == ERR_OK) {
            use(&item);
            if (item.kind == JETSTREAM_BACKUP_END)
                break;
        }
    }
    CHECK(err == ERR_OK || err == ERR_AGAIN || err == ERR_CORRUPT || err == ERR_TOO_LARGE);
    jetstream_backup_deinit(&backup);
    return 0;
}
