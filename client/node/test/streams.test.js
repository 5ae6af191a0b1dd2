// Tests that iterators and transfers hold a bounded amount, and release what they use.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { PassThrough } = require('node:stream');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { FailedPreconditionError, InvalidArgumentError, PermissionDeniedError } = require('..');
const { crc32c } = require('../src/checksums');
const { answer, connect, plateau, refuse, until } = require('./fake-node');

const MIB = Buffer.alloc(1 << 20);
const row = (key) => ({ rows: [{ key: Buffer.from(key) }], more: true, readVersion: 9 });
const beginUpload = answer(() => ({ uploadId: 1, pieceBytes: MIB.length, prolongEveryMs: 60_000 }));

test('the failure of a scan waits for its reader, and stays', async (t) => {
  const client = await connect(t, {
    'kv/Scan': (request, call) => call.write(row('a'), () => refuse(7)(request, call)),
  });
  const scan = client.scan();
  await scan.next();
  assert.equal(scan.version, 9n);
  await sleep(50);
  await assert.rejects(scan.next(), PermissionDeniedError);
  await assert.rejects(scan.next(), PermissionDeniedError);
});

test('overlapping reads of an iterator get the items in order', async (t) => {
  const serve = (_request, call) => {
    for (const key of 'abc') call.write(row(key));
  };
  const scan = (await connect(t, { 'kv/Scan': serve })).scan({ limit: 3 });
  const steps = await Promise.all([scan.next(), scan.next(), scan.next(), scan.next()]);
  assert.deepEqual(
    steps.map(({ value }) => value?.key.toString()),
    ['a', 'b', 'c', undefined],
  );
});

test('a scan that the program has dropped ends its call', async (t) => {
  let cancelled = false;
  const serve = (_request, call) => {
    call.on('cancelled', () => {
      cancelled = true;
    });
    call.write(row('a'));
  };
  await (await connect(t, { 'kv/Scan': serve })).scan().next();
  setFlagsFromString('--expose-gc');
  await until(() => runInNewContext('gc')() ?? cancelled);
});

test('closing an iterator ends a loop that waits for it', async (t) => {
  let call;
  const client = await connect(t, {
    'change/Subscribe': (_request, opened) => {
      call = opened;
      call.write({ completeTo: 1, position: 'p' });
    },
  });
  const subscription = client.subscribe();
  await subscription.ready();
  const [all, cancelled] = [subscription.toArray(), once(call, 'cancelled')];
  await sleep(10);
  await subscription.close();
  assert.equal((await all).length, 1);
  await cancelled;
});

test('a subscription reads a bounded amount ahead', async (t) => {
  let sent = 0;
  const flood = (_request, call) => {
    const more = () => {
      const changes = [{ key: Buffer.from('k'), version: ++sent, value: MIB }];
      if (sent < 200) call.write({ changes, completeTo: sent, position: 'p' }, more);
    };
    more();
  };
  const batches = (await connect(t, { 'change/Subscribe': flood })).subscribe();
  await batches.next();
  assert.ok((await plateau(() => sent)) < 64, `${sent} MiB were sent`);
  await batches.close();
});

test('a subscription whose partial answers move the mark outlasts breaks', async (t) => {
  const serve = async ({ position }, call) => {
    call.write({ completeTo: Number(position), position });
    const completeTo = Number(position) + 1;
    call.write({ completeTo, position: String(completeTo), partial: true });
    await sleep(700);
    call.end();
  };
  const client = await connect(t, { 'change/Subscribe': serve }, { timeoutMs: 3500 });
  for await (const { completeTo } of client.subscribe({ after: '1' })) if (completeTo > 8n) break;
});

test('more subscriptions than one connection takes leave room for other calls', async (t) => {
  const peers = new Set();
  const client = await connect(
    t,
    {
      'change/Subscribe': (_request, call) => {
        peers.add(call.getPeer());
        call.write({ completeTo: 1, position: 'p' });
      },
    },
    { timeoutMs: 60_000 },
  );
  const all = await Promise.all(Array.from({ length: 600 }, () => client.subscribe()));
  assert.deepEqual([all.length, peers.size], [600, 2]);
});

test('an upload reads a bounded amount ahead, and is aborted with its signal', async (t) => {
  let [pulled, pieces, aborts, released] = [0, 0, 0, false];
  const client = await connect(t, {
    'object/BeginUpload': beginUpload,
    'object/PutPiece': () => pieces++,
    'object/AbortUpload': answer(() => ({ aborts: aborts++ })),
  });
  function* endless() {
    try {
      for (; ; pulled++) yield MIB;
    } finally {
      released = true;
    }
  }
  const controller = new AbortController();
  const put = client.objects('o').put('n', endless(), { signal: controller.signal });
  await until(() => pieces > 0);
  assert.ok((await plateau(() => pulled)) <= 10);
  controller.abort();
  await assert.rejects(put, { name: 'AbortError' });
  await until(() => released);
  assert.equal(aborts, 1);
});

test('a failed piece ends an upload whose source hangs', async (t) => {
  const client = await connect(t, {
    'object/BeginUpload': beginUpload,
    'object/PutPiece': refuse(7),
  });
  const source = new PassThrough();
  source.write(Buffer.alloc(MIB.length + 1));
  await assert.rejects(client.objects('o').put('n', source), PermissionDeniedError);
  assert.ok(source.destroyed);
});

test('an upload takes a large buffer, and a source that uses its buffer again', async (t) => {
  const client = await connect(t, {
    'object/BeginUpload': beginUpload,
    'object/PutPiece': answer(),
    'object/Publish': answer((request) => ({ result: { ...request, success: true } })),
  });
  const chunks = [1, 2, 3, 4].map((fill) => Buffer.alloc(700_000, fill));
  function* reusing() {
    const buffer = Buffer.alloc(700_000);
    for (const chunk of chunks) yield buffer.fill(chunk);
  }
  const whole = Buffer.concat(chunks);
  for (const data of [whole, reusing()]) {
    assert.equal((await client.objects('o').put('n', data)).crc32c, crc32c(whole));
  }
});

test('a stream that was already read does not become an empty object', async (t) => {
  const client = await connect(t, { 'object/Put': answer(() => ({ success: true })) });
  const objects = client.objects('o');
  const source = new PassThrough().end('data');
  await objects.put('n', source);
  await assert.rejects(objects.put('n', source), FailedPreconditionError);
  const chunks = ['data'].values();
  await objects.put('n', chunks);
  await assert.rejects(objects.put('n', chunks), FailedPreconditionError);
  await assert.rejects(objects.put('n', new Set(['data'])), InvalidArgumentError);
  await objects.put('n', [], { allowEmpty: true });
  await objects.put('n', '');
});

test('a download asks for nothing while its stream is not read', async (t) => {
  let steps = 0;
  const client = await connect(t, {
    'object/Get': answer(({ offset }) => {
      steps++;
      return { info: { size: 2 ** 40, version: 1 }, offset, data: MIB, crc32c: crc32c(MIB) };
    }),
  });
  const { size, body } = await client.objects('o').getStream('n');
  await once(body, 'readable');
  assert.ok(size === 2 ** 40 && (await plateau(() => steps)) <= 2);
  await once(body.destroy(), 'close');
});
