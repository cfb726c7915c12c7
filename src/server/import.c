// leatd import: imports the log directories of a stopped Apache Kafka broker.
// SPDX-License-Identifier: Apache-2.0
//
// The logs are copied first, one partition at a time. The file incomplete-import in the new data
// directory lists the completed logs: after a crash the same command resumes with the next one, and
// no server starts on partial data. Then the catalogue is built from the logs and Kafka's metadata
// in one change; ACLs and users follow in a second change.
#include "server/import.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "lib/base/text.h"
#include "server/import_access.h"
#include "store/format.h"
#include "store/import/copy.h"
#include "store/import/log_dirs.h"
#include "store/store.h"

#define PATH_SIZE 4096
#define MARKER    "incomplete-import"
/* This line in the marker file tells a resumed run that damage was found. */
#define DAMAGE_LINE "damaged segments\n"
#define MEMORY_SIZE ((size_t)256 << 20)
#define SHOWN_MAX   20
#define LINE_SIZE   8192
#define PROGRESS_NS 200000000u

struct importer {
    const struct server_import_options *options;
    struct os *os;
    const char *data;
    struct import_log_dirs source;
    int marker_fd;
    uint64_t marker_size;
    struct text done; /* names of the completed logs, one per line */
    uint64_t bytes;
    uint64_t bytes_all;
    uint64_t reported_ns;
    size_t refused_count;
    bool is_damaged;
};

/* --- progress and warnings --- */

