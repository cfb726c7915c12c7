// Threads of a simulated machine: only one runs at a time, and the seed chooses which.
// SPDX-License-Identifier: Apache-2.0
//
// The main thread runs the world and all cores. At the start of a machine's turn, it resumes the
// threads that are due, each until it pauses at an empty queue, a disk call or a request to the
// bucket. The threads of a killed process are never resumed. They are coroutines, because a switch
// between the kernel's threads costs more than a whole turn.
//
// This file defines the functions of lib/os/queue.c, mutex.c and priority.c, so the linker omits
// those files.
#include "sim/server/threads.h"

#include <sys/mman.h>
#include <ucontext.h>

#include "lib/os/mutex.h"
#include "lib/os/priority.h"
#include "sql/query/meter.h"

#define THREAD_STACK_SIZE ((size_t)512 << 10)
#define THREAD_GUARD_SIZE ((size_t)64 << 10)
#define THREAD_WAKE_NS    (4 * TURN_NS) /* the longest delay before a woken thread runs */

struct thread {
    struct thread *next; /* of the same process */
    struct thread *next_waiting;
    struct host *host;
    os_thread_fn fn;
    void *arg;
    ucontext_t context;
    struct query_meter *meter;
    uint64_t wake_ns; /* UINT64_MAX until another thread wakes it */
    unsigned lock_count;
    bool is_on_disk;
    bool has_ended;
};

/* The table of a machine with threads. */
struct threaded {
    struct os_ops ops;
    const struct os_ops *plain;
    struct host *host;
};

static struct thread thread_main;
static struct thread *thread_current; /* NULL on the main thread */

/* --- switching -------------------------------------------------------------------------------- */

/* The server has one thread-local variable. The linker directs its setter here. */
void meter_set(struct query_meter *meter) __asm__("__real_query_meter_set_current");
void meter_note(struct query_meter *meter) __asm__("__wrap_query_meter_set_current");

void meter_note(struct query_meter *meter)
{
    (thread_current ? thread_current : &thread_main)->meter = meter;
    meter_set(meter);
}

static void thread_resume(struct thread *thread)
{
    CHECK(!thread_current);
    thread_current = thread;
    meter_set(thread->meter);
    CHECK(swapcontext(&thread_main.context, &thread->context) == 0);
    thread_current = NULL;
    meter_set(thread_main.meter);
}

struct thread *thread_self(void)
{
    return thread_current;
}

struct host *thread_host(void)
{
    return thread_current->host;
}

void thread_pause(uint64_t wake_ns)
{
    struct thread *thread = thread_current;
    CHECK(thread && thread->lock_count == 0);
    thread->wake_ns = wake_ns;
    CHECK(swapcontext(&thread->context, &thread_main.context) == 0);
}

void thread_wake(struct thread *thread)
{
    struct host *host = thread->host;
    thread->wake_ns = host->world->now_ns + dice(host->world, THREAD_WAKE_NS);
    host->threads_wake_ns = MIN(host->threads_wake_ns, thread->wake_ns);
}

/* Returns the thread that is due first, and its time. The disk serves no call before hung_ns. */
static struct thread *threads_first(const struct host *host, uint64_t hung_ns, uint64_t *out_ns)
{
    struct thread *first = NULL;
    *out_ns = UINT64_MAX;
    for (struct thread *each = host->threads; each; each = each->next) {
        uint64_t due_ns = MAX(each->wake_ns, each->is_on_disk ? hung_ns : 0);
        first = due_ns < *out_ns ? each : first;
        *out_ns = MIN(*out_ns, due_ns);
    }
    return first;
}

static void threads_run(struct host *host)
{
    struct thread *first;
    sqlite_host_switch(host);
    while ((first = threads_first(host, host->hung_until_ns, &host->threads_wake_ns)) &&
           host->threads_wake_ns <= host->world->now_ns)
        thread_resume(first);
}

/* --- the os table ----------------------------------------------------------------------------- */

static const struct threaded *threaded_of(const struct os *os)
{
    return (const struct threaded *)os->ops;
}

static void thread_run(void)
{
    struct thread *thread = thread_current;
    thread->fn(thread->arg);
    thread->has_ended = true;
    thread->wake_ns = UINT64_MAX;
}

