// Translates the names in the requests and responses of an account's clients.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/account.h"

#include "broker/binding.h"
#include "broker/cluster.h"
#include "kafka/configs.h"
#include "kafka/conn.h"
#include "kafka/consumer_protocol.h"
#include "kafka/topic.h"

struct translation {
    struct wire_kafka_names_visit visit;
    const struct broker_account *account;
};

bool kafka_account_enter(struct kafka_request *request)
{
    struct broker_account *account = arena_alloc(&request->arena, sizeof(*account));
    struct slice name = kafka_conn_principal(request->conn)->account;
    const char *why = kafka_topic_hides_all(request->core)
                          ? "this node holds no partitions, so it does not serve accounts"
                          : broker_cluster_account_error(request->core);
    if (why) {
        kafka_request_reject(request, ERR_UNSUPPORTED, why);
        return false;
    }
    if (!account || !broker_account_init(account, name, &request->arena)) {
        kafka_request_reject_memory(request);
        return false;
    }
    request->account = account;
    return true;
}

bool kafka_account_has(const struct kafka_request *request, enum security_acl_resource resource,
                       struct slice name)
{
    if (request->is_of_node)
        return true;
    switch (resource) {
    case SECURITY_ACL_TOPIC:
        return broker_account_has_topic(request->account, name) || name.size == 0 ||
               /* These names are invalid in every account, so they are never translated. */
               slice_equal_text(name, ".") || slice_equal_text(name, "..");
    case SECURITY_ACL_GROUP:
    case SECURITY_ACL_TRANSACTIONAL_ID:
        return broker_account_has_id(request->account, name);
    default:
        return true;
    }
}

/* Subjects also belong to accounts, and a binding always uses the subjects of $G. */
const char *kafka_account_setting_error(const struct kafka_request *request, struct slice name,
                                        struct slice value)
{
    return request->account && value.size > 0 && slice_equal_text(name, BROKER_BINDING_NAME)
               ? BROKER_BINDING_NAME " is not available in an account: make the topic a stream"
               : NULL;
}

/* --- requests --------------------------------------------------------------------------------- */

static enum kafka_name_kind kind_of(enum kafka_name_kind kind, int8_t type)
{
    if (kind != KAFKA_NAME_RESOURCE)
        return kind;
    return type == KAFKA_RESOURCE_TOPIC   ? KAFKA_NAME_TOPIC
           : type == KAFKA_RESOURCE_GROUP ? KAFKA_NAME_ID
                                          : KAFKA_NAME_WORDS;
}

static bool name_to_stored(struct wire_kafka_names_visit *visit, enum kafka_name_kind kind,
                           int8_t type, struct slice *name)
{
    const struct translation *to = CONTAINER_OF(visit, struct translation, visit);
    switch (kind_of(kind, type)) {
    case KAFKA_NAME_TOPIC:
        *name = broker_account_topic(to->account, *name, visit->arena);
        break;
    case KAFKA_NAME_ID:
        if (name->size > 0) /* an empty id is rejected later, or means "none" */
            *name = broker_account_id(to->account, *name, visit->arena);
        break;
    case KAFKA_NAME_SUBSCRIPTION:
    case KAFKA_NAME_ASSIGNMENT:
        *name = kafka_consumer_protocol_to_stored(to->account, kind == KAFKA_NAME_ASSIGNMENT, *name,
                                                  visit->arena);
        break;
    default:
        return true;
    }
    visit->has_failed |= !name->data;
    return true;
}

bool kafka_account_to_stored(struct kafka_request *request, const struct kafka_codec *codec,
                             void *asked)
{
    struct translation to = {{name_to_stored, &request->arena, false}, request->account};
    if (codec->names)
        (void)wire_kafka_names_walk(codec->names, asked, &to.visit);
    return !to.visit.has_failed;
}

/* --- responses -------------------------------------------------------------------------------- */

/* Returns false to omit the topic from the response. That includes a topic that a NATS client
 * created under a name that is invalid in Kafka, although its stored name is valid. */
static bool topic_to_plain(struct translation *to, struct slice *name)
{
    enum broker_topic_name_error fault = broker_topic_name_validate(*name);
    if (!broker_account_has_topic(to->account, *name))
        return fault != BROKER_TOPIC_NAME_OK; /* an invalid name is echoed from the request */
    uint8_t *memory = arena_alloc(to->visit.arena, name->size);
    to->visit.has_failed |= !memory;
    if (!memory)
        return false;
    *name = broker_account_topic_plain(*name, memory);
    return fault != BROKER_TOPIC_NAME_OK ||
           broker_topic_name_validate(*name) == BROKER_TOPIC_NAME_OK;
}

static bool is_name_char(uint8_t byte)
{
    return (byte >= '0' && byte <= '9') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= 'a' && byte <= 'z') || byte == '-' || byte == '_';
}

/* Strips the account prefix from stored names quoted in an error message. A topic name is unescaped
 * up to the first character that it cannot contain; other names are copied unchanged. */
static struct slice message_to_plain(const struct translation *to, struct slice message)
{
    const struct slice starts[] = {to->account->topics, to->account->ids};
    uint8_t *out = arena_alloc(to->visit.arena, message.size);
    size_t size = 0;
    for (size_t i = 0; out && i < message.size;) {
        struct slice rest = slice_make(message.data + i, message.size - i);
        size_t k = 0;
        while (k < COUNT_OF(starts) && (rest.size < starts[k].size ||
                                        memcmp(rest.data, starts[k].data, starts[k].size) != 0))
            k++;
        if (k == COUNT_OF(starts)) {
            out[size++] = message.data[i++];
            continue;
        }
        size_t end = i += starts[k].size;
        while (k == 0 && end < message.size && is_name_char(message.data[end]))
            end++;
        size += broker_account_unescape(slice_make(message.data + i, end - i), out + size);
        i = end;
    }
    return slice_make(out, size);
}

static bool name_to_plain(struct wire_kafka_names_visit *visit, enum kafka_name_kind kind,
                          int8_t type, struct slice *name)
{
    struct translation *to = CONTAINER_OF(visit, struct translation, visit);
    switch (kind_of(kind, type)) {
    case KAFKA_NAME_TOPIC:
        return topic_to_plain(to, name);
    case KAFKA_NAME_ID:
        if (name->size > 0 && !broker_account_has_id(to->account, *name))
            return false;
        *name = broker_account_id_plain(*name);
        return true;
    case KAFKA_NAME_SUBSCRIPTION:
    case KAFKA_NAME_ASSIGNMENT:
        *name = kafka_consumer_protocol_to_plain(to->account, kind == KAFKA_NAME_ASSIGNMENT, *name,
                                                 visit->arena);
        break;
    case KAFKA_NAME_WORDS:
        *name = message_to_plain(to, *name);
        break;
    default:
        return true;
    }
    visit->has_failed |= !name->data;
    return true;
}

const void *kafka_account_to_plain(struct kafka_request *request, const struct kafka_codec *codec,
                                   const void *response)
{
    struct translation to = {{name_to_plain, &request->arena, false}, request->account};
    if (!codec->names)
        return response;
    void *copy = arena_alloc(&request->arena, codec->size);
    if (!copy)
        return NULL;
    memcpy(copy, response, codec->size);
    (void)wire_kafka_names_walk(codec->names, copy, &to.visit);
    return to.visit.has_failed ? NULL : copy;
}
