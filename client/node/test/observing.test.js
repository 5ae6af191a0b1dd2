// Tests when the client logs, and that faulty loggers and interceptors do no further harm.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Failure } = require('../src/failure');
const { Journal } = require('../src/journal');
const { answer, connect, hang, refuse } = require('./fake-node');

/** Lets one call fail at these seconds, and returns those of the warnings, and each recovery. */
function logOf(seconds, between = hang) {
  const lines = [];
  let second;
  const logger = { debug: hang, info: () => lines.push('over'), warn: () => lines.push(second) };
  const journal = new Journal('node:1', logger);
  const call = {};
  const began = Math.ceil(performance.now());
  for (second of seconds) {
    journal.failed(call, Failure.ofSilence(), true, began + second * 1000);
    between(journal);
  }
  journal.answered(call);
  return lines;
}

test('an outage is told after 3 s, every 30 s and at its end, also if it is partial', () => {
  assert.deepEqual(logOf([0, 2]), []);
  for (const between of [hang, (journal) => journal.answered({})]) {
    assert.deepEqual(logOf([0, 2, 3, 32, 33, 34], between), [3, 33, 'over']);
  }
});

function broken() {
  throw new RangeError();
}

test('a logger that throws does not fail a write', async (t) => {
  const handlers = [refuse(14), answer(() => ({ version: 4 }))];
  const logger = { debug: broken, info: broken, warn: broken };
  const client = await connect(t, { 'kv/Set': (...call) => handlers.shift()(...call) }, { logger });
  assert.equal((await client.set('k', 'v')).version, 4n);
});

test('an interceptor that throws fails calls, and not the process', async (t) => {
  const client = await connect(t, { 'kv/Get': hang }, { interceptors: [broken] });
  await assert.rejects(client.get('k'), RangeError);
  await assert.rejects(client.scan().toArray(), RangeError);
  await assert.rejects(client.pipeline().get('k'), RangeError);
  await client.close();
});
