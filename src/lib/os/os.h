// The only access to the kernel: one table of functions that tests can replace.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/socket.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "lib/base/err.h"
#include "lib/base/slice.h"

struct os;

enum os_open_flags {
    OS_OPEN_READ = 1,
    OS_OPEN_WRITE = 2,
    OS_OPEN_CREATE = 4,
    OS_OPEN_EXCLUSIVE = 8, /* with CREATE: -EEXIST if the file exists */
    OS_OPEN_TRUNCATE = 16,
    OS_OPEN_DIRECTORY = 32, /* for os_fsync on a directory */
    OS_OPEN_UNCACHED =
        64, /* bypasses the page cache: offsets, sizes and memory must be multiples of
               OS_UNCACHED_BLOCK_SIZE; -EINVAL if the file system does not support it */
    OS_OPEN_PRIVATE = 128, /* only the owner has access to a new file, whatever the umask is */
};

#define OS_UNCACHED_BLOCK_SIZE 4096u

struct os_stat {
    uint64_t size_bytes;
    int64_t modified_ms; /* wall clock */
    bool is_directory;
    bool is_private; /* owned by this user, without access for others */
};

#define OS_SPACE_UNKNOWN UINT64_MAX

/* Both are OS_SPACE_UNKNOWN if the file system does not count blocks: ramfs, some FUSE file
 * systems. */
struct os_space {
    uint64_t free_bytes; /* for an unprivileged writer */
    uint64_t total_bytes;
};

struct os_event {
    uint64_t tag;
    uint32_t events; /* EPOLLIN, EPOLLOUT, EPOLLERR, EPOLLHUP */
};

typedef void (*os_list_fn)(void *arg, const char *name, bool is_directory);
typedef void (*os_thread_fn)(void *arg);

/* File descriptors are small non-negative numbers. Functions returning ssize_t or int return a
 * negative errno on failure (never -1 with errno). Files: any thread. Paths are absolute. */
struct os_ops {
    uint64_t (*mono_ns)(struct os *os);
    int64_t (*wall_ms)(struct os *os);
    void (*random)(struct os *os, void *out, size_t size);

    int (*open)(struct os *os, const char *path, unsigned flags);
    int (*close)(struct os *os, int fd);
    /* 0 at the end of the file; may read less than requested. */
    ssize_t (*pread)(struct os *os, int fd, void *data, size_t size, uint64_t offset);
    /* Reads only from the page cache; -EAGAIN: not cached, -EOPNOTSUPP: unknown. */
    ssize_t (*pread_cached)(struct os *os, int fd, void *data, size_t size, uint64_t offset);
    /* Asks the kernel to read a range ahead; only pread_cached shows whether it did. */
    void (*prefetch)(struct os *os, int fd, uint64_t offset, uint64_t size);
    /* Asks the kernel to drop the file's clean pages from the page cache. */
    void (*evict)(struct os *os, int fd);
    /* May write less than requested. */
    ssize_t (*pwritev)(struct os *os, int fd, const struct iovec *parts, int count,
                       uint64_t offset);
    /* After a failed sync the data may be lost, even if a later sync succeeds. */
    int (*fdatasync)(struct os *os, int fd);
    int (*fsync)(struct os *os, int fd);
    int (*syncfs)(struct os *os, int fd);
    int (*truncate)(struct os *os, int fd, uint64_t size);
    /* Reserves blocks without changing the size; -EOPNOTSUPP if the file system does not support
     * it. */
    int (*reserve)(struct os *os, int fd, uint64_t offset, uint64_t size);
    int (*stat)(struct os *os, const char *path, struct os_stat *out);
    int (*fstat)(struct os *os, int fd, struct os_stat *out);
    int (*unlink)(struct os *os, const char *path);
    int (*rmdir)(struct os *os, const char *path);
    int (*rename)(struct os *os, const char *from, const char *to);
    int (*mkdir)(struct os *os, const char *path); /* 0 also if the directory exists */
    /* Calls fn for every entry except . and .., in no particular order; fn must not change the
     * directory. */
    int (*list)(struct os *os, const char *path, os_list_fn fn, void *arg);
    int (*space)(struct os *os, const char *path, struct os_space *out);
    /* Exclusive advisory lock, held until close; -EWOULDBLOCK: locked by another process. */
    int (*lock)(struct os *os, int fd);
    /* Whether another process holds a record lock (fcntl, Java's FileLock) on the file. */
    bool (*is_record_locked)(struct os *os, int fd);

