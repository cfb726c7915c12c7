// Loads the catalogue: the newest good snapshot and all changes since.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/endian.h"
#include "store/catalogue/catalogue_state.h"

struct numbers {
    uint64_t *items;
    size_t count;
    size_t capacity;
};

struct load {
    struct catalogue *catalogue;
    struct catalogue_pair pair;
    struct numbers snapshots;
    struct numbers changes;
    struct diag *diag;
    uint64_t expected;  /* sequence of the next change */
    uint64_t good_size; /* bytes of the current file that have been applied */
    uint64_t entry_count;
    enum err err;
    bool has_failed; /* a read, so that a loss is not certain */
};

static void number_add(struct load *load, struct numbers *numbers, uint64_t number)
{
    if (number == 0)
        return;
    if (numbers->count == numbers->capacity) {
        size_t capacity = numbers->capacity ? numbers->capacity * 2 : 16;
        uint64_t *items = realloc(numbers->items, capacity * sizeof(*items));
        if (!items) {
            load->err = ERR_NO_MEMORY;
            return;
        }
        numbers->items = items;
        numbers->capacity = capacity;
    }
    numbers->items[numbers->count++] = number;
}

static void file_found(void *arg, const char *name, bool is_directory)
{
    struct load *load = arg;
    if (is_directory)
        return;
    number_add(load, &load->snapshots, catalogue_pair_number(name, true));
    number_add(load, &load->changes, catalogue_pair_number(name, false));
}

static int number_compare(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return left < right ? -1 : left > right;
}

/* An original and its copy have one number, which stays once. */
static void numbers_sort(struct numbers *numbers)
{
    size_t kept = 0;
    if (numbers->count > 0)
        qsort(numbers->items, numbers->count, sizeof(*numbers->items), number_compare);
    for (size_t i = 0; i < numbers->count; i++) {
        if (kept == 0 || numbers->items[kept - 1] != numbers->items[i])
            numbers->items[kept++] = numbers->items[i];
    }
    numbers->count = kept;
}

/* ERR_CORRUPT when the body is not what its head says. */
static enum err group_apply(struct load *load, const struct journal_scan_step *step)
{
    struct slice body = step->body;
    for (uint32_t i = 0; i < step->head.entry_count; i++) {
        if (body.size < CATALOGUE_ENTRY_HEAD_SIZE)
            return ERR_CORRUPT;
        uint64_t key_size = le32_get(body.data);
        uint64_t value_size = le32_get(body.data + 4);
        bool is_deleted = value_size == CATALOGUE_VALUE_DELETED;
        uint64_t size = CATALOGUE_ENTRY_HEAD_SIZE + key_size + (is_deleted ? 0 : value_size);
        if (key_size == 0 || size > body.size || key_size > CATALOGUE_BYTES_MAX ||
            (!is_deleted && value_size > CATALOGUE_BYTES_MAX))
            return ERR_CORRUPT;
        const uint8_t *key = body.data + CATALOGUE_ENTRY_HEAD_SIZE;
        struct slice value = is_deleted ? SLICE_NULL : slice_make(key + key_size, value_size);
        struct catalogue_item *item = catalogue_item_new(slice_make(key, key_size), value);
        if (!item)
            return ERR_NO_MEMORY;
        enum err err = catalogue_apply(load->catalogue, item);
        if (err != ERR_OK)
            return err;
        body = slice_make(body.data + size, body.size - size);
        load->entry_count++;
    }
    return body.size == 0 ? ERR_OK : ERR_CORRUPT;
}

static enum err corrupt(struct load *load)
{
    const struct catalogue_pair *pair = &load->pair;
    diag_set(load->diag,
             "catalogue file %s-%016llx is damaged or incomplete after byte %llu, and %s",
             catalogue_pair_kind(pair->name.is_snapshot, CATALOGUE_ORIGINAL),
             (unsigned long long)pair->name.number, (unsigned long long)load->good_size,
             pair->sides[CATALOGUE_COPY].fd < 0 ? "it has no copy" : "so is its copy");
    return ERR_CORRUPT;
}

/* Groups without a gap from 1 on, and the last says how many entries there were. */
static enum err snapshot_scan(struct load *load)
{
    struct catalogue_pair *pair = &load->pair;
    const struct journal_scan_step *step = NULL;
    bool is_whole = false;
    enum err err;
    if (!pair->head || pair->head->sequence != 1 || pair->head->body_size == 0)
        return ERR_CORRUPT;
    load->entry_count = 0;
    load->expected = pair->head->body_size;
    for (uint64_t sequence = 1; (err = catalogue_pair_next(pair, &step)) == ERR_OK; sequence++) {
        if (is_whole || step->sequence != sequence)
            return ERR_CORRUPT;
        is_whole = step->head.entry_count == 0;
        if (is_whole && (step->body.size != 8 || le64_get(step->body.data) != load->entry_count))
            return ERR_CORRUPT;
        err = is_whole ? ERR_OK : group_apply(load, step);
        if (err != ERR_OK)
            return err;
        load->good_size = step->end;
    }
    if (err != ERR_NOT_FOUND)
        return err;
    return is_whole ? ERR_OK : ERR_CORRUPT;
}

