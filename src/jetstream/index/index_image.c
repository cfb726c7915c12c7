// Captures the clean and dirty pieces of an index, and restores an index from a file.
// SPDX-License-Identifier: Apache-2.0
//
// All numbers are little-endian. Any layout change must also change VERSION in shadow_file.c.
//
// Head, 232 bytes: messages u64, their bytes u64, next_seq u64, last_ms i64, subject_count u64,
// versions u64, root of the subject tree u64, sizes u64 and free u32[33] (free lists: slab.h),
// block_messages u32, page_count u32, page_size u32 (of the last page, in cells), used u32 (cells
// of the last page), object_count u32 (slab objects), is_time_ordered u32, block_count u32,
// unused_count u32, names_count u32 (pages of long subjects; earlier versions write 0 and reject
// any other value, because their directory has no such pieces). See index_state.h and slab.h for
// the meaning of the fields.
//
// A page has 512 cells of 8 bytes; the last page has page_size cells. Cells are free, or hold tree
// nodes (subjects.c) or chains (subjects.h): last_seq u64, first_block u32, count u32, open_entry
// u16, name_size u16, name. For a name of more than 232 bytes, the chain holds its location
// instead: page u32, byte offset u32. long_subjects.c manages those pages.
//
// A block (block.h) has 144 bytes plus data: first_seq u64, time_min_ms i64, time_max_ms i64, bytes
// u64, version u64, size u64, number u32, size_min u32, span u32, rows u16, row_capacity u16, live
// u16, low u16, entries u16, entry_capacity u16; for each of the 9 fields start u32, stride u16,
// bits u16; then the bit-packed data.
#include "jetstream/index/index_image.h"

#include <stddef.h>

#include "jetstream/index/index_state.h"
#include "jetstream/index/memory.h"
#include "lib/os/map.h"

_Static_assert(sizeof(struct jetstream_index_head) == 232, "layout of the file");
_Static_assert(sizeof(struct jetstream_index_piece) == 24, "layout of the file");
_Static_assert(COUNT_OF(((struct jetstream_index_head *)0)->free) == JETSTREAM_SLAB_OBJECT_MAX + 1,
               "layout of the file");
_Static_assert(JETSTREAM_SLAB_PAGE_SIZE == 512, "layout of the file");
_Static_assert(offsetof(struct jetstream_chain, name) == 20, "layout of the file");
_Static_assert(JETSTREAM_BLOCK_FIELDS == 9, "layout of the file");
_Static_assert(offsetof(struct jetstream_block, fields) == 72, "layout of the file");

#define ENDED_AT_ONCE     1024 /* pieces */
#define WRITTEN_FOR_ADDED 4    /* maximum bytes of pieces per byte of new messages */

static size_t page_bytes(const struct jetstream_index_head *head, size_t page)
{
    return (page + 1 == head->page_count ? head->page_size : JETSTREAM_SLAB_PAGE_SIZE) *
           sizeof(uint64_t);
}

/* --- capturing an image ----------------------------------------------------------------------- */

bool jetstream_index_image_is_cheap(const struct jetstream_index *index)
{
    size_t count = index->subjects.slab.page_count + index->subjects.names.count +
                   index->block_end - index->block_start;
    size_t size = index->subjects.slab.epoch.size + count * sizeof(struct jetstream_index_piece);
    return size <= index->added * WRITTEN_FOR_ADDED;
}

/* Whether a piece must be written. A mapped piece keeps its old epoch number when the file is lost,
 * so a piece is also dirty if it has no location in the file. */
static bool is_dirty(const struct jetstream_cow_epoch *epoch, uint32_t number,
                     const struct jetstream_extent *extent)
{
    return number == epoch->number || extent->unit == 0;
}

static void renew(const struct jetstream_cow_epoch *epoch, const void *memory, uint32_t *number,
                  struct jetstream_extent *extent)
{
    extent->unit = 0;
    if (!jetstream_cow_is_pinned(epoch, *number, memory))
        *number = epoch->number;
}

