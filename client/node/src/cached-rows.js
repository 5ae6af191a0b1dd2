// The keys and values of a cache, with their size and their expiry [L-15].
'use strict';

const { refusal } = require('./errors');

// Each row counts with this many further bytes.
const ROW_BYTES = 128;
// Expired rows are looked for about once a second. The upper 48 bits of a version are milliseconds.
const SWEEP_STEP = 1000n << 16n;

/** Bytes are kept as Latin-1 strings, which sort like them and share no memory with an answer. */
class CachedRows {
  version = 0n;
  /** @type {Map<string, string>} */
  #values = new Map();
  /** @type {Map<string, bigint>} */
  #expiries = new Map();
  #bytes = 0;
  #sweptTo = 0n;
  #bytesMax;

  /** @param {number} bytesMax */
  constructor(bytesMax) {
    this.#bytesMax = bytesMax;
  }

  /** @param {{key: Buffer, value: Buffer | undefined, expires: bigint | undefined}} change */
  apply({ key, value, expires }) {
    const name = key.toString('latin1');
    this.#erase(name);
    if (value === undefined) return;
    this.#values.set(name, value.toString('latin1'));
    if (expires) this.#expiries.set(name, expires);
    this.#bytes += ROW_BYTES + key.length + value.length;
  }

  /**
   * Notes that all changes up to a version are applied, and frees what had expired by then.
   * @param {bigint} version
   */
  advance(version) {
    this.version = version;
    if (version - this.#sweptTo < SWEEP_STEP && this.#bytes <= this.#bytesMax) return;
    this.#sweptTo = version;
    for (const [name, expires] of this.#expiries) if (expires <= version) this.#erase(name);
  }

  /** Returns an error if the rows have outgrown their limit. */
  excess() {
    if (this.#bytes <= this.#bytesMax) return undefined;
    const advice = 'raise bytesMax, or choose a longer prefix';
    const message = `the cache needs more than ${this.#bytesMax} bytes; ${advice}`;
    return refusal(message, { code: 'RESOURCE_EXHAUSTED' });
  }

  /** @param {Buffer} key */
  get(key) {
    return this.#valueOf(key.toString('latin1'), BigInt(Date.now()) << 16n);
  }

  /** @param {Buffer} prefix */
  withPrefix(prefix) {
    const start = prefix.toString('latin1');
    const now = BigInt(Date.now()) << 16n;
    const names = [...this.#values.keys()].filter((name) => name.startsWith(start)).sort();
    return names.flatMap((name) => {
      const value = this.#valueOf(name, now);
      return value ? [{ key: Buffer.from(name, 'latin1'), value }] : [];
    });
  }

  /**
   * @param {string} name
   * @param {bigint} now
   */
  #valueOf(name, now) {
    const value = this.#values.get(name);
    const expires = this.#expiries.get(name);
    return value === undefined || (expires && expires <= now) ? null : Buffer.from(value, 'latin1');
  }

  /** @param {string} name */
  #erase(name) {
    const value = this.#values.get(name);
    if (value === undefined) return;
    this.#bytes -= ROW_BYTES + name.length + value.length;
    this.#values.delete(name);
    this.#expiries.delete(name);
  }
}

module.exports = { CachedRows };
