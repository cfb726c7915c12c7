// Makes and recognizes the reply subjects of requests between accounts.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/account_reply.h"

#include "lib/base/base62.h"

#define REPLY_PREFIX "_R_."
#define REPLY_RANDOM 10
#define REPLY_NODE   4 /* the offsets of n, c and x */
#define REPLY_CORE   8
#define REPLY_OWN    11
#define FAST_SUFFIX  ".$FI"

_Static_assert(INTEREST_CORES_MAX <= BASE62_COUNT * BASE62_COUNT,
               "two characters encode a core id");

/* The last characters of the server's id are as good as random. */
static const char *node_tag(const struct nats *nats)
{
    return nats->id + NATS_ID_SIZE - (REPLY_CORE - REPLY_NODE);
}

/* Other servers must know where a reply goes. */
static bool is_named(const struct nats_core *home)
{
    return home->peers || home->nats->leaves;
}

static void put_start(const struct nats *nats, unsigned core, uint8_t key[REPLY_OWN])
{
    memcpy(key, REPLY_PREFIX, REPLY_NODE);
    memcpy(key + REPLY_NODE, node_tag(nats), REPLY_CORE - REPLY_NODE);
    key[REPLY_CORE] = (uint8_t)base62_digit(core / BASE62_COUNT);
    key[REPLY_CORE + 1] = (uint8_t)base62_digit(core);
    key[REPLY_CORE + 2] = '.';
}

struct slice nats_account_reply_filter(const struct nats *nats, unsigned core,
                                       uint8_t memory[NATS_ACCOUNT_REPLY_FILTER_SIZE])
{
    put_start(nats, core, memory);
    memory[REPLY_OWN] = '>';
    return slice_make(memory, NATS_ACCOUNT_REPLY_FILTER_SIZE);
}

void nats_account_reply_make(struct nats_core *home, unsigned core,
                             uint8_t key[NATS_ACCOUNT_REPLY_SIZE])
{
    uint8_t random[REPLY_RANDOM];
    struct os *os = core_os(home->core);
    os->ops->random(os, random, sizeof(random));
    put_start(home->nats, core, key);
    for (size_t i = REPLY_OWN; i < NATS_ACCOUNT_REPLY_SIZE; i++)
        key[i] = (uint8_t)base62_digit(random[i - REPLY_OWN]);
    for (size_t i = REPLY_NODE; i < REPLY_CORE && !is_named(home); i++)
        key[i] =
            (uint8_t)base62_digit(random[NATS_ACCOUNT_REPLY_SIZE - REPLY_OWN + i - REPLY_NODE]);
}

static unsigned letter_value(uint8_t letter)
{
    const char *letters = BASE62_DIGITS;
    const char *at = letter ? strchr(letters, letter) : NULL;
    return at ? (unsigned)(at - letters) : BASE62_COUNT * BASE62_COUNT;
}

bool nats_account_reply_is_fast(struct slice reply)
{
    size_t size = sizeof(FAST_SUFFIX) - 1;
    return reply.size > size && memcmp(reply.data + reply.size - size, FAST_SUFFIX, size) == 0;
}

bool nats_account_reply_is_sampled(struct slice subject)
{
    size_t size = sizeof(NATS_ACCOUNT_REPLY_SAMPLED) - 1;
    return subject.size == NATS_ACCOUNT_REPLY_SIZE + size &&
           memcmp(subject.data, REPLY_PREFIX, REPLY_NODE) == 0 &&
           memcmp(subject.data + NATS_ACCOUNT_REPLY_SIZE, NATS_ACCOUNT_REPLY_SAMPLED, size) == 0;
}

unsigned nats_account_reply_core(struct slice subject)
{
    if (subject.size < NATS_ACCOUNT_REPLY_SIZE || memcmp(subject.data, REPLY_PREFIX, 4) != 0 ||
        (subject.size > NATS_ACCOUNT_REPLY_SIZE && !nats_account_reply_is_sampled(subject) &&
         !(subject.data[NATS_ACCOUNT_REPLY_SIZE] == '.' && nats_account_reply_is_fast(subject))))
        return BASE62_COUNT * BASE62_COUNT;
    return letter_value(subject.data[REPLY_CORE]) * BASE62_COUNT +
           letter_value(subject.data[REPLY_CORE + 1]);
}

bool nats_account_reply_is_own(const struct nats_core *home, struct slice subject)
{
    return nats_account_reply_core(subject) < home->nats->core_count &&
           (!is_named(home) ||
            memcmp(subject.data + REPLY_NODE, node_tag(home->nats), REPLY_CORE - REPLY_NODE) == 0);
}