    int (*socket)(struct os *os, int domain, int type); /* non-blocking */
    /* Sets SO_REUSEADDR first (not for AF_UNIX). */
    int (*bind_listen)(struct os *os, int fd, const struct sockaddr *addr, socklen_t size,
                       int backlog);
    int (*accept)(struct os *os, int fd, struct sockaddr_storage *out_peer); /* non-blocking fd */
    /* -EINPROGRESS: wait for EPOLLOUT, then read the result with SO_ERROR. */
    int (*connect)(struct os *os, int fd, const struct sockaddr *addr, socklen_t size);
    int (*sockname)(struct os *os, int fd, struct sockaddr_storage *out);
    int (*sockopt)(struct os *os, int fd, int level, int name, const void *value, socklen_t size);
    int (*sockopt_get)(struct os *os, int fd, int level, int name, void *out, socklen_t *size);
    ssize_t (*recv)(struct os *os, int fd, void *data, size_t size);
    /* May send less than requested; more: delay a partial packet. */
    ssize_t (*sendv)(struct os *os, int fd, const struct iovec *parts, int count, bool more);
    /* Raises SIGPIPE on a closed peer: the thread must block it (signal_create, thread_start). */
    ssize_t (*sendfile)(struct os *os, int socket_fd, int file_fd, uint64_t offset, size_t size);
    int (*shutdown)(struct os *os, int fd); /* both directions */

    int (*poll_create)(struct os *os);
    /* Level-triggered epoll events; 0 removes fd. poll_wait returns tag. */
    int (*poll_set)(struct os *os, int poll_fd, int fd, uint32_t events, uint64_t tag, bool is_new);
    /* timeout_ns: -1 waits without limit. Fills at most count events and returns their number; 0:
     * the timeout has passed (never early), or a signal arrived. */
    int (*poll_wait)(struct os *os, int poll_fd, struct os_event *out, int count,
                     int64_t timeout_ns);
    int (*event_create)(struct os *os); /* an eventfd */
    int (*event_signal)(struct os *os, int fd);
    int (*event_clear)(struct os *os, int fd);
    /* Signals as a descriptor: blocks them, and SIGPIPE, in the calling thread; call it before
     * other threads start. signal_read returns the number or -EAGAIN. */
    int (*signal_create)(struct os *os, const int *signals, int count);
    int (*signal_read)(struct os *os, int fd);

    /* name: at most 15 characters. The thread blocks all signals and has a stack of 512 KiB. */
    int (*thread_start)(struct os *os, const char *name, os_thread_fn fn, void *arg,
                        uint64_t *out_id);
    void (*thread_join)(struct os *os, uint64_t id);
    uint64_t (*thread_cpu_ns)(struct os *os); /* CPU time of the calling thread */
    /* Appends stderr to this file from now on; creates it if missing. */
    int (*stderr_to)(struct os *os, const char *path);
    /* Resolves a host name to at most count addresses, IPv4 first, and returns their number; ports
     * are not set. Blocks for as long as the resolver takes. -ENOENT: unknown name. */
    int (*resolve)(struct os *os, const char *host, struct sockaddr_storage *out, int count);
    /* Sends a signal to process pid > 0; number 0 only checks whether that is allowed. */
    int (*process_signal)(struct os *os, int64_t pid, int number);
};

struct os {
    const struct os_ops *ops;
};

/* The real kernel. Any number of callers; never freed. */
struct os *os_posix(void);

/* Queue of work for helper threads (lib/os/queue.c). */
struct os_queue;
struct os_work {
    struct os_work *next;
    void (*run)(struct os_work *work); /* on a helper thread; may block */
};
/* NULL when out of memory. */
struct os_queue *os_queue_new(struct os *os);
/* The queue must be empty, and no thread may wait for it. A push whose work has been popped need
 * not have returned. */
void os_queue_free(struct os_queue *queue);
/* The queue owns the work until it is popped. Any thread, but not after os_queue_close(). */
void os_queue_push(struct os_queue *queue, struct os_work *work);
/* Blocks until there is work; NULL: closed and empty. First in, first out. */
struct os_work *os_queue_pop(struct os_queue *queue);
void os_queue_close(struct os_queue *queue);
