// The threads of one client.

package rasputin.client;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A timer for the library's own short tasks, and a pool for whatever may block. All threads are
 * daemons that start on demand, so a client that nobody closes does not keep a program alive.
 */
final class Threads {
  private static final int IDLE_SECONDS = 10;

  private final ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(
      1, task -> daemon("timer", task), new ThreadPoolExecutor.DiscardPolicy());
  /** After closing, the last futures must still complete, each on a short-lived thread. */
  private final ThreadPoolExecutor pool = new ThreadPoolExecutor(
      0, Integer.MAX_VALUE, IDLE_SECONDS, TimeUnit.SECONDS, new SynchronousQueue<>(),
      task -> daemon("worker", task), (task, closed) -> daemon("worker", task).start());
  private final Queue<Runnable> deliveries = new ConcurrentLinkedQueue<>();
  /** A worker is on its way to the deliveries, and has not taken one yet. */
  private final AtomicBoolean summoned = new AtomicBoolean();
  private final Executor usersExecutor;

  /** Takes the executor that completes the user's futures, or null for the client's own pool. */
  Threads(Executor usersExecutor) {
    this.usersExecutor = usersExecutor;
    timer.setRemoveOnCancelPolicy(true);
  }

  static Thread daemon(String name, Runnable task) {
    Thread thread = new Thread(null, task, "rasputin-" + name, 0, false);
    thread.setDaemon(true);
    return thread;
  }

  Future<?> schedule(long nanos, Runnable task) {
    return timer.schedule(task, nanos, TimeUnit.NANOSECONDS);
  }

  Future<?> repeat(long nanos, Runnable task) {
    return timer.scheduleWithFixedDelay(task, nanos, nanos, TimeUnit.NANOSECONDS);
  }

  Future<?> submit(Runnable task) {
    return pool.submit(task);
  }

  /**
   * Runs a task that completes a user's future, and so runs the user's code. One worker takes many
   * tasks in a row. It summons another before it begins one, so a task that blocks holds up none.
   */
  void deliver(Runnable task) {
    deliveries.add(usersExecutor == null ? task : () -> handOver(task));
    summon();
  }

  void close() {
    timer.shutdownNow();
    pool.shutdown();
  }

  private void handOver(Runnable task) {
    try {
      usersExecutor.execute(task);
    } catch (RejectedExecutionException e) {
      task.run();
    }
  }

  private void summon() {
    if (!summoned.get() && summoned.compareAndSet(false, true)) {
      pool.execute(this::drain);
    }
  }

  private void drain() {
    summoned.set(false);
    for (Runnable task = deliveries.poll(); task != null; task = deliveries.poll()) {
      if (!deliveries.isEmpty()) {
        summon();
      }
      task.run();
      // An interrupt that one continuation leaves behind must not cancel the calls of the next.
      Thread.interrupted();
    }
  }
}