static int threaded_start(struct os *os, const char *name, os_thread_fn fn, void *arg,
                          uint64_t *out_id)
{
    struct host *host = threaded_of(os)->host;
    struct thread *thread = malloc(sizeof(*thread));
    char *stack = mmap(NULL, THREAD_GUARD_SIZE + THREAD_STACK_SIZE, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    CHECK(thread && stack != MAP_FAILED && mprotect(stack, THREAD_GUARD_SIZE, PROT_NONE) == 0);
    *thread = (struct thread){.next = host->threads, .host = host, .fn = fn, .arg = arg};
    CHECK(getcontext(&thread->context) == 0);
    thread->context.uc_stack =
        (stack_t){.ss_sp = stack + THREAD_GUARD_SIZE, .ss_size = THREAD_STACK_SIZE};
    thread->context.uc_link = &thread_main.context;
    makecontext(&thread->context, thread_run, 0);
    host->threads = thread;
    thread_wake(thread);
    *out_id = (uintptr_t)thread;
    return 0;
}

/* A server joins its threads only when it closes, and no simulated time passes there. */
static void threaded_join(struct os *os, uint64_t id)
{
    struct thread *thread = (struct thread *)(uintptr_t)id;
    while (!thread->has_ended) {
        uint64_t due_ns;
        struct thread *first = threads_first(thread->host, 0, &due_ns);
        REQUIRE(thread->host->world, first, "%s joins a thread that never ends",
                thread->host->name);
        thread_resume(first);
    }
}

/* Every sync takes time, and a quarter of the other calls. A thread does not pause while it holds a
 * mutex, so a mutex is always free. */
static void disk_pause(bool is_sync)
{
    struct host *host = thread_current ? thread_current->host : NULL;
    if (!host || thread_current->lock_count > 0)
        return;
    struct world *world = host->world;
    if (!is_sync && host->hung_until_ns <= world->now_ns && dice(world, 4) != 0)
        return;
    thread_current->is_on_disk = true;
    thread_pause(world->now_ns + dice(world, 1 + host->worker_ns_max / (is_sync ? 1 : 4)));
    thread_current->is_on_disk = false;
}

/* A call takes effect at the beginning or at the end of its duration. A sync therefore need not
 * cover a write that has overlapped it. */
#define DISK_CALL(type, name, is_sync, parameters, arguments)                                      \
    static type threaded_##name parameters                                                         \
    {                                                                                              \
        bool is_early = thread_current && dice(thread_current->host->world, 2);                    \
        if (!is_early)                                                                             \
            disk_pause(is_sync);                                                                   \
        type result = threaded_of(os)->plain->name arguments;                                      \
        if (is_early)                                                                              \
            disk_pause(is_sync);                                                                   \
        return result;                                                                             \
    }

// clang-format off
DISK_CALL(int, fdatasync, true, (struct os *os, int fd), (os, fd))
DISK_CALL(int, fsync, true, (struct os *os, int fd), (os, fd))
DISK_CALL(int, syncfs, true, (struct os *os, int fd), (os, fd))
DISK_CALL(int, open, false, (struct os *os, const char *path, unsigned flags), (os, path, flags))
DISK_CALL(int, unlink, false, (struct os *os, const char *path), (os, path))
DISK_CALL(int, rename, false, (struct os *os, const char *from, const char *to), (os, from, to))
DISK_CALL(int, truncate, false, (struct os *os, int fd, uint64_t size), (os, fd, size))
DISK_CALL(ssize_t, pread, false, (struct os *os, int fd, void *data, size_t size, uint64_t at),
          (os, fd, data, size, at))
DISK_CALL(ssize_t, pwritev, false,
          (struct os *os, int fd, const struct iovec *parts, int count, uint64_t at),
          (os, fd, parts, count, at))
// clang-format on

static void host_enable(struct host *host)
{
    struct os *os = os_fake_os(host->fake);
    struct threaded *threaded = malloc(sizeof(*threaded));
    CHECK(threaded);
    *threaded = (struct threaded){*os->ops, os->ops, host};
    threaded->ops.thread_start = threaded_start;
    threaded->ops.thread_join = threaded_join;
    threaded->ops.fdatasync = threaded_fdatasync;
    threaded->ops.fsync = threaded_fsync;
    threaded->ops.syncfs = threaded_syncfs;
    threaded->ops.open = threaded_open;
    threaded->ops.unlink = threaded_unlink;
    threaded->ops.rename = threaded_rename;
    threaded->ops.truncate = threaded_truncate;
    threaded->ops.pread = threaded_pread;
    threaded->ops.pwritev = threaded_pwritev;
    os->ops = &threaded->ops;
    host->threads_run = threads_run;
}

void threads_enable(struct sim *sim)
{
    sqlite_host_open(sim->clients.os);
    for (int32_t id = 1; id <= sim->site.count; id++)
        if (!sim->site.members[id].host.threads_run)
            host_enable(&sim->site.members[id].host);
}

/* --- queues, mutexes and priorities ----------------------------------------------------------- */

struct os_queue {
    struct os_work *first, *last;
    struct thread *waiting;
    bool is_closed;
};

static void queue_signal(struct os_queue *queue)
{
    struct thread *thread = queue->waiting;
    if (!thread)
        return;
    queue->waiting = thread->next_waiting;
    thread_wake(thread);
}

struct os_queue *os_queue_new(struct os *os)
{
    return calloc(1, sizeof(struct os_queue));
}

void os_queue_free(struct os_queue *queue)
{
    CHECK(!queue || (!queue->first && !queue->waiting));
    free(queue);
}

void os_queue_push(struct os_queue *queue, struct os_work *work)
{
    CHECK(!queue->is_closed);
    work->next = NULL;
    *(queue->first ? &queue->last->next : &queue->first) = work;
    queue->last = work;
    queue_signal(queue);
}

struct os_work *os_queue_pop(struct os_queue *queue)
{
    while (!queue->first && !queue->is_closed) {
        CHECK(thread_current); /* a core never waits */
        thread_current->next_waiting = queue->waiting;
        queue->waiting = thread_current;
        thread_pause(UINT64_MAX);
    }
    struct os_work *work = queue->first;
    if (work)
        queue->first = work->next;
    return work;
}

void os_queue_close(struct os_queue *queue)
{
    queue->is_closed = true;
    while (queue->waiting)
        queue_signal(queue);
}

void os_mutex_init(struct os_mutex *mutex)
{
}

void os_mutex_lock(struct os_mutex *mutex)
{
    if (thread_current)
        thread_current->lock_count++;
}

void os_mutex_unlock(struct os_mutex *mutex)
{
    if (thread_current)
        thread_current->lock_count--;
}

/* The whole history waits for the running thread, so a low priority would only slow it down. */
void os_priority_lower(void)
{
}
