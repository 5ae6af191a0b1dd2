// Lets the calls of a burst make their first attempts a few hundred at a time [L-2]. With more, a
// busy process would not read the answers in time, and would blame the nodes.
'use strict';

const { startTimer } = require('./scope');

/** @import { Repeats } from './repeats' */
/** @import { Scope } from './scope' */

const PLACES = 500;

class Gate {
  /** @type {Set<Repeats>} */
  #inside = new Set();
  /** @type {Map<Repeats, () => void>} */
  #line = new Map();

  /**
   * Takes a place if one is free.
   * @param {Repeats} call
   */
  tryEnter(call) {
    if (this.#inside.size >= PLACES) return false;
    this.#inside.add(call);
    return true;
  }

  /**
   * Waits until the call has a place, or its time or its scope has ended.
   * @param {Repeats} call
   * @param {Scope} scope
   * @returns {Promise<void>}
   */
  wait(call, scope) {
    return new Promise((resolve) => {
      const wake = () => {
        forget();
        stop();
        this.#line.delete(call);
        resolve();
      };
      const forget = scope.onEnd(wake);
      const stop = startTimer(call.deadline - performance.now(), wake);
      this.#line.set(call, wake);
    });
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
