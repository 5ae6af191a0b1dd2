// The commands of the driver. Each takes the session and the command, which has a `signal`.

const { createReadStream, createWriteStream } = require('node:fs');
const { pipeline: pipe } = require('node:stream/promises');
const { setTimeout: sleep } = require('node:timers/promises');
const { InterceptingCall } = require('@grpc/grpc-js');
const { Client, RasputinError } = require('rasputin-client');
const { errorOf } = require('./json');
const pick = require('./options');

/** The driver raises this where a command asks it to fail. */
class OwnError extends Error {}

class Session {
  client;
  lease;
  lock;
  cache;
  delivery;
  logged = [];
  #cursor;
  #controller;
  #convert;
  /** These are the last hundred batches of a subscription. */
  #batches = [];

  /** The cursor gets a signal of its own, which a later `next` may abort. */
  async open(command, cursorOf, convert = (item) => item) {
    await this.stop();
    this.#controller = new AbortController();
    const cancel = () => this.#controller.abort(command.signal.reason);
    command.signal?.addEventListener('abort', cancel);
    try {
      this.#cursor = await cursorOf({ ...command, signal: this.#controller.signal });
    } finally {
      command.signal?.removeEventListener('abort', cancel);
    }
    this.#convert = convert;
    this.#batches = [];
  }

