// The result of a subscription or of a read of a log, which a program awaits or iterates [L-40].
// Awaiting gives the cursor behind it, because a promise cannot resolve to a thing with `then`.
'use strict';

const { Cursor } = require('./cursor');
const { unmet } = require('./errors');
const { guard } = require('./guard');

/** @import * as api from '../types' */
/** @import { Plan } from './caller' */

const LATE =
  'this subscription or read from now on was not awaited, so it would miss what was written ' +
  'since it was made; await the call that makes it';

/**
 * @template T
 * @implements {api.Beginning<T>}
 */
class Beginning {
  [Symbol.toStringTag] = 'Beginning';
  #cursor;
  #fromNow;

  /**
   * @param {Plan} plan
   * @param {(plan: Plan) => AsyncGenerator<T[], void>} produce
   * @param {boolean} fromNow The node chooses where the items start, when it gets the request.
   */
  constructor(plan, produce, fromNow) {
    let late = false;
    if (fromNow) {
      setImmediate(() => {
        late = true;
      });
    }
    this.#fromNow = fromNow;
    /** @type {Cursor<T>} */
    this.#cursor = new Cursor(plan, async function* (scoped) {
      if (late) throw unmet(LATE);
      yield* produce(scoped);
    });
  }

  async #begun() {
    if (this.#fromNow) await this.#cursor.ready();
    return this.#cursor;
  }

  /** @type {api.Beginning<T>['then']} */
  // biome-ignore lint/suspicious/noThenProperty: Programs await this class.
  then(onResult, onError) {
    return this.#begun().then(onResult, onError);
  }

  /** @type {api.Beginning<T>['catch']} */
  catch(onError) {
    return this.#begun().catch(onError);
  }

  /** @type {api.Beginning<T>['finally']} */
  finally(onEnd) {
    return this.#begun().finally(onEnd);
  }

  ready() {
    return this.#cursor.ready();
  }

  next() {
    return this.#cursor.next();
  }

  return() {
    return this.#cursor.return();
  }

  toArray() {
    return this.#cursor.toArray();
  }

  close() {
    return this.#cursor.close();
  }

  [Symbol.asyncIterator]() {
    return this.#cursor;
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

guard(Beginning, 'Beginning');

module.exports = { Beginning };
