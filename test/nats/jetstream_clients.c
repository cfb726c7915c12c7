// Tests JetStream with nats.c: publish, pull, push, ordered consumers, all ack types, key-value.
// SPDX-License-Identifier: Apache-2.0
#include <nats/nats.h>
#include <stdio.h>
#include <string.h>

#define TIMEOUT_MS 30000
#define MANY       3000

#define MUST(call)                                                                                 \
    do {                                                                                           \
        natsStatus status = (call);                                                                \
        if (status != NATS_OK) {                                                                   \
            printf("%s:%d: %s: %s (%d)\n", __FILE__, __LINE__, #call, natsStatus_GetText(status),  \
                   (int)code);                                                                     \
            return 1;                                                                              \
        }                                                                                          \
    } while (0)

#define MUST_BE(condition)                                                                         \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            printf("%s:%d: %s\n", __FILE__, __LINE__, #condition);                                 \
            return 1;                                                                              \
        }                                                                                          \
    } while (0)

static int add_stream(jsCtx *js, const char *name, const char *subject)
{
    jsErrCode code = 0;
    jsStreamConfig config;
    jsStreamInfo *info = NULL;
    MUST(jsStreamConfig_Init(&config));
    config.Name = name;
    config.Subjects = &subject;
    config.SubjectsLen = 1;
    MUST(js_AddStream(&info, js, &config, NULL, &code));
    MUST_BE(strcmp(info->Config->Name, name) == 0 && info->State.Msgs == 0);
    jsStreamInfo_Destroy(info);
    MUST_BE(js_AddStream(NULL, js, &config, NULL, &code) == NATS_OK);
    config.MaxMsgs = 7;
    MUST_BE(js_AddStream(NULL, js, &config, NULL, &code) != NATS_OK);
    MUST_BE(code == JSStreamNameExistErr);
    return 0;
}

static int publish(jsCtx *js)
{
    jsErrCode code = 0;
    jsPubAck *ack = NULL;
    jsPubOptions options;
    MUST(jsPubOptions_Init(&options));
    options.MsgId = "one";
    for (int i = 0; i < 2; i++) {
        MUST(js_Publish(&ack, js, "c.first", "hello", 5, &options, &code));
        MUST_BE(ack->Sequence == 1 && ack->Duplicate == (i == 1));
        jsPubAck_Destroy(ack);
    }
    MUST(jsPubOptions_Init(&options));
    options.ExpectLastSeq = 9;
    MUST_BE(js_Publish(NULL, js, "c.first", "x", 1, &options, &code) != NATS_OK);
    MUST_BE(code == JSStreamWrongLastSequenceErr);
    MUST(jsPubOptions_Init(&options));
    options.MaxWait = TIMEOUT_MS;
    for (int i = 0; i < MANY; i++) {
        char text[16];
        int size = snprintf(text, sizeof(text), "%d", i);
        MUST(js_PublishAsync(js, "c.many", text, size, NULL));
    }
    MUST(js_PublishAsyncComplete(js, &options));
    jsStreamInfo *info = NULL;
    MUST(js_GetStreamInfo(&info, js, "C", NULL, &code));
    MUST_BE(info->State.Msgs == MANY + 1 && info->State.LastSeq == MANY + 1);
    jsStreamInfo_Destroy(info);
    natsMsg *msg = NULL;
    MUST(js_GetMsg(&msg, js, "C", 11, NULL, &code));
    MUST_BE(natsMsg_GetDataLength(msg) == 1 && natsMsg_GetData(msg)[0] == '9');
    natsMsg_Destroy(msg);
    return 0;
}

/* Fetches and acks count messages, and waits until the last ack is confirmed. */
static int fetch_and_ack(natsSubscription *sub, int count)
{
    jsErrCode code = 0;
    for (int got = 0; got < count;) {
        natsMsgList list = {0};
        int lot = count - got < 250 ? count - got : 250;
        MUST(natsSubscription_Fetch(&list, sub, lot, TIMEOUT_MS, &code));
        for (int i = 0; i < list.Count; i++) {
            if (++got == count)
                MUST(natsMsg_AckSync(list.Msgs[i], NULL, &code));
            else
                MUST(natsMsg_Ack(list.Msgs[i], NULL));
        }
        natsMsgList_Destroy(&list);
    }
    return 0;
}

