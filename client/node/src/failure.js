// How one attempt has failed, and what follows from that by the table of [L-5].
'use strict';

const { status } = require('@grpc/grpc-js');
const { UPGRADE_ADVICE, conflict, conflictKeyIn, refusal, unknownOutcome } = require('./errors');
const { decode, namesOf, toBigInt, toNumber, toOptional } = require('./wire');

/** @import * as api from '../types' */
/** @import { Message } from './wire' */

/**
 * @typedef {object} Verdict
 * @property {'yes' | 'no' | 'overload' | 'each_endpoint'} repeat
 * @property {boolean} unknown The attempt may have been executed.
 * @property {boolean} moveOn
 */

/** @satisfies {Record<string, Verdict>} */
const VERDICTS = {
  elsewhere: { repeat: 'yes', unknown: false, moveOn: true },
  again: { repeat: 'yes', unknown: false, moveOn: false },
  overloaded: { repeat: 'overload', unknown: false, moveOn: false },
  lost: { repeat: 'yes', unknown: true, moveOn: true },
  forgotten: { repeat: 'no', unknown: true, moveOn: false },
  refusedHere: { repeat: 'each_endpoint', unknown: false, moveOn: true },
  refused: { repeat: 'no', unknown: false, moveOn: false },
  strange: { repeat: 'no', unknown: true, moveOn: true },
};

/** @type {Partial<Record<api.ErrorReason, Verdict>>} */
const VERDICT_OF_REASON = {
  NOT_LEADER: VERDICTS.elsewhere,
  STORE_UNREACHABLE: VERDICTS.elsewhere,
  DEADLINE_EXCEEDED: VERDICTS.elsewhere,
  RANGE_MISMATCH: VERDICTS.again,
  CLOCKS_DIFFER: VERDICTS.again,
  CONFLICT: VERDICTS.again,
  OVERLOADED: VERDICTS.overloaded,
  OUTCOME_UNKNOWN: VERDICTS.lost,
  SESSION_EXPIRED: VERDICTS.forgotten,
  NOT_INITIALIZED: VERDICTS.refusedHere,
  UNAUTHENTICATED: VERDICTS.refusedHere,
};

const REASONS = namesOf('rasputin.v1.ErrorReason', 'ERROR_REASON_');
REASONS.delete(0);

/**
 * @param {api.ErrorDetails} details
 * @param {boolean} hasDetail
 * @returns {Verdict}
 */
function judge({ code, reason }, hasDetail) {
  if (reason) return VERDICT_OF_REASON[reason] ?? VERDICTS.refused;
  if (['CANCELLED', 'DEADLINE_EXCEEDED', 'UNKNOWN', 'INTERNAL'].includes(code))
    return VERDICTS.lost;
  if (code === 'UNAVAILABLE') return hasDetail ? VERDICTS.elsewhere : VERDICTS.lost;
  if (hasDetail || code === 'PERMISSION_DENIED') return VERDICTS.refused;
  if (code === 'UNAUTHENTICATED' || code === 'UNIMPLEMENTED') return VERDICTS.refusedHere;
  return VERDICTS.strange;
}

/**
 * @param {import('@grpc/grpc-js').Metadata | undefined} trailers
 * @returns {Message | undefined}
 */
function detailIn(trailers) {
  const [bytes] = trailers?.get('grpc-status-details-bin') ?? [];
  if (!Buffer.isBuffer(bytes)) return undefined;
  try {
    const packed = decode('google.rpc.Status', bytes).details.find((/** @type {Message} */ any) =>
      any.typeUrl.endsWith('/rasputin.v1.ErrorDetail'),
    );
    return packed && decode('rasputin.v1.ErrorDetail', Buffer.from(packed.value));
  } catch {
    return undefined;
  }
}

/** A pipeline that ends with one of these has executed no operation without a result. */
const UNEXECUTED = ['UNAUTHENTICATED', 'PERMISSION_DENIED', 'UNIMPLEMENTED', 'NOT_INITIALIZED'];

/** Attempts throw this. It is no Error, because most failures never reach the user. */
class Failure {
  retryAfterMs = 0;
  /** No connection was made, so nothing was sent. */
  unsent = false;

