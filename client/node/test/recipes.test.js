// Tests what is particular to JavaScript in locks, caches, producers and members of groups.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { ClosedError, InvalidArgumentError, ResourceExhaustedError } = require('..');
const { CachedRows } = require('../src/cached-rows');
const { toNumber } = require('../src/wire');
const { answer, connect, hang, refuse, until } = require('./fake-node');

/** Returns the handlers of one lease, which note its end among the events. */
function lease(events) {
  const revoke = answer(() => events.push('revoked') && {});
  return { 'lease/Grant': answer(() => ({ leaseId: 5 })), 'lease/Revoke': revoke };
}

test('an aborted wait for a lock has revoked its lease when it rejects', async (t) => {
  const events = [];
  const controller = new AbortController();
  const client = await connect(t, { ...lease(events), 'lock/Acquire': () => controller.abort(7) });
  await assert.rejects(client.lock('k', { signal: controller.signal }), (reason) => reason === 7);
  assert.deepEqual(events, ['revoked']);
});

test("a lock's signal aborts when its key has another version", async (t) => {
  const client = await connect(t, {
    ...lease([]),
    'lock/Acquire': answer(() => ({ acquired: true, token: 8 })),
    'kv/Get': answer(() => ({ found: true, version: 9 })),
  });
  const lock = await client.lock('k');
  assert.deepEqual(lock.guard, { collection: 'default', key: Buffer.from('k'), version: 8n });
  await lock.waitUntilLost();
  assert.equal(lock.signal.reason.code, 'FAILED_PRECONDITION');
});

test('leaving the loop of a member notes all deliveries but the last', async (t) => {
  const events = [];
  const deliveries = [0, 1, 2].map((partition) => ({ progress: { partition, nextOffset: 1 } }));
  const poll = ({ leaving, processed }) => {
    events.push([leaving, processed.map(({ partition }) => partition)]);
    return { deliveries };
  };
  const client = await connect(t, { ...lease(events), 'log/Poll': answer(poll) });
  for await (const { partition } of client.logs('l').member('s', { group: 'g' })) {
    if (partition === 1) break;
  }
  assert.deepEqual(events, [[false, []], [true, [0]], 'revoked']);
});

test('a delivery is not marked if the library has refused its commit', async (t) => {
  const marks = [];
  const poll = ({ processed }) => {
    marks.push(processed.length);
    return { deliveries: [{ progress: { claim: 1, nextOffset: 1 } }] };
  };
  const client = await connect(t, { ...lease([]), 'log/Poll': answer(poll) });
  const wrongKeys = ['', 5];
  for await (const { position } of client.logs('l').member('s', { group: 'g' })) {
    if (wrongKeys.length === 0) break;
    const operations = [{ type: 'delete', key: wrongKeys.pop() }];
    const commit = client.commit({ operations, positions: [{ ...position }] });
    await assert.rejects(commit, InvalidArgumentError);
  }
  assert.deepEqual(marks, [0, 0, 0]);
});

test('a delivery is not marked if a signal has ended a transaction', async (t) => {
  const marks = [];
  const poll = ({ processed }) => {
    marks.push(processed.length);
    return { deliveries: [{ progress: { claim: 1, nextOffset: 1 } }] };
  };
  const client = await connect(t, { ...lease([]), 'log/Poll': answer(poll), 'kv/Get': hang });
  for await (const _ of client.logs('l').member('s', { group: 'g' })) {
    if (marks.length === 2) break;
    const run = client.transaction((tx) => tx.get('k'), { signal: AbortSignal.timeout(20) });
    await assert.rejects(run, { name: 'TimeoutError' });
  }
  assert.deepEqual(marks, [0, 0]);
});

test('records that are not awaited keep their order, with one number each', async (t) => {
  const calls = [];
  const produce = ({ requestId, records }) => {
    calls.push([toNumber(requestId.sequence), records.length, String(records[0].value)]);
    return {};
  };
  const client = await connect(t, { 'log/Produce': answer(produce) });
  const producer = client.logs('l').producer('s');
  for (let i = 0; i < 1030; i++) producer.send({ value: String(i) });
  await producer.close();
  assert.deepEqual(calls.flat(), [1, 1, '0', 2, 1024, '1', 1026, 5, '1025']);
  await assert.rejects(producer.send({ value: 'late' }), ClosedError);
});

test('a producer waits at 16 MiB, and its failure ends that wait', async (t) => {
  let first;
  const client = await connect(t, { 'log/Produce': (_request, call) => (first ??= call) });
  const producer = client.logs('l').producer('s');
  const record = { value: Buffer.alloc(1 << 20) };
  for (let i = 0; i < 15; i++) await producer.send(record);
  const waiting = producer.send(record);
  await until(() => first);
  refuse(7)(undefined, first);
  await assert.rejects(waiting, { code: 'PERMISSION_DENIED' });
  await assert.rejects(producer.close(), { code: 'PERMISSION_DENIED' });
});

test('a cache that grows too large stops, and so ends a wait', async (t) => {
  const changes = [{ key: Buffer.from('k'), value: Buffer.alloc(2000), version: 4 }];
  const client = await connect(t, {
    'kv/Scan': answer(() => ({ readVersion: 3 })),
    'change/Subscribe': (_request, call) => call.write({ completeTo: 4, changes, position: 'p' }),
  });
  const cache = await client.cache({ bytesMax: 1000 });
  assert.equal(await cache.waitFor(5n), false);
  assert.ok(cache.error instanceof ResourceExhaustedError);
  assert.throws(() => cache.get('k'), ResourceExhaustedError);
  assert.throws(() => cache.rows(), ResourceExhaustedError);
  await cache.close();
  assert.throws(() => cache.get('k'), ClosedError);
});

test('a cache hides an expired value, and frees it', () => {
  const rows = new CachedRows(1000);
  rows.apply({ key: Buffer.of(0xff), value: Buffer.alloc(0), expires: undefined });
  rows.apply({ key: Buffer.of(1), value: Buffer.alloc(2000), expires: 9n });
  assert.deepEqual(rows.withPrefix(Buffer.of()), [{ key: Buffer.of(0xff), value: Buffer.of() }]);
  rows.advance(8n);
  assert.ok(rows.excess());
  rows.advance(9n);
  assert.equal(rows.excess(), undefined);
});

test('a batch refuses the lease of a compare-and-set, which it cannot send', async (t) => {
  const client = await connect(t, { 'kv/Batch': hang });
  const cas = { type: 'compareAndSet', key: 'k', value: 'v', expectedAbsent: true, lease: 1n };
  await assert.rejects(client.batch([cas]), InvalidArgumentError);
});
