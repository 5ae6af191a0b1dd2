// Runs the function of a transaction until a run has committed, or has needed no commit [L-11].
'use strict';

const { types } = require('node:util');
const check = require('./arguments');
const { inScope } = require('./caller');
const { sendCommit } = require('./commit');
const {
  AlreadyExistsError,
  ConflictError,
  RasputinError,
  ignore,
  invalid,
  refusal,
  unmet,
} = require('./errors');
const { HeldSnapshot } = require('./held-snapshot');
const { noteFailedTransaction } = require('./outage-watch');
const { RunReads } = require('./run-reads');
const { spend } = require('./spent');
const { Footprint, Transaction } = require('./transaction');
const { Turns } = require('./turns');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

function committedBefore() {
  return refusal(
    'a transaction with this idempotency key was committed before, so nothing was done again; ' +
      'read what it has written',
    { code: 'ALREADY_EXISTS', reason: 'ALREADY_EXISTS' },
  );
}

/** @template T */
class Runs {
  #caller;
  #plan;
  #body;
  #collection;
  #idempotencyKey;
  #queuedMs;
  #queuedDeadline;

  /**
   * @param {Caller} caller
   * @param {Plan} plan has no signal of its own.
   * @param {api.TransactionBody<T>} body
   * @param {api.TransactionOptions} options
   */
  constructor(caller, plan, body, options) {
    this.#caller = caller;
    this.#plan = plan;
    this.#body = body;
    this.#collection = check.collection(options);
    this.#idempotencyKey = check.idempotencyKey(options);
    this.#queuedMs = caller.plan(options, caller.deliveryMs).timeoutMs;
    this.#queuedDeadline = performance.now() + this.#queuedMs;
  }

  /** @param {readonly string[]} collections */
  async readOnly(collections) {
    const names = check.list(collections, 'collections');
    const all = names.length > 0 ? names : [this.#collection];
    const snapshot = new HeldSnapshot(this.#caller, this.#plan, all);
    await snapshot.keep();
    const reads = new RunReads(this.#caller, this.#plan, undefined);
    return this.#play(new Footprint(reads, snapshot), this.#plan);
  }

  async untilCommitted() {
    const turns = new Turns(this.#caller, this.#plan, this.#queuedMs);
    await this.#checkUnused();
    /** @type {Buffer | undefined} */
    let turn;
    for (;;) {
      // Others wait for the end of a turn, so its calls do not wait behind a burst.
      const reading = { ...this.#plan, urgent: turn !== undefined };
      const plan = { ...reading, queuedDeadline: this.#queuedDeadline };
      const reads = new RunReads(this.#caller, plan, turn);
      const footprint = new Footprint(reads, undefined);
      /** @type {api.ConflictKey | undefined} */
      let refusedAt;
      try {
        const result = await this.#play(footprint, reading).catch((error) =>
          this.#fail(reads, error),
        );
        if (await this.#finish(footprint, plan)) return result;
      } catch (error) {
        const unknown = error instanceof RasputinError && error.outcomeUnknown;
        if (unknown || !(reads.lost || error instanceof ConflictError)) {
          spend(footprint.sources);
          throw error;
        }
        if (error instanceof ConflictError) refusedAt = error.conflict;
      }
      spend(footprint.sources);
      this.#plan.scope.check();
      turn = await turns.next(reads.defeat, refusedAt);
    }
  }

  /**
   * @param {Footprint} footprint
   * @param {Plan} plan
   */
  async #play(footprint, plan) {
    try {
      const transaction = new Transaction(this.#caller, plan, this.#collection, footprint);
      const result = await plan.scope.race(this.#body(transaction));
      await footprint.end();
      return result;
    } finally {
      footprint.ended = true;
    }
  }

  /**
   * Throws the function's error, unless that may come from the writes of a twin.
   * @param {RunReads} reads
   * @param {unknown} error
   * @returns {Promise<never>}
   */
  async #fail(reads, error) {
    await this.#endTurn(reads);
    const unknown = error instanceof RasputinError && error.outcomeUnknown;
    if (!reads.lost && !unknown) await this.#checkUnused();
    throw error;
  }

  /**
   * Commits if the run needs that, and in any case ends its turn. Returns false after a conflict.
   * @param {Footprint} footprint
   * @param {Plan} plan
   */
  async #finish({ required, reads, writes, positions, appends }, plan) {
    if (reads.lost || required.length + writes.size + positions.length + appends.length === 0) {
      await this.#endTurn(reads);
      return !reads.lost;
    }
    const comparisons = [...required, ...reads.all];
    const request = { comparisons, operations: [...writes.values()], positions, appends };
    const response = await this.#send({ ...request, turn: reads.turn }, plan);
    const { success, failedComparison } = response;
    if (success) return true;
    if (failedComparison < required.length) {
      await this.#checkUnused();
      throw unmet(
        `required condition ${failedComparison + 1} does not hold, so nothing was written`,
      );
    }
    if (positions.length > 0 && failedComparison >= comparisons.length) {
      await this.#checkUnused();
      throw unmet('the claim or the position of a partition has changed, so nothing was written');
    }
    reads.defeat = response;
    return false;
  }

  /**
   * Sends a commit with the idempotency key, and throws if that was used before [L-33].
   * @param {Message} request
   * @param {Plan} plan
   */
  async #send(request, plan) {
    const idempotencyKey = this.#idempotencyKey;
    try {
      const response = await sendCommit(this.#caller, { ...request, idempotencyKey }, plan);
      if (!response.repeated) return response;
    } catch (error) {
      if (!idempotencyKey || !(error instanceof AlreadyExistsError)) throw error;
    }
    throw committedBefore();
  }

  async #checkUnused() {
    if (this.#idempotencyKey) await this.#send({}, this.#plan);
  }

  /**
   * Hands on the turn of a run without a commit. After a failure the turn ends by itself.
   * @param {RunReads} reads
   */
  async #endTurn(reads) {
    const { turn } = reads;
    if (!turn) return;
    reads.turn = undefined;
    const timeoutMs = Math.min(this.#plan.timeoutMs, this.#plan.attemptMs);
    const plan = { ...this.#plan, timeoutMs, urgent: true };
    await sendCommit(this.#caller, { turn }, plan).catch(ignore);
  }
}

/**
 * @template T
 * @param {Caller} caller
 * @param {api.TransactionBody<T>} body
 * @param {api.TransactionOptions} options
 * @returns {Promise<T>}
 */
function runTransaction(caller, body, options) {
  if (types.isGeneratorFunction(body)) {
    throw invalid('a generator would not run in a transaction; pass an async function');
  }
  if (options.readOnly && options.idempotencyKey !== undefined) {
    throw invalid('a read-only transaction writes nothing; leave idempotencyKey out');
  }
  if (!options.readOnly && options.collections?.length) {
    throw invalid('collections belongs to the option readOnly; add that, or leave it out');
  }
  const began = performance.now();
  return inScope(caller.plan(options), (plan) => {
    const runs = new Runs(caller, plan, body, options);
    return options.readOnly ? runs.readOnly(options.collections ?? []) : runs.untilCommitted();
  }).catch((error) => {
    noteFailedTransaction(began, error, options.signal);
    throw error;
  });
}

module.exports = { runTransaction };
