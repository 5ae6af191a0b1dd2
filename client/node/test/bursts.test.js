// Tests that a burst waits, and that a slow client does not blame its nodes.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { answer, connect, hang, until } = require('./fake-node');

const PATIENT = { timeoutMs: 600_000, attemptTimeoutMs: 600_000 };

test('a burst waits within its timeout, and a waiting call can be cancelled', async (t) => {
  const held = [];
  let serve = (...call) => held.push(call);
  const client = await connect(t, { 'kv/Get': (...call) => serve(...call) }, PATIENT);
  const burst = Promise.all(Array.from({ length: 600 }, () => client.get('k')));
  await until(() => held.length >= 500);
  const late = { message: /fewer calls/, outcomeUnknown: false };
  await assert.rejects(client.set('k', 'v', { timeoutMs: 10 }), late);
  const signal = AbortSignal.timeout(10);
  await assert.rejects(client.get('k', { signal }), { name: 'TimeoutError' });
  assert.equal(held.length, 500);
  serve = answer();
  for (const call of held) serve(...call);
  await burst;
});

test('a blocked event loop does not use up the time for a connection', async (t) => {
  const lines = [];
  const logger = { debug: (line) => lines.push(line), info: hang, warn: hang };
  const client = await connect(t, { 'kv/Get': answer() }, { ...PATIENT, logger });
  const got = client.get('k');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);
  await got;
  assert.deepEqual(lines, []);
});
