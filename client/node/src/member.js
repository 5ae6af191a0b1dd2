// A member of a group of readers [L-16].
'use strict';

const check = require('./arguments');
const { Cursor } = require('./cursor');
const { NotFoundError, ignore } = require('./errors');
const { guard } = require('./guard');
const { log, recordsOf } = require('./log-reader');
const { hasMetOutageSince } = require('./outage-watch');
const { startTimer } = require('./scope');
const { Tenure } = require('./tenure');
const { toBigInt } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

// A commit has room for two keys for each of this many records, and for the position.
const DELIVERY_RECORDS = 500;
// Only a poll stores the marks and shares the partitions, so it comes before older deliveries.
const POLL_AGAIN_MS = 1000;

/** The calls of one member. */
class Polls {
  /**
   * This has the progress of the deliveries that are marked, until a node has noted it.
   * @type {Message[]}
   */
  #processed = [];
  /** @type {Promise<void> | undefined} */
  left;
  /**
   * This resolves when the member has given up its lease after a processing timeout.
   * @type {Promise<void> | undefined}
   */
  #expiry;
  #stopTimer = ignore;
  #processingMs;
  #caller;
  #fields;
  #tenure;

  /**
   * @param {Caller} caller
   * @param {Message} fields are those that all requests share.
   * @param {api.MemberOptions} options
   */
  constructor(caller, fields, { ttlMs, processingTimeoutMs }) {
    this.#processingMs = check.positiveDuration(processingTimeoutMs, 'processingTimeoutMs');
    this.#caller = caller;
    this.#fields = fields;
    this.#tenure = new Tenure(caller, ttlMs);
  }

  /**
   * Yields pages of at most one delivery, so it goes on only when the user asks for the next.
   * @param {Plan} plan
   * @returns {AsyncGenerator<api.Delivery[], never>}
   */
  async *pages(plan) {
    plan.scope.onEnd(() => {
      this.#stopTimer();
      this.left = this.#leave(plan);
      this.left.catch(ignore);
    });
    for (let cursor; ; ) {
      await plan.scope.race(this.#expiry);
      if (!this.#tenure.alive) [this.#processed, cursor] = [[], undefined];
      const request = { ...this.#fields, processed: this.#processed, cursor };
      /** @type {Message | undefined} */
      const response = await this.#tenure.call(log.Poll, request, plan);
      if (!response) continue;
      [this.#processed, cursor] = [[], response.cursor];
      const polledAt = performance.now();
      yield [];
      for (const delivery of response.deliveries) {
        if (!this.#tenure.alive) break;
        this.#limitProcessing(delivery.progress.partition);
        const converted = this.#convert(delivery);
        const held = { position: { ...converted.position }, given: false };
        this.#caller.inHand.add(held);
        const since = performance.now();
        try {
          yield [converted];
        } finally {
          this.#caller.inHand.delete(held);
        }
        this.#stopTimer();
        if (!held.given && !hasMetOutageSince(since)) this.#processed.push(delivery.progress);
        if (performance.now() - polledAt >= POLL_AGAIN_MS) break;
      }
    }
  }

  /**
   * Without its lease, the member drops its marks and joins again at the next poll [L-22].
   * @param {number} partition
   */
  #limitProcessing(partition) {
    if (this.#processingMs === undefined) return;
    const expire = () => {
      this.#caller.journal.log(
        'warn',
        `a member of the group ${this.#fields.group} gives up its partitions, because a delivery ` +
          `of partition ${partition} took more than ${this.#processingMs} ms; ` +
          'check the handler, lower limit or raise processingTimeoutMs',
      );
      this.#expiry = this.#tenure.revoke();
    };
    this.#stopTimer = startTimer(this.#processingMs, expire, false);
  }

  /** @param {Plan} plan */
  async #leave({ timeoutMs }) {
    const { lease } = this.#tenure;
    try {
      if (!lease || this.#processed.length === 0 || this.#caller.scope.ended) return;
      const leaseId = check.id(lease.id, 'the lease');
      const request = { ...this.#fields, leaseId, processed: this.#processed, leaving: true };
      await this.#caller.call(log.Poll, request, this.#caller.plan({ timeoutMs }));
    } catch (error) {
      // If the lease has ended, other members have the partitions.
      if (!(error instanceof NotFoundError)) throw error;
    } finally {
      await this.#tenure.revoke(timeoutMs);
      await this.#expiry;
    }
  }

  /** @param {Message} delivery */
  #convert(delivery) {
    const { collection, stream, group } = this.#fields;
    const { partition, claim, expectedOffset, nextOffset } = delivery.progress;
    const position = {
      collection,
      stream: Buffer.from(stream),
      group,
      partition,
      claim: toBigInt(claim),
      expectedOffset: toBigInt(expectedOffset),
      nextOffset: toBigInt(nextOffset),
    };
    return {
      partition,
      records: recordsOf(delivery, partition),
      position,
      failures: delivery.failures,
    };
  }
}

/** @extends {Cursor<api.Delivery>} */
class Member extends Cursor {
  #polls;

  /**
   * @param {Caller} caller
   * @param {Message} place names the collection and the stream.
   * @param {api.MemberOptions} options
   */
  constructor(caller, place, options) {
    const plan = caller.plan(options);
    const fields = {
      ...place,
      group: check.required(check.text(options.group, 'group'), 'group'),
      skipTrimmed: Boolean(options.skipTrimmed),
      limit: check.integer(options.limit, 'limit', 1, 2 ** 32 - 1) ?? DELIVERY_RECORDS,
    };
    const polls = new Polls(caller, fields, options);
    super(plan, (scoped) => polls.pages(scoped), false);
    this.#polls = polls;
  }

  /** @override */
  async close() {
    await super.close();
    await this.#polls.left;
  }
}

guard(Member, 'Cursor');

module.exports = { Member };
