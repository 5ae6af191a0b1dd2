// A batch: it is sent again with its id while one of its operations allows a repeat [L-11].
'use strict';

const check = require('./arguments');
const { encode } = require('./caller');
const { RasputinError, invalid } = require('./errors');
const { Failure } = require('./failure');
const { GET, kv, parseOperation } = require('./operations');

/** @import * as api from '../types' */
/** @import { Attempt, Caller } from './caller' */
/** @import { Message } from './wire' */

const OPERATIONS_MAX = 1024;
const URGENCY = ['no', 'each_endpoint', 'overload', 'yes'];

/** What is known of one operation after the attempts so far. */
class Slot {
  /** @type {Message | undefined} */
  response;
  /** @type {Failure | undefined} */
  failure;
  #unknown = false;

  /** @param {api.BatchOperation} operation */
  constructor(operation) {
    const { kind, request } = parseOperation(operation);
    this.kind = kind;
    this.request = request;
  }

  /** @param {Failure} failure */
  fail(failure) {
    this.failure = failure;
    this.#unknown ||= this.kind !== GET && failure.verdict.unknown;
  }

  /** @param {Message | undefined} result */
  take(result) {
    this.response = result?.[this.kind.field] ?? undefined;
    if (this.response) return;
    this.fail(result?.error ? Failure.ofOperation(result.error) : Failure.ofEarlyEnd());
  }

  /** A write that has or may have succeeded keeps the batch with its user [L-10]. */
  get maybeWritten() {
    return this.response ? this.kind !== GET : this.#unknown;
  }

  /** @returns {api.Settled<unknown>} */
  outcome() {
    return this.response
      ? { status: 'fulfilled', value: this.kind.resultOf(this.response, this.request.key) }
      : {
          status: 'rejected',
          reason: /** @type {Failure} */ (this.failure).toError(this.#unknown),
        };
  }
}

/**
 * Returns the failure that decides whether and when the batch is sent again.
 * @param {Slot[]} slots
 */
function decisiveFailure(slots) {
  const urgency = (/** @type {Failure} */ { verdict }) => URGENCY.indexOf(verdict.repeat);
  const failures = slots.flatMap((slot) => (slot.response ? [] : (slot.failure ?? [])));
  const [first] = failures.filter(urgency).sort((one, other) => urgency(other) - urgency(one));
  if (first) first.retryAfterMs = Math.max(...failures.map((each) => each.retryAfterMs));
  return first;
}

class Batch {
  #answered = false;
  #slots;

  /** @param {readonly api.BatchOperation[]} operations */
  constructor(operations) {
    const all = check.list(operations, 'the operations');
    if (all.length > OPERATIONS_MAX) {
      throw invalid(`the batch has ${all.length} operations, and the limit is ${OPERATIONS_MAX}`);
    }
    this.#slots = all.map((operation) => new Slot(operation));
  }

  /**
   * @param {Caller} caller
   * @param {api.BatchOptions} options
   */
  async run(caller, options) {
    const slots = this.#slots;
    if (slots.length === 0) return [];
    const plan = { ...caller.plan(options), write: slots.some((slot) => slot.kind !== GET) };
    /** @type {Message} */
    const request = {
      collection: check.collection(options),
      consistency: check.consistency(options),
      durability: check.durability(options),
      at: check.id(options.at, 'at'),
      operations: slots.map((slot) => ({ [slot.kind.field]: slot.request })),
      requestId: plan.write ? caller.ids.begin(slots.length) : undefined,
    };
    try {
      await caller.run(plan, this.#attemptOf(encode(kv.Batch, request)));
    } catch (error) {
      // One error for the whole batch would deny the operations that have succeeded.
      if (!this.#answered || !(error instanceof RasputinError)) throw error;
    } finally {
      request.requestId?.end();
    }
    return slots.map((slot) => slot.outcome());
  }

  /**
   * An operation keeps its first success. A refusal is not final, since a repeat may execute it.
   * @param {Buffer} bytes
   * @returns {Attempt<void>}
   */
  #attemptOf(bytes) {
    return async ({ link, credentials }, ms, scope, repeats) => {
      const { results } = await link
        .unary(kv.Batch, bytes, credentials, ms, scope)
        .catch((error) => {
          const failure = error instanceof Failure ? error : Failure.ofEarlyEnd();
          for (const slot of this.#slots) slot.fail(failure);
          throw error;
        });
      this.#answered = true;
      for (const [index, slot] of this.#slots.entries()) {
        if (!slot.response) slot.take(results[index]);
      }
      repeats.unknown = this.#slots.some((slot) => slot.maybeWritten);
      const failure = decisiveFailure(this.#slots);
      if (failure) throw failure;
    };
  }
}

module.exports = { Batch, OPERATIONS_MAX };
