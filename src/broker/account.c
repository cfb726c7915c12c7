// Converts account names, and names within accounts, to and from their stored form.
// SPDX-License-Identifier: Apache-2.0
#include "broker/account.h"

#include "lib/base/hex.h"
#include "lib/base/slice_prefix.h"
#include "lib/security/principal.h"

#define TOPICS SLICE_LITERAL(BROKER_TOPIC_NAME_HIDDEN)

static struct slice skip_prefix(struct slice name, size_t size)
{
    return slice_make(name.data + size, name.size - size);
}

/* --- escapes ---------------------------------------------------------------------------------- */

static bool is_plain(uint8_t byte)
{
    return (byte >= '0' && byte <= '9') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= 'a' && byte <= 'z') || byte == '-';
}

static size_t escape_byte(uint8_t byte, uint8_t *out)
{
    out[0] = '_';
    return 1 + hex_write(slice_make(&byte, 1), HEX_UPPER, out + 1);
}

size_t broker_account_escape(struct slice name, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < name.size; i++)
        if (is_plain(name.data[i]))
            out[size++] = name.data[i];
        else
            size += escape_byte(name.data[i], out + size);
    return size;
}

size_t broker_account_unescape(struct slice name, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < name.size; i++) {
        int escaped = name.data[i] == '_' ? hex_byte_at(name, i + 1, HEX_UPPER) : -1;
        if (escaped >= 0) {
            out[size++] = (uint8_t)escaped;
            i += 2;
        } else {
            out[size++] = name.data[i];
        }
    }
    return size;
}

/* --- accounts --------------------------------------------------------------------------------- */

bool broker_account_init(struct broker_account *out, struct slice name, struct arena *arena)
{
    uint8_t *text = name.size > BROKER_ACCOUNT_SIZE_MAX
                        ? NULL
                        : arena_alloc(arena, TOPICS.size + 2 * BROKER_ACCOUNT_PREFIX_SIZE_MAX);
    out->name = arena_copy(arena, name);
    if (!text || !out->name.data)
        return false;
    memcpy(text, TOPICS.data, TOPICS.size);
    size_t size = broker_account_escape(name, text + TOPICS.size);
    text[TOPICS.size + size++] = '.';
    out->topics = slice_make(text, TOPICS.size + size);
    uint8_t *ids = text + TOPICS.size + size;
    ids[0] = BROKER_ACCOUNT_MARK;
    memcpy(ids + 1, text + TOPICS.size, size);
    out->ids = slice_make(ids, 1 + size);
    return true;
}

struct slice broker_account_prefix(const struct security_principal *principal,
                                   uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX])
{
    struct slice name = principal->account;
    return !name.data || slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL) || principal->is_system
               ? SLICE_NULL
               : broker_account_prefix_of(name, memory);
}

struct slice broker_account_prefix_of(struct slice name,
                                      uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX])
{
    if (name.size > BROKER_ACCOUNT_SIZE_MAX)
        /* The name is too long for a namespace: return a prefix that matches no stored name. */
        return SLICE_LITERAL("\1*.");
    memory[0] = BROKER_ACCOUNT_MARK;
    size_t size = 1 + broker_account_escape(name, memory + 1);
    memory[size++] = '.';
    return slice_make(memory, size);
}

/* Returns the unescaped start of the text before its first dot, or null if it has none. */
static struct slice name_read(struct slice text, uint8_t *memory)
{
    const uint8_t *dot = memchr(text.data, '.', text.size);
    if (!dot)
        return SLICE_NULL;
    text.size = (size_t)(dot - text.data);
    return slice_make(memory, broker_account_unescape(text, memory));
}

struct slice broker_account_of(struct slice id, uint8_t *memory)
{
    return id.size > 0 && id.data[0] == BROKER_ACCOUNT_MARK ? name_read(skip_prefix(id, 1), memory)
                                                            : SLICE_NULL;
}

struct slice broker_account_of_topic(struct slice topic, uint8_t *memory)
{
    return broker_topic_name_is_hidden(topic) ? name_read(skip_prefix(topic, TOPICS.size), memory)
                                              : SLICE_NULL;
}

/* --- names ------------------------------------------------------------------------------------ */

/* Illegal characters are not escaped, so that the stored name is invalid too. */
struct slice broker_account_topic(const struct broker_account *account, struct slice name,
                                  struct arena *arena)
{
    enum broker_topic_name_error error = broker_topic_name_validate(name);
    if (!name.data || error == BROKER_TOPIC_NAME_EMPTY || error == BROKER_TOPIC_NAME_DOTS ||
        error == BROKER_TOPIC_NAME_INTERNAL)
        return name;
    uint8_t *out = arena_alloc(arena, account->topics.size + 3 * name.size);
    if (!out)
        return SLICE_NULL;
    memcpy(out, account->topics.data, account->topics.size);
    size_t size = account->topics.size;
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] == '_' || name.data[i] == '.')
            size += escape_byte(name.data[i], out + size);
        else
            out[size++] = name.data[i];
    return slice_make(out, size);
}

struct slice broker_account_id(const struct broker_account *account, struct slice name,
                               struct arena *arena)
{
    uint8_t *out = arena_alloc(arena, account->ids.size + name.size);
    if (!out)
        return SLICE_NULL;
    memcpy(out, account->ids.data, account->ids.size);
    if (name.size > 0)
        memcpy(out + account->ids.size, name.data, name.size);
    return slice_make(out, account->ids.size + name.size);
}

struct slice broker_account_topic_plain(struct slice topic, uint8_t *memory)
{
    if (!broker_topic_name_is_hidden(topic))
        return topic;
    struct slice name = skip_prefix(topic, TOPICS.size);
    const uint8_t *dot = memchr(name.data, '.', name.size);
    if (!dot)
        return topic;
    name = skip_prefix(name, (size_t)(dot - name.data) + 1);
    return slice_make(memory, broker_account_unescape(name, memory));
}

struct slice broker_account_id_plain(struct slice id)
{
    if (id.size == 0 || id.data[0] != BROKER_ACCOUNT_MARK)
        return id;
    const uint8_t *dot = memchr(id.data, '.', id.size);
    return dot ? skip_prefix(id, (size_t)(dot - id.data) + 1) : id;
}

bool broker_account_has_topic(const struct broker_account *account, struct slice topic)
{
    return account ? slice_has_prefix(topic, account->topics) : !broker_topic_name_is_hidden(topic);
}

bool broker_account_has_id(const struct broker_account *account, struct slice id)
{
    return account ? slice_has_prefix(id, account->ids)
                   : broker_account_id_plain(id).size == id.size;
}

bool broker_account_is_shared(struct slice id, struct slice topic)
{
    const uint8_t *dot = id.size > 0 ? memchr(id.data, '.', id.size) : NULL;
    if (!dot || id.data[0] != BROKER_ACCOUNT_MARK)
        return !broker_topic_name_is_hidden(topic);
    struct slice account = slice_make(id.data + 1, (size_t)(dot - id.data));
    return broker_topic_name_is_hidden(topic) &&
           slice_has_prefix(skip_prefix(topic, TOPICS.size), account);
}
