// Parses the settings of repair, and supplies their defaults.
// SPDX-License-Identifier: Apache-2.0
#include "ops/repair/settings.h"

#include <inttypes.h>

#include "lib/base/text.h"

#define YEAR_MS INT64_C(31536000000)

static const struct number {
    const char *name;
    size_t offset;
    int64_t by_default;
    int64_t max;
} numbers[] = {
    {"leat.repair.dead.ms", offsetof(struct repair_settings, dead_ms), 900000, YEAR_MS},
    {"leat.repair.settle.ms", offsetof(struct repair_settings, settle_ms), 600000, YEAR_MS},
    {"leat.repair.cooldown.ms", offsetof(struct repair_settings, cooldown_ms), 3600000, YEAR_MS},
    {"leat.repair.interval.ms", offsetof(struct repair_settings, interval_ms), 10000, YEAR_MS},
    {"leat.repair.rate", offsetof(struct repair_settings, rate), 50000000, INT64_C(1000000000000)},
    {"leat.repair.moves.max", offsetof(struct repair_settings, moves_max), 2, 1000},
    {"leat.repair.disk.max.percent", offsetof(struct repair_settings, disk_percent_max), 80, 100},
    {"leat.repair.imbalance.percent", offsetof(struct repair_settings, imbalance_percent), 20,
     1000},
};

static int64_t *field_of(struct repair_settings *settings, const struct number *number)
{
    return (int64_t *)(void *)((char *)settings + number->offset);
}

const char *repair_settings_mode_name(enum repair_mode mode)
{
    static const char *const names[] = {"", "off", "advise", "repair", "balance"};
    return names[mode];
}

static enum err mode_apply(struct repair_settings *settings, struct slice value, struct diag *diag)
{
    for (enum repair_mode mode = REPAIR_MODE_OFF; mode <= REPAIR_MODE_BALANCE; mode++)
        if (slice_equal_text(value, repair_settings_mode_name(mode))) {
            settings->mode = mode;
            return ERR_OK;
        }
    diag_set(diag, "leat.repair must be off, advise, repair or balance");
    return ERR_INVALID;
}

enum err repair_settings_apply(struct repair_settings *settings, struct slice name,
                               struct slice value, struct diag *diag)
{
    if (slice_equal_text(name, "leat.repair"))
        return mode_apply(settings, value, diag);
    for (const struct number *each = numbers; each < numbers + COUNT_OF(numbers); each++) {
        int64_t number;
        if (!slice_equal_text(name, each->name))
            continue;
        if (!text_parse_i64(value, &number) || number < 1 || number > each->max) {
            diag_set(diag, "%s must be a number from 1 to %" PRId64, each->name, each->max);
            return ERR_INVALID;
        }
        *field_of(settings, each) = number;
        return ERR_OK;
    }
    return ERR_NOT_FOUND;
}

const char *repair_settings_number(struct repair_settings *settings, size_t index,
                                   int64_t *out_value)
{
    if (index >= COUNT_OF(numbers))
        return NULL;
    *out_value = *field_of(settings, &numbers[index]);
    return numbers[index].name;
}

void repair_settings_complete(struct repair_settings *settings, bool runs_controllers)
{
    if (settings->mode == REPAIR_MODE_DEFAULT)
        settings->mode = runs_controllers ? REPAIR_MODE_REPAIR : REPAIR_MODE_ADVISE;
    for (const struct number *each = numbers; each < numbers + COUNT_OF(numbers); each++)
        if (*field_of(settings, each) == 0)
            *field_of(settings, each) = each->by_default;
}
