// Many clients in one process. tests/bench/reconnect.py drives and describes it.

const { createInterface } = require('node:readline');
const { Client } = require('rasputin-client');

async function main([count, seconds, certsDir, ...lists]) {
  const quiet = () => undefined;
  const options = {
    certsDir,
    // Only the default timeout waits in a burst [L-2].
    timeoutMs: seconds === '10' ? undefined : seconds * 1000,
    attemptTimeoutMs: seconds * 300,
    logger: { debug: quiet, info: quiet, warn: quiet },
  };
  const clients = Array.from(
    { length: Number(count) },
    (_, n) => new Client({ ...options, endpoints: lists[n % lists.length] }),
  );
  console.log('ready');
  for await (const line of createInterface({ input: process.stdin })) {
    const began = performance.now();
    const set = (_, n) => clients[n % count].set(`crowd/${n}`, 'here');
    const outcomes = await Promise.allSettled(Array.from({ length: count * line }, set));
    const errors = outcomes.flatMap(({ reason }) => reason?.message ?? []);
    console.log(`${errors.length} ${(performance.now() - began) / 1000} ${errors[0] ?? ''}`);
  }
  await Promise.all(clients.map((client) => client.close()));
}

main(process.argv.slice(2));
