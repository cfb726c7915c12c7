// Subscribes to the subjects of the cluster's streams and to the API of each account.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/authorizer.h"
#include "jetstream/address/state.h"
#include "jetstream/config/request.h"
#include "jetstream/distant/distant.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/stream.h"
#include "lib/base/subject.h"

#define QUEUE "_leat_" /* in which nats-server members see the subscriptions */

struct jetstream_target_service {
    struct bus_service service;
    struct jetstream_target *target;
    const struct jetstream_account *account;
};

enum service { SERVICE_API, SERVICE_ACK, SERVICE_FLOW, SERVICE_DOMAIN, SERVICE_COUNT };

struct account_service {
    struct bus_service service;
    struct jetstream_address *address;
    struct jetstream_account *account;
    enum jetstream_frame_kind kind;
};

struct jetstream_address_account {
    struct jetstream_account *account;
    struct map streams; /* struct jetstream_target, by the name in its entry */
    struct account_service services[SERVICE_COUNT];
};

struct jetstream_account *jetstream_subscribe_account(const struct jetstream_address *address,
                                                      uint32_t number)
{
    const struct jetstream_address_account *found = map_get_u64(&address->accounts, number);
    return found ? found->account : NULL;
}

const struct map *jetstream_subscribe_streams(const struct jetstream_address *address,
                                              const struct jetstream_account *account)
{
    const struct jetstream_address_account *found =
        map_get_u64(&address->accounts, account->number);
    CHECK(found && found->account == account);
    return &found->streams;
}

static void submit(struct jetstream_address *address, struct jetstream_target *target,
                   enum jetstream_frame_kind kind, struct bus_message *message)
{
    struct jetstream_address_item item = {
        .frame = {.kind = kind, .wait_ms = JETSTREAM_ADDRESS_WAIT_MS, .leader_epoch = -1},
        .from = BUS_NODE_NONE,
        .message = *message,
    };
    message->trace = NULL;
    if (item.message.trace && !jetstream_trace_wait(target, &item))
        return;
    struct bus *bus = address->js->bus;
    item.frame.is_reply_at_hub = message->is_from_hub && item.message.reply.data &&
                                 bus->ops->has_interest(bus, message->account, message->reply);
    jetstream_target_send(address, target, &item);
    message->is_full = item.message.is_full;
}

static enum err subscribe(struct jetstream_address *address, struct slice filter,
                          struct bus_service *service, bool is_announced)
{
    struct bus *bus = address->js->bus;
    if (!address->is_on_every_core && !jetstream_state_is_core_0(address))
        return ERR_OK;
    service->is_on_every_core = address->is_on_every_core;
    service->reach = is_announced ? BUS_REACH_FOREIGN : BUS_REACH_NODE;
    service->queue = is_announced ? SLICE_LITERAL(QUEUE) : SLICE_NULL;
    return bus->ops->subscribe(bus, filter, service);
}

/* --- the subjects of streams ------------------------------------------------------------------ */

static bool has_local_stream(const struct jetstream_account *account, struct slice subject)
{
    struct subject_set_search search = {&account->claims, 0, subject, SIZE_MAX};
    return account->streams.count > 0 && subject_set_next(&search, NULL);
}

static bool may_receive(const struct bus_service *service, const struct bus_message *message)
{
    const struct jetstream_target_service *own =
        CONTAINER_OF(service, struct jetstream_target_service, service);
    /* The leader checks the creator too, but too late for the consumer that sends the message. */
    return jetstream_creator_may_capture(own->account, own->target->entry->config, message);
}

static bool receive_publish(struct bus_service *service, struct bus_message *message)
{
    const struct jetstream_target_service *own =
        CONTAINER_OF(service, struct jetstream_target_service, service);
    if ((jetstream_state_is_core_0(own->target->address) &&
         has_local_stream(own->account, message->subject)) ||
        !may_receive(service, message))
        return false;
    submit(own->target->address, own->target, JETSTREAM_FRAME_PUBLISH, message);
    return true;
}

