// Gets keys, and puts and gets objects. tests/bench/libraries.py drives and describes it.
//
//   node speed.js ENDPOINTS LIBRARIES

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { createInterface } = require('node:readline');

const [endpoints, libraries] = process.argv.slice(2);
const client = new (require(`${libraries}/node`).Client)({ endpoints });
const objects = client.objects('objects');
const KEYS = Array.from({ length: 10_000 }, (_, n) => `bench/${String(n).padStart(6, '0')}`);

async function getKeys(target, width, count) {
  let left = count;
  const work = async () => {
    while (left-- > 0) assert(await target.get(KEYS[Math.floor(Math.random() * KEYS.length)]));
  };
  await Promise.all(Array.from({ length: width }, work));
}

const LOADS = {
  single: (width, count) => getKeys(client, width, count),
  async pipeline(width, count) {
    const pipeline = client.pipeline();
    await getKeys(pipeline, width, count);
    await pipeline.close();
  },
  async put(size, count, data) {
    for (let n = 0; n < count; n++) await objects.put(String(size), data);
  },
  async get(size, count) {
    for (let n = 0; n < count; n++) assert((await objects.get(String(size))).data.length === size);
  },
};

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const [load, size, count] = line.split(' ');
    const data = randomBytes(Number(size));
    const [before, began] = [process.cpuUsage(), performance.now()];
    await LOADS[load](Number(size), Number(count), data);
    const { user, system } = process.cpuUsage(before);
    console.log((user + system) / 1e6, (performance.now() - began) / 1e3);
  }
  await client.close();
}

main();
