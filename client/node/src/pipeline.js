// The pipeline as users see it: its window, the queue before that, and flushing [L-11].
'use strict';

const check = require('./arguments');
const { RasputinError, closed } = require('./errors');
const { warnAtExit } = require('./exit');
const {
  CAS,
  DELETE,
  GET,
  SET,
  casRequest,
  getRequest,
  keyRequest,
  setRequest,
} = require('./operations');
const { Outcome, PipelineOperation } = require('./pipeline-operation');
const { PipelineSender } = require('./pipeline-sender');
const { Repeats } = require('./repeats');
const { checkSignal, onAbort } = require('./scope');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Kind } from './operations' */
/** @import { Admitted } from './pipeline-operation' */
/** @import { Message } from './wire' */

const WINDOW_OPERATIONS = 4096;
const WINDOW_BYTES = 16 << 20;

/** The failures that nobody had asked for when they happened. A flush reports one of them. */
class Unobserved {
  /** @type {Outcome<unknown>[]} */
  #outcomes = [];
  #dropped = 0;

  get isEmpty() {
    return this.#outcomes.length === 0;
  }

  count() {
    return this.#dropped + this.#outcomes.filter((outcome) => !outcome.observed).length;
  }

  /** @param {Outcome<unknown>} outcome */
  add(outcome) {
    const outcomes = this.#outcomes;
    while (outcomes.at(-1)?.observed) outcomes.pop();
    // A pipeline that is never flushed must not keep every error of a long outage.
    if (outcomes.length === WINDOW_OPERATIONS) {
      const dropped = outcomes.splice(1, WINDOW_OPERATIONS / 2);
      this.#dropped += dropped.filter((each) => !each.observed).length;
    }
    if (!outcome.observed) outcomes.push(outcome);
  }

  /** Returns the first that still nobody has asked for, and forgets all. */
  take() {
    this.#dropped = 0;
    return this.#outcomes.splice(0).find((outcome) => !outcome.observed);
  }
}

/** @implements {api.Pipeline} */
class Pipeline {
  /**
   * From `#queueHead` on, these operations wait for room in the window.
   * @type {PipelineOperation<any>[]}
   */
  #queue = [];
  #queueHead = 0;
  #windowBytes = 0;
  #lastId = 0;
  #unfinished = 0;
  #closing = false;
  /** @type {Set<{lastId: number, left: number, resolve: () => void}>} */
  #flushes = new Set();
  /** @type {(() => void)[]} */
  #awaitingRoom = [];
  #refused = new Unobserved();
  #unknown = new Unobserved();
  #journal;
  #timeoutMs;
  #scope;
  #sender;

