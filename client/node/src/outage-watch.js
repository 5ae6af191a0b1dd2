// Tells members whether an outage may have ended a transaction before it got a position [L-16].
'use strict';

const { RasputinError } = require('./errors');

// The newest transaction of this process that has ended with an outage began then.
let lastBegan = Number.NEGATIVE_INFINITY;

/**
 * @param {number} began
 * @param {unknown} error
 * @param {AbortSignal} [signal] may be the program's own timeout.
 */
function noteFailedTransaction(began, error, signal) {
  const isOutage =
    error instanceof RasputinError &&
    (['UNAVAILABLE', 'DEADLINE_EXCEEDED'].includes(error.code) ||
      ['OVERLOADED', 'CONFLICT'].includes(error.reason ?? ''));
  if (isOutage || signal?.aborted) lastBegan = Math.max(lastBegan, began);
}

/** @param {number} time */
function hasMetOutageSince(time) {
  return lastBegan >= time;
}

module.exports = { hasMetOutageSince, noteFailedTransaction };
