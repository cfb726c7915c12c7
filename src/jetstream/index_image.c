// Captures the clean and dirty pieces of an index, and restores an index from a file.
// SPDX-License-Identifier: Apache-2.0
//
// All numbers are little-endian. Any layout change must also change VERSION in shelf.c.
//
// Head, 232 bytes: messages u64, their bytes u64, next_seq u64, last_ms i64, subject_count u64,
// versions u64, root of the subject tree u64, sizes u64 and free u32[33] (free lists: cells.h),
// block_messages u32, page_count u32, page_size u32 (of the last page, in cells), used u32 (cells
// of the last page), piece_count u32 (slab objects), is_timely u32, block_count u32, unused_count
// u32, names_count u32 (pages of long subjects; earlier versions write 0 and reject any other
// value, because their directory has no such pieces). See index_state.h and cells.h for the meaning
// of the fields.
//
// A page has 512 cells of 8 bytes; the last page has page_size cells. Cells are free, or hold tree
// nodes (subjects.c) or chains (subjects.h): last_seq u64, first_block u32, count u32, open_entry
// u16, name_size u16, name. For a name of more than 232 bytes, the chain holds its location
// instead: page u32, byte offset u32. names.c manages those pages.
//
// A block (block.h) has 144 bytes plus data: first_seq u64, time_min_ms i64, time_max_ms i64, bytes
// u64, version u64, size u64, number u32, size_min u32, span u32, rows u16, row_capacity u16, live
// u16, low u16, entries u16, entry_capacity u16; for each of the 9 fields start u32, stride u16,
// bits u16; then the bit-packed data.
#include "jetstream/index_image.h"

#include <stddef.h>

#include "jetstream/index_state.h"
#include "jetstream/memory.h"
#include "os/map.h"

_Static_assert(sizeof(struct jetstream_index_head) == 232, "layout of the file");
_Static_assert(sizeof(struct jetstream_index_piece) == 24, "layout of the file");
_Static_assert(COUNT_OF(((struct jetstream_index_head *)0)->free) == JETSTREAM_CELLS_PIECE_MAX + 1,
               "layout of the file");
_Static_assert(JETSTREAM_CELLS_PAGE_SIZE == 512, "layout of the file");
_Static_assert(offsetof(struct jetstream_chain, name) == 20, "layout of the file");
_Static_assert(JETSTREAM_BLOCK_FIELDS == 9, "layout of the file");
_Static_assert(offsetof(struct jetstream_block, fields) == 72, "layout of the file");

#define ENDED_AT_ONCE     1024 /* pieces */
#define WRITTEN_FOR_ADDED 4    /* maximum bytes of pieces per byte of new messages */

static size_t page_bytes(const struct jetstream_index_head *head, size_t page)
{
    return (page + 1 == head->page_count ? head->page_size : JETSTREAM_CELLS_PAGE_SIZE) *
           sizeof(uint64_t);
}

/* --- capturing an image ----------------------------------------------------------------------- */

bool jetstream_index_cut_is_cheap(const struct jetstream_index *index)
{
    size_t count = index->subjects.cells.page_count + index->subjects.names.count +
                   index->block_end - index->block_start;
    size_t size = index->subjects.cells.edition.size + count * sizeof(struct jetstream_index_piece);
    return size <= index->added * WRITTEN_FOR_ADDED;
}

/* A mapped piece keeps its epoch, so it is also dirty if it has no location in the file. */
static bool is_new(const struct jetstream_edition *edition, uint32_t number,
                   const struct jetstream_copy *copy)
{
    return number == edition->number || copy->unit == 0;
}

static void renew(const struct jetstream_edition *edition, const void *memory, uint32_t *number,
                  struct jetstream_copy *copy)
{
    copy->unit = 0;
    if (!jetstream_edition_keeps(edition, *number, memory))
        *number = edition->number;
}

