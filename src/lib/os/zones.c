// Reads each time zone once from the system's files; they are few and small.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/zones.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/os/os.h"

#define ZONE_DIR      "/usr/share/zoneinfo/"
#define NAME_SIZE_MAX 64
#define FILE_SIZE_MAX 65536

struct entry {
    struct zone *zone;
    size_t name_size;
    uint8_t name[NAME_SIZE_MAX];
};

/* Allows one spelling per file: letters, digits, "_", "+", "-", and single slashes between them. */
static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        bool is_slash = byte == '/' && i > 0 && i + 1 < name.size && name.data[i - 1] != '/';
        if (!is_letter && !is_slash && !(byte >= '0' && byte <= '9') &&
            !(byte && strchr("_+-", byte)))
            return false;
    }
    return name.size > 0 && name.size <= NAME_SIZE_MAX;
}

static struct zone *read_file(struct os *os, const char *path)
{
    struct zone *zone = NULL;
    uint8_t *bytes = malloc(FILE_SIZE_MAX);
    int fd = bytes ? os->ops->open(os, path, OS_OPEN_READ) : -1;
    ssize_t size = fd >= 0 ? os->ops->pread(os, fd, bytes, FILE_SIZE_MAX, 0) : -1;
    if (size > 0)
        zone = zone_new(slice_make(bytes, (size_t)size));
    if (fd >= 0)
        (void)os->ops->close(os, fd);
    free(bytes);
    return zone;
}

/* "Local" is the system's zone, which is UTC if none is set. */
static struct zone *read_zone(struct os *os, struct slice name)
{
    char path[sizeof(ZONE_DIR) + NAME_SIZE_MAX];
    if (slice_equal_text(name, "Local")) {
        struct zone *zone = read_file(os, "/etc/localtime");
        return zone ? zone : read_file(os, ZONE_DIR "UTC");
    }
    (void)snprintf(path, sizeof(path), ZONE_DIR "%.*s", (int)name.size, (const char *)name.data);
    return read_file(os, path);
}

const struct zone *os_zones_get(struct os *os, struct map *cache, struct slice name)
{
    struct entry *entry = map_get(cache, name);
    if (entry)
        return entry->zone;
    struct zone *zone = is_name(name) ? read_zone(os, name) : NULL;
    entry = zone ? calloc(1, sizeof(*entry)) : NULL;
    if (entry) {
        entry->zone = zone;
        entry->name_size = name.size;
        memcpy(entry->name, name.data, name.size);
    }
    if (entry && map_put(cache, slice_make(entry->name, name.size), entry, NULL))
        return zone;
    free(entry);
    zone_free(zone);
    return NULL;
}

/* Returns 1 if the file begins like that of a zone, 0 if it does not or is absent, and otherwise
 * -1.
 */
static int probe(struct os *os, struct slice name)
{
    char path[sizeof(ZONE_DIR) + NAME_SIZE_MAX], magic[4];
    (void)snprintf(path, sizeof(path), ZONE_DIR "%.*s", (int)name.size, (const char *)name.data);
    int fd = os->ops->open(os, path, OS_OPEN_READ);
    ssize_t size = fd >= 0 ? os->ops->pread(os, fd, magic, sizeof(magic), 0) : fd;
    if (fd >= 0)
        (void)os->ops->close(os, fd);
    if (size == -ENOENT || size == -ENOTDIR || size == -EISDIR)
        return 0;
    return size == sizeof(magic) ? memcmp(magic, "TZif", sizeof(magic)) == 0 : -1;
}

bool os_zones_is_unknown(struct os *os, struct slice name)
{
    return !is_name(name) || slice_equal_text(name, "localtime") ||
           (probe(os, name) == 0 && probe(os, SLICE_LITERAL("UTC")) == 1);
}

void os_zones_deinit(struct map *cache)
{
    struct entry *entry;
    size_t position = 0;
    while ((entry = map_next(cache, &position)) != NULL) {
        (void)map_remove(cache, slice_make(entry->name, entry->name_size));
        zone_free(entry->zone);
        free(entry);
    }
    map_deinit(cache);
}
