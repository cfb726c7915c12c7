// Distributes a new set of configured users to all cores.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/users.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "kafka/conn.h"
#include "kafka/kafka.h"
#include "kafka/state.h"
#include "lib/base/base64.h"
#include "state/users/password.h"

/* Carries a user set from core 0 to another core. */
struct users_message {
    struct core_message message;
    struct kafka_listener *listener;
    struct kafka_users *users;
};

static void users_unref(struct kafka_users *users)
{
    if (!users || atomic_fetch_sub(&users->refs, 1) > 1)
        return;
    map_deinit(&users->map);
    arena_deinit(&users->arena);
    free(users);
}

void kafka_users_set_ops(struct kafka *kafka, const struct kafka_users_ops *ops)
{
    kafka->users_ops = ops;
}

static const struct map *users_of(const struct kafka_listener *listener, const struct core *core)
{
    const struct kafka_users *now = listener->users ? listener->users[core_id(core)] : NULL;
    return now ? &now->map : listener->sasl ? listener->sasl->users : NULL;
}

const struct kafka_sasl_user *kafka_users_find(const struct kafka_listener *listener,
                                               const struct core *core, struct slice name)
{
    const struct map *map = users_of(listener, core);
    return map ? map_get(map, name) : NULL;
}

void kafka_password_find(const struct core *core, struct slice name,
                         struct security_credential *out)
{
    const struct kafka_sasl_user *user = NULL;
    for (const struct kafka_listener *each = kafka_core(core)->kafka->listeners; each && !user;
         each = each->next)
        user = kafka_users_find(each, core, name);
    *out = (struct security_credential){.account =
                                            user ? user->account : users_scram_account(core, name)};
    out->is_plaintext = user && user->is_plaintext;
    if (user)
        out->password = user->password;
    else
        out->keys = users_password_find(core, name);
}

void kafka_users_find_token(const struct core *core, struct slice id,
                            struct kafka_users_token *memory, struct security_credential *out)
{
    const struct users_token *token = users_token_find(core, id);
    if (!token)
        return;
    struct slice hmac = slice_make(token->hmac, sizeof(token->hmac));
    /* Truncated to fit memory->account, which is long enough for any account prefix. */
    struct slice start = token->owner;
    start.size = MIN(start.size, sizeof(memory->account));
    out->password =
        slice_make(memory->password, base64_write(hmac, BASE64_PADDED, memory->password));
    out->owner = broker_account_id_plain(token->owner);
    out->account = broker_account_of(start, memory->account);
    out->expires_ms = token->expires_ms;
}

void kafka_users_each(const struct kafka *kafka, const struct core *core,
                      void (*fn)(void *arg, struct slice name), void *arg)
{
    for (const struct kafka_listener *at = kafka->listeners; at; at = at->next) {
        const struct map *map = users_of(at, core);
        const struct kafka_sasl_user *user;
        size_t position = 0;
        while (map && (user = map_next(map, &position))) {
            const struct kafka_listener *first = kafka->listeners;
            while (first != at && !kafka_users_find(first, core, user->name))
                first = first->next;
            if (first == at && !user->account.data)
                fn(arg, user->name);
        }
    }
}

uint64_t kafka_users_generation(const struct kafka_listener *listener, const struct core *core)
{
    const struct kafka_users *now = listener->users ? listener->users[core_id(core)] : NULL;
    return now ? now->generation : 0;
}

/* A user whose password is unchanged keeps the generation that introduced it. */
static bool add_user(const struct kafka_listener *listener, struct core *core,
                     struct kafka_users *users, const struct kafka_sasl_user *user)
{
    const struct kafka_sasl_user *before = kafka_users_find(listener, core, user->name);
    struct kafka_sasl_user *copy = arena_alloc(&users->arena, sizeof(*copy));
    if (!copy)
        return false;
    bool is_same = before && slice_equal(before->password, user->password) &&
                   before->is_plaintext == user->is_plaintext &&
                   slice_equal(before->account, user->account);
    *copy = (struct kafka_sasl_user){
        .name = arena_copy(&users->arena, user->name),
        .password = arena_copy(&users->arena, user->password),
        .is_plaintext = user->is_plaintext,
        .account = arena_copy(&users->arena, user->account),
        .since = is_same ? before->since : users->generation,
    };
    return copy->name.data && !copy->password.data == !user->password.data &&
           !copy->account.data == !user->account.data &&
           map_put(&users->map, copy->name, copy, NULL);
}

