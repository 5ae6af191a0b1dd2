// Converts between the settings of a collection and the message CollectionOptions.
'use strict';

const { isDeepStrictEqual } = require('node:util');
const check = require('./arguments');
const { toNumber, toTexts } = require('./wire');

/**
 * @typedef {object} Setting
 * @property {(given: any, what: string, former?: any) => unknown} write checks what a user gives.
 * @property {(field: any) => any} read
 */

const UINT32_MAX = 2 ** 32 - 1;
// The index is the number in the enum Durability.
const DURABILITIES = [undefined, 'quorum', 'async'];

/** @type {Setting} */
const SMALL = { write: (given, what) => check.integer(given, what, 0, UINT32_MAX), read: Number };
/** @type {Setting} */
const LARGE = { write: (given, what) => check.integer(given, what), read: toNumber };
/** @type {Setting} */
const DURATION = { write: check.duration, read: toNumber };
/** @type {Setting} */
const LABELS = { write: check.texts, read: toTexts };
/** @type {Setting} */
const TEXT = {
  write: (given, what) => check.required(check.text(given, what), what),
  read: String,
};

/**
 * @param {Setting} item
 * @returns {Setting}
 */
function listOf(item) {
  return {
    write: (given, what) => check.list(given, what).map((each) => item.write(each, what)),
    read: (field) => field.map(item.read),
  };
}

/**
 * Describes a message. Writing keeps the former value of each field that is not given.
 * @param {Record<string, Setting>} fields
 * @returns {Setting}
 */
function groupOf(fields) {
  const all = Object.entries(fields);
  return {
    write(given, _what, former) {
      const message = { ...former };
      for (const [name, { write }] of all) {
        if (given[name] !== undefined) message[name] = write(given[name], name, message[name]);
      }
      return message;
    },
    read(message) {
      if (!message) return undefined;
      return Object.fromEntries(all.map(([name, { read }]) => [name, read(message[name])]));
    },
  };
}

const SETTINGS = groupOf({
  replicationFactor: SMALL,
  split: groupOf({
    sizeBytes: LARGE,
    requestsPerSecond: LARGE,
    cpuMillicores: LARGE,
    readBytesPerSecond: LARGE,
    writtenBytesPerSecond: LARGE,
  }),
  placement: groupOf({ requiredLabels: LABELS, leaderLabels: LABELS }),
  historyRetentionMs: DURATION,
  realTimeOrder: { write: Boolean, read: Boolean },
  durability: {
    write: (given) => DURABILITIES.indexOf(given),
    read: (number) => DURABILITIES[number],
  },
  quotaBytes: LARGE,
  retentionMs: DURATION,
  retentionBytes: LARGE,
  partitions: {
    write: (given, what) => check.integer(given, what, 1, UINT32_MAX),
    read: (count) => count || undefined,
  },
  noRecordIsolation: { write: Boolean, read: Boolean },
  keepMs: DURATION,
  levels: listOf(groupOf({ intervalMs: DURATION, keepMs: DURATION, bucketsJoined: SMALL })),
  resourceAttributes: listOf(TEXT),
  keyspace: groupOf({
    slotNumber: SMALL,
    clientUrls: listOf(TEXT),
    requestBytesMax: LARGE,
    operationsMax: SMALL,
  }),
});

/**
 * Names the settings that are not 0 or empty, and are stored with another value.
 * @param {any} asked
 * @param {any} stored
 * @returns {string[]}
 */
function unmetSettings(asked, stored) {
  return Object.entries(asked).flatMap(([name, value]) => {
    const own = stored?.[name] ?? (name === 'durability' ? 'quorum' : undefined);
    if (!value || (typeof value === 'object' && Object.keys(value).length === 0)) return [];
    if (['split', 'placement', 'keyspace'].includes(name)) return unmetSettings(value, own);
    return isDeepStrictEqual(value, own) ? [] : [name];
  });
}

module.exports = { SETTINGS, unmetSettings };
