// The failures of a pipeline that nobody had asked for when they happened [L-39].
'use strict';

const { RasputinError, withAddition } = require('./errors');

/** @typedef {{outcome: {observed: boolean}, error: unknown}} Failed */

// A pipeline that is never flushed must not keep every error of a long outage.
const KEPT_MAX = 4096;

class UnreadErrors {
  /**
   * A refusal must not hide a write that may have taken effect [L-6], so those come first.
   * @type {[Failed[], Failed[]]}
   */
  #lists = [[], []];
  #dropped = 0;

  get isEmpty() {
    return this.#lists.every((list) => list.length === 0);
  }

  /**
   * @param {Failed} failed
   * @param {boolean} unknown
   */
  add(failed, unknown) {
    const list = this.#lists[unknown ? 0 : 1];
    while (list.at(-1)?.outcome.observed) list.pop();
    if (list.length === KEPT_MAX) {
      const unread = list.splice(0).filter(({ outcome }) => !outcome.observed);
      list.push(...unread.slice(0, KEPT_MAX / 2));
      this.#dropped += unread.length - list.length;
    }
    if (!failed.outcome.observed) list.push(failed);
  }

  /** Returns the first error that still nobody has asked for, and the number of all such. */
  peek() {
    const unread = this.#lists.flat().filter(({ outcome }) => !outcome.observed);
    return { error: unread[0]?.error, count: unread.length && unread.length + this.#dropped };
  }

  /** Throws that error with the number of further ones, and forgets all. */
  report() {
    const { error, count } = this.peek();
    this.#lists = [[], []];
    this.#dropped = 0;
    if (count === 0) return;
    if (count === 1 || !(error instanceof RasputinError)) throw error;
    throw withAddition(error, `; ${count - 1} further operations of the pipeline have failed`);
  }
}

module.exports = { UnreadErrors };
