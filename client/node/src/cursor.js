// The iterator behind scans, subscriptions and lists. It hands out the items of pages.
// Unlike a plain generator, it can be closed while a reader waits for it.
'use strict';

const { ignore } = require('./errors');
const { guard } = require('./guard');

/** @import * as api from '../types' */
/** @import { Plan } from './caller' */
/** @import { Scope } from './scope' */

const LEFT = Symbol('the reader has left');
/**
 * The call of a cursor that the program has dropped may hold history in the cluster.
 * @type {FinalizationRegistry<Scope>}
 */
const dropped = new FinalizationRegistry((scope) => scope.end(LEFT));

/**
 * @template T
 * @implements {api.Cursor<T>}
 */
class Cursor {
  /** @type {T[]} */
  #page = [];
  #index = 0;
  #done = false;
  /** @type {Scope | undefined} */
  #scope;
  /** @type {AsyncGenerator<T[], void> | undefined} */
  #pages;
  /** @type {Promise<void> | undefined} */
  #first;
  /** @type {Promise<void> | undefined} */
  #loading;
  #plan;
  #produce;
  #endsIfDropped;

  /**
   * @param {Plan} plan
   * @param {(plan: Plan) => AsyncGenerator<T[], void>} produce gets a plan with the cursor's scope.
   * @param {boolean} endsIfDropped is false if the items rely on the cursor's scope.
   */
  constructor(plan, produce, endsIfDropped = true) {
    this.#endsIfDropped = endsIfDropped;
    this.#plan = plan;
    this.#produce = produce;
  }

  ready() {
    if (this.#scope === undefined && !this.#done) {
      this.#scope = this.#plan.scope.child(this.#plan.signal);
      this.#pages = this.#produce({ ...this.#plan, scope: this.#scope, signal: undefined });
      if (this.#endsIfDropped) dropped.register(this, this.#scope, this);
      this.#first = this.#load();
    }
    return this.#first ?? Promise.resolve();
  }

  /** @returns {Promise<IteratorResult<T, undefined>>} */
  async next() {
    if (!this.#scope) this.ready();
    while (!this.#done) {
      if (this.#loading) await this.#loading;
      else if (this.#index < this.#page.length && !this.#scope?.ended) {
        return { done: false, value: this.#page[this.#index++] };
      } else this.#load();
    }
    return { done: true, value: undefined };
  }

  /** A failure stays in `#loading`, so that a failed iterator never looks complete. */
  #load() {
    const loading = this.#nextPage();
    loading.catch(ignore);
    this.#loading = loading;
    return loading;
  }

  async #nextPage() {
    try {
      this.#scope?.check();
      const step = await this.#pages?.next();
      if (!step || step.done) return this.close();
      if (this.#done) return;
      this.#page = step.value;
      this.#index = 0;
      this.#loading = undefined;
    } catch (error) {
      this.#release();
      if (!this.#done) throw error;
    }
  }

  #release() {
    this.#page = [];
    dropped.unregister(this);
    this.#scope?.end(LEFT);
    this.#pages?.return().catch(ignore);
  }

  async close() {
    this.#done = true;
    this.#release();
  }

  /** @returns {Promise<IteratorResult<T, undefined>>} */
  async return() {
    await this.close();
    return { done: true, value: undefined };
  }

  async toArray() {
    const items = [];
    for await (const item of this) items.push(item);
    return items;
  }

  [Symbol.asyncIterator]() {
    return this;
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

guard(Cursor, 'Cursor');

module.exports = { Cursor };
