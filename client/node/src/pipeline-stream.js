// One stream of a pipeline, with the operations whose results it owes.
'use strict';

const { Failure } = require('./failure');
const { kv } = require('./operations');
const { toNumber } = require('./wire');

/** @import { OpenRoute } from './cluster' */
/** @import { Admitted } from './pipeline-operation' */
/** @import { Message } from './wire' */

/**
 * @typedef {object} Receiver
 * @property {(operation: Admitted, response: Message) => void} succeeded
 * @property {(operation: Admitted, route: OpenRoute, failure: Failure) => void} failed
 */

class PipelineStream {
  /** The stream takes further operations. */
  open = true;
  /** @type {Map<number, Admitted>} */
  #owed = new Map();
  #call;
  #receiver;

  /**
   * @param {OpenRoute} route
   * @param {Receiver} receiver
   */
  constructor(route, receiver) {
    this.route = route;
    this.#receiver = receiver;
    this.#call = route.link.duplexStream(kv.Pipeline, route.credentials);
    route.link.lasting++;
    this.#call.on('data', (response) => this.#receive(response.results));
    this.#call.once('status', (status) => {
      route.link.lasting--;
      this.break(Failure.ofPipeline(status));
    });
  }

  /**
   * @param {Admitted[]} operations
   * @param {number} timeoutMs is the time that the node has for them.
   * @param {number} now
   */
  send(operations, timeoutMs, now) {
    for (const operation of operations) {
      operation.stream = this;
      operation.sentAt = now;
      this.#owed.set(operation.id, operation);
    }
    this.#call.write({
      operations: operations.map(({ id, kind, request }) => ({ id, [kind.field]: request })),
      timeoutMs: Math.ceil(Math.min(timeoutMs, 2 ** 31)),
    });
  }

  /** @param {Message[]} results */
  #receive(results) {
    this.route.link.answered = true;
    for (const result of results) {
      const operation = this.#owed.get(toNumber(result.id));
      if (operation === undefined) continue;
      this.forget(operation);
      const response = result[operation.kind.field];
      if (response) {
        this.#receiver.succeeded(operation, response);
      } else {
        const failure = result.error ? Failure.ofOperation(result.error) : Failure.ofEarlyEnd();
        this.#receiver.failed(operation, this.route, failure);
      }
    }
  }

  /**
   * Stops waiting for the result of an operation.
   * @param {{id: number, stream: unknown}} operation
   */
  forget(operation) {
    operation.stream = undefined;
    this.#owed.delete(operation.id);
    if (!this.open) this.retire();
  }

  /** Takes no further operations, and ends the stream when it owes nothing. */
  retire() {
    this.open = false;
    if (this.#owed.size === 0) this.#call.cancel();
  }

  /**
   * Ends the stream. The attempts of all its operations fail.
   * @param {Failure} failure
   */
  break(failure) {
    this.retire();
    for (const operation of this.#owed.values()) {
      this.forget(operation);
      this.#receiver.failed(operation, this.route, failure);
    }
  }
}

module.exports = { PipelineStream };
