// Produces and consumes records with KafkaJS for each JSON line on stdin. round_trips.py describes the format.
"use strict";

const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, Partitioners, logLevel } = require("kafkajs");

async function fetchToken({ url, credentials }) {
  const headers = { Authorization: `Basic ${Buffer.from(credentials).toString("base64")}` };
  const response = await fetch(url, { method: "POST", headers, body: "grant_type=client_credentials" });
  return { value: (await response.json()).access_token };
}

function createClient({ broker, sslFiles, passphrase, sasl, oauth }) {
  const files = Object.entries(sslFiles ?? {}).map(([option, path]) => [option, readFileSync(path)]);
  return new Kafka({
    brokers: [broker],
    ssl: sslFiles && { ...Object.fromEntries(files), passphrase },
    sasl: oauth ? { mechanism: "oauthbearer", oauthBearerProvider: () => fetchToken(oauth) } : sasl,
    connectionTimeout: 10000,
    reauthenticationThreshold: 1000,
    logLevel: logLevel.NOTHING,
  });
}

async function produce(client, { topic, values, pauseMs }) {
  const producer = client.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  try {
    await producer.connect();
    for (const value of values) {
      await producer.send({ topic, messages: [{ value: Buffer.from(value, "base64") }] });
      await sleep(pauseMs);
    }
  } finally {
    await producer.disconnect();
  }
}

async function consume(client, request) {
  const consumer = client.consumer({ groupId: request.topic, maxWaitTimeInMs: 50 });
  const values = [];
  const deadline = Date.now() + 120000;
  try {
    await consumer.connect();
    await consumer.subscribe({ topics: [request.topic], fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => values.push(message.value.toString("base64")) });
    while (values.length < request.values.length && Date.now() < deadline) {
      await sleep(10);
    }
  } finally {
    await consumer.disconnect();
  }
  return values;
}

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    try {
      const client = createClient(request.config);
      await produce(client, request);
      console.log(JSON.stringify({ values: await consume(client, request) }));
    } catch (error) {
      console.log(JSON.stringify({ error: `${error.name}: ${error.message}` }));
    }
  }
}

main();
