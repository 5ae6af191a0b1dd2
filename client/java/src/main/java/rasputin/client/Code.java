// The codes of errors.

package rasputin.client;

/** The status code of an error. The constants have the names and the order of gRPC's codes. */
public enum Code {
  /** No error has this code. */
  OK,
  /** The thread was interrupted, or the client was closed. */
  CANCELLED,
  /** It is not known what became of the call. */
  UNKNOWN,
  /** The request breaks a rule or a limit. */
  INVALID_ARGUMENT,
  /** The time ran out. */
  DEADLINE_EXCEEDED,
  /** The collection does not exist, or the lease has ended. */
  NOT_FOUND,
  /** Something of another type has this name. */
  ALREADY_EXISTS,
  /** No grant covers the request. */
  PERMISSION_DENIED,
  /** The cluster is overloaded, or a quota is used up. */
  RESOURCE_EXHAUSTED,
  /** A condition does not hold, or the state of the cluster does not allow the call. */
  FAILED_PRECONDITION,
  /** A transaction or a transfer must begin again. */
  ABORTED,
  /** A version or an offset is not available. */
  OUT_OF_RANGE,
  /** The node does not know the call. */
  UNIMPLEMENTED,
  /** The node or the connection has a fault. */
  INTERNAL,
  /** No node could serve the call. */
  UNAVAILABLE,
  /** Data is damaged. */
  DATA_LOSS,
  /** The certificate or the token is missing or not valid. */
  UNAUTHENTICATED;

  private static final Code[] ALL = values();

  static Code of(int number) {
    return number > 0 && number < ALL.length ? ALL[number] : UNKNOWN;
  }
}
