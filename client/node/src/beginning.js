// The result of a subscription or of a read of a log, which a program awaits or iterates [L-40].
// Awaiting gives the cursor behind it, because a promise cannot resolve to a thing with `then`.
'use strict';

const { unmet } = require('./errors');
const { guard } = require('./guard');

/** @import * as api from '../types' */
/** @import { Plan } from './caller' */
/** @import { Cursor } from './cursor' */

const LATE =
  'this subscription or read from now on was not awaited, so it would miss what was written ' +
  'since it was made; await the call that makes it';

/**
 * Makes items fail if other code has run before they are asked for. It is for those whose start the
 * node chooses when it gets the request.
 * @template T
 * @param {(plan: Plan) => AsyncGenerator<T[], void>} produce
 * @returns {(plan: Plan) => AsyncGenerator<T[], void>}
 */
function unlessLate(produce) {
  let late = false;
  setImmediate(() => {
    late = true;
  });
  return async function* (plan) {
    if (late) throw unmet(LATE);
    yield* produce(plan);
  };
}

/**
 * @template T
 * @template {Cursor<T>} [C=Cursor<T>]
 * @implements {api.Beginning<T>}
 */
class Beginning {
  [Symbol.toStringTag] = 'Beginning';
  #cursor;
  #waits;

  /**
   * @param {C} cursor
   * @param {boolean} waits Awaiting waits for the first response.
   */
  constructor(cursor, waits) {
    this.#cursor = cursor;
    this.#waits = waits;
  }

  /** @returns {Promise<C>} */
  async #begun() {
    if (this.#waits) await this.#cursor.ready();
    return this.#cursor;
  }

  /** @type {Promise<C>['then']} */
  // biome-ignore lint/suspicious/noThenProperty: Programs await this class.
  then(onResult, onError) {
    return this.#begun().then(onResult, onError);
  }

  /** @type {Promise<C>['catch']} */
  catch(onError) {
    return this.#begun().catch(onError);
  }

  /** @type {Promise<C>['finally']} */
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

module.exports = { Beginning, unlessLate };
