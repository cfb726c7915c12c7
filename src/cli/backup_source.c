// The source of a backup: a snapshot held by a running server, or an unused data directory.
// SPDX-License-Identifier: Apache-2.0
//
// A running server is contacted through a socket in its data directory. It lists files, directories
// and trees, and this program creates a hard link to each file without interpreting its contents.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/backup.h"
#include "lib/base/data_format.h"
#include "lib/base/data_resolver.h"

#define SOCKET_NAME  "leatd.socket"
#define ALIVE_MS     5000 /* keepalive interval; the server times out after a minute */
#define ATTEMPTS_MAX 1000

static enum cli_exit fail_file(struct cli *cli, const struct cli_backup_source *source,
                               const char *path, int error)
{
    bool is_denied = error == EACCES || error == EPERM;
    return cli_fail(cli, is_denied ? CLI_DENIED : CLI_FAILED,
                    is_denied ? "run the command as the server's user, or as root" : NULL,
                    "cannot read %s/%s: %s", source->data, path, strerror(error));
}

/* --- the item list --- */

static struct cli_backup_item *item_add(struct cli *cli, struct cli_backup_source *source,
                                        const char *path)
{
    if (source->count == source->capacity) {
        source->capacity = source->capacity ? source->capacity * 2 : 256;
        source->items = realloc(source->items, source->capacity * sizeof(*source->items));
        if (!source->items)
            cli_out_of_memory();
    }
    struct cli_backup_item *item = &source->items[source->count++];
    *item = (struct cli_backup_item){.path = cli_string(cli, slice_text(path))};
    return item;
}

static void item_measure(struct cli_backup_item *item, const struct stat *stat)
{
    item->size = (uint64_t)stat->st_size;
    item->stored_size = MIN(item->size, (uint64_t)stat->st_blocks * 512);
}

struct cli_backup_item *cli_backup_source_item(struct cli *cli, struct cli_backup_source *source,
                                               const char *path, const struct stat *stat)
{
    struct cli_backup_item *item = item_add(cli, source, path);
    item->is_directory = S_ISDIR(stat->st_mode);
    item->dir.mode = stat->st_mode & 0777;
    item->dir.uid = stat->st_uid;
    item->dir.gid = stat->st_gid;
    if (!item->is_directory)
        item_measure(item, stat);
    return item;
}

/* Returns 0 or an errno value. */
static int dir_add(struct cli *cli, struct cli_backup_source *source, const char *path)
{
    struct stat stat;
    if (fstatat(source->fd, path, &stat, 0) != 0)
        return errno;
    cli_backup_source_item(cli, source, path, &stat);
    return 0;
}

int cli_backup_source_read(const struct cli_backup_source *source,
                           const struct cli_backup_item *item)
{
    const char *path = item->from ? item->from : item->link ? item->link : item->path;
    return openat(source->fd, path, O_RDONLY | O_CLOEXEC);
}

/* A segment that was sealed after it was listed is shorter, because its preallocated space was
 * released. */
uint64_t cli_backup_source_size(const struct cli_backup_item *item, const struct stat *stat)
{
    return MIN(item->from ? UINT64_MAX : item->size, (uint64_t)stat->st_size);
}

static void items_sum(struct cli_backup_source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        source->bytes += source->items[i].size;
        source->bytes_stored += source->items[i].stored_size;
        source->file_count += !source->items[i].is_directory;
    }
}

/* --- links --- */

/* Creates a hard link to dir_fd/name for the item. Returns 0 or an errno value. */
static int link_create(struct cli *cli, struct cli_backup_source *source, int dir_fd,
                       const char *name, struct cli_backup_item *item)
{
    struct stat stat;
    size_t number = (size_t)(item - source->items);
    item->link = cli_words(cli, "%s/%zu", source->links, number);
    const char *link = item->link + strlen(source->links) + 1;
    if (linkat(dir_fd, name, source->links_fd, link, AT_SYMLINK_FOLLOW) != 0)
        return errno;
    if (fstatat(source->links_fd, link, &stat, 0) != 0)
        return errno;
    item_measure(item, &stat);
    return 0;
}

