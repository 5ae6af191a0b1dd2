// Tests how the data of objects is encoded and summed.
'use strict';

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { randomBytes } = require('node:crypto');
const { test } = require('node:test');
const castagnoli = require('crc-32/crc32c');
const { crc32c } = require('../src/checksums');
const { SpareBuffers } = require('../src/spare-buffers');
const { objects } = require('../src/upload');
const { root } = require('../src/wire');
const { answer, connect } = require('./fake-node');

const MIB = 1 << 20;

test('long data has the checksum of the tables, wherever it lies', () => {
  const all = new Uint8Array(randomBytes(100_000));
  for (const data of [all, all.subarray(3, 70_001), Buffer.from(all)]) {
    for (const earlier of [0, 0xfedcba98]) {
      assert.equal(crc32c(data, earlier), castagnoli.buf(data, earlier) >>> 0);
    }
  }
});

test('checksums do not need the addon', () => {
  const program = `require(${JSON.stringify(require.resolve('../src/checksums'))})
    .crc32c(Buffer.alloc(${MIB}, 1))`;
  const printed = execFileSync(process.execPath, ['--no-addons', '--print', `String(${program})`]);
  assert.equal(Number(printed), crc32c(Buffer.alloc(MIB, 1)));
});

test('a request in a spare buffer has its fields, whatever its size', async () => {
  const spares = new SpareBuffers();
  for (const name of ['Put', 'PutPiece']) {
    const type = root.lookupType(`rasputin.object.v1.${name}Request`);
    for (const size of [1, MIB, 100_000, 2 * MIB]) {
      const request = { collection: 'c', data: randomBytes(size), crc32c: 7 };
      await spares.lend(objects[name], async ({ encode }) =>
        assert.deepEqual(type.toObject(type.decode(encode(request))), request),
      );
    }
  }
});

test('a buffer is used again only after its call was answered', async () => {
  const spares = new SpareBuffers();
  const used = [];
  const use = (end) =>
    spares.lend(objects.Put, ({ encode }) => {
      used.push(encode({ data: Buffer.alloc(MIB) }).buffer);
      return end();
    });
  await Promise.all([use(async () => {}), use(() => Promise.reject(new Error())).catch(() => {})]);
  await Promise.all([use(async () => {}), use(async () => {})]);
  const firstUses = used.map((buffer) => used.indexOf(buffer));
  assert.deepEqual(firstUses, [0, 1, 0, 3]);
});

test('an upload takes no more buffers than it has pieces under way', async (t) => {
  const data = randomBytes(12 * MIB);
  const stored = Buffer.alloc(data.length);
  const client = await connect(
    t,
    {
      'object/BeginUpload': answer(() => ({ pieceBytes: MIB, prolongEveryMs: 600_000 })),
      'object/PutPiece': answer(({ data: piece, offset }) => {
        piece.copy(stored, Number(offset));
        return {};
      }),
      'object/Publish': answer(() => ({ result: { success: true } })),
    },
    { timeoutMs: 600_000 },
  );
  const lend = t.mock.method(SpareBuffers.prototype, 'lend');
  const allocate = t.mock.method(Buffer, 'allocUnsafeSlow');
  await client.objects('objects').put('name', data);
  const buffers = allocate.mock.calls.filter((call) => call.arguments[0] === MIB + (16 << 10));
  assert.deepEqual([lend.mock.callCount(), buffers.length], [12, 8]);
  assert(stored.equals(data));
});
