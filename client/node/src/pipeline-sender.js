// Sends the operations within a pipeline's window, and repeats them until each has ended [L-11].
// One timer watches all their deadlines, and none runs while the pipeline is idle.
'use strict';

const { ignore } = require('./errors');
const { Failure } = require('./failure');
const { PipelineStream } = require('./pipeline-stream');
const { RequestIds } = require('./request-ids');
const { startTimer } = require('./scope');

/** @import { Caller } from './caller' */
/** @import { OpenRoute, Route } from './cluster' */
/** @import { Admitted } from './pipeline-operation' */
/** @import { Scope } from './scope' */
/** @import { Message } from './wire' */

/**
 * @typedef {object} Ends
 * @property {(operation: Admitted, response: Message) => void} resolve
 * @property {(operation: Admitted, error: unknown) => void} reject
 */

const MESSAGE_OPERATIONS_MAX = 256;
const MESSAGE_BYTES_MAX = 256 << 10;
// The node gets this part of an attempt's time, so that its own verdict arrives before ours.
const NODE_SHARE = 0.9;
// An open stream keeps the process alive, so an idle one is ended.
const IDLE_MAX_MS = 1000;

class PipelineSender {
  /**
   * These operations are within the window, in the order of their ids.
   * @type {Set<Admitted>}
   */
  open = new Set();
  /** @type {Set<Admitted>} */
  #ready = new Set();
  #ids = new RequestIds();
  /** @type {PipelineStream | undefined} */
  #stream;
  #sendDue = false;
  #connecting = false;
  #sentAt = 0;
  #wakeAt = Infinity;
  #stopTimer = ignore;
  #caller;
  #scope;
  #ends;

  /**
   * @param {Caller} caller
   * @param {Scope} scope is that of the pipeline.
   * @param {Ends} ends are told of the end of an operation, and must call `remove`.
   */
  constructor(caller, scope, ends) {
    this.#caller = caller;
    this.#scope = scope;
    this.#ends = ends;
  }

  /** @param {Admitted} operation */
  add(operation) {
    this.open.add(operation);
    this.#ready.add(operation);
    this.#wakeBy(operation.repeats.deadline);
    this.#sendSoon();
  }

