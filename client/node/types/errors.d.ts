// The errors of the library. A missing key and a failed comparison are results, not errors.

/** The name of a status code of gRPC. */
export type ErrorCode =
  | 'CANCELLED'
  | 'UNKNOWN'
  | 'INVALID_ARGUMENT'
  | 'DEADLINE_EXCEEDED'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'PERMISSION_DENIED'
  | 'RESOURCE_EXHAUSTED'
  | 'FAILED_PRECONDITION'
  | 'ABORTED'
  | 'OUT_OF_RANGE'
  | 'UNIMPLEMENTED'
  | 'INTERNAL'
  | 'UNAVAILABLE'
  | 'DATA_LOSS'
  | 'UNAUTHENTICATED';

/** Says why a call has failed. The manual of the API explains each reason. */
export type ErrorReason =
  | 'NOT_LEADER'
  | 'RANGE_MISMATCH'
  | 'OVERLOADED'
  | 'OUTCOME_UNKNOWN'
  | 'INVALID_ARGUMENT'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'FAILED_PRECONDITION'
  | 'SESSION_EXPIRED'
  | 'DEADLINE_EXCEEDED'
  | 'DATA_LOSS'
  | 'STORE_UNREACHABLE'
  | 'NOT_INITIALIZED'
  | 'UNAUTHENTICATED'
  | 'PERMISSION_DENIED'
  | 'CONFLICT'
  | 'HISTORY_GONE'
  | 'CLOCKS_DIFFER'
  | 'OFFSET_OUT_OF_RANGE'
  | 'OBJECT_GONE'
  | 'QUOTA_EXCEEDED';

/** The key or interval on which a call has met another transaction. */
export interface ConflictKey {
  collection: string;
  /** This is the key, or the first key of the interval. It is cut after 1 KiB. */
  key: Buffer;
  /**
   * This is missing for a single key. Otherwise the interval ends before this key, which is cut in
   * the same way, and is empty at the end of the collection.
   */
  end: Buffer | undefined;
}

/** An error is made from these parts, which its properties of the same names explain. */
export interface ErrorDetails {
  code: ErrorCode;
  reason?: ErrorReason | undefined;
  oldestVersion?: bigint | undefined;
  oldestOffset?: bigint | undefined;
  endOffset?: bigint | undefined;
  conflict?: ConflictKey | undefined;
  cause?: unknown;
}

/** Every error of the library is one of these. Its message holds no key, value or token. */
export class RasputinError extends Error {
  constructor(message: string, details: ErrorDetails);
  /** This is the status code of gRPC. */
  readonly code: ErrorCode;
  /** The reason is missing if the error comes from the network, or is newer than the library. */
  readonly reason: ErrorReason | undefined;
  /** A write may have taken effect, or may still do so. If this is false, nothing was written. */
  readonly outcomeUnknown: boolean;
  /** With `HISTORY_GONE`, this is the lowest version that can still be read. */
  readonly oldestVersion: bigint | undefined;
  /** With `OFFSET_OUT_OF_RANGE`, the partition begins at this offset. */
  readonly oldestOffset: bigint | undefined;
  /** With `OFFSET_OUT_OF_RANGE`, the partition's next record gets this offset. */
  readonly endOffset: bigint | undefined;
  /**
   * With `CONFLICT`, this key was in the way, if a node has named one. The property is not
   * enumerable, so printing the error shows no key.
   */
  readonly conflict?: ConflictKey | undefined;
}

/** A write may or may not have taken effect. Read before you write again. */
export class OutcomeUnknownError extends RasputinError {}
/** An argument breaks a rule or a limit, which the message names. */
export class InvalidArgumentError extends RasputinError {}
/** The collection does not exist, or the lease has ended. */
export class NotFoundError extends RasputinError {}
/** A collection of another type has this name. */
export class AlreadyExistsError extends RasputinError {}
/** A required condition does not hold, or the state of the cluster does not allow the call. */
export class FailedPreconditionError extends RasputinError {}
/** Other transactions were in the way until the timeout. `conflict` says where. */
export class ConflictError extends RasputinError {}
/** The history does not reach back to the version. Begin with a new snapshot. */
export class HistoryGoneError extends RasputinError {}
/** The offset is trimmed, or lies beyond the end of its partition. */
export class OffsetOutOfRangeError extends RasputinError {}
/** No node could serve the call within its timeout. */
export class UnavailableError extends RasputinError {}
/** The time ran out while a node worked on the call. */
export class DeadlineExceededError extends RasputinError {}
/** The cluster is overloaded, or a quota is used up. */
export class ResourceExhaustedError extends RasputinError {}
/** The cluster does not accept the certificate or the token. */
export class UnauthenticatedError extends RasputinError {}
/** The user lacks the right for the call. */
export class PermissionDeniedError extends RasputinError {}
/** The client or the pipeline is closed. */
export class ClosedError extends RasputinError {}