static enum err subscribe_subjects(struct jetstream_target *target,
                                   const struct jetstream_account *account)
{
    const struct jetstream_stream_config *config = target->entry->config;
    enum err err = ERR_OK;
    target->services = calloc(config->subject_count + 1, sizeof(*target->services));
    if (!target->services)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < config->subject_count && !err; i++) {
        struct jetstream_target_service *own = &target->services[target->service_count++];
        *own = (struct jetstream_target_service){{.account = account->number,
                                                  .receive = receive_publish,
                                                  .may_receive = may_receive,
                                                  .handles_trace = true,
                                                  .is_stream = true},
                                                 target,
                                                 account};
        err = subscribe(target->address, config->subjects[i], &own->service, true);
    }
    return err;
}

void jetstream_subscribe_target(struct jetstream_target *target,
                                const struct jetstream_entry *entry)
{
    struct jetstream_address *address = target->address;
    struct bus *bus = address->js->bus;
    struct jetstream_target_service *old = target->services;
    size_t old_count = target->service_count;
    const struct jetstream_entry *before = target->entry;
    struct jetstream_address_account *own =
        entry ? map_get(&address->accounts_by_name, entry->account) : NULL;
    if (target->listed)
        (void)map_remove(&target->listed->streams, before->name);
    target->entry = jetstream_entry_ref(entry);
    target->listed = own && map_put(&own->streams, entry->name, target, NULL) ? own : NULL;
    target->services = NULL;
    target->service_count = 0;
    /* The new subscriptions come first, so that no other core or server sees a gap. */
    enum err err = own ? subscribe_subjects(target, own->account) : ERR_OK;
    if (own && !target->listed)
        err = ERR_NO_MEMORY;
    if (err)
        log_error(core_logger(address->core), "jetstream",
                  "cannot subscribe to the stream's subjects stream=%.*s error=%s",
                  (int)entry->name.size, (const char *)entry->name.data, err_text(err));
    for (size_t i = 0; i < old_count; i++)
        bus->ops->unsubscribe(bus, &old[i].service);
    free(old);
    jetstream_entry_unref(before);
}

/* --- the API ---------------------------------------------------------------------------------- */

/* Whether a client looks up a stream by a subject that a local stream has. */
static bool looks_for_local(const struct jetstream_account *account,
                            const struct bus_message *message)
{
    struct slice payload = buf_range_slice(message->payload);
    struct slice body =
        slice_make(payload.data + message->header_size, payload.size - message->header_size);
    struct jetstream_request_page page;
    struct jetstream_api_error api_error;
    struct arena arena;
    if (account->streams.count == 0 ||
        !slice_equal_text(message->subject, JETSTREAM_FRAME_API_ROOT "STREAM.NAMES"))
        return false;
    arena_init(&arena, 0);
    bool is_local = jetstream_request_streams(body, &arena, &page, &api_error) &&
                    subject_is_valid(page.subject) && has_local_stream(account, page.subject);
    arena_deinit(&arena);
    return is_local;
}

/* Passes a message to the JetStream of this node, which runs on core 0. */
static bool receive_locally(const struct account_service *own, struct bus_message *message)
{
    struct jetstream_account *account = own->account;
    bool is_api = own->kind == JETSTREAM_FRAME_API;
    struct bus_service *local = own->kind == JETSTREAM_FRAME_ACK ? &account->acks : &account->flow;
    local = is_api ? &account->api : local;
    if (jetstream_state_is_core_0(own->address))
        return local->receive(local, message);
    /* There are no local streams, and an account without JetStream may use that of another. */
    if (!is_api || jetstream_account_declines(account, message))
        return false;
    return jetstream_handoff_add(own->address, JETSTREAM_HANDOFF_LOCAL,
                                 &(struct jetstream_address_item){.message = *message});
}

