// Holds the library to the vectors of the specification.
'use strict';

const assert = require('node:assert/strict');
const { join } = require('node:path');
const { test } = require('node:test');
const { InvalidArgumentError } = require('..');
const { parseAddress } = require('../src/address');
const { crc32c, joinCrc32c, partitionOf } = require('../src/checksums');
const { Failure } = require('../src/failure');
const { prefixEnd } = require('../src/intervals');
const { nextWait } = require('../src/repeats');
const { RequestIds } = require('../src/request-ids');
const { root, toBigInt } = require('../src/wire');
const { answer, connect } = require('./fake-node');

const FOLDER = process.env.RASPUTIN_VECTORS ?? join(__dirname, '../../spec/vectors');
const casesOf = (name) => require(join(FOLDER, `${name}.json`));

test('errors are judged by the table', () => {
  for (const { name, code, reason, repeat, unknown, move_on: moveOn } of casesOf('errors')) {
    const detail =
      reason === null ? null : root.lookupType('rasputin.v1.ErrorDetail').create({ reason });
    assert.deepEqual(
      Failure.ofOperation({ code, detail }).verdict,
      { repeat, unknown, moveOn },
      name,
    );
  }
});

test('waits lie within their bounds', () => {
  for (const each of casesOf('waits')) {
    for (let round = 0; round < 200; round++) {
      const wait = nextWait(each.waits, each.retry_after_ms, each.left_ms);
      const fits = each.wait_ms
        ? wait >= each.wait_ms[0] && wait <= each.wait_ms[1]
        : wait === undefined;
      assert.ok(fits, `${wait} for ${JSON.stringify(each)}`);
    }
  }
});

test('request ids count up and acknowledge only what has ended', (t) => {
  let nowMs = 0;
  t.mock.method(Date, 'now', () => nowMs);
  for (const { name, steps } of casesOf('request_ids')) {
    const ids = new RequestIds();
    const begun = [];
    const clients = new Set();
    for (const [index, step] of steps.entries()) {
      if ('end' in step) {
        begun[step.end].end();
        continue;
      }
      nowMs = step.at_ms ?? 0;
      begun[index] = ids.begin(step.begin);
      const { sequence, ackedBelow, clientId } = begun[index];
      clients.add(toBigInt(clientId));
      assert.deepEqual(
        [sequence, ackedBelow, [...clients].indexOf(toBigInt(clientId))],
        [step.sequence, step.acked_below, step.ids_before],
        name,
      );
    }
  }
});

test('a stuck write costs one further id until it ends', () => {
  const ids = new RequestIds();
  const stuck = ids.begin();
  const clients = new Set();
  for (let i = 0; i < 5000; i++) {
    const id = ids.begin();
    clients.add(toBigInt(id.clientId));
    id.end();
  }
  assert.equal(clients.size, 2);
  stuck.end();
  const again = ids.begin();
  assert.deepEqual([again.clientId, again.sequence], [stuck.clientId, 1025]);
});

test('limits are checked before sending, and named', async (t) => {
  const client = await connect(t, {
    'kv/Set': answer(),
    'kv/Batch': answer(({ operations }) => ({ results: operations.map(() => ({ set: {} })) })),
  });
  for (const { key_bytes, value_bytes, operations, names } of casesOf('limits')) {
    const set = { type: 'set', key: Buffer.alloc(key_bytes), value: Buffer.alloc(value_bytes) };
    const call = operations
      ? client.batch(Array(operations).fill(set))
      : client.set(set.key, set.value);
    const namesAll = (error) =>
      error instanceof InvalidArgumentError && names.every((name) => error.message.includes(name));
    await (names ? assert.rejects(call, namesAll) : call);
  }
});

test('keys have their ends, checksums and partitions', () => {
  for (const each of casesOf('keys')) {
    const key = Buffer.from(each.bytes, 'hex');
    assert.equal(prefixEnd(key).toString('hex'), each.prefix_end);
    assert.equal(partitionOf(key, 7), each.partition);
    for (let cut = 0; cut <= key.length; cut++) {
      const [first, second] = [key.subarray(0, cut), key.subarray(cut)];
      assert.equal(joinCrc32c(crc32c(first), crc32c(second), second.length), each.crc32c);
    }
  }
});

test('endpoints are read or refused', () => {
  for (const { typed, address } of casesOf('endpoints')) {
    if (address) assert.equal(parseAddress(typed).text, address);
    else assert.throws(() => parseAddress(typed), InvalidArgumentError, typed);
  }
});
