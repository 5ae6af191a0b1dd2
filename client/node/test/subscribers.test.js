// Tests what the shared scenarios cannot see of named subscribers [L-45].
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { PermissionDeniedError } = require('..');
const { answer, connect, refuse } = require('./fake-node');

/** Returns a subscription with three batches, and the positions that it has acknowledged. */
async function subscribe(t, handler, options = {}) {
  const stored = [];
  const handlers = {
    'change/Subscribe': (_request, call) => {
      for (const completeTo of [1, 2, 3]) call.write({ completeTo, position: `p${completeTo}` });
    },
    'change/Acknowledge': (request, call) => handler(stored.push(request.position), call),
  };
  const client = await connect(t, handlers, { timeoutMs: 60_000, attemptTimeoutMs: 60_000 });
  const batches = await client.subscribe({ name: 'n', ...options });
  const now = performance.now.bind(performance);
  // The first mark is then due at once.
  t.mock.method(performance, 'now', () => now() + 1000);
  return { batches, stored };
}

test('leaving a loop acknowledges all but the batch in hand, which can follow', async (t) => {
  const { batches, stored } = await subscribe(t, answer());
  for await (const { position } of batches) if (position === 'p3') break;
  assert.deepEqual(stored, ['p1', 'p2']);
  await batches.acknowledge();
  assert.deepEqual(stored, ['p1', 'p2', 'p3']);
});

test('a signal ends a subscription like closing', async (t) => {
  const controller = new AbortController();
  const { batches, stored } = await subscribe(t, answer(), { signal: controller.signal });
  for (let count = 0; count < 3; count++) await batches.next();
  controller.abort();
  await batches.close();
  assert.deepEqual(stored, ['p1', 'p2']);
});

test('an automatic acknowledgement has one attempt', async (t) => {
  const { batches, stored } = await subscribe(t, refuse(14));
  await batches.next();
  assert.equal((await batches.next()).value.position, 'p2');
  assert.deepEqual(stored, ['p1']);
});

test('a refused acknowledgement ends the subscription, and is not sent again', async (t) => {
  const { batches, stored } = await subscribe(t, refuse(7));
  await batches.next();
  await assert.rejects(batches.next(), PermissionDeniedError);
  await batches.close();
  assert.deepEqual(stored, ['p1']);
});
