// The one type of error, and its subtypes [L-6].

package rasputin.client;

import java.util.Optional;
import java.util.OptionalLong;
import rasputin.client.internal.ErrorProto;
import rasputin.client.internal.ErrorProto.ErrorDetail;

/**
 * Says that a call has failed, after all repeats that its timeout allowed. A write that fails with
 * anything but {@link OutcomeUnknown} was not executed.
 */
public class RasputinException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final Code code;
  private final Reason reason;
  private final long oldestVersion;
  private final long oldestOffset;
  private final long endOffset;
  /** This is null if there is none. */
  private final transient ErrorProto.ConflictKey conflict;

  RasputinException(Failure failure) {
    super(failure.message(), failure.cause());
    code = failure.code();
    reason = failure.reason();
    ErrorDetail detail = failure.detailOrEmpty();
    oldestVersion = detail.getOldestVersion();
    oldestOffset = detail.getOldestOffset();
    endOffset = detail.getEndOffset();
    conflict = failure.namesConflict() ? detail.getConflict() : null;
  }

  static RasputinException of(Failure failure) {
    if (failure.reason() == Reason.CONFLICT) {
      return new Conflict(failure);
    }
    return switch (failure.code()) {
      case CANCELLED -> new Cancelled(failure);
      case INVALID_ARGUMENT -> new InvalidArgument(failure);
      case NOT_FOUND -> new NotFound(failure);
      case FAILED_PRECONDITION -> new FailedPrecondition(failure);
      case OUT_OF_RANGE -> new OutOfRange(failure);
      case UNAUTHENTICATED, PERMISSION_DENIED -> new AccessDenied(failure);
      case UNAVAILABLE, DEADLINE_EXCEEDED -> new Unavailable(failure);
      case RESOURCE_EXHAUSTED -> new ResourceExhausted(failure);
      default -> new RasputinException(failure);
    };
  }

  /** Returns an error of the same kind, whose cause is this one. */
  RasputinException copy() {
    return copy("");
  }

  /** Does the same, and adds to the message. */
  RasputinException copy(String addition) {
    ErrorDetail detail = reason == null ? null : Failure.of(code, reason, "").detail().toBuilder()
        .setOldestVersion(oldestVersion).setOldestOffset(oldestOffset).setEndOffset(endOffset)
        .build();
    if (conflict != null) {
      detail = detail.toBuilder().setConflict(conflict).build();
    }
    Failure same = new Failure(code, getMessage() + addition, detail, this);
    return outcomeUnknown() ? new OutcomeUnknown(same) : of(same);
  }

  /** Returns the status code. */
  public Code code() {
    return code;
  }

  /** Returns the reason. It is empty if the network failed, or if the library does not know it. */
  public Optional<Reason> reason() {
    return Optional.ofNullable(reason);
  }

  /** Tells whether the call was a write that may have been executed, or may still be. */
  public boolean outcomeUnknown() {
    return this instanceof OutcomeUnknown;
  }

  /** Returns the lowest version that can still be read, if the history is gone. */
  public OptionalLong oldestVersion() {
    return oldestVersion == 0 ? OptionalLong.empty() : OptionalLong.of(oldestVersion);
  }

  /** Returns the offset at which the partition begins, if an offset was out of range. */
  public OptionalLong oldestOffset() {
    return offset(oldestOffset);
  }

  /** Returns the offset of the partition's next record, if an offset was out of range. */
  public OptionalLong endOffset() {
    return offset(endOffset);
  }

  /**
   * Returns the key that was in the way of a {@link Conflict}, if a node has named one. Serializing
   * the exception leaves it out.
   */
  public Optional<ConflictKey> conflict() {
    return Optional.ofNullable(conflict).map(ConflictKey::of);
  }

  private OptionalLong offset(long value) {
    return reason == Reason.OFFSET_OUT_OF_RANGE ? OptionalLong.of(value) : OptionalLong.empty();
  }

  /** The write may have been executed, or may still be. Read before you write again. */
  public static final class OutcomeUnknown extends RasputinException {
    private static final long serialVersionUID = 1;

    OutcomeUnknown(Failure failure) {
      super(failure);
    }
  }

  /**
   * Other transactions were in the way until the timeout. Nothing was written. {@link #conflict()}
   * says where.
   */
  public static final class Conflict extends RasputinException {
    private static final long serialVersionUID = 1;

    Conflict(Failure failure) {
      super(failure);
    }
  }

  /** The thread was interrupted, or the client was closed. */
  public static final class Cancelled extends RasputinException {
    private static final long serialVersionUID = 1;

    Cancelled(Failure failure) {
      super(failure);
    }
  }

  /** The request or an option breaks a rule or a limit, which the message names. */
  public static final class InvalidArgument extends RasputinException {
    private static final long serialVersionUID = 1;

    InvalidArgument(Failure failure) {
      super(failure);
    }
  }

  /** The collection does not exist, or the lease has ended. A missing key is not an error. */
  public static final class NotFound extends RasputinException {
    private static final long serialVersionUID = 1;

    NotFound(Failure failure) {
      super(failure);
    }
  }

  /** A required condition does not hold, or the state of the cluster does not allow the call. */
  public static final class FailedPrecondition extends RasputinException {
    private static final long serialVersionUID = 1;

    FailedPrecondition(Failure failure) {
      super(failure);
    }
  }

  /** The history or the log does not reach to the version or the offset. */
  public static final class OutOfRange extends RasputinException {
    private static final long serialVersionUID = 1;

    OutOfRange(Failure failure) {
      super(failure);
    }
  }

  /** The credentials are not valid, or no grant covers the request. */
  public static final class AccessDenied extends RasputinException {
    private static final long serialVersionUID = 1;

    AccessDenied(Failure failure) {
      super(failure);
    }
  }

  /** No node served the call within the timeout. */
  public static final class Unavailable extends RasputinException {
    private static final long serialVersionUID = 1;

    Unavailable(Failure failure) {
      super(failure);
    }
  }

  /** The cluster is overloaded, or the collection holds more than its quota. */
  public static final class ResourceExhausted extends RasputinException {
    private static final long serialVersionUID = 1;

    ResourceExhausted(Failure failure) {
      super(failure);
    }
  }
}
