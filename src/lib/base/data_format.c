// Checks the format version of a data directory.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/data_format.h"

#include <stdio.h>

#include "lib/base/text.h"

#define ENCRYPTED "\nencrypted "

enum err data_format_check(struct slice file, const char *dir, struct data_format *out,
                           struct diag *diag)
{
    const uint8_t *end = file.size > 0 ? memchr(file.data, '\n', file.size) : NULL;
    struct slice line = end ? slice_make(file.data, (size_t)(end - file.data)) : file;
    uint64_t version = 0;
    if (!text_parse_u64(line, &version) || version == 0) {
        diag_set(diag,
                 "%s/" DATA_FORMAT_FILE
                 " is damaged: it does not begin with a version number. Nothing was changed. "
                 "Restore the file from a backup, or remove it if no newer release of Leat has "
                 "used this directory",
                 dir);
        return ERR_CORRUPT;
    }
    if (version > DATA_FORMAT_VERSION_ENCRYPTED) {
        diag_set(diag,
                 "%s has data format %llu, and this release of Leat reads formats 1 to %d. Nothing "
                 "was changed. Use the newer release that wrote the directory, or restore a backup "
                 "from before the upgrade",
                 dir, (unsigned long long)version, DATA_FORMAT_VERSION_ENCRYPTED);
        return ERR_UNSUPPORTED;
    }
    *out =
        (struct data_format){.version = version, .is_encrypted = version > 2 && version % 2 == 0};
    size_t id_at = line.size + strlen(ENCRYPTED), id_size = sizeof(out->key_id) - 1;
    if (out->is_encrypted && file.size >= id_at + id_size)
        memcpy(out->key_id, file.data + id_at, id_size);
    return ERR_OK;
}

struct slice data_format_print(const char *key_id, char buffer[DATA_FORMAT_READ_MAX])
{
    int version = key_id ? DATA_FORMAT_VERSION_ENCRYPTED : DATA_FORMAT_VERSION;
    (void)snprintf(buffer, DATA_FORMAT_READ_MAX, "%d%s%s\n", version, key_id ? ENCRYPTED : "",
                   key_id ? key_id : "");
    return slice_text(buffer);
}