void jetstream_index_cut_anew(struct jetstream_index *index)
{
    struct jetstream_cells *cells = &index->subjects.cells;
    struct jetstream_names *names = &index->subjects.names;
    for (size_t i = 0; i < cells->page_count; i++)
        renew(&cells->edition, cells->pages[i].data, &cells->pages[i].edition,
              &cells->pages[i].copy);
    for (size_t i = index->block_start; i < index->block_end; i++)
        renew(&cells->edition, index->blocks[i].block, &index->blocks[i].edition,
              &index->blocks[i].copy);
    for (size_t i = 0; i < names->count; i++)
        renew(&cells->edition, names->pages[i].bytes, &names->pages[i].edition,
              &names->pages[i].copy);
}

static struct jetstream_index_head head_of(const struct jetstream_index *index)
{
    const struct jetstream_cells *cells = &index->subjects.cells;
    struct jetstream_index_head head = {
        .messages = index->messages,
        .bytes = index->bytes,
        .next_seq = index->next_seq,
        .last_ms = index->last_ms,
        .subject_count = index->subject_count,
        .versions = index->versions,
        .root = index->subjects.root,
        .sizes = cells->sizes,
        .block_messages = index->block_messages,
        .page_count = cells->page_count,
        .page_size = cells->page_size,
        .used = cells->used,
        .piece_count = cells->piece_count,
        .is_timely = index->is_timely,
        .block_count = (uint32_t)(index->block_end - index->block_start),
        .names_count = index->subjects.names.count,
    };
    memcpy(head.free, cells->free, sizeof(head.free));
    return head;
}

/* Returns true if the subject at this position of the removal log is kept only for the log. */
static bool is_unused(const struct jetstream_index *index, uint64_t at)
{
    uint32_t subject = index->log[at % index->log_capacity].subject;
    const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
    return chain->count == 0 && chain->first_block == (uint32_t)at;
}

static void count_news(const struct jetstream_index *index, struct jetstream_index_cut *cut)
{
    const struct jetstream_cells *cells = &index->subjects.cells;
    const struct jetstream_names *names = &index->subjects.names;
    for (size_t i = 0; i < names->count; i++)
        cut->new_count += is_new(&cells->edition, names->pages[i].edition, &names->pages[i].copy);
    for (size_t i = 0; i < cells->page_count; i++)
        cut->new_count += is_new(&cells->edition, cells->pages[i].edition, &cells->pages[i].copy);
    for (size_t i = index->block_start; i < index->block_end; i++)
        cut->new_count += is_new(&cells->edition, index->blocks[i].edition, &index->blocks[i].copy);
    for (uint64_t i = index->log_start; i < index->log_end && index->log_capacity > 0; i++)
        cut->head.unused_count += is_unused(index, i);
}

static void *make(const struct jetstream_index_cut *cut, size_t count, size_t size)
{
    return jetstream_memory_resize(cut->budget, NULL, 0, MAX(count, (size_t)1) * size);
}

static void drop(const struct jetstream_index_cut *cut, void *memory, size_t count, size_t size)
{
    if (memory)
        (void)jetstream_memory_resize(cut->budget, memory, MAX(count, (size_t)1) * size, 0);
}

static void drop_all(struct jetstream_index_cut *cut)
{
    drop(cut, cut->pieces, cut->count, sizeof(*cut->pieces));
    drop(cut, cut->news, cut->new_count, sizeof(*cut->news));
    drop(cut, cut->unused, cut->head.unused_count, sizeof(*cut->unused));
    *cut = (struct jetstream_index_cut){.budget = cut->budget};
}