void jetstream_index_image_reset(struct jetstream_index *index)
{
    struct jetstream_slab *slab = &index->subjects.slab;
    struct jetstream_long_subjects *names = &index->subjects.names;
    for (size_t i = 0; i < slab->page_count; i++)
        renew(&slab->epoch, slab->pages[i].data, &slab->pages[i].epoch, &slab->pages[i].extent);
    for (size_t i = index->block_start; i < index->block_end; i++)
        renew(&slab->epoch, index->blocks[i].block, &index->blocks[i].epoch,
              &index->blocks[i].extent);
    for (size_t i = 0; i < names->count; i++)
        renew(&slab->epoch, names->pages[i].bytes, &names->pages[i].epoch, &names->pages[i].extent);
}

static struct jetstream_index_head head_of(const struct jetstream_index *index)
{
    const struct jetstream_slab *slab = &index->subjects.slab;
    struct jetstream_index_head head = {
        .messages = index->messages,
        .bytes = index->bytes,
        .next_seq = index->next_seq,
        .last_ms = index->last_ms,
        .subject_count = index->subject_count,
        .versions = index->versions,
        .root = index->subjects.root,
        .sizes = slab->sizes,
        .block_messages = index->block_messages,
        .page_count = slab->page_count,
        .page_size = slab->page_size,
        .used = slab->used,
        .object_count = slab->object_count,
        .is_time_ordered = index->is_time_ordered,
        .block_count = (uint32_t)(index->block_end - index->block_start),
        .names_count = index->subjects.names.count,
    };
    memcpy(head.free, slab->free, sizeof(head.free));
    return head;
}

/* Returns true if the subject at this position of the removal log is kept only for the log. */
static bool is_unused(const struct jetstream_index *index, uint64_t at)
{
    uint32_t subject = index->log[at % index->log_capacity].subject;
    const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
    return chain->count == 0 && chain->first_block == (uint32_t)at;
}

static void count_dirty(const struct jetstream_index *index, struct jetstream_index_image *image)
{
    const struct jetstream_slab *slab = &index->subjects.slab;
    const struct jetstream_long_subjects *names = &index->subjects.names;
    for (size_t i = 0; i < names->count; i++)
        image->dirty_count +=
            is_dirty(&slab->epoch, names->pages[i].epoch, &names->pages[i].extent);
    for (size_t i = 0; i < slab->page_count; i++)
        image->dirty_count += is_dirty(&slab->epoch, slab->pages[i].epoch, &slab->pages[i].extent);
    for (size_t i = index->block_start; i < index->block_end; i++)
        image->dirty_count +=
            is_dirty(&slab->epoch, index->blocks[i].epoch, &index->blocks[i].extent);
    for (uint64_t i = index->log_start; i < index->log_end && index->log_capacity > 0; i++)
        image->head.unused_count += is_unused(index, i);
}

/* A full server needs an image most, because the written pieces leave the memory. */
static void *allocate(const struct jetstream_index_image *image, size_t count, size_t size)
{
    return jetstream_memory_grow_always(image->budget, NULL, 0, MAX(count, (size_t)1) * size);
}

static void drop(const struct jetstream_index_image *image, void *memory, size_t count, size_t size)
{
    if (memory)
        (void)jetstream_memory_resize(image->budget, memory, MAX(count, (size_t)1) * size, 0);
}

static void drop_all(struct jetstream_index_image *image)
{
    drop(image, image->pieces, image->count, sizeof(*image->pieces));
    drop(image, image->dirty, image->dirty_count, sizeof(*image->dirty));
    drop(image, image->unused, image->head.unused_count, sizeof(*image->unused));
    *image = (struct jetstream_index_image){.budget = image->budget};
}