  async next({ count, signal }) {
    const controller = this.#controller;
    const cancel = () => controller.abort(signal.reason);
    signal?.addEventListener('abort', cancel);
    const items = [];
    try {
      while (items.length < count) {
        const { done, value } = await this.#cursor.next();
        if (done) return { items, ended: true };
        if (this.#cursor.acknowledge) this.#batches = [...this.#batches.slice(-99), value];
        items.push(this.#convert(value));
      }
      return { items, ended: false };
    } catch (error) {
      if (!(error instanceof RasputinError)) throw error;
      return { items, ended: true, error: errorOf(error) };
    } finally {
      signal?.removeEventListener('abort', cancel);
    }
  }

  acknowledge(command) {
    return this.#cursor.acknowledge(this.#batches.at(-1 - (command.back ?? 0)), pick.call(command));
  }

  async stop() {
    await this.#cursor?.close();
  }
}

/** Returns the last arguments of a call, with the mistake that `stray` asks for. */
function strayed(options, { stray }) {
  if (stray === 'argument') return [options, { collection: 'other' }];
  return [stray === 'option' ? { ...options, dryRun: true } : options];
}

const KEY_CALLS = {
  get: (target, c) => target.get(c.key, pick.get(c)),
  set: (target, c) => target.set(c.key, c.value, ...strayed(pick.set(c), c)),
  cas: (target, c) => target.compareAndSet(c.key, c.value, pick.cas(c)),
  delete: (target, c) => target.delete(c.key, pick.delete(c)),
};

const TYPES = { cas: 'compareAndSet', atomic_add: 'add' };
const operationOf = (c) => pick.operation({ ...c, type: TYPES[c.op] ?? c.op });

function answerOf({ status, value, reason }) {
  if (status === 'fulfilled') return { ok: value };
  if (reason instanceof RasputinError) return { error: errorOf(reason) };
  throw reason;
}

async function runPipeline({ client }, c) {
  const pipeline = client.pipeline(pick.pipeline(c));
  const started = c.operations.map((each) =>
    KEY_CALLS[each.op](pipeline, { collection: c.collection, ...each }),
  );
  if (c.unread) return (c.closeClient ? client : pipeline).close();
  const outcomes = await Promise.allSettled(started);
  await pipeline.close();
  return outcomes.map(answerOf);
}

async function commit({ client }, c) {
  const operations = c.operations?.map(operationOf);
  const otherwise = c.otherwise?.map(operationOf);
  const given = { comparisons: c.comparisons, operations, otherwise, appends: c.appends };
  const done = await client.commit(given, pick.commit(c));
  return { ...done, results: done.results.map((ok) => ({ ok })) };
}

/** A step returns `undefined` unless it reads. */
const STEPS = {
  get: (tx, step) => tx.get(step.key, pick.collection(step)),
  get_many: (tx, step) => tx.getMany(step.keys, pick.collection(step)),
  scan: (tx, step) => tx.scan(pick.stepScan(step)),
  set: (tx, step) => tx.set(step.key, step.value, pick.stepWrite(step)),
  delete: (tx, step) => tx.delete(step.key, pick.stepWrite(step)),
  atomic_add: (tx, step) => tx.add(step.key, step.amount, pick.stepWrite(step)),
  log_append: (tx, step) =>
    tx.append(step.collection, step.stream, step.records, { partition: step.partition }),
  require: (tx, step) => tx.require(pick.comparison(step)),
  log_set_position: (tx, step) => tx.setPosition(pick.stepPosition(step)),
  async add(tx, step) {
    const before = Number(String((await tx.get(step.key, pick.collection(step))) ?? 0));
    tx.set(step.key, String(before + step.amount), pick.stepWrite(step));
  },
  async get_at_once(tx, step) {
    const gets = step.keys.map((key) => tx.get(key, pick.collection(step)));
    await Promise.allSettled(gets);
    return Promise.all(gets);
  },
  sleep: (_tx, step) => sleep(step.waitMs),
  fail() {
    throw new OwnError();
  },
};

function failedIfOwn(error) {
  if (error instanceof OwnError) return { failed: true };
  throw error;
}

async function transaction({ client }, c) {
  const state = { runs: 0, reads: [], allReads: [] };
  const body = async (tx) => {
    state.runs++;
    state.reads = [];
    for (const step of c.steps) {
      try {
        const read = await STEPS[step.op](tx, step);
        if (read === undefined) continue;
        const reads = ['get_at_once', 'get_many'].includes(step.op) ? read : [read];
        state.reads.push(...reads);
        state.allReads.push(...reads);
      } catch (error) {
        if (!c.swallow || !(error instanceof RasputinError)) throw error;
      }
    }
    return { failed: false };
  };
  const ending = await client.transaction(body, pick.transaction(c)).catch(failedIfOwn);
  return { ...state, ...ending };
}

function batchOf({ changes, ...marks }) {
  return { ...marks, changes: changes.map(({ position: _, ...change }) => change) };
}

function subscribe(s, c) {
  const cursorOf = (all) => s.client.subscribe(pick.subscribe({ ...all, name: c.subscriber }));
  return s.open(c, cursorOf, batchOf);
}

const subscriberOf = ({ name, ...rest }) => ({ subscriber: name, ...rest });

async function snapshot({ client }, c) {
  const [span, options] = [pick.span(c), pick.snapshot(c)];
  if (c.at === undefined) return { version: await client.snapshot(span, options) };
  await client.prolongSnapshot(c.at, span, options);
  return { version: c.at };
}

async function awaitLoss(held, c) {
  await held.waitUntilLost({ signal: AbortSignal.timeout(c.waitMs) }).catch(() => {});
  return held.lost;
}

async function lock(s, { collection, ...c }) {
  const got = await (c.campaign
    ? s.client.election(c.key, { collection }).campaign(c.holder ?? '', pick.campaign(c))
    : s.client.lock(c.key, pick.lock({ collection, ...c })));
  s.lock = got ?? s.lock;
  return got && { token: got.token };
}

async function produce(s, c) {
  const producer = logs(s, c).producer(c.stream, pick.durable(c));
  for (const record of c.records) await producer.send(record);
  if (c.closeClient) await s.client.close();
  try {
    await producer.close();
  } catch (error) {
    if (!c.handBack) throw error;
    return { appended: producer.appended, unconfirmed: producer.unconfirmed };
  }
  return { appended: producer.appended };
}

async function endUnclosed(s, c) {
  if (c.records) {
    const producer = logs(s, c).producer(c.stream);
    for (const record of c.records) await producer.send(record);
  } else {
    const pipeline = s.client.pipeline();
    for (const each of c.operations) KEY_CALLS[each.op](pipeline, each);
  }
}

function member(s, c) {
  const keep = (delivery) => {
    s.delivery = delivery;
    return {
      partition: delivery.partition,
      records: delivery.records,
      failures: delivery.failures,
    };
  };
  return s.open(c, (options) => logs(s, c).member(c.stream, pick.member(options)), keep);
}

function commitDelivery({ client, delivery }, c) {
  const body = async (tx) => {
    await STEPS.add(tx, { key: c.key, amount: c.amount });
    for (const step of c.steps ?? []) await STEPS[step.op](tx, step);
    tx.setPosition(delivery.position);
  };
  return client.transaction(body, pick.call(c));
}

async function* failingSource(path, size) {
  if (size > 0) yield* createReadStream(path, { end: size - 1 });
  throw new OwnError();
}

function sourceOf({ path, skip, failAfter }) {
  if (failAfter !== undefined) return failingSource(path, failAfter);
  return createReadStream(path, { start: skip || undefined });
}

async function putObject({ client }, c) {
  const source = c.data ?? sourceOf(c);
  for (let left = c.attempts ?? 1; ; left--) {
    try {
      return await client.objects(c.collection).put(c.name, source, pick.put(c));
    } catch (error) {
      if (left === 1 || !(error instanceof RasputinError)) return failedIfOwn(error);
    }
  }
}

async function getObject({ client }, c) {
  // The library gives a stream, and takes no target.
  if (c.attempts) return { notApplicable: true };
  const found = await client.objects(c.collection).getStream(c.name, pick.download(c));
  if (!found) return null;
  const { body, ...info } = found;
  await pipe(body, createWriteStream(c.path));
  return info;
}

/** Returns the options of a client that logs into `lines`, and marks its calls with a header. */
function observers(lines) {
  const at = (severity) => (message) => lines.push({ severity, message });
  const start = (metadata, listener, next) => {
    metadata.set('x-driver', 'observed');
    next(metadata, listener);
  };
  return {
    logger: { debug: at('debug'), info: at('info'), warn: at('warning') },
    interceptors: [(options, nextCall) => new InterceptingCall(nextCall(options), { start })],
  };
}

function settingsOf(c) {
  const durability = c.options?.durability?.replace('DURABILITY_', '').toLowerCase();
  return {
    ...pick.call(c),
    partitions: c.partitions,
    ...c.options,
    durability,
    type: c.type,
    allowDeletion: c.allowDeletion,
  };
}

const collectionOf = ({ name, type, options }) => ({ collection: name, type, options });
const versionOf = (name) => `${name} ${require(`${name}/package.json`).version}`;
const logs = ({ client }, c) => client.logs(c.collection);
const objects = ({ client }, c) => client.objects(c.collection);
const timeseries = ({ client }, c) => client.timeseries(c.collection);

const COMMANDS = {
  hello: () => ({
    runtime: ['@grpc/grpc-js', 'protobufjs'].map(versionOf).join(', '),
    fork: 'none',
  }),
  async connect(s, c) {
    await s.client?.close().catch(() => {});
    s.logged = [];
    const routing = c.usualRouting ? undefined : (c.routing ?? false);
    s.client = new Client(pick.client({ ...c, routing, ...(c.observed && observers(s.logged)) }));
  },
  logged: (s) => s.logged,
  close: (s) => s.client.close(),
  get: (s, c) => KEY_CALLS.get(s.client, c),
  set: (s, c) => KEY_CALLS.set(s.client, c),
  cas: (s, c) => KEY_CALLS.cas(s.client, c),
  delete: (s, c) => KEY_CALLS.delete(s.client, c),
  atomic_add: async (s, c) => ({ sum: await s.client.add(c.key, c.amount, pick.add(c)) }),
  count: async (s, c) => ({ count: await s.client.count(pick.count(c)) }),
  delete_interval: async (s, c) => ({
    count: await s.client.deleteInterval(...strayed(pick.interval(c), c)),
  }),
  batch: async (s, c) =>
    (await s.client.batch(c.operations.map(operationOf), pick.batch(c))).map(answerOf),
  pipeline: runPipeline,
  scan: (s, c) => s.open(c, (options) => s.client.scan(pick.scan(options))),
  next: (s, c) => s.next(c),
  stop: (s) => s.stop(),
  commit,
  transaction,
  snapshot,
  subscribe,
  acknowledge: (s, c) => s.acknowledge(c),
  create_subscriber: (s, c) =>
    s.client.subscribers.create(c.subscriber, pick.createSubscriber(c)).then(subscriberOf),
  list_subscribers: async (s, c) =>
    (await s.client.subscribers.list(pick.listSubscribers(c))).map(subscriberOf),
  remove_subscriber: async (s, c) => ({
    found: await s.client.subscribers.remove(c.subscriber, pick.removeSubscriber(c)),
  }),
  watch: (s, c) => s.open(c, (options) => s.client.watch(c.key, pick.watch(options))),
  wait_for_change: (s, c) =>
    s.client.waitForChange(pick.wait({ ...c, after: c.after && BigInt(c.after) })),
  async lease_grant(s, c) {
    s.lease = await s.client.leases.grant(c.ttlMs, pick.call(c));
    return { lease: s.lease.id };
  },
  lease_lost: (s, c) => awaitLoss(s.lease, c),
  lease_revoke: (s, c) => s.lease.revoke(pick.call(c)),
  lease_abandon: (s) => s.lease.abandon(),
  async lease_describe(s, c) {
    const { ttlMs, remainingMs, keys } = await s.client.leases.describe(c.lease, pick.call(c));
    return { ttlMs, remainingMs, keys: keys.map(({ key }) => key) };
  },
  async lease_list(s, c) {
    const leases = await s.client.leases.list(pick.call(c)).toArray();
    return leases.map(({ id, ttlMs }) => ({ lease: id, ttlMs }));
  },
  lock,
  lock_lost: (s, c) => awaitLoss(s.lock, c),
  lock_set(s, c) {
    const operations = [pick.guardedSet({ ...c, type: 'set' })];
    return s.client.commit({ comparisons: [s.lock.guard], operations }, pick.call(c));
  },
  unlock: (s, c) => s.lock.release(pick.call(c)),
  leader: (s, c) => s.client.election(c.key, pick.collection(c)).leader(pick.call(c)),
  observe: (s, c) =>
    s.open(c, (options) =>
      s.client.election(c.key, pick.collection(c)).observe(pick.call(options)),
    ),
  async cache_open(s, c) {
    await s.cache?.close();
    s.cache = await s.client.cache(pick.cache(c));
  },
  async cache_rows(s, c) {
    if (c.version !== undefined) await s.cache.waitFor(c.version, pick.cacheWait(c));
    return s.cache.rows();
  },
  cache_get: (s, c) => s.cache.get(c.key),
  produce,
  end_unclosed: endUnclosed,
  member,
  member_commit: commitDelivery,
  create_collection: (s, c) => s.client.collections.create(c.collection, settingsOf(c)),
  update_collection: (s, c) =>
    s.client.collections.update(c.collection, settingsOf(c)).then(collectionOf),
  get_collection: (s, c) => s.client.collections.get(c.collection, pick.call(c)).then(collectionOf),
  list_collections: async (s, c) =>
    (await s.client.collections.list(pick.call(c))).collections.map(collectionOf),
  drop_collection: (s, c) => s.client.collections.drop(c.collection, pick.call(c)),
  log_append: (s, c) =>
    logs(s, c).append(c.stream, c.records, pick.append({ ...c, time: c.timeMs })),
  log_read: (s, c) =>
    s.open(
      c,
      (options) => logs(s, c).read(c.stream, pick.read({ ...options, fromTime: c.fromTimeMs })),
      (record) => ({ ...record, position: record.position }),
    ),
  log_trim: (s, c) => logs(s, c).trim(c.stream, pick.trim(c)),
  log_describe: (s, c) => logs(s, c).describe(c.stream, pick.describe(c)),
  log_list: (s, c) =>
    s.open(
      c,
      (options) => logs(s, c).list(pick.list(options)),
      (stream) => ({ stream }),
    ),
  log_set_position: (s, c) => logs(s, c).setPosition(c.stream, pick.position(c)),
  log_join: (s, c) => logs(s, c).join(c.stream, pick.join(c)),
  log_claim: (s, c) => logs(s, c).claim(c.stream, pick.claim(c)),
  log_release: (s, c) => logs(s, c).release(c.stream, pick.release(c)),
  object_put: putObject,
  object_get: getObject,
  object_stat: (s, c) => objects(s, c).stat(c.name, pick.stat(c)),
  object_delete: (s, c) => objects(s, c).delete(c.name, pick.objectDelete(c)),
  object_list: (s, c) =>
    s.open(c, (options) =>
      objects(s, c)[c.delimiter ? 'listByFolder' : 'list'](pick.objectList(options)),
    ),
  timeseries_record: (s, c) =>
    timeseries(s, c).record(
      c.cells.map((cell) => pick.cell({ ...cell, time: cell.timeMs })),
      pick.durable(c),
    ),
  timeseries_query: (s, c) =>
    timeseries(s, c).query(c.metric, pick.query({ ...c, from: c.fromMs, to: c.toMs })),
  timeseries_delete: (s, c) =>
    timeseries(s, c).deleteSeries(c.metric, c.conditions ?? [], pick.deleteSeries(c)),
  timeseries_scan: (s, c) =>
    s.open(c, (options) =>
      timeseries(s, c).scan(pick.cells({ ...options, prefix: c.metricPrefix })),
    ),
  timeseries_metrics: (s, c) =>
    timeseries(s, c).listMetrics(pick.list({ ...c, prefix: c.metricPrefix })),
};

module.exports = { COMMANDS, Session };
