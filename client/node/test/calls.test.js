// Tests what is particular to JavaScript in single calls: signals, buffers, numbers and closing.
'use strict';

const assert = require('node:assert/strict');
const { getEventListeners } = require('node:events');
const { readFileSync } = require('node:fs');
const { test } = require('node:test');
const rasputin = require('..');
const { answer, connect, hang, refuse, until } = require('./fake-node');

const { ClosedError, InvalidArgumentError, OutcomeUnknownError } = rasputin;

test('import, require and the declarations have the same names', async () => {
  const declared = ['client', 'errors']
    .map((name) => readFileSync(`${__dirname}/../types/${name}.d.ts`, 'utf8'))
    .flatMap((text) => text.match(/(?<=^export class )\w+/gm));
  assert.deepEqual(Object.keys(rasputin).sort(), declared.sort());
  const imported = await import('rasputin-client');
  for (const name of declared) assert.equal(imported[name], rasputin[name]);
});

test('many calls share one listener of a signal, and leave none', async (t) => {
  const client = await connect(t, { 'kv/Get': answer(), 'kv/Scan': answer() });
  const { signal } = new AbortController();
  const calls = Array.from({ length: 50 }, () => client.get('k', { signal }));
  assert.equal(getEventListeners(signal, 'abort').length, 1);
  await Promise.all(calls);
  await client.scan({ signal }).toArray();
  await client.transaction(() => {}, { signal });
  await client.pipeline({ signal }).close();
  await assert.rejects(client.delete('k', { signal }), { code: 'UNIMPLEMENTED' });
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('an aborted signal sends nothing, and its reason comes out', async (t) => {
  const client = await connect(t, { 'kv/Set': assert.fail });
  const reason = new Error('mine');
  await assert.rejects(
    client.set('k', 'v', { signal: AbortSignal.abort(reason) }),
    (error) => error === reason,
  );
});

test('a buffer may change once its call has begun', async (t) => {
  const seen = [];
  const note = (field) =>
    answer((request) => {
      seen.push(String(request[field]));
      return {};
    });
  const client = await connect(t, {
    'kv/Set': note('value'),
    'object/Put': note('data'),
    'kv/Scan': note('start'),
    'kv/Pipeline': ({ operations: [{ id, set }] }, call) => {
      seen.push(String(set.value));
      call.write({ results: [{ id, set: {} }] });
    },
  });
  const bytes = new Uint8Array(Buffer.from('before'));
  const scan = client.scan({ prefix: bytes });
  const calls = [
    client.set('k', bytes),
    client.objects('o').put('n', bytes),
    client.pipeline().set('k', bytes),
  ];
  bytes.fill(0);
  await Promise.all([...calls, scan.toArray()]);
  assert.deepEqual(seen, Array(4).fill('before'));
});

test('timeouts beyond the range of a timer do not fire at once', async (t) => {
  const slowly = answer(() => new Promise((resolve) => setTimeout(resolve, 50, { changed: true })));
  for (const ms of [2 ** 31 + 1, Infinity]) {
    const options = { timeoutMs: ms, attemptTimeoutMs: ms, silenceTimeoutMs: ms };
    const client = await connect(t, { 'kv/Get': slowly, 'change/Watch': slowly }, options);
    assert.equal(await client.get('k'), null);
    assert.ok((await client.waitForChange({ key: 'k', waitMs: ms })).changed);
  }
});

test('a short expiry is rounded up', async (t) => {
  const client = await connect(t, { 'kv/Set': answer((set) => ({ version: set.expiresAfterMs })) });
  assert.equal((await client.set('k', 'v', { expiresAfterMs: 0.01 })).version, 1n);
});

test('arguments that could mean something else are refused', async (t) => {
  const client = await connect(t, {});
  const calls = [
    () => client.set('k', 5),
    () => client.set('k', new Uint16Array(1)),
    () => client.set('k', 'v', { lease: 0n }),
    () => client.set('k', 'v', { expiresAfterMs: 0 }),
    () => client.set('k', 'v', { expiresAfterMs: Number.NaN }),
    () => client.get('k', { at: 2 ** 60 }),
    () => client.get('k', { timeoutMs: -1 }),
    () => client.compareAndSet('k', 'v'),
    () => client.compareAndSet('k', 'v', { expectedVersion: 1n, expectedAbsent: true }),
    () => client.objects('o').put('n', 'v', { expectedVersion: null }),
    () => client.logs('l').append('s', ['text']),
    async () => client.scan('prefix'),
    async () => client.scan({ limit: 0 }),
    () => client.set('k', 'v', { expectedAbsent: true }),
    () => client.set('k', 'v', 5000),
    () => client.delete('k', { expectedVersion: 1n }),
    () => client.delete('k', 'another key'),
    () => client.pipeline().delete('k', 'another key'),
    () => client.batch([{ type: 'delete', key: 'k', expectedValue: 'v' }]),
    () => client.commit({ comparison: [{ key: 'k', absent: true }] }),
    () => client.commit({}, { collection: 'c' }),
    () => client.snapshot({}, { collection: 'c' }),
    async () => client.pipeline({ collection: 'c' }),
    async () => client.subscribe({ afterVersion: 0n }),
    async () => client.subscribe({ after: '' }),
    async () => client.subscribe({ name: '' }),
    async () => client.subscribe({ name: 'n', after: 'p' }),
    async () => client.logs('l').read('s', { after: ['p', ''] }),
    async () => client.logs('l').read('s', { after: 'p', fromEnd: true }),
    () => client.waitForChange({ key: 'k', after: 0n }),
    () => client.timeseries('t').query('m', { to: new Date(0) }),
    async () => new rasputin.Client({ endpoints: 'localhost', certsDir: '' }),
  ];
  for (const call of calls) await assert.rejects(call, InvalidArgumentError, String(call));
});

test('labels keep any name', async (t) => {
  let labels;
  const client = await connect(t, {
    'timeseries/Record': answer(({ cells }) => {
      labels = cells[0].labels;
      return {};
    }),
    'timeseries/Query': answer(() => ({ points: [{ labels }] })),
  });
  const given = new Map([
    ['__proto__', 'a'],
    ['constructor', 'b'],
  ]);
  await client.timeseries('t').record([{ metric: 'm', labels: given, values: [1] }]);
  const { points } = await client.timeseries('t').query('m');
  assert.deepEqual(Object.entries(points[0].labels), [...given]);
});

test('closing ends open calls, and only a write that was sent is unknown', async (t) => {
  let arrived = 0;
  const count = () => arrived++;
  const client = await connect(t, {
    'kv/Get': count,
    'kv/Set': count,
    'change/Subscribe': count,
  });
  const ends = [
    assert.rejects(client.get('k'), ClosedError),
    assert.rejects(client.set('k', 'v'), OutcomeUnknownError),
    assert.rejects(client.subscribe().next(), ClosedError),
    assert.rejects(
      client.transaction(() => new Promise(hang)),
      ClosedError,
    ),
  ];
  await until(() => arrived === 3);
  await client[Symbol.asyncDispose]();
  await Promise.all(ends);
  await assert.rejects(client.set('k', 'v'), { name: 'ClosedError', outcomeUnknown: false });
});

test('a transaction reads a key once, and cannot be used afterwards', async (t) => {
  let gets = 0;
  const client = await connect(t, {
    'kv/Get': answer(() => ({ found: true, version: ++gets, value: Buffer.from('v') })),
    'txn/Commit': answer(({ comparisons }) => ({ success: comparisons.length === 1 })),
  });
  const escaped = await client.transaction(async (tx) => {
    await Promise.all([tx.get('k'), tx.get('k', { collection: 'default' })]);
    return tx;
  });
  assert.equal(gets, 1);
  assert.throws(() => escaped.set('k', 'v'), rasputin.FailedPreconditionError);
});

test('a lease aborts its signal when it cannot be renewed', async (t) => {
  const client = await connect(t, {
    'lease/Grant': answer(() => ({ leaseId: 7 })),
    'lease/KeepAlive': refuse(14),
  });
  const lease = await client.leases.grant(1000);
  await assert.rejects(lease.waitUntilLost({ signal: AbortSignal.abort() }), {
    name: 'AbortError',
  });
  await lease.waitUntilLost();
  assert.ok(lease.lost && lease.signal.reason instanceof rasputin.DeadlineExceededError);
});

test('a write that the loss of a lease cancels has an unknown outcome', async (t) => {
  let arrived = 0;
  const client = await connect(t, {
    'lease/Grant': answer(() => ({ leaseId: 7 })),
    'kv/Set': () => arrived++,
    'kv/Pipeline': () => arrived++,
    'txn/Commit': () => arrived++,
  });
  const lease = await client.leases.grant(60_000);
  const { signal } = lease;
  const ends = [
    client.set('k', 'v', { signal }),
    client.pipeline().set('k', 'v', { signal }),
    client.transaction((tx) => tx.set('k', 'v'), { signal }),
  ].map((write) => assert.rejects(write, OutcomeUnknownError));
  await until(() => arrived === 3);
  lease.abandon();
  await Promise.all(ends);
  await assert.rejects(client.set('k', 'v', { signal }), { outcomeUnknown: false });
});

test('a batch that the loss of a lease cancels keeps its successes', async (t) => {
  let attempts = 0;
  const results = [{ set: {} }, { error: { code: 14, detail: {} } }];
  const client = await connect(t, {
    'lease/Grant': answer(() => ({ leaseId: 7 })),
    'kv/Batch': (...call) => (attempts++ === 0 ? answer(() => ({ results })) : hang)(...call),
  });
  const lease = await client.leases.grant(60_000);
  const operations = [
    { type: 'set', key: 'a', value: 'v' },
    { type: 'get', key: 'b' },
  ];
  const batch = client.batch(operations, { signal: lease.signal });
  await until(() => attempts === 2);
  lease.abandon();
  const [set, get] = await batch;
  assert.deepEqual([set.status, get.status], ['fulfilled', 'rejected']);
});

test('a transaction that has not awaited its work writes nothing', async (t) => {
  let commits = 0;
  const client = await connect(t, {
    'kv/Get': answer(),
    'kv/Scan': answer(),
    'txn/Commit': answer(() => ({ success: ++commits > 0 })),
  });
  for (const read of ['get', 'scan']) {
    const body = (tx) => {
      tx.set('debit', '30');
      tx[read](read === 'get' ? 'credit' : {})
        .then(() => tx.set('credit', '30'))
        .catch(() => {});
    };
    await assert.rejects(client.transaction(body), rasputin.FailedPreconditionError);
  }
  assert.equal(commits, 0);
  await client.transaction((tx) => void tx.get('not needed after all'));
});
