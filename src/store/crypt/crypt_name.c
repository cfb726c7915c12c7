// Maps the path of a file to the name of its key. These names are part of the data format.
// SPDX-License-Identifier: Apache-2.0
//
// The name is the path, without the parts that change when the file is renamed:
//
//   logs/L/N.log, N.cleaned, N-M.swap    logs/L/N.log     compaction renames these in turn
//   stray/L.TIME/F                       as logs/L/F      a replica that was set aside
//   catalogue.unusable-TIME/F            as catalogue/F
//   catalogue/copy-of-F                  as catalogue/F   it has the same contents
//   catalogue/snapshot*                  catalogue/snapshot
//   indexes/ID, ID-, ID--                indexes/ID       dashes count unverified starts
//   F.converted                          as F
#include "store/crypt/crypt_name.h"

static const struct {
    const char *top;
    enum store_crypt_name_kind kind;
} tops[] = {
    {"catalogue", STORE_CRYPT_NAME_KEPT},    {"logs", STORE_CRYPT_NAME_KEPT},
    {"stray", STORE_CRYPT_NAME_KEPT},        {"indexes", STORE_CRYPT_NAME_KEPT},
    {"continuous", STORE_CRYPT_NAME_KEPT},   {"journal", STORE_CRYPT_NAME_RECYCLED},
    {"queries", STORE_CRYPT_NAME_TEMPORARY},
};

/* Returns the text before the first of these characters, or all of it. */
static struct slice before(struct slice text, const char *characters)
{
    size_t size = 0;
    while (size < text.size && !strchr(characters, text.data[size]))
        size++;
    return slice_make(text.data, size);
}

/* Removes the first component from the path, and returns it. */
static struct slice component_take(struct slice *path)
{
    struct slice first = before(*path, "/");
    size_t size = MIN(first.size + 1, path->size);
    *path = slice_make(path->data + size, path->size - size);
    return first;
}

static bool has_suffix(struct slice text, struct slice suffix)
{
    return text.size >= suffix.size &&
           slice_equal(slice_make(text.data + text.size - suffix.size, suffix.size), suffix);
}

static void segment_name_add(struct slice path, struct text *out)
{
    text_add(out, before(component_take(&path), "."));
    text_add_text(out, "/");
    bool is_output =
        has_suffix(path, SLICE_LITERAL(".cleaned")) || has_suffix(path, SLICE_LITERAL(".swap"));
    text_add(out, is_output ? before(path, "-.") : path);
    text_add_text(out, is_output ? ".log" : "");
}

static struct slice top_name(struct slice top)
{
    bool is_set_aside = slice_equal_text(before(top, "-"), "catalogue.unusable");
    return is_set_aside ? SLICE_LITERAL("catalogue") : top;
}

enum store_crypt_name_kind store_crypt_name_of_top(struct slice top)
{
    for (size_t i = 0; i < COUNT_OF(tops); i++) {
        if (slice_equal_text(top_name(top), tops[i].top))
            return tops[i].kind;
    }
    return STORE_CRYPT_NAME_PLAIN;
}

enum store_crypt_name_kind store_crypt_name_of(struct slice path, struct text *out)
{
    const struct slice converted = SLICE_LITERAL(STORE_CRYPT_NAME_CONVERTED);
    const struct slice copy = SLICE_LITERAL("copy-of-");
    struct slice top = top_name(component_take(&path));
    enum store_crypt_name_kind kind =
        path.size > 0 ? store_crypt_name_of_top(top) : STORE_CRYPT_NAME_PLAIN;
    if (kind == STORE_CRYPT_NAME_PLAIN || !out)
        return kind;
    if (has_suffix(path, converted))
        path.size -= converted.size;
    if (slice_equal_text(top, "stray"))
        top = SLICE_LITERAL("logs");
    while (slice_equal_text(top, "indexes") && has_suffix(path, SLICE_LITERAL("-")))
        path.size--;
    if (slice_equal_text(top, "catalogue") && path.size > copy.size &&
        memcmp(path.data, copy.data, copy.size) == 0)
        path = slice_make(path.data + copy.size, path.size - copy.size);
    text_add(out, top);
    text_add_text(out, "/");
    if (slice_equal_text(top, "logs"))
        segment_name_add(path, out);
    else if (slice_equal_text(top, "catalogue") && slice_equal_text(before(path, "-."), "snapshot"))
        text_add_text(out, "snapshot");
    else
        text_add(out, path);
    return kind;
}
