// Lets transactions on a busy key take turns [L-21].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.TxnProto;

/** What one run of a transaction passes to the next. One thread uses it at a time. */
final class Turn {
  private static final Method<TxnProto.AwaitTurnResponse> AWAIT =
      Method.of("txn.v1.TxnService/AwaitTurn", TxnProto.AwaitTurnResponse.parser()).asLasting();
  /** A node answers within about two seconds. */
  private static final long ATTEMPT_NANOS_MIN = TimeUnit.SECONDS.toNanos(3);

  /** This deadline holds once the transaction has queued. */
  final long deadline;

  /** The last run has ended with this answer. */
  private TxnProto.CommitResponse answer = TxnProto.CommitResponse.getDefaultInstance();
  private ByteString granted = ByteString.EMPTY;
  private boolean queued;

  Turn(long deadline) {
    this.deadline = deadline;
  }

  /** Returns the turn of the present run, or no bytes. */
  ByteString granted() {
    return granted;
  }

  /** Takes the answer that has ended a run, and with it the turn. */
  void noteAnswer(TxnProto.CommitResponse response) {
    answer = response;
    granted = ByteString.EMPTY;
  }

  /** Hands on the turn of a run without a commit, if it has one. */
  void end(Caller caller) {
    if (granted.isEmpty()) {
      return;
    }
    var request = TxnProto.CommitRequest.newBuilder().setTurn(granted).build();
    granted = ByteString.EMPTY;
    Caller brief =
        caller.withTimeout(Duration.ofNanos(Math.min(caller.timeout(), caller.attemptTimeout())));
    try {
      brief.await(() -> Commit.call(brief, request, new Turn(System.nanoTime())).start());
    } catch (RasputinException e) {
      // The turn ends by itself.
    }
  }

  boolean hasQueued() {
    return queued;
  }

  boolean isTooSlow() {
    return !answer.getTooSlow().isEmpty();
  }

  /** Returns the error of a transaction that gives up. */
  RasputinException lastConflict() {
    String message = "others kept changing what the transaction read, so nothing was written";
    return conflict(isTooSlow() ? message + "; " + answer.getTooSlow() : message);
  }

  /** Returns an error with the key on which the last run has lost [L-46]. */
  RasputinException conflict(String message) {
    return Failure.conflict(message, answer).toException();
  }

  /**
   * Returns false without a queue, at the deadline and after any failure, but throws an interrupt
   * or a closing.
   */
  boolean await(Caller caller, long began) {
    ByteString queue = answer.getQueue();
    if (queue.isEmpty()) {
      return false;
    }
    boolean queuedBefore = queued;
    queued = true;
    while (granted.isEmpty()) {
      long now = System.nanoTime();
      if (deadline - now <= 0) {
        return false;
      }
      var request = TxnProto.AwaitTurnRequest.newBuilder()
          .setQueue(queue)
          .setWaitedMs(TimeUnit.NANOSECONDS.toMillis(now - began));
      Caller asking = caller
          .withTimeout(Duration.ofNanos(Math.min(deadline - now, caller.timeout())))
          .withAttemptTimeout(Math.max(caller.attemptTimeout(), ATTEMPT_NANOS_MIN));
      try {
        granted = asking.await(
            () -> asking.read(AWAIT, request.build(), TxnProto.AwaitTurnResponse::getTurn));
      } catch (RasputinException e) {
        caller.cluster().checkOpen();
        if (Thread.currentThread().isInterrupted()) {
          throw e;
        }
        queued = queuedBefore || e.code() != Code.PERMISSION_DENIED;
        return false;
      }
    }
    return true;
  }
}
