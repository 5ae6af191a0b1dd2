// The reasons of errors, in the order of their numbers in the API.

package rasputin.client;

/** Says more exactly than a {@link Code} why a call failed. Later versions may add constants. */
public enum Reason {
  /** The range has no leader that the node could reach. */
  NOT_LEADER,
  /** The call was routed by an old description of its range. */
  RANGE_MISMATCH,
  /** The node has too much to do, or its disk is full. */
  OVERLOADED,
  /** The write may or may not have been executed. */
  OUTCOME_UNKNOWN,
  /** The request breaks a rule or a limit. */
  INVALID_ARGUMENT,
  /** The collection does not exist, or the lease has ended. */
  NOT_FOUND,
  /** Something of another type has this name. */
  ALREADY_EXISTS,
  /** The message names the obstacle. */
  FAILED_PRECONDITION,
  /** The cluster does not remember the write's request id, so its outcome is unknown. */
  SESSION_EXPIRED,
  /** The time ran out before the execution began. */
  DEADLINE_EXCEEDED,
  /** A replica or a download is damaged. */
  DATA_LOSS,
  /** The node that should execute the call cannot be reached. */
  STORE_UNREACHABLE,
  /** The node belongs to no cluster. */
  NOT_INITIALIZED,
  /** The certificate or the token is missing or not valid. */
  UNAUTHENTICATED,
  /** No grant covers the request. */
  PERMISSION_DENIED,
  /** Other transactions were in the way until the timeout. */
  CONFLICT,
  /** The history does not reach back to the version. */
  HISTORY_GONE,
  /** The clocks of the cluster are too far apart. */
  CLOCKS_DIFFER,
  /** The offset is trimmed, or lies beyond the end of its partition. */
  OFFSET_OUT_OF_RANGE,
  /** The upload has ended, or the version that was being downloaded is removed. */
  OBJECT_GONE,
  /** The collection holds more than its quota. */
  QUOTA_EXCEEDED;

  private static final Reason[] ALL = values();

  /** Returns null for a number that this library does not know. */
  static Reason of(int number) {
    return number > 0 && number <= ALL.length ? ALL[number - 1] : null;
  }
}
