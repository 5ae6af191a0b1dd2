// Sends the operations within a pipeline's window, and repeats them until each has ended [L-11].
// One timer watches all their deadlines, and none runs while the pipeline is idle.
'use strict';

const { LASTING_CALLS_MAX } = require('./endpoint');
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
  /**
   * This has all operations that are `ready`, and until the next sending some that were.
   * @type {Admitted[]}
   */
  #ready = [];
  #ids = new RequestIds();
  /**
   * This stream leads to the endpoints. It takes all repeats, and what no leader takes [L-17].
   * @type {PipelineStream | undefined}
   */
  #stream;
  /** @type {Map<OpenRoute, PipelineStream>} */
  #toLeaders = new Map();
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
    this.#wakeBy(operation.repeats.deadline);
    if (!operation.ahead) this.release(operation);
  }

  /**
   * Sends an open operation that no longer waits for another, or for its repeat.
   * @param {Admitted} operation
   */
  release(operation) {
    operation.ready = true;
    this.#ready.push(operation);
    this.#sendSoon();
  }

  /** @param {Admitted} operation */
  remove(operation) {
    this.open.delete(operation);
    operation.ready = false;
    operation.stream?.forget(operation);
    operation.request.requestId?.end();
    if (this.#ready.length > 0) this.#sendSoon();
    if (this.open.size === 0) this.#wakeBy(this.#sentAt + IDLE_MAX_MS);
  }

  /** Ends the streams and the timer. No operation may be open. */
  stop() {
    this.#stopTimer();
    this.#retireStreams();
  }

  #retireStreams() {
    for (const stream of [this.#stream, ...this.#toLeaders.values()]) stream?.retire();
    this.#stream = undefined;
    this.#toLeaders.clear();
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

  #stillReady() {
    return this.#ready.filter((operation) => operation.ready);
  }

  #sendReady() {
    const now = performance.now();
    /** @type {Map<PipelineStream, {operations: Admitted[], bytes: number}>} */
    const messages = new Map();
    /** @type {PipelineStream | null | undefined} It is null if there is none for now. */
    let usual = this.#connecting ? null : undefined;
    for (const operation of this.#ready) {
      if (!operation.ready) continue;
      const needsId = operation.write && !operation.request.requestId;
      if (needsId && !this.#ids.hasRoom()) continue;
      let stream = this.#leaderStream(operation);
      if (!stream && usual === undefined) usual = this.#currentStream(operation) ?? null;
      stream ??= usual ?? undefined;
      if (!stream) continue;
      if (!operation.repeats.begin(stream.route.credentials, now)) {
        this.#ends.reject(operation, operation.repeats.error());
        continue;
      }
      let message = messages.get(stream);
      if (
        message === undefined ||
        message.operations.length === MESSAGE_OPERATIONS_MAX ||
        message.bytes + operation.bytes > MESSAGE_BYTES_MAX
      ) {
        if (message) this.#send(stream, message.operations, now);
        message = { operations: [], bytes: 0 };
        messages.set(stream, message);
      }
      if (needsId) operation.request.requestId = this.#ids.begin();
      operation.ready = false;
      message.operations.push(operation);
      message.bytes += operation.bytes;
    }
    this.#ready = this.#stillReady();
    for (const [stream, { operations }] of messages) this.#send(stream, operations, now);
  }

  /**
   * @param {PipelineStream} stream
   * @param {Admitted[]} message
   * @param {number} now
   */
  #send(stream, message, now) {
    let deadline = now;
    for (const { repeats } of message) deadline = Math.max(deadline, repeats.deadline);
    stream.send(message, NODE_SHARE * Math.min(this.#caller.attemptMs, deadline - now), now);
    this.#sentAt = now;
    this.#wakeBy(now + this.#caller.attemptMs);
  }

  /**
   * Returns a stream to the leader for a first attempt, if there is a connection with room for one.
   * @param {Admitted} operation
   */
  #leaderStream({ repeats, request }) {
    const { leaders } = this.#caller;
    const route = repeats.last ? undefined : leaders?.find(request);
    if (!leaders || !route) return undefined;
    const known = this.#toLeaders.get(route);
    if (known?.open) return known;
    for (const [other, stream] of this.#toLeaders) {
      if (stream.open && leaders.serves(other)) continue;
      stream.retire();
      this.#toLeaders.delete(other);
    }
    if (route.link.lasting >= LASTING_CALLS_MAX) return undefined;
    try {
      this.#toLeaders.set(route, this.#openStream(route));
    } catch {
      // An interceptor has thrown. If it does so for the endpoints too, the operations end.
    }
    return this.#toLeaders.get(route);
  }

  /** @param {OpenRoute} route */
  #openStream(route) {
    return new PipelineStream(route, {
      succeeded: (operation, response) => {
        this.#caller.journal.answered(operation.repeats);
        this.#ends.resolve(operation, response);
      },
      failed: (operation, used, failure) => this.#failed(operation, used, failure),
    });
  }

  /**
   * Returns a stream to the client's present node, or begins to connect to it.
   * @param {Admitted} first is the first operation that needs it.
   */
  #currentStream(first) {
    const { cluster } = this.#caller;
    if (this.#stream?.open && cluster.isCurrent(this.#stream.route)) return this.#stream;
    this.#stream?.retire();
    this.#stream = undefined;
    const route = cluster.route(true, first.repeats.refusedBy);
    if (route.link === undefined) {
      this.#connect(route, first.repeats.deadline - performance.now());
      return undefined;
    }
    try {
      this.#stream = this.#openStream(/** @type {OpenRoute} */ (route));
    } catch (error) {
      // An interceptor has thrown, and no caller is on the stack.
      for (const operation of this.#stillReady()) this.#ends.reject(operation, error);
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
      for (const operation of this.#stillReady()) this.#failed(operation, route, failure);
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
    operation.ready = false;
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
    else if (now < this.#sentAt + IDLE_MAX_MS && (this.#stream || this.#toLeaders.size > 0))
      this.#wakeBy(this.#sentAt + IDLE_MAX_MS);
    else this.#retireStreams();
  }

  /**
   * Does what is due for an operation, and returns when it must be looked at again.
   * @param {Admitted} operation
   * @param {number} now
   */
  #inspect(operation, now) {
    const { stream, repeats, ahead } = operation;
    // The one ahead has a lower id, so it was inspected before.
    if (ahead) operation.advance(ahead.advancedAt);
    if (stream && now >= operation.sentAt + this.#caller.attemptMs) {
      stream.break(Failure.ofSilence());
    } else if (stream && now >= repeats.deadline) {
      stream.forget(operation);
      this.#failed(operation, stream.route, Failure.ofSilence());
    } else if (now >= repeats.deadline) {
      this.#ends.reject(operation, repeats.error());
    } else if (operation.repeatAt !== 0 && now >= operation.repeatAt) {
      operation.repeatAt = 0;
      this.release(operation);
    }
    if (operation.ended) return Infinity;
    const due = operation.stream ? operation.sentAt + this.#caller.attemptMs : operation.repeatAt;
    return Math.min(due || Infinity, repeats.deadline);
  }
}

module.exports = { PipelineSender };
