// Wraps the mutex of POSIX threads.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/mutex.h"

#include "lib/base/check.h"

void os_mutex_init(struct os_mutex *mutex)
{
    CHECK(pthread_mutex_init(&mutex->mutex, NULL) == 0);
}

void os_mutex_lock(struct os_mutex *mutex)
{
    CHECK(pthread_mutex_lock(&mutex->mutex) == 0);
}

void os_mutex_unlock(struct os_mutex *mutex)
{
    CHECK(pthread_mutex_unlock(&mutex->mutex) == 0);
}
