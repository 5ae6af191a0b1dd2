// Holds the cases of etcd3, a library for Node. cases.py defines the arguments and output.
const assert = require('node:assert/strict');
const { on, once } = require('node:events');
const { setTimeout: delay } = require('node:timers/promises');
const { Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError } = require('etcd3');

const nodes = new Map(process.argv.slice(2).map((word) => word.split('=')));
const hosts = [...nodes.keys()];
const same = assert.deepEqual;
const cases = new Map();

// Returns a function that takes the values of the watcher's next events of this kind.
function collect(watcher, kind) {
  const events = on(watcher, kind);
  return async (count) => {
    const values = [];
    while (values.length < count) values.push(String((await events.next()).value[0].value));
    return values;
  };
}

async function until(condition) {
  while (!(await condition())) await delay(20);
}

cases.set('keys keep values and history', async (client) => {
  const { header } = await client.put('key').value('1');
  same(String((await client.put('key').value('2').getPrevious()).value), '1');
  await client.put('key').touch();
  same((await client.get('key').exec()).kvs[0].version, '3');
  same(await client.get('key').revision(header.revision), '1');
  same(
    (await client.delete().key('key').getPrevious()).map((kv) => String(kv.value)),
    ['2'],
  );
  same(await client.get('key'), null);
});

cases.set('namespaces are listed, sorted, counted and deleted', async (client) => {
  const space = client.namespace('p/');
  for (const [value, key] of ['b', 'a', 'c'].entries()) await space.put(key).value(value);
  same(await space.getAll().strings(), { a: '1', b: '0', c: '2' });
  same(await space.getAll().sort('Value', 'Descend').limit(2).keys(), ['c', 'a']);
  same(await space.getAll().count(), 3);
  same((await space.delete().all()).deleted, '3');
});

cases.set('transactions take either branch', async (client) => {
  const create = () =>
    client.if('t', 'Create', '==', 0).then(client.put('t').value('1')).else(client.get('t'));
  same((await create().commit()).succeeded, true);
  same(String((await create().commit()).responses[0].response_range.kvs[0].value), '1');
});

cases.set('software transactions lose no increment', async (client) => {
  const increment = () =>
    client.stm({ retries: 100 }).transact(async (transaction) => {
      await transaction.put('sum').value(((await transaction.get('sum').number()) ?? 0) + 1);
    });
  await Promise.all(Array.from({ length: 10 }, increment));
  same(await client.get('sum').number(), 10);
});

cases.set('watches show changes, and are cancelled', async (client) => {
  const watcher = await client.watch().prefix('w/').withPreviousKV().create();
  const [puts, deleted] = [collect(watcher, 'put'), once(watcher, 'delete')];
  for (const value of ['1', '2']) await client.put('w/a').value(value);
  await client.delete().key('w/a');
  same(await puts(2), ['1', '2']);
  same(String((await deleted)[1].value), '2');
  await watcher.cancel();
});

cases.set('watches replay history until it is compacted', async (client) => {
  const { header } = await client.put('h').value('1');
  const { revision } = (await client.put('h').value('2')).header;
  const watch = () => client.watch().key('h').startRevision(header.revision).watcher();
  same(await collect(watch(), 'put')(2), ['1', '2']);
  await client.kv.compact({ revision, physical: true });
  assert.match((await once(watch(), 'error'))[0].message, /Watcher canceled/);
});

cases.set('a lease lives while it is renewed, and then expires', async (client) => {
  const lease = client.lease(3);
  await lease.put('l').value('1');
  for (let renewals = 0; renewals < 5; renewals++) await once(lease, 'keepaliveSucceeded');
  same(await client.get('l'), '1');
  lease.release();
  await until(async () => (await client.get('l')) === null);
});

cases.set('the holder of a revoked lease learns it', async (client) => {
  const lease = client.lease(6);
  const lost = once(lease, 'lost');
  await client.leaseClient.leaseRevoke({ ID: await lease.grant() });
  assert.ok((await lost)[0] instanceof EtcdLeaseInvalidError);
  const put = client.put('a').value('1').lease(12345);
  await assert.rejects(put.exec(), EtcdLeaseInvalidError);
});

cases.set('a lock has one holder', async (client) => {
  const lock = await client.lock('lock').acquire();
  await assert.rejects(client.lock('lock').acquire(), EtcdLockFailedError);
  await lock.release();
  same(await client.lock('lock').do(() => 'held'), 'held');
});

cases.set('an election passes from one candidate to the next', async (client) => {
  const election = client.election('e');
  const observer = await election.observe();
  // The library misses an event that arrives together with the creation of its watch.
  const settled = (leader) => until(() => observer.leader() === leader).then(() => delay(1000));
  await settled(undefined);
  const first = await election.campaign('a').wait();
  const second = election.campaign('b').wait();
  await settled('a');
  await first.proclaim('a2');
  await settled('a2');
  await first.resign();
  await settled('b');
  await (await second).proclaim('b2');
  await settled('b2');
  await observer.cancel();
  await (await second).resign();
  same(await election.leader(), undefined);
});

// Each client chooses the nodes of its streams at random, so several are needed to meet the leader.
cases.set('watches and leases outlast a killed leader', async (client, connect) => {
  const statuses = await Promise.all(hosts.map((host) => connect([host]).maintenance.status()));
  const leader = hosts[statuses.findIndex((one) => one.leader === one.header.member_id)];
  const clients = Array.from({ length: 12 }, () => connect(hosts));
  const watchers = await Promise.all(clients.map((one) => one.watch().prefix('k/').create()));
  const takes = watchers.map((watcher) => collect(watcher, 'put'));
  const leases = clients.map((one) => one.lease(20));
  await Promise.all(leases.map((lease, number) => lease.put(`held/${number}`).value('1')));
  const values = Array.from({ length: 20 }, (_, number) => String(number));
  for (const value of values) {
    if (value === '10') process.kill(Number(nodes.get(leader)), 'SIGKILL');
    const put = client.put(`k/${value}`).value(value);
    const create = client.if(`k/${value}`, 'Create', '==', 0).then(put);
    // etcd loses a write that it has passed to the dead leader.
    await until(() => create.commit().catch(() => false));
  }
  for (const take of takes) same(await take(values.length), values);
  await Promise.all(leases.map((lease) => once(lease, 'keepaliveSucceeded')));
  same(await client.getAll().prefix('held/').count(), leases.length);
  for (const lease of leases) lease.release();
});

async function main() {
  const connect = (some) => new Etcd3({ hosts: some });
  for (const [name, run] of cases) {
    const late = delay(60_000).then(() => assert.fail('the case took a minute'));
    try {
      await Promise.race([run(connect(hosts), connect), late]);
      console.log(`passed ${name}`);
    } catch (error) {
      console.error(name, error);
      console.log(`failed ${name}`);
    }
  }
  process.exit(0);
}

main();
