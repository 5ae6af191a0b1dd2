// Commits: comparisons and operations that the cluster executes as one.
'use strict';

const { ADD, addRequest } = require('./adds');
const check = require('./arguments');
const { invalid } = require('./errors');
const { partitionIn, positionFields } = require('./logs');
const { CAS, parseOperation } = require('./operations');
const { recordOf } = require('./producer');
const { txn } = require('./snapshots');
const { toBigInt, toBuffer } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

const PARTS = ['comparisons', 'operations', 'otherwise', 'positions', 'appends'];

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
  check.asPart(append);
  check.without(append, ['expectedOffset', 'spread', 'time'], 'use the append of a log');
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
  check.asPart(operation ?? {});
  if (operation?.type !== 'add') return parseOperation(operation);
  return { kind: ADD, request: addRequest(operation.key, operation.amount, operation) };
}

/** @param {ReturnType<typeof parseOperation>} operation */
function operationOf({ kind, request }) {
  if (kind === CAS) throw invalid('a commit takes comparisons instead of a compareAndSet');
  return { collection: request.collection, [kind.field]: request };
}

/**
 * Sends a CommitRequest. One that only reads needs no id, and has no unknown outcome. An
 * idempotency key is written too, unless the request has nothing else and so only asks.
 * @param {Caller} caller
 * @param {Message} request
 * @param {Plan} plan
 */
function sendCommit(caller, request, plan) {
  const { operations = [], otherwise = [], positions = [], appends = [] } = request;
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
  const plan = caller.plan(options);
  // Under a misspelt name, comparisons would be dropped and the operations would always run.
  if (!given || Object.keys(given).some((name) => !PARTS.includes(name))) {
    throw invalid(`a commit must be an object with no other fields than ${PARTS.join(', ')}`);
  }
  const operations = check.list(given.operations ?? [], 'operations').map(parseStep);
  const otherwise = check.list(given.otherwise ?? [], 'otherwise').map(parseStep);
  const request = {
    comparisons: check.list(given.comparisons ?? [], 'comparisons').map(comparisonOf),
    operations: operations.map(operationOf),
    otherwise: otherwise.map(operationOf),
    positions: check.list(given.positions ?? [], 'positions').map(positionOf),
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

module.exports = { appendsOf, commit, comparisonOf, operationOf, positionOf, sendCommit };