static void fill(const struct jetstream_index *index, struct jetstream_index_image *image)
{
    const struct jetstream_slab *slab = &index->subjects.slab;
    const struct jetstream_long_subjects *names = &index->subjects.names;
    struct jetstream_index_piece *piece = image->pieces;
    struct jetstream_index_dirty *dirty = image->dirty;
    for (size_t i = 0; i < slab->page_count; i++, piece++) {
        *piece = (struct jetstream_index_piece){.extent = slab->pages[i].extent};
        if (!is_dirty(&slab->epoch, slab->pages[i].epoch, &slab->pages[i].extent))
            continue;
        piece->extent = (struct jetstream_extent){.size = (uint32_t)page_bytes(&image->head, i)};
        *dirty++ = (struct jetstream_index_dirty){i, slab->pages[i].data};
    }
    for (size_t i = index->block_start; i < index->block_end; i++, piece++) {
        const struct jetstream_index_block *at = &index->blocks[i];
        *piece = (struct jetstream_index_piece){.extent = at->extent, .first_seq = at->first_seq};
        if (!is_dirty(&slab->epoch, at->epoch, &at->extent))
            continue;
        piece->extent = (struct jetstream_extent){.size = (uint32_t)at->block->size};
        *dirty++ = (struct jetstream_index_dirty){(size_t)(piece - image->pieces), at->block};
    }
    for (size_t i = 0; i < names->count; i++, piece++) {
        const struct jetstream_long_subjects_page *at = &names->pages[i];
        *piece = (struct jetstream_index_piece){.extent = at->extent};
        if (!is_dirty(&slab->epoch, at->epoch, &at->extent))
            continue;
        piece->extent = (struct jetstream_extent){.size = at->size};
        *dirty++ = (struct jetstream_index_dirty){(size_t)(piece - image->pieces), at->bytes};
    }
    uint32_t *unused = image->unused;
    for (uint64_t i = index->log_start; i < index->log_end && index->log_capacity > 0; i++)
        if (is_unused(index, i))
            *unused++ = index->log[i % index->log_capacity].subject;
}

bool jetstream_index_image(struct jetstream_index *index, struct jetstream_index_image *out)
{
    struct jetstream_cow_epoch *epoch = &index->subjects.slab.epoch;
    if (epoch->is_flushing)
        return false;
    *out = (struct jetstream_index_image){
        .budget = index->budget, .epoch = *epoch, .head = head_of(index)};
    count_dirty(index, out);
    out->count = jetstream_index_head_pieces(&out->head);
    out->pieces = allocate(out, out->count, sizeof(*out->pieces));
    out->dirty = allocate(out, out->dirty_count, sizeof(*out->dirty));
    out->unused = allocate(out, out->head.unused_count, sizeof(*out->unused));
    if (!out->pieces || !out->dirty || !out->unused) {
        drop_all(out);
        return false;
    }
    fill(index, out);
    epoch->number++;
    epoch->is_flushing = true;
    epoch->size = 0;
    index->added = 0;
    return true;
}

/* --- ending an image -------------------------------------------------------------------------- */

/* Returns the position of a block that is still in the index at the same address, or SIZE_MAX. */
static size_t place_of(const struct jetstream_index *index, const struct jetstream_block *block)
{
    size_t place = jetstream_index_numbered(index, block->number);
    return place != SIZE_MAX && index->blocks[place].block == block ? place : SIZE_MAX;
}

/* Updates a piece that was not modified since the capture. It becomes clean if it was written, and
 * otherwise stays dirty for the next image. */
static void settle(struct jetstream_cow_epoch *epoch, const struct jetstream_extent *extent,
                   uint32_t *number, struct jetstream_extent *out)
{
    bool is_mapped = *number + 1 != epoch->number;
    *out = *extent;
    if (!is_mapped)
        *number = extent->unit > 0 ? JETSTREAM_COW_STORED : epoch->number;
    epoch->size += extent->unit > 0 ? 0 : extent->size;
}

