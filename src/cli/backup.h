// leat backup: what its files share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/types.h>

#include "cli/cli.h"

/* A file or folder to copy. */
struct cli_backup_item {
    const char *path;     /* in the data folder, and in the copy */
    const char *link;     /* where to read it, from the data folder; NULL: at path */
    uint64_t size;        /* so many bytes of it */
    uint64_t stored_size; /* that the disk has of them: less with holes */
    bool is_folder;
    struct {
        mode_t mode;
        uid_t uid;
        gid_t gid;
    } folder; /* as it was when it was listed: the server may delete it before it is copied */
};

/* A data folder of which nothing changes that is to be copied. */
struct cli_backup_source {
    const char *data; /* as the user knows it */
    int fd;           /* of the folder */
    int lock_fd;      /* no server runs: none starts as long as this is open; else -1 */
    int server_fd;    /* the server that runs; else -1 */
    char input[4096]; /* from it */
    size_t input_size;
    int64_t alive_ms; /* when it last heard that somebody is at work */
    int links_fd;     /* its folder for links */
    const char *links;
    struct cli_backup_item *items;
    size_t count;
    size_t capacity;
    uint64_t bytes;
    uint64_t bytes_stored;
    size_t file_count;
};

enum cli_exit cli_backup_run(struct cli *cli);

/* Finds the data folder, and has its server, if one runs, hold one moment of it. */
enum cli_exit cli_backup_source_open(struct cli *cli, struct cli_backup_source *source);
/* To be called every now and then; false: the server is gone, and what it held. */
bool cli_backup_source_keep(struct cli_backup_source *source);
void cli_backup_source_close(struct cli_backup_source *source);

/* A line on a terminal that says how far the copy is. */
struct cli_backup_progress {
    uint64_t done;
    uint64_t total;
    int64_t began_ms;
    int64_t told_ms;
    bool is_shown;
};

/* Can a file in the empty folder target_fd share its blocks with those of the source? */
bool cli_backup_can_share(const struct cli_backup_source *source, int target_fd);
/* Copies all of it into the empty folder target_fd, durably. */
enum cli_exit cli_backup_copy(struct cli *cli, struct cli_backup_source *source, int target_fd);
