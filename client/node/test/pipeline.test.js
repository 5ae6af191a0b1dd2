// Tests the pipeline's window, and its promises. An unhandled rejection fails any test here.
'use strict';

const assert = require('node:assert/strict');
const { getEventListeners } = require('node:events');
const { test } = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { ClosedError, InvalidArgumentError, PermissionDeniedError } = require('..');
const { answerEach, connect, hang, plateau } = require('./fake-node');

const DENIED = { error: { code: 7, detail: { reason: 15 } } };
const denyBad = answerEach(({ set }) => (String(set.key) === 'bad' ? DENIED : { set: {} }));

test('a failure that nobody awaits comes out of the next flush, once', async (t) => {
  const pipeline = (await connect(t, { 'kv/Pipeline': denyBad })).pipeline();
  pipeline.set('good', 'v');
  pipeline.set('bad', 'v');
  await assert.rejects(pipeline.flush(), PermissionDeniedError);
  await pipeline.flush();
  pipeline.set('', 'v');
  await assert.rejects(pipeline.close(), InvalidArgumentError);
  await assert.rejects(pipeline.set('good', 'v'), ClosedError);
});

test('a refusal does not hide an unknown outcome from a flush', async (t) => {
  const pipeline = (await connect(t, { 'kv/Pipeline': hang })).pipeline({ timeoutMs: 3000 });
  pipeline.set('', 'v');
  pipeline.set('k', 'v');
  await assert.rejects(pipeline.flush(), { outcomeUnknown: true });
});

test('a pipeline that is never flushed keeps a bounded number of errors', async (t) => {
  setFlagsFromString('--expose-gc');
  const pipeline = (await connect(t, {})).pipeline();
  const failed = Array.from({ length: 10_000 }, () => new WeakRef(pipeline.set('', 'v')));
  await nextTurn();
  runInNewContext('gc')();
  assert.ok(failed.filter((outcome) => outcome.deref()).length < 5000);
  await assert.rejects(pipeline.close(), InvalidArgumentError);
});

test('a failure that was handled does not come out again', async (t) => {
  const pipeline = (await connect(t, { 'kv/Pipeline': denyBad })).pipeline();
  await assert.rejects(pipeline.set('bad', 'v'), PermissionDeniedError);
  const handled = pipeline.set('', 'v').catch(() => 'handled');
  await pipeline.close();
  assert.equal(await handled, 'handled');
});

for (const [limit, value, expected] of [
  ['4,096 operations', '', 4096],
  ['16 MiB', Buffer.alloc(1 << 20), 16],
]) {
  test(`a producer that awaits room stops at ${limit}`, async (t) => {
    const client = await connect(t, { 'kv/Pipeline': hang }, { timeoutMs: 60_000 });
    const pipeline = client.pipeline();
    let started = 0;
    const producer = assert.rejects(async () => {
      for (;;) {
        await pipeline.ready();
        pipeline.set('k', value);
        started++;
      }
    }, ClosedError);
    assert.equal(await plateau(() => started), expected);
    await client.close();
    await producer;
  });
}

test('operations beyond the window keep one client id and all end', async (t) => {
  const clients = new Set();
  const client = await connect(t, {
    'kv/Pipeline': answerEach(({ set }) => {
      clients.add(String(set.requestId.clientId));
      return { set: { version: set.requestId.sequence } };
    }),
  });
  const pipeline = client.pipeline();
  const results = Array.from({ length: 10_000 }, () => pipeline.set('k', 'v'));
  await pipeline.close();
  assert.deepEqual([clients.size, (await results.at(-1)).version], [1, 10_000n]);
});

test('a signal ends its operations in the window and in the queue, and no others', async (t) => {
  const pipeline = (await connect(t, { 'kv/Pipeline': denyBad })).pipeline();
  const controller = new AbortController();
  const { signal } = controller;
  const cancelled = Array.from({ length: 5000 }, () => pipeline.set('k', 'v', { signal }));
  const other = pipeline.set('k', 'v');
  controller.abort();
  const outcomes = await Promise.allSettled(cancelled);
  assert.ok(outcomes.every(({ reason }) => reason === signal.reason));
  await other;
  await pipeline.close();
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('an operation has a timeout of its own', async (t) => {
  const pipeline = (
    await connect(t, { 'kv/Pipeline': hang }, { timeoutMs: 2 ** 40, attemptTimeoutMs: 2 ** 40 })
  ).pipeline();
  const patient = pipeline.get('k');
  await assert.rejects(pipeline.get('k', { timeoutMs: 300 }), { outcomeUnknown: false });
  assert.equal(await Promise.race([patient, 'open']), 'open');
});
