// The single writes of one client whose results go to futures [L-16] [L-28].

package rasputin.client;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;

/** Knows those that are under way, and the errors that nobody has read. It is thread-safe. */
final class AsyncWrites {
  private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
  /** A call that runs out of time gets so much longer to give its own error. */
  private static final long SLACK_NANOS = TimeUnit.SECONDS.toNanos(1);

  final UnreadErrors unread = new UnreadErrors("asynchronous writes");

  private final Map<WatchedFuture<?>, Caller> open = new ConcurrentHashMap<>();

  void begin(WatchedFuture<?> future, Caller caller) {
    open.put(future, caller);
  }

  /** Notes the first outcome of a write. The error is null after a success. */
  void end(WatchedFuture<?> future, Throwable error) {
    open.computeIfPresent(future, (same, caller) -> {
      if (error != null && !future.isGivenUp()) {
        unread.add(future, error instanceof RasputinException own ? own : wrapped(error));
      }
      return null;
    });
  }

  /**
   * Waits for the earlier writes, but not beyond their timeouts, since a put's source may never
   * end. One for which a thread waits is like a blocking call, and gets no time.
   */
  void finishBy(long deadline) {
    long began = System.nanoTime();
    for (var write : List.copyOf(open.entrySet())) {
      long nanos = Math.min(deadline - began, write.getValue().timeout() + SLACK_NANOS);
      while (open.containsKey(write.getKey()) && !write.getKey().awaited
          && System.nanoTime() - began < nanos && !Thread.currentThread().isInterrupted()) {
        LockSupport.parkNanos(POLL_NANOS);
      }
    }
  }

  long countOpen(Predicate<WatchedFuture<?>> which) {
    return open.keySet().stream().filter(which).count();
  }

  private static RasputinException wrapped(Throwable error) {
    return new Failure(Code.UNKNOWN, "an asynchronous write has failed with "
        + error.getClass().getName() + "; read its future to handle that", null, error)
        .toException();
  }
}
