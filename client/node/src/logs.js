// The calls for one collection of the type `log`.
'use strict';

const check = require('./arguments');
const { partitionOf } = require('./checksums');
const { Cursor } = require('./cursor');
const { invalid } = require('./errors');
const { guard } = require('./guard');
const { log, readLog } = require('./log-reader');
const { Member } = require('./member');
const { Producer, recordOf } = require('./producer');
const { consuming } = require('./spent');
const { EMPTY, toBigInt, toNumber, toOptional } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

/** @param {{partition?: number | undefined}} options */
function partitionIn(options) {
  return check.integer(options.partition, 'partition', 0, 2 ** 32 - 1);
}

/** @param {api.GroupPartition} options */
function groupFields(options) {
  return {
    partition: partitionIn(options),
    group: check.required(check.text(options.group, 'group'), 'group'),
  };
}

/** @param {{lease: bigint}} options */
function leaseIn(options) {
  return check.required(check.id(options.lease, 'lease'), 'lease');
}

/** @param {api.NewPosition} position */
function positionFields(position) {
  return {
    ...groupFields(position),
    nextOffset: check.required(check.uint64(position.nextOffset, 'nextOffset'), 'nextOffset'),
    claim: check.uint64(position.claim, 'claim'),
    expectedOffset: check.uint64(position.expectedOffset, 'expectedOffset'),
  };
}

/**
 * @param {Message[]} pages
 * @returns {api.StreamDescription}
 */
function descriptionOf(pages) {
  /** @type {(field: string) => Message[]} */
  const all = (field) => pages.flatMap((page) => page[field]);
  return {
    partitionCount: pages[0].partitionCount,
    partitions: all('partitions').map(({ partition, oldestOffset, endOffset, sizeBytes }) => ({
      partition,
      oldestOffset: toBigInt(oldestOffset),
      endOffset: toBigInt(endOffset),
      sizeBytes: toNumber(sizeBytes),
    })),
    positions: all('positions').map(({ partition, group, nextOffset }) => ({
      partition,
      group,
      nextOffset: toBigInt(nextOffset),
    })),
    claims: all('claims').map(({ partition, group, number, leaseId }) => ({
      partition,
      group,
      claim: toBigInt(number),
      lease: toBigInt(leaseId),
    })),
    members: all('members').map(({ group, leaseId }) => ({ group, lease: toBigInt(leaseId) })),
  };
}

/** @implements {api.Logs} */
class Logs {
  #caller;
  #collection;

  /**
   * @param {Caller} caller
   * @param {string} collection
   */
  constructor(caller, collection) {
    this.#caller = caller;
    this.#collection = collection;
  }