/* A good group that is not the one expected means that changes are missing. Nothing good at the end
 * is what a crash leaves. */
static enum err changes_scan(struct load *load)
{
    const struct journal_scan_step *step = NULL;
    enum err err;
    while ((err = catalogue_pair_next(&load->pair, &step)) == ERR_OK) {
        err = step->sequence == load->expected ? group_apply(load, step) : ERR_CORRUPT;
        if (err != ERR_OK)
            return err;
        load->expected++;
        load->good_size = step->end;
        load->catalogue->last = step->head;
    }
    if (err != ERR_NOT_FOUND)
        return err;
    return catalogue_pair_lacks(&load->pair, load->expected) ? ERR_CORRUPT : ERR_OK;
}

/* A crash or an earlier release leaves a copy without its end. Everything else is damage. */
static enum err flaw_note(struct load *load)
{
    const struct catalogue_pair *pair = &load->pair;
    const struct catalogue_side *original = &pair->sides[CATALOGUE_ORIGINAL];
    const struct catalogue_side *copy = &pair->sides[CATALOGUE_COPY];
    if (!original->is_incomplete && !copy->is_incomplete && !pair->is_superseded)
        return ERR_OK;
    struct catalogue_flaw *flaw = malloc(sizeof(*flaw));
    if (!flaw)
        return ERR_NO_MEMORY;
    *flaw = (struct catalogue_flaw){
        .next = load->catalogue->flaws,
        .name = pair->name,
        .is_damaged = {original->is_incomplete, copy->is_incomplete && copy->is_damaged},
        .is_superseded = pair->is_superseded,
    };
    load->catalogue->flaws = flaw;
    return ERR_OK;
}

static enum err file_load(struct load *load, const struct catalogue_pair_name *name)
{
    struct catalogue *catalogue = load->catalogue;
    load->pair = (struct catalogue_pair){.os = catalogue->os, .dir = catalogue->dir, .name = *name};
    load->good_size = 0;
    enum err err = catalogue_pair_open(&load->pair);
    if (err == ERR_OK)
        err = name->is_snapshot ? snapshot_scan(load) : changes_scan(load);
    if (err == ERR_OK)
        err = flaw_note(load);
    load->has_failed |= load->pair.sides[CATALOGUE_ORIGINAL].scan.has_failed ||
                        load->pair.sides[CATALOGUE_COPY].scan.has_failed;
    if (err == ERR_CORRUPT)
        err = corrupt(load);
    else if (err != ERR_OK)
        diag_set(load->diag, "catalogue file %s/%s-%016llx or its copy: %s", catalogue->dir,
                 catalogue_pair_kind(name->is_snapshot, CATALOGUE_ORIGINAL),
                 (unsigned long long)name->number, err_text(err));
    catalogue->snapshot_bytes = name->is_snapshot ? load->good_size : catalogue->snapshot_bytes;
    catalogue->changes_bytes += name->is_snapshot ? 0 : load->good_size;
    catalogue->changes_count += !name->is_snapshot;
    catalogue_pair_close(&load->pair);
    return err;
}

/* The sequence with which a changes file or its copy begins; 0: unknown. */
static uint64_t sequence_first(const struct catalogue *catalogue, uint64_t number,
                               enum catalogue_role role)
{
    struct os *os = catalogue->os;
    uint8_t bytes[JOURNAL_HEAD_SIZE];
    struct journal_head head = {0};
    char *path = catalogue_path(catalogue->dir, catalogue_pair_kind(false, role), number);
    int fd = path ? os->ops->open(os, path, OS_OPEN_READ) : -1;
    free(path);
    if (fd < 0)
        return 0;
    if (os->ops->pread(os, fd, bytes, sizeof(bytes), 0) == (ssize_t)sizeof(bytes))
        (void)journal_head_get(bytes, JOURNAL_MAGIC_CHANGES, &head);
    os->ops->close(os, fd);
    return head.sequence;
}

/* The snapshot (0: none) and what came after it. */
static enum err load_from(struct load *load, uint64_t snapshot)
{
    struct catalogue *catalogue = load->catalogue;
    uint64_t seed = core_random(catalogue->core);
    catalogue_clear(catalogue);
    map_init(&catalogue->map, seed);
    catalogue->snapshot_number = snapshot;
    catalogue->snapshot_bytes = catalogue->changes_bytes = 0;
    catalogue->changes_count = 0;
    load->expected = 1;
    catalogue->last = (struct journal_head){0};
    catalogue_flaws_free(catalogue);
    struct catalogue_pair_name name = {.is_snapshot = true, .number = snapshot};
    enum err err = snapshot ? file_load(load, &name) : ERR_OK;
    for (size_t i = 0; i < load->changes.count && err == ERR_OK; i++) {
        if (load->changes.items[i] < snapshot)
            continue;
        name = (struct catalogue_pair_name){.number = load->changes.items[i]};
        if (i + 1 < load->changes.count) {
            uint64_t next = load->changes.items[i + 1];
            name.sequence_limit = sequence_first(catalogue, next, CATALOGUE_ORIGINAL);
            name.is_limit_certain =
                sequence_first(catalogue, next, CATALOGUE_COPY) == name.sequence_limit;
        }
        err = file_load(load, &name);
    }
    return err;
}

