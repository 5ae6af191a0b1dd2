// The snapshot of a read-only transaction, which its reads prolong [L-32].
'use strict';

const check = require('./arguments');
const { invalid } = require('./errors');
const { kv } = require('./operations');
const { Pager } = require('./scan');
const { holdSnapshot } = require('./snapshots');
const { toBuffer, toLong } = require('./wire');

/** @import { Caller, Plan } from './caller' */
/** @import { Span } from './intervals' */
/** @import { Message } from './wire' */

const HOLD_MIN_MS = 60_000;
const HOLD_MAX_MS = 600_000;

class HeldSnapshot {
  #heldAt = -Infinity;
  /** @type {bigint | undefined} */
  #version;
  #caller;
  #plan;
  #names;
  #holdMs;

  /**
   * @param {Caller} caller
   * @param {Plan} plan has no signal of its own.
   * @param {(string | undefined)[]} names
   */
  constructor(caller, plan, names) {
    this.#caller = caller;
    this.#plan = plan;
    this.#names = new Set(names.map((name) => check.text(name, 'each collection') || 'default'));
    this.#holdMs = Math.min(Math.max(plan.timeoutMs, HOLD_MIN_MS), HOLD_MAX_MS);
  }

  /** Takes the snapshot, or prolongs it if that is due. Returns its version. */
  async keep() {
    const now = performance.now();
    if (this.#version !== undefined && now - this.#heldAt < this.#holdMs / 3) return this.#version;
    const whole = [...this.#names].map((collection) => ({ collection }));
    const before = this.#heldAt;
    // Reads that start meanwhile need not prolong it too.
    this.#heldAt = now;
    try {
      const at = this.#version;
      this.#version = await holdSnapshot(this.#caller, whole, at, this.#holdMs, this.#plan);
      return this.#version;
    } catch (error) {
      this.#heldAt = before;
      throw error;
    }
  }

  /** @param {Message} request */
  async get(request) {
    const at = toLong(await this.#versionFor(request));
    const { found, value } = await this.#caller.call(kv.Get, { ...request, at }, this.#plan);
    return found ? toBuffer(value) : null;
  }

  /**
   * @param {Span} span
   * @param {number | undefined} limit
   */
  async scan(span, limit) {
    const pager = new Pager(this.#caller, { ...span, limit, at: await this.#versionFor(span) });
    const rows = [];
    for await (const page of pager.pages(this.#plan)) {
      rows.push(...page.map(({ key, value }) => ({ key, value: /** @type {Buffer} */ (value) })));
      await this.keep();
    }
    return rows;
  }

  /** @param {Message} request */
  #versionFor({ collection }) {
    if (this.#names.has(collection)) return this.keep();
    throw invalid(
      `this read-only transaction has no snapshot of the collection '${collection}'; name it in ` +
        'the option collections',
    );
  }
}

module.exports = { HeldSnapshot };
