// Lets the calls of a burst make their first attempts a few hundred at a time [L-2]. With more, a
// busy process would not read the answers in time, and would blame the nodes.
'use strict';

const { startTimer } = require('./scope');

/** @import { Failure } from './failure' */
/** @import { Repeats } from './repeats' */
/** @import { Scope } from './scope' */

const PLACES = 500;

class Gate {
  /** @type {Set<Repeats>} */
  #inside = new Set();
  /** @type {Map<Repeats, () => void>} */
  #line = new Map();
  #answeredAt = -Infinity;
  /**
   * A call has kept its place after this failure, and none has succeeded since.
   * @type {Failure | undefined}
   */
  outage;

  get isFull() {
    return this.#inside.size >= PLACES;
  }

  /**
   * Takes a place if one is free.
   * @param {Repeats} call
   */
  tryEnter(call) {
    if (this.isFull) return false;
    this.#inside.add(call);
    return true;
  }

  /**
   * Waits until the call has a place, or its time or its scope has ended. A transaction has
   * queued meanwhile, so its timeout begins anew within the time for that [L-21].
   * @param {Repeats} call
   * @param {Scope} scope
   * @param {number} reserveMs The wait ends so long before the time of the call.
   * @param {number} queueMs Within this time, each answer to a call ahead renews the timeout.
   * @returns {Promise<void>}
   */
  wait(call, scope, reserveMs, queueMs) {
    const timeoutMs = call.deadline - performance.now();
    const limit = performance.now() + queueMs;
    const latest = () =>
      Math.max(call.deadline, call.queuedDeadline, Math.min(this.#answeredAt + timeoutMs, limit));
    const leftMs = () => latest() - reserveMs - performance.now();
    return new Promise((resolve) => {
      const wake = () => {
        forget();
        stop();
        this.#line.delete(call);
        call.failureAhead = this.outage;
        // A call that has got no place ends without an attempt.
        const now = performance.now();
        call.deadline = this.#inside.has(call) ? Math.min(latest(), now + timeoutMs) : now;
        resolve();
      };
      const forget = scope.onEnd(wake);
      const expire = () => {
        if (leftMs() > 0) stop = startTimer(leftMs(), expire);
        else wake();
      };
      let stop = startTimer(leftMs(), expire);
      this.#line.set(call, wake);
    });
  }

  /**
   * Notes that the queue advances, if this call has a place. Failures do not count, or the queue
   * would hide an outage.
   * @param {Repeats} call
   */
  noteAnswer(call) {
    this.outage = undefined;
    if (this.#line.size > 0 && this.#inside.has(call)) this.#answeredAt = performance.now();
  }

  /**
   * Gives the call's place to the next one, if it has one.
   * @param {Repeats} call
   */
  leave(call) {
    if (!this.#inside.delete(call) || this.#line.size === 0) return;
    const [[next, wake]] = this.#line;
    this.#inside.add(next);
    wake();
  }
}

module.exports = { Gate };
