// Reads and replaces the file cluster.properties in a data directory.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/identity.h"

#include <errno.h>
#include <stdio.h>

#include "store/disk/replace_file.h"

#define PATH_SIZE_MAX 4200
#define FILE_SIZE_MAX 4096

static void path_of(const char *data_dir, const char *end, char out[PATH_SIZE_MAX])
{
    (void)snprintf(out, PATH_SIZE_MAX, "%s/cluster.properties%s", data_dir, end);
}

/* Returns the value of a key, or null if it is missing. */
static struct slice value_of(struct slice file, const char *key)
{
    size_t key_size = strlen(key);
    while (file.size > 0) {
        const uint8_t *end = memchr(file.data, '\n', file.size);
        size_t size = end ? (size_t)(end - file.data) : file.size;
        if (size > key_size && file.data[key_size] == '=' && memcmp(file.data, key, key_size) == 0)
            return slice_make(file.data + key_size + 1, size - key_size - 1);
        file = slice_make(file.data + size, file.size - size);
        if (file.size > 0)
            file = slice_make(file.data + 1, file.size - 1);
    }
    return SLICE_NULL;
}

static bool parse(struct slice file, struct cluster_identity *out)
{
    struct slice id = value_of(file, "cluster.id");
    int64_t node_id;
    struct slice version = value_of(file, "version");
    out->has_side_logs = slice_equal_text(version, "2");
    if (!(out->has_side_logs || slice_equal_text(version, "1")) || id.size == 0 ||
        id.size > CLUSTER_ID_SIZE_MAX || !text_parse_i64(value_of(file, "node.id"), &node_id) ||
        node_id < 0 || node_id > INT32_MAX ||
        !uuid_from_text(value_of(file, "directory.id"), &out->directory_id))
        return false;
    memcpy(out->cluster_id, id.data, id.size);
    out->cluster_id[id.size] = 0;
    out->node_id = (int32_t)node_id;
    return true;
}

enum err cluster_identity_read(struct os *os, const char *data_dir, struct cluster_identity *out,
                               struct diag *diag)
{
    char path[PATH_SIZE_MAX];
    uint8_t bytes[FILE_SIZE_MAX];
    struct cluster_identity found;
    path_of(data_dir, "", path);
    int fd = os->ops->open(os, path, OS_OPEN_READ);
    if (fd == -ENOENT)
        return ERR_NOT_FOUND;
    ssize_t size = fd < 0 ? fd : os->ops->pread(os, fd, bytes, sizeof(bytes), 0);
    if (fd >= 0)
        (void)os->ops->close(os, fd);
    if (size < 0) {
        diag_set(diag, "cannot read %s: %s", path, err_text(err_from_errno((int)-size)));
        return err_from_errno((int)-size);
    }
    if (!parse(slice_make(bytes, (size_t)size), &found)) {
        diag_set(diag,
                 "%s has no valid cluster, node and directory ids: restore it, or remove it to "
                 "join as a new node",
                 path);
        return ERR_CORRUPT;
    }
    *out = found;
    return ERR_OK;
}

enum err cluster_identity_write(struct os *os, const char *data_dir,
                                const struct cluster_identity *identity)
{
    char path[PATH_SIZE_MAX], fresh[PATH_SIZE_MAX], directory_id[UUID_TEXT_SIZE + 1];
    char bytes[FILE_SIZE_MAX];
    path_of(data_dir, "", path);
    path_of(data_dir, ".new", fresh);
    uuid_to_text(&identity->directory_id, directory_id);
    int size = snprintf(
        bytes, sizeof(bytes), "version=%d\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n",
        identity->has_side_logs ? 2 : 1, identity->cluster_id, identity->node_id, directory_id);
    return replace_file(os, path, fresh, slice_make(bytes, (size_t)size));
}
