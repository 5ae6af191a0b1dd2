// The pipeline as users see it: its window, the queue before that, and flushing [L-11].
'use strict';

const check = require('./arguments');
const { RasputinError, closed } = require('./errors');
const { warnAtExit } = require('./exit');
const { REFUSE, guard } = require('./guard');
const { KeyOrder, behindFailure } = require('./key-order');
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
const { onAbort } = require('./scope');
const { UnreadErrors } = require('./unread-errors');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Kind } from './operations' */
/** @import { Admitted } from './pipeline-operation' */
/** @import { Message } from './wire' */

const WINDOW_OPERATIONS = 4096;
const WINDOW_BYTES = 16 << 20;

/**
 * Returns a copy of a GetResponse, because a program may change the value that it has got.
 * @param {Message} response
 */
function copyOf(response) {
  return Object.assign(Object.create(response), { value: Buffer.from(response.value) });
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
  #unread = new UnreadErrors();
  #caller;
  #order;
  #timeoutMs;
  #scope;
  #sender;

  /**
   * @param {Caller} caller
   * @param {Plan} plan
   * @param {boolean} ordered
   */
  constructor(caller, plan, ordered) {
    this.#caller = caller;
    this.#order = ordered ? new KeyOrder() : undefined;
    this.#timeoutMs = plan.timeoutMs;
    this.#scope = plan.scope.child(plan.signal);
    this.#sender = new PipelineSender(caller, this.#scope, {
      resolve: (operation, response) => this.#resolve(operation, response),
      reject: (operation, error) => this.#reject(operation, error),
    });
    if (this.#scope.ended) return;
    this.#scope.onEnd(() => {
      const all = [...this.#sender.open, ...this.#queue.splice(0).slice(this.#queueHead)];
      this.#queueHead = 0;
      // They all fail for the same reason.
      this.#order = undefined;
      for (const operation of all) this.#cancel(operation, this.#scope.reason);
      this.#sender.stop();
      // The program knows of its own signal.
      if (plan.signal?.aborted) warnAtExit(this.#warnOfLoss, false);
    });
  }

  /** @type {api.Pipeline['get']} */
  get(key, options = {}) {
    return this.#start(GET, key, options, () => getRequest(key, options));
  }

  /** @type {api.Pipeline['set']} */
  set(key, value, options = {}) {
    return this.#start(SET, key, options, () => setRequest(key, value, options));
  }

  /** @type {api.Pipeline['compareAndSet']} */
  compareAndSet(key, value, options) {
    return this.#start(CAS, key, options, () => casRequest(key, value, options));
  }

  /** @type {api.Pipeline['delete']} */
  delete(key, options = {}) {
    return this.#start(DELETE, key, options, () => keyRequest(key, options));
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
    try {
      this.#unread.report();
    } finally {
      this.#noteWork();
    }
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

  /**
   * A call that is refused at once counts like any other failure.
   * @param {unknown} error
   * @returns {Promise<never>}
   */
  [REFUSE](error) {
    /** @type {Outcome<never>} */
    const outcome = new Outcome((_resolve, reject) => reject(error));
    this.#watch(outcome, error, false);
    return outcome;
  }

  #closeWithClient = () => this.close();

  #warnOfLoss = () => {
    const { error, count } = this.#unread.peek();
    if (this.#unfinished + count === 0) return;
    const code = error instanceof RasputinError ? `${error.reason ?? error.code}, ` : '';
    const first = count > 0 ? `; the first error is ${code}${error}` : '';
    this.#caller.journal.log(
      'warn',
      `a Rasputin pipeline ends with ${this.#unfinished + count} unconfirmed operations; ` +
        `await its close before the program ends${first}`,
    );
  };

  /** Tells the client and the process whether their end concerns this pipeline. */
  #noteWork() {
    const due = this.#unfinished > 0 || !this.#unread.isEmpty;
    warnAtExit(this.#warnOfLoss, due);
    if (due) this.#caller.closers.add(this.#closeWithClient);
    else this.#caller.closers.delete(this.#closeWithClient);
  }

  #checkOpen() {
    this.#scope.check();
    if (this.#caller.closing) throw closed('client');
    if (this.#closing) throw closed('pipeline');
  }

  /**
   * @template T
   * @param {Kind<T>} kind
   * @param {api.Bytes} key
   * @param {api.CallOptions & api.Idempotent} options
   * @param {() => Message} requestOf
   * @returns {Promise<T>}
   */
  #start(kind, key, options, requestOf) {
    try {
      this.#checkOpen();
      const request = requestOf();
      request.idempotencyKey = check.idempotencyKey(options);
      const timeoutMs = check.positiveDuration(options.timeoutMs, 'timeoutMs') ?? this.#timeoutMs;
      const { signal } = options;
      if (signal?.aborted) throw signal.reason;
      const operation = new PipelineOperation(++this.#lastId, kind, request, timeoutMs);
      this.#order?.enter(operation, key);
      operation.signal = signal;
      if (signal) operation.detach = onAbort(signal, () => this.#cancel(operation, signal.reason));
      if (++this.#unfinished === 1) this.#noteWork();
      if (this.#hasRoom()) this.#admit(operation);
      else this.#queue.push(operation);
      return operation.outcome;
    } catch (error) {
      return this[REFUSE](error);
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
    const error = repeats ? repeats.errorAfterEnd(reason, stream !== undefined) : reason;
    this.#reject(operation, error);
  }

  /**
   * @param {PipelineOperation<any>} operation
   * @param {Message} response
   */
  #resolve(operation, response) {
    operation.resolve(operation.kind.resultOf(response, operation.request.key));
    if (operation.behind?.rides && this.#order) {
      for (const rider of this.#order.followers(operation, true)) {
        rider.resolve(GET.resultOf(copyOf(response), rider.request.key));
        this.#ended(rider);
      }
    }
    operation.behind?.advance(performance.now());
    this.#ended(operation);
  }

  /**
   * Fails an operation, and those that depend on it [L-38].
   * @param {PipelineOperation<any>} operation
   * @param {unknown} error
   */
  #reject(operation, error) {
    if (operation.ended) return;
    const { write, repeats, stream } = operation;
    const unknown = write && (repeats?.unknown === true || stream !== undefined);
    this.#fail(operation, error, unknown);
    if (unknown) this.#order?.bar(operation, error);
    // The gets that share a request have their own timeouts and signals, but share a refusal.
    if (write || repeats?.last?.verdict.repeat === 'no') {
      const followers = this.#order?.followers(operation, !write) ?? [];
      const shared = write && followers.length > 0 ? behindFailure(error) : error;
      for (const each of followers) {
        this.#fail(each, each.signal?.aborted ? each.signal.reason : shared, false);
        this.#ended(each);
      }
    }
    this.#ended(operation);
  }

  /**
   * @param {PipelineOperation<any>} operation
   * @param {unknown} error
   * @param {boolean} unknown
   */
  #fail(operation, error, unknown) {
    this.#watch(operation.outcome, error, unknown);
    operation.reject(error);
  }

  /**
   * Keeps a failure for the next flush, unless somebody asks for it before.
   * @param {Outcome<any>} outcome
   * @param {unknown} error
   * @param {boolean} unknown
   */
  #watch(outcome, error, unknown) {
    outcome.silence();
    this.#unread.add({ outcome, error }, unknown);
    this.#noteWork();
  }

  /** @param {PipelineOperation<any>} operation */
  #ended(operation) {
    operation.ended = true;
    operation.detach();
    if (--this.#unfinished === 0) this.#noteWork();
    for (const flush of this.#flushes) {
      if (operation.id > flush.lastId || --flush.left > 0) continue;
      this.#flushes.delete(flush);
      flush.resolve();
    }
    const next = this.#order?.leave(operation);
    if (next?.repeats) this.#sender.release(/** @type {Admitted} */ (next));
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

guard(Pipeline, 'Pipeline');

module.exports = { Pipeline };
