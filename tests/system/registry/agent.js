// Calls @confluentinc/schemaregistry for test_node_client.py. Requests and responses are lines of JSON.
"use strict";

const readline = require("node:readline");
const protobuf = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const confluent = require("@confluentinc/schemaregistry");
const { Kafka, Partitioners, logLevel } = require("kafkajs");

const SERDES = {
  AVRO: [confluent.AvroSerializer, confluent.AvroDeserializer],
  JSON: [confluent.JsonSerializer, confluent.JsonDeserializer],
  PROTOBUF: [confluent.ProtobufSerializer, confluent.ProtobufDeserializer],
};

// Each request has a new client, so that no answer comes from a cache.
const registryClient = (url) => new confluent.SchemaRegistryClient({ baseURLs: [url] });
const kafka = (bootstrap) => new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });

function call({ url, method, args }) {
  return registryClient(url)[method](...args);
}

async function produce({ url, bootstrap, topic, type, settings, values, descriptors, message }) {
  const serializer = new SERDES[type][0](registryClient(url), confluent.SerdeType.VALUE, settings);
  if (type === "PROTOBUF") {
    const files = protobuf.fromBinary(FileDescriptorSetSchema, Buffer.from(descriptors, "base64"));
    const descriptor = protobuf.createFileRegistry(files).getMessage(message);
    serializer.registry.add(descriptor);
    values = values.map((value) => protobuf.fromJson(descriptor, value));
  }
  const messages = [];
  for (const value of values) {
    messages.push({ value: await serializer.serialize(topic, value) });
  }
  const producer = kafka(bootstrap).producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic, messages }).finally(() => producer.disconnect());
  return messages.map(({ value }) => value.readInt32BE(1));
}

async function fetchValues(bootstrap, topic, count) {
  // Disconnecting waits for the pending fetch.
  const consumer = kafka(bootstrap).consumer({ groupId: topic, maxWaitTimeInMs: 50 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  const values = [];
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      if (values.push(message.value) === count) resolve();
    };
    consumer.run({ eachMessage }).catch(reject);
  }).finally(() => consumer.disconnect());
  return values;
}

async function consume({ url, bootstrap, topic, type, settings, count }) {
  const deserializer = new SERDES[type][1](registryClient(url), confluent.SerdeType.VALUE, settings);
  const values = [];
  for (const payload of await fetchValues(bootstrap, topic, count)) {
    const value = await deserializer.deserialize(topic, payload);
    // The descriptor is the one that the deserializer fetched from the registry.
    const descriptor = type === "PROTOBUF" && deserializer.fileRegistry.getMessage(value.$typeName);
    values.push(descriptor ? protobuf.toJson(descriptor, value, { alwaysEmitImplicit: true }) : value);
  }
  return values;
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    const response = await { call, produce, consume }[request.action](request).then(
      (result) => ({ result: result ?? null }),
      (error) => ({ error: error.stack, status: error.status, errorCode: error.errorCode }),
    );
    console.log(JSON.stringify(response));
  }
}

main();