static enum cli_exit fail_link(struct cli *cli, const struct cli_backup_source *source,
                               const char *path, int error)
{
    if (error == EACCES || error == ENOENT || error == EIO || error == ENOSPC)
        return fail_file(cli, source, path, error);
    return cli_fail(cli, CLI_FAILED, "stop the server, then back up its data directory",
                    "the file system of %s cannot create a hard link to %s: %s", source->data, path,
                    strerror(error));
}

struct names {
    char **names;
    size_t count;
    size_t capacity;
};

static void names_free(struct names *names)
{
    for (size_t i = 0; i < names->count; i++)
        free(names->names[i]);
    free(names->names);
    *names = (struct names){0};
}

static void name_add(struct names *names, const char *name)
{
    if (names->count == names->capacity) {
        names->capacity = names->capacity ? names->capacity * 2 : 16;
        names->names = realloc(names->names, names->capacity * sizeof(*names->names));
    }
    char *copy = strdup(name);
    if (!names->names || !copy)
        cli_out_of_memory();
    names->names[names->count++] = copy;
}

static bool ends_with(const char *name, const char *end)
{
    size_t size = strlen(name), end_size = strlen(end);
    return end_size > 0 && size >= end_size && strcmp(name + size - end_size, end) == 0;
}

static bool is_directory(int fd, const struct dirent *entry)
{
    struct stat stat;
    if (entry->d_type != DT_UNKNOWN && entry->d_type != DT_LNK)
        return entry->d_type == DT_DIR;
    return fstatat(fd, entry->d_name, &stat, 0) == 0 && S_ISDIR(stat.st_mode);
}

/* Returns 0 or an errno value. */
static int names_list(int fd, const char *end, struct names *files, struct names *dirs)
{
    int again = openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = again < 0 ? NULL : fdopendir(again);
    if (!dir)
        return errno;
    const struct dirent *entry;
    errno = 0;
    while ((entry = readdir(dir))) {
        bool is_self = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
        if (!is_self && !ends_with(entry->d_name, end))
            name_add(is_directory(fd, entry) ? dirs : files, entry->d_name);
        errno = 0;
    }
    int error = errno;
    closedir(dir);
    return error;
}

/* Returns true if every name still refers to the same inode as its hard link. */
static bool are_same(const struct cli_backup_source *source, int fd, const struct names *files,
                     size_t first)
{
    for (size_t i = 0; i < files->count; i++) {
        const char *link = source->items[first + i].link + strlen(source->links) + 1;
        struct stat linked, named;
        if (fstatat(source->links_fd, link, &linked, 0) != 0 ||
            fstatat(fd, files->names[i], &named, 0) != 0 || linked.st_ino != named.st_ino)
            return false;
    }
    return true;
}

/* Returns EAGAIN if a file was renamed or replaced; the caller then retries the whole directory. */
static int files_link(struct cli *cli, struct cli_backup_source *source, int fd, const char *path,
                      const struct names *files)
{
    size_t first = source->count;
    int error = 0;
    for (size_t i = 0; i < files->count && error == 0; i++) {
        struct cli_backup_item *item =
            item_add(cli, source, cli_words(cli, "%s/%s", path, files->names[i]));
        error = link_create(cli, source, fd, files->names[i], item);
    }
    if (error == ENOENT || (error == 0 && !are_same(source, fd, files, first)))
        error = EAGAIN;
    while (error == EAGAIN && source->count > first) {
        const char *link = source->items[--source->count].link + strlen(source->links) + 1;
        (void)unlinkat(source->links_fd, link, 0);
    }
    return error;
}