/* Returns false if the piece is no longer in the index. */
static bool settle_page(struct jetstream_index *index, const struct jetstream_index_dirty *dirty,
                        const struct jetstream_extent *extent)
{
    struct jetstream_slab *slab = &index->subjects.slab;
    struct jetstream_slab_page *page =
        dirty->piece < slab->page_count ? &slab->pages[dirty->piece] : NULL;
    if (!page || page->data != dirty->memory)
        return false;
    settle(&slab->epoch, extent, &page->epoch, &page->extent);
    return true;
}

static bool settle_block(struct jetstream_index *index, const struct jetstream_index_dirty *dirty,
                         const struct jetstream_extent *extent)
{
    size_t place = place_of(index, dirty->memory);
    struct jetstream_index_block *at = place == SIZE_MAX ? NULL : &index->blocks[place];
    if (at)
        settle(&index->subjects.slab.epoch, extent, &at->epoch, &at->extent);
    return at;
}

static bool settle_names(struct jetstream_index *index, const struct jetstream_index_dirty *dirty,
                         size_t number, const struct jetstream_extent *extent)
{
    const struct jetstream_long_subjects *names = &index->subjects.names;
    struct jetstream_long_subjects_page *page =
        number < names->count ? &names->pages[number] : NULL;
    if (!page || page->bytes != dirty->memory)
        return false;
    settle(&index->subjects.slab.epoch, extent, &page->epoch, &page->extent);
    return true;
}

static bool settle_piece(struct jetstream_index *index, const struct jetstream_index_head *head,
                         const struct jetstream_index_dirty *dirty,
                         const struct jetstream_extent *extent)
{
    size_t names_from = (size_t)head->page_count + head->block_count;
    if (dirty->piece < head->page_count)
        return settle_page(index, dirty, extent);
    if (dirty->piece < names_from)
        return settle_block(index, dirty, extent);
    return settle_names(index, dirty, dirty->piece - names_from, extent);
}

bool jetstream_index_image_end(struct jetstream_index *index, struct jetstream_index_image *image,
                               bool is_written)
{
    size_t end = MIN(image->ended + ENDED_AT_ONCE, image->dirty_count);
    for (; image->ended < end; image->ended++) {
        const struct jetstream_index_dirty *dirty = &image->dirty[image->ended];
        struct jetstream_extent extent = image->pieces[dirty->piece].extent;
        extent.unit = is_written ? extent.unit : 0;
        if (!index ||
            !settle_piece(index, &image->head, dirty, &extent)) /* mapped memory is not freed */
            jetstream_cow_free(&image->epoch, image->budget, 0, (void *)(uintptr_t)dirty->memory,
                               extent.size);
    }
    if (image->ended < image->dirty_count)
        return false;
    if (index)
        index->subjects.slab.epoch.is_flushing = false;
    drop_all(image);
    return true;
}

/* --- remapping -------------------------------------------------------------------------------- */

/* Returns the piece's new address. extent.size is the size of a mapped or stored piece. */
static void *remap(struct jetstream_index *index, const uint8_t *mapped, void *memory,
                   uint32_t *number, struct jetstream_extent extent)
{
    struct jetstream_cow_epoch *epoch = &index->subjects.slab.epoch;
    if (is_dirty(epoch, *number, &extent)) {
        bool is_mapped = jetstream_cow_is_pinned(epoch, *number, memory);
        *number = epoch->number;
        return is_mapped ? jetstream_cow_copy(index->budget, memory, extent.size) : memory;
    }
    jetstream_cow_free(epoch, index->budget, *number, memory, extent.size);
    *number = 0;
    return (void *)(uintptr_t)(mapped + (size_t)extent.unit * JETSTREAM_INDEX_UNIT);
}