  /** @param {Admitted} operation */
  remove(operation) {
    this.open.delete(operation);
    this.#ready.delete(operation);
    operation.stream?.forget(operation);
    operation.request.requestId?.end();
    if (this.#ready.size > 0) this.#sendSoon();
    if (this.open.size === 0) this.#wakeBy(this.#sentAt + IDLE_MAX_MS);
  }

  /** Ends the stream and the timer. No operation may be open. */
  stop() {
    this.#stopTimer();
    this.#stream?.retire();
  }

  /** All that is started in one turn of the event loop goes out together. */
  #sendSoon() {
    if (this.#sendDue) return;
    this.#sendDue = true;
    setImmediate(() => {
      this.#sendDue = false;
      this.#sendReady();
    });
  }

  #sendReady() {
    const stream = this.#ready.size > 0 && !this.#connecting && this.#currentStream();
    if (!stream) return;
    const now = performance.now();
    /** @type {Admitted[]} */
    let message = [];
    let bytes = 0;
    for (const operation of this.#ready) {
      const needsId = operation.write && !operation.request.requestId;
      if (needsId && !this.#ids.hasRoom()) continue;
      if (!operation.repeats.begin(stream.route.credentials, now)) {
        this.#ends.reject(operation, operation.repeats.error());
        continue;
      }
      if (
        message.length === MESSAGE_OPERATIONS_MAX ||
        bytes + operation.bytes > MESSAGE_BYTES_MAX
      ) {
        this.#send(stream, message, now);
        message = [];
        bytes = 0;
      }
      if (needsId) operation.request.requestId = this.#ids.begin();
      this.#ready.delete(operation);
      message.push(operation);
      bytes += operation.bytes;
    }
    this.#send(stream, message, now);
  }

  /**
   * @param {PipelineStream} stream
   * @param {Admitted[]} message
   * @param {number} now
   */
  #send(stream, message, now) {
    if (message.length === 0) return;
    let deadline = now;
    for (const { repeats } of message) deadline = Math.max(deadline, repeats.deadline);
    stream.send(message, NODE_SHARE * Math.min(this.#caller.attemptMs, deadline - now), now);
    this.#sentAt = now;
    this.#wakeBy(now + this.#caller.attemptMs);
  }

  /** Returns a stream to the client's present node, or begins to connect to it. */
  #currentStream() {
    const { cluster } = this.#caller;
    if (this.#stream?.open && cluster.isCurrent(this.#stream.route)) return this.#stream;
    this.#stream?.retire();
    this.#stream = undefined;
    const [first] = this.#ready;
    const route = cluster.route(true, first.repeats.refusedBy);
    if (route.link === undefined) {
      this.#connect(route, first.repeats.deadline - performance.now());
      return undefined;
    }
    try {
      this.#stream = new PipelineStream(/** @type {OpenRoute} */ (route), {
        succeeded: (operation, response) => {
          this.#caller.journal.answered(operation.repeats);
          this.#ends.resolve(operation, response);
        },
        failed: (operation, used, failure) => this.#failed(operation, used, failure),
      });
    } catch (error) {
      // An interceptor has thrown, and no caller is on the stack.
      for (const operation of [...this.#ready]) this.#ends.reject(operation, error);
    }
    return this.#stream;
  }

  /**
   * @param {Route} route
   * @param {number} leftMs The wait ends before that, so that the error can name its cause.
   */
  async #connect(route, leftMs) {
    this.#connecting = true;
    try {
      await this.#caller.cluster.connect(route, NODE_SHARE * leftMs, this.#scope);
    } catch (failure) {
      if (!(failure instanceof Failure)) return;
      for (const operation of [...this.#ready]) this.#failed(operation, route, failure);
    } finally {
      this.#connecting = false;
      this.#sendSoon();
    }
  }

  /**
   * @param {Admitted} operation
   * @param {Route} route
   * @param {Failure} failure
   */
  #failed(operation, route, failure) {
    const wait = this.#caller.cluster.afterFailure(operation.repeats, route, failure);
    if (wait === undefined) return this.#ends.reject(operation, operation.repeats.error());
    this.#ready.delete(operation);
    operation.repeatAt = performance.now() + wait;
    this.#wakeBy(operation.repeatAt);
  }

  /** @param {number} time */
  #wakeBy(time) {
    if (time >= this.#wakeAt || this.#scope.ended) return;
    this.#stopTimer();
    this.#wakeAt = time;
    this.#stopTimer = startTimer(time - performance.now(), () => this.#wake());
  }

  #wake() {
    const now = performance.now();
    let next = Infinity;
    this.#wakeAt = Infinity;
    for (const operation of this.open) next = Math.min(next, this.#inspect(operation, now));
    if (this.open.size > 0) this.#wakeBy(next);
    else if (this.#stream && now < this.#sentAt + IDLE_MAX_MS)
      this.#wakeBy(this.#sentAt + IDLE_MAX_MS);
    else this.#stream?.retire();
  }

  /**
   * Does what is due for an operation, and returns when it must be looked at again.
   * @param {Admitted} operation
   * @param {number} now
   */
  #inspect(operation, now) {
    const { stream, repeats } = operation;
    if (stream && now >= operation.sentAt + this.#caller.attemptMs) {
      stream.break(Failure.ofSilence());
    } else if (stream && now >= repeats.deadline) {
      stream.forget(operation);
      this.#failed(operation, stream.route, Failure.ofSilence());
    } else if (now >= repeats.deadline) {
      this.#ends.reject(operation, repeats.error());
    } else if (operation.repeatAt !== 0 && now >= operation.repeatAt) {
      operation.repeatAt = 0;
      this.#ready.add(operation);
      this.#sendSoon();
    }
    if (operation.ended) return Infinity;
    const due = operation.stream ? operation.sentAt + this.#caller.attemptMs : operation.repeatAt;
    return Math.min(due || Infinity, repeats.deadline);
  }
}

module.exports = { PipelineSender };