/* From the newest snapshot, or from the one before when that is damaged. A snapshot is made when
 * its changes file has a group: what does not reach that far is not all. */
static enum err load_best(struct load *load, struct diag *diag)
{
    struct logger *logger = core_logger(load->catalogue->core);
    size_t count = load->snapshots.count;
    uint64_t newest = count > 0 ? load->snapshots.items[count - 1] : 0;
    struct diag words = {{0}};
    enum err err = ERR_CORRUPT;
    load->diag = &words;
    for (size_t i = count + 1; i > 0 && err == ERR_CORRUPT; i--) {
        err = load_from(load, i > 1 ? load->snapshots.items[i - 2] : 0);
        if (err == ERR_OK && load->catalogue->last.number < newest) {
            diag_set(&words, "catalogue file changes-%016llx is missing or damaged",
                     (unsigned long long)newest);
            err = ERR_CORRUPT;
        }
        if (err != ERR_OK)
            log_error(logger, "store", "%s", words.text);
        if (err != ERR_OK && i == count + 1)
            diag_set(diag, "%s", words.text);
        else if (err == ERR_OK && i <= count)
            log_warn(logger, "store", "catalogue recovered without its newest snapshot");
    }
    load->diag = NULL;
    if (err != ERR_CORRUPT || !load->has_failed)
        return err;
    diag_set(diag,
             "the disk cannot read the catalogue in %s. Start again when the disk works, and use "
             "--recover catalogue only if the error is permanent",
             load->catalogue->dir);
    return ERR_IO;
}

enum err catalogue_load(struct catalogue *catalogue, struct diag *diag)
{
    struct load load = {.catalogue = catalogue, .diag = diag};
    struct os *os = catalogue->os;
    int error = os->ops->list(os, catalogue->dir, file_found, &load);
    enum err err = error < 0 ? err_from_errno(-error) : load.err;
    if (err != ERR_OK) {
        diag_set(diag, "catalogue %s: %s", catalogue->dir, err_text(err));
        goto out;
    }
    numbers_sort(&load.snapshots);
    numbers_sort(&load.changes);
    err = load_best(&load, diag);
    if (err == ERR_OK)
        err = catalogue_end_check(catalogue, diag);
    if (err != ERR_OK)
        goto out;
    catalogue->sequence_next = load.expected;
    catalogue->number_next = 1;
    if (load.snapshots.count > 0)
        catalogue->number_next = load.snapshots.items[load.snapshots.count - 1] + 1;
    if (load.changes.count > 0)
        catalogue->number_next =
            MAX(catalogue->number_next, load.changes.items[load.changes.count - 1] + 1);
out:
    free(load.snapshots.items);
    free(load.changes.items);
    return err;
}

/* --- repair --- */

void catalogue_flaws_free(struct catalogue *catalogue)
{
    while (catalogue->flaws) {
        struct catalogue_flaw *flaw = catalogue->flaws;
        catalogue->flaws = flaw->next;
        free(flaw);
    }
}

static void flaw_log(const struct catalogue *catalogue, const struct catalogue_flaw *flaw)
{
    struct logger *logger = core_logger(catalogue->core);
    for (enum catalogue_role i = 0; i < CATALOGUE_ROLE_COUNT; i++) {
        const char *kind = catalogue_pair_kind(flaw->name.is_snapshot, i);
        unsigned long long number = flaw->name.number;
        if (flaw->is_damaged[i])
            log_warn(logger, "store",
                     "a catalogue file is damaged and is repaired from its other copy "
                     "file=%s/%s-%016llx",
                     catalogue->dir, kind, number);
        if (flaw->is_superseded && i == CATALOGUE_ORIGINAL)
            log_error(logger, "store",
                      "an earlier release has continued a damaged catalogue file; the changes that "
                      "it did not find are lost file=%s/%s-%016llx",
                      catalogue->dir, kind, number);
    }
}

void catalogue_repair(struct catalogue *catalogue)
{
    struct os *os = catalogue->os;
    for (const struct catalogue_flaw *flaw = catalogue->flaws; flaw; flaw = flaw->next) {
        flaw_log(catalogue, flaw);
        enum err err = catalogue_pair_repair(os, catalogue->dir, &flaw->name);
        if (err != ERR_OK)
            catalogue_copy_failed(catalogue, err);
    }
    if (catalogue->flaws && os->ops->fsync(os, catalogue->dir_fd) < 0)
        catalogue_copy_failed(catalogue, ERR_IO);
    catalogue_flaws_free(catalogue);
    if (catalogue->is_end_stale && catalogue->last.sequence > 0 &&
        catalogue->last.sequence + 1 == catalogue->sequence_next)
        catalogue_end_put(catalogue, &catalogue->last);
}
