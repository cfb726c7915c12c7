// What a bare word of the configuration language means: bool, number with unit, time or string.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"

/* Sets type and value of out from word; text and place stay as they are. Words that are nothing
 * else are strings. False when a number is out of range. */
NODISCARD bool conf_scalar_classify(struct slice word, struct conf_value *out);

/* Digits with an optional '-' and unit: k = 1000, kb, ki and kib = 1024, then m g t p e alike.
 * ERR_INVALID when word is no such number, ERR_OUT_OF_RANGE when it does not fit. */
enum err conf_scalar_integer(struct slice word, int64_t *out);

/* A number with one unit of ns us ms s m h d, or several in a row ("1h30m", "1.5s"); no unit means
 * milliseconds. The result is rounded down, but a positive time is at least 1. Errors as above. */
enum err conf_scalar_duration_ms(struct slice word, int64_t *out);

/* A time that counts in units of unit_ms: bare digits are that many units, "30m" and "1h30m" are
 * times, quoted or not (a bare 30m is a size to the language). ERR_INVALID: neither, or no whole
 * number of units. */
enum err conf_scalar_time(const struct conf_value *value, int64_t unit_ms, int64_t *out);
/* The same in milliseconds: a bare number, which may have a fraction, counts unit_ms. */
enum err conf_scalar_time_ms(const struct conf_value *value, int64_t unit_ms, int64_t *out);