  /**
   * @param {string} message
   * @param {api.ErrorDetails} details
   * @param {boolean} hasDetail A node of the cluster has explained the failure.
   */
  constructor(message, details, hasDetail = false) {
    this.message = message;
    this.details = details;
    this.verdict = judge(details, hasDetail);
  }

  /** @param {import('@grpc/grpc-js').StatusObject} ending */
  static ofStatus({ code, details, metadata }) {
    return Failure.ofOperation({ code, message: details, detail: detailIn(metadata) });
  }

  /**
   * Returns what the end of a pipeline's stream means for each operation without a result.
   * @param {import('@grpc/grpc-js').StatusObject} ending
   */
  static ofPipeline(ending) {
    if (ending.code === 0) return Failure.ofEarlyEnd();
    const failure = Failure.ofStatus(ending);
    const { reason, code } = failure.details;
    if (UNEXECUTED.includes(reason ?? code)) return failure;
    // Any other refusal may concern a later message, so the stream counts as broken [L-11].
    const broken = new Failure(failure.message, { code: 'UNAVAILABLE' });
    broken.retryAfterMs = failure.retryAfterMs;
    return broken;
  }

  /** @param {Message} error is an OperationError. */
  static ofOperation({ code, message, detail }) {
    const name = /** @type {api.ErrorCode} */ ((code && status[code]) || 'UNKNOWN');
    if (!detail) return new Failure(message || name, { code: name });
    const reason = /** @type {api.ErrorReason | undefined} */ (REASONS.get(detail.reason));
    const hasOffsets = reason === 'OFFSET_OUT_OF_RANGE';
    const details = {
      code: name,
      reason,
      oldestVersion: toOptional(detail.oldestVersion),
      oldestOffset: hasOffsets ? toBigInt(detail.oldestOffset) : undefined,
      endOffset: hasOffsets ? toBigInt(detail.endOffset) : undefined,
      conflict: reason === 'CONFLICT' ? conflictKeyIn(detail) : undefined,
    };
    const failure = new Failure(message || name, details, true);
    const advice = detail.retryAfter;
    if (advice) failure.retryAfterMs = toNumber(advice.seconds) * 1e3 + advice.nanos / 1e6;
    return failure;
  }

  /**
   * @param {string} message
   * @param {unknown} cause
   * @param {boolean} refused The TLS handshake has failed, which waiting will not change [L-10].
   */
  static ofConnection(message, cause, refused) {
    const failure = new Failure(message, {
      code: 'UNAVAILABLE',
      reason: 'STORE_UNREACHABLE',
      cause,
    });
    failure.unsent = true;
    if (refused) failure.verdict = VERDICTS.refusedHere;
    return failure;
  }

  /**
   * Keeps a leader's refusal of the client from counting as that of an endpoint. Leaders get no
   * reads of an older state, so HISTORY_GONE is the refusal of another cluster [L-18].
   * @param {Failure} failure
   */
  static ofLeader(failure) {
    const { verdict, details, message } = failure;
    if (verdict !== VERDICTS.refusedHere && details.reason !== 'HISTORY_GONE') return failure;
    return new Failure(`the leader has refused the client: ${message}`, {
      code: 'UNAVAILABLE',
      reason: 'STORE_UNREACHABLE',
    });
  }

  /** The link has ended before the attempt was sent, and whoever ended it has judged the node. */
  static ofLostLink() {
    const failure = new Failure('the connection has ended', { code: 'UNAVAILABLE' });
    failure.verdict = VERDICTS.again;
    return failure;
  }

  static ofSilence() {
    return new Failure('the node has not answered in time', { code: 'DEADLINE_EXCEEDED' });
  }

  static ofEarlyEnd() {
    return new Failure('the node has ended the stream too early', { code: 'UNAVAILABLE' });
  }

  /**
   * Makes the error of a call that ends with this failure [L-6].
   * @param {boolean} unknown Some attempt of a write may have been executed.
   */
  toError(unknown) {
    const { message, details } = this;
    const tooOld = details.code === 'UNIMPLEMENTED' || message.endsWith('is the client newer?');
    const error = details.conflict
      ? conflict(message, details.conflict)
      : refusal(tooOld ? `${UPGRADE_ADVICE}: ${message}` : message, details);
    return unknown && error.reason !== 'INVALID_ARGUMENT' ? unknownOutcome(error) : error;
  }
}

module.exports = { Failure };
