// Tests the masking of values, keys, headers and batches.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "schema/mask/rewrite_fixture.h"
#include "schema/mask/walk.h"

/* An apostrophe stands for a quotation mark. The hashes are those of Python's hmac module. */
static const struct {
    const char *rules; /* separated by spaces; a leading ! sets others to null */
    const char *clear;
    const char *masked; /* NULL: the record is omitted */
    enum schemas_type type;
    const char *schema;
} cases[] = {
    {"card=last:4 n=const:7 s=const:7 x=null",
     " {'card' : '41111234','n':1,'s':'z','x':[{}], 'k':1.50} ",
     " {'card' : '****1234','n':7,'s':'7','x':null, 'k':1.50} ", 0, NULL},
    {"a=hash", "{'a':'what do ya want for nothing?'}", "{'a':'5bdcc146bf60754e6a042426089575c7'}",
     0, NULL},
    {"*=hash", "{'a':42,'b':'4\\u0032','c':1.5,'d':true,'e':null}",
     "{'a':1663073629284771262,'b':'2e28d94f19ad4b7cbc288ed7e1b05ac2','c':null,"
     "'d':null,'e':null}",
     0, NULL},
    {"*=last:2", "{'a':'xy','b':'x\\u00e9\\ud83d\\ude00','c':123}",
     "{'a':'****','b':'****\u00e9\U0001F600','c':null}", 0, NULL},
    {"card=null", "{'card':1,'c\\u0061rd':2,'Card':3}",
     "{'card':null,'c\\u0061rd':null,'Card':null}", 0, NULL},
    {"ab=last:1 aB=keep B.c=null a_=null", "{'AB':'xy','aB':1,'b':{'C':2,'d':3},'A_':4,'ac':5}",
     "{'AB':'****y','aB':1,'b':{'C':null,'d':3},'A_':null,'ac':5}", 0, NULL},
    {"! id=keep n=last:1", "{'ID':1,'N':'xy'}", "{'ID':null,'N':null}", 0, NULL},
    {"*.x=null a.y=null", "{'A':{'x':1,'y':2}}", "{'A':null}", 0, NULL},
    {"card=last:1 own=keep", "{'pan':'xy','own':'xy','z':'xy'}",
     "{'pan':'****y','own':'xy','z':'xy'}", SCHEMAS_AVRO,
     "{'type':'record','name':'R','fields':[{'name':'pan','type':'string','aliases':['n','card']},"
     "{'name':'own','type':'string','aliases':['card']},"
     "{'name':'z','type':'string','aliases':['y']}]}"},
    {"a.b=null c[]=null d[].e=null", "{'a':'text','c':{'x':1},'d':[{'e':1},2]}",
     "{'a':null,'c':null,'d':[{'e':null},null]}", 0, NULL},
    {"*.x=null a.y=null b.x=keep", "{'a':{'x':1,'y':2},'b':{'x':3},'c':{'x':4,'y':5}}",
     "{'a':{'x':null,'y':null},'b':{'x':3},'c':{'x':null,'y':5}}", 0, NULL},
    {"after.a=last:1", "{'before':{'a':'xy','b':1},'after':{'a':'xz'},'a':2}",
     "{'before':{'a':'****y','b':1},'after':{'a':'****z'},'a':2}", 0, NULL},
    {"a=null", "{'payload':{'a':1,'before':{'A':2},'after':3},'before':[4],'after':{'a':5}}",
     "{'payload':{'a':null,'before':{'A':null},'after':3},'before':[4],'after':{'a':null}}", 0,
     NULL},
    {"after=null", "{'before':{'a':1},'payload':2}", "{'before':null,'payload':2}", 0, NULL},
    {"! after.a=last:1 after.b=keep before.c=keep",
     "{'before':{'a':'xy','b':1,'c':2},'payload':{}}",
     "{'before':{'a':null,'b':null,'c':2},'payload':null}", 0, NULL},
    {"a=keep After=null payload[]=null", "{'after':{'a':1},'payload':{'a':2}}",
     "{'after':null,'payload':null}", 0, NULL},
    {"a=null", "{'before':{'a':'x'},'after':'y','payload':'z'}",
     "{'before':{'a':''},'after':'y','payload':''}", SCHEMAS_AVRO,
     "{'type':'record','name':'R','fields':[{'name':'before','type':['null',{'type':'record',"
     "'name':'I','fields':[{'name':'a','type':'string'}]}]},{'name':'after','type':['null',"
     "'string']},{'name':'payload','type':'string','aliases':['a']}]}"},
    {"a=null", "{'before':{'a':'x','after':'y'},'after':'z'}",
     "{'before':{'a':'','after':'y'},'a':'','after':'z'}", SCHEMAS_PROTOBUF,
     "syntax='proto3';message M{M before=1;string a=2;string after=3;}"},
    {"a=null a.b=keep", "{'a':{'b':1}}", "{'a':null}", 0, NULL},
    {"! id=keep o.p=keep k=keep k.s=null", "{'id':[1],'n':2,'o':{'p':3,'q':4},'k':{'r':5,'s':6}}",
     "{'id':[1],'n':null,'o':{'p':3,'q':null},'k':{'r':5,'s':null}}", 0, NULL},
    {"!", "{'a':1}", "{'a':null}", 0, NULL},
    {"$.key=null \\'a.b\\'=null", "{'key':1,'a.b':2}", "{'key':null,'a.b':null}", 0, NULL},
    {"[].a=null", "[{'a':1}]", "[{'a':null}]", 0, NULL},
    {"$=last:3", "plain text", "****ext", 0, NULL},
    {"$=null", "plain text", "null", 0, NULL},
    {"a=null", "", "", 0, NULL},
    {"a=null", "{'b':1,}", NULL, 0, NULL},
    {"a=null", "{'b':1}{'a':2}", NULL, 0, NULL},
    {"a=null", "'text'", NULL, 0, NULL},
    {"a=null", "[{'a':1}]", NULL, 0, NULL},
    {"header:a=null", "not JSON", "not JSON", 0, NULL},
    {"s=null n=null e=hash o=null l[]=last:1",
     "{'s':'x','n':1,'e':'B','o':{'b':true,'c':1},'l':[5]}",
     "{'s':'','n':null,'e':'A','o':{'b':false},'l':[0]}", SCHEMAS_JSON,
     "{'properties':{'s':{'type':'string'},'n':{'type':['integer','null']},'e':{'enum':['A'"
     ",'B']},'o':{'$ref':'#/$defs/o'},'l':{'items':{'type':'number'}}},'$defs':{'o':{'type'"
     ":'object','required':['b'],'properties':{'b':{'type':'boolean'}}}}}"},
    {"s=last:1 u=null r=null l[].a=const:X m.x.b=null",
     "{'s':'ab','u':'c','r':{'a':'d','b':1},'l':[{'a':'e','b':2}],'m':{'x':{'a':'f',"
     "'b':3},'y':{'a':'g','b':4}},'k':5}",
     "{'s':'****b','u':null,'r':{'a':'','b':0},'l':[{'a':'X','b':2}],'m':{'x':{'a':'f',"
     "'b':0},'y':{'a':'g','b':4}},'k':5}",
     SCHEMAS_AVRO,
     "{'type':'record','name':'R','fields':[{'name':'s','type':'string'},{'name':'u',"
     "'type':['string','null']},{'name':'r','type':{'type':'record','name':'I',"
     "'fields':[{'name':'a','type':'string'},{'name':'b','type':'int'}]}},{'name':'l',"
     "'type':{'type':'array','items':'I'}},{'name':'m','type':{'type':'map','values':'I'}},"
     "{'name':'k','type':'long'}]}"},
    {"*=hash",
     "{'i':42,'l':42,'s':'42','d':1.5,'t':9,"
     "'u':'123e4567-e89b-12d3-a456-426614174000','m':7,'f':'x','a':[1]}",
     "{'i':387214503,'l':1663073629284771262,"
     "'s':'2e28d94f19ad4b7cbc288ed7e1b05ac2','d':0.0,"
     "'t':0,'u':'3ede1bb4-6ba9-85f6-104d-a1094bb5deca','m':0,'f':'\\u0000','a':[]}",
     SCHEMAS_AVRO,
     "{'type':'record','name':'R','fields':[{'name':'i','type':'int'},{'name':'l',"
     "'type':'long'},{'name':'s','type':'string'},{'name':'d','type':'double'},"
     "{'name':'t','type':{'type':'int','logicalType':'date'}},{'name':'u','type':{'type':'s"
     "tring','logicalType':'uuid'}},{'name':'m','type':{'type':'bytes','logicalType':'decim"
     "al','precision':4}},{'name':'f','type':{'type':'fixed','name':'F','size':1}},"
     "{'name':'a','type':{'type':'array','items':'int'}}]}"},
    {"e=const:A b=const:true f=const:2.5 i=const:9999999999", "{'e':'B','b':false,'f':1,'i':1}",
     "{'e':'A','b':true,'f':2.5,'i':0}", SCHEMAS_AVRO,
     "{'type':'record','name':'R','fields':[{'name':'e','type':{'type':'enum','name':'E',"
     "'symbols':['Z','B','A']}},{'name':'b','type':'boolean'},{'name':'f','type':'float'},"
     "{'name':'i','type':'int'}]}"},
    {"$=const:X", "{'s':'a','r':{'a':'b','b':1}}", "{'s':'X','r':{'a':'X','b':0}}", SCHEMAS_AVRO,
     "{'type':'record','name':'R','fields':[{'name':'s','type':'string'},{'name':'r',"
     "'type':{'type':'record','name':'I','fields':[{'name':'a','type':'string'},"
     "{'name':'b','type':'int'}]}}]}"},
    {"a=null", "'secret'", "''", SCHEMAS_AVRO, "'bytes'"},
    {"s=last:1 m.s=null r[]=hash kv.*.s=const:X f=hash t=null",
     "{'s':'ab','m':{'s':'c','f':1},'r':[-4],'kv':{'k':{'s':'d'}},'f':42,'t':['e']}",
     "{'s':'****b','m':{'s':'','r':[],'f':1,'t':[]},'r':[715558357],"
     "'kv':{'k':{'s':'X','r':[],'f':0,'t':[]}},'f':1663073629284771262,'t':[]}",
     SCHEMAS_PROTOBUF,
     "syntax='proto3';message M{string s=1;M m=2;repeated sint32 r=3;map<string,"
     "M> kv=4;fixed64 f=5;repeated string t=6;}"},
    {"!", "{'s':'x','n':{'a':1,'b':2},'o':3,'e':'B'}", "{'s':'','n':{'a':0},'e':'A'}",
     SCHEMAS_PROTOBUF,
     "message M{required string s=1;required N n=2;optional int32 o=3;required E e=4;"
     "}message N{required int32 a=1;optional int32 b=2;}enum E{A=3;B=4;}"},
    {"w=last:1 s.x=null s.l[].y=const:X a.w=null",
     "{'w':'ab','s':{'x':'c','l':[{'y':'d'}],'z':'e'},'a':{'@type':'t/M','w':'f'}}",
     "{'w':'****b','s':{'x':null,'l':[{'y':'X'}],'z':'e'}}", SCHEMAS_PROTOBUF,
     "syntax='proto3';message M{google.protobuf.StringValue w=1;google.protobuf.Struct s=2;"
     "google.protobuf.Any a=3;}"},
    {"$=hash", "{'t':'2026-01-02T03:04:05Z','d':'7s'}", "{}", SCHEMAS_PROTOBUF,
     "syntax='proto3';message M{google.protobuf.Timestamp t=1;google.protobuf.Duration d=2;}"},
};

