// Tests the pipeline's window, and its promises. An unhandled rejection fails any test here.
'use strict';

const assert = require('node:assert/strict');
const { getEventListeners } = require('node:events');
const { test } = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { ClosedError, InvalidArgumentError, PermissionDeniedError } = require('..');
const { answerEach, connect, hang, plateau, until } = require('./fake-node');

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

test('a key keeps its order whether it is given as text or as bytes', async (t) => {
  const pipeline = (await connect(t, { 'kv/Pipeline': answerEach(() => DENIED) })).pipeline();
  const keys = ['a', Buffer.from('a'), 'é', Buffer.from('é'), Buffer.from('é', 'latin1')];
  const ends = await Promise.allSettled(keys.map((key) => pipeline.delete(key)));
  const waited = ends.map(({ reason }) => reason.code === 'FAILED_PRECONDITION');
  assert.deepEqual(waited, [false, true, false, true, false]);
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
    const controller = new AbortController();
    const pipeline = client.pipeline({ signal: controller.signal });
    let started = 0;
    const producer = assert.rejects(async () => {
      for (;;) {
        await pipeline.ready();
        pipeline.set('k', value);
        started++;
      }
    }, /AbortError/);
    assert.equal(await plateau(() => started), expected);
    controller.abort();
    await producer;
    await assert.rejects(client.close(), /AbortError/);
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
  const results = Array.from({ length: 10_000 }, (_, n) => pipeline.set(`k${n}`, 'v'));
  await pipeline.close();
  assert.deepEqual([clients.size, (await results.at(-1)).version], [1, 10_000n]);
});

test('a signal ends its operations in the window and in the queue, and no others', async (t) => {
  const pipeline = (await connect(t, { 'kv/Pipeline': denyBad })).pipeline();
  const controller = new AbortController();
  const { signal } = controller;
  const cancelled = Array.from({ length: 5000 }, () => pipeline.set('k', 'v', { signal }));
  const other = pipeline.set('other', 'v');
  controller.abort();
  const outcomes = await Promise.allSettled(cancelled);
  assert.ok(outcomes.every(({ reason }) => reason === signal.reason));
  await other;
  await pipeline.close();
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('an operation has a timeout of its own', async (t) => {
  const controller = new AbortController();
  const pipeline = (
    await connect(t, { 'kv/Pipeline': hang }, { timeoutMs: 2 ** 40, attemptTimeoutMs: 2 ** 40 })
  ).pipeline({ signal: controller.signal });
  const patient = pipeline.get('k');
  for (const key of ['k', 'other']) {
    await assert.rejects(pipeline.get(key, { timeoutMs: 300 }), { outcomeUnknown: false });
  }
  assert.equal(await Promise.race([patient, 'open']), 'open');
  controller.abort();
});

test('a failed write also fails what waits for its key beyond the window', async (t) => {
  const pipeline = (await connect(t, { 'kv/Pipeline': denyBad })).pipeline();
  pipeline.set('bad', 'v');
  for (let i = 0; i < 5000; i++) pipeline.set(`k${i}`, 'v');
  const late = pipeline.get('bad', { collection: 'default' });
  await assert.rejects(late, { code: 'FAILED_PRECONDITION', message: /PERMISSION_DENIED/ });
  await assert.rejects(pipeline.close(), PermissionDeniedError);
});

test('a cancelled write bars its key only if it was sent', async (t) => {
  let arrived = 0;
  const serve = answerEach(() => ({ set: {} }));
  const client = await connect(t, { 'kv/Pipeline': (...call) => arrived++ > 0 && serve(...call) });
  const pipeline = client.pipeline();
  const controller = new AbortController();
  const { signal } = controller;
  const sent = pipeline.set('sent', 'v', { signal });
  await until(() => arrived === 1);
  const unsent = pipeline.set('unsent', 'v', { signal });
  controller.abort();
  await Promise.allSettled([sent, unsent]);
  await assert.rejects(pipeline.set('sent', 'v'), { code: 'FAILED_PRECONDITION' });
  await pipeline.set('unsent', 'v');
});

test('gets that share a request have their own buffers and signals', async (t) => {
  let version = 0;
  const serve = answerEach(() => ({
    get: { found: true, version: ++version, value: Buffer.of(1) },
  }));
  const pipeline = (await connect(t, { 'kv/Pipeline': serve })).pipeline();
  const controller = new AbortController();
  const [first, cancelled, ...others] = [undefined, controller.signal, undefined, undefined].map(
    (signal) => pipeline.get('k', { signal }),
  );
  await first;
  controller.abort();
  await assert.rejects(cancelled, /AbortError/);
  const [one, other] = await Promise.all(others);
  one.value.fill(0);
  assert.deepEqual([one.version, other.version, other.value[0]], [2n, 2n, 1]);
});

test('a busy key outlasts the timeout while it advances', async (t) => {
  const now = performance.now.bind(performance);
  let answers = 0;
  t.mock.method(performance, 'now', () => now() + answers * 10_000);
  const serve = answerEach(() => ({ set: { version: ++answers } }));
  const patient = { timeoutMs: 60_000, attemptTimeoutMs: 60_000 };
  const pipeline = (await connect(t, { 'kv/Pipeline': serve }, patient)).pipeline();
  for (let i = 0; i < 10; i++) pipeline.set('k', 'v');
  await pipeline.close();
});
