// OpenTelemetry metrics in protobuf, as pushed by Kafka clients (KIP-714).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

#define WIRE_OTLP_ATTRIBUTES_MAX 16

enum wire_otlp_kind {
    WIRE_OTLP_NONE, /* no value was set */
    WIRE_OTLP_TEXT,
    WIRE_OTLP_BOOL,
    WIRE_OTLP_INT,
    WIRE_OTLP_DOUBLE,
    WIRE_OTLP_OTHER, /* bytes, a list or a map: text is its encoded form */
};

struct wire_otlp_attribute {
    struct slice name;
    enum wire_otlp_kind kind;
    struct slice text;
    int64_t number; /* for BOOL and INT */
    double real;
};

/* One value of a gauge or a sum; slices point into the input. */
struct wire_otlp_point {
    struct slice metric;
    double value;
    struct wire_otlp_attribute attributes[WIRE_OTLP_ATTRIBUTES_MAX];
    unsigned attribute_count;
};
typedef void (*wire_otlp_fn)(void *arg, const struct wire_otlp_point *point);

/* Calls fn for each point of a MetricsData message; skips other kinds of metrics. ERR_CORRUPT:
 * invalid message (fn may have been called before). ERR_TOO_LARGE: a point has more than
 * WIRE_OTLP_ATTRIBUTES_MAX attributes. */
enum err wire_otlp_read(struct slice data, wire_otlp_fn fn, void *arg);