static int pull(jsCtx *js)
{
    jsErrCode code = 0;
    natsSubscription *sub = NULL;
    natsMsgList list = {0};
    jsMsgMetaData *meta = NULL;
    MUST(js_PullSubscribe(&sub, js, "c.>", "puller", NULL, NULL, &code));
    MUST(natsSubscription_Fetch(&list, sub, 4, TIMEOUT_MS, &code));
    MUST_BE(list.Count == 4);
    MUST(natsMsg_Nak(list.Msgs[1], NULL));
    MUST(natsMsg_InProgress(list.Msgs[2], NULL));
    MUST(natsMsg_Ack(list.Msgs[2], NULL));
    MUST(natsMsg_Term(list.Msgs[3], NULL));
    MUST(natsMsg_AckSync(list.Msgs[0], NULL, &code)); /* implies the earlier acks arrived too */
    natsMsgList_Destroy(&list);
    MUST(natsSubscription_Fetch(&list, sub, 1, TIMEOUT_MS, &code));
    MUST(natsMsg_GetMetaData(&meta, list.Msgs[0]));
    MUST_BE(meta->Sequence.Stream == 2 && meta->NumDelivered == 2 && meta->Sequence.Consumer == 5);
    jsMsgMetaData_Destroy(meta);
    MUST(natsMsg_NakWithDelay(list.Msgs[0], 10, NULL));
    natsMsgList_Destroy(&list);
    if (fetch_and_ack(sub, MANY - 2)) /* the rest: 2 (third delivery), then 5 and later */
        return 1;
    MUST_BE(natsSubscription_Fetch(&list, sub, 1, 50, &code) == NATS_TIMEOUT);
    jsConsumerInfo *info = NULL;
    MUST(natsSubscription_GetConsumerInfo(&info, sub, NULL, &code));
    MUST_BE(info->NumPending == 0 && info->AckFloor.Stream == MANY + 1);
    jsConsumerInfo_Destroy(info);
    natsSubscription_Destroy(sub);
    MUST(js_DeleteConsumer(js, "C", "puller", NULL, &code));
    return 0;
}

/* Tests a push consumer: either a plain one with acks, or an ordered one. */
static int push(jsCtx *js, bool is_ordered)
{
    jsErrCode code = 0;
    natsSubscription *sub = NULL;
    jsSubOptions options;
    jsMsgMetaData *meta = NULL;
    MUST(jsSubOptions_Init(&options));
    options.Ordered = is_ordered;
    options.ManualAck = true;
    MUST(js_SubscribeSync(&sub, js, "c.many", NULL, &options, &code));
    for (int i = 0; i < MANY; i++) {
        natsMsg *msg = NULL;
        char text[16];
        int size = snprintf(text, sizeof(text), "%d", i);
        MUST(natsSubscription_NextMsg(&msg, sub, TIMEOUT_MS));
        MUST_BE(natsMsg_GetDataLength(msg) == size &&
                memcmp(natsMsg_GetData(msg), text, (size_t)size) == 0);
        if (i == MANY - 1) {
            MUST(natsMsg_GetMetaData(&meta, msg));
            MUST_BE(meta->NumPending == 0 && meta->Sequence.Stream == MANY + 1);
            jsMsgMetaData_Destroy(meta);
        }
        if (!is_ordered)
            MUST(natsMsg_Ack(msg, NULL));
        natsMsg_Destroy(msg);
    }
    MUST(natsSubscription_Unsubscribe(sub));
    natsSubscription_Destroy(sub);
    return 0;
}