  /**
   * @param {Caller} caller
   * @param {Plan} plan
   */
  constructor(caller, plan) {
    this.#journal = caller.journal;
    this.#timeoutMs = plan.timeoutMs;
    this.#scope = plan.scope.child(plan.signal);
    this.#sender = new PipelineSender(caller, this.#scope, {
      resolve: (operation, response) => {
        operation.resolve(operation.kind.resultOf(response, operation.request.key));
        this.#ended(operation);
      },
      reject: (operation, error) => this.#reject(operation, error),
    });
    if (this.#scope.ended) return;
    this.#scope.onEnd(() => {
      const isFlushing = this.#flushes.size > 0;
      const all = [...this.#sender.open, ...this.#queue.splice(0).slice(this.#queueHead)];
      this.#queueHead = 0;
      for (const operation of all) this.#cancel(operation, this.#scope.reason);
      this.#sender.stop();
      // A flush that is under way reports the failures itself.
      if (!plan.signal?.aborted && !isFlushing) this.#warnOfLoss();
      warnAtExit(this.#warnOfLoss, false);
    });
  }

  /** @type {api.Pipeline['get']} */
  get(key, options = {}) {
    return this.#start(GET, options, () => getRequest(key, options));
  }

  /** @type {api.Pipeline['set']} */
  set(key, value, options = {}) {
    return this.#start(SET, options, () => setRequest(key, value, options));
  }

  /** @type {api.Pipeline['compareAndSet']} */
  compareAndSet(key, value, options) {
    return this.#start(CAS, options ?? {}, () => casRequest(key, value, options ?? {}));
  }

  /** @type {api.Pipeline['delete']} */
  delete(key, options = {}) {
    return this.#start(DELETE, options, () => keyRequest(key, options));
  }

  async ready() {
    if (!this.#hasRoom()) await new Promise((resolve) => this.#awaitingRoom.push(() => resolve(0)));
    this.#checkOpen();
  }

  async flush() {
    if (this.#unfinished > 0) {
      await new Promise((resolve) => {
        this.#flushes.add({
          lastId: this.#lastId,
          left: this.#unfinished,
          resolve: () => resolve(0),
        });
      });
    }
    // An `await` of an outcome asks for it only in a later microtask.
    await undefined;
    // A refusal must not hide a write that may have taken effect [L-6].
    const [unknown, refused] = [this.#unknown.take(), this.#refused.take()];
    this.#guardExit();
    await (unknown ?? refused);
  }

  async close() {
    this.#closing = true;
    try {
      await this.flush();
    } finally {
      this.#scope.end(closed('pipeline'));
    }
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }

  #warnOfLoss = () => {
    const count = this.#unfinished + this.#unknown.count() + this.#refused.count();
    if (count === 0) return;
    this.#journal.log(
      'warn',
      `a Rasputin pipeline ends with ${count} unconfirmed operations; ` +
        'await its close before the client or the program ends',
    );
  };

  #guardExit() {
    const due = this.#unfinished > 0 || !this.#unknown.isEmpty || !this.#refused.isEmpty;
    warnAtExit(this.#warnOfLoss, due);
  }

  #checkOpen() {
    this.#scope.check();
    if (this.#closing) throw closed('pipeline');
  }

  /**
   * @template T
   * @param {Kind<T>} kind
   * @param {api.CallOptions} options
   * @param {() => Message} requestOf
   * @returns {Promise<T>}
   */
  #start(kind, options, requestOf) {
    try {
      this.#checkOpen();
      check.options(options);
      check.asPart(options);
      const request = requestOf();
      const timeoutMs = check.positiveDuration(options.timeoutMs, 'timeoutMs') ?? this.#timeoutMs;
      const signal = checkSignal(options.signal);
      if (signal?.aborted) throw signal.reason;
      const operation = new PipelineOperation(++this.#lastId, kind, request, timeoutMs);
      if (signal) operation.detach = onAbort(signal, () => this.#cancel(operation, signal.reason));
      if (++this.#unfinished === 1) this.#guardExit();
      if (this.#hasRoom()) this.#admit(operation);
      else this.#queue.push(operation);
      return operation.outcome;
    } catch (error) {
      return this.#watch(new Outcome((_resolve, reject) => reject(error)), false);
    }
  }

  /** The queue is empty whenever this holds. */
  #hasRoom() {
    return this.#sender.open.size < WINDOW_OPERATIONS && this.#windowBytes < WINDOW_BYTES;
  }

  /** @param {PipelineOperation<any>} operation */
  #admit(operation) {
    operation.repeats = new Repeats(operation.timeoutMs, operation.write);
    this.#windowBytes += operation.bytes;
    this.#sender.add(/** @type {Admitted} */ (operation));
  }

  /**
   * @param {PipelineOperation<any>} operation
   * @param {unknown} reason
   */
  #cancel(operation, reason) {
    const { repeats, stream } = operation;
    this.#reject(operation, repeats ? repeats.errorAfterEnd(reason, stream !== undefined) : reason);
  }

  /**
   * @param {PipelineOperation<any>} operation
   * @param {unknown} error
   */
  #reject(operation, error) {
    if (operation.ended) return;
    // Any other error is the reason of a signal.
    const unknown = error instanceof RasputinError ? error.outcomeUnknown : operation.write;
    this.#watch(operation.outcome, unknown);
    operation.reject(error);
    this.#ended(operation);
  }

  /**
   * Keeps a failing outcome for the next flush, unless somebody asks for it before.
   * @template T
   * @param {Outcome<T>} outcome
   * @param {boolean} unknown
   */
  #watch(outcome, unknown) {
    outcome.silence();
    (unknown ? this.#unknown : this.#refused).add(outcome);
    this.#guardExit();
    return outcome;
  }

  /** @param {PipelineOperation<any>} operation */
  #ended(operation) {
    operation.ended = true;
    operation.detach();
    if (--this.#unfinished === 0) this.#guardExit();
    for (const flush of this.#flushes) {
      if (operation.id > flush.lastId || --flush.left > 0) continue;
      this.#flushes.delete(flush);
      flush.resolve();
    }
    if (operation.repeats === undefined) return;
    this.#windowBytes -= operation.bytes;
    this.#sender.remove(/** @type {Admitted} */ (operation));
    this.#fillWindow();
  }

  #fillWindow() {
    while (this.#queueHead < this.#queue.length && this.#hasRoom()) {
      const operation = this.#queue[this.#queueHead++];
      if (!operation.ended) this.#admit(operation);
    }
    if (this.#queueHead > 0 && 2 * this.#queueHead >= this.#queue.length) {
      this.#queue.splice(0, this.#queueHead);
      this.#queueHead = 0;
    }
    if (this.#awaitingRoom.length > 0 && this.#hasRoom()) {
      for (const resolve of this.#awaitingRoom.splice(0)) resolve();
    }
  }
}

module.exports = { Pipeline };
