// A subscription withholds the parts of unfinished versions, and resumes at its position [L-44].
'use strict';

const check = require('./arguments');
const { Beginning, unlessLate } = require('./beginning');
const { changes } = require('./changes');
const { Cursor } = require('./cursor');
const { UPGRADE_ADVICE, invalid, unmet } = require('./errors');
const { guard } = require('./guard');
const { spanOf } = require('./intervals');
const { follow } = require('./streams');
const { Acknowledgements, subscriberName } = require('./subscribers');
const { toBigInt, toBuffer, toOptional } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

/**
 * @param {Message} previous
 * @param {boolean} keysOnly
 * @returns {api.PreviousValue}
 */
function previousOf({ value, version, expires, leaseId }, keysOnly) {
  return {
    value: keysOnly ? undefined : toBuffer(value),
    version: toBigInt(version),
    expires: toOptional(expires),
    lease: toOptional(leaseId),
  };
}

/**
 * @param {Message} change
 * @param {boolean} keysOnly
 * @returns {api.Change}
 */
function changeOf(change, keysOnly) {
  return {
    key: toBuffer(change.key),
    version: toBigInt(change.version),
    deleted: change.deleted,
    expired: change.expired,
    value: change.deleted || keysOnly ? undefined : toBuffer(change.value),
    expires: toOptional(change.expires),
    lease: toOptional(change.leaseId),
    position: toBuffer(change.position),
    transaction: toOptional(change.transaction),
    previous: change.previous ? previousOf(change.previous, keysOnly) : undefined,
  };
}

/**
 * Returns the first SubscribeRequest.
 * @param {api.SubscribeOptions} options
 * @returns {Message}
 */
function requestOf(options) {
  const { after, afterVersion, name } = options;
  if (check.countGiven(after, afterVersion, name) > 1) {
    throw invalid(
      'give at most one of after, afterVersion and name; a named subscriber goes on at its ' +
        'stored position',
    );
  }
  return {
    ...spanOf(options),
    byKey: Boolean(options.byKey),
    keysOnly: Boolean(options.keysOnly),
    previous: options.previous || undefined,
    position: check.position(after),
    after: check.id(afterVersion, 'afterVersion'),
    name: name === undefined ? undefined : subscriberName(name),
  };
}

/**
 * Yields pages of one batch each, so it goes on only when the program asks for the next.
 * @param {Caller} caller
 * @param {Message} first
 * @param {Plan} plan
 * @returns {AsyncGenerator<api.ChangeBatch[], void>}
 */
async function* batchesOf(caller, first, plan) {
  let request = first;
  let mark = first.after ? toBigInt(first.after) : 0n;
  /** @type {api.Change[]} */
  let held = [];
  const resumeRequest = () => {
    held = [];
    return request;
  };
  for await (const response of follow(caller, changes.Subscribe, resumeRequest, plan)) {
    for (const change of response.changes) held.push(changeOf(change, first.keysOnly));
    const { partial, position } = response;
    const completeTo = toBigInt(response.completeTo);
    if (partial && completeTo <= mark) continue;
    if (!position) throw unmet(`${UPGRADE_ADVICE}: the node gives no position`);
    if (completeTo > mark) mark = completeTo;
    request = { ...first, after: undefined, position };
    const whole = partial ? held.filter((change) => change.version <= mark) : held;
    held = partial ? held.filter((change) => change.version > mark) : [];
    yield [{ changes: whole, completeTo: mark, position }];
  }
}

/**
 * @extends {Cursor<api.ChangeBatch>}
 * @implements {api.Subscription}
 */
class Subscription extends Cursor {
  #acknowledgements;

  /**
   * @param {Plan} plan
   * @param {(plan: Plan) => AsyncGenerator<api.ChangeBatch[], void>} produce
   * @param {Acknowledgements | undefined} acknowledgements exist only for a named subscriber.
   */
  constructor(plan, produce, acknowledgements) {
    super(plan, produce);
    this.#acknowledgements = acknowledgements;
  }

  /** @type {api.Subscription['acknowledge']} */
  async acknowledge(batch, options = {}) {
    if (this.#acknowledgements) return this.#acknowledgements.acknowledge(batch, options);
    throw unmet(
      'only a subscription with a name can acknowledge; give it one, or save the position of ' +
        'the batch yourself',
    );
  }

  /** @override */
  async close() {
    await super.close();
    await this.#acknowledgements?.finished();
  }
}

/**
 * @extends {Beginning<api.ChangeBatch, Subscription>}
 * @implements {api.BeginningSubscription}
 */
class BeginningSubscription extends Beginning {
  /** @type {api.Subscription['acknowledge']} */
  acknowledge(batch, options) {
    return this[Symbol.asyncIterator]().acknowledge(batch, options);
  }
}

/**
 * @param {Caller} caller
 * @param {api.SubscribeOptions} options
 * @returns {api.BeginningSubscription}
 */
function subscribe(caller, options) {
  const request = requestOf(options);
  const { collection, name, position, after } = request;
  const plan = caller.plan(options);
  const acknowledgements =
    name === undefined ? undefined : new Acknowledgements(caller, { collection, name }, plan);
  /** @param {Plan} scoped */
  const pages = (scoped) => {
    const batches = batchesOf(caller, request, scoped);
    return acknowledgements?.along(batches, scoped) ?? batches;
  };
  const fromNow = check.countGiven(name, position, after) === 0;
  const cursor = new Subscription(plan, fromNow ? unlessLate(pages) : pages, acknowledgements);
  return new BeginningSubscription(cursor, fromNow || name !== undefined);
}

guard(Subscription, 'Subscription');
guard(BeginningSubscription, 'BeginningSubscription');

module.exports = { subscribe };
