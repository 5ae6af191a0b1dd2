// One operation of a pipeline, and the promise of its result.
'use strict';

const { ignore } = require('./errors');
const { GET } = require('./operations');

/** @import { Kind } from './operations' */
/** @import { PipelineStream } from './pipeline-stream' */
/** @import { Repeats } from './repeats' */
/** @import { Message } from './wire' */

// An operation takes about so much in a message beside its key and values.
const OVERHEAD_BYTES = 64;

/**
 * A promise that knows whether anybody has asked for its outcome. Users may drop the promises of a
 * pipeline. A failure must then neither end the process nor go unnoticed, so `flush` reports it.
 * @template T
 * @extends {Promise<T>}
 */
class Outcome extends Promise {
  observed = false;

  /** @override */
  static get [Symbol.species]() {
    return Promise;
  }

  /**
   * @template [A=T]
   * @template [B=never]
   * @param {((value: T) => A | PromiseLike<A>) | null} [onResult]
   * @param {((error: any) => B | PromiseLike<B>) | null} [onError]
   * @returns {Promise<A | B>}
   * @override
   */
  // biome-ignore lint/suspicious/noThenProperty: This class is a promise.
  then(onResult, onError) {
    this.observed = true;
    return super.then(onResult, onError);
  }

  /** Keeps Node from reporting the rejection as unhandled. */
  silence() {
    super.then(undefined, ignore);
  }
}

/** @template T */
class PipelineOperation {
  /** @type {(result: T) => void} */
  resolve = ignore;
  /** @type {(error: unknown) => void} */
  reject = ignore;
  ended = false;
  /** The operation goes out as soon as a stream takes it. */
  ready = false;
  /**
   * It is set once the operation is within the window, where its timeout runs.
   * @type {Repeats | undefined}
   */
  repeats;
  /**
   * This stream owes the result.
   * @type {PipelineStream | undefined}
   */
  stream;
  sentAt = 0;
  /** The operation waits for its next attempt until this time, unless it is 0. */
  repeatAt = 0;
  /** This stops listening to the operation's signal. */
  detach = ignore;
  /** @type {AbortSignal | undefined} */
  signal;
  /** This names the collection and the key, for KeyOrder. */
  place = '';
  /**
   * The operation is not sent before this one has ended [L-38].
   * @type {PipelineOperation<any> | undefined}
   */
  ahead;
  /** @type {PipelineOperation<any> | undefined} */
  behind;
  /** This get takes the answer to the one ahead. */
  rides = false;
  /** An operation ahead has succeeded at this time, unless it is 0. */
  advancedAt = 0;

  /**
   * @param {number} id rises with each operation of the pipeline.
   * @param {Kind<T>} kind
   * @param {Message} request
   * @param {number} timeoutMs
   */
  constructor(id, kind, request, timeoutMs) {
    this.id = id;
    this.kind = kind;
    this.request = request;
    this.timeoutMs = timeoutMs;
    this.write = kind.field !== GET.field;
    this.bytes =
      OVERHEAD_BYTES +
      request.key.length +
      (request.value?.length ?? 0) +
      (request.expectedValue?.length ?? 0);
    /** @type {Outcome<T>} */
    this.outcome = new Outcome((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  /**
   * Lets the timeout begin anew, so that a busy key does not time out while it advances.
   * @param {number} time is that of a success ahead.
   */
  advance(time) {
    if (time <= this.advancedAt) return;
    this.advancedAt = time;
    const { repeats } = this;
    if (repeats) repeats.deadline = Math.max(repeats.deadline, time + this.timeoutMs);
  }
}

/** @typedef {PipelineOperation<any> & {repeats: Repeats}} Admitted */

module.exports = { Outcome, PipelineOperation };
