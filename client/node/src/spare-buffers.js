// Encodes requests that carry the data of an object into buffers that are used again. V8 answers
// every few MiB of new buffers with a full collection, which costs more than all the copying.
'use strict';

const { Writer } = require('protobufjs');

/** @import { Message, Method } from './wire' */

// A piece of the default size fits, with the longest name and the other fields.
const BUFFER_BYTES = (1 << 20) + (16 << 10);
const DATA_BYTES_MIN = 64 << 10;
const SPARES_MAX = 16;
// A client that has put nothing for this long holds no buffer.
const IDLE_MS = 5000;
// This is the tag of `data` in PutRequest and in PutPieceRequest.
const DATA_TAG = (4 << 3) | 2;

class SpareBuffers {
  /** @type {Buffer[]} */
  #spares = [];
  /** @type {NodeJS.Timeout | undefined} */
  #idle;

  /**
   * Makes one call with a method whose request lies in a spare buffer.
   * @param {Method} method
   * @param {(method: Method) => Promise<Message>} call
   */
  async lend(method, call) {
    /** @type {Buffer | undefined} */
    let buffer;
    const encode = (/** @type {Message} */ request) => {
      const { data } = request;
      if (data.length < DATA_BYTES_MIN) return method.encode(request);
      const parts = [
        method.encode({ ...request, data: undefined }),
        Writer.create().uint32(DATA_TAG).uint32(data.length).finish(),
        data,
      ];
      if (parts.reduce((sum, part) => sum + part.length, 0) > BUFFER_BYTES) {
        return Buffer.concat(parts);
      }
      buffer = this.#spares.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES);
      let size = 0;
      for (const part of parts) {
        buffer.set(part, size);
        size += part.length;
      }
      return buffer.subarray(0, size);
    };
    const response = await call({ ...method, encode });
    // Only an answer proves that gRPC has finished with the bytes.
    if (buffer) this.#keep(buffer);
    return response;
  }

  /** @param {Buffer} buffer */
  #keep(buffer) {
    if (this.#spares.length < SPARES_MAX) this.#spares.push(buffer);
    clearTimeout(this.#idle);
    this.#idle = setTimeout(() => this.#spares.splice(0), IDLE_MS).unref();
  }
}

module.exports = { SpareBuffers };