PRINTF_LIKE(2, 3)
static void print_line(const struct importer *self, const char *format, ...)
{
    char line[LINE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    self->options->say(self->options->arg, line);
}

static void progress(struct importer *self, bool is_last)
{
    uint64_t now_ns = self->os->ops->mono_ns(self->os);
    if (!is_last && now_ns - self->reported_ns < PROGRESS_NS)
        return;
    self->reported_ns = now_ns;
    self->options->progress(self->options->arg, self->bytes, self->bytes_all, is_last);
}

static void bytes_copied(void *arg, uint64_t count)
{
    struct importer *self = arg;
    self->bytes += count;
    progress(self, false);
}

static void setting_refused(void *arg, struct slice topic, struct slice setting, const char *why)
{
    struct importer *self = arg;
    if (self->refused_count++ < SHOWN_MAX)
        print_line(self, "topic %.*s: the setting %.*s is not imported: %s", (int)topic.size,
                   (const char *)topic.data, (int)setting.size, (const char *)setting.data, why);
}

static bool fail(const struct importer *self, const char *what, enum err err)
{
    print_line(self, "%s: %s", what, err_text(err));
    return false;
}

/* --- the marker file --- */

static enum err marker_open(struct importer *self)
{
    char path[PATH_SIZE];
    struct os_stat stat = {0};
    struct os *os = self->os;
    (void)snprintf(path, sizeof(path), "%s/" MARKER, self->data);
    self->marker_fd = os->ops->open(os, path, OS_OPEN_READ | OS_OPEN_WRITE | OS_OPEN_CREATE);
    int error = self->marker_fd < 0 ? self->marker_fd : os->ops->fstat(os, self->marker_fd, &stat);
    while (error >= 0 && self->marker_size < stat.size_bytes) {
        char bytes[PATH_SIZE];
        ssize_t got = os->ops->pread(os, self->marker_fd, bytes, sizeof(bytes), self->marker_size);
        if (got <= 0)
            break;
        text_add(&self->done, slice_make(bytes, (size_t)got));
        self->marker_size += (uint64_t)got;
    }
    return error < 0 ? err_from_errno(-error) : self->done.failed ? ERR_NO_MEMORY : ERR_OK;
}

static bool is_complete(const struct importer *self, const char *line)
{
    return self->done.data && strstr(self->done.data, line) != NULL;
}

static enum err complete(struct importer *self, const char *line)
{
    struct iovec part = {(void *)(uintptr_t)line, strlen(line)};
    ssize_t put = self->os->ops->pwritev(self->os, self->marker_fd, &part, 1, self->marker_size);
    int error = put < 0 ? (int)put : self->os->ops->fdatasync(self->os, self->marker_fd);
    self->marker_size += part.iov_len;
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

/* --- logs --- */

struct leftover {
    struct importer *self;
    const char *dir;
};

static void leftover_remove(void *arg, const char *name, bool is_directory)
{
    const struct leftover *leftover = arg;
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/%s", leftover->dir, name);
    (void)leftover->self->os->ops->unlink(leftover->self->os, path);
}

static enum err partition_import(struct importer *self, const struct import_topic *topic,
                                 const struct import_partition *partition)
{
    char id[UUID_TEXT_SIZE + 1], line[UUID_TEXT_SIZE + 16], to[PATH_SIZE];
    struct os *os = self->os;
    uuid_to_text(&topic->id, id);
    (void)snprintf(line, sizeof(line), "%s-%u\n", id, partition->index);
    if (is_complete(self, line))
        return ERR_OK;
    (void)snprintf(to, sizeof(to), "%s/logs/%s-%u", self->data, id, partition->index);
    int error = os->ops->mkdir(os, to);
    struct leftover leftover = {self, to};
    if (error >= 0) /* remove files left by an interrupted run */
        error = os->ops->list(os, to, leftover_remove, &leftover);
    struct import_copy copy = {.os = os,
                               .from = partition->dir,
                               .to = to,
                               .start = partition->start,
                               .epoch = partition->epoch,
                               .on_bytes = bytes_copied,
                               .arg = self};
    enum err err = error < 0 ? err_from_errno(-error) : import_copy_run(&copy);
    if (copy.lost_bytes > 0)
        print_line(self, "%.*s-%u: %llu bytes are not complete records and were skipped",
                   (int)topic->name.size, (const char *)topic->name.data, partition->index,
                   (unsigned long long)copy.lost_bytes);
    if (copy.old_bytes > 0)
        print_line(
            self,
            "%.*s-%u: %llu bytes have the record format of Kafka before 0.11 and were skipped: "
            "copy these records with a consumer and a producer",
            (int)topic->name.size, (const char *)topic->name.data, partition->index,
            (unsigned long long)copy.old_bytes);
    self->is_damaged |= copy.is_damaged;
    if (err == ERR_OK && copy.is_damaged)
        err = complete(self, DAMAGE_LINE);
    return err == ERR_OK ? complete(self, line) : err;
}

static void size_add(void *arg, const char *name, bool is_directory)
{
    struct leftover *leftover = arg;
    char path[PATH_SIZE];
    struct os_stat stat;
    size_t size = strlen(name);
    (void)snprintf(path, sizeof(path), "%s/%s", leftover->dir, name);
    if (size > 4 && strcmp(name + size - 4, ".log") == 0 &&
        leftover->self->os->ops->stat(leftover->self->os, path, &stat) == 0)
        leftover->self->bytes_all += stat.size_bytes;
}

static bool logs_import(struct importer *self)
{
    list_for_each (node, &self->source.topics) {
        const struct import_topic *topic = LIST_ENTRY(node, struct import_topic, node);
        for (const struct import_partition *each = topic->partitions; each; each = each->next) {
            struct leftover from = {self, each->dir};
            (void)self->os->ops->list(self->os, each->dir, size_add, &from);
        }
    }
    list_for_each (node, &self->source.topics) {
        const struct import_topic *topic = LIST_ENTRY(node, struct import_topic, node);
        for (const struct import_partition *each = topic->partitions; each; each = each->next) {
            enum err err = partition_import(self, topic, each);
            if (err != ERR_OK)
                return fail(self, each->dir, err);
        }
    }
    progress(self, true);
    return true;
}

/* --- the catalogue --- */

static void record_build(const struct store_lost *lost, struct text *out_key,
                         struct text *out_value)
{
    struct importer *self = lost->arg;
    const struct import_topic *topic =
        lost->topic ? import_log_dirs_find(&self->source, lost->topic) : NULL;
    if (!topic) {
        /* a producer may hold an id that appears in no log yet */
        struct store_lost all = *lost;
        all.producer_next = MAX(all.producer_next, self->source.producer_next);
        broker_facts_lost(&all, out_key, out_value);
        return;
    }
    size_t count = 0;
    for (const struct import_setting *each = topic->settings; each; each = each->next)
        count++;
    struct broker_setting_pair *pairs = calloc(count + 1, sizeof(*pairs));
    struct broker_topic_import import = {
        .name = topic->name, .settings = pairs, .refused = setting_refused, .arg = self};
    for (const struct import_setting *each = topic->settings; pairs && each; each = each->next)
        pairs[import.setting_count++] = (struct broker_setting_pair){each->name, each->value};
    out_value->failed |= pairs == NULL;
    broker_facts_import(lost, &import, out_key, out_value);
    free(pairs);
}

static int64_t start_find(void *arg, const struct store_log_key *key)
{
    const struct importer *self = arg;
    const struct import_topic *topic = import_log_dirs_find(&self->source, &key->topic);
    const struct import_partition *each = topic ? topic->partitions : NULL;
    while (each && each->index != key->partition)
        each = each->next;
    return each ? each->start : 0;
}

static bool catalogue_create(struct importer *self)
{
    struct budget budget;
    struct reactor *reactor = NULL;
    struct store *store = NULL;
    struct diag diag = {""};
    budget_init(&budget, MEMORY_SIZE);
    struct reactor_options reactor_options = {.os = self->os,
                                              .logger = self->options->logger,
                                              .budget = &budget,
                                              .core_count = 1,
                                              .buffers_keep_bytes = 1 << 20};
    enum err err = reactor_open(&reactor_options, &reactor);
    struct store_options options = {.reactor = reactor,
                                    .os = self->os,
                                    .logger = self->options->logger,
                                    .data_dir = self->data,
                                    .journal_size_max_bytes = (size_t)128 << 20,
                                    .journal_piece_bytes = (size_t)8 << 20,
                                    .open_files_max = 64,
                                    .recover = STORE_RECOVER_CATALOGUE | STORE_RECOVER_IMPORT,
                                    .lost = record_build,
                                    .lost_start = start_find,
                                    .lost_arg = self};
    if (err == ERR_OK)
        err = store_open(&options, &store, &diag);
    if (err == ERR_OK) {
        err = server_import_access_store(self->options, &self->source, store);
        diag_set(&diag, "cannot import the ACLs and SCRAM users: %s", err_text(err));
        store_close(store);
    }
    reactor_close(reactor);
    if (err == ERR_OK)
        return true;
    print_line(self, "%s", diag.text[0] ? diag.text : err_text(err));
    return false;
}

/* --- the command --- */

static enum err marker_remove(struct importer *self)
{
    char path[PATH_SIZE];
    struct os *os = self->os;
    (void)snprintf(path, sizeof(path), "%s/" MARKER, self->data);
    int error = os->ops->unlink(os, path);
    int fd = error < 0 ? error : os->ops->open(os, self->data, OS_OPEN_READ | OS_OPEN_DIRECTORY);
    error = fd < 0 ? fd : os->ops->fsync(os, fd);
    if (fd >= 0)
        os->ops->close(os, fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

struct contents {
    bool has_marker;
    bool has_other;
};

static void data_found(void *arg, const char *name, bool is_directory)
{
    struct contents *contents = arg;
    if (strcmp(name, MARKER) == 0)
        contents->has_marker = true;
    else if (strcmp(name, "lost+found") != 0)
        contents->has_other = true;
}

/* Prepares the data directory, which must be new or hold an interrupted import. */
static bool data_dir_prepare(struct importer *self)
{
    char path[PATH_SIZE];
    struct contents contents = {0};
    struct os *os = self->os;
    struct diag diag = {""};
    uint64_t format;
    if (store_format_read(os, self->data, &format, &diag) != ERR_OK) {
        print_line(self, "%s", diag.text);
        return false;
    }
    int error = os->ops->mkdir(os, self->data);
    if (error >= 0)
        error = os->ops->list(os, self->data, data_found, &contents);
    if (error < 0)
        return fail(self, self->data, err_from_errno(-error));
    if (contents.has_other && !contents.has_marker) {
        print_line(
            self,
            "%s is in use: an import needs a new directory (--data). To add topics to an existing "
            "server, use MirrorMaker",
            self->data);
        return false;
    }
    enum err err = marker_open(self);
    (void)snprintf(path, sizeof(path), "%s/logs", self->data);
    error = err == ERR_OK ? os->ops->mkdir(os, path) : 0;
    if (err == ERR_OK && error < 0)
        err = err_from_errno(-error);
    return err == ERR_OK || fail(self, self->data, err);
}

static bool run(struct importer *self)
{
    struct diag diag = {""};
    size_t topics = 0, partitions = 0;
    if (import_log_dirs_read(&self->source, self->os, self->options->dirs, self->options->dir_count,
                             &diag) != ERR_OK) {
        print_line(self, "%s", diag.text);
        return false;
    }
    if (!self->source.was_stopped)
        print_line(
            self,
            "the broker was not shut down cleanly: records not yet written to disk are missing");
    if (!self->source.has_metadata)
        print_line(self,
                   "topic settings are not in these directories, nor are ACLs and SCRAM users: add "
                   "metadata.log.dir, or set them again (Kafka 3 with ZooKeeper)");
    if (!data_dir_prepare(self) || !logs_import(self) || !catalogue_create(self))
        return false;
    enum err err = marker_remove(self);
    if (err != ERR_OK)
        return fail(self, self->data, err);
    if (self->refused_count > SHOWN_MAX)
        print_line(self, "and %zu more setting%s", self->refused_count - SHOWN_MAX,
                   self->refused_count - SHOWN_MAX == 1 ? "" : "s");
    server_import_access_omissions(self->options, &self->source);
    list_for_each (node, &self->source.topics) {
        const struct import_topic *topic = LIST_ENTRY(node, struct import_topic, node);
        topics++;
        for (const struct import_partition *each = topic->partitions; each; each = each->next)
            partitions++;
    }
    print_line(
        self,
        "imported %zu topic%s with %zu partition%s into %s. Start the server: leatd --data %s",
        topics, topics == 1 ? "" : "s", partitions, partitions == 1 ? "" : "s", self->data,
        self->data);
    if (!self->is_damaged && !is_complete(self, DAMAGE_LINE))
        return true;
    print_line(
        self,
        "records are missing, because segments of the broker are damaged. Import an intact "
        "replica or backup into a new directory, or use this directory without these records");
    return false;
}

bool server_import(const struct server_import_options *options)
{
    struct importer self = {
        .options = options, .os = options->os, .data = options->data_dir, .marker_fd = -1};
    text_init(&self.done);
    bool is_done = run(&self);
    text_deinit(&self.done);
    import_log_dirs_deinit(&self.source);
    if (self.marker_fd >= 0)
        self.os->ops->close(self.os, self.marker_fd);
    return is_done;
}
