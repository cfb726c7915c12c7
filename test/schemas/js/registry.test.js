// The kafkajs registry client registers, encodes and decodes with each schema type.
// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";

import {COMPATIBILITY, SchemaRegistry, SchemaType} from "@kafkajs/confluent-schema-registry";

const registry = new SchemaRegistry({host: process.env.LEAT_REGISTRY});

async function carry(subject, schema, value) {
  const {id} = await registry.register(schema, {subject});
  const message = await registry.encode(id, value);
  assert.equal(message.readInt32BE(1), id);
  const other = new SchemaRegistry({host: process.env.LEAT_REGISTRY});
  assert.deepEqual({...await other.decode(message)}, value);
  assert.equal(await registry.getLatestSchemaId(subject), id);
  return id;
}

test("Avro", async () => {
  const fields = [{name: "id", type: "long"}, {name: "name", type: "string", default: ""}];
  const schema = {type: "record", name: "Order", namespace: "shop", fields};
  const id = await carry("orders-value", {type: SchemaType.AVRO, schema: JSON.stringify(schema)},
    {id: 5, name: "tea"});
  const again = await registry.register(schema, {subject: "orders-value"});
  assert.equal(again.id, id);
  const broken = {...schema, fields: [...fields, {name: "more", type: "int"}]};
  await assert.rejects(registry.register(broken, {subject: "orders-value"}), /incompatible/);
});

test("JSON Schema", async () => {
  const schema = {type: "object", properties: {a: {type: "integer"}}, additionalProperties: false};
  await carry("json-value", {type: SchemaType.JSON, schema: JSON.stringify(schema)}, {a: 3});
});

test("Protobuf", async () => {
  const schema = `syntax = "proto3"; package shop;
    message Order { int32 id = 1; string name = 2; }`;
  const id = await carry("proto-value", {type: SchemaType.PROTOBUF, schema}, {id: 7, name: "tea"});
  const options = {subject: "proto-value", compatibility: COMPATIBILITY.BACKWARD};
  assert.equal((await registry.register({type: SchemaType.PROTOBUF, schema}, options)).id, id);
});
