// Tests the declarations as a program in TypeScript sees them. It is compiled, but not run.

import { Client, type Entry, type Lock, OutcomeUnknownError, type Settled } from 'rasputin-client';

await using client = new Client({ endpoints: ['node1', 'node2'] });

(await client.get('k', { signal: AbortSignal.timeout(1) })) satisfies Entry | null;
for await (const entry of client.scan()) entry.value satisfies Buffer;
for await (const entry of client.scan({ prefix: 'a' })) entry.value satisfies Buffer;
for await (const entry of client.scan({ keysOnly: true })) {
  // @ts-expect-error The value is not available.
  entry.value satisfies Buffer;
}
// @ts-expect-error An option is misspelled.
client.scan({ limit: 1, prefx: 'a' });

const [got, written] = await client.batch([
  { type: 'get', key: 'a' },
  { type: 'set', key: 'b', value: new Uint8Array() },
]);
got satisfies Settled<Entry | null>;
if (written.status === 'fulfilled') written.value.version satisfies bigint;

(await client.transaction(async (tx) => (await tx.get('k'))?.length ?? 0)) satisfies number;

// @ts-expect-error A compare-and-set takes one expectation.
await client.compareAndSet('k', 'v', { expectedAbsent: true, expectedVersion: 1n });
// @ts-expect-error A version is a bigint.
await client.compareAndSet('k', 'v', { expectedVersion: 1 });

await client
  .delete('k')
  .catch((error: unknown) => error instanceof OutcomeUnknownError && error.reason);

await using lock = (await client.lock('k', { holder: 'me' })) satisfies Lock;
// @ts-expect-error A wait may end without the lock.
(await client.lock('k', { waitMs: 0 })) satisfies Lock;
for await (const { position } of client.logs('l').member('s', { group: 'g' })) {
  await client.commit({ comparisons: [lock.guard], positions: [position] });
}

await client.transaction((tx) => tx.add('k', 1));
await client.commit({ operations: [{ type: 'add', key: 'k', amount: 1 }] });
await client.timeseries('t').query('m', { conditions: [{ label: 'l', pattern: 'a.*' }] });
(await client.add('k', -1)) satisfies bigint;
// @ts-expect-error An add is no operation of a batch.
await client.batch([{ type: 'add', key: 'k', amount: 1 }]);
await client.collections.create('copy', (await client.collections.get('original')).options);
await new Client({ endpoints: 'node1', logger: console }).close();

const leased = { key: 'k', value: 'v', expectedAbsent: true, lease: 1n } as const;
await client.pipeline().compareAndSet('k', 'v', leased);
// @ts-expect-error In a batch, a compare-and-set takes no lease.
await client.batch([{ type: 'compareAndSet', ...leased }]);

const batches = await client.subscribe({ prefix: 'a' });
for await (const { completeTo } of batches) completeTo satisfies bigint;
for await (const { position } of batches) await client.subscribe({ after: position });
for await (const batch of batches) await batches.acknowledge(batch);
// @ts-expect-error The program says which batch it has processed.
await batches.acknowledge();
// @ts-expect-error A version is no position.
client.subscribe({ after: await client.snapshot() });
for await (const record of client.logs('l').read('s')) await client.logs('l').append('t', [record]);
