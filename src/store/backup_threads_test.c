// Tests that a backup preserves the causal order of appends across cores.
// SPDX-License-Identifier: Apache-2.0
// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
// clang-format on
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "lib/record/build.h"
#include "store/store.h"

#define BACKUP_COUNT 40
#define CORE_COUNT   8
#define TOKEN_COUNT  16

/* Tokens circulate: each is appended on one core and, once durable, on the next. No log therefore
 * has more records than the previous one, and the first leads the last by at most the number of
 * tokens. */
struct token {
    struct core_message message;
    struct store_append append;
    struct world *w;
    unsigned core;
};

struct world {
    struct os *os;
    struct reactor *reactor;
    struct store *store;
    struct budget budget;
    struct slice batch;
    struct store_log *logs[CORE_COUNT];
    struct token tokens[TOKEN_COUNT];
    unsigned retired_count;
    char dir[64];
    unsigned backup_count;
    bool is_backed_up;           /* a backup is in progress */
    int64_t done;                /* records acknowledged in the first log */
    int64_t asked[BACKUP_COUNT]; /* value of done when each backup was requested */
};

static const struct store_log_config config = {
    .segment_size_bytes = 1 << 20,
    .segment_ms = INT64_MAX / 2,
    .retention_ms = -1,
    .retention_bytes = -1,
    .index_interval_bytes = 4096,
    .flush_messages = INT64_MAX,
    .flush_ms = INT64_MAX,
};

static void file_copy(struct world *w, const struct store_backup_file *file)
{
    const struct os_ops *ops = w->os->ops;
    char from[256], to[256];
    static uint8_t bytes[65536];
    (void)snprintf(from, sizeof(from), "%s/data/%s", w->dir, file->path);
    (void)snprintf(to, sizeof(to), "%s/%u/%s", w->dir, w->backup_count, file->path);
    int in = ops->open(w->os, from, OS_OPEN_READ);
    int out = ops->open(w->os, to, OS_OPEN_WRITE | OS_OPEN_CREATE);
    assert_true(in >= 0 && out >= 0);
    for (uint64_t at = 0; at < file->size;) {
        ssize_t got = ops->pread(w->os, in, bytes, MIN(file->size - at, sizeof(bytes)), at);
        struct iovec part = {bytes, (size_t)got};
        assert_true(got > 0);
        assert_int_equal(ops->pwritev(w->os, out, &part, 1, at), got);
        at += (uint64_t)got;
    }
    ops->close(w->os, in);
    ops->close(w->os, out);
}

static void is_cut(void *arg, enum err err, const struct store_backup *backup)
{
    static const char *const folders[] = {"", "/journal", "/catalogue", "/logs"};
    struct world *w = arg;
    char path[256];
    assert_int_equal(err, ERR_OK);
    for (size_t i = 0; i < COUNT_OF(folders); i++) {
        (void)snprintf(path, sizeof(path), "%s/%u%s", w->dir, w->backup_count, folders[i]);
        assert_int_equal(w->os->ops->mkdir(w->os, path), 0);
    }
    for (size_t i = 0; i < backup->file_count; i++)
        file_copy(w, &backup->files[i]);
    store_backup_end(w->store);
    w->is_backed_up = false;
    w->backup_count++;
}

static void backup_next(struct world *w)
{
    if (w->is_backed_up || w->backup_count == BACKUP_COUNT)
        return;
    w->is_backed_up = true;
    w->asked[w->backup_count] = w->done;
    assert_int_equal(store_backup_start(w->store, is_cut, w), ERR_OK);
}

static void appended(struct store_append *append)
{
    struct token *token = CONTAINER_OF(append, struct token, append);
    struct core *core = reactor_core(token->w->reactor, token->core);
    assert_int_equal(append->result, ERR_OK);
    if (token->core == 0) {
        token->w->done = append->base_offset + 1;
        backup_next(token->w);
    }
    token->core = (token->core + 1) % CORE_COUNT;
    core_send(core, token->core, &token->message);
}

