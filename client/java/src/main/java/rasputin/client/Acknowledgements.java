// Stores the positions of the batches that a named subscriber has processed [L-45].

package rasputin.client;

import java.lang.ref.ReferenceQueue;
import java.lang.ref.WeakReference;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.ChangeProto;

/** It is thread-safe. No call holds its lock, because the cluster ignores a late position. */
final class Acknowledgements {
  private static final Method<ChangeProto.AcknowledgeResponse> ACKNOWLEDGE = Method.of(
      "change.v1.ChangeService/Acknowledge", ChangeProto.AcknowledgeResponse.parser());
  private static final long EVERY_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** The batches have numbers from 1 on. */
  private record Mark(long number, String position) {}

  private final Caller caller;
  private final String name;
  private final Runnable abortStream;
  private final Map<Identity, Long> numbers = new HashMap<>();
  private final ReferenceQueue<ChangeBatch> dropped = new ReferenceQueue<>();
  private long newest;
  private long newestWithChanges;
  private Mark marked = new Mark(0, "");
  private long stored;
  private long beganAt = System.nanoTime();
  private boolean ended;
  private volatile RasputinException refusal;

  Acknowledgements(Caller caller, String name, Runnable abortStream) {
    this.caller = caller;
    this.name = name;
    this.abortStream = abortStream;
  }

  /** Takes each batch before the program gets it. */
  synchronized void note(ChangeBatch batch) {
    for (Object gone = dropped.poll(); gone != null; gone = dropped.poll()) {
      numbers.remove(gone);
    }
    numbers.put(new Identity(batch, dropped), ++newest);
    if (!batch.changes().isEmpty()) {
      newestWithChanges = newest;
    } else if (marked.number() >= newestWithChanges) {
      marked = new Mark(newest, batch.position());
    }
  }

  void acknowledge(ChangeBatch batch) {
    caller.cluster().checkOpen();
    if (mark(batch)) {
      storeIfDue();
    } else {
      // After the end, no later call would make up for this one.
      checkNotRefused();
      store(begin(0), true);
    }
  }

  /** Makes a single attempt. A failure that no repeat would mend ends the subscription. */
  void storeIfDue() {
    checkNotRefused();
    try {
      store(begin(EVERY_NANOS), false);
    } catch (RasputinException e) {
      if (e.code() != Code.CANCELLED) {
        refusal = e;
        abortStream.run();
      }
      throw e;
    }
  }

  void checkNotRefused() {
    if (refusal != null) {
      throw refusal.copy();
    }
  }

  /** Sends the last mark, unless the client is closed. Only the first call does anything. */
  void finish(boolean repeats) {
    try {
      if (end() && refusal == null) {
        Tenant.despiteInterrupt(() -> store(begin(0), repeats));
      }
    } catch (RasputinException e) {
      if (e.code() != Code.CANCELLED) {
        throw e;
      }
    }
  }

  /** Returns whether the subscription still runs. */
  private synchronized boolean mark(ChangeBatch batch) {
    Long number = numbers.get(new Identity(batch, null));
    if (number == null) {
      throw Limits.invalid(
          "this subscription has not given that batch; pass one of its own, and no copy");
    }
    if (number > marked.number()) {
      marked = new Mark(number, batch.position());
    }
    return !ended;
  }

  /** Returns whether the subscription has run until now. */
  private synchronized boolean end() {
    boolean ran = !ended;
    ended = true;
    return ran;
  }

  /** Returns the mark to send, or null if it is stored or the last call is too young. */
  private synchronized Mark begin(long pauseNanos) {
    if (marked.number() == stored || System.nanoTime() - beganAt < pauseNanos) {
      return null;
    }
    beganAt = System.nanoTime();
    return marked;
  }

  private void store(Mark mark, boolean repeats) {
    if (mark == null) {
      return;
    }
    var request = ChangeProto.AcknowledgeRequest.newBuilder()
        .setCollection(caller.collection()).setName(name).setPosition(mark.position()).build();
    boolean answered = caller.await(() -> repeats
        ? caller.change(ACKNOWLEDGE, request, done -> true)
        : new SingleAttempt(caller, request).start());
    if (answered) {
      synchronized (this) {
        stored = Math.max(stored, mark.number());
      }
    }
  }

  /** Stands for one batch without keeping it. Batches of two subscriptions may be equal. */
  private static final class Identity extends WeakReference<ChangeBatch> {
    private final int hash;

    Identity(ChangeBatch batch, ReferenceQueue<ChangeBatch> queue) {
      super(batch, queue);
      hash = System.identityHashCode(batch);
    }

    @Override
    public boolean equals(Object other) {
      return other == this || other instanceof Identity one && get() != null && get() == one.get();
    }

    @Override
    public int hashCode() {
      return hash;
    }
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
