// Measures the throughput of the Node library or of etcd3, as tests/clients/README.md defines.
//
//   node bench.js SYSTEM LOAD ENDPOINTS SECONDS

const { setTimeout: sleep } = require('node:timers/promises');

const KEYS = Array.from({ length: 10_000 }, (_, n) => `bench/${String(n).padStart(6, '0')}`);
const VALUE = Buffer.alloc(100, 'v');
const SINGLE_CALLS = 64;
const PIPELINED = 1024;
const TRANSACTIONS = 10;
const TRANSACTION_SIZE = 100;
// V8 optimizes gRPC's code only after thousands of calls, so both systems must meet both bounds.
const WARM_UP_MS = 3000;
const WARM_UP_OPERATIONS = 20_000;

const randomKey = () => KEYS[Math.floor(Math.random() * KEYS.length)];
const nameOf = (name) => `${name} ${require(`${name}/package.json`).version}`;

/** A load keeps `width` steps under way, each of `size` operations. */
function rasputinLoad(endpoints, pipelined, writes) {
  const client = new (require('rasputin-client').Client)({ endpoints });
  const target = pipelined ? client.pipeline() : client;
  return {
    name: nameOf('rasputin-client'),
    width: pipelined ? PIPELINED : SINGLE_CALLS,
    size: 1,
    step: writes ? () => target.set(randomKey(), VALUE) : () => target.get(randomKey()),
    close: () => client.close(),
  };
}

/** It uses the plain calls of etcd3, which cost less than its builders. */
function etcdLoad(endpoints, pipelined, writes) {
  const client = new (require('etcd3').Etcd3)({ hosts: endpoints });
  const requestOf = (key) => ({ key: Buffer.from(key), ...(writes && { value: VALUE }) });
  const single = () => client.kv[writes ? 'put' : 'range'](requestOf(randomKey()));
  const transaction = () => {
    // etcd refuses a transaction that writes a key twice.
    const keys = new Set();
    while (keys.size < TRANSACTION_SIZE) keys.add(randomKey());
    const field = writes ? 'request_put' : 'request_range';
    return client.kv.txn({ success: [...keys].map((key) => ({ [field]: requestOf(key) })) });
  };
  return {
    name: nameOf('etcd3'),
    width: pipelined ? TRANSACTIONS : SINGLE_CALLS,
    size: pipelined ? TRANSACTION_SIZE : 1,
    step: pipelined ? transaction : single,
    close: () => client.close(),
  };
}

async function main(system, kind, endpoints, seconds) {
  const loadOf = { rasputin: rasputinLoad, etcd: etcdLoad }[system];
  const load = loadOf(endpoints.split(','), kind.startsWith('pipeline-'), kind.endsWith('set'));
  let done = 0;
  let running = true;
  const workers = Array.from({ length: load.width }, async () => {
    while (running) {
      await load.step();
      done += load.size;
    }
  });
  await sleep(WARM_UP_MS);
  while (done < WARM_UP_OPERATIONS) await sleep(100);
  const [doneBefore, began] = [done, performance.now()];
  await sleep(Number(seconds) * 1000);
  const rate = ((done - doneBefore) * 1000) / (performance.now() - began);
  running = false;
  await Promise.all(workers);
  await load.close();
  console.log(`${Math.round(rate)} ${load.name}`);
}

main(...process.argv.slice(2));
