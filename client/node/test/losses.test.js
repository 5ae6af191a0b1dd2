// Tests that repeated calls, late readers and refused background work hide no loss.
'use strict';

const assert = require('node:assert/strict');
const { Readable } = require('node:stream');
const { test } = require('node:test');
const { Client, FailedPreconditionError, PermissionDeniedError } = require('..');
const { answer, connect, refuse, startNode, until } = require('./fake-node');

function* only(item) {
  yield item;
}

test('an iterator is refused after a failed call has read it, but an array is not', async (t) => {
  const methods = 'object/Put log/Append txn/Commit kv/Batch timeseries/Record'.split(' ');
  methods.push('timeseries/DeleteSeries');
  const client = await connect(t, Object.fromEntries(methods.map((name) => [name, refuse(7)])));
  const record = { value: 'v' };
  for (const [item, call] of [
    ['data', (all) => client.objects('o').put('n', all)],
    [record, (all) => client.logs('l').append('s', all)],
    [record, (records) => client.commit({ appends: [{ collection: 'l', stream: 's', records }] })],
    [{ type: 'delete', key: 'k' }, (all) => client.batch(all)],
    [1, (values) => client.timeseries('t').record([{ metric: 'm', values }])],
    [{ label: 'l', values: ['v'] }, (all) => client.timeseries('t').deleteSeries('m', all)],
  ]) {
    const [array, iterator] = [[item], only(item)];
    for (const all of [array, array, iterator]) {
      await assert.rejects(call(all), PermissionDeniedError);
    }
    await assert.rejects(call(iterator), FailedPreconditionError);
  }
});

test('an option that would be ignored, and so change the result, is refused', async (t) => {
  const client = await connect(t, {});
  const keyed = { idempotencyKey: 'a' };
  for (const call of [
    () => client.timeseries('t').record([{ metric: 'm', values: [1] }], keyed),
    () => client.timeseries('t').deleteSeries('m', [], { dry_run: true }),
    () => client.timeseries('t').deleteSeries('m', [], { conditions: [{ label: 'l' }] }),
    () => client.objects('o').put('n', 'data', keyed),
    () => client.objects('o').delete('n', keyed),
    () => client.add('k', 1, { idempotency_key: 'a' }),
    () => client.transaction((tx) => tx.get('k', { at: 1n })),
    () => client.transaction((tx) => tx.scan({ at: 1n })),
  ]) {
    await assert.rejects(call(), /this call does not take/);
  }
});

test('a dry run leaves no empty iterator with which all series would be deleted', async (t) => {
  const series = (await connect(t, { 'timeseries/DeleteSeries': answer() })).timeseries('t');
  const conditions = only({ label: 'l', values: ['v'] });
  await series.deleteSeries('m', conditions, { dryRun: true });
  await assert.rejects(series.deleteSeries('m', conditions), FailedPreconditionError);
});

test('a stream is refused after a put whose condition did not hold', async (t) => {
  const objects = (await connect(t, { 'object/Put': answer() })).objects('o');
  const source = Readable.toWeb(Readable.from([Buffer.from('data')]));
  assert.equal((await objects.put('n', source, { expectedAbsent: true })).success, false);
  await assert.rejects(objects.put('n', source), FailedPreconditionError);
});

test('a second run of a transaction does not commit without its records', async (t) => {
  let commits = 0;
  const client = await connect(t, {
    'kv/Get': answer(),
    'txn/Commit': answer(() => ({ success: commits++ > 0 })),
  });
  const records = only({ value: 'v' });
  const body = async (tx) => {
    await tx.get('k');
    tx.append('l', 's', records);
  };
  await assert.rejects(client.transaction(body), FailedPreconditionError);
});

test('a beginning from now on fails if other code has run before it is awaited', async (t) => {
  const client = await connect(t, {
    'kv/Set': answer(),
    'change/Subscribe': (_request, call) => call.write({ completeTo: 7, position: 'p' }),
    'log/Read': (_request, call) => call.write({ places: [{ nextOffset: 5 }] }),
  });
  const begin = () => [
    client.subscribe(),
    client.logs('l').read('s', { fromEnd: true, follow: true }),
  ];
  const [batches] = await Promise.all(begin());
  const [late, fixed] = [begin(), client.subscribe({ afterVersion: 1n })];
  await client.set('k', 'v');
  for (const each of [batches, fixed]) assert.equal((await each.next()).value.completeTo, 7n);
  for (const each of late) {
    await assert.rejects(each.next(), FailedPreconditionError);
    await assert.rejects(each, FailedPreconditionError);
  }
});

test('a cache fails while it is refused, and recovers with a new snapshot', async (t) => {
  let [version, code] = [3, 0];
  const client = await connect(t, {
    'kv/Scan': (...call) =>
      (code ? refuse(code) : answer(() => ({ readVersion: version })))(...call),
    'change/Subscribe': (request, call) => {
      if (version === 4) return call.write({ completeTo: 4, position: 'p' });
      code = 5;
      refuse(code)(request, call);
    },
  });
  const cache = await client.cache();
  await until(() => cache.error);
  assert.throws(() => cache.get('k'), { code: 'NOT_FOUND' });
  [version, code] = [4, 0];
  assert.ok(await cache.waitFor(4n));
  assert.equal(cache.get('k'), null);
});

test('a lock is lost with its collection, or with the right to watch it', async (t) => {
  for (const code of [5, 7]) {
    const client = await connect(t, {
      'lease/Grant': answer(() => ({ leaseId: 5 })),
      'lock/Acquire': answer(() => ({ acquired: true, token: 8 })),
      'kv/Get': refuse(code),
    });
    const lock = await client.lock('k', { ttlMs: 600_000 });
    await lock.waitUntilLost();
    assert.ok(lock.signal.reason instanceof FailedPreconditionError);
  }
});

test('one string may list several endpoints', async (t) => {
  const nodes = [0, 1].map(() => startNode(t, { 'kv/Get': answer() }));
  const client = new Client({ endpoints: (await Promise.all(nodes)).join(',') });
  t.after(() => client.close());
  assert.equal(await client.get('k'), null);
  assert.throws(() => new Client({ endpoints: 'a:1,' }), { code: 'INVALID_ARGUMENT' });
});
