// Many operations on few streams [L-11].

package rasputin.client;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;

/**
 * Carries many operations on a stream to each leader, at a fraction of the cost of single calls.
 * Each has its own future, timeout and repeats. The timeout is five minutes, unless the client,
 * the view or the operation names one.
 *
 * <p>Operations on one key run in the order in which they were started. If a write fails, those
 * that wait behind it fail with {@link Reason#FAILED_PRECONDITION}. After an unknown outcome, so do
 * all later ones on that key. The timeout of one that waits begins anew with each success ahead.
 *
 * <p>Starting an operation blocks while 4,096 operations or 16 MiB have no result. The pipeline is
 * thread-safe, and has a thread of its own until it is closed.
 */
public final class Pipeline implements AsyncOperations, AutoCloseable {
  private final Caller caller;
  private final PipelineQueue queue;

  Pipeline(Caller caller, boolean ordered) {
    this.caller = caller;
    queue = new PipelineQueue(caller, ordered);
    caller.cluster().buffers.hookIn();
    caller.cluster().buffers.pipelines.add(queue);
    caller.cluster().enter(queue);
    Threads.daemon("pipeline", new PipelineSender(caller, queue)).start();
  }

  @Override
  public <R> CompletableFuture<R> execute(Operation<R> operation) {
    return queue.add(operation, caller.deliveryTimeout());
  }

  /** Starts an operation with another timeout than that of the pipeline's collection. */
  public <R> CompletableFuture<R> execute(Operation<R> operation, Duration timeout) {
    return queue.add(operation, Limits.timeout(timeout));
  }

  /**
   * Waits until the futures of all earlier operations are done, and throws an error that the
   * program has not read. An error is read once {@code join} or {@code get} has asked for it, or a
   * callback such as {@code whenComplete} takes it. That also holds through derived futures, but
   * not through {@code allOf}.
   *
   * @throws RasputinException This is the first unread error, or the first unknown outcome if there
   *     is one. Its message counts the others, and none is thrown again.
   * @throws RasputinException.Cancelled The thread was interrupted. The operations go on.
   */
  public void flush() {
    if (!awaitAll()) {
      throw Failure.INTERRUPTED.toException();
    }
    RasputinException error = queue.unread.take();
    if (error != null) {
      throw error;
    }
  }

  /**
   * Refuses further operations, waits and throws like {@link #flush}, and ends the stream. Before
   * that, the continuations of its futures get five seconds, in which they may start operations.
   *
   * @throws RasputinException.Cancelled The thread was interrupted, which ends all operations.
   *     Some may have been executed, and each future has the outcome of its own.
   */
  @Override
  public void close() {
    Buffers buffers = caller.cluster().buffers;
    Predicate<WatchedFuture<?>> own = stage -> stage.reportsTo(queue.unread);
    buffers.continuations.finishBy(System.nanoTime() + Continuations.GRACE_NANOS, own);
    queue.refuseFurther();
    boolean finished = awaitAll();
    buffers.continuations.finishBy(System.nanoTime() + Continuations.LAST_NANOS, own);
    RasputinException unfinished = finished ? buffers.continuations.giveUp(own, buffers) : null;
    if (!finished) {
      // In a pool that is shut down, nobody reads the exception.
      buffers.warn("Rasputin has not confirmed " + queue.unfinished().size()
          + " operations of a pipeline, because an interrupt has ended its closing; check the "
          + "outcome in their futures");
    }
    queue.abort(Failure.CANCELLED);
    buffers.pipelines.remove(queue);
    RasputinException error = Buffers.joined(
        finished ? null : Failure.INTERRUPTED.toException(), queue.unread.take());
    error = Buffers.joined(error, unfinished);
    if (error != null) {
      throw error;
    }
  }

  /** Returns false after an interrupt. */
  private boolean awaitAll() {
    try {
      for (WatchedFuture<?> future : queue.unfinished()) {
        future.awaitQuietly();
      }
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    } catch (ExecutionException e) {
      throw new IllegalStateException("the client has a fault", e);
    }
  }
}