static void on_new_users(struct core *core, struct core_message *message)
{
    struct users_message *users_message = CONTAINER_OF(message, struct users_message, message);
    struct kafka_users **now = &users_message->listener->users[core_id(core)];
    users_unref(*now);
    *now = users_message->users;
    free(users_message);
}

/* Sends the set to all cores or, if out of memory, to none. */
static bool users_send(struct kafka_listener *listener, struct core *core,
                       struct kafka_users *users)
{
    unsigned count = reactor_core_count(core_reactor(core));
    struct users_message **messages = calloc(count, sizeof(*messages));
    bool is_ready = messages != NULL;
    for (unsigned i = 0; is_ready && i < count; i++)
        is_ready = (messages[i] = malloc(sizeof(**messages))) != NULL;
    for (unsigned i = 0; messages && i < count; i++) {
        if (!is_ready) {
            free(messages[i]);
            continue;
        }
        atomic_fetch_add_explicit(&users->refs, 1, memory_order_relaxed);
        *messages[i] = (struct users_message){
            .message.run = on_new_users, .listener = listener, .users = users};
        core_send(core, i, &messages[i]->message);
    }
    free(messages);
    return is_ready;
}

static struct kafka_listener *find_listener(const struct kafka *kafka,
                                            const struct listener *listener)
{
    struct kafka_listener *found = kafka->listeners;
    while (found && found->listener != listener)
        found = found->next;
    return found;
}

enum err kafka_users_change(struct kafka *kafka, const struct listener *listener,
                            const struct kafka_sasl_user *users, size_t count)
{
    struct core *core = reactor_core(kafka->options.reactor, 0);
    struct kafka_listener *at = find_listener(kafka, listener);
    if (!at || !at->sasl)
        return ERR_OK;
    struct kafka_users *made = calloc(1, sizeof(*made));
    if (!made)
        return ERR_NO_MEMORY;
    made->refs = 1;
    made->generation = kafka_users_generation(at, core) + 1;
    arena_init(&made->arena, 0);
    map_init(&made->map, core_random(core));
    bool is_made = true;
    for (size_t i = 0; i < count && is_made; i++)
        is_made = add_user(at, core, made, &users[i]);
    is_made = is_made && users_send(at, core, made);
    users_unref(made);
    return is_made ? ERR_OK : ERR_NO_MEMORY;
}

bool kafka_users_is_revoked(const struct core *core, struct slice name,
                            const struct users_scram_stamp *stamp)
{
    const struct kafka_users_ops *ops = kafka_core(core)->kafka->users_ops;
    if ((stamp->of[0] | stamp->of[1]) == 0 || users_scram_stamp_is_current(core, name, stamp))
        return false;
    /* Kafka's users change a password first, and then the running clients one by one. */
    const struct users_scram_stamp now = users_scram_stamp(core, name);
    return (now.of[0] | now.of[1]) == 0 || (ops && ops->has_stored_users(core));
}

bool kafka_users_drop_if_removed(struct kafka_request *request)
{
    struct kafka_sasl *sasl = request->conn ? kafka_conn_sasl(request->conn) : NULL;
    if (!sasl || kafka_sasl_is_known(sasl))
        return false;
    request->close = true;
    kafka_request_answer_none(request);
    return true;
}

void kafka_users_close(struct kafka_listener *listener)
{
    unsigned count = reactor_core_count(listener->kafka->options.reactor);
    for (unsigned i = 0; listener->users && i < count; i++)
        users_unref(listener->users[i]);
    free(listener->users);
}
