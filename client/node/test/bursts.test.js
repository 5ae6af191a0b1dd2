// Tests that a burst waits, and that a slow client does not blame its nodes.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Client } = require('..');
const { Caller } = require('../src/caller');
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

test('calls that wait behind an outage report it', async (t) => {
  const client = new Client({ endpoints: '127.0.0.1:1', timeoutMs: 5000 });
  t.after(() => client.close());
  const gets = Array.from({ length: 600 }, () => client.get('k').catch((error) => error.code));
  assert.deepEqual(new Set(await Promise.all(gets)), new Set(['UNAVAILABLE']));
});

for (const [claim, options, callOptions, stepMs, succeeds] of [
  ['the default timeout waits for a queue that advances', {}, {}, 6000, true],
  ["a client's timeout ends in a queue that advances", { timeoutMs: 10_000 }, {}, 6000, false],
  ["a call's timeout ends in a queue that advances", {}, { timeoutMs: 10_000 }, 6000, false],
  ['the wait in a queue has a limit', {}, {}, 150_000, false],
]) {
  test(claim, async (t) => {
    let now = 0;
    t.mock.method(performance, 'now', () => now);
    const caller = new Caller({ endpoints: '127.0.0.1:1', ...options });
    t.after(() => caller.close());
    t.mock.method(caller.cluster, 'route', () => ({ link: {}, credentials: {} }));
    const held = [];
    const hold = () => new Promise((resolve) => held.push(resolve));
    const ahead = Array.from({ length: 501 }, () => caller.run(caller.plan(PATIENT), hold));
    const last = caller.run(caller.plan(callOptions), async () => true).catch(() => false);
    for (const index of [0, 1]) {
      now += stepMs;
      held[index]();
      await ahead[index];
    }
    assert.equal(await last, succeeds);
  });
}

test('a blocked event loop does not use up the time for a connection', async (t) => {
  const lines = [];
  const logger = { debug: (line) => lines.push(line), info: hang, warn: hang };
  const client = await connect(t, { 'kv/Get': answer() }, { ...PATIENT, logger });
  const got = client.get('k');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);
  await got;
  assert.deepEqual(lines, []);
});
