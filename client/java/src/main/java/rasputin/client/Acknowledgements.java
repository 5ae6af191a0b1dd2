// Stores the positions that the program of a named subscriber has got past [L-45].

package rasputin.client;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import rasputin.client.internal.ChangeProto;

/** It is thread-safe without a lock, because the cluster ignores a position that comes late. */
final class Acknowledgements {
  private static final Method<ChangeProto.AcknowledgeResponse> ACKNOWLEDGE = Method.of(
      "change.v1.ChangeService/Acknowledge", ChangeProto.AcknowledgeResponse.parser());
  private static final long EVERY_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Caller caller;
  private final String name;
  private final AtomicBoolean ended = new AtomicBoolean();
  /** These three are positions, and are empty at first. */
  private volatile String inHand = "";
  private volatile String marked = "";
  private volatile String stored = "";
  private volatile long beganAt = System.nanoTime();

  Acknowledgements(Caller caller, String name) {
    this.caller = caller;
    this.name = name;
  }

  void handOut(String position) {
    inHand = position;
  }

  void markAndStoreIfDue() {
    marked = inHand;
    if (System.nanoTime() - beganAt >= EVERY_NANOS) {
      tryOnce();
    }
  }

  void storeInHand() {
    String position = inHand;
    marked = position;
    if (!position.isEmpty()) {
      stored = caller.await(() -> caller.change(ACKNOWLEDGE, begin(position), done -> position));
    }
  }

  /** Leaves the last mark unsent, because the subscription has failed. */
  void abandon() {
    ended.set(true);
  }

  /** Sends the last mark, unless the client is closed. Only the first call does anything. */
  void finish() {
    try {
      if (!ended.getAndSet(true)) {
        Tenant.despiteInterrupt(this::tryOnce);
      }
    } catch (RasputinException e) {
      if (e.code() != Code.CANCELLED) {
        throw e;
      }
    }
  }

  private void tryOnce() {
    String position = marked;
    if (!position.equals(stored)
        && caller.await(() -> new SingleAttempt(caller, begin(position)).start())) {
      stored = position;
    }
  }

  private ChangeProto.AcknowledgeRequest begin(String position) {
    beganAt = System.nanoTime();
    return ChangeProto.AcknowledgeRequest.newBuilder()
        .setCollection(caller.collection()).setName(name).setPosition(position).build();
  }

  /** Its result is false after a failure that allows a repeat. */
  private static final class SingleAttempt
      extends UnaryCall<ChangeProto.AcknowledgeResponse, Boolean> {
    SingleAttempt(Caller caller, ChangeProto.AcknowledgeRequest request) {
      super(caller, ACKNOWLEDGE, false, request, done -> true);
    }

    @Override
    void failed(Failure failure) {
      if (Verdict.of(failure).repeat() == Verdict.Repeat.NO) {
        retry(failure);
        return;
      }
      // This moves on, and renews the credentials, for the next call.
      repeats.after(failure, exchange.route, exchange.isConnected());
      release();
      complete(false);
    }
  }
}