static void fill(const struct jetstream_index *index, struct jetstream_index_cut *cut)
{
    const struct jetstream_cells *cells = &index->subjects.cells;
    const struct jetstream_names *names = &index->subjects.names;
    struct jetstream_index_piece *piece = cut->pieces;
    struct jetstream_index_dirty *new = cut->news;
    for (size_t i = 0; i < cells->page_count; i++, piece++) {
        *piece = (struct jetstream_index_piece){.copy = cells->pages[i].copy};
        if (!is_new(&cells->edition, cells->pages[i].edition, &cells->pages[i].copy))
            continue;
        piece->copy = (struct jetstream_copy){.size = (uint32_t)page_bytes(&cut->head, i)};
        *new ++ = (struct jetstream_index_dirty){i, cells->pages[i].data};
    }
    for (size_t i = index->block_start; i < index->block_end; i++, piece++) {
        const struct jetstream_index_block *at = &index->blocks[i];
        *piece = (struct jetstream_index_piece){.copy = at->copy, .first_seq = at->first_seq};
        if (!is_new(&cells->edition, at->edition, &at->copy))
            continue;
        piece->copy = (struct jetstream_copy){.size = (uint32_t)at->block->size};
        *new ++ = (struct jetstream_index_dirty){(size_t)(piece - cut->pieces), at->block};
    }
    for (size_t i = 0; i < names->count; i++, piece++) {
        const struct jetstream_names_page *at = &names->pages[i];
        *piece = (struct jetstream_index_piece){.copy = at->copy};
        if (!is_new(&cells->edition, at->edition, &at->copy))
            continue;
        piece->copy = (struct jetstream_copy){.size = at->size};
        *new ++ = (struct jetstream_index_dirty){(size_t)(piece - cut->pieces), at->bytes};
    }
    uint32_t *unused = cut->unused;
    for (uint64_t i = index->log_start; i < index->log_end && index->log_capacity > 0; i++)
        if (is_unused(index, i))
            *unused++ = index->log[i % index->log_capacity].subject;
}

