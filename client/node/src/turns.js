// The waits between the runs of one transaction: for its turn at a busy key, or a backoff [L-21].
'use strict';

const { inScope } = require('./caller');
const { PermissionDeniedError, conflict, conflictKeyIn } = require('./errors');
const { nextWait } = require('./repeats');
const { startTimer } = require('./scope');
const { txn } = require('./snapshots');

/** @import * as api from '../types' */
/** @import { Attempt, Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

// A longer wait would leave a busy key to those who have just won it.
const WAIT_MAX_MS = 64;
// A node answers within about two seconds, so a shorter attempt would leave a healthy one.
const ASKING = { attemptMs: 5000, timeoutMs: 10_000, lasting: true };

class Turns {
  #beganAt = performance.now();
  #waits = 0;
  #tooSlow = '';
  /** @type {api.ConflictKey | undefined} */
  #key;
  #caller;
  #plan;
  #allowedMs;
  #queuedMs;

  /**
   * @param {Caller} caller
   * @param {Plan} plan has no signal of its own.
   * @param {number} queuedMs The transaction has this time in all once it has queued.
   */
  constructor(caller, plan, queuedMs) {
    this.#caller = caller;
    this.#plan = plan;
    this.#allowedMs = plan.timeoutMs;
    this.#queuedMs = queuedMs;
  }

  get #leftMs() {
    return this.#beganAt + this.#allowedMs - performance.now();
  }

  #lastConflict() {
    const message = 'others have changed what the transaction read, until its time was over';
    return conflict(this.#tooSlow ? `${message}; ${this.#tooSlow}` : message, this.#key);
  }

  /**
   * Waits until the next run may begin, and returns its turn if it has one.
   * @param {Message | undefined} defeat is the answer to the commit or the read that has failed.
   * @param {api.ConflictKey | undefined} refusedAt is the key of a refusal that has ended the run.
   * @returns {Promise<Buffer | undefined>}
   */
  async next(defeat, refusedAt) {
    this.#caller.journal.log('debug', 'a transaction has met a conflict');
    this.#tooSlow = defeat?.tooSlow ?? '';
    this.#key = defeat ? conflictKeyIn(defeat) : refusedAt;
    if (this.#tooSlow && performance.now() - this.#beganAt >= this.#plan.timeoutMs) {
      throw this.#lastConflict();
    }
    const queue = defeat?.queue;
    if (queue?.length) {
      const allowedBefore = this.#allowedMs;
      this.#allowedMs = this.#queuedMs;
      try {
        if (this.#leftMs > 0) return await inScope(this.#plan, (plan) => this.#await(queue, plan));
      } catch (error) {
        // Turns only save work, so the backoff takes their place.
        this.#plan.scope.check();
        if (error instanceof PermissionDeniedError) this.#allowedMs = allowedBefore;
      }
    }
    const wait = nextWait(this.#waits++, 0, this.#leftMs, WAIT_MAX_MS);
    if (wait === undefined) throw this.#lastConflict();
    await this.#plan.scope.sleep(wait);
    return undefined;
  }

  /**
   * @param {Buffer} queue
   * @param {Plan} plan has a scope of its own.
   */
  async #await(queue, plan) {
    plan.scope.onEnd(startTimer(this.#leftMs, () => plan.scope.end(this.#lastConflict())));
    await this.#caller.turnLines.reachFront(queue, this.#beganAt, plan.scope);
    /** @type {Attempt<Message>} */
    const attempt = ({ link, credentials }, ms, scope) => {
      const waitedMs = Math.ceil(performance.now() - this.#beganAt);
      const bytes = txn.AwaitTurn.encode({ queue, waitedMs });
      link.lasting++;
      return link.unary(txn.AwaitTurn, bytes, credentials, ms, scope).finally(() => link.lasting--);
    };
    for (;;) {
      const { turn } = await this.#caller.run({ ...plan, ...ASKING }, attempt);
      if (turn.length > 0) return turn;
    }
  }
}

module.exports = { Turns };
