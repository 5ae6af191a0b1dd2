// Commits: comparisons and operations that the cluster executes as one.
'use strict';

const check = require('./arguments');
const { invalid } = require('./errors');
const { positionFields } = require('./logs');
const { CAS, parseOperation } = require('./operations');
const { txn } = require('./snapshots');
const { toBigInt } = require('./wire');

/** @import * as api from '../types' */
/** @import { Caller, Plan } from './caller' */
/** @import { Message } from './wire' */

const PARTS = ['comparisons', 'operations', 'otherwise', 'positions'];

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

/** @param {ReturnType<typeof parseOperation>} operation */
function operationOf({ kind, request }) {
  if (kind === CAS) throw invalid('a commit takes comparisons instead of a compareAndSet');
  return { collection: request.collection, [kind.field]: request };
}

/**
 * Sends a CommitRequest. One that only reads needs no id, and has no unknown outcome.
 * @param {Caller} caller
 * @param {Message} request
 * @param {Plan} plan
 */
function sendCommit(caller, request, plan) {
  const { operations = [], otherwise = [], positions = [] } = request;
  const writes = positions.length > 0 || [...operations, ...otherwise].some((each) => !each.get);
  return writes ? caller.write(txn.Commit, request, plan) : caller.call(txn.Commit, request, plan);
}

/**
 * @param {Caller} caller
 * @param {api.Commit} given
 * @param {Plan} plan
 * @returns {Promise<api.CommitResult>}
 */
async function commit(caller, given, plan) {
  // Under a misspelt name, comparisons would be dropped and the operations would always run.
  if (!given || Object.keys(given).some((name) => !PARTS.includes(name))) {
    throw invalid(`a commit must be an object with no other fields than ${PARTS.join(', ')}`);
  }
  const operations = check.list(given.operations ?? [], 'operations').map(parseOperation);
  const otherwise = check.list(given.otherwise ?? [], 'otherwise').map(parseOperation);
  const request = {
    comparisons: check.list(given.comparisons ?? [], 'comparisons').map(comparisonOf),
    operations: operations.map(operationOf),
    otherwise: otherwise.map(operationOf),
    positions: check.list(given.positions ?? [], 'positions').map(positionOf),
  };
  const { success, version, failedComparison, results } = await sendCommit(caller, request, plan);
  return {
    success,
    version: toBigInt(version),
    failedComparison: success ? undefined : failedComparison,
    results: results.map((/** @type {Message} */ answer, /** @type {number} */ index) => {
      const { kind, request: sent } = (success ? operations : otherwise)[index];
      const result = kind.resultOf(answer[kind.field], sent.key);
      return result && answer.get?.valueOmitted ? { ...result, value: undefined } : result;
    }),
  };
}

module.exports = { commit, comparisonOf, operationOf, positionOf, sendCommit };
