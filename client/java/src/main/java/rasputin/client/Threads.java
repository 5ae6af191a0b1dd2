// The threads of one client.

package rasputin.client;

import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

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
  private final Deliveries deliveries = new Deliveries(pool, timer);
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

  /** Runs a task that completes a user's future, and so runs the user's code. */
  void deliver(Runnable task) {
    deliveries.add(usersExecutor == null ? task : () -> handOver(task));
  }

  void close() {
    timer.shutdownNow();
    deliveries.timerHasEnded();
    pool.shutdown();
  }

  private void handOver(Runnable task) {
    try {
      usersExecutor.execute(task);
    } catch (RejectedExecutionException e) {
      task.run();
    }
  }
}
