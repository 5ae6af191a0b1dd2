// Cuts the bytes of an upload into pieces, whether they come from memory or from a stream.
'use strict';

const { types } = require('node:util');
const check = require('./arguments');
const { ignore, invalid } = require('./errors');
const { SourceFile } = require('./source-file');
const { take } = require('./spent');
const { EMPTY } = require('./wire');

/** @import { Bytes } from '../types' */
/** @import { Scope } from './scope' */

class ByteSource {
  /**
   * These bytes come next. The source may use their memory again once it is asked for more.
   * @type {Uint8Array}
   */
  #rest = EMPTY;
  /** @type {AsyncIterator<Bytes> | Iterator<Bytes> | undefined} */
  #chunks;
  /** @type {any} */
  #data;
  /** @type {SourceFile | undefined} */
  #file;

  /** @param {any} data holds bytes, or is an iterable of them. */
  constructor(data) {
    if (typeof data === 'string' || types.isUint8Array(data)) {
      this.#rest = check.bytes(data, 'the data');
      return;
    }
    take(data, 'the data');
    if (types.isSet(data) || types.isMap(data)) {
      throw invalid('a Set or a Map is no source of bytes; pass an array of chunks, or a text');
    }
    this.#data = data;
    this.#file = SourceFile.of(data);
    this.#chunks = (data[Symbol.asyncIterator] ?? data[Symbol.iterator]).call(data);
  }

  /** This is the size of a file after the first read, or else 0. */
  get size() {
    return this.#file?.size ?? 0;
  }

  /** After the first read, this says whether a source without any byte is meant to be empty. */
  get mayBeEmpty() {
    return this.#data === undefined || this.#file?.isEmpty === true;
  }

  /**
   * Returns `size` bytes, or fewer at the end.
   * @param {number} size
   * @param {Scope} scope
   * @returns {Promise<Uint8Array>}
   */
  async read(size, scope) {
    if (!this.#chunks) return this.#take(size);
    const piece = Buffer.allocUnsafe(size);
    let filled = 0;
    while (filled < size && (this.#rest.length > 0 || (await this.#pull(scope)))) {
      const part = this.#take(size - filled);
      piece.set(part, filled);
      filled += part.length;
    }
    return piece.subarray(0, filled);
  }

  /**
   * Puts back what `read` has returned last.
   * @param {Uint8Array} piece
   */
  unread(piece) {
    const end = piece.byteOffset + piece.length;
    const adjoins = piece.buffer === this.#rest.buffer && end === this.#rest.byteOffset;
    this.#rest = adjoins
      ? new Uint8Array(piece.buffer, piece.byteOffset, piece.length + this.#rest.length)
      : Buffer.concat([piece, this.#rest]);
  }

  /**
   * Rejects if the source is a file that no longer has the bytes that were read.
   * @param {number} crc is their CRC-32C.
   */
  async checkUnchanged(crc) {
    await this.#file?.checkUnchanged(crc);
  }

  /** Releases a source that was not read to its end. It does not wait, as the source may hang. */
  close() {
    const chunks = this.#chunks;
    if (!chunks) return;
    this.#data.on?.('error', ignore);
    this.#data.destroy?.();
    Promise.resolve()
      .then(() => chunks.return?.())
      .catch(ignore);
  }

  /** @param {number} size */
  #take(size) {
    const part = this.#rest.subarray(0, size);
    this.#rest = this.#rest.subarray(part.length);
    return part;
  }

  /** @param {Scope} scope */
  async #pull(scope) {
    const step = this.#chunks && (await scope.race(this.#chunks.next()));
    if (!step || step.done) {
      this.#chunks = undefined;
      return false;
    }
    this.#rest = types.isUint8Array(step.value) ? step.value : check.bytes(step.value, 'a chunk');
    return true;
  }
}

module.exports = { ByteSource };
