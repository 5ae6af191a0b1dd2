// Keeps the operations of a pipeline on one key in the order of the program [L-38]. Those without a
// result form a linked list for each key, of which only the first may be sent.
'use strict';

const { isDeepStrictEqual } = require('node:util');
const { RasputinError, unmet } = require('./errors');

/** @typedef {import('./pipeline-operation').PipelineOperation<any>} Operation */

// Beyond this, the pipeline refuses all keys instead of remembering further ones.
const BARRED_BYTES_MAX = 16 << 20;
// Each barred key counts with this many further bytes.
const KEY_BYTES = 256;

/** @param {unknown} error */
function causeOf(error) {
  if (!(error instanceof RasputinError)) return 'it was cancelled';
  return `${error.reason ?? error.code}: ${error.message}`;
}

/**
 * Makes the error of an operation that has waited behind a failed write.
 * @param {unknown} error
 */
function behindFailure(error) {
  return unmet(
    'this operation was not executed, because an earlier write of its key has failed; mend that, ' +
      `and start both again; the cause is ${causeOf(error)}`,
  );
}

/**
 * @param {Operation} one
 * @param {Operation} other
 */
function areEqualGets(one, other) {
  if (one.write || other.write || one.timeoutMs !== other.timeoutMs) return false;
  const [a, b] = [one.request, other.request];
  return ['consistency', 'at', 'stalenessMaxMs', 'atLeastVersion'].every(
    (field) => a[field] === b[field] || isDeepStrictEqual(a[field], b[field]),
  );
}

class KeyOrder {
  /**
   * This has the last operation of each place.
   * @type {Map<string, Operation>}
   */
  #last = new Map();
  /**
   * A write of these places has an unknown outcome, for this cause.
   * @type {Map<string, string>}
   */
  #barred = new Map();
  #barredBytes = 0;

  /**
   * Puts an operation behind the others of its key, or throws if that is barred.
   * @param {Operation} operation
   * @param {string | Uint8Array} given is the key as the program has passed it.
   */
  enter(operation, given) {
    const { collection, key } = operation.request;
    // A text with one byte for each character is its own name.
    const isName = typeof given === 'string' && given.length === key.length;
    const name = isName ? given : key.latin1Slice();
    // No name has the separator, because it is no byte.
    const place = !collection || collection === 'default' ? name : `${collection}\u0100${name}`;
    if (this.#barredBytes > 0) this.#checkNotBarred(place);
    const ahead = this.#last.get(place);
    if (ahead) ahead.behind = operation;
    operation.ahead = ahead;
    operation.place = place;
    this.#last.set(place, operation);
  }

  /**
   * Takes an operation out, and returns the one that may be sent because of that.
   * @param {Operation} operation
   */
  leave(operation) {
    const { ahead, behind, place } = operation;
    operation.ahead = operation.behind = undefined;
    if (ahead) ahead.behind = behind;
    if (behind) behind.ahead = ahead;
    else if (ahead) this.#last.set(place, ahead);
    else this.#last.delete(place);
    if (ahead || !behind) return undefined;
    // A get that starts later must not share the request, which may have been answered by then.
    let next = behind.behind;
    for (; next?.repeats && areEqualGets(behind, next); next = next.behind) next.rides = true;
    return behind;
  }

  /**
   * Returns the operations that wait behind one, or only the gets that share its request.
   * @param {Operation} operation
   * @param {boolean} onlyRiders
   */
  followers(operation, onlyRiders) {
    const all = [];
    for (let next = operation.behind; next && (next.rides || !onlyRiders); next = next.behind) {
      all.push(next);
    }
    return all;
  }

  /**
   * Refuses all further operations on the key of a write that may still be executed.
   * @param {Operation} write
   * @param {unknown} error
   */
  bar({ place }, error) {
    if (this.#barredBytes > BARRED_BYTES_MAX) return;
    const cause = causeOf(error);
    this.#barred.set(place, cause);
    this.#barredBytes += KEY_BYTES + place.length + cause.length;
  }

  /** @param {string} place */
  #checkNotBarred(place) {
    const isFull = this.#barredBytes > BARRED_BYTES_MAX;
    const cause = this.#barred.get(place) ?? (isFull && 'a great number of unknown outcomes');
    if (!cause) return;
    throw unmet(
      'this operation was not executed, because an earlier write of its key may still take ' +
        `effect; read the key, and go on with a new pipeline; the cause is ${cause}`,
    );
  }
}

module.exports = { KeyOrder, behindFailure };
