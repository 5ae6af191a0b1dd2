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
  /** Timers may stand still in a suspension, so the lease looks at the clocks this often. */
  private static final long LOOK_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);
  /** An attempt gets a third of the time that is left, so that other nodes get their turns. */
  private static final int RENEWAL_SHARES = 3;

  private final Caller caller;
  private final long id;
  private final long ttlNanos;
  private final Cluster.Abortable onClose = why -> abandon();
  private final CountDownLatch loss = new CountDownLatch(1);
  private final CompletableFuture<Void> usersLoss = new CompletableFuture<>();
  /** This runs since the last answered renewal was sent. */
  private Stopwatch age;
  /** The next renewal is due at this age. While one is under way, it is the whole time to live. */
  private long dueNanos;
  private boolean lost;
  private boolean abandoned;
  private Future<?> timer;
  private volatile Work<?> renewal;
  private volatile RasputinException lastError;

  private Lease(Caller caller, long id, long ttlMillis, Stopwatch sinceSent) {
    this.caller = caller;
    this.id = id;
    ttlNanos = TimeUnit.MILLISECONDS.toNanos(ttlMillis);
    age = sinceSent;
    dueNanos = ttlNanos / 3;
  }

  static Lease keep(Caller caller, long id, long ttlMillis, Stopwatch sinceSent) {
    Lease lease = new Lease(caller, id, ttlMillis, sinceSent);
    caller.cluster().enter(lease.onClose);
    lease.setTimer();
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
      abandoned = true;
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
    long left = ttlNanos - ttlNanos / 10 - age.elapsedNanos();
    // The loss must last even if the wall clock is set back.
    lost |= left <= 0;
    return lost ? 0 : left;
  }

  private synchronized void setTimer() {
    if (timer != null) {
      timer.cancel(false);
    }
    if (!abandoned) {
      long wait = Math.min(dueNanos - age.elapsedNanos(), leftNanos());
      timer = caller.cluster().threads.schedule(Math.min(wait, LOOK_NANOS_MAX), this::look);
    }
  }

  private void look() {
    long left = leftNanos();
    if (left == 0) {
      abandon();
      return;
    }
    if (takeDueRenewal()) {
      renew(left);
    }
    setTimer();
  }

  private synchronized boolean takeDueRenewal() {
    boolean due = age.elapsedNanos() >= dueNanos;
    if (due) {
      dueNanos = ttlNanos;
    }
    return due;
  }

  private void renew(long left) {
    var call = Leases.renew(caller.withTimeout(Duration.ofNanos(left)), id, RENEWAL_SHARES);
    renewal = call;
    call.whenComplete((answer, error) -> {
      if (!(error instanceof RasputinException.Cancelled)) {
        lastError = error instanceof RasputinException failure ? failure : null;
      }
      if (error instanceof RasputinException.NotFound) {
        abandon();
      } else if (error != null) {
        renewAfterPause();
      } else {
        renewed(answer.sinceSent());
      }
    });
  }

  private synchronized void renewAfterPause() {
    dueNanos = age.elapsedNanos() + Math.min(ttlNanos / 20, PAUSE_NANOS_MAX);
    setTimer();
  }

  /** A late answer must not bring back a lease that its owner may have seen as lost. */
  private synchronized void renewed(Stopwatch sinceSent) {
    if (leftNanos() > 0) {
      age = sinceSent;
      dueNanos = ttlNanos / 3;
    }
    setTimer();
  }
}
