// The classes of errors, and the choice among them [L-6].
'use strict';

/** @import * as api from '../types' */
/** @import { Message } from './wire' */

/** @implements {api.RasputinError} */
class RasputinError extends Error {
  /**
   * @param {string} message
   * @param {api.ErrorDetails} details
   */
  constructor(message, details) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    Object.defineProperty(this, 'name', {
      value: new.target.name,
      configurable: true,
      writable: true,
    });
    this.code = details.code;
    this.reason = details.reason;
    /** @type {boolean} */
    this.outcomeUnknown = this instanceof OutcomeUnknownError;
    this.oldestVersion = details.oldestVersion;
    this.oldestOffset = details.oldestOffset;
    this.endOffset = details.endOffset;
    this.conflict = details.conflict;
    // Node and loggers print the enumerable properties of an error, and keys belong in no log.
    Object.defineProperty(this, 'conflict', { enumerable: false });
  }
}

class AlreadyExistsError extends RasputinError {}
class ClosedError extends RasputinError {}
class ConflictError extends RasputinError {}
class DeadlineExceededError extends RasputinError {}
class FailedPreconditionError extends RasputinError {}
class HistoryGoneError extends RasputinError {}
class InvalidArgumentError extends RasputinError {}
class NotFoundError extends RasputinError {}
class OffsetOutOfRangeError extends RasputinError {}
class OutcomeUnknownError extends RasputinError {}
class PermissionDeniedError extends RasputinError {}
class ResourceExhaustedError extends RasputinError {}
class UnauthenticatedError extends RasputinError {}
class UnavailableError extends RasputinError {}

/** @type {Partial<Record<api.ErrorReason, typeof RasputinError>>} */
const CLASS_OF_REASON = {
  CONFLICT: ConflictError,
  HISTORY_GONE: HistoryGoneError,
  OFFSET_OUT_OF_RANGE: OffsetOutOfRangeError,
};

/** @type {Partial<Record<api.ErrorCode, typeof RasputinError>>} */
const CLASS_OF_CODE = {
  ALREADY_EXISTS: AlreadyExistsError,
  DEADLINE_EXCEEDED: DeadlineExceededError,
  FAILED_PRECONDITION: FailedPreconditionError,
  INVALID_ARGUMENT: InvalidArgumentError,
  NOT_FOUND: NotFoundError,
  PERMISSION_DENIED: PermissionDeniedError,
  RESOURCE_EXHAUSTED: ResourceExhaustedError,
  UNAUTHENTICATED: UnauthenticatedError,
  UNAVAILABLE: UnavailableError,
};

/**
 * Makes the error of a call that has written nothing.
 * @param {string} message
 * @param {api.ErrorDetails} details
 */
function refusal(message, details) {
  const byReason = details.reason && CLASS_OF_REASON[details.reason];
  return new (byReason ?? CLASS_OF_CODE[details.code] ?? RasputinError)(message, details);
}

// It begins the error of a node that does not know a call or a field [L-36].
const UPGRADE_ADVICE = 'upgrade the cluster, because this client needs at least version 0.6.0';

const CONFLICT_HINT = "; the error's property conflict has the key";

// From such a clause on, a message denies a write or advises a repeat [L-6].
const DENIAL = /[:;]?[^:;]*\b(executed|again|retry|repeat|nothing)\b.*/s;

/**
 * Makes the error of a write that may have been executed.
 * @param {RasputinError} last is the error of its last attempt.
 */
function unknownOutcome(last) {
  const message = last.message.replace(CONFLICT_HINT, '');
  const text = `${last.reason ?? last.code}: ${message}`.replace(DENIAL, '');
  // Node prints an error together with its cause.
  const cause = DENIAL.test(last.message) ? refusal(text, { ...last, cause: undefined }) : last;
  return new OutcomeUnknownError(
    'the write may or may not have taken effect, so read before you write again; ' +
      `the last attempt ended with ${text}`,
    {
      code: 'UNKNOWN',
      reason: cause.reason === 'SESSION_EXPIRED' ? cause.reason : 'OUTCOME_UNKNOWN',
      cause,
    },
  );
}

/**
 * Returns an error of the same kind with a longer message.
 * @param {RasputinError} error
 * @param {string} addition
 */
function withAddition(error, addition) {
  const Kind = /** @type {typeof RasputinError} */ (error.constructor);
  const { cause, conflict } = error;
  return new Kind(error.message + addition, { ...error, cause, conflict });
}

/**
 * @param {string} message
 * @param {unknown} [cause]
 */
function invalid(message, cause) {
  return refusal(message, { code: 'INVALID_ARGUMENT', reason: 'INVALID_ARGUMENT', cause });
}

/** @param {string} message */
function unmet(message) {
  return refusal(message, { code: 'FAILED_PRECONDITION', reason: 'FAILED_PRECONDITION' });
}

/**
 * Returns the key that an error's detail or a commit's answer names [L-46].
 * @param {Message} source
 * @returns {api.ConflictKey | undefined}
 */
function conflictKeyIn({ conflict: named }) {
  if (!named) return undefined;
  const end = named.isInterval ? Buffer.from(named.end) : undefined;
  return { collection: named.collection, key: Buffer.from(named.key), end };
}

/**
 * @param {string} message
 * @param {api.ConflictKey | undefined} key
 */
function conflict(message, key) {
  const text = key ? message + CONFLICT_HINT : message;
  return refusal(text, { code: 'ABORTED', reason: 'CONFLICT', conflict: key });
}

/** @param {string} what */
function closed(what) {
  return new ClosedError(`the ${what} is closed`, { code: 'CANCELLED' });
}

/** Marks a promise as handled, where its error is reported in another way or does not matter. */
function ignore() {}

module.exports = {
  AlreadyExistsError,
  ClosedError,
  ConflictError,
  DeadlineExceededError,
  FailedPreconditionError,
  HistoryGoneError,
  InvalidArgumentError,
  NotFoundError,
  OffsetOutOfRangeError,
  OutcomeUnknownError,
  PermissionDeniedError,
  RasputinError,
  ResourceExhaustedError,
  UPGRADE_ADVICE,
  UnauthenticatedError,
  UnavailableError,
  closed,
  conflict,
  conflictKeyIn,
  ignore,
  invalid,
  refusal,
  unknownOutcome,
  unmet,
  withAddition,
};