static bool receive_request(struct bus_service *service, struct bus_message *message)
{
    const struct account_service *own = CONTAINER_OF(service, struct account_service, service);
    struct jetstream_account *account = own->account;
    struct jetstream_address *address = own->address;
    struct jetstream *js = account->js;
    struct jetstream_frame_names names = jetstream_frame_names(own->kind, message->subject);
    bool is_api = own->kind == JETSTREAM_FRAME_API;
    bool is_served =
        account->limits.has_jetstream ||
        (!message->is_forwarded && slice_equal(account->name, js->options.system_account));
    bool is_local = jetstream_state_is_core_0(address) &&
                    (looks_for_local(account, message) ||
                     (names.stream.data && jetstream_stream_find(account, names.stream)));
    /* A rescue is requested when there is no meta leader that could answer. */
    if (!is_served || is_local ||
        slice_equal_text(message->subject, JETSTREAM_FRAME_API_ROOT "META.RESCUE"))
        return receive_locally(own, message);
    struct jetstream_target *target =
        names.is_for_meta ? NULL : jetstream_target_named(address, account, names.stream);
    if (names.is_direct && !(target && target->entry->config->allow_direct)) {
        struct jetstream_target *mirror = jetstream_target_mirror(address, account, message);
        target = mirror ? mirror : target;
    }
    if (!target && !names.is_for_meta && jetstream_distant_forward(account, names.stream, message))
        return true;
    if (!target && !is_api && address->is_loaded)
        return false; /* it may be for a nats-server's stream */
    submit(address, target ? target : &address->meta, own->kind, message);
    return true;
}

/* Receives a write to a bucket, which a client with a domain sends as $JS.API.$KV.<bucket>.<key>.
 */
static bool receive_key(const struct account_service *own, struct bus_message *message)
{
    const size_t start = strlen(JETSTREAM_FRAME_API_ROOT);
    struct jetstream_address *address = own->address;
    struct slice rest = slice_make(message->subject.data + start, message->subject.size - start);
    struct slice kind, bucket;
    struct text name = {0};
    message->subject = rest;
    if (!subject_token_next(&rest, &kind) || !subject_token_next(&rest, &bucket) ||
        !slice_equal_text(kind, "$KV"))
        return false;
    text_add_format(&name, "KV_%.*s", (int)bucket.size, (const char *)bucket.data);
    struct jetstream_target *target =
        jetstream_target_named(address, own->account, text_slice(&name));
    text_deinit(&name);
    bool is_captured = false;
    for (size_t i = 0; target && i < target->entry->config->subject_count; i++)
        is_captured |= subject_matches(message->subject, target->entry->config->subjects[i]);
    submit(address, is_captured ? target : NULL, JETSTREAM_FRAME_PUBLISH, message);
    return true;
}

/* Receives $JS.<domain>.API.> from nats-server members. This node's clients have it mapped. */
static bool receive_in_domain(struct bus_service *service, struct bus_message *message)
{
    const struct account_service *own = CONTAINER_OF(service, struct account_service, service);
    size_t domain_size = own->account->js->options.domain.size + 1;
    struct bus_message mapped = *message;
    if (!jetstream_target_copy(&mapped))
        return false;
    uint8_t *start = (uint8_t *)(uintptr_t)mapped.subject.data + domain_size;
    mapped.subject = slice_make(start, mapped.subject.size - domain_size);
    (void)slice_put(start, SLICE_LITERAL("$JS."));
    bool is_taken = mapped.subject.data[strlen(JETSTREAM_FRAME_API_ROOT)] == '$'
                        ? receive_key(own, &mapped)
                        : receive_request(service, &mapped);
    message->is_full = mapped.is_full;
    buf_unref(mapped.payload.buf);
    return is_taken;
}