static void append_next(struct core *core, struct core_message *message)
{
    struct token *token = CONTAINER_OF(message, struct token, message);
    struct world *w = token->w;
    if (token->core == 0 && w->backup_count == BACKUP_COUNT) {
        if (++w->retired_count == TOKEN_COUNT)
            reactor_stop(w->reactor);
        return;
    }
    struct buf *buf = buf_pool_get(core_buffers(core), w->batch.size);
    memcpy(buf->data, w->batch.data, w->batch.size);
    token->append =
        (struct store_append){.batch = {buf, 0, (uint32_t)w->batch.size}, .done = appended};
    assert_int_equal(batch_header_read(w->batch, &token->append.header), ERR_OK);
    assert_int_equal(store_log_append(w->logs[token->core], &token->append), ERR_OK);
    buf_unref(buf);
}

static void is_founded(void *arg, enum err err)
{
    struct world *w = arg;
    assert_int_equal(err, ERR_OK);
    for (unsigned i = 0; i < TOKEN_COUNT; i++) {
        w->tokens[i] = (struct token){.message.run = append_next, .w = w};
        core_send(reactor_core(w->reactor, 0), 0, &w->tokens[i].message);
    }
}

static void open_all(struct world *w, const char *name)
{
    char path[128];
    struct reactor_options options = {
        .os = w->os, .budget = &w->budget, .core_count = CORE_COUNT, .helper_count = 2};
    struct diag diag = {.text = ""};
    assert_int_equal(reactor_open(&options, &w->reactor), ERR_OK);
    (void)snprintf(path, sizeof(path), "%s/%s", w->dir, name);
    struct store_options store = {.reactor = w->reactor,
                                  .os = w->os,
                                  .data_dir = path,
                                  .journal_size_max_bytes = 8 << 20,
                                  .journal_piece_bytes = 64 << 10,
                                  .direct_size_min_bytes = 1 << 20,
                                  .cache_size_max_bytes = 100000,
                                  .open_files_max = 16};
    assert_int_equal(store_open(&store, &w->store, &diag), ERR_OK);
    for (unsigned i = 0; i < CORE_COUNT; i++) {
        struct store_log_key key = {.partition = i};
        memset(key.topic.bytes, 7, sizeof(key.topic.bytes));
        assert_int_equal(
            store_log_new(w->store, reactor_core(w->reactor, i), key, &config, &w->logs[i]),
            ERR_OK);
    }
    store_logs_claimed(w->store);
}

static void close_all(struct world *w)
{
    store_close(w->store);
    reactor_close(w->reactor);
}

static void batch_make(struct world *w)
{
    struct build build;
    struct codec_output out;
    build_init(&build, 1 << 20);
    codec_output_init(&out, 1 << 20);
    struct build_record record = {.timestamp_ms = 5, .value = SLICE_LITERAL("value")};
    assert_int_equal(build_add(&build, &record), ERR_OK);
    assert_int_equal(build_finish(&build, &out), ERR_OK);
    uint8_t *copy = malloc(out.size);
    memcpy(copy, out.data, out.size);
    w->batch = slice_make(copy, out.size);
    build_deinit(&build);
    codec_output_deinit(&out);
}

static void no_answer_without_question(void **state)
{
    struct world *w = calloc(1, sizeof(*w));
    w->os = os_posix();
    (void)snprintf(w->dir, sizeof(w->dir), "/tmp/leat_backup_XXXXXX");
    assert_non_null(mkdtemp(w->dir));
    budget_init(&w->budget, 256 << 20);
    batch_make(w);
    open_all(w, "data");
    store_fact_put(w->store, SLICE_LITERAL("id"), SLICE_LITERAL("1"), is_founded, w);
    reactor_run(w->reactor);
    close_all(w);
    for (unsigned i = 0; i < BACKUP_COUNT; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%u", i);
        open_all(w, name);
        int64_t first = store_log_end(w->logs[0]), before = first;
        assert_true(first >= w->asked[i]);
        for (unsigned core = 0; core < CORE_COUNT; core++) {
            int64_t end = store_log_end(w->logs[core]);
            if (end > before || end + TOKEN_COUNT < first)
                fail_msg("backup %u: core %u has %lld records, the one before %lld, the first %lld",
                         i, core, (long long)end, (long long)before, (long long)first);
            before = end;
        }
        close_all(w);
    }
    free((void *)(uintptr_t)w->batch.data);
    char command[128];
    (void)snprintf(command, sizeof(command), "rm -rf '%s'", w->dir);
    assert_int_equal(system(command), 0);
    free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_answer_without_question)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
