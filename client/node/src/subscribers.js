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

/** Stores the positions that the program of one subscription has got past. */
class Acknowledgements {
  /** @type {string | undefined} */
  #inHand;
  /** @type {string | undefined} */
  #marked;
  /** @type {string | undefined} */
  #stored;
  #beganAt = performance.now();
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

  /** @param {string} position is that of the batch that the program gets. */
  handOut(position) {
    this.#inHand = position;
  }

  /** Notes that the batch in hand is processed. */
  mark() {
    this.#marked = this.#inHand;
  }

  /** @param {api.CallOptions} options */
  async storeInHand(options) {
    const plan = { ...this.#caller.plan(options, this.#plan.timeoutMs), write: true };
    this.mark();
    if (this.#marked !== undefined) await this.#store(plan);
  }

  /**
   * Yields the pages of the subscription, and stores the last mark at its closing or its signal.
   * @param {AsyncGenerator<api.ChangeBatch[], void>} pages
   * @param {Plan} plan has no signal of its own.
   */
  async *along(pages, plan) {
    const forget = plan.scope.onEnd(() => {
      this.#last = this.#tryOnce(this.#plan).catch((error) => {
        if (!this.#caller.scope.ended) throw error;
      });
      this.#last.catch(ignore);
    });
    try {
      for await (const page of pages) {
        yield page;
        if (performance.now() - this.#beganAt >= ACKNOWLEDGE_EVERY_MS) await this.#tryOnce(plan);
      }
    } finally {
      forget();
    }
  }

  /** Waits until the last mark is stored, and reports a refusal once. */
  async finished() {
    try {
      await this.#last;
    } finally {
      this.#last = undefined;
    }
  }

  /** @param {Plan} plan */
  async #tryOnce(plan) {
    if (this.#marked !== this.#stored) await this.#store({ ...plan, once: true, urgent: true });
  }

  /** @param {Plan} plan */
  async #store(plan) {
    const position = this.#marked;
    this.#beganAt = performance.now();
    const request = { ...this.#subscriber, position };
    if (await this.#caller.call(changes.Acknowledge, request, plan)) this.#stored = position;
  }
}

guard(Subscribers, 'Subscribers');

module.exports = { Acknowledgements, Subscribers, subscriberName };
