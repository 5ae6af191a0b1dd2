// What locks and members of groups share: waiting calls under a lease of their own.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongFunction;

/** Grants a lease when it needs one. One thread uses it at a time. */
final class Tenant {
  static final Duration TIME_TO_LIVE = Duration.ofSeconds(10);
  static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
  /** A lease that cannot be revoked in this time is left to end by itself. */
  private static final Duration FAREWELL = Duration.ofSeconds(2);

  /** This is null before the first call, and after leaving. */
  Lease lease;

  private final Caller caller;
  private final Duration timeToLive;
  private final Consumer<Work<?>> track;

  /** The consumer learns of all work that the tenant waits for, and may abort it. */
  Tenant(Caller caller, Duration timeToLive, Consumer<Work<?>> track) {
    this.caller = caller;
    this.timeToLive = timeToLive;
    this.track = track;
  }

  /** Returns the caller for calls that wait at the node for a short time. */
  static Caller waiting(Caller caller) {
    return caller.withAttemptTimeout(
        Math.min(caller.attemptTimeout(), caller.waiting().attemptTimeout()));
  }

  /** Runs a last step, also on a thread that was interrupted. */
  static void despiteInterrupt(Runnable step) {
    boolean interrupted = Thread.interrupted();
    try {
      step.run();
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  boolean hasLease() {
    return lease != null && !lease.isLost();
  }

  /** Makes one call. It returns null if the lease was lost, and the next call has a new one. */
  <R> R ask(Caller asking, Method<R> method, LongFunction<MessageLite> request) {
    Leases leases = new Leases(caller);
    if (!hasLease()) {
      leave();
      // A short wait must not last for the whole timeout, but a new connection needs some time.
      long limit = Math.min(caller.timeout(), Math.max(asking.timeout(), caller.attemptTimeout()));
      lease = await(leases.startGrant(timeToLive, limit));
    }
    try {
      R response = await(asking.read(method, request.apply(lease.id()), Function.identity()));
      return hasLease() ? response : null;
    } catch (RasputinException.NotFound e) {
      // That may also be said of the collection.
      try {
        await(leases.startDescribe(lease.id()));
      } catch (RasputinException.NotFound ended) {
        lease.abandon();
        return null;
      }
      throw e;
    }
  }

  /** Pauses after the error of an outage, and throws any other. A cancellation ends the pause. */
  void endure(RasputinException error) {
    Failure failure = error.reason().map(why -> Failure.of(error.code(), why, "", error.getCause()))
        .orElse(new Failure(error.code(), "", null, error.getCause()));
    Verdict.Repeat repeat = Verdict.of(failure).repeat();
    if (failure.isHandshake()
        || repeat != Verdict.Repeat.YES && repeat != Verdict.Repeat.OVERLOAD) {
      throw error;
    }
    await(Pause.of(caller.cluster(), PAUSE_NANOS));
  }

  /** Revokes the lease if it can, also after a cancellation. */
  void leave() {
    Lease former = lease;
    lease = null;
    if (former != null) {
      // Its failure does not matter, and joining ignores interrupts.
      startRevoke(former).exceptionally(error -> null).join();
    }
  }

  /** Ends one of the tenant's leases. Any thread may call this. */
  Work<Void> startRevoke(Lease own) {
    own.abandon();
    return new Leases(caller.withTimeout(FAREWELL)).startRevoke(own.id());
  }

  private <T> T await(Work<T> work) {
    track.accept(work);
    return work.await();
  }
}