static enum err subscribe_service(struct jetstream_address_account *own, enum service which)
{
    static const char *const filters[] = {"$JS.API.>", "$JS.ACK.>", "$JS.FC.>"};
    static const enum jetstream_frame_kind kinds[] = {JETSTREAM_FRAME_API, JETSTREAM_FRAME_ACK,
                                                      JETSTREAM_FRAME_FLOW, JETSTREAM_FRAME_API};
    struct jetstream_account *account = own->account;
    struct jetstream_address *address = jetstream_address_of(account->js);
    struct slice domain = account->js->options.domain;
    struct account_service *service = &own->services[which];
    bool is_announced =
        account->limits.has_jetstream && !(which == SERVICE_API && address->has_foreign_jetstream);
    *service = (struct account_service){
        {.account = account->number, .receive = receive_request}, address, account, kinds[which]};
    if (which != SERVICE_DOMAIN)
        return subscribe(address, slice_text(filters[which]), &service->service, is_announced);
    /* The ACLs know only the subjects without a domain. */
    if (!domain.data || broker_authorizer_is_enabled(address->core))
        return ERR_OK;
    struct text filter = {0};
    text_add_format(&filter, "$JS.%.*s.API.>", (int)domain.size, (const char *)domain.data);
    service->service.receive = receive_in_domain;
    enum err err = filter.failed
                       ? ERR_NO_MEMORY
                       : subscribe(address, text_slice(&filter), &service->service, is_announced);
    text_deinit(&filter);
    return err;
}

enum err jetstream_subscribe_enable(struct jetstream_account *account)
{
    struct jetstream_address *address = jetstream_address_of(account->js);
    if (!address)
        return ERR_OK; /* jetstream_address_open() enables the accounts that exist by then */
    if (address->js != account->js)
        return ERR_OK; /* the front addresses for the home on core 0 */
    struct jetstream_address_account *own = calloc(1, sizeof(*own));
    if (!own || !map_put_u64(&address->accounts, account->number, own, NULL)) {
        free(own);
        return ERR_NO_MEMORY;
    }
    own->account = account;
    map_init(&own->streams, core_random(address->core));
    enum err err =
        map_put(&address->accounts_by_name, account->name, own, NULL) ? ERR_OK : ERR_NO_MEMORY;
    for (enum service which = 0; which < SERVICE_COUNT && !err; which++)
        err = subscribe_service(own, which);
    struct jetstream_target *target;
    for (size_t at = 0; (target = map_next(&address->targets, &at));)
        if (target->entry && slice_equal(target->entry->account, account->name))
            jetstream_subscribe_target(target, target->entry);
    return err;
}

void jetstream_subscribe_peers_changed(struct jetstream_address *address)
{
    struct bus *bus = address->js->bus;
    struct jetstream_address_account *own;
    const struct bus_peer *peer;
    bool has_foreign = false;
    for (size_t at = 0; (peer = address->peers->ops->next(address->peers, &at));)
        has_foreign |= !peer->is_leat && peer->has_jetstream;
    if (has_foreign == address->has_foreign_jetstream)
        return;
    address->has_foreign_jetstream = has_foreign;
    if (has_foreign && !address->js->options.domain.data && jetstream_state_is_core_0(address))
        log_warn(core_logger(address->core), "jetstream",
                 "a nats-server of the cluster has JetStream, so its clients cannot use the API of "
                 "this cluster's streams; set jetstream.domain");
    for (size_t at = 0; (own = map_next(&address->accounts, &at));) {
        bus->ops->unsubscribe(bus, &own->services[SERVICE_API].service);
        if (subscribe_service(own, SERVICE_API) != ERR_OK)
            log_error(core_logger(address->core), "jetstream",
                      "cannot subscribe to the API of an account error=%s",
                      err_text(ERR_NO_MEMORY));
    }
}

void jetstream_subscribe_close(struct jetstream_address *address)
{
    struct bus *bus = address->js->bus;
    struct jetstream_address_account *own;
    for (size_t at = 0; (own = map_next(&address->accounts, &at));) {
        for (enum service which = 0; which < SERVICE_COUNT; which++)
            bus->ops->unsubscribe(bus, &own->services[which].service);
        map_deinit(&own->streams);
        free(own);
    }
    map_deinit(&address->accounts);
    map_deinit(&address->accounts_by_name);
}
