// Runs the continuations of users' futures away from gRPC's event loop.

package rasputin.client;

import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A queue of tasks that are mostly short, but may block, even on each other. A few workers take
 * many tasks in a row, which is far cheaper than waking a thread for each. While tasks wait, a
 * timer adds a worker whenever the present ones are stuck, so no task holds up another for good.
 */
final class Deliveries {
  private static final int WORKERS_AT_ONCE = Runtime.getRuntime().availableProcessors();
  private static final long WATCH_MILLIS = 2;

  private final Executor pool;
  private final ScheduledExecutorService timer;
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final Set<Thread> workers = ConcurrentHashMap.newKeySet();
  /** A worker is on its way, and has not taken a task yet. */
  private final AtomicBoolean summoned = new AtomicBoolean();
  private final AtomicBoolean watching = new AtomicBoolean();
  private volatile boolean timerEnded;

  Deliveries(Executor pool, ScheduledExecutorService timer) {
    this.pool = pool;
    this.timer = timer;
  }

  void add(Runnable task) {
    tasks.add(task);
    attend();
  }

  /** From now on, a waiting task gets its worker at once. */
  void timerHasEnded() {
    timerEnded = true;
    attend();
  }

  /** Makes sure that a worker or the timer will look at the waiting tasks. */
  private void attend() {
    Runnable first = tasks.peek();
    if (first == null) {
      return;
    }
    if (timerEnded || workers.size() < WORKERS_AT_ONCE) {
      summon();
    } else if (!watching.get() && watching.compareAndSet(false, true)) {
      timer.schedule(() -> watch(first), WATCH_MILLIS, TimeUnit.MILLISECONDS);
    }
  }

  /** A thread that waits for a socket counts as runnable, so a lack of progress counts too. */
  private void watch(Runnable formerFirst) {
    watching.set(false);
    Runnable first = tasks.peek();
    if (first == formerFirst || first != null
        && workers.stream().noneMatch(worker -> worker.getState() == Thread.State.RUNNABLE)) {
      summon();
    }
    attend();
  }

  private void summon() {
    if (!summoned.get() && summoned.compareAndSet(false, true)) {
      pool.execute(this::work);
    }
  }

  private void work() {
    workers.add(Thread.currentThread());
    summoned.set(false);
    try {
      for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
        attend();
        task.run();
        // An interrupt that one continuation leaves behind must not cancel the calls of the next.
        Thread.interrupted();
      }
    } finally {
      workers.remove(Thread.currentThread());
      attend();
    }
  }
}
