// A gRPC server on the loopback whose methods a test scripts.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const grpc = require('@grpc/grpc-js');
const { Client } = require('..');
const { root } = require('../src/wire');

/** `name` is like `kv/Get`. The handler is one of a duplex call, which serves for any method. */
function register(server, name, handler) {
  const [topic, method] = name.split('/');
  const scope = `rasputin.${topic}.v1`;
  const service = topic === 'admin' ? 'Directory' : topic[0].toUpperCase() + topic.slice(1);
  const path = `/${scope}.${service}Service/${method}`;
  const input = root.lookupType(`${scope}.${method}Request`);
  const output = root.lookupType(`${scope}.${method}Response`);
  const serve = (call) => {
    call.on('error', () => {});
    call.on('data', (request) => handler(request, call));
  };
  const encode = (response) => output.encode(response).finish();
  server.register(path, serve, encode, (bytes) => input.decode(bytes), 'bidi');
}

/** Starts a node that ends with the test, and returns its endpoint. */
async function startNode(t, handlers, security = grpc.ServerCredentials.createInsecure()) {
  const server = new grpc.Server({ 'grpc.max_receive_message_length': -1 });
  for (const [name, handler] of Object.entries(handlers)) register(server, name, handler);
  const port = await new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', security, (error, got) =>
      error ? reject(error) : resolve(got),
    );
  });
  t.after(() => server.forceShutdown());
  return `127.0.0.1:${port}`;
}

/** Returns a client of a new node. */
async function connect(t, handlers, options = {}) {
  const client = new Client({ endpoints: await startNode(t, handlers), ...options });
  t.after(() => client.close());
  return client;
}

/** Makes a handler that sends one answer. */
function answer(responseOf = () => ({})) {
  return async (request, call) => {
    call.write(await responseOf(request));
    call.end();
  };
}

/** Makes a handler of a pipeline that gives each operation a result. */
function answerEach(resultOf) {
  return ({ operations }, call) => {
    call.write({ results: operations.map((each) => ({ id: each.id, ...resultOf(each) })) });
  };
}

const hang = () => {};
const refuse = (code) => (_request, call) => call.emit('error', { code, details: 'refused' });

async function until(condition) {
  while (!condition()) await sleep(5);
}

/** Waits until a count that must be bounded has stopped growing, and returns it. */
async function plateau(count) {
  for (;;) {
    const before = count();
    await sleep(200);
    if (before > 0 && count() === before) return before;
  }
}

module.exports = { answer, answerEach, connect, hang, plateau, refuse, startNode, until };
