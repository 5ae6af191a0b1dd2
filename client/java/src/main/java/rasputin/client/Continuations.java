// The stages that the program has attached to the futures of one client [L-16].

package rasputin.client;

import java.lang.ref.WeakReference;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;

/**
 * Lets closing wait for them, because each may yet start a write. The wait has a limit, since a
 * stage may depend on anything, even on the thread that closes. It is thread-safe.
 */
final class Continuations {
  /** Closing waits so long before it refuses further operations. */
  static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(5);
  /** After the last result, it waits so long for the stages that this result starts. */
  static final long LAST_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
  private static final int PRUNE_AT_MIN = 64;

  /** The references are weak, so that no result stays in memory until the next pruning. */
  private final List<WeakReference<WatchedFuture<?>>> stages = new ArrayList<>();
  private int pruneAt = PRUNE_AT_MIN;

  synchronized void add(WatchedFuture<?> stage) {
    if (stages.size() >= pruneAt) {
      stages.removeIf(one -> !isPending(one.get()));
      pruneAt = Math.max(PRUNE_AT_MIN, 2 * stages.size());
    }
    stages.add(new WeakReference<>(stage));
  }

  /**
   * Waits for the earlier stages of a kind until the deadline or an interrupt. A thread that is
   * inside a continuation does not wait, because it may be what they wait for.
   */
  void finishBy(long deadline, Predicate<WatchedFuture<?>> kind) {
    List<WatchedFuture<?>> earlier = pending(kind.and(WatchedFuture::isWorthAwaiting));
    if (earlier.isEmpty() || isInsideOne()) {
      return;
    }
    for (WatchedFuture<?> stage : earlier) {
      while (!stage.isDone() && deadline - System.nanoTime() > 0
          && !Thread.currentThread().isInterrupted()) {
        LockSupport.parkNanos(POLL_NANOS);
      }
    }
  }

  /**
   * Warns of the unfinished stages of a kind whose errors nobody reads. If one of them composes,
   * and so is meant to start more work, it also returns an error. Otherwise it returns null.
   */
  RasputinException giveUp(Predicate<WatchedFuture<?>> kind, Buffers buffers) {
    List<WatchedFuture<?>> left = pending(kind.and(stage -> !stage.isChainRead()));
    boolean composes = left.stream().anyMatch(stage -> stage.composes);
    if (!composes && (left.isEmpty() || isInsideOne())) {
      return null;
    }
    String what = left.size() + " continuations of futures had not finished, so their writes may "
        + "be missing; join or cancel such futures first";
    buffers.warn("Rasputin has stopped taking operations while " + what);
    return composes
        ? Failure.bare(Code.CANCELLED, "closing has ended while " + what).toException(true)
        : null;
  }

  private List<WatchedFuture<?>> pending(Predicate<WatchedFuture<?>> kind) {
    List<WatchedFuture<?>> found = new ArrayList<>();
    synchronized (this) {
      stages.forEach(one -> found.add(one.get()));
    }
    found.removeIf(stage -> !isPending(stage) || !kind.test(stage));
    return found;
  }

  private static boolean isPending(WatchedFuture<?> stage) {
    return stage != null && !stage.isDone();
  }

  /** The tasks of {@code runAsync} and {@code supplyAsync} are no continuations. */
  private static boolean isInsideOne() {
    String name = CompletableFuture.class.getName();
    return StackWalker.getInstance().walk(frames -> frames.map(StackWalker.StackFrame::getClassName)
        .anyMatch(one -> one.startsWith(name) && !one.startsWith(name + "$Async")));
  }
}
