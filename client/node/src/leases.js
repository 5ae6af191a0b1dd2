// Client leases: their calls, and the renewal of a granted one in the background [L-11].
'use strict';

const { uptime } = require('node:os');
const check = require('./arguments');
const { Cursor } = require('./cursor');
const { NotFoundError, ignore, refusal } = require('./errors');
const { guard } = require('./guard');
const { Scope } = require('./scope');
const { service, toBigInt, toLong, toNumber } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message, Method } from './wire' */

const leases = service('lease', 'LeaseService');

// The last tenth covers the difference between clock rates, and lets the owner stop its work.
const TRUSTED_SHARE = 0.9;
// Timers stand still while the machine is suspended, so none is longer than this.
const SLEEP_MAX_MS = 1000;
// Some systems count their uptime in whole seconds.
const UPTIME_STEP_MS = 1000;

/** Measures the time since it was made, including any suspension of the machine. */
class Stopwatch {
  #precise = performance.now();
  #uptime = uptime();

  get elapsedMs() {
    const coarse = (uptime() - this.#uptime) * 1000 - UPTIME_STEP_MS;
    return Math.max(performance.now() - this.#precise, coarse);
  }
}

/**
 * Makes a call, and tells when its answered attempt was sent.
 * @param {Caller} caller
 * @param {Method} method
 * @param {Message} request
 * @param {Plan} plan
 */
function timedCall(caller, method, request, plan) {
  const bytes = method.encode(request);
  return caller.run({ ...plan, urgent: true }, async ({ link, credentials }, ms, scope) => {
    const sent = new Stopwatch();
    return { sent, response: await link.unary(method, bytes, credentials, ms, scope) };
  });
}

/** @param {bigint} id */
function leaseRequest(id) {
  return { leaseId: check.required(check.id(id, 'the lease'), 'the lease') };
}

/** @implements {api.Lease} */
class Lease {
  #controller = new AbortController();
  #revoked = false;
  /** @type {unknown} */
  #lastError;
  #caller;
  #scope;
  #ttlMs;
  #renewed;

  /**
   * @param {Caller} caller
   * @param {bigint} id
   * @param {number} ttlMs
   * @param {Stopwatch} sent
   */
  constructor(caller, id, ttlMs, sent) {
    this.id = id;
    this.signal = this.#controller.signal;
    this.#caller = caller;
    this.#ttlMs = ttlMs;
    this.#renewed = sent;
    this.#scope = caller.scope.child();
    this.#scope.onEnd(() => this.#controller.abort(this.#scope.reason));
    // Both loops end by the rejection of a sleep.
    this.#renew().catch(ignore);
    this.#watchTime().catch(ignore);
  }

  get lost() {
    if (!this.#scope.ended && this.#leftMs <= 0) {
      const message = `lease ${this.id} was not renewed in time; stop what it protects`;
      this.#scope.end(refusal(message, { code: 'DEADLINE_EXCEEDED', cause: this.#lastError }));
    }
    return this.#scope.ended;
  }

  get #leftMs() {
    return TRUSTED_SHARE * this.#ttlMs - this.#renewed.elapsedMs;
  }

  async #watchTime() {
    while (!this.lost) await this.#scope.sleep(Math.min(this.#leftMs, SLEEP_MAX_MS), false);
  }

