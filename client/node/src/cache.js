// A copy in memory of the keys with a prefix: it loads a snapshot, and follows the changes [L-15].
'use strict';

const check = require('./arguments');
const { CachedRows } = require('./cached-rows');
const { HistoryGoneError, closed, ignore } = require('./errors');
const { guard } = require('./guard');
const { Scan } = require('./scan');
const { Scope, startTimer } = require('./scope');
const { subscribe } = require('./subscription');
const { isRefusal } = require('./tenure');
const { EMPTY, toBigInt } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller } from './caller' */

const PAUSE_MS = 500;

/** @implements {api.Cache} */
class Cache {
  /** @type {api.RasputinError | undefined} */
  error;
  /** @type {Set<() => void>} */
  #waiters = new Set();
  /**
   * This is the position of the last batch since the snapshot.
   * @type {string | undefined}
   */
  #position;
  /**
   * Reads fail with this until a new snapshot is loaded [L-30].
   * @type {api.RasputinError | undefined}
   */
  #failure;
  #stopped = false;
  #bytesMax;
  #caller;
  #keys;
  #plan;
  #rows;

  /**
   * @param {Caller} caller
   * @param {api.CacheOptions} options
   */
  static async open(caller, options) {
    const cache = new Cache(caller, options);
    try {
      await cache.#load();
    } catch (error) {
      cache.close();
      throw error;
    }
    // The loop ends by the rejection of a sleep, unless the cache grows too large.
    cache.#run().catch(ignore);
    return cache;
  }

  /**
   * @param {Caller} caller
   * @param {api.CacheOptions} options
   */
  constructor(caller, options) {
    const plan = caller.plan(options);
    this.#caller = caller;
    this.#keys = {
      collection: check.collection(options),
      prefix: check.bytes(options.prefix ?? EMPTY, 'prefix'),
    };
    this.#bytesMax = check.integer(options.bytesMax, 'bytesMax', 1) ?? 2 ** 30;
    this.#rows = new CachedRows(this.#bytesMax);
    this.#plan = { ...plan, scope: plan.scope.child(plan.signal), signal: undefined };
    this.#plan.scope.onEnd(() => this.#stop());
  }

  get version() {
    return this.#rows.version;
  }

  /** @type {api.Cache['get']} */
  get(key) {
    this.#check();
    return this.#rows.get(check.key(key));
  }

  /** @type {api.Cache['rows']} */
  rows(prefix = EMPTY) {
    this.#check();
    return this.#rows.withPrefix(check.bytes(prefix, 'prefix'));
  }

  /** @type {api.Cache['waitFor']} */
  async waitFor(version, options = {}) {
    const wanted = toBigInt(check.required(check.uint64(version, 'the version'), 'the version'));
    const waitMs = check.duration(options.waitMs, 'waitMs') ?? Infinity;
    const isReached = () => !this.#failure && this.version >= wanted;
    const wait = new Scope().child(options.signal);
    try {
      await wait.race(
        new Promise((resolve) => {
          const look = () => (isReached() || this.#stopped) && resolve(undefined);
          this.#waiters.add(look);
          wait.onEnd(() => this.#waiters.delete(look));
          wait.onEnd(startTimer(waitMs, () => resolve(undefined)));
          look();
        }),
      );
    } finally {
      wait.end();
    }
    return isReached();
  }

  async close() {
    this.#plan.scope.end(closed('cache'));
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }

  #check() {
    this.#plan.scope.check();
    if (this.#failure) throw this.#failure;
  }

  async #run() {
    for (let mustLoad = false; !this.#stopped; await this.#plan.scope.sleep(PAUSE_MS)) {
      try {
        if (mustLoad) await this.#load();
        mustLoad = false;
        await this.#follow();
      } catch (error) {
        this.#plan.scope.check();
        this.error = /** @type {api.RasputinError} */ (error);
        if (isRefusal(error)) this.#failure = this.error;
        mustLoad ||= error instanceof HistoryGoneError || this.#failure !== undefined;
      }
    }
  }

  async #load() {
    const rows = new CachedRows(this.#bytesMax);
    const scan = new Scan(this.#caller, { ...this.#keys, snapshot: true }, this.#plan);
    for await (const entry of scan) {
      rows.apply(entry);
      this.#checkSize(rows);
    }
    rows.advance(scan.version ?? 0n);
    this.#rows = rows;
    this.#position = undefined;
    this.#failure = undefined;
    this.#advanced();
  }

  async #follow() {
    const start = this.#position ? { after: this.#position } : { afterVersion: this.version };
    const options = { ...this.#keys, ...start, timeoutMs: this.#plan.timeoutMs };
    const batches = subscribe(this.#caller, options);
    const forget = this.#plan.scope.onEnd(() => batches.close());
    try {
      for await (const { changes, completeTo, position } of batches) {
        for (const change of changes) this.#rows.apply(change);
        this.#rows.advance(completeTo);
        this.#position = position;
        this.#checkSize(this.#rows);
        this.#advanced();
      }
    } finally {
      forget();
    }
  }

  /** @param {CachedRows} rows */
  #checkSize(rows) {
    const excess = rows.excess();
    if (!excess) return;
    this.error = this.#failure = excess;
    this.#stop();
    throw excess;
  }

  #advanced() {
    this.error = undefined;
    for (const look of this.#waiters) look();
  }

  #stop() {
    this.#stopped = true;
    for (const look of this.#waiters) look();
  }
}

guard(Cache, 'Cache');

module.exports = { Cache };
