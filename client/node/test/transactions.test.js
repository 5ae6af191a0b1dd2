// Tests what the shared scenarios cannot see of transactions and their options.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { inspect } = require('node:util');
const { InvalidArgumentError } = require('..');
const { Failure } = require('../src/failure');
const { Repeats } = require('../src/repeats');
const { answer, connect, refuse } = require('./fake-node');

const PATIENT = { timeoutMs: 60_000, attemptTimeoutMs: 60_000 };

/** Answers each get of a commit with its key. */
const echo = ({ operations }) => ({
  success: true,
  results: operations.map(({ get }) => ({ get: { found: true, version: 1, value: get.key } })),
});

test('gets that wait share a call, and one that is refused does not fail the others', async (t) => {
  const calls = [];
  const commit = (request, call) => {
    calls.push(request.operations.map(({ get }) => get.key).join(''));
    return (calls.at(-1).includes('x') ? refuse(7) : answer(echo))(request, call);
  };
  const client = await connect(t, { 'kv/Get': answer(), 'txn/Commit': commit }, PATIENT);
  const values = await client.transaction(async (tx) => {
    const getAll = (keys) => Promise.all([...keys].map((key) => tx.get(key).catch(() => '!')));
    return [...(await getAll('abc')), ...(await getAll('dxe'))];
  });
  assert.equal(values.join(''), 'bcd!e');
  assert.deepEqual(calls, ['bc', 'dxe', 'd', 'x', 'e']);
});

test('getMany asks once for each new key, and shows the writes of the run', async (t) => {
  const calls = [];
  const commit = answer((request) => {
    if (request.withinRun) calls.push(request.operations.map(({ get }) => get.key).join(''));
    return request.withinRun ? echo(request) : { success: true };
  });
  const client = await connect(t, { 'txn/Commit': commit }, PATIENT);
  const values = await client.transaction(async (tx) => {
    tx.set('s', 'own');
    tx.delete('d');
    tx.add('1', 2);
    const first = await tx.getMany([...'asda1']);
    const later = await Promise.all([tx.getMany([...'ab']), tx.get('c'), tx.getMany([])]);
    return [...first, ...later.flat()];
  });
  assert.equal(values.join(), 'a,own,,a,3,a,b,c');
  assert.deepEqual(calls, ['a1', 'bc']);
});

test('a generator, which would never run, is refused as the function', async (t) => {
  const client = await connect(t, {}, PATIENT);
  async function* body(tx) {
    yield tx.set('a', '1');
  }
  await assert.rejects(client.transaction(body), InvalidArgumentError);
});

test('a conflict leaves no unhandled rejection in reads that are awaited in order', async (t) => {
  let commits = 0;
  const commit = answer((request) => (commits++ === 0 ? { success: false } : echo(request)));
  const client = await connect(t, { 'kv/Get': answer(), 'txn/Commit': commit }, PATIENT);
  const values = await client.transaction(async (tx) => {
    const [a, b, c] = [tx.get('a'), tx.get('b'), tx.get('c')];
    return [await a, await b, await c];
  });
  assert.equal(values.join(''), 'bc');
});

test('a commit that runs out of time in a burst has queued, and gets longer attempts', () => {
  const late = new Failure('late', { code: 'DEADLINE_EXCEEDED' });
  for (const inBurst of [false, true]) {
    const repeats = Object.assign(new Repeats(0, true), { inBurst, queuedDeadline: Infinity });
    assert.equal(repeats.blamesBurst(late), inBurst);
    assert.equal(repeats.after(late, {}, [], false) !== undefined, inBurst);
  }
});

test('a read-only transaction prolongs its snapshot', async (t) => {
  const asked = [];
  const snapshot = answer(({ at }) => ({ version: asked.push(Number(at)) && 7 }));
  const client = await connect(t, { 'kv/Get': answer(), 'txn/Snapshot': snapshot }, PATIENT);
  const now = performance.now.bind(performance);
  const body = (tx) => {
    t.mock.method(performance, 'now', () => now() + 20_000);
    return Promise.all([tx.get('a'), tx.get('b')]);
  };
  await client.transaction(body, { readOnly: true });
  assert.deepEqual(asked, [0, 7]);
});

test('an idempotency key or a kept expiry is never dropped', async (t) => {
  const client = await connect(t, {});
  const named = { idempotencyKey: 'order' };
  const set = { type: 'set', key: 'k', value: 'v' };
  for (const call of [
    () => client.set('k', 'v', { idempotencyKey: '' }),
    () => client.set('k', 'v', { keepExpiry: true, lease: 1n }),
    () => client.batch([set], named),
    () => client.batch([{ ...set, ...named }]),
    () => client.commit({ operations: [{ ...set, ...named }] }),
    () => client.pipeline().set('k', 'v', { idempotencyKey: '' }),
    () => client.logs('l').producer('s', named),
    () => client.transaction((tx) => tx.add('k', 1, named)),
    () => client.transaction(() => {}, { ...named, readOnly: true }),
  ]) {
    await assert.rejects(async () => call(), InvalidArgumentError);
  }
});

test('a read of a lost run names the key, and printing its error does not', async (t) => {
  const conflict = { collection: 'shop', key: Buffer.from('secret'), end: undefined };
  const client = await connect(t, { 'txn/Commit': answer(() => ({ conflict })) }, PATIENT);
  let error;
  await client.transaction(async (tx) => {
    error ??= await tx.getMany(['k']).catch((thrown) => thrown);
  });
  assert.deepEqual(error.conflict, conflict);
  assert.doesNotMatch(inspect(error) + JSON.stringify(error), /shop|secret|Buffer/);
});