static enum cli_exit tree_link(struct cli *cli, struct cli_backup_source *source, const char *path,
                               const char *end)
{
    struct names files = {0}, dirs = {0};
    int fd = openat(source->fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd < 0 ? errno : dir_add(cli, source, path);
    if (error != 0 && fd >= 0)
        close(fd);
    if (error != 0) /* ENOENT: the directory was already being removed */
        return error == ENOENT ? CLI_OK : fail_file(cli, source, path, error);
    error = EAGAIN;
    for (unsigned i = 0; i < ATTEMPTS_MAX && error == EAGAIN; i++) {
        names_free(&files);
        names_free(&dirs);
        error = names_list(fd, end, &files, &dirs);
        if (error == 0)
            error = files_link(cli, source, fd, path, &files);
    }
    close(fd);
    enum cli_exit result = error ? fail_link(cli, source, path, error) : CLI_OK;
    for (size_t i = 0; i < dirs.count && !result; i++)
        result = tree_link(cli, source, cli_words(cli, "%s/%s", path, dirs.names[i]), end);
    names_free(&files);
    names_free(&dirs);
    if (!result && !cli_backup_source_keepalive(source))
        result = cli_fail(cli, CLI_UNREACHABLE, NULL, "the server closed the connection");
    return result;
}

/* --- the server --- */

static bool send_line(const struct cli_backup_source *source, const char *line)
{
    size_t size = strlen(line);
    return send(source->server_fd, line, size, MSG_NOSIGNAL) == (ssize_t)size;
}

/* Returns the next line without its newline, or NULL if none can be read. The line is valid until
 * the next call. */
static char *line_read(struct cli_backup_source *source, char line[sizeof(source->input)])
{
    for (;;) {
        char *end = memchr(source->input, '\n', source->input_size);
        if (end) {
            size_t size = (size_t)(end - source->input);
            memcpy(line, source->input, size);
            line[size] = '\0';
            source->input_size -= size + 1;
            memmove(source->input, end + 1, source->input_size);
            return line;
        }
        size_t room = sizeof(source->input) - source->input_size;
        ssize_t got =
            room ? recv(source->server_fd, source->input + source->input_size, room, 0) : 0;
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return NULL;
        source->input_size += (size_t)got;
    }
}

bool cli_backup_source_keepalive(struct cli_backup_source *source)
{
    char byte;
    int64_t now_ms = cli_now_ms();
    if (source->server_fd < 0 || now_ms - source->alive_ms < ALIVE_MS)
        return true;
    source->alive_ms = now_ms;
    return recv(source->server_fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) != 0 &&
           send_line(source, "alive\n");
}

static enum cli_exit file_link(struct cli *cli, struct cli_backup_source *source, char *words)
{
    uint64_t size;
    char *path = strchr(words, ' ');
    if (!path || !text_parse_u64(slice_make(words, (size_t)(path - words)), &size))
        return cli_fail(cli, CLI_FAILED, NULL, "the server sent an unexpected response: %s", words);
    struct cli_backup_item *item = item_add(cli, source, ++path);
    int error = link_create(cli, source, source->fd, path, item);
    item->size = MIN(item->size, size);
    item->stored_size = MIN(item->stored_size, size);
    return error ? fail_link(cli, source, path, error) : CLI_OK;
}

static enum cli_exit links_open(struct cli *cli, struct cli_backup_source *source, const char *dir)
{
    source->links = cli_string(cli, slice_text(dir));
    source->links_fd = openat(source->fd, dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return source->links_fd < 0 ? fail_file(cli, source, dir, errno) : CLI_OK;
}

static char *after_keyword(char *line, const char *word)
{
    size_t size = strlen(word);
    return strncmp(line, word, size) == 0 && line[size] == ' ' ? line + size + 1 : NULL;
}

static enum cli_exit line_handle(struct cli *cli, struct cli_backup_source *source, char *line)
{
    char *rest;
    if ((rest = after_keyword(line, "error")))
        return cli_fail(cli, CLI_FAILED, NULL, "the server refused the backup: %s", rest);
    if ((rest = after_keyword(line, "links")))
        return links_open(cli, source, rest);
    if ((rest = after_keyword(line, "file")))
        return file_link(cli, source, rest);
    if ((rest = after_keyword(line, "folder"))) {
        int error = dir_add(cli, source, rest);
        return error ? fail_file(cli, source, rest, error) : CLI_OK;
    }
    if ((rest = after_keyword(line, "tree"))) {
        char *end = strchr(rest, ' ');
        if (end)
            *end++ = '\0';
        return tree_link(cli, source, rest, end ? end : "");
    }
    return cli_fail(cli, CLI_FAILED, "check that leat and leatd are from the same release",
                    "the server sent an unexpected response: %s", line);
}

enum cli_exit cli_backup_source_add(struct cli *cli, struct cli_backup_source *source,
                                    const char *kind, const char *path)
{
    const char *size = strcmp(kind, "file") == 0 ? cli_words(cli, "%llu ", ULLONG_MAX) : "";
    return line_handle(cli, source, (char *)cli_words(cli, "%s %s%s", kind, size, path));
}

enum cli_exit cli_backup_source_ask(struct cli *cli, struct cli_backup_source *source,
                                    const char *command, const char *last, const char **out_rest)
{
    char line[sizeof(source->input)];
    enum cli_exit result = CLI_OK;
    /* A server that has closed the connection may have left its reason there. */
    (void)send_line(source, cli_words(cli, "%s\n", command));
    while (!result) {
        if (!line_read(source, line))
            return cli_fail(cli, CLI_UNREACHABLE, NULL, "the server that uses %s does not respond",
                            source->data);
        const char *rest = strcmp(line, last) == 0 ? "" : after_keyword(line, last);
        if (rest) {
            *out_rest = cli_string(cli, slice_text(rest));
            return CLI_OK;
        }
        if (strcmp(line, "go") == 0)
            (void)send_line(source, "linked\n");
        else
            result = line_handle(cli, source, line);
    }
    return result;
}

/* Returns false if no server is listening. */
static bool server_connect(const struct cli *cli, struct cli_backup_source *source)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct timeval limit = {cli->timeout_ms / 1000, cli->timeout_ms % 1000 * 1000};
    /* The path of the data directory may be too long for a socket address, so go through
     * /proc/self/fd. */
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/" SOCKET_NAME,
                   source->fd);
    source->server_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (source->server_fd < 0)
        return false;
    (void)setsockopt(source->server_fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    (void)setsockopt(source->server_fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    if (connect(source->server_fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
        return true;
    int error = errno;
    close(source->server_fd);
    source->server_fd = -1;
    errno = error;
    return false;
}

/* --- without a server --- */

/* The server recreates these entries of the data directory: continuous/ is a cache of the state
 * topics, and the resolver's own directory is newer than a restored copy. */
static bool is_excluded(const struct cli_backup_source *source, const char *name)
{
    static const char *const names[] = {"lock",  SOCKET_NAME,  "backup.links",    "private",
                                        "stray", "continuous", DATA_RESOLVER_FILE};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return strcmp(name, DATA_RESOLVER_COPY) == 0 &&
           faccessat(source->fd, DATA_RESOLVER_FILE, F_OK, 0) == 0;
}

static enum cli_exit tree_list(struct cli *cli, struct cli_backup_source *source, const char *path)
{
    struct names files = {0}, dirs = {0};
    int fd = openat(source->fd, *path ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd < 0 ? errno : names_list(fd, "", &files, &dirs);
    const char *between = *path ? "/" : "";
    enum cli_exit result = error ? fail_file(cli, source, path, error) : CLI_OK;
    for (size_t i = 0; i < files.count && !result; i++) {
        struct stat stat;
        const char *name = cli_words(cli, "%s%s%s", path, between, files.names[i]);
        if (!*path && is_excluded(source, files.names[i]))
            continue;
        if (fstatat(fd, files.names[i], &stat, 0) != 0)
            result = fail_file(cli, source, name, errno);
        else if (S_ISREG(stat.st_mode))
            cli_backup_source_item(cli, source, name, &stat);
    }
    for (size_t i = 0; i < dirs.count && !result; i++) {
        if (!*path && is_excluded(source, dirs.names[i]))
            continue;
        const char *name = cli_words(cli, "%s%s%s", path, between, dirs.names[i]);
        error = dir_add(cli, source, name);
        result = error ? fail_file(cli, source, name, error) : tree_list(cli, source, name);
    }
    names_free(&files);
    names_free(&dirs);
    if (fd >= 0)
        close(fd);
    return result;
}

/* --- finding the data directory --- */

static enum cli_exit data_dir_find(struct cli *cli, struct cli_backup_source *source,
                                   const char *given)
{
    static const char *const usual[] = {"./leat-data", "/var/lib/leat"};
    source->fd = -1;
    for (size_t i = 0; i < COUNT_OF(usual) && source->fd < 0; i++) {
        source->data = given ? given : usual[i];
        source->fd = open(source->data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (source->fd < 0 && (given || errno != ENOENT))
            break;
    }
    const char *fix = "specify the data directory with --data; leatd logs its path at startup";
    if (source->fd < 0 && errno == EACCES)
        return cli_fail(cli, CLI_DENIED, "run the command as the server's user, or as root",
                        "no permission to read %s", source->data);
    if (source->fd < 0)
        return cli_fail(cli, CLI_NOT_FOUND, fix, "%s: %s",
                        given ? given : "neither ./leat-data nor /var/lib/leat exists",
                        strerror(errno));
    source->lock_fd = openat(source->fd, "lock", O_RDONLY | O_CLOEXEC);
    if (source->lock_fd < 0 && errno == ENOENT)
        return cli_fail(cli, CLI_NOT_FOUND, fix, "%s is not a leatd data directory", source->data);
    return source->lock_fd < 0 ? fail_file(cli, source, "lock", errno) : CLI_OK;
}

/* Rejects a newer data format, which may have files that this program would copy incorrectly. */
static enum cli_exit format_check(struct cli *cli, struct cli_backup_source *source)
{
    uint8_t bytes[DATA_FORMAT_READ_MAX];
    struct diag diag = {""};
    struct data_format format;
    int fd = openat(source->fd, DATA_FORMAT_FILE, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? -1 : read(fd, bytes, sizeof(bytes));
    int error = errno;
    if (fd >= 0)
        close(fd);
    if (size < 0)
        return error == ENOENT ? CLI_OK : fail_file(cli, source, DATA_FORMAT_FILE, error);
    if (data_format_check(slice_make(bytes, (size_t)size), source->data, &format, &diag) != ERR_OK)
        return cli_fail(cli, CLI_FAILED, NULL, "%s", diag.text);
    source->is_encrypted = format.is_encrypted;
    return CLI_OK;
}

static enum cli_exit source_init(struct cli *cli, struct cli_backup_source *source,
                                 const char *given)
{
    *source = (struct cli_backup_source){
        .fd = -1, .lock_fd = -1, .server_fd = -1, .links_fd = -1, .alive_ms = cli_now_ms()};
    enum cli_exit result = data_dir_find(cli, source, given);
    return result ? result : format_check(cli, source);
}

enum cli_exit cli_backup_source_connect(struct cli *cli, struct cli_backup_source *source,
                                        const char *data)
{
    enum cli_exit result = source_init(cli, source, data);
    if (result || server_connect(cli, source))
        return result;
    if (errno == EACCES)
        return fail_file(cli, source, SOCKET_NAME, EACCES);
    return cli_fail(cli, CLI_UNREACHABLE, "start the node", "no server is running in %s", data);
}

enum cli_exit cli_backup_source_open(struct cli *cli, struct cli_backup_source *source)
{
    const char *rest;
    enum cli_exit result =
        source_init(cli, source, cli_flags_text(&cli->flags, CLI_FLAG_DATA, NULL));
    if (result)
        return result;
    if (server_connect(cli, source)) {
        close(source->lock_fd);
        source->lock_fd = -1;
        result = cli_backup_source_ask(cli, source, "backup", "ok", &rest);
    } else if (errno == EACCES) {
        result = fail_file(cli, source, SOCKET_NAME, EACCES);
    } else if (flock(source->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        result = cli_fail(cli, CLI_UNREACHABLE,
                          "the server may be starting or stopping, or too old for leat backup",
                          "a server is using %s but does not respond on its socket", source->data);
    } else {
        result = tree_list(cli, source, "");
    }
    result = result ? result : cli_backup_resolver_add(cli, source);
    items_sum(source);
    return result;
}

void cli_backup_source_close(struct cli_backup_source *source)
{
    int fds[] = {source->server_fd, source->links_fd, source->lock_fd, source->fd};
    for (size_t i = 0; i < COUNT_OF(fds); i++) {
        if (fds[i] >= 0)
            close(fds[i]);
    }
    free(source->items);
    source->items = NULL;
}