static const char *quoted(struct mask_fixture *f, const char *text)
{
    char *copy = (char *)arena_copy(&f->arena, slice_text(text)).data;
    for (char *at = copy; at && (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    return copy;
}

static void start(struct mask_fixture *f, const char *rules)
{
    struct text json = {0};
    text_add_text(&json, *rules == '!' ? "\"others\":\"null\",\"rules\":[" : "\"rules\":[");
    rules += strspn(rules, "! ");
    for (size_t size; (size = strcspn(rules, " ")) > 0; rules += size + (rules[size] == ' '))
        text_add_format(&json, "\"%.*s\"%s", (int)size, rules, rules[size] ? "," : "");
    text_add_text(&json, "]");
    for (char *at = json.data; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    mask_fixture_init(f, json.data);
    text_deinit(&json);
}

static void values_are_masked(void **state)
{
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct mask_fixture f;
        struct text payload = {0};
        struct diag diag = {""};
        start(&f, cases[i].rules);
        f.type = cases[i].type;
        f.schema = quoted(&f, cases[i].schema);
        struct schemas_reader *reader =
            f.schema ? schemas_reader_new(f.type, slice_text(f.schema)) : NULL;
        const struct schemas_encode_input input = {.json = slice_text(quoted(&f, cases[i].clear))};
        if (!reader)
            text_add(&payload, input.json);
        else if (!schemas_parsed_encode(schemas_reader_parsed(reader), &input, &payload, &diag))
            fail_msg("case %zu: %s", i, diag.text);
        size_t framing = reader ? sizeof(MASK_FIXTURE_ID) - 1 : 0;
        struct slice masked = mask_fixture_payload(
            &f, slice_make(text_slice(&payload).data + framing, payload.size - framing));
        if (!masked.data != !cases[i].masked)
            fail_msg("case %zu is %s", i, masked.data ? "not omitted" : "omitted");
        if (masked.data)
            assert_string_equal(slice_or_empty(mask_fixture_decode(&f, masked)).data,
                                quoted(&f, cases[i].masked));
        schemas_reader_free(reader);
        text_deinit(&payload);
        mask_fixture_deinit(&f);
    }
}

#define AVRO_LIST "{'type':'array','items':'string'}"
#define AVRO_MAP  "{'type':'map','values':'int'}"
#define MESSAGE   "syntax='proto3';message M{string a=1;map<string,string> m=2;M k=3;}"
#define ONEOF     "syntax='proto3';message M{oneof o{string x=1;string a=2;M k=3;}M m=4;}"
#define PAIRS     "syntax='proto3';message M{oneof o{string x=1;string a=2;}map<string,M> p=3;}"
#define NESTED                                                                                     \
    "syntax='proto3';message O{map<string,string> t=1;message A{string a=1;}message B{string "     \
    "b=1;}}"

static void unusual_encodings_hide_nothing(void **state)
{
    const struct {
        enum schemas_type type;
        const char *schema;
        struct slice clear;
        struct slice masked;
    } rows[] = {
        /* a block with its size, a wrong size, trailing bytes, and endless empty items */
        {SCHEMAS_AVRO, AVRO_LIST, SLICE_LITERAL("\1\6\4xy\0"), SLICE_LITERAL("\2\0\0")},
        {SCHEMAS_AVRO, AVRO_LIST, SLICE_LITERAL("\1\4\4xy\0"), SLICE_NULL},
        {SCHEMAS_AVRO, AVRO_LIST, SLICE_LITERAL("\0x"), SLICE_NULL},
        {SCHEMAS_AVRO, "{'type':'array','items':'null'}", SLICE_LITERAL("\xfe\xff\xff\xff\x7f\0"),
         SLICE_NULL},
        /* a map in two blocks, a truncated key, and an int of 33 bits */
        {SCHEMAS_AVRO, AVRO_MAP, SLICE_LITERAL("\1\6\2a\2\2\2b\4\0"),
         SLICE_LITERAL("\2\2a\0\2\2b\4\0")},
        {SCHEMAS_AVRO, AVRO_MAP, SLICE_LITERAL("\2\4"), SLICE_NULL},
        {SCHEMAS_AVRO, AVRO_MAP, SLICE_LITERAL("\2\2b\x80\x80\x80\x80\x10\0"), SLICE_NULL},
        /* a field number of 30 bits */
        {SCHEMAS_PROTOBUF, MESSAGE, SLICE_LITERAL("\0\x80\x80\x80\x80\x10\1"), SLICE_NULL},
        /* a repeated occurrence, unknown fields, a key after its value, a wrong wire type */
        {SCHEMAS_PROTOBUF, MESSAGE, SLICE_LITERAL("\0\n\1x\n\1y"), SLICE_LITERAL("\0")},
        {SCHEMAS_PROTOBUF, MESSAGE, SLICE_LITERAL("\0\x22\1x\x1a\3\x22\1y"),
         SLICE_LITERAL("\0\x1a\0")},
        {SCHEMAS_PROTOBUF, MESSAGE, SLICE_LITERAL("\0\x12\6\x12\1y\n\1x"),
         SLICE_LITERAL("\0\x12\5\x12\0\n\1x")},
        {SCHEMAS_PROTOBUF, MESSAGE, SLICE_LITERAL("\0\x18\1"), SLICE_NULL},
        /* An omitted member of a oneof still clears earlier ones, in all parts of a message. */
        {SCHEMAS_PROTOBUF, ONEOF, SLICE_LITERAL("\0\n\1x\x12\1y"), SLICE_LITERAL("\0")},
        {SCHEMAS_PROTOBUF, ONEOF, SLICE_LITERAL("\0\x1a\3\n\1x\x12\1y\x1a\0"),
         SLICE_LITERAL("\0\x1a\0")},
        {SCHEMAS_PROTOBUF, ONEOF, SLICE_LITERAL("\0\x22\3\x12\1y\x22\3\n\1x"),
         SLICE_LITERAL("\0\x22\0")},
        {SCHEMAS_PROTOBUF, PAIRS, SLICE_LITERAL("\0\x1a\r\n\1k\x12\3\n\1x\x12\3\x12\1y"),
         SLICE_LITERAL("\0\x1a\5\n\1k\x12\0")},
        /* Java means B by these indexes, and other serializers mean A. */
        {SCHEMAS_PROTOBUF, NESTED, SLICE_LITERAL("\4\0\2\n\1x"), SLICE_NULL},
        /* an overlong encoding of the name a, and an unknown schema */
        {0, NULL, SLICE_LITERAL("{\"\xc1\xa1\":1}"), SLICE_NULL},
        {0, NULL, SLICE_LITERAL("\0\0\0\0\2{}"), SLICE_NULL},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct mask_fixture f;
        start(&f, "[]=null a=null m.x=null p.k.a=null");
        f.type = rows[i].type;
        f.schema = quoted(&f, rows[i].schema);
        struct slice masked = mask_fixture_payload(&f, rows[i].clear);
        if (!masked.data != !rows[i].masked.data || !slice_equal(masked, rows[i].masked))
            fail_msg("row %zu", i);
        mask_fixture_deinit(&f);
    }
}

static void kept_avro_values_have_the_depth_limit(void **state)
{
    for (size_t depth = MASK_WALK_DEPTH_MAX - 1; depth <= MASK_WALK_DEPTH_MAX; depth++) {
        uint8_t links[MASK_WALK_DEPTH_MAX] = {0}; /* the last one is null */
        struct mask_fixture f;
        memset(links, 2, depth - 1);
        start(&f, "a=null");
        f.type = SCHEMAS_AVRO;
        f.schema =
            quoted(&f, "{'type':'record','name':'R','fields':[{'name':'k','type':['null','R']}]}");
        struct slice masked = mask_fixture_payload(&f, slice_make(links, depth));
        assert_int_equal(masked.size, depth < MASK_WALK_DEPTH_MAX ? depth : 0);
        mask_fixture_deinit(&f);
    }
}

static void expect_record(const char *rules, struct slice key, const char *expected)
{
    static const char *const names[] = {"SSN", "trace", "Leat-Block", "KV-Operation",
                                        "Leat-Subject"};
    struct record_header headers[COUNT_OF(names)];
    struct mask_fixture f;
    struct record out;
    struct text text = {0};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        headers[i] = (struct record_header){slice_text(names[i]), SLICE_LITERAL("ab")};
    start(&f, rules);
    f.schema = "\"string\"";
    const struct build_record record = {
        .key = key, .headers = headers, .header_count = COUNT_OF(headers)};
    assert_true(mask_fixture_record(&f, &record, &out));
    assert_null(out.value.data);
    for (size_t i = 0; i < out.key.size; i++)
        text_add_format(&text, out.key.data[i] < ' ' ? "<%d>" : "%c", out.key.data[i]);
    for (struct record_header one; record_headers_next(&out.headers, &one) == ERR_OK;) {
        text_add_format(&text, " %.*s=", (int)one.key.size, (const char *)one.key.data);
        text_add(&text, one.value.data ? one.value : SLICE_LITERAL("null"));
    }
    assert_string_equal(text.data, expected);
    text_deinit(&text);
    mask_fixture_deinit(&f);
}

static void a_key_that_repeats_a_hidden_field_is_hidden(void **state)
{
#define TEXT SLICE_LITERAL
    const char *avro =
        "{'type':'record','name':'R','fields':[{'name':'a','type':['long','string']}]}";
    const struct {
        const char *rules;
        struct slice key;
        struct slice value;
        bool is_hidden;
        enum schemas_type type;
        const char *schema;
    } rows[] = {
        {"a=null", TEXT("7"), TEXT("{\"a\":7}"), true, 0, NULL},
        {"a=null", TEXT("7"), TEXT("{\"a\":7,\"id\":7}"), false, 0, NULL},
        {"a=null key=keep", TEXT("7"), TEXT("{\"a\":7}"), false, 0, NULL},
        {"a=null", TEXT("order-7"), TEXT("{\"a\":7}"), false, 0, NULL},
        {"a=null", TEXT("123456"), TEXT("{\"a\":2345}"), false, 0, NULL},
        {"a=null", TEXT("eu:zo\xc3\xa9"), TEXT("{\"a\":[{\"b\":\"zo\\u00e9\"}]}"), true, 0, NULL},
        {"a=last:1", TEXT("{\"a\":\"zoe\"}"), TEXT("{\"after\":{\"a\":\"zoe\"}}"), true, 0, NULL},
        {"a=null", TEXT("\0\0\0\0\0\0\1\1"), TEXT("{\"a\":257}"), true, 0, NULL},
        {"$=null", TEXT("4111"), TEXT("card 4111"), true, 0, NULL},
        {"a=null", TEXT("\0\0\0\0\2\x80\x80\2"), TEXT(MASK_FIXTURE_ID "\0\x80\x80\2"), true,
         SCHEMAS_AVRO, avro},
        {"a=null", TEXT("zoe"), TEXT(MASK_FIXTURE_ID "\2\6zoe"), true, SCHEMAS_AVRO, avro},
        {"a=null", TEXT("ann"), TEXT(MASK_FIXTURE_ID "\2\6zoe"), false, SCHEMAS_AVRO, avro},
        {"a=null", TEXT("zoe"), TEXT(MASK_FIXTURE_ID "\0\n\3zoe"), true, SCHEMAS_PROTOBUF, MESSAGE},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct mask_fixture f;
        struct record out;
        start(&f, rows[i].rules);
        f.type = rows[i].type;
        f.schema = quoted(&f, rows[i].schema);
        const struct build_record records[] = {{.key = rows[i].key, .value = rows[i].value},
                                               {.key = rows[i].key}};
        for (size_t j = 0; j < COUNT_OF(records); j++)
            if (!mask_fixture_record(&f, &records[j], &out) ||
                slice_equal(out.key, rows[i].key) == rows[i].is_hidden)
                fail_msg("row %zu, record %zu", i, j);
        mask_fixture_deinit(&f);
    }
}

static void keys_and_headers_are_masked(void **state)
{
    struct slice key = SLICE_LITERAL("key");
    expect_record("a=null", key,
                  "key SSN=ab trace=ab Leat-Block=ab KV-Operation=ab Leat-Subject=ab");
    expect_record("header:ssn=null", key, "key SSN=null trace=ab KV-Operation=ab Leat-Subject=ab");
    expect_record("! header:trace=last:1", key, "key trace=****b KV-Operation=ab Leat-Subject=ab");
    expect_record("! key=last:1", key, "****y KV-Operation=ab");
    expect_record("! key=null", key, " KV-Operation=ab");
    expect_record("! key=const:X", SLICE_LITERAL(MASK_FIXTURE_ID "\4ab"),
                  "<0><0><0><0><1><2>X KV-Operation=ab");
    expect_record("! key=const:X", SLICE_LITERAL("\0\0\0\0\0\0\0\7"), "X KV-Operation=ab");
}

static void a_schema_id_in_a_header_is_unparsable(void **state)
{
    const struct record_header header = {SLICE_LITERAL("__value_schema_id"), SLICE_LITERAL("x")};
    const struct build_record record = {
        .value = SLICE_LITERAL("{}"), .headers = &header, .header_count = 1};
    struct mask_fixture f;
    struct record out;
    start(&f, "a=null");
    assert_false(mask_fixture_record(&f, &record, &out));
    mask_fixture_deinit(&f);
}

/* Appends a batch of four records, of which the third is unparsable. */
static void batch_add(struct mask_fixture *f, int64_t offset, uint16_t attributes)
{
    struct build build;
    size_t start = f->input.size;
    build_init(&build, MASK_FIXTURE_SIZE_MAX);
    for (int64_t i = 0; i < 4; i++) {
        struct build_record record = {.timestamp_ms = 1000 + i,
                                      .value = slice_text(i == 2 ? "{" : "{\"a\":1}")};
        assert_int_equal(build_add(&build, &record), ERR_OK);
    }
    build.header.attributes = attributes;
    build.header.producer_id = build.header.base_sequence = build.header.producer_epoch = 7;
    assert_int_equal(build_finish(&build, &f->input), ERR_OK);
    batch_stamp(f->input.data + start, offset, 3);
    build_deinit(&build);
}

static struct batch_header first_header(const struct codec_output *batches)
{
    struct batch_header header;
    assert_int_equal(batch_check(slice_make(batches->data, batches->size), &header), ERR_OK);
    return header;
}

static void batches_keep_their_fields(void **state)
{
    for (unsigned codec = BATCH_CODEC_NONE; codec <= BATCH_CODEC_ZSTD; codec++) {
        struct mask_fixture f;
        struct codec_output scratch = {.size_max = MASK_FIXTURE_SIZE_MAX};
        struct slice records;
        struct record record;
        uint64_t hits[2] = {0};
        start(&f, "a=null b=null");
        f.run.rule_hits = hits;
        f.run.offset = 11;
        batch_add(&f, 10, (uint16_t)(BATCH_TRANSACTIONAL | codec));
        assert_int_equal(mask_fixture_run(&f), ERR_OK);
        assert_int_equal(first_header(&f.run.out).record_count, 2);
        assert_memory_equal(f.run.out.data, f.input.data, 8);
        assert_int_equal(first_header(&f.run.out).leader_epoch, 3);
        assert_memory_equal(f.run.out.data + BATCH_CRC_BEGIN, f.input.data + BATCH_CRC_BEGIN, 36);
        assert_int_equal(
            codec_batch_records(slice_make(f.run.out.data, f.run.out.size), &scratch, &records),
            ERR_OK);
        for (int64_t delta = 1; delta < 4; delta += 2) {
            assert_int_equal(record_next(&records, &record), ERR_OK);
            assert_true(record.offset_delta == delta && record.timestamp_delta_ms == delta);
            assert_true(slice_equal_text(record.value, "{\"a\":null}"));
        }
        assert_true(f.run.offset_next == 14 && f.run.record_count == 2 && hits[0] == 2 && !hits[1]);
        assert_true(f.run.omitted_count == 1 && f.run.omitted_first == 12);
        codec_output_deinit(&scratch);
        mask_fixture_deinit(&f);
    }
}

static bool is_aborted(void *arg, const struct batch_header *header)
{
    return true;
}

static void runs_end_at_limits_and_damage(void **state)
{
    struct mask_fixture f;
    mask_fixture_init(&f, "\"rules\":[\"a=null\"],\"unparsable\":\"stop\"");
    batch_add(&f, 0, 0);
    size_t size = f.input.size;
    batch_add(&f, 4, BATCH_CONTROL);
    assert_int_equal(mask_fixture_run(&f), ERR_RECORD_INVALID);
    assert_true(f.run.offset_next == 2 && f.run.omitted_first == 2);
    assert_int_equal(first_header(&f.run.out).last_offset_delta, 1);
    f.run.offset = 2;
    assert_int_equal(mask_fixture_run(&f), ERR_RECORD_INVALID);
    assert_int_equal(f.run.out.size, 0);

    f.run.is_aborted = is_aborted;
    assert_int_equal(mask_fixture_run(&f), ERR_OK);
    assert_int_equal(first_header(&f.run.out).record_count, 0);
    assert_memory_equal(f.run.out.data + BATCH_HEADER_SIZE, f.input.data + size, size);
    f.run.size_max = 1;
    assert_int_equal(mask_fixture_run(&f), ERR_OK);
    assert_true(f.run.offset_next == 4 && f.run.batches.size == size);

    f.run.is_aborted = NULL;
    f.run.offset = 0;
    f.run.plain_size_max = 20;
    assert_int_equal(mask_fixture_run(&f), ERR_TOO_LARGE);
    f.run.plain_size_max = 0;
    f.run.out.size_max = 20;
    assert_int_equal(mask_fixture_run(&f), ERR_TOO_LARGE);
    f.input.data[size - 3] ^= 1;
    assert_int_equal(mask_fixture_run(&f), ERR_CORRUPT);
    mask_fixture_deinit(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_masked),
        cmocka_unit_test(unusual_encodings_hide_nothing),
        cmocka_unit_test(kept_avro_values_have_the_depth_limit),
        cmocka_unit_test(keys_and_headers_are_masked),
        cmocka_unit_test(a_key_that_repeats_a_hidden_field_is_hidden),
        cmocka_unit_test(a_schema_id_in_a_header_is_unparsable),
        cmocka_unit_test(batches_keep_their_fields),
        cmocka_unit_test(runs_end_at_limits_and_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
