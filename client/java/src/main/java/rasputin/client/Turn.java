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

  private ByteString queue = ByteString.EMPTY;
  private ByteString granted = ByteString.EMPTY;

  Turn(long deadline) {
    this.deadline = deadline;
  }

  /** Returns the turn for one commit, or no bytes. */
  ByteString take() {
    ByteString taken = granted;
    granted = ByteString.EMPTY;
    return taken;
  }

  /** Takes no bytes if the commit has named no queue. */
  void queueAt(ByteString named) {
    queue = named;
  }

  boolean hasQueue() {
    return !queue.isEmpty();
  }

  /** Returns false at the deadline and after any failure, but throws an interrupt or a closing. */
  boolean await(Caller caller, long began) {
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
        return false;
      }
    }
    return true;
  }
}
