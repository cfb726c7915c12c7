// Recognizes dead letters by their name and their settings, and refuses changes of those settings.
// SPDX-License-Identifier: Apache-2.0
#include "broker/mask_letters.h"

#include "broker/account.h"
#include "broker/derived.h"
#include "broker/topic_config.h"
#include "lib/base/text_setting.h"

/* The stored name of an account's topic has its dots escaped. */
bool broker_mask_letters_have_name(struct slice stored)
{
    const struct slice suffix = SLICE_LITERAL(BROKER_MASK_LETTERS_SUFFIX);
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (stored.size > sizeof(memory))
        return false;
    struct slice name = broker_account_topic_plain(stored, memory);
    return name.size > suffix.size &&
           slice_equal(slice_make(name.data + name.size - suffix.size, suffix.size), suffix);
}

/* sql/continuous gives the topic these settings. */
bool broker_mask_letters_are_in(const struct broker_topic *topic)
{
    return topic->config->max_message_bytes == INT32_MAX &&
           topic->config->message_timestamp_after_max_ms == INT64_MAX &&
           broker_mask_letters_have_name(topic->name);
}

/* A value that only a controller can parse counts as a different one. */
static bool keeps_setting(const struct broker_settings_alter *alter, const char *name,
                          int64_t value)
{
    bool is_kept = !alter->replace_all;
    for (size_t i = 0; i < alter->change_count; i++) {
        const struct broker_setting_change *change = &alter->changes[i];
        int64_t number;
        if (slice_equal_text(change->name, name))
            is_kept = change->op == BROKER_SETTING_SET &&
                      text_setting_i64(change->value, &number) && number == value;
    }
    return is_kept;
}

enum err broker_mask_letters_check_change(const struct core *core, const struct broker_topic *topic,
                                          struct broker_settings_alter *alter)
{
    if (!broker_mask_letters_are_in(topic) || !broker_derived_judge(core, NULL, topic->name))
        return ERR_OK;
    if (keeps_setting(alter, "max.message.bytes", INT32_MAX) &&
        keeps_setting(alter, "message.timestamp.after.max.ms", INT64_MAX))
        return ERR_OK;
    diag_set(&alter->call.diag, "the topic may have dead letters of a masked source, so it must "
                                "keep " BROKER_MASK_LETTERS_SETTINGS);
    return ERR_INVALID;
}

bool broker_mask_letters_needs_query(const struct core *core, const struct broker_topic *topic)
{
    return !broker_mask_letters_are_in(topic) && broker_derived_judge(core, NULL, topic->name);
}
