// A catalogue on the fake disk for tests, and the record of the changes that it was given.
// SPDX-License-Identifier: Apache-2.0
#pragma once

// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
// clang-format on
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/os/fake.h"
#include "store/catalogue/catalogue_state.h"
#include "store/crypt/crypt_fixture.h"

#define KEY_COUNT   40
#define CHANGES_MAX 4096

struct fixture;

/* A change to key at version; the value starts with the version, size 0 deletes. */
struct put {
    struct catalogue_change change;
    struct fixture *f;
    unsigned key;
    uint64_t version;
    char key_bytes[16];
    uint8_t *value;
    enum err err;
    bool is_done;
    uint64_t done_at;
};

struct fixture {
    struct os_fake *fake;
    struct store_crypt *crypt;
    struct os *os;
    struct budget budget;
    struct reactor *reactor;
    struct core *core;
    struct catalogue *catalogue;
    struct put *puts[CHANGES_MAX];
    uint64_t put_count;
    uint64_t done_count;
    uint64_t settled; /* the outcome of the puts below is known after a crash */
};

static inline void core_reopen(struct fixture *f)
{
    struct reactor_options options = {
        .os = f->os, .budget = &f->budget, .core_count = 1, .buffers_keep_bytes = 1 << 16};
    assert_int_equal(reactor_open(&options, &f->reactor), ERR_OK);
    f->core = reactor_core(f->reactor, 0);
}

static inline struct fixture *fixture_new(uint64_t seed)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->fake = os_fake_new(seed);
    f->os = store_crypt_fixture_os(os_fake_os(f->fake), "", &f->crypt);
    budget_init(&f->budget, 64 << 20);
    core_reopen(f);
    return f;
}

static inline void turns(struct fixture *f, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        core_run_once(f->core, 0);
}

static inline enum err open_it(struct fixture *f, struct diag *diag)
{
    return catalogue_open(f->core, "/catalogue", &f->catalogue, diag);
}

static inline void put_done(struct catalogue_change *change, enum err err)
{
    struct put *put = CONTAINER_OF(change, struct put, change);
    assert_false(put->is_done);
    put->is_done = true;
    put->err = err;
    put->done_at = ++put->f->done_count;
}

static inline struct put *put_new(struct fixture *f, unsigned key, size_t size)
{
    struct put *put = calloc(1, sizeof(*put));
    assert_true(f->put_count < CHANGES_MAX);
    put->f = f;
    put->key = key;
    put->version = f->put_count;
    f->puts[f->put_count++] = put;
    (void)snprintf(put->key_bytes, sizeof(put->key_bytes), "key-%u", key);
    put->change.key = slice_text(put->key_bytes);
    if (size > 0) {
        size = MAX(size, 8);
        put->value = malloc(size);
        memset(put->value, (int)put->version, size);
        le64_put(put->value, put->version);
        put->change.value = slice_make(put->value, size);
    }
    put->change.done = put_done;
    catalogue_put(f->catalogue, &put->change);
    assert_false(put->is_done);
    return put;
}

static inline void close_it(struct fixture *f)
{
    if (f->catalogue) {
        catalogue_close(f->catalogue);
        turns(f, 6);
    }
    f->catalogue = NULL;
    reactor_close(f->reactor);
    f->reactor = NULL;
}

static inline void fixture_free(struct fixture *f)
{
    close_it(f);
    for (uint64_t i = 0; i < f->put_count; i++) {
        free(f->puts[i]->value);
        free(f->puts[i]);
    }
    store_crypt_free(f->crypt);
    os_fake_free(f->fake);
    free(f);
}

static inline void reopen(struct fixture *f)
{
    close_it(f);
    os_fake_kill(f->fake);
    core_reopen(f);
    assert_int_equal(open_it(f, NULL), ERR_OK);
}

static inline struct slice value_of(struct fixture *f, unsigned key)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "key-%u", key);
    return catalogue_get(f->catalogue, slice_text(name));
}

static inline bool is_value(struct fixture *f, uint64_t version)
{
    const struct put *put = f->puts[version];
    struct slice value = value_of(f, put->key);
    return put->change.value.data ? slice_equal(value, put->change.value) : value.data == NULL;
}

/* The state after the first count puts, and no other. */
static inline bool is_state_after(struct fixture *f, uint64_t count)
{
    uint64_t last[KEY_COUNT];
    memset(last, 0xff, sizeof(last));
    for (uint64_t i = 0; i < count; i++) {
        if (!f->puts[i]->is_done || f->puts[i]->err == ERR_OK)
            last[f->puts[i]->key] = i;
    }
    for (unsigned key = 0; key < KEY_COUNT; key++) {
        if (last[key] == UINT64_MAX ? value_of(f, key).data != NULL : !is_value(f, last[key]))
            return false;
    }
    return true;
}