bool jetstream_index_cut(struct jetstream_index *index, struct jetstream_index_cut *out)
{
    struct jetstream_edition *edition = &index->subjects.cells.edition;
    if (edition->is_leaving)
        return false;
    *out = (struct jetstream_index_cut){
        .budget = index->budget, .edition = *edition, .head = head_of(index)};
    count_news(index, out);
    out->count = jetstream_index_head_pieces(&out->head);
    out->pieces = make(out, out->count, sizeof(*out->pieces));
    out->news = make(out, out->new_count, sizeof(*out->news));
    out->unused = make(out, out->head.unused_count, sizeof(*out->unused));
    if (!out->pieces || !out->news || !out->unused) {
        drop_all(out);
        return false;
    }
    fill(index, out);
    edition->number++;
    edition->is_leaving = true;
    edition->size = 0;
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

/* A piece not modified since the capture becomes clean, or moves to the next image if not
 * written. */
static void settle(struct jetstream_edition *edition, const struct jetstream_copy *copy,
                   uint32_t *number, struct jetstream_copy *out)
{
    bool is_mapped = *number + 1 != edition->number;
    *out = *copy;
    if (!is_mapped)
        *number = copy->unit > 0 ? JETSTREAM_EDITION_STORED : edition->number;
    edition->size += copy->unit > 0 ? 0 : copy->size;
}

/* Returns false if the piece is no longer in the index. */
static bool settle_page(struct jetstream_index *index, const struct jetstream_index_dirty *new,
                        const struct jetstream_copy *copy)
{
    struct jetstream_cells *cells = &index->subjects.cells;
    struct jetstream_page *page = new->piece < cells->page_count ? &cells->pages[new->piece] : NULL;
    if (!page || page->data != new->memory)
        return false;
    settle(&cells->edition, copy, &page->edition, &page->copy);
    return true;
}

static bool settle_block(struct jetstream_index *index, const struct jetstream_index_dirty *new,
                         const struct jetstream_copy *copy)
{
    size_t place = place_of(index, new->memory);
    struct jetstream_index_block *at = place == SIZE_MAX ? NULL : &index->blocks[place];
    if (at)
        settle(&index->subjects.cells.edition, copy, &at->edition, &at->copy);
    return at;
}

static bool settle_names(struct jetstream_index *index, const struct jetstream_index_dirty *new,
                         size_t number, const struct jetstream_copy *copy)
{
    const struct jetstream_names *names = &index->subjects.names;
    struct jetstream_names_page *page = number < names->count ? &names->pages[number] : NULL;
    if (!page || page->bytes != new->memory)
        return false;
    settle(&index->subjects.cells.edition, copy, &page->edition, &page->copy);
    return true;
}

static bool settle_piece(struct jetstream_index *index, const struct jetstream_index_head *head,
                         const struct jetstream_index_dirty *new, const struct jetstream_copy *copy)
{
    size_t names_from = (size_t)head->page_count + head->block_count;
    if (new->piece < head->page_count)
        return settle_page(index, new, copy);
    if (new->piece < names_from)
        return settle_block(index, new, copy);
    return settle_names(index, new, new->piece - names_from, copy);
}

bool jetstream_index_cut_end(struct jetstream_index *index, struct jetstream_index_cut *cut,
                             bool is_written)
{
    size_t end = MIN(cut->ended + ENDED_AT_ONCE, cut->new_count);
    for (; cut->ended < end; cut->ended++) {
        const struct jetstream_index_dirty *new = &cut->news[cut->ended];
        struct jetstream_copy copy = cut->pieces[new->piece].copy;
        copy.unit = is_written ? copy.unit : 0;
        if (!index || !settle_piece(index, &cut->head, new, &copy)) /* mapped memory is not freed */
            jetstream_edition_free(&cut->edition, cut->budget, 0, (void *)(uintptr_t) new->memory,
                                   copy.size);
    }
    if (cut->ended < cut->new_count)
        return false;
    if (index)
        index->subjects.cells.edition.is_leaving = false;
    drop_all(cut);
    return true;
}

/* --- remapping -------------------------------------------------------------------------------- */

/* Returns the piece's new address. extent.size is the size of a mapped or stored piece. */
static void *remap(struct jetstream_index *index, const uint8_t *mapped, void *memory,
                   uint32_t *number, struct jetstream_copy copy)
{
    struct jetstream_edition *edition = &index->subjects.cells.edition;
    if (is_new(edition, *number, &copy)) {
        bool is_mapped = jetstream_edition_keeps(edition, *number, memory);
        *number = edition->number;
        return is_mapped ? jetstream_edition_copy(index->budget, memory, copy.size) : memory;
    }
    jetstream_edition_free(edition, index->budget, *number, memory, copy.size);
    *number = 0;
    return (void *)(uintptr_t)(mapped + (size_t)copy.unit * JETSTREAM_INDEX_UNIT);
}

void jetstream_index_remap(struct jetstream_index *index, const void *mapped, size_t size)
{
    struct jetstream_cells *cells = &index->subjects.cells;
    struct jetstream_names *names = &index->subjects.names;
    struct jetstream_edition *edition = &cells->edition;
    if (!mapped)
        return;
    CHECK(!edition->is_leaving);
    for (size_t i = 0; i < cells->page_count; i++) {
        struct jetstream_page *at = &cells->pages[i];
        at->data = remap(index, mapped, at->data, &at->edition, at->copy);
    }
    for (size_t i = index->block_start; i < index->block_end; i++) {
        struct jetstream_index_block *at = &index->blocks[i];
        if (at->edition == edition->number) /* touching other blocks may cause a disk read */
            at->copy.size = (uint32_t)at->block->size;
        at->block = remap(index, mapped, at->block, &at->edition, at->copy);
    }
    for (size_t i = 0; i < names->count; i++) {
        struct jetstream_names_page *at = &names->pages[i];
        at->bytes = remap(index, mapped, at->bytes, &at->edition, at->copy);
    }
    if (edition->mapped)
        os_map_end(edition->mapped, edition->mapped_size);
    budget_overhead_set(&edition->written, 0);
    edition->written.budget = index->budget;
    edition->mapped = mapped;
    edition->mapped_size = size;
}

/* --- restoring -------------------------------------------------------------------------------- */

/* Returns NULL if the piece is outside the file. */
static void *piece_in(const struct jetstream_index_piece *piece, const uint8_t *mapped, size_t size)
{
    uint64_t start = (uint64_t)piece->copy.unit * JETSTREAM_INDEX_UNIT;
    bool is_there = piece->copy.unit > 0 && start <= size && piece->copy.size <= size - start;
    return is_there ? (void *)(uintptr_t)(mapped + start) : NULL;
}

static bool restore_pages(struct jetstream_cells *cells, const struct jetstream_index_cut *cut,
                          const uint8_t *mapped, size_t size)
{
    const struct jetstream_index_head *head = &cut->head;
    if (head->page_count == 0)
        return true;
    cells->pages =
        jetstream_memory_resize(cells->budget, NULL, 0, head->page_count * sizeof(*cells->pages));
    if (!cells->pages)
        return false;
    cells->page_capacity = head->page_count;
    for (; cells->page_count < head->page_count; cells->page_count++) {
        const struct jetstream_index_piece *piece = &cut->pieces[cells->page_count];
        void *page = piece_in(piece, mapped, size);
        if (!page || piece->copy.size != page_bytes(head, cells->page_count))
            return false;
        cells->pages[cells->page_count] = (struct jetstream_page){
            .data = page, .generation = cells->generation, .copy = piece->copy};
    }
    cells->page_size = head->page_size;
    cells->used = head->used;
    cells->piece_count = head->piece_count;
    cells->sizes = head->sizes;
    memcpy(cells->free, head->free, sizeof(cells->free));
    return true;
}

static bool restore_blocks(struct jetstream_index *index, const struct jetstream_index_cut *cut,
                           const uint8_t *mapped, size_t size)
{
    size_t count = cut->head.block_count;
    index->blocks = jetstream_memory_resize(index->budget, NULL, 0, count * sizeof(*index->blocks));
    if (!index->blocks)
        return false;
    index->block_capacity = count;
    for (; index->block_end < count; index->block_end++) {
        const struct jetstream_index_piece *piece =
            &cut->pieces[cut->head.page_count + index->block_end];
        void *block = piece_in(piece, mapped, size);
        if (!block || piece->copy.size < sizeof(struct jetstream_block))
            return false;
        index->blocks[index->block_end] = (struct jetstream_index_block){
            .first_seq = piece->first_seq, .block = block, .copy = piece->copy};
    }
    return true;
}

static bool restore_names(struct jetstream_subjects *subjects,
                          const struct jetstream_index_cut *cut, const uint8_t *mapped, size_t size)
{
    struct jetstream_names *names = &subjects->names;
    const struct jetstream_index_head *head = &cut->head;
    const struct jetstream_index_piece *pieces = cut->pieces + head->page_count + head->block_count;
    if (head->names_count == 0)
        return true;
    names->pages = jetstream_memory_resize(subjects->cells.budget, NULL, 0,
                                           head->names_count * sizeof(*names->pages));
    if (!names->pages)
        return false;
    names->capacity = head->names_count;
    for (; names->count < head->names_count; names->count++) {
        const struct jetstream_copy *copy = &pieces[names->count].copy;
        void *page = piece_in(&pieces[names->count], mapped, size);
        if (!page || copy->size < JETSTREAM_NAMES_HEAD_SIZE)
            return false;
        names->pages[names->count] =
            (struct jetstream_names_page){.bytes = page, .size = copy->size, .copy = *copy};
    }
    names->current = names->count - 1;
    return true;
}

struct jetstream_index *jetstream_index_restore(struct budget *budget,
                                                const struct jetstream_index_cut *cut,
                                                const void *mapped, size_t size)
{
    const struct jetstream_index_head *head = &cut->head;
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
        .is_timely = head->is_timely,
    };
    jetstream_subjects_init(&index->subjects, budget);
    index->subjects.root = head->root;
    struct jetstream_edition *edition = &index->subjects.cells.edition;
    *edition = (struct jetstream_edition){
        .number = 2, .mapped = mapped, .mapped_size = size, .written.budget = budget};
    if (head->block_count == 0 || !restore_pages(&index->subjects.cells, cut, mapped, size) ||
        !restore_blocks(index, cut, mapped, size) ||
        !restore_names(&index->subjects, cut, mapped, size)) {
        jetstream_index_release(index);
        return NULL;
    }
    for (size_t i = 0; i < head->unused_count; i++)
        jetstream_subjects_remove(&index->subjects, cut->unused[i]);
    return index;
}
