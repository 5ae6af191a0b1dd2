// The state of one call or one operation of a pipeline across its attempts: whether and when it
// is repeated [L-2], [L-5], and which error it ends with [L-6].
'use strict';

const { RasputinError, unknownOutcome } = require('./errors');
const { Failure } = require('./failure');

/** @import { Credentials } from './credentials' */
/** @import { Endpoint } from './endpoint' */

const FIRST_WAIT_MS = 4;
const WAIT_MAX_MS = 400;
const ATTEMPT_MIN_MS = 50;
const OVERLOADS_MAX = 5;
const UNSENT =
  'the time ran out before the request could be sent; make fewer calls at once, or give them a ' +
  'longer timeout';

/**
 * Returns the wait before the next repeat, or `undefined` if the call ends.
 * @param {number} waits is the number of earlier waits.
 * @param {number} adviceMs
 * @param {number} leftMs
 */
function nextWait(waits, adviceMs, leftMs, mostMs = WAIT_MAX_MS) {
  if (adviceMs >= leftMs) return undefined;
  const backoff = Math.min(FIRST_WAIT_MS * 2 ** waits, mostMs) * (1 - Math.random() / 2);
  const advised = adviceMs * (1 + Math.random() / 2);
  return Math.max(adviceMs, Math.min(Math.max(backoff, advised), leftMs / 2));
}

class Repeats {
  /** Some attempt of a write may have been executed. */
  unknown = false;
  /** Refusals for overload end the call only at its timeout [L-16]. */
  outlastsOverload = false;
  /** A conflict moves the deadline on to this time [L-21]. */
  queuedDeadline = 0;
  /** The call has waited behind a burst, or a burst behind it [L-2]. */
  inBurst = false;
  /**
   * The journal notes the time of the first failure here.
   * @type {number | undefined}
   */
  failingSince;
  /** @type {Failure | undefined} */
  last;
  /**
   * The calls ahead in the queue have got no connection, which explains a wait in vain [L-2].
   * @type {Failure | undefined}
   */
  failureAhead;
  /**
   * These endpoints have refused the call for a reason of their own.
   * @type {Set<Endpoint> | undefined}
   */
  refusedBy;
  /** @type {Set<Endpoint> | undefined} */
  #tried;
  /** @type {Failure | undefined} */
  #refusal;
  /**
   * A node has said why it cannot serve. It stays until no endpoint gives a connection [L-2].
   * @type {Failure | undefined}
   */
  #explanation;
  #unanswered = 0;
  /** @type {string | undefined} */
  #user;
  #waits = 0;
  #overloads = 0;
  #attemptMinMs;
  #write;

  /**
   * @param {number} timeoutMs
   * @param {boolean} write
   */
  constructor(timeoutMs, write, now = performance.now()) {
    this.deadline = now + timeoutMs;
    this.#attemptMinMs = Math.min(ATTEMPT_MIN_MS, timeoutMs / 8);
    this.#write = write;
  }

  /**
   * Says whether an attempt may begin now. Request ids count for each user, so a write that may
   * have been executed stays with its user [L-10].
   * @param {Credentials} credentials
   */
  begin(credentials, now = performance.now()) {
    if (this.unknown && credentials.user !== this.#user) return false;
    this.#user = credentials.user;
    return this.deadline - now >= this.#attemptMinMs;
  }

  /**
   * Says whether the commit of a transaction has run out of time in a burst. It has then queued.
   * Its repeats need longer attempts, or they would only add to the burst.
   * @param {Failure} failure
   */
  blamesBurst(failure) {
    const commits = this.#write && this.queuedDeadline > 0;
    return commits && this.inBurst && failure.details.code === 'DEADLINE_EXCEEDED';
  }

  /**
   * Notes a failed attempt. Returns the wait before the next one, or `undefined` if there is none.
   * @param {Failure} failure
   * @param {Endpoint} endpoint
   * @param {Endpoint[]} endpoints are all that the client has.
   * @param {boolean} renewed The credentials have changed since the attempt began.
   */
  after(failure, endpoint, endpoints, renewed) {
    const { repeat, unknown } = failure.verdict;
    const { code, reason } = failure.details;
    this.last = failure;
    if (!failure.unsent) {
      this.#explanation = code === 'UNAVAILABLE' && reason ? failure : undefined;
      this.#unanswered = 0;
    } else if (++this.#unanswered >= endpoints.length) {
      this.#explanation = undefined;
    }
    this.unknown ||= this.#write && unknown;
    if (reason === 'CONFLICT' || this.blamesBurst(failure)) {
      this.deadline = Math.max(this.deadline, this.queuedDeadline);
    }
    if (repeat === 'no') return undefined;
    if (repeat === 'overload' && !this.outlastsOverload) this.#overloads++;
    if (this.#overloads === OVERLOADS_MAX) return undefined;
    if (renewed) {
      this.#tried = this.#refusal = this.refusedBy = undefined;
    } else if (repeat === 'each_endpoint' || failure.unsent) {
      if (this.#hasAskedAll(failure, endpoint, endpoints)) return undefined;
    }
    const leftMs = this.deadline - performance.now();
    const wait = nextWait(this.#waits++, failure.retryAfterMs, leftMs);
    return wait !== undefined && leftMs - wait >= this.#attemptMinMs ? wait : undefined;
  }

  /**
   * A node's refusal stands if the others are down. A failed handshake stands only if each name has
   * one, but a node need not listen at all addresses of its name.
   * @param {Failure} failure
   * @param {Endpoint} endpoint
   * @param {Endpoint[]} endpoints
   */
  #hasAskedAll(failure, endpoint, endpoints) {
    this.#tried = (this.#tried ?? new Set()).add(endpoint);
    if (failure.verdict.repeat === 'each_endpoint') {
      this.refusedBy = (this.refusedBy ?? new Set()).add(endpoint);
      if (!failure.unsent || !this.#refusal || this.#refusal.unsent) this.#refusal = failure;
    }
    if (!this.#refusal || !endpoints.every((each) => this.#tried?.has(each))) return false;
    const refused = new Set([...(this.refusedBy ?? [])].map((each) => each.address.text));
    if (this.#refusal.unsent && !endpoints.every((each) => refused.has(each.address.text))) {
      return false;
    }
    this.last = this.#refusal;
    this.#explanation = undefined;
    return true;
  }

  /** Returns the error of a call that gets no further attempt. */
  error() {
    const failure =
      (this.last?.unsent ? this.#explanation : undefined) ??
      this.last ??
      this.failureAhead ??
      new Failure(UNSENT, {
        code: 'DEADLINE_EXCEEDED',
        reason: 'DEADLINE_EXCEEDED',
      });
    return failure.toError(this.unknown);
  }

  /**
   * Returns the error of a call whose scope has ended. The reason of a signal stays as it is,
   * unless it is one of our errors, such as that of a lease, and would deny a possible write.
   * @param {unknown} reason
   * @param {boolean} underWay An attempt was sent and has no answer.
   */
  errorAfterEnd(reason, underWay) {
    const unknown = this.unknown || (this.#write && underWay);
    return unknown && reason instanceof RasputinError ? unknownOutcome(reason) : reason;
  }
}

module.exports = { Repeats, nextWait };