  /** @type {api.Logs['append']} */
  append(stream, records, options = {}) {
    return consuming(() => this.#append(stream, records, options));
  }

  /** @type {api.Logs['append']} */
  async #append(stream, records, options = {}) {
    const plan = this.#caller.plan(options);
    const request = this.#request(stream, {
      records: check.list(records, 'the records').map(recordOf),
      expectedOffset: check.uint64(options.expectedOffset, 'expectedOffset'),
      durability: check.durability(options),
      timeMs: check.time(options.time, 'time'),
      idempotencyKey: check.idempotencyKey(options),
    });
    request.partition =
      partitionIn(options) ?? (await this.#partitionOf(request, plan, options.spread));
    const { success, firstOffset, version, early } = await this.#caller.write(
      log.Append,
      request,
      plan,
    );
    return {
      success,
      partition: request.partition,
      firstOffset: early ? undefined : toBigInt(firstOffset),
      version: toBigInt(version),
      early,
    };
  }

  /**
   * @param {Message} append
   * @param {Plan} plan
   */
  async #partitionOf(append, plan, spread = false) {
    /** @type {Message[]} */
    const records = append.records;
    const keys = records.map((record) => record.key).filter((key) => key.length > 0);
    // A condition on a changing partition would be useless.
    if (keys.length === 0 && (!spread || append.expectedOffset !== undefined)) return 0;
    const count = await this.#caller.partitions.get(this.#collection, plan);
    // A repeat under an idempotency key must choose the same partition.
    if (keys.length === 0 && append.idempotencyKey) keys.push(Buffer.from(append.idempotencyKey));
    if (keys.length === 0) return this.#caller.partitions.turns++ % count;
    const [first, ...others] = keys.map((key) => partitionOf(key, count));
    if (others.every((other) => other === first)) return first;
    throw invalid('the keys belong to different partitions, but an append is atomic; divide it');
  }

  /** @type {api.Logs['producer']} */
  producer(stream, options = {}) {
    const plan = this.#caller.plan(options, this.#caller.deliveryMs);
    const fields = this.#request(stream, { durability: check.durability(options) });
    return new Producer(this.#caller, fields, plan);
  }

  /** @type {api.Logs['member']} */
  member(stream, options) {
    return new Member(this.#caller, this.#request(stream, {}), options);
  }

  /** @type {api.Logs['read']} */
  read(stream, options = {}) {
    return readLog(
      this.#caller,
      this.#request(stream, { partition: partitionIn(options) }),
      options,
    );
  }

  /** @type {api.Logs['trim']} */
  async trim(stream, options) {
    const request = this.#request(stream, {
      partition: partitionIn(options),
      before: check.required(check.uint64(options.before, 'before'), 'before'),
      beyondEnd: Boolean(options.beyondEnd),
    });
    const plan = { ...this.#caller.plan(options), write: true };
    await this.#caller.partitions.checkNamed(request, plan);
    const { oldestOffset } = await this.#caller.call(log.Trim, request, plan);
    return { oldestOffset: toBigInt(oldestOffset) };
  }

  /** @type {api.Logs['describe']} */
  async describe(stream, options = {}) {
    const plan = this.#caller.plan(options);
    const request = this.#request(stream, {
      group: check.text(options.group, 'group'),
      at: check.id(options.at, 'at'),
    });
    const pages = [];
    do {
      pages.push(await this.#caller.call(log.Describe, request, plan));
      request.pageToken = pages[pages.length - 1].nextPageToken;
    } while (request.pageToken.length > 0);
    return descriptionOf(pages);
  }

  /** @type {api.Logs['list']} */
  list(options = {}) {
    const caller = this.#caller;
    /** @type {Message} */
    const request = {
      collection: this.#collection,
      prefix: check.bytes(options.prefix ?? EMPTY, 'prefix'),
    };
    return new Cursor(caller.plan(options), async function* (plan) {
      for (let more = true; more; ) {
        const page = await caller.call(log.List, request, plan);
        if (page.streams.length > 0) request.after = Buffer.from(page.streams.at(-1));
        more = page.more;
        yield page.streams;
      }
    });
  }

  /** @type {api.Logs['setPosition']} */
  async setPosition(stream, options) {
    this.#checkPlace(stream, options);
    const response = await this.#write(log.SetPosition, stream, positionFields(options), options);
    return {
      success: response.success,
      nextOffset: toBigInt(response.nextOffset),
      claim: toOptional(response.claim),
      version: toBigInt(response.version),
    };
  }

  /** @type {api.Logs['join']} */
  async join(stream, options) {
    const fields = { ...groupFields(options), leaseId: leaseIn(options) };
    await this.#write(log.Join, stream, fields, options);
  }

  /** @type {api.Logs['claim']} */
  async claim(stream, options) {
    const fields = { ...groupFields(options), leaseId: leaseIn(options) };
    const response = await this.#write(log.Claim, stream, fields, options);
    return {
      success: response.success,
      nextOffset: toBigInt(response.nextOffset),
      claim: toBigInt(response.claim),
      lease: toBigInt(response.leaseId),
    };
  }

  /** @type {api.Logs['release']} */
  async release(stream, options) {
    const claim = check.required(check.id(options.claim, 'claim'), 'claim');
    await this.#write(log.Release, stream, { ...groupFields(options), claim }, options);
  }

  /**
   * The position of a delivery names its own collection and stream.
   * @param {api.Bytes} stream
   * @param {Partial<api.LogPosition>} position
   */
  #checkPlace(stream, { collection = this.#collection, stream: own = stream }) {
    if (collection === this.#collection && Buffer.from(own).equals(Buffer.from(stream))) return;
    throw invalid('the position belongs to another stream; leave its collection and stream out');
  }

  /**
   * @param {api.Bytes} stream
   * @param {Message} fields
   * @returns {Message}
   */
  #request(stream, fields) {
    return { collection: this.#collection, stream: check.bytes(stream, 'the stream'), ...fields };
  }

  /**
   * @param {import('./wire').Method} method
   * @param {api.Bytes} stream
   * @param {Message} fields
   * @param {api.CallOptions} options
   */
  async #write(method, stream, fields, options) {
    const [request, plan] = [this.#request(stream, fields), this.#caller.plan(options)];
    if (method !== log.Join) await this.#caller.partitions.checkNamed(request, plan);
    return this.#caller.write(method, request, plan);
  }
}

guard(Logs, 'Logs');

module.exports = { Logs, partitionIn, positionFields };
