// A lease that the client keeps alive [L-11].

package rasputin.client;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * A client lease that is renewed in the background until it is closed, abandoned or lost. It counts
 * as lost before the cluster can end it, so stop the work that it protects when that happens.
 */
public final class Lease implements AutoCloseable {
  private static final long PAUSE_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);
  /** An attempt gets a third of the time that is left, so that other nodes get their turns. */
  private static final int RENEWAL_SHARES = 3;

  private final Caller caller;
  private final long id;
  private final long ttlNanos;
  private final Cluster.Abortable onClose = why -> abandon();
  private final CountDownLatch loss = new CountDownLatch(1);
  private final CompletableFuture<Void> usersLoss = new CompletableFuture<>();
  private long renewedNanos;
  private boolean lost;
  private Future<?> timer;
  private volatile Work<?> renewal;
  private volatile RasputinException lastError;

  private Lease(Caller caller, long id, long ttlMillis, long sentNanos) {
    this.caller = caller;
    this.id = id;
    ttlNanos = TimeUnit.MILLISECONDS.toNanos(ttlMillis);
    renewedNanos = sentNanos;
  }

  static Lease keep(Caller caller, long id, long ttlMillis, long sentNanos) {
    Lease lease = new Lease(caller, id, ttlMillis, sentNanos);
    caller.cluster().enter(lease.onClose);
    lease.schedule(sentNanos + lease.ttlNanos / 3 - System.nanoTime(), lease::renew);
    return lease;
  }

  /** Returns the id for {@link SetOperation#lease}. It uses all 64 bits, so it may be negative. */
  public long id() {
    return id;
  }

  /** Tells whether the lease may have ended, or is no longer renewed. That is for good. */
  public boolean isLost() {
    return leftNanos() == 0;
  }

  /** Returns how long the lease can be trusted without a further renewal. */
  public Duration timeLeft() {
    return Duration.ofNanos(leftNanos());
  }

  /** Returns why the last renewal has failed, if it has. That may explain a loss. */
  public Optional<RasputinException> lastError() {
    return Optional.ofNullable(lastError);
  }

  /** Returns a future that completes when the lease is lost. Cancelling it has no effect on it. */
  public CompletableFuture<Void> whenLost() {
    return usersLoss.copy();
  }

  /** Waits at most so long for the loss of the lease, and tells whether it is lost. */
  public boolean awaitLoss(Duration time) throws InterruptedException {
    return loss.await(Limits.nanos("the wait", time), TimeUnit.NANOSECONDS) || isLost();
  }

  /** Stops renewing the lease, which then ends after its time to live. */
  public void abandon() {
    synchronized (this) {
      lost = true;
      if (timer != null) {
        timer.cancel(false);
      }
    }
    if (renewal != null) {
      renewal.abort(Failure.CANCELLED);
    }
    caller.cluster().leave(onClose);
    loss.countDown();
    caller.cluster().threads.deliver(() -> usersLoss.complete(null));
  }

  /** Ends the lease, and returns when its keys are deleted. */
  public void revoke() {
    abandon();
    new Leases(caller).revoke(id);
  }

  /** Revokes the lease. If it is lost, abandoned or revoked already, this makes no call. */
  @Override
  public void close() {
    if (isLost()) {
      abandon();
    } else {
      revoke();
    }
  }

  /** The last tenth covers the difference between clock rates, and lets the owner stop working. */
  private synchronized long leftNanos() {
    long trusted = ttlNanos - ttlNanos / 10;
    return lost ? 0 : Math.max(0, renewedNanos + trusted - System.nanoTime());
  }

  private synchronized void schedule(long nanos, Runnable task) {
    if (timer != null) {
      timer.cancel(false);
    }
    if (!lost) {
      timer = caller.cluster().threads.schedule(Math.min(nanos, leftNanos()), task);
    }
  }

  private void renew() {
    long left = leftNanos();
    if (left == 0) {
      abandon();
      return;
    }
    schedule(left, this::abandonIfLate);
    var call = Leases.renew(caller.withTimeout(Duration.ofNanos(left)), id, RENEWAL_SHARES);
    renewal = call;
    call.whenComplete((answer, error) -> {
      if (!(error instanceof RasputinException.Cancelled)) {
        lastError = error instanceof RasputinException failure ? failure : null;
      }
      if (error instanceof RasputinException.NotFound) {
        abandon();
      } else if (error != null) {
        schedule(Math.min(ttlNanos / 20, PAUSE_NANOS_MAX), this::renew);
      } else {
        renewed(answer.sentNanos());
      }
    });
  }

  private void abandonIfLate() {
    if (isLost()) {
      abandon();
    }
  }

  /** A late answer must not bring back a lease that its owner may have seen as lost. */
  private synchronized void renewed(long sentNanos) {
    if (leftNanos() > 0) {
      renewedNanos = sentNanos;
    }
    schedule(sentNanos + ttlNanos / 3 - System.nanoTime(), this::renew);
  }
}
