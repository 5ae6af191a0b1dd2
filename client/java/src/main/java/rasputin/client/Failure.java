// How one attempt failed.

package rasputin.client;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;
import rasputin.client.internal.ErrorProto.ErrorDetail;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.StatusProto;
import rasputin.client.internal.TxnProto;

/** The error of an attempt, before it is repeated or reported. Detail and cause may be null. */
record Failure(Code code, String message, ErrorDetail detail, Throwable cause) {
  static final Failure INTERRUPTED = bare(Code.CANCELLED, "the thread was interrupted");
  static final Failure CANCELLED = bare(Code.CANCELLED, "the call was cancelled");
  static final Failure CLOSED = bare(Code.CANCELLED, "the client is closed");
  static final Failure SILENT = bare(Code.DEADLINE_EXCEEDED, "the node did not answer in time");
  static final Failure CUT_SHORT = bare(Code.UNAVAILABLE, "the node ended the call too early");

  /** It begins the error of a node that does not know a call or a field [L-36]. */
  static final String UPGRADE_ADVICE =
      "upgrade the cluster, because this client needs at least version 0.6.0";

  /** From such a clause on, a message denies a write or advises a repeat [L-6]. */
  private static final Pattern DENIAL =
      Pattern.compile("(?s)[:;]?[^:;]*\\b(executed|again|retry|repeat|nothing)\\b.*");
  private static final Metadata.Key<byte[]> DETAILS =
      Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER);
  /** Only attempts without a connection have this very object as their detail. */
  private static final ErrorDetail UNREACHED =
      of(Code.UNAVAILABLE, Reason.STORE_UNREACHABLE, "").detail();

  static Failure unreached(String message, Throwable cause) {
    return new Failure(Code.UNAVAILABLE, message, UNREACHED, cause);
  }

  /** Takes the answer with which a run of a transaction has lost [L-46]. */
  static Failure conflict(String message, TxnProto.CommitResponse answer) {
    var detail = of(Code.ABORTED, Reason.CONFLICT, "").detail().toBuilder();
    if (answer.hasConflict()) {
      detail.setConflict(answer.getConflict());
    }
    return new Failure(Code.ABORTED, message, detail.build(), null);
  }

  static Failure bare(Code code, String message) {
    return new Failure(code, message, null, null);
  }

  static Failure fault(Throwable error) {
    return new Failure(Code.INTERNAL, "the client has a fault: " + error, null, error);
  }

  static Failure of(Code code, Reason reason, String message) {
    return of(code, reason, message, null);
  }

  static Failure of(Code code, Reason reason, String message, Throwable cause) {
    var detail = ErrorDetail.newBuilder().setReasonValue(reason.ordinal() + 1).build();
    return new Failure(code, message, detail, cause);
  }

  static Failure of(KvProto.OperationError error) {
    ErrorDetail detail = error.hasDetail() ? error.getDetail() : null;
    return new Failure(Code.of(error.getCode()), error.getMessage(), detail, null);
  }

  static Failure of(Status status, Metadata trailers) {
    String message = Objects.requireNonNullElse(status.getDescription(), status.getCode().name());
    Code code = Code.of(status.getCode().value());
    ErrorDetail detail = detailIn(trailers);
    // A port with TLS refuses the first call in plaintext, and ends the others with this GOAWAY.
    if (code == Code.PERMISSION_DENIED
        && detail == null
        && message.contains("INADEQUATE_SECURITY")) {
      code = Code.UNAUTHENTICATED;
    }
    return new Failure(code, message, detail, status.getCause());
  }

  /** Returns null if there is no reason, or if this library does not know it. */
  Reason reason() {
    return Reason.of(detailOrEmpty().getReasonValue());
  }

  ErrorDetail detailOrEmpty() {
    return detail == null ? ErrorDetail.getDefaultInstance() : detail;
  }

  boolean isUnreached() {
    return detail == UNREACHED;
  }

  boolean namesConflict() {
    return reason() == Reason.CONFLICT && detail.hasConflict();
  }

  long retryAfterNanos() {
    var advice = detailOrEmpty().getRetryAfter();
    long seconds = Math.min(advice.getSeconds(), Limits.FOREVER.getSeconds());
    return seconds < 0 ? 0 : Math.max(0, TimeUnit.SECONDS.toNanos(seconds) + advice.getNanos());
  }

  /** Tells whether TLS was refused. A handshake that merely took too long does not count. */
  boolean isHandshake() {
    for (Throwable link = cause; link != null; link = link.getCause()) {
      if (link instanceof SSLException) {
        return !link.getClass().getSimpleName().contains("Timeout");
      }
    }
    return false;
  }

  /** Returns the message together with that of its deepest cause. */
  String explanation() {
    Throwable root = cause;
    while (root != null && root.getCause() != null) {
      root = root.getCause();
    }
    return root == null || root.getMessage() == null ? message : message + ": " + root.getMessage();
  }

  RasputinException toException() {
    boolean tooOld = code == Code.UNIMPLEMENTED || message.endsWith("is the client newer?");
    String text = (tooOld ? UPGRADE_ADVICE + ": " : "") + message
        + (namesConflict() ? "; the exception's method conflict() has the key" : "");
    return RasputinException.of(new Failure(code, text, detail, cause));
  }

  /** Returns what the user sees if this failure ends a call [L-6]. */
  RasputinException toException(boolean mayBeWritten) {
    if (!mayBeWritten || reason() == Reason.INVALID_ARGUMENT) {
      return toException();
    }
    Reason why = reason() == Reason.SESSION_EXPIRED ? reason() : Reason.OUTCOME_UNKNOWN;
    String last = (reason() == null ? code() : reason()) + ": " + message;
    String text = "the write may have been executed, so read before you write again; "
        + "the last attempt ended with " + DENIAL.matcher(last).replaceFirst("");
    return new RasputinException.OutcomeUnknown(of(Code.UNKNOWN, why, text, cause));
  }

  private static ErrorDetail detailIn(Metadata trailers) {
    byte[] encoded = trailers == null ? null : trailers.get(DETAILS);
    if (encoded == null) {
      return null;
    }
    try {
      for (Any any : StatusProto.Status.parseFrom(encoded).getDetailsList()) {
        if (any.getTypeUrl().endsWith("/rasputin.v1.ErrorDetail")) {
          return ErrorDetail.parseFrom(any.getValue());
        }
      }
      return null;
    } catch (InvalidProtocolBufferException e) {
      return null;
    }
  }
}
