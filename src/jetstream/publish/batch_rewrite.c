// Replaces the headers and the payload of a published message.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/batch.h"

#include "lib/base/shrinkable.h"

/* shared buffer for rewritten messages */
#define REWRITES_SIZE SHRINKABLE("jetstream/publish: rewrites", (size_t)4000, 64)

struct buf_range jetstream_batch_rewrites_get(struct jetstream_rewrites *rewrites, size_t size)
{
    if (!rewrites || size > REWRITES_SIZE / 4)
        return (struct buf_range){buf_new(size), 0, (uint32_t)size};
    if (!rewrites->buf || size > REWRITES_SIZE - rewrites->used) {
        buf_unref(rewrites->buf);
        rewrites->buf = buf_new(REWRITES_SIZE);
        rewrites->used = 0;
    }
    if (!rewrites->buf)
        return (struct buf_range){.buf = NULL};
    struct buf_range range = {buf_ref(rewrites->buf), (uint32_t)rewrites->used, (uint32_t)size};
    rewrites->used += size;
    return range;
}

void jetstream_batch_rewrites_clear(struct jetstream_rewrites *rewrites)
{
    text_deinit(&rewrites->text);
    text_init(&rewrites->text);
    buf_unref(rewrites->buf);
    rewrites->buf = NULL;
}

bool jetstream_batch_rewrite(struct jetstream_batch_item *item, struct slice content,
                             size_t header_size, struct jetstream_rewrites *rewrites)
{
    size_t names_size = item->subject.size + item->reply.subject.size;
    struct buf_range range = jetstream_batch_rewrites_get(rewrites, names_size + content.size);
    if (!range.buf)
        return false;
    uint8_t *at = range.buf->data + range.offset;
    (void)slice_put(slice_put(slice_put(at, item->subject), item->reply.subject), content);
    item->subject.data = at;
    if (item->reply.subject.data)
        item->reply.subject.data = at + item->subject.size;
    item->content = at + names_size;
    item->header_size = (uint32_t)header_size;
    item->payload_size = (uint32_t)(content.size - header_size);
    jetstream_publish_headers_read(slice_make(item->content, header_size), &item->headers);
    jetstream_batch_release(item);
    item->buf = range.buf;
    item->is_rewritten = true;
    return true;
}

void jetstream_batch_release(struct jetstream_batch_item *item)
{
    if (item->is_rewritten)
        buf_unref(item->buf);
    item->is_rewritten = false;
}
