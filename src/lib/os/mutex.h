// A mutex for blocking work that several threads share. A core never waits for one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <pthread.h>

struct os_mutex {
    pthread_mutex_t mutex;
};

/* A mutex holds no resources, so there is no os_mutex_deinit(). */
void os_mutex_init(struct os_mutex *mutex);
void os_mutex_lock(struct os_mutex *mutex);
void os_mutex_unlock(struct os_mutex *mutex);
