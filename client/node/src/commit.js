// Commits: comparisons and operations that the cluster executes as one.
'use strict';

const { ADD, addRequest } = require('./adds');
const check = require('./arguments');
const { invalid } = require('./errors');
const { partitionIn, positionFields } = require('./logs');
const { parseOperation } = require('./operations');
const { recordOf } = require('./producer');
const { txn } = require('./snapshots');
const { toBigInt, toBuffer } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

/**
 * @param {api.Comparison} comparison
 * @returns {Message}
 */
function comparisonOf(comparison) {
  /** @type {Message} */
  const given = comparison;
  const expected = {
    value: given.value === undefined ? undefined : check.value(given.value),
    version: check.id(given.version, 'version'),
    absent: given.absent ? true : undefined,
    present: given.present ? true : undefined,
  };
  if (check.countGiven(...Object.values(expected)) !== 1) {
    throw invalid('a comparison needs exactly one of value, version, absent and present');
  }
  return { collection: check.collection(comparison), key: check.key(comparison.key), ...expected };
}

/**
 * @param {api.Bytes} stream
 * @param {unknown} other
 */
function isSameStream(stream, other) {
  const isBytes = typeof other === 'string' || other instanceof Uint8Array;
  return isBytes && Buffer.from(stream).equals(Buffer.from(other));
}

/**
 * Notes that only a commit may move a group past the deliveries of these positions [L-16]. That
 * holds also if the commit is refused, so they need not be valid.
 * @param {Caller} caller
 * @param {unknown} positions
 */
function noteGiven(caller, positions) {
  for (const given of Array.isArray(positions) ? positions : []) {
    for (const held of caller.inHand) {
      const { collection, stream, group, partition } = held.position;
      held.given ||=
        collection === given?.collection &&
        group === given.group &&
        partition === (given.partition ?? 0) &&
        isSameStream(stream, given.stream);
    }
  }
}

/** @param {api.LogPosition} position */
function positionOf(position) {
  return {
    collection: check.required(check.collection(position), 'the collection of a position'),
    stream: check.bytes(position.stream, 'the stream'),
    ...positionFields(position),
  };
}

/**
 * Returns a LogAppend, or none if there are no records.
 * @param {api.LogAppend} append
 */
function appendsOf(append) {
  const request = {
    collection: check.required(check.collection(append), 'the collection of an append'),
    stream: check.bytes(append.stream, 'the stream'),
    partition: partitionIn(append),
    records: check.list(append.records, 'the records').map(recordOf),
  };
  return request.records.length > 0 ? [request] : [];
}

/** @param {Message} appended */
function appendedOf({ collection, stream, partition, firstOffset }) {
  return { collection, stream: toBuffer(stream), partition, firstOffset: toBigInt(firstOffset) };
}

/**
 * @param {api.CommitOperation | api.AddOperation} operation
 * @returns {ReturnType<typeof parseOperation>}
 */
function parseStep(operation) {
  if (operation.type !== 'add') return parseOperation(operation);
  return { kind: ADD, request: addRequest(operation.key, operation.amount, operation) };
}

/** @param {ReturnType<typeof parseOperation>} operation */
function operationOf({ kind, request }) {
  return { collection: request.collection, [kind.field]: request };
}

/**
 * Sends a CommitRequest. One that only reads needs no id, and has no unknown outcome. An
 * idempotency key is written too, unless the request has nothing else and so only asks.
 * @param {Caller} caller
 * @param {Message} request
 * @param {Plan} plan
 */
async function sendCommit(caller, request, plan) {
  const { operations = [], otherwise = [], positions = [], appends = [] } = request;
  for (const position of positions) await caller.partitions.checkNamed(position, plan);
  const steps = [...operations, ...otherwise];
  const writes =
    positions.length + appends.length > 0 ||
    steps.some((each) => !each.get) ||
    (request.idempotencyKey && (steps.length > 0 || request.comparisons?.length > 0));
  return writes ? caller.write(txn.Commit, request, plan) : caller.call(txn.Commit, request, plan);
}

/**
 * @param {Caller} caller
 * @param {api.FullCommit} given
 * @param {api.CallOptions & api.Idempotent} options
 * @returns {Promise<api.CommitResult>}
 */
async function commit(caller, given, options) {
  const positions = check.list(given.positions ?? [], 'positions');
  noteGiven(caller, positions);
  const plan = caller.plan(options);
  const operations = check.list(given.operations ?? [], 'operations').map(parseStep);
  const otherwise = check.list(given.otherwise ?? [], 'otherwise').map(parseStep);
  const request = {
    comparisons: check.list(given.comparisons ?? [], 'comparisons').map(comparisonOf),
    operations: operations.map(operationOf),
    otherwise: otherwise.map(operationOf),
    positions: positions.map(positionOf),
    appends: check.list(given.appends ?? [], 'appends').flatMap(appendsOf),
    idempotencyKey: check.idempotencyKey(options),
  };
  const response = await sendCommit(caller, request, plan);
  const { success, version, failedComparison, repeated } = response;
  // If this commit has only asked for its idempotency key, the results belong to the first one.
  const results = repeated && operations.length === 0 ? [] : response.results;
  return {
    success,
    version: toBigInt(version),
    failedComparison: success ? undefined : failedComparison,
    repeated,
    appended: response.appended.map(appendedOf),
    results: results.map((/** @type {Message} */ answer, /** @type {number} */ index) => {
      const { kind, request: sent } = (success ? operations : otherwise)[index];
      const result = kind.resultOf(answer[kind.field], sent.key);
      return result && answer.get?.valueOmitted ? { ...result, value: undefined } : result;
    }),
  };
}

module.exports = {
  appendsOf,
  commit,
  comparisonOf,
  noteGiven,
  operationOf,
  positionOf,
  sendCommit,
};
