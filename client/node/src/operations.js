// The four operations on one key: their requests from the user's arguments, and their results from
// the answers. Single calls, batches, pipelines and commits all use them.
'use strict';

const check = require('./arguments');
const { invalid } = require('./errors');
const { service, toBigInt, toBuffer, toOptional } = require('./wire');

/** @import * as api from '../types' */
/** @import { Message } from './wire' */

const kv = service('kv', 'KvService');

/**
 * Returns the fields that gets and scans share.
 * @param {api.ReadOptions} options
 * @returns {Message}
 */
function readFields(options) {
  return {
    collection: check.collection(options),
    consistency: check.consistency(options),
    at: check.id(options.at, 'at'),
    stalenessMaxMs: check.duration(options.stalenessMs, 'stalenessMs'),
    atLeastVersion: check.uint64(options.atLeastVersion, 'atLeastVersion'),
  };
}

/**
 * @param {api.Bytes} key
 * @param {api.ReadOptions} options
 */
function getRequest(key, options) {
  const request = readFields(options);
  request.key = check.key(key);
  return request;
}

/**
 * @param {api.Bytes} key
 * @param {api.Bytes} value
 * @param {api.SetOptions} options
 * @returns {Message}
 */
function setRequest(key, value, options) {
  return {
    collection: check.collection(options),
    key: check.key(key),
    value: check.value(value),
    expiresAfterMs: check.expiry(options),
    leaseId: check.id(options.lease, 'lease'),
    keepExpiry: check.keepExpiry(options),
    durability: check.durability(options),
    requestId: undefined,
  };
}

/**
 * @param {api.Bytes} key
 * @param {api.Bytes} value
 * @param {Partial<api.CompareAndSetOptions>} options
 * @returns {Message}
 */
function casRequest(key, value, options) {
  const { expectedValue, expectedVersion } = options;
  const expectedAbsent = options.expectedAbsent ? true : undefined;
  if (check.countGiven(expectedValue, expectedVersion, expectedAbsent) !== 1) {
    throw invalid('give exactly one of expectedValue, expectedVersion and expectedAbsent');
  }
  return {
    collection: check.collection(options),
    key: check.key(key),
    value: check.value(value),
    expectedValue: expectedValue === undefined ? undefined : check.value(expectedValue),
    expectedVersion: check.id(expectedVersion, 'expectedVersion'),
    expectedAbsent,
    expiresAfterMs: check.expiry(options),
    leaseId: check.id(options.lease, 'lease'),
    keepExpiry: check.keepExpiry(options),
    requestId: undefined,
  };
}

/**
 * Returns a request that only names a key, such as that of a delete.
 * @param {api.Bytes} key
 * @param {api.InCollection & {type?: string}} options
 * @returns {Message}
 */
function keyRequest(key, options) {
  return { collection: check.collection(options), key: check.key(key), requestId: undefined };
}

/**
 * @param {Message} row is a GetResponse or a KeyValue.
 * @param {Buffer} key
 * @returns {api.Entry}
 */
function entryOf(row, key) {
  return {
    key,
    value: toBuffer(row.value),
    version: toBigInt(row.version),
    expires: toOptional(row.expires),
    lease: toOptional(row.leaseId),
  };
}

/** @param {Message} response is a GetResponse. */
function foundValue({ found, value }) {
  return found ? toBuffer(value) : null;
}

/**
 * @template T
 * @typedef {object} Kind
 * @property {'get' | 'set' | 'cas' | 'delete' | 'add'} field It names the operation in a oneof.
 * @property {(response: Message, key: Buffer) => T} resultOf
 */

/** @type {Kind<api.Entry | null>} */
const GET = {
  field: 'get',
  resultOf: (response, key) => (response.found ? entryOf(response, key) : null),
};

/** @type {Kind<api.SetResult>} */
const SET = {
  field: 'set',
  resultOf: (response) => ({ version: toBigInt(response.version), early: response.early }),
};

/** @type {Kind<api.CompareAndSetResult>} */
const CAS = {
  field: 'cas',
  resultOf: ({ success, found, version, value, valueOmitted }) => ({
    success,
    found,
    version: toOptional(version),
    value: found && !valueOmitted ? toBuffer(value) : undefined,
    valueOmitted,
  }),
};

/** @type {Kind<api.DeleteResult>} */
const DELETE = {
  field: 'delete',
  resultOf: ({ found, version, previousVersion, previousValue, valueOmitted }) => ({
    found,
    version: toOptional(version),
    previousVersion: toOptional(previousVersion),
    previousValue: found && !valueOmitted ? toBuffer(previousValue) : undefined,
    valueOmitted,
  }),
};

/**
 * Reads an operation of a batch or a commit. Their messages have the fields of the single calls.
 * @param {api.BatchOperation | api.CommitOperation} operation
 * @returns {{kind: Kind<any>, request: Message}}
 */
function parseOperation(operation) {
  switch (operation.type) {
    case 'get':
      return { kind: GET, request: keyRequest(operation.key, operation) };
    case 'set':
      return { kind: SET, request: setRequest(operation.key, operation.value, operation) };
    case 'compareAndSet':
      return { kind: CAS, request: casRequest(operation.key, operation.value, operation) };
    case 'delete':
      return { kind: DELETE, request: keyRequest(operation.key, operation) };
  }
}

module.exports = {
  CAS,
  DELETE,
  GET,
  SET,
  casRequest,
  keyRequest,
  entryOf,
  foundValue,
  getRequest,
  kv,
  parseOperation,
  readFields,
  setRequest,
};