/* Checks the watcher's next key and operation; a NULL key expects the end of initial data. */
static int watched(kvWatcher *watcher, const char *key, kvOperation operation)
{
    jsErrCode code = 0;
    kvEntry *entry = NULL;
    MUST(kvWatcher_Next(&entry, watcher, TIMEOUT_MS));
    MUST_BE(!entry == !key);
    if (entry)
        MUST_BE(strcmp(kvEntry_Key(entry), key) == 0 && kvEntry_Operation(entry) == operation);
    kvEntry_Destroy(entry);
    return 0;
}

static int watch(kvStore *kv)
{
    jsErrCode code = 0;
    kvWatcher *watcher = NULL;
    MUST(kvStore_WatchAll(&watcher, kv, NULL));
    if (watched(watcher, "a", kvOp_Put) || watched(watcher, "b", kvOp_Put) ||
        watched(watcher, NULL, kvOp_Put))
        return 1;
    MUST(kvStore_Delete(kv, "a"));
    MUST(kvStore_Purge(kv, "b", NULL));
    if (watched(watcher, "a", kvOp_Delete) || watched(watcher, "b", kvOp_Purge))
        return 1;
    kvWatcher_Destroy(watcher);
    return 0;
}

static int key_value(jsCtx *js)
{
    jsErrCode code = 0;
    kvStore *kv = NULL;
    kvConfig config;
    kvEntry *entry = NULL;
    kvEntryList history = {0};
    kvKeysList keys = {0};
    uint64_t revision = 0;
    MUST(kvConfig_Init(&config));
    config.Bucket = "c";
    config.History = 2;
    MUST(js_CreateKeyValue(&kv, js, &config));
    MUST_BE(kvStore_Get(&entry, kv, "a") == NATS_NOT_FOUND);
    MUST(kvStore_CreateString(&revision, kv, "a", "1"));
    MUST_BE(kvStore_CreateString(NULL, kv, "a", "x") != NATS_OK);
    MUST(kvStore_UpdateString(&revision, kv, "a", "2", revision));
    MUST_BE(revision == 2 && kvStore_UpdateString(NULL, kv, "a", "x", 1) != NATS_OK);
    MUST(kvStore_PutString(&revision, kv, "a", "3"));
    MUST(kvStore_PutString(&revision, kv, "b", "4"));
    MUST(kvStore_Get(&entry, kv, "a"));
    MUST_BE(strcmp(kvEntry_ValueString(entry), "3") == 0 && kvEntry_Revision(entry) == 3);
    kvEntry_Destroy(entry);
    MUST(kvStore_History(&history, kv, "a", NULL));
    MUST_BE(history.Count == 2 && kvEntry_Revision(history.Entries[0]) == 2);
    kvEntryList_Destroy(&history);
    MUST(kvStore_Keys(&keys, kv, NULL));
    MUST_BE(keys.Count == 2);
    kvKeysList_Destroy(&keys);
    if (watch(kv))
        return 1;
    MUST_BE(kvStore_Get(&entry, kv, "a") == NATS_NOT_FOUND);
    MUST(kvStore_CreateString(&revision, kv, "a", "back"));
    MUST_BE(revision == 7);
    kvStore_Destroy(kv);
    MUST(js_DeleteKeyValue(js, "c"));
    return 0;
}

static int run(natsConnection *nc)
{
    jsErrCode code = 0;
    jsCtx *js = NULL;
    jsOptions options;
    MUST(jsOptions_Init(&options));
    options.Wait = TIMEOUT_MS;
    MUST(natsConnection_JetStream(&js, nc, &options));
    if (add_stream(js, "C", "c.>") || publish(js) || pull(js) || push(js, false) ||
        push(js, true) || key_value(js))
        return 1;
    MUST(js_DeleteStream(js, "C", NULL, &code));
    MUST_BE(js_DeleteStream(js, "C", NULL, &code) != NATS_OK && code == JSStreamNotFoundErr);
    jsCtx_Destroy(js);
    return 0;
}

int main(int argc, char **argv)
{
    jsErrCode code = 0;
    natsConnection *nc = NULL;
    MUST_BE(argc == 2);
    MUST(natsConnection_ConnectTo(&nc, argv[1]));
    if (run(nc))
        return 1;
    natsConnection_Destroy(nc);
    nats_Close();
    return 0;
}
