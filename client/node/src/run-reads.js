// Keeps all reads of one run of a transaction at one state of the store: the cluster checks the
// earlier reads with each further one [L-31]. Reads that start together take place in order.
'use strict';

const {
  InvalidArgumentError,
  NotFoundError,
  PermissionDeniedError,
  conflict,
  conflictKeyIn,
  ignore,
} = require('./errors');
const { foundValue, kv } = require('./operations');
const { txn } = require('./snapshots');

/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

/**
 * @typedef {object} WaitingGet
 * @property {Message[]} requests
 * @property {boolean} single It comes from `get`, and not from `getMany`.
 * @property {(values: (Buffer | null)[]) => void} resolve
 * @property {(error: unknown) => void} reject
 */

/**
 * Says whether some gets of a refused call may succeed by themselves.
 * @param {unknown} error
 */
function mayConcernOneGet(error) {
  return [InvalidArgumentError, NotFoundError, PermissionDeniedError].some(
    (kind) => error instanceof kind,
  );
}

class RunReads {
  /**
   * These comparisons hold as long as nothing that was read has changed.
   * @type {Message[]}
   */
  all = [];
  /**
   * This is set once a read is out of date, which ends the run.
   * @type {Error | undefined}
   */
  lost;
  /**
   * The answer that has ended the run says where the next one waits.
   * @type {Message | undefined}
   */
  defeat;
  /** @type {Message[]} */
  #summary = [];
  /** The summary stands for this many of the first reads. */
  #summarised = 0;
  /** @type {WaitingGet[]} */
  #waiting = [];
  /** @type {Promise<unknown>} */
  #last = Promise.resolve();
  #caller;
  #plan;

  /**
   * @param {Caller} caller
   * @param {Plan} plan
   * @param {Buffer | undefined} turn is forgotten once it has ended.
   */
  constructor(caller, plan, turn) {
    this.#caller = caller;
    this.#plan = plan;
    this.turn = turn;
  }

  /**
   * @param {Message[]} requests
   * @param {boolean} single
   * @returns {Promise<(Buffer | null)[]>}
   */
  get(requests, single) {
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ requests, single, resolve, reject }) > 1) return;
      this.#inOrder(async () => {
        while (this.#waiting.length > 0) {
          const count = this.#isPlain(this.#waiting[0]) ? 1 : Infinity;
          await this.#answer(this.#waiting.splice(0, count));
        }
      });
    });
  }

  /**
   * Takes the parts of a scanned interval. This must succeed before the function sees the rows.
   * @param {Message[]} parts
   * @param {boolean} ofOneInstant
   */
  addScan(parts, ofOneInstant) {
    return this.#inOrder(async () => {
      if (this.all.length > 0 || this.lost || !ofOneInstant) await this.#check(parts, []);
      this.all.push(...parts);
    });
  }

  /** @param {() => Promise<void>} work */
  #inOrder(work) {
    const done = this.#last.then(work);
    this.#last = done.catch(ignore);
    return done;
  }

  /** @param {WaitingGet[]} gets share one call. */
  async #answer(gets) {
    try {
      const responses = await this.#fetch(gets);
      for (const { requests, resolve } of gets) {
        const own = responses.splice(0, requests.length);
        for (const [index, { found, version }] of own.entries()) {
          this.all.push({ ...requests[index], ...(found ? { version } : { absent: true }) });
        }
        resolve(own.map(foundValue));
      }
    } catch (error) {
      for (const get of gets) {
        if (gets.length > 1 && mayConcernOneGet(error)) await this.#answer([get]);
        else get.reject(error);
      }
    }
  }

  /**
   * A single get needs no commit if it is the first read.
   * @param {WaitingGet} get
   */
  #isPlain(get) {
    return get.single && this.all.length === 0 && !this.lost;
  }

  /**
   * @param {WaitingGet[]} gets
   * @returns {Promise<Message[]>}
   */
  async #fetch(gets) {
    const requests = gets.flatMap((get) => get.requests);
    if (this.#isPlain(gets[0])) {
      const plan = { ...this.#plan, queuedDeadline: 0 };
      return [await this.#caller.call(kv.Get, requests[0], plan)];
    }
    const operations = requests.map((get) => ({ collection: get.collection, get }));
    const { results } = await this.#check([], operations);
    return results.map((/** @type {Message} */ result) => result.get);
  }

  /**
   * Runs comparisons and gets behind the earlier reads, and returns only a success. The caller
   * must then add one read for each of them.
   * @param {Message[]} parts
   * @param {Message[]} operations
   */
  async #check(parts, operations) {
    while (!this.lost) {
      const comparisons = [...this.#summary, ...this.all.slice(this.#summarised), ...parts];
      const request = { comparisons, operations, withinRun: true, turn: this.turn };
      const response = await this.#caller.call(txn.Commit, request, this.#plan, operations[0]?.get);
      if (response.success) {
        this.#summary = response.summary;
        const count = this.all.length + parts.length + operations.length;
        this.#summarised = response.summary.length > 0 ? count : 0;
        return response;
      }
      if (response.failedComparison >= this.#summary.length) this.#lose(response);
      this.#summary = [];
      this.#summarised = 0;
    }
    throw this.lost;
  }

  /** @param {Message} response */
  #lose(response) {
    this.defeat = response;
    this.turn = undefined;
    this.lost = conflict(
      'others have changed what this run has read; let this error leave the function of the ' +
        'transaction, which then runs again',
      conflictKeyIn(response),
    );
  }
}

module.exports = { RunReads };
