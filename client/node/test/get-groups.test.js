// Tests that concurrent gets share calls, and that each keeps its own meaning [L-42].
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { InterceptingCall } = require('@grpc/grpc-js');
const { Link } = require('../src/link');
const { answer, connect, refuse, until } = require('./fake-node');

const PATIENT = { timeoutMs: 600_000, attemptTimeoutMs: 300_000, routing: false };
const found = ({ key }) => ({ found: true, value: key });
const keysOf = (operations) => operations.map(({ get }) => String(get.key));
const getAll = (client, keys, options) =>
  Promise.all([...keys].map(async (key) => String((await client.get(key, options)).value)));

function answerAll({ operations }, call) {
  call.write({ results: operations.map(({ id, get }) => ({ id, get: found(get) })) });
  call.end();
}

/** A get of the key `busy` stays under way unless `idle`, so that no other one is alone. */
async function start(t, serve = answerAll, options = {}, idle = false) {
  const singles = [];
  const groups = [];
  const Get = (request, call) => {
    singles.push(String(request.key));
    if (singles.at(-1) !== 'busy') answer(found)(request, call);
  };
  const Pipeline = (request, call) => {
    groups.push({ ...request, keys: keysOf(request.operations), call });
    serve(request, call);
  };
  const client = await connect(
    t,
    { 'kv/Get': Get, 'kv/Pipeline': Pipeline },
    { ...PATIENT, ...options },
  );
  if (idle) await client.get('first');
  else client.get('busy').catch(() => {});
  await until(() => singles.pop());
  return { client, singles, groups };
}

test('a lone get is sent at once, and those beside it share a call', async (t) => {
  const { client, singles, groups } = await start(t, answerAll, {}, true);
  const unary = t.mock.method(Link.prototype, 'unary');
  const got = getAll(client, 'abcd');
  assert.equal(unary.mock.callCount(), 1);
  assert.deepEqual(await got, [...'abcd']);
  assert.deepEqual([singles, groups.map(({ keys }) => keys)], [['a'], [[...'bcd']]]);
});

test('a get joins no call that was sent, and waits for no other result', async (t) => {
  const { client, groups } = await start(t, () => {});
  const earlier = [...'abc'].map((key) => client.get(key));
  await until(() => groups.length === 1);
  const later = getAll(client, 'abc');
  await until(() => groups.length === 2);
  answerAll(groups[1], groups[1].call);
  await later;
  groups[0].call.write({ results: [{ id: groups[0].operations[1].id, get: {} }] });
  assert.equal(await earlier[1], null);
  await client.close();
  for (const index of [0, 2]) await assert.rejects(earlier[index], /closed/);
});

test('each get has its own options, error and repeats', async (t) => {
  const errors = { denied: { code: 7, message: 'denied' }, again: { code: 14, message: 'lost' } };
  const { client, singles, groups } = await start(t, ({ operations }, call) => {
    const resultOf = (get) => (errors[get.key] ? { error: errors[get.key] } : { get: found(get) });
    call.write({ results: operations.map(({ id, get }) => ({ id, ...resultOf(get) })) });
    call.end();
  });
  await Promise.all([
    assert.rejects(client.get('denied'), { code: 'PERMISSION_DENIED' }),
    client.get('again'),
    client.get('old', { collection: 'other', at: 5n }),
    client.get('waits', { atLeastVersion: 6n }),
  ]);
  const { collection, at } = groups[0].operations[2].get;
  assert.deepEqual([collection, Number(at), singles.sort()], ['other', 5, ['again', 'waits']]);
});

test('a shared call has the time of its gets, and bounded size', async (t) => {
  const { client, groups } = await start(t);
  const now = performance.now();
  t.mock.method(performance, 'now', () => now);
  await Promise.all([getAll(client, 'abc'), getAll(client, 'def', { timeoutMs: 99_999.5 })]);
  const times = groups.splice(0).map(({ keys, timeoutMs }) => `${keys} ${timeoutMs}`);
  assert.deepEqual(times.sort(), ['a,b,c 300000', 'd,e,f 100000']);
  await getAll(client, 'k'.repeat(300));
  await getAll(client, Array(10).fill('k'.repeat(8192)));
  assert.deepEqual(new Set(groups.map(({ keys }) => keys.length)), new Set([16, 12, 7, 3]));
});

test('a cancellation ends one get, and the last one ends the call', async (t) => {
  const { client, groups } = await start(t, () => {});
  const controller = new AbortController();
  const { signal } = controller;
  const gets = [client.get('a', { signal }), client.get('b', { signal }), client.get('c')];
  await until(() => groups.length === 1);
  controller.abort();
  for (const get of gets.slice(0, 2)) await assert.rejects(get, { name: 'AbortError' });
  groups[0].call.write({ results: [{ id: groups[0].operations[2].id, get: {} }] });
  assert.equal(await gets[2], null);
  await until(() => groups[0].call.cancelled);
});

for (const [name, serve, calls] of [
  ['that a proxy does not know', refuse(12), 1],
  ['that a proxy forbids', refuse(7), 1],
  ['that breaks', refuse(14), 2],
  ['that ends early', (_request, call) => call.end(), 2],
]) {
  test(`the gets of a call ${name} go singly`, async (t) => {
    const { client, singles, groups } = await start(t, serve);
    for (const keys of ['abc', 'def']) assert.deepEqual(await getAll(client, keys), [...keys]);
    assert.deepEqual([singles.length, groups.length], [6, calls]);
  });
}

test('a shared call counts as a single one when its node is silent', async (t) => {
  const shortStream = t.mock.method(Link.prototype, 'shortStream');
  const { client, groups } = await start(t, () => {});
  const got = getAll(client, 'abc');
  await until(() => groups.length === 1);
  const link = shortStream.mock.calls[0].this;
  assert.equal(link.transfers, 0);
  link.abandon();
  assert.deepEqual(await got, [...'abc']);
});

test('interceptors see a call for each get', async (t) => {
  const interceptors = [(options, next) => new InterceptingCall(next(options))];
  const { client, singles } = await start(t, answerAll, { interceptors });
  await getAll(client, 'abcd');
  assert.equal(singles.length, 4);
});
