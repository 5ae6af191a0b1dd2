// Tests what the shared scenarios cannot see of named subscribers [L-45].
'use strict';

const assert = require('node:assert/strict');
const { Writable } = require('node:stream');
const { pipeline } = require('node:stream/promises');
const { test } = require('node:test');
const { InvalidArgumentError, PermissionDeniedError } = require('..');
const { answer, connect, refuse } = require('./fake-node');

/** Returns a subscription whose third and last batch is empty, and the sent positions. */
async function subscribe(t, handler, options = {}) {
  const stored = [];
  const handlers = {
    'change/Subscribe': (_request, call) => {
      for (const version of [1, 2, 3]) {
        const changes = version < 3 ? [{ key: Buffer.from('k'), version }] : [];
        call.write({ changes, completeTo: version, position: `p${version}` });
      }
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

const take = async (batches) => (await batches.next()).value;

test('a stream that reads ahead acknowledges nothing', async (t) => {
  const { batches, stored } = await subscribe(t, answer());
  const stuck = new Writable({ objectMode: true, write() {} });
  async function* firstThree(source) {
    for (let count = 0; count < 3; count++) yield await take(source);
    throw new Error('enough');
  }
  await assert.rejects(pipeline(batches, firstThree, stuck), /enough/);
  await batches.close();
  assert.deepEqual(stored, []);
});

test('a batch is acknowledged while the next is awaited, and after the end', async (t) => {
  const { batches, stored } = await subscribe(t, answer());
  const [first, second] = [await take(batches), await take(batches), await take(batches)];
  const pending = batches.next();
  await batches.acknowledge(first);
  assert.deepEqual(stored, ['p1']);
  await batches.close();
  assert.ok((await pending).done);
  await batches.acknowledge(second);
  await batches.acknowledge(first);
  assert.deepEqual(stored, ['p1', 'p2']);
});

test('a signal stores the last mark, which an empty batch has moved', async (t) => {
  const controller = new AbortController();
  const { batches, stored } = await subscribe(t, answer(), { signal: controller.signal });
  for (let count = 0; count < 2; count++) await batches.acknowledge(await take(batches));
  await take(batches);
  controller.abort();
  await batches.close();
  assert.equal(stored.at(-1), 'p3');
});

test('a batch of another subscription is refused', async (t) => {
  const [own, other] = [await subscribe(t, answer()), await subscribe(t, answer())];
  await take(own.batches);
  await assert.rejects(own.batches.acknowledge(await take(other.batches)), InvalidArgumentError);
  await own.batches.close();
  assert.deepEqual(own.stored, []);
});

test('a mark has one attempt, and closing repeats', async (t) => {
  const handler = (count, call) => (count < 3 ? refuse(14) : answer())(count, call);
  const { batches, stored } = await subscribe(t, handler);
  await batches.acknowledge(await take(batches));
  assert.deepEqual(stored, ['p1']);
  await batches.close();
  assert.deepEqual(stored, ['p1', 'p1', 'p1']);
});

test('a refusal also ends a waiting reader, and the mark is not sent again', async (t) => {
  const { batches, stored } = await subscribe(t, refuse(7));
  const [first] = [await take(batches), await take(batches), await take(batches)];
  const pending = assert.rejects(batches.next(), PermissionDeniedError);
  await assert.rejects(batches.acknowledge(first), PermissionDeniedError);
  await pending;
  await assert.rejects(batches.acknowledge(first), PermissionDeniedError);
  await batches.close();
  assert.deepEqual(stored, ['p1']);
});
