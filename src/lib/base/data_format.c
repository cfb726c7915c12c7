// Checks the format version of a data directory.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/data_format.h"

#include "lib/base/text.h"

enum err data_format_check(struct slice file, const char *dir, uint64_t *out_version,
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
    if (version > DATA_FORMAT_VERSION) {
        diag_set(diag,
                 "%s has data format %llu, and this release of Leat reads formats 1 to %d. Nothing "
                 "was changed. Use the newer release that wrote the directory, or restore a backup "
                 "from before the upgrade",
                 dir, (unsigned long long)version, DATA_FORMAT_VERSION);
        return ERR_UNSUPPORTED;
    }
    *out_version = version;
    return ERR_OK;
}
