// A lock between processes [L-14].

package rasputin.client;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.LockProto;

/**
 * A lock that was acquired. It can be lost at any time, so pass {@link #guard} to the writes that
 * it protects, or {@link #token} to other systems. It belongs to no thread, and is not reentrant.
 */
public final class FencedLock implements AutoCloseable {
  private static final Method<LockProto.AcquireResponse> ACQUIRE =
      Method.of("lock.v1.LockService/Acquire", LockProto.AcquireResponse.parser()).asLasting();
  /** The answer of a far node may miss a call that is shorter than this [L-13]. */
  private static final long FAR_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Caller caller;
  private final Bytes key;
  private final Lease lease;
  private final long token;
  private volatile Watch states;

  private FencedLock(Caller caller, Bytes key, Lease lease, long token) {
    this.caller = caller;
    this.key = key;
    this.lease = lease;
    this.token = token;
    states = new Watch(caller, key);
  }

  static Optional<FencedLock> acquire(
      Caller caller, Bytes key, Duration wait, LockOptions options) {
    long until = System.nanoTime() + Limits.nanos("the wait", wait);
    var request = LockProto.AcquireRequest.newBuilder()
        .setCollection(caller.collection())
        .setKey(Limits.key(key.raw))
        .setHolder(options.holder.raw)
        .setNoWait(wait.isZero());
    Tenant tenant = new Tenant(caller, options.timeToLive, work -> {});
    boolean heard = false;
    int calls = 0;
    String cause = "the lease of the lock was lost before the answer";
    try {
      do {
        calls++;
        long left = wait.isZero() ? Long.MAX_VALUE : Math.max(until - System.nanoTime(), FAR_NANOS);
        Caller asking =
            Tenant.waiting(caller).withTimeout(Duration.ofNanos(Math.min(left, caller.timeout())));
        try {
          var answer = tenant.ask(asking, ACQUIRE, id -> request.setLeaseId(id).build());
          heard |= answer != null;
          if (answer != null && answer.getAcquired()) {
            FencedLock lock = new FencedLock(caller, key, tenant.lease, answer.getToken());
            caller.cluster().threads.submit(lock::watch);
            tenant.lease = null;
            return Optional.of(lock);
          }
        } catch (RasputinException e) {
          if (wait.isZero()) {
            throw e;
          }
          tenant.endure(e);
          cause = e.getMessage();
        }
        // A far node that has granted the lease is asked twice [L-13].
      } while (until - System.nanoTime() > 0 || !heard && calls == 1 && tenant.lease != null);
      if (!heard) {
        throw Failure.of(Code.UNAVAILABLE, Reason.STORE_UNREACHABLE, "no node has said who holds "
            + "the lock; check the endpoints and the cluster: " + cause).toException();
      }
      return Optional.empty();
    } finally {
      tenant.leave();
    }
  }

  /** Returns the fencing token, which is higher for each later holder. */
  public long token() {
    return token;
  }

  /** Returns a condition for commits and transactions that holds only while the lock does. */
  public Condition guard() {
    return Condition.hasVersion(key, token).in(caller.collection());
  }

  /** Tells whether the lock was released, or may have been lost with its lease or its key. */
  public boolean isLost() {
    return lease.isLost();
  }

  /** Returns a future that completes when the lock is lost. Cancelling it has no effect on it. */
  public CompletableFuture<Void> whenLost() {
    return lease.whenLost();
  }

  /** Waits at most so long for the loss of the lock, and tells whether it is lost. */
  public boolean awaitLoss(Duration time) throws InterruptedException {
    return lease.awaitLoss(time);
  }

  /** Frees the lock. If that fails, the lock ends after the time of its lease. */
  public void release() {
    Tenant.despiteInterrupt(lease::revoke);
  }

  /** Releases the lock. If it is lost or released already, this makes no call. */
  @Override
  public void close() {
    Tenant.despiteInterrupt(lease::close);
  }

  /** Runs on a thread of the client, and gives the lease up when the key is not the lock's. */
  private void watch() {
    lease.whenLost().thenRun(() -> states.close());
    try {
      watchUntilLost();
    } finally {
      lease.abandon();
    }
  }

  private void watchUntilLost() {
    for (; !isLost(); states = new Watch(caller, key)) {
      try {
        if (states.stream().anyMatch(state -> state.map(Entry::version).orElse(0L) != token)) {
          lease.abandon();
        }
      } catch (RasputinException e) {
        // Credentials may be in the middle of a renewal. If not, the lease ends.
        if (KeyCache.isRefusal(e) && e.code() != Code.UNAUTHENTICATED) {
          return;
        }
        Pause.of(caller.cluster(), Tenant.PAUSE_NANOS).await();
      }
    }
  }
}
