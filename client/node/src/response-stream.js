// Reads the answers of one streaming call on request. gRPC reads only a few messages ahead, so a
// slow reader holds the node back.
'use strict';

const { ignore } = require('./errors');
const { Failure } = require('./failure');
const { startTimer } = require('./scope');

/** @import { OpenRoute } from './cluster' */
/** @import { Scope } from './scope' */
/** @import { Message, Method } from './wire' */

class ResponseStream {
  /** @type {import('@grpc/grpc-js').StatusObject | undefined} */
  #status;
  #wake = ignore;
  #call;
  #scope;

  /**
   * Begins the call. It stays open until `close`, or until the scope ends.
   * @param {OpenRoute} route
   * @param {Method} method
   * @param {Buffer} request
   * @param {number} ms is `Infinity` for a call that may last for ever.
   * @param {Scope} scope
   */
  constructor(route, method, request, ms, scope) {
    scope.check();
    const lasting = Number(ms === Infinity);
    this.route = route;
    this.#scope = scope.child();
    this.#call = route.link.serverStream(method, request, route.credentials, ms);
    this.#call.on('readable', () => this.#wake());
    this.#call.on('status', (status) => {
      route.link.lasting -= lasting;
      this.#status = status;
      this.#wake();
    });
    route.link.lasting += lasting;
    this.#scope.onEnd(() => {
      this.#call.cancel();
      this.#wake();
    });
  }

  /**
   * Returns the next answer, or `undefined` at the end. It throws a Failure if the stream breaks.
   * @param {number} silenceMs
   * @returns {Promise<Message | undefined>}
   */
  async read(silenceMs = Infinity) {
    const until = performance.now() + silenceMs;
    for (;;) {
      this.#scope.check();
      const response = this.#call.read();
      if (response !== null) return response;
      if (this.#status?.code === 0) return undefined;
      if (this.#status) throw Failure.ofStatus(this.#status);
      const leftMs = until - performance.now();
      if (leftMs <= 0) throw Failure.ofSilence();
      const stop = startTimer(leftMs, () => this.#wake());
      await new Promise((resolve) => {
        this.#wake = () => resolve(undefined);
      });
      stop();
    }
  }

  /**
   * Returns the next answer of a stream that must not end yet.
   * @param {number} silenceMs
   */
  async readMore(silenceMs) {
    const response = await this.read(silenceMs);
    if (response === undefined) throw Failure.ofEarlyEnd();
    return response;
  }

  close() {
    this.#scope.end();
  }
}

module.exports = { ResponseStream };
