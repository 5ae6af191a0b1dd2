// Ends the stream of a file at its initial length, and notices if those bytes change meanwhile.
'use strict';

const fs = require('node:fs');
const { crc32c } = require('./checksums');
const { ignore, unmet } = require('./errors');

class SourceFile {
  /** The file had the size 0 when it was opened. */
  isEmpty = false;
  /** @type {fs.BigIntStats | undefined} */
  #first;
  /** @type {fs.BigIntStats | undefined} */
  #last;
  /** @type {any} */
  #stream;
  /** The position of the first byte is known only for a new stream that has opened the file. */
  #isFresh;

  /**
   * Returns nothing unless `data` is a stream that reads a file to its end.
   * @param {any} data
   */
  static of(data) {
    const readsToEnd = data?.end === Number.POSITIVE_INFINITY;
    return data instanceof fs.ReadStream && readsToEnd ? new SourceFile(data) : undefined;
  }

  /** @param {any} stream */
  constructor(stream) {
    this.#stream = stream;
    this.#isFresh = stream.path !== undefined && stream.bytesRead === 0 && !stream.readableEncoding;
    const begin = () => {
      const state = this.#state();
      this.isEmpty = state?.size === 0n;
      // The files of /proc have content but no size.
      if (!state || state.size <= (stream.start ?? 0)) return;
      this.#first = state;
      stream.end = Number(state.size) - 1;
    };
    if (stream.pending) stream.prependOnceListener('open', begin);
    else begin();
    // The stream closes its file right after this event.
    stream.prependOnceListener('end', () => {
      this.#last = this.#state();
    });
  }

  /** This is the number of bytes, or 0 if it is not known. */
  get size() {
    const known = this.#isFresh && this.#first;
    return known ? Math.max(Number(known.size) - (this.#stream.start ?? 0), 0) : 0;
  }

  /**
   * Throws if the file has changed other than by growing.
   * @param {number} crc is the CRC-32C of all that the stream gave.
   */
  async checkUnchanged(crc) {
    const [first, last] = [this.#first, this.#last];
    if (!first || !last || (first.size === last.size && first.mtimeNs === last.mtimeNs)) return;
    if (last.size > first.size && !(await this.#wasRewritten(first, crc))) return;
    throw unmet(
      'the file has changed while it was read, and nothing was stored; put it again when its ' +
        'writer has finished, or put a copy',
    );
  }

  /**
   * Reads a longer file again. The stream has closed it, so it must still have its name for that.
   * @param {fs.BigIntStats} first
   * @param {number} crc
   */
  async #wasRewritten(first, crc) {
    const { path, start, end } = this.#stream;
    const now = this.#isFresh && (await fs.promises.stat(path, { bigint: true }).catch(ignore));
    if (!now || now.ino !== first.ino) return false;
    let again = 0;
    for await (const chunk of fs.createReadStream(path, { start, end })) {
      again = crc32c(chunk, again);
    }
    return again !== crc;
  }

  /** Returns nothing for a pipe or device, and for a stream with a file system of its own. */
  #state() {
    try {
      const state = fs.fstatSync(this.#stream.fd, { bigint: true });
      return state.isFile() ? state : undefined;
    } catch {
      return undefined;
    }
  }
}

module.exports = { SourceFile };
