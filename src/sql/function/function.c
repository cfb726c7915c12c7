// Looks up the signatures of functions.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/function.h"

#include <ctype.h>

/* The short names of function.def. */
enum {
    AGGREGATE = FUNCTION_AGGREGATE,
    WINDOW = FUNCTION_WINDOW,
    VOLATILE = FUNCTION_VOLATILE,
    CLOCK = FUNCTION_CLOCK,
    ZONE = FUNCTION_ZONE,
    DECIMAL = FUNCTION_DECIMAL,
    INTERNAL = FUNCTION_INTERNAL,
    ORDERED = FUNCTION_ORDERED,
    NULLS = FUNCTION_NULLS,
    GROUPED = FUNCTION_GROUPED,
};

static const struct function functions[] = {
#define ALIAS(name, arguments, result, flags, target)                                              \
    {name, target, arguments, FUNCTION_GIVES_##result, flags},
#define SQLITE(name, arguments, result, flags)                                                     \
    ALIAS(name, arguments, result, (flags) | FUNCTION_SQLITE, name)
#define SCALAR(name, arguments, result, flags, call) ALIAS(name, arguments, result, flags, name)
#define AGGREGATE(name, arguments, result, flags, kind)                                            \
    ALIAS(name, arguments, result, (flags) | FUNCTION_AGGREGATE, name)
#include "sql/function/function.def"
};

static int name_compare(struct slice name, const char *other)
{
    for (size_t i = 0; i < name.size; i++) {
        int difference = tolower(name.data[i]) - (uint8_t)other[i];
        if (difference != 0 || !other[i])
            return other[i] ? difference : 1;
    }
    return other[name.size] ? -1 : 0;
}

const struct function *function_at(size_t index)
{
    return index < COUNT_OF(functions) ? &functions[index] : NULL;
}

const struct function *function_find_name(struct slice name)
{
    size_t low = 0, high = COUNT_OF(functions);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (name_compare(name, functions[middle].name) > 0)
            low = middle + 1;
        else
            high = middle;
    }
    const struct function *found = function_at(low);
    return found && name_compare(name, found->name) == 0 ? found : NULL;
}

bool function_accepts(const struct function *function, size_t argument_count)
{
    const char *letters = function->arguments;
    size_t required = strcspn(letters, "|*+"), all = strcspn(letters, "*+");
    bool is_variadic = letters[all] != 0;
    all -= letters[required] == '|';
    return argument_count >= required && (is_variadic || argument_count <= all);
}

const struct function *function_find(struct slice name, size_t argument_count)
{
    const struct function *function = function_find_name(name);
    for (; function && function < functions + COUNT_OF(functions); function++) {
        if (name_compare(name, function->name) != 0)
            break;
        if (function_accepts(function, argument_count))
            return function;
    }
    return NULL;
}

enum function_argument function_argument(const struct function *function, size_t index)
{
    const char *letters = function->arguments;
    size_t end = strcspn(letters, "*+");
    size_t at = index + (index >= strcspn(letters, "|") && strchr(letters, '|'));
    if (at >= end) {
        CHECK(letters[end] != 0);
        at = letters[end] == '*' ? end - 1 : end - 2 + (at - end) % 2;
    }
    return (enum function_argument)letters[at];
}
