// Tests that each call of the declarations takes only what it knows [L-41]. The step `lint` checks
// that signatures.json has all of them, so a call without a guard fails here.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Client, InvalidArgumentError } = require('..');
const { guard } = require('../src/guard');
const { calls, records } = require('../src/signatures.json');
const { answer, answerEach, connect, hang } = require('./fake-node');

const SAMPLES = {
  bigint: 1n,
  boolean: true,
  bytes: Buffer.from('b'),
  date: new Date(),
  dictionary: {},
  function: hang,
  logger: console,
  map: new Map(),
  number: 1,
  signal: new AbortController().signal,
  stream: { [Symbol.asyncIterator]: hang },
  string: 's',
};
const nameOf = (marked) => marked.replace('?', '');

/** Returns a value of an alternative, which has only its required fields. */
function sampleOf(alternative) {
  if (typeof alternative === 'string') return SAMPLES[alternative];
  if ('is' in alternative) return alternative.is;
  if ('list' in alternative) return [];
  const fields = Object.entries(records[alternative.record]);
  return Object.fromEntries(
    fields.filter(([name]) => !name.endsWith('?')).map(([name, [one]]) => [name, sampleOf(one)]),
  );
}

/** Yields values that have a shape but for one mistake, at each depth. */
function* mistakesOf(shape) {
  yield* [null, Symbol(), Promise.resolve()].slice(0, shape.includes('logger') ? 2 : 3);
  for (const alternative of shape) {
    if (alternative.list) for (const item of mistakesOf(alternative.list)) yield [item];
    if (alternative.record === undefined) continue;
    const sample = sampleOf(alternative);
    yield { ...sample, stray: 1 };
    for (const [name, inner] of Object.entries(records[alternative.record])) {
      for (const value of mistakesOf(inner)) yield { ...sample, [nameOf(name)]: value };
    }
  }
}

/** Returns the objects that implement each interface. */
async function objectsOf(client) {
  const [logs, tx] = [client.logs('l'), await client.transaction((tx) => tx)];
  return {
    Beginning: [client.subscribe({ after: 'p' }), logs.read('s')],
    BeginningSubscription: [client.subscribe({ after: 'p' })],
    Cache: [await client.cache()],
    Catalog: [client.collections],
    Client: [client],
    Collections: [client.collections],
    Cursor: [client.watch('k'), logs.member('s', { group: 'g' })],
    Election: [client.election('k')],
    FullTransaction: [tx],
    KeyCalls: [client],
    Lease: [await client.leases.grant(600_000)],
    Leases: [client.leases],
    Lock: [await client.lock('k', { ttlMs: 600_000 })],
    Logs: [logs],
    Objects: [client.objects('o')],
    Pipeline: [client.pipeline()],
    Producer: [logs.producer('s')],
    Scan: [client.scan()],
    Subscribers: [client.subscribers],
    Subscription: [await client.subscribe({ after: 'p' })],
    Timeseries: [client.timeseries('t')],
    Transaction: [tx],
  };
}

test('each call refuses a further argument, an unknown field and a wrong type', async (t) => {
  const client = await connect(t, {
    'kv/Get': hang,
    'kv/Scan': answer(() => ({ readVersion: 1 })),
    'change/Subscribe': hang,
    'lease/Grant': answer(() => ({ leaseId: 5 })),
    'lock/Acquire': answer(() => ({ acquired: true, token: 8 })),
  });
  const objects = await objectsOf(client);
  for (const [call, { rejects, takes }] of Object.entries(calls)) {
    const [type, method] = call.split('.');
    assert.ok(objects[type], `add an object of the type ${type} to objectsOf`);
    const shapes = Object.values(takes);
    const right = shapes.map(([first]) => sampleOf(first));
    const wrong = shapes.flatMap((shape, index) =>
      [...mistakesOf(shape)].map((value) => Object.assign([...right], { [index]: value })),
    );
    // Only the guard names the call.
    const refusal = { name: 'InvalidArgumentError', message: new RegExp(`^\\w+\\.${method}: `) };
    for (const object of objects[type]) {
      for (const given of [[...right, {}], ...wrong]) {
        const make = () => (method === 'new' ? new Client(...given) : object[method](...given));
        if (rejects) await assert.rejects(make(), refusal, call);
        else assert.throws(make, refusal, call);
      }
    }
  }
});

test('a method without a declaration keeps the library from loading', () => {
  class Wider {
    wipe() {}
  }
  assert.throws(() => guard(Wider, 'Client'), /declare Client.wipe/);
});

test('the items of an iterator are checked before anything is sent', async (t) => {
  const client = await connect(t, {});
  for (const call of [
    () => client.batch([{ type: 'set', key: 'k', value: 'v', ttlMs: 5 }].values()),
    () => client.logs('l').append('s', new Set([{ value: 'v', ttlMs: 5 }])),
    () => client.snapshot(new Set([{ prefix: 'p', ttlMs: 5 }])),
    () => client.timeseries('t').record([{ metric: 'm', ttlMs: 5 }].values()),
  ]) {
    await assert.rejects(call, /does not take ttlMs/);
  }
});

test('the refusal of a known mistake says what to do', async (t) => {
  const client = await connect(t, {});
  assert.throws(() => client.subscribe({ after: 1n }), /save the position.*afterVersion/);
  const get = { type: 'get', key: 'k', stalenessMs: 5 };
  await assert.rejects(client.batch([get]), /not take operations\[0\].stalenessMs; .*a pipeline/);
  await assert.rejects(client.commit({ operations: [get] }), /stalenessMs; .*a pipeline/);
  await assert.rejects(client.batch([{ type: 'get', key: 'k', stray: 1 }]), /use key, type$/);
});

test('what is undefined counts as left out', async (t) => {
  const client = await connect(t, { 'kv/Get': answer() });
  assert.equal(await client.get('k', { at: undefined, ttlMs: undefined }, undefined), null);
  assert.equal(await client.get('k', undefined), null);
});

test('a call may be the callback of map or forEach, or a listener', async (t) => {
  const client = await connect(t, {
    'kv/Get': answer(),
    'kv/Pipeline': answerEach(() => ({ delete: {} })),
  });
  assert.deepEqual(await Promise.all(['a', 'b'].map(client.get, client)), [null, null]);
  await assert.rejects(['a'].map(client.get)[0], /pass it with bind/);
  await assert.rejects(['a'].map(client.set, client)[0], /value is required/);
  await assert.rejects(client.delete('a', 0, ['b']), InvalidArgumentError);
  const pipeline = client.pipeline();
  new Set(['a', 'b']).forEach(pipeline.delete, pipeline);
  await pipeline.close(new Event('abort'));
  await client.close('SIGTERM', 15);
});

test('a record that was read may be appended, but a new one names no partition', async (t) => {
  const batches = [{ records: [{ value: Buffer.from('v') }] }];
  const client = await connect(t, {
    'log/Read': (_request, call) => {
      call.write({ endOffset: 1 });
      call.write({ nextOffset: 1, endOffset: 1, batches });
    },
    'log/Append': answer(() => ({ success: true })),
  });
  const logs = client.logs('l');
  const [record] = await logs.read('s', { partition: 0 }).toArray();
  const changed = { ...record, value: 'text', headers: [...record.headers, ['tries', '1']] };
  assert.ok((await logs.append('copy', [record, changed, { ...record, key: undefined }])).success);
  await assert.rejects(logs.append('s', [{ value: 'v', partition: 1 }]), /not take partition/);
});
