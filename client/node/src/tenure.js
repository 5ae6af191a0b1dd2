// The lease of a lock or a member, and the waiting calls that are made with it [L-14], [L-16].
'use strict';

const check = require('./arguments');
const { encode } = require('./caller');
const { NotFoundError, RasputinError, ignore } = require('./errors');
const { Leases, grant } = require('./leases');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message, Method } from './wire' */

const PAUSE_MS = 200;
const OUTAGE_CODES = ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'CANCELLED', 'UNKNOWN', 'INTERNAL'];
const REFUSALS = ['NOT_FOUND', 'PERMISSION_DENIED', 'UNAUTHENTICATED', 'INVALID_ARGUMENT'];
const OUTAGE_REASONS = ['OVERLOADED', 'CONFLICT'];

/**
 * Says whether a call that has used up its time may succeed later as it is.
 * @param {unknown} error
 * @returns {error is RasputinError}
 */
function isOutage(error) {
  if (!(error instanceof RasputinError)) return false;
  return OUTAGE_CODES.includes(error.code) || OUTAGE_REASONS.includes(error.reason ?? '');
}

/**
 * Says whether the cluster refuses a call for good, as it does without the right or the collection.
 * @param {unknown} error
 */
function isRefusal(error) {
  return (
    error instanceof RasputinError &&
    (REFUSALS.includes(error.code) || error.reason === 'FAILED_PRECONDITION')
  );
}

/** Holds one lease after another. Its owner must revoke the last one. */
class Tenure {
  /** @type {api.Lease | undefined} */
  lease;
  /**
   * A patient call has met this error last.
   * @type {RasputinError | undefined}
   */
  outage;
  #caller;
  #ttlMs;

  /**
   * @param {Caller} caller
   * @param {number | undefined} ttlMs
   */
  constructor(caller, ttlMs) {
    this.#caller = caller;
    this.#ttlMs = check.positiveDuration(ttlMs, 'ttlMs') ?? 10_000;
  }

  get alive() {
    return this.lease?.lost === false;
  }

  /**
   * Sends the request with a living lease, which it grants if need be. It resolves to `undefined`
   * if the lease was lost, and if it is `patient` also after an outage.
   * @param {Method} method
   * @param {Message} request
   * @param {Plan} plan has no signal of its own.
   * @returns {Promise<Message | undefined>}
   */
  async call(method, request, plan, patient = true) {
    try {
      const lease = this.lease?.lost === false ? this.lease : await this.#grant(plan);
      return lease && (await this.#callWith(lease, method, request, plan));
    } catch (error) {
      plan.scope.check();
      if (!patient || !isOutage(error)) throw error;
      this.outage = error;
    }
    await plan.scope.sleep(PAUSE_MS);
    return undefined;
  }

  /**
   * Gives the present lease up. One that cannot be revoked ends by itself.
   * @param {number} timeoutMs
   */
  async revoke(timeoutMs = this.#caller.attemptMs) {
    const { lease } = this;
    this.lease = undefined;
    await lease?.revoke({ timeoutMs }).catch(ignore);
  }

  /** @param {Plan} plan */
  async #grant(plan) {
    // A lease that counts as lost may live on for a while, and would stand in the way of the next.
    await plan.scope.race(this.revoke());
    this.lease = await grant(this.#caller, this.#ttlMs, plan).catch((error) => {
      if (error instanceof NotFoundError) return undefined; // It ended before its first renewal.
      throw error;
    });
    if (plan.scope.ended) this.lease?.abandon();
    return this.lease;
  }

  /**
   * @param {api.Lease} lease
   * @param {Method} method
   * @param {Message} request
   * @param {Plan} plan
   */
  async #callWith(lease, method, request, plan) {
    const bytes = encode(method, { ...request, leaseId: check.id(lease.id, 'the lease') });
    const waiting = { ...this.#caller.waiting(plan), signal: lease.signal };
    try {
      const response = await this.#caller.run(waiting, async ({ link, credentials }, ms, scope) => {
        link.lasting++;
        return link.unary(method, bytes, credentials, ms, scope).finally(() => link.lasting--);
      });
      return lease.lost ? undefined : response;
    } catch (error) {
      plan.scope.check();
      // The same code says that the collection is missing.
      if (!lease.lost && error instanceof NotFoundError) await this.#confirm(lease, plan);
      if (lease.lost) return undefined;
      throw error;
    }
  }

  /**
   * Abandons the lease if the cluster says that it has ended.
   * @param {api.Lease} lease
   * @param {Plan} plan
   */
  async #confirm(lease, { scope, timeoutMs }) {
    try {
      await scope.race(new Leases(this.#caller).describe(lease.id, { timeoutMs }));
    } catch (error) {
      if (!(error instanceof NotFoundError)) throw error;
      lease.abandon();
    }
  }
}

module.exports = { PAUSE_MS, Tenure, isRefusal };
