// Tests whole programs: they end by themselves, and TLS works without a warning.
'use strict';

const assert = require('node:assert/strict');
const { execFile, execFileSync } = require('node:child_process');
const { once } = require('node:events');
const { mkdtempSync, readFileSync, rmSync, writeFileSync } = require('node:fs');
const { createServer } = require('node:net');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { ServerCredentials } = require('@grpc/grpc-js');
const { answer, answerEach, hang, refuse, startNode } = require('./fake-node');

/** Runs `body` with a `client` in a process of its own, and returns what it prints. */
async function run(options, body, warning = /^$/) {
  const program = `import { Client } from 'rasputin-client';
    const client = new Client(${JSON.stringify(options)}); ${body}`;
  const { stdout, stderr } = await promisify(execFile)(
    process.execPath,
    ['--input-type=module', '--eval', program],
    { cwd: __dirname, timeout: 30_000 },
  );
  assert.match(stderr, warning);
  return stdout.trim();
}

/** Makes a certificate that is its own authority, and the options of a client that trusts it. */
function certify(t, names) {
  const certsDir = mkdtempSync(join(tmpdir(), 'rasputin-'));
  t.after(() => rmSync(certsDir, { recursive: true }));
  const command =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test ' +
    `-keyout node.key -out ca.crt -addext subjectAltName=${names}`;
  execFileSync('openssl', command.split(' '), { cwd: certsDir, stdio: 'pipe' });
  const [key, cert] = ['node.key', 'ca.crt'].map((name) => readFileSync(join(certsDir, name)));
  const tokenFile = join(certsDir, 'token');
  writeFileSync(tokenFile, 'secret\n');
  const security = ServerCredentials.createSsl(null, [{ private_key: key, cert_chain: cert }]);
  return { security, options: { certsDir, tokenFile } };
}

const NODE_NAMES = 'IP:127.0.0.1,URI:spiffe://test/node';
const PRINT_GET = `console.log(await client.get('k').catch((error) => error.message));`;

test('an idle program ends without close', async (t) => {
  const endpoints = await startNode(t, {
    'kv/Get': answer(),
    'kv/Pipeline': answerEach(() => ({ get: {} })),
    'lease/Grant': answer(() => ({ leaseId: 1 })),
  });
  const body = `await client.leases.grant(600000); await client.pipeline().get('k'); ${PRINT_GET}`;
  assert.equal(await run({ endpoints }, body), 'null');
});

/** Returns the handlers of a node that names `leader()` in each lookup. */
function naming(leader) {
  return {
    'kv/Get': answer(),
    'admin/LookupRange': answer(() => ({
      clusterId: 7,
      route: { range: {}, leaderStoreId: 1 },
      stores: [{ storeId: 1, clientAddress: leader() }],
    })),
  };
}

test('a program that has called a leader ends without close', async (t) => {
  const leader = await startNode(t, {
    ...naming(() => leader),
    'kv/Pipeline': answerEach(() => ({ get: { found: true } })),
  });
  const endpoints = await startNode(t, {
    ...naming(() => leader),
    'kv/Pipeline': answerEach(() => ({ get: {} })),
  });
  const body = `const pipeline = client.pipeline(); while (!(await pipeline.get('k')));
    ${PRINT_GET}`;
  assert.equal(await run({ endpoints, routing: true }, body), 'null');
});

test('a leader that does not answer keeps no program alive', async (t) => {
  let greeted = false;
  const mute = createServer((socket) => {
    greeted = true;
    socket.on('error', hang).resume();
  }).listen(0, '127.0.0.1');
  await once(mute, 'listening');
  t.after(() => mute.close());
  const endpoints = await startNode(t, {
    ...naming(() => `127.0.0.1:${mute.address().port}`),
    'kv/Get': answer(() => ({ found: greeted })),
  });
  const body = `while (!(await client.get('k'))); await new Promise(setImmediate);
    const holding = process.getActiveResourcesInfo();
    console.log(holding.filter((kind) => /TCP|Timeout/.test(kind)).length);`;
  assert.equal(await run({ endpoints, routing: true }, body), '0');
});

test('a program ends after close, although calls hang', async (t) => {
  const endpoints = await startNode(t, {
    'kv/Get': answer(),
    'change/Subscribe': hang,
    'admin/LookupRange': hang,
  });
  const body = `client.subscribe().ready(); ${PRINT_GET}
    await client.get('k'); await client.close();`;
  assert.equal(await run({ endpoints, timeoutMs: 600_000 }, body), 'null');
});

test('iterators that nobody reads keep no program alive, and fail in silence', async (t) => {
  const endpoints = await startNode(t, {
    'change/Subscribe': (_request, call) => call.write({ completeTo: 1, position: 'p' }),
    'log/Read': refuse(7),
    'kv/Scan': (_request, call) => call.write({ rows: [{ key: Buffer.of(1) }], more: true }),
  });
  const body = `client.subscribe(); client.logs('l').read('s', { fromEnd: true, follow: true });
    const [scan, batches] = [client.scan(), await client.subscribe()]; await scan.next();`;
  await run({ endpoints }, body);
});

test('a reader that waits keeps its program alive', async (t) => {
  const endpoints = await startNode(t, {
    'change/Subscribe': (_request, call) => {
      call.write({ completeTo: 1, position: 'p' });
      setTimeout(() => call.write({ completeTo: 2, position: 'p' }), 200);
    },
  });
  const body = `for await (const { completeTo } of client.subscribe()) if (completeTo > 1n) break;
    console.log('read');`;
  assert.equal(await run({ endpoints }, body), 'read');
});

test('a program says that it has used a pipeline of a closed client', async (t) => {
  const endpoints = await startNode(t, {});
  const body = `const pipeline = client.pipeline(); await client.close(); pipeline.set('k', 'v');`;
  await run({ endpoints }, body, /^rasputin: .* 1 unconfirmed operations.*\n$/);
});

test('a program says how many operations have failed without anybody asking', async (t) => {
  const endpoints = await startNode(t, { 'kv/Pipeline': answerEach(() => ({ set: {} })) });
  const body = `const pipeline = client.pipeline(); pipeline.set('k', 'v');
    pipeline.set('', 'v'); pipeline.set('', 'v'); await pipeline.set('', 'v').catch(() => {});`;
  await run({ endpoints }, body, /^rasputin: .* 2 unconfirmed operations.*key has 0 bytes.*\n$/);
});

test('a program ends after close, although a handshake hangs', async (t) => {
  const mute = createServer((socket) => socket.on('error', hang).resume()).listen(0, '127.0.0.1');
  await once(mute, 'listening');
  t.after(() => mute.close());
  const options = {
    endpoints: `127.0.0.1:${mute.address().port}`,
    timeoutMs: 300,
    ...certify(t, NODE_NAMES).options,
  };
  assert.match(await run(options, `${PRINT_GET} await client.close();`), /does not answer/);
});

for (const [claim, names, printed] of [
  ['TLS reaches a node by its IP address', NODE_NAMES, /^null$/],
  [
    'a certificate for another address is refused',
    'IP:127.0.0.2,URI:spiffe://test/node',
    /not valid for 127.0.0.1/,
  ],
  [
    "a user's certificate is refused",
    'IP:127.0.0.1,URI:spiffe://test/user/node',
    /not that of a node/,
  ],
]) {
  test(claim, async (t) => {
    const { security, options } = certify(t, names);
    const endpoints = await startNode(t, { 'kv/Get': answer() }, security);
    assert.match(await run({ endpoints, timeoutMs: 600_000, ...options }, PRINT_GET), printed);
  });
}
