// Many operations on few streams [L-11].

package rasputin.client;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * Carries many operations on a stream to each leader, at a fraction of the cost of single calls.
 * Each has its own future, timeout and repeats. Those that are under way together run in any order.
 * The timeout is five minutes, unless the client, the view or the operation names one.
 *
 * <p>Starting an operation blocks while 4,096 operations or 16 MiB have no result. The pipeline is
 * thread-safe, and has a thread of its own until it is closed.
 */
public final class Pipeline implements AsyncOperations, AutoCloseable {
  private final Caller caller;
  private final PipelineQueue queue;

  Pipeline(Caller caller) {
    this.caller = caller;
    queue = new PipelineQueue(caller);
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
   * Waits until the futures of all earlier operations are done. Their errors are in those futures.
   *
   * @throws RasputinException.Cancelled The thread was interrupted. The operations go on.
   */
  public void flush() {
    for (CompletableFuture<?> future : queue.unfinished()) {
      try {
        if (!future.isDone()) {
          future.handle((result, error) -> null).get();
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw Failure.INTERRUPTED.toException();
      } catch (ExecutionException e) {
        throw new IllegalStateException("the client has a fault", e);
      }
    }
  }

  /**
   * Refuses further operations, waits like {@link #flush}, and ends the stream.
   *
   * @throws RasputinException.Cancelled The thread was interrupted, which ends all operations.
   *     Some may have been executed, and each future has the outcome of its own.
   */
  @Override
  public void close() {
    queue.refuseFurther();
    try {
      flush();
    } catch (RasputinException.Cancelled e) {
      // In a pool that is shut down, nobody reads the exception.
      caller.cluster().buffers.warn("Rasputin has not confirmed " + queue.unfinished().size()
          + " operations of a pipeline, because an interrupt has ended its closing; check the "
          + "outcome in their futures");
      throw e;
    } finally {
      queue.abort(Failure.CANCELLED);
    }
  }
}
