// Remembers the streams and iterators that a failed call has used. They cannot be moved back, so a
// repeat of the call would store only their rest and report success [L-27].
'use strict';

const { unmet } = require('./errors');

/** @type {WeakSet<object>} */
const spent = new WeakSet();
/**
 * This has the sources of the call that is checking its arguments at present.
 * @type {object[] | undefined}
 */
let taken;

/**
 * Must be called before an iterable is read. One that begins anew with each loop is left alone.
 * @param {any} source
 * @param {string} what
 */
function take(source, what) {
  if (!(source?.next || source?.destroy || source?.getReader)) return;
  if (spent.has(source)) {
    throw unmet(
      `${what} cannot be read again, because an attempt that failed has used this stream or ` +
        'iterator; make a new one for each attempt',
    );
  }
  taken?.push(source);
}

/**
 * Adds to `sources` what `work` takes before its first `await`.
 * @template T
 * @param {object[]} sources
 * @param {() => T} work
 */
function noting(sources, work) {
  const outer = taken;
  taken = sources;
  try {
    return work();
  } finally {
    taken = outer;
  }
}

/** @param {object[]} sources */
function spend(sources) {
  for (const source of sources) spent.add(source);
}

/**
 * Makes a call, and spends its sources if it rejects or if its condition does not hold.
 * @template {object} T
 * @param {() => Promise<T>} call
 */
async function consuming(call) {
  /** @type {object[]} */
  const sources = [];
  try {
    const result = await noting(sources, call);
    if ('success' in result && !result.success) spend(sources);
    return result;
  } catch (error) {
    spend(sources);
    throw error;
  }
}

module.exports = { consuming, noting, spend, take };
