// Declarations shared by the source files of leat backup.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/types.h>

#include "cli/term/cli.h"

/* A file or directory to copy. */
struct cli_backup_item {
    const char *path; /* relative to the data directory, and to the backup */
    const char *link; /* hard link to read from, relative to the data directory; NULL: read path */
    const char *from; /* instead, the absolute path of a file that may be replaced meanwhile */
    uint64_t size;    /* number of bytes to copy */
    uint64_t stored_size; /* bytes allocated on disk; less than size for a sparse file */
    bool is_directory;
    struct {
        mode_t mode;
        uid_t uid;
        gid_t gid;
    } dir; /* attributes when it was listed; the server may delete it before it is copied */
};

/* A data directory whose listed files do not change during the copy. */
struct cli_backup_source {
    bool is_encrypted;
    const char *data;     /* path of the data directory, as shown to the user */
    const char *resolver; /* path of the JWT resolver's directory, if it is outside; or NULL */
    int fd;               /* descriptor of the data directory */
    int lock_fd;          /* keeps a stopped server from starting during the copy; otherwise -1 */
    int server_fd;        /* socket to the running server; otherwise -1 */
    char input[4096];     /* bytes received from the server */
    size_t input_size;
    int64_t alive_ms; /* time of the last keepalive sent to the server */
    int links_fd;     /* the server's directory for hard links */
    const char *links;
    struct cli_backup_item *items;
    size_t count;
    size_t capacity;
    uint64_t bytes;
    uint64_t bytes_stored;
    size_t file_count;
};

enum cli_exit cli_backup_run(struct cli *cli);
/* Quotes path for a shell. */
const char *cli_backup_quote(struct cli *cli, const char *path);

#define CLI_BACKUP_INCOMPLETE "incomplete-backup"

/* A directory that receives a data directory, first in its subdirectory CLI_BACKUP_INCOMPLETE. */
struct cli_backup_target {
    const char *path;
    int fd;
    int inner_fd;    /* of the subdirectory */
    bool is_created; /* this command created the directory */
};

/* Creates the directory, or checks that it is empty. Close it also after a failure. */
enum cli_exit cli_backup_target_open(struct cli *cli, struct cli_backup_target *target,
                                     const char *path);
/* Creates the subdirectory. */
enum cli_exit cli_backup_target_begin(struct cli *cli, struct cli_backup_target *target);
/* Moves the contents of the subdirectory up. */
enum cli_exit cli_backup_target_finish(struct cli *cli, const struct cli_backup_target *target);
/* With `undoes`, this removes the directories that were created, if they are empty. */
void cli_backup_target_close(struct cli_backup_target *target, bool undoes);

/* Finds the data directory and, if its server is running, requests a consistent snapshot. */
enum cli_exit cli_backup_source_open(struct cli *cli, struct cli_backup_source *source);
/* Only connects to the running server of this directory. Close the source also after a failure. */
enum cli_exit cli_backup_source_connect(struct cli *cli, struct cli_backup_source *source,
                                        const char *data);
/* Sends a command of server/backup.c, and lists and links what the server names, up to a line that
 * begins with the word `last`. *out_rest is the rest of that line, in the arena. */
enum cli_exit cli_backup_source_ask(struct cli *cli, struct cli_backup_source *source,
                                    const char *command, const char *last, const char **out_rest);
/* Adds a "file", a "folder" or a "tree" that the server does not name, once it has sent "links". */
enum cli_exit cli_backup_source_add(struct cli *cli, struct cli_backup_source *source,
                                    const char *kind, const char *path);
/* Appends a file or a directory with these attributes. The result is valid until the next call. */
struct stat;
struct cli_backup_item *cli_backup_source_item(struct cli *cli, struct cli_backup_source *source,
                                               const char *path, const struct stat *stat);
/* Returns a descriptor to read the item from, or -1 with errno. */
int cli_backup_source_read(const struct cli_backup_source *source,
                           const struct cli_backup_item *item);
/* Returns the number of bytes to copy, given the attributes of the opened file. */
uint64_t cli_backup_source_size(const struct cli_backup_item *item, const struct stat *stat);
/* Adds the files of the server's JWT resolver, if it has one. Call after the other files. */
enum cli_exit cli_backup_resolver_add(struct cli *cli, struct cli_backup_source *source);
/* Sends a keepalive; call it periodically. Returns false if the server, and with it the snapshot,
 * is gone. */
bool cli_backup_source_keepalive(struct cli_backup_source *source);
void cli_backup_source_close(struct cli_backup_source *source);

/* State of the progress line on a terminal. */
struct cli_backup_progress {
    uint64_t done;
    uint64_t total;
    int64_t began_ms;
    int64_t reported_ms;
    bool is_shown;
};

/* Returns true if a file in the empty directory target_fd can share blocks with the source
 * (reflink). */
bool cli_backup_can_reflink(const struct cli_backup_source *source, int target_fd);
struct cli_backup_tail {
    uint64_t offset;
    size_t size;
    uint8_t bytes[8192];
};
/* Reads the end of the first `size` bytes of a file. The server may be rewriting the last cipher
 * block of an encrypted segment, and an ordinary read may have half of it. Returns 0 or errno. */
int cli_backup_tail_read(int fd, uint64_t size, struct cli_backup_tail *out);
/* Copies all items into the empty directory target_fd and syncs them. */
enum cli_exit cli_backup_copy(struct cli *cli, struct cli_backup_source *source, int target_fd);
