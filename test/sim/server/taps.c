// Hashes what the hosts send and write, lets time pass within a turn, and fires fault points.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>

#include "lib/base/crc32c.h"
#include "sim/server/sim.h"

#define POINTS_MAX   512
#define STALL_NS_MAX (3 * MS) /* longer than a core's time slice */
#define SELDOM_NS    (200 * MS)

static struct sim *sim;
static const struct os_ops *fake_ops;
static struct os_ops tapped_ops;
static uint64_t hash;
static uint64_t stall_rarity; /* one in so many readings of a clock is late; 0: none is */
static uint64_t stalled_until_ns[HOSTS_MAX];
static bool has_faults;
static const char *watched_name;
static struct {
    uint64_t count;
    uint64_t rarity;   /* a fault point fires once in so many times; 0: never */
    bool is_insistent; /* it also fires whenever it has not been reached for SELDOM_NS */
    bool is_pinned;
    uint64_t reached_ns;
} points[POINTS_MAX];

static void hash_add(const struct iovec *parts, int count)
{
    for (int i = 0; i < count; i++)
        hash = (hash ^ sim_now_ns(sim) ^ crc32c(0, parts[i].iov_base, parts[i].iov_len)) *
               UINT64_C(0x9e3779b97f4a7c15);
}

/* Faults strike only the servers, and only in their turns, so that each can start. */
static bool is_exposed(void)
{
    const struct host *host = sim->site.world.running;
    return has_faults && host && host != &sim->clients && host != &sim->site.controller.host;
}

static ssize_t tapped_recv(struct os *os, int fd, void *data, size_t size)
{
    if (size > 1 && FAULT_POINT("kernel: a read from a socket is short"))
        size = 1 + sim_dice(sim, MIN(size, 256));
    return fake_ops->recv(os, fd, data, size);
}

static ssize_t tapped_pread_cached(struct os *os, int fd, void *data, size_t size, uint64_t offset)
{
    return FAULT_POINT("kernel: a page is not cached")
               ? -EAGAIN
               : fake_ops->pread_cached(os, fd, data, size, offset);
}

static void bytes_print(int fd, const struct iovec *parts, int count)
{
    struct host *host = sim->site.world.running;
    if (!host || strcmp(host->name, watched_name) != 0)
        return;
    char text[200] = "";
    size_t size = 0;
    for (int i = 0; i < count; i++)
        for (size_t at = 0; at < parts[i].iov_len && size + 1 < sizeof(text); at++) {
            char byte = ((const char *)parts[i].iov_base)[at];
            text[size++] = isprint((uint8_t)byte) ? byte : '.';
        }
    TRACE(host, "sends on %d: %s", fd, text);
}

static ssize_t tapped_sendv(struct os *os, int fd, const struct iovec *parts, int count, bool more)
{
    if (watched_name)
        bytes_print(fd, parts, count);
    if (FAULT_POINT("kernel: a socket's buffer is full"))
        return -EAGAIN;
    if (count > 0 && parts->iov_len > 1 && FAULT_POINT("kernel: a write to a socket is short"))
        return fake_ops->sendv(
            os, fd, &(struct iovec){parts->iov_base, 1 + sim_dice(sim, parts->iov_len)}, 1, more);
    hash_add(parts, count);
    return fake_ops->sendv(os, fd, parts, count, more);
}

static ssize_t tapped_pwritev(struct os *os, int fd, const struct iovec *parts, int count,
                              uint64_t offset)
{
    hash_add(parts, count);
    return fake_ops->pwritev(os, fd, parts, count, offset);
}

/* A stalled server's clock runs ahead of the world's, and its next turn waits for the world. */
static uint64_t tapped_mono_ns(struct os *os)
{
    uint64_t now_ns = fake_ops->mono_ns(os);
    for (int32_t id = 1; stall_rarity && id <= sim->site.count; id++) {
        struct host *host = &sim->site.members[id].host;
        if (os != os_fake_os(host->fake))
            continue;
        now_ns = MAX(now_ns, stalled_until_ns[id]);
        if (is_exposed() && sim_dice(sim, stall_rarity) == 0) {
            now_ns = stalled_until_ns[id] = now_ns + sim_dice(sim, STALL_NS_MAX);
            host->next_turn_ns = MAX(host->next_turn_ns, now_ns);
        }
    }
    return now_ns;
}

bool point_reached(const struct point *point)
{
    size_t index = (size_t)(point - points_begin);
    uint64_t rarity = points[index].rarity;
    if (points[index].is_insistent) {
        rarity = sim_now_ns(sim) >= points[index].reached_ns + SELDOM_NS ? 1 : rarity;
        points[index].reached_ns = sim_now_ns(sim);
    }
    if (point->is_fault && !points[index].is_pinned &&
        !(rarity && is_exposed() && sim_dice(sim, rarity) == 0))
        return false;
    if (point->is_fault)
        TRACE(sim->site.world.running, "fault point: %s", point->name);
    points[index].count++;
    return true;
}

/* A point's choice follows from its name, so that a new point changes few histories, and points
 * with one name are enabled together. */
static void points_choose(uint64_t seed)
{
    const char *forced = getenv("LEAT_SIM_POINT");
    CHECK(points_end - points_begin <= POINTS_MAX);
    for (const struct point *point = points_begin; point < points_end; point++) {
        struct os_fake_random random = {seed << 32 | crc32c(0, point->name, sizeof(point->name))};
        if (os_fake_random_below(&random, 4) > 0 && !(forced && !strcmp(forced, point->name)))
            continue;
        points[point - points_begin].rarity = 4u << 2 * os_fake_random_below(&random, 3);
        points[point - points_begin].is_insistent = os_fake_random_below(&random, 2);
    }
}

void taps_open(struct sim *opened)
{
    struct world *world = &opened->site.world;
    sim = opened;
    watched_name = getenv("LEAT_SIM_BYTES");
    fake_ops = os_fake_os(sim->clients.fake)->ops;
    tapped_ops = *fake_ops;
    tapped_ops.recv = tapped_recv;
    tapped_ops.pread_cached = tapped_pread_cached;
    tapped_ops.sendv = tapped_sendv;
    tapped_ops.pwritev = tapped_pwritev;
    tapped_ops.mono_ns = tapped_mono_ns;
    for (unsigned i = 0; i < world->host_count; i++)
        os_fake_os(world->hosts[i]->fake)->ops = &tapped_ops;
    stall_rarity = dice(world, 2) ? 0 : 8u << dice(world, 5);
    points_choose(world->seed);
}

void taps_set_faults(bool is_on)
{
    has_faults = is_on;
}

void taps_pin(const char *name, bool is_pinned)
{
    const struct point *point = points_begin;
    while (point < points_end && strcmp(point->name, name) != 0)
        point++;
    /* A release build has no points. */
    if (point < points_end)
        points[point - points_begin].is_pinned = is_pinned;
}

uint64_t taps_hash(void)
{
    return hash;
}

uint64_t taps_count(const struct point *point)
{
    return points[point - points_begin].count;
}

bool taps_has_reached(const char *name)
{
    for (const struct point *point = points_begin; point < points_end; point++)
        if (taps_count(point) > 0 && strcmp(point->name, name) == 0)
            return true;
    return false;
}
