// Reads the value of a setting as Kafka's ConfigDef does.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/text_setting.h"

struct slice text_setting_trim(struct slice text)
{
    while (text.size > 0 && text.data[0] <= ' ')
        text = slice_make(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    return text;
}

bool text_setting_bool(struct slice text, bool *out)
{
    return text_parse_bool(text_setting_trim(text), out);
}

bool text_setting_i64(struct slice text, int64_t *out)
{
    text = text_setting_trim(text);
    if (text.size > 1 && text.data[0] == '+' && text.data[1] != '-')
        text = slice_make(text.data + 1, text.size - 1);
    return text_parse_i64(text, out);
}