void jetstream_index_remap(struct jetstream_index *index, const void *mapped, size_t size)
{
    struct jetstream_slab *slab = &index->subjects.slab;
    struct jetstream_long_subjects *names = &index->subjects.names;
    struct jetstream_cow_epoch *epoch = &slab->epoch;
    if (!mapped)
        return;
    CHECK(!epoch->is_flushing);
    for (size_t i = 0; i < slab->page_count; i++) {
        struct jetstream_slab_page *at = &slab->pages[i];
        at->data = remap(index, mapped, at->data, &at->epoch, at->extent);
    }
    for (size_t i = index->block_start; i < index->block_end; i++) {
        struct jetstream_index_block *at = &index->blocks[i];
        /* Skip other blocks, because reading the size of a mapped block may cause a disk read. */
        if (at->epoch == epoch->number)
            at->extent.size = (uint32_t)at->block->size;
        at->block = remap(index, mapped, at->block, &at->epoch, at->extent);
    }
    for (size_t i = 0; i < names->count; i++) {
        struct jetstream_long_subjects_page *at = &names->pages[i];
        at->bytes = remap(index, mapped, at->bytes, &at->epoch, at->extent);
    }
    if (epoch->mapped)
        os_map_end(epoch->mapped, epoch->mapped_size);
    budget_overhead_set(&epoch->written, 0);
    epoch->written.budget = index->budget;
    epoch->mapped = mapped;
    epoch->mapped_size = size;
}

/* Adds a mapped piece's size to *sum or, without a sum, copies the piece. Returns its address. */
static void *unmap(struct jetstream_index *index, void *memory, size_t size, size_t *sum)
{
    if (!jetstream_cow_is_pinned(&index->subjects.slab.epoch, 0, memory))
        return memory;
    if (sum) {
        *sum += size;
        return memory;
    }
    void *copy = jetstream_cow_copy(index->budget, memory, size);
    os_map_forget(memory, size);
    return copy;
}

static void unmap_all(struct jetstream_index *index, size_t *sum)
{
    struct jetstream_slab *slab = &index->subjects.slab;
    struct jetstream_long_subjects *names = &index->subjects.names;
    for (size_t i = 0; i < slab->page_count; i++)
        slab->pages[i].data = unmap(index, slab->pages[i].data, slab->pages[i].extent.size, sum);
    for (size_t i = index->block_start; i < index->block_end; i++) {
        struct jetstream_index_block *at = &index->blocks[i];
        at->block = unmap(index, at->block, at->block->size, sum);
    }
    for (size_t i = 0; i < names->count; i++)
        names->pages[i].bytes = unmap(index, names->pages[i].bytes, names->pages[i].size, sum);
}

bool jetstream_index_unmap(struct jetstream_index *index, size_t size_max)
{
    struct jetstream_cow_epoch *epoch = &index->subjects.slab.epoch;
    size_t size = 0;
    CHECK(!epoch->is_flushing);
    unmap_all(index, &size);
    if (size > size_max)
        return false;
    unmap_all(index, NULL);
    budget_overhead_set(&epoch->written, 0);
    epoch->mapped = NULL;
    epoch->mapped_size = 0;
    return true;
}

/* --- restoring -------------------------------------------------------------------------------- */

/* Returns NULL if the piece is outside the file. */
static void *piece_in(const struct jetstream_index_piece *piece, const uint8_t *mapped, size_t size)
{
    uint64_t start = (uint64_t)piece->extent.unit * JETSTREAM_INDEX_UNIT;
    bool is_there = piece->extent.unit > 0 && start <= size && piece->extent.size <= size - start;
    return is_there ? (void *)(uintptr_t)(mapped + start) : NULL;
}

static bool restore_pages(struct jetstream_slab *slab, const struct jetstream_index_image *image,
                          const uint8_t *mapped, size_t size)
{
    const struct jetstream_index_head *head = &image->head;
    if (head->page_count == 0)
        return true;
    slab->pages =
        jetstream_memory_resize(slab->budget, NULL, 0, head->page_count * sizeof(*slab->pages));
    if (!slab->pages)
        return false;
    slab->page_capacity = head->page_count;
    for (; slab->page_count < head->page_count; slab->page_count++) {
        const struct jetstream_index_piece *piece = &image->pieces[slab->page_count];
        void *page = piece_in(piece, mapped, size);
        if (!page || piece->extent.size != page_bytes(head, slab->page_count))
            return false;
        slab->pages[slab->page_count] = (struct jetstream_slab_page){
            .data = page, .generation = slab->generation, .extent = piece->extent};
    }
    slab->page_size = head->page_size;
    slab->used = head->used;
    slab->object_count = head->object_count;
    slab->sizes = head->sizes;
    memcpy(slab->free, head->free, sizeof(slab->free));
    return true;
}

