// Fixture of the fuzz targets: a meter with a budget and a clock that stands still.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/operator.h"

struct fixture {
    struct budget budget;
    struct query_memory memory;
    struct os os;
    struct query_meter meter;
};

static inline uint64_t fixture_mono_ns(struct os *os)
{
    return 0;
}

static inline void fixture_init(struct fixture *f)
{
    static const struct os_ops ops = {.mono_ns = fixture_mono_ns};
    *f = (struct fixture){
        .memory.budget = &f->budget, .os.ops = &ops, .meter = {.os = &f->os, .memory = &f->memory}};
    budget_init(&f->budget, 1 << 30);
}
