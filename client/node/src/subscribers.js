// Named subscribers, whose positions the cluster stores [L-45].
'use strict';

const check = require('./arguments');
const { changes } = require('./changes');
const { ignore, invalid } = require('./errors');
const { guard } = require('./guard');
const { spanOf } = require('./intervals');
const { toBigInt, toBuffer, toNumber } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Scope } from './scope' */
/** @import { Message } from './wire' */

const ACKNOWLEDGE_EVERY_MS = 1000;

/**
 * Refuses an empty name, which the API would take for "none".
 * @param {string} name
 */
function subscriberName(name) {
  if (name !== '') return name;
  throw invalid('the name of the subscriber is empty; give it 1 to 64 characters');
}

/**
 * @param {Message} subscriber
 * @returns {api.Subscriber}
 */
function subscriberOf({ name, user, start, end, completeTo, lagMs }) {
  return {
    name,
    user,
    start: toBuffer(start),
    end: toBuffer(end),
    completeTo: toBigInt(completeTo),
    lagMs: toNumber(lagMs),
  };
}

/** @implements {api.Subscribers} */
class Subscribers {
  #caller;

  /** @param {Caller} caller */
  constructor(caller) {
    this.#caller = caller;
  }

  /** @type {api.Subscribers['create']} */
  async create(name, options = {}) {
    const position = check.position(options.after);
    const request = { ...spanOf(options), name: subscriberName(name), position };
    const plan = this.#caller.plan(options);
    const { subscriber } = await this.#caller.write(changes.CreateSubscriber, request, plan);
    return subscriberOf(subscriber);
  }

  /** @type {api.Subscribers['list']} */
  async list(options = {}) {
    const request = { collection: check.collection(options) };
    const plan = this.#caller.plan(options);
    const { subscribers } = await this.#caller.call(changes.ListSubscribers, request, plan);
    return subscribers.map(subscriberOf);
  }

  /** @type {api.Subscribers['remove']} */
  async remove(name, options = {}) {
    const collection = check.collection(options);
    const request = { collection, name: subscriberName(name), user: options.user };
    const plan = this.#caller.plan(options);
    return (await this.#caller.write(changes.RemoveSubscriber, request, plan)).found;
  }
}

/** Stores the positions of the batches that the program of one subscription has processed. */
class Acknowledgements {
  /**
   * The batches have numbers from 1 on, and each of the four fields below holds one, or 0.
   * @type {WeakMap<api.ChangeBatch, number>}
   */
  #numbers = new WeakMap();
  #newest = 0;
  #newestWithChanges = 0;
  #marked = 0;
  #stored = 0;
  #markedPosition = '';
  #beganAt = performance.now();
  /**
   * This is the scope of the subscription while that runs.
   * @type {Scope | undefined}
   */
  #running;
  /** @type {unknown} */
  #refusal;
  /** @type {Promise<void> | undefined} */
  #last;
  #caller;
  #subscriber;
  #plan;

  /**
   * @param {Caller} caller
   * @param {Message} subscriber has the collection and the name.
   * @param {Plan} plan is that of the subscription.
   */
  constructor(caller, subscriber, plan) {
    this.#caller = caller;
    this.#subscriber = subscriber;
    this.#plan = { ...plan, signal: undefined };
  }

  /**
   * @param {api.ChangeBatch} batch
   * @param {api.CallOptions} options
   */
  async acknowledge(batch, options) {
    const plan = this.#caller.plan(options, this.#plan.timeoutMs);
    const number = this.#numbers.get(batch);
    if (number === undefined) {
      throw invalid('this subscription has not given that batch; pass one of its own, and no copy');
    }
    if (this.#refusal) throw this.#refusal;
    this.#mark(number, batch.position);
    // After the end, no later call would make up for this one.
    await (this.#running ? this.#storeIfDue(plan) : this.#store({ ...plan, write: true }));
  }

  /**
   * Yields the pages of the subscription, and stores the last mark at its closing or its signal.
   * @param {AsyncGenerator<api.ChangeBatch[], void>} pages
   * @param {Plan} plan has no signal of its own.
   */
  async *along(pages, plan) {
    const forget = plan.scope.onEnd(() => {
      this.#running = undefined;
      this.#last = this.#store({ ...this.#plan, write: true }).catch((error) => {
        if (!this.#caller.scope.ended) throw error;
      });
      this.#last.catch(ignore);
    });
    this.#running = plan.scope;
    try {
      for await (const page of pages) {
        for (const batch of page) this.#note(batch);
        yield page;
        await this.#storeIfDue(plan);
      }
    } catch (error) {
      this.#running = undefined;
      forget();
      // Repeats would only delay the error, which says more than that of this attempt.
      if (!plan.scope.ended) await this.#store({ ...plan, once: true }).catch(ignore);
      throw error;
    }
  }

  /** Waits until the last mark is stored, and reports a failure once. */
  async finished() {
    try {
      await this.#last;
    } finally {
      this.#last = undefined;
    }
  }

  /** @param {api.ChangeBatch} batch */
  #note(batch) {
    this.#numbers.set(batch, ++this.#newest);
    if (batch.changes.length > 0) this.#newestWithChanges = this.#newest;
    else if (this.#marked >= this.#newestWithChanges) this.#mark(this.#newest, batch.position);
  }

  /**
   * @param {number} number
   * @param {string} position
   */
  #mark(number, position) {
    if (number <= this.#marked) return;
    this.#marked = number;
    this.#markedPosition = position;
  }

  /**
   * Makes a single attempt. A failure that no repeat would mend ends the subscription.
   * @param {Plan} plan
   */
  async #storeIfDue(plan) {
    if (performance.now() - this.#beganAt < ACKNOWLEDGE_EVERY_MS) return;
    try {
      await this.#store({ ...plan, once: true });
    } catch (error) {
      if (!plan.scope.ended && !plan.signal?.aborted) {
        this.#refusal = error;
        this.#running?.end(error);
      }
      throw error;
    }
  }

  /** @param {Plan} plan */
  async #store(plan) {
    const number = this.#marked;
    if (number === this.#stored || this.#refusal) return;
    this.#beganAt = performance.now();
    const request = { ...this.#subscriber, position: this.#markedPosition };
    if (await this.#caller.call(changes.Acknowledge, request, { ...plan, urgent: true })) {
      this.#stored = Math.max(this.#stored, number);
    }
  }
}

guard(Subscribers, 'Subscribers');

module.exports = { Acknowledgements, Subscribers, subscriberName };
