// The snapshot of a read-only transaction, which its reads prolong [L-32].
'use strict';

const check = require('./arguments');
const { OPERATIONS_MAX } = require('./batch');
const { invalid } = require('./errors');
const { foundValue, kv } = require('./operations');
const { Pager } = require('./scan');
const { holdSnapshot } = require('./snapshots');
const { toLong } = require('./wire');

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
    return foundValue(await this.#caller.call(kv.Get, { ...request, at }, this.#plan));
  }

  /**
   * A get that fails in its batch, as one that does not fit into the answer does, is sent singly.
   * @param {Message[]} requests are of one collection.
   */
  async getMany(requests) {
    const values = [];
    for (let first = 0; first < requests.length; first += OPERATIONS_MAX) {
      const gets = requests.slice(first, first + OPERATIONS_MAX);
      const at = toLong(await this.#versionFor(gets[0]));
      const operations = gets.map((get) => ({ get }));
      const batch = { collection: gets[0].collection, at, operations };
      const { results } = await this.#caller.call(kv.Batch, batch, this.#plan);
      for (const [index, request] of gets.entries()) {
        const response = results[index]?.get;
        values.push(response ? foundValue(response) : await this.get(request));
      }
    }
    return values;
  }

  /**
   * @param {Span} span
   * @param {number | undefined} limit
   * @param {boolean} reverse
   */
  async scan(span, limit, reverse) {
    const at = await this.#versionFor(span);
    const pager = new Pager(this.#caller, { ...span, limit, reverse, at });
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