  async #renew() {
    while (!this.lost) {
      const dueInMs = this.#ttlMs / 3 - this.#renewed.elapsedMs;
      const pauseMs = dueInMs > 0 ? dueInMs : await this.#renewOnce();
      await this.#scope.sleep(Math.min(pauseMs, SLEEP_MAX_MS), false);
    }
  }

  /** Returns the pause before the next look at the time. */
  async #renewOnce() {
    const timeoutMs = Math.min(this.#leftMs, this.#caller.timeoutMs);
    const plan = { ...this.#caller.plan({}), scope: this.#scope, timeoutMs, attemptShare: 1 / 3 };
    try {
      const { sent } = await timedCall(
        this.#caller,
        leases.KeepAlive,
        { leaseId: toLong(this.id) },
        plan,
      );
      // A late answer must not bring back a lease whose time was over.
      if (!this.lost) this.#renewed = sent;
      return 0;
    } catch (error) {
      if (error instanceof NotFoundError) this.#scope.end(error);
      this.#lastError = error;
      return this.#ttlMs / 20;
    }
  }

  /** @type {api.Lease['waitUntilLost']} */
  async waitUntilLost(options = {}) {
    const wait = new Scope().child(options.signal);
    try {
      while (!this.lost) {
        wait.check();
        const forget = this.#scope.onEnd(() => wait.end());
        await wait.sleep(Infinity).catch(ignore);
        forget();
      }
    } finally {
      wait.end();
    }
  }

  /** @type {api.Lease['revoke']} */
  async revoke(options = {}) {
    this.abandon();
    await new Leases(this.#caller).revoke(this.id, options);
    this.#revoked = true;
  }

  abandon() {
    this.#scope.end(refusal(`lease ${this.id} was given up by its owner`, { code: 'CANCELLED' }));
  }

  async [Symbol.asyncDispose]() {
    if (!this.#revoked && !this.#caller.scope.ended) await this.revoke();
  }
}

/**
 * @param {Caller} caller
 * @param {number} ttlMs
 * @param {Plan} plan
 * @returns {Promise<api.Lease>}
 */
async function grant(caller, ttlMs, plan) {
  // A repeat may grant a second lease, which has no keys and ends by itself.
  const granted = await timedCall(caller, leases.Grant, { ttlMs }, plan);
  const { leaseId } = granted.response;
  const isOld = granted.sent.elapsedMs > ttlMs / 3;
  const { sent } = isOld ? await timedCall(caller, leases.KeepAlive, { leaseId }, plan) : granted;
  return new Lease(caller, toBigInt(leaseId), ttlMs, sent);
}

/** @implements {api.Leases} */
class Leases {
  #caller;

  /** @param {Caller} caller */
  constructor(caller) {
    this.#caller = caller;
  }

  /** @type {api.Leases['grant']} */
  async grant(ttl, options = {}) {
    const ttlMs = check.required(check.duration(ttl, 'ttlMs'), 'ttlMs');
    return grant(this.#caller, ttlMs, this.#caller.plan(options));
  }

  /** @type {api.Leases['list']} */
  list(options = {}) {
    const caller = this.#caller;
    return new Cursor(caller.plan(options), async function* (plan) {
      /** @type {Message} */
      const request = {};
      do {
        const page = await caller.call(leases.List, request, plan);
        request.after = page.nextAfter;
        yield page.leases.map((/** @type {Message} */ { leaseId, ttlMs, user }) => ({
          id: toBigInt(leaseId),
          ttlMs: toNumber(ttlMs),
          user,
        }));
      } while (toBigInt(request.after) > 0n);
    });
  }

  /** @type {api.Leases['keepAlive']} */
  async keepAlive(id, options = {}) {
    const response = await this.#caller.call(
      leases.KeepAlive,
      leaseRequest(id),
      this.#caller.plan(options),
    );
    return { ttlMs: toNumber(response.ttlMs) };
  }

  /** @type {api.Leases['revoke']} */
  async revoke(id, options = {}) {
    const plan = { ...this.#caller.plan(options), write: true };
    await this.#caller.call(leases.Revoke, leaseRequest(id), plan);
  }

  /** @type {api.Leases['describe']} */
  async describe(id, options = {}) {
    const response = await this.#caller.call(
      leases.Get,
      leaseRequest(id),
      this.#caller.plan(options),
    );
    return {
      ttlMs: toNumber(response.ttlMs),
      remainingMs: toNumber(response.remainingMs),
      keys: response.keys.map((/** @type {Message} */ { collection, key }) => ({
        collection,
        key,
      })),
      moreKeys: response.moreKeys,
      user: response.user,
    };
  }
}

guard(Lease, 'Lease');
guard(Leases, 'Leases');

module.exports = { Leases, grant };
