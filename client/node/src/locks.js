// Fair locks between processes, and elections [L-14].
'use strict';

const check = require('./arguments');
const { inScope } = require('./caller');
const { statesOf, watch } = require('./changes');
const { Cursor } = require('./cursor');
const { ignore, refusal, unmet } = require('./errors');
const { guard } = require('./guard');
const { GET, keyRequest, kv } = require('./operations');
const { PAUSE_MS, Tenure, isRefusal } = require('./tenure');
const { EMPTY, service, toBigInt } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller } from './caller' */
/** @import { Message } from './wire' */

const locks = service('lock', 'LockService');
const HOLDER_BYTES_MAX = 64 << 10;
// An attempt gets half of this. The answer of a far node may miss a shorter one [L-13].
const CALL_MIN_MS = 2000;

/** @implements {api.Lock} */
class Lock {
  #controller = new AbortController();
  #lease;
  #scope;

  /**
   * @param {Caller} caller
   * @param {api.Lease} lease
   * @param {Message} request
   * @param {bigint} token
   */
  constructor(caller, lease, { collection, key }, token) {
    this.token = token;
    // A transaction would otherwise look for the key in its own collection.
    this.guard = Object.freeze({ collection: collection || 'default', key, version: token });
    this.signal = this.#controller.signal;
    this.#lease = lease;
    this.#scope = caller.scope.child(lease.signal);
    const lose = () => this.#controller.abort(this.#scope.reason);
    if (this.#scope.ended) lose();
    else this.#scope.onEnd(lose);
    // The loop ends by the rejection of a sleep.
    this.#watchKey(caller).catch(ignore);
  }

  get lost() {
    return this.#lease.lost || this.#scope.ended;
  }

  /** @param {Caller} caller */
  async #watchKey(caller) {
    const { collection, key } = this.guard;
    for (;;) {
      try {
        for await (const entry of watch(caller, key, { collection, signal: this.signal })) {
          if (entry?.version !== this.token) return this.#loseKey();
        }
      } catch (error) {
        // The key has gone with its collection, or its loss could no longer be seen.
        if (isRefusal(error)) return this.#loseKey();
        // During an outage, the lease alone says how long the lock lasts.
        await this.#scope.sleep(PAUSE_MS);
      }
    }
  }

  #loseKey() {
    this.#scope.end(unmet("the lock's key is gone, replaced or unreadable; stop what it protects"));
    this.#lease.abandon();
  }

  /** @type {api.Lock['waitUntilLost']} */
  waitUntilLost(options) {
    return this.#lease.waitUntilLost(options);
  }

  /** @type {api.Lock['release']} */
  release(options) {
    return this.#lease.revoke(options);
  }

  async [Symbol.asyncDispose]() {
    await this.#lease[Symbol.asyncDispose]();
  }
}

/**
 * @param {Caller} caller
 * @param {api.Bytes} key
 * @param {api.LockOptions} options
 * @returns {Promise<api.Lock | null>}
 */
function acquire(caller, key, options) {
  const outer = caller.plan(options);
  const waitMs = check.duration(options.waitMs, 'waitMs') ?? Infinity;
  const until = performance.now() + waitMs;
  const holder = check.bytes(options.holder ?? EMPTY, 'the holder', HOLDER_BYTES_MAX);
  const noWait = waitMs === 0;
  const request = { ...keyRequest(key, options), holder, noWait };
  const tenure = new Tenure(caller, options.ttlMs);
  return inScope(outer, async (plan) => {
    let lock = null;
    let answered = false;
    try {
      for (let over = false; !lock && !over; ) {
        const leftMs = noWait ? Infinity : Math.max(until - performance.now(), CALL_MIN_MS);
        const timeoutMs = Math.min(plan.timeoutMs, leftMs);
        const answer = await tenure.call(locks.Acquire, request, { ...plan, timeoutMs }, !noWait);
        if (answer?.acquired && tenure.lease) {
          lock = new Lock(caller, tenure.lease, request, toBigInt(answer.token));
        }
        answered ||= answer !== undefined;
        over = noWait ? answered : performance.now() >= until;
      }
      if (!answered) throw unanswered(tenure.outage);
      return lock;
    } finally {
      if (!lock) await tenure.revoke();
    }
  });
}

/** @param {api.RasputinError | undefined} cause */
function unanswered(cause) {
  const message =
    'no node has said in time whether the lock is free; check the endpoints and the cluster: ' +
    (cause?.message ?? 'the lease of the wait was lost');
  return refusal(message, { code: 'UNAVAILABLE', reason: 'STORE_UNREACHABLE', cause });
}

/** @param {api.Entry | null} entry */
function leaderOf(entry) {
  return entry && { name: entry.value, term: entry.version };
}

/** @implements {api.Election} */
class Election {
  #caller;
  #place;

  /**
   * @param {Caller} caller
   * @param {api.Bytes} key
   * @param {api.InCollection} options
   */
  constructor(caller, key, options) {
    this.#caller = caller;
    this.#place = keyRequest(key, options);
  }

  /**
   * @param {api.Bytes} name
   * @param {api.CampaignOptions} options
   * @returns {Promise<any>}
   */
  async campaign(name, options = {}) {
    const holder = check.required(name, 'the name');
    return acquire(this.#caller, this.#place.key, { ...this.#placed(options), holder });
  }

  /** @type {api.Election['leader']} */
  async leader(options = {}) {
    const plan = this.#caller.plan(this.#placed(options));
    const response = await this.#caller.call(kv.Get, this.#place, plan);
    return leaderOf(GET.resultOf(response, this.#place.key));
  }

  /** @type {api.Election['observe']} */
  observe(options = {}) {
    const caller = this.#caller;
    const place = this.#place;
    return new Cursor(caller.plan(this.#placed(options)), async function* (plan) {
      for await (const [entry] of statesOf(caller, place, plan)) yield [leaderOf(entry)];
    });
  }

  /**
   * @template {api.CallOptions} T
   * @param {T} options
   */
  #placed(options) {
    return { ...options, collection: this.#place.collection };
  }
}

guard(Lock, 'Lock');
guard(Election, 'Election');

module.exports = { Election, acquire };