static bool restore_blocks(struct jetstream_index *index, const struct jetstream_index_image *image,
                           const uint8_t *mapped, size_t size)
{
    size_t count = image->head.block_count;
    index->blocks = jetstream_memory_resize(index->budget, NULL, 0, count * sizeof(*index->blocks));
    if (!index->blocks)
        return false;
    index->block_capacity = count;
    for (; index->block_end < count; index->block_end++) {
        const struct jetstream_index_piece *piece =
            &image->pieces[image->head.page_count + index->block_end];
        void *block = piece_in(piece, mapped, size);
        if (!block || piece->extent.size < sizeof(struct jetstream_block))
            return false;
        index->blocks[index->block_end] = (struct jetstream_index_block){
            .first_seq = piece->first_seq, .block = block, .extent = piece->extent};
    }
    return true;
}

static bool restore_names(struct jetstream_subjects *subjects,
                          const struct jetstream_index_image *image, const uint8_t *mapped,
                          size_t size)
{
    struct jetstream_long_subjects *names = &subjects->names;
    const struct jetstream_index_head *head = &image->head;
    const struct jetstream_index_piece *pieces =
        image->pieces + head->page_count + head->block_count;
    if (head->names_count == 0)
        return true;
    names->pages = jetstream_memory_resize(subjects->slab.budget, NULL, 0,
                                           head->names_count * sizeof(*names->pages));
    if (!names->pages)
        return false;
    names->capacity = head->names_count;
    for (; names->count < head->names_count; names->count++) {
        const struct jetstream_extent *extent = &pieces[names->count].extent;
        void *page = piece_in(&pieces[names->count], mapped, size);
        if (!page || extent->size < JETSTREAM_LONG_SUBJECTS_HEAD_SIZE)
            return false;
        names->pages[names->count] = (struct jetstream_long_subjects_page){
            .bytes = page, .size = extent->size, .extent = *extent};
    }
    names->current = names->count - 1;
    return true;
}

struct jetstream_index *jetstream_index_restore(struct budget *budget,
                                                const struct jetstream_index_image *image,
                                                const void *mapped, size_t size)
{
    const struct jetstream_index_head *head = &image->head;
    struct jetstream_index *index = jetstream_memory_resize(budget, NULL, 0, sizeof(*index));
    if (!index)
        return NULL;
    *index = (struct jetstream_index){
        .budget = budget,
        .block_messages = head->block_messages,
        .messages = head->messages,
        .bytes = head->bytes,
        .next_seq = head->next_seq,
        .last_ms = head->last_ms,
        .subject_count = head->subject_count,
        .versions = head->versions,
        .is_time_ordered = head->is_time_ordered,
    };
    jetstream_subjects_init(&index->subjects, budget);
    index->subjects.root = head->root;
    struct jetstream_cow_epoch *epoch = &index->subjects.slab.epoch;
    *epoch = (struct jetstream_cow_epoch){
        .number = 2, .mapped = mapped, .mapped_size = size, .written.budget = budget};
    if (head->block_count == 0 || !restore_pages(&index->subjects.slab, image, mapped, size) ||
        !restore_blocks(index, image, mapped, size) ||
        !restore_names(&index->subjects, image, mapped, size)) {
        jetstream_index_release(index);
        return NULL;
    }
    for (size_t i = 0; i < head->unused_count; i++)
        jetstream_subjects_remove(&index->subjects, image->unused[i]);
    return index;
}
