// Starts the calls of one view of a client.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Supplier;
import rasputin.client.internal.RequestProto.RequestId;

/**
 * A client with a collection and timeouts. Times are nanoseconds. If there is a leader, it gets the
 * first attempt of a call, and the endpoints get the repeats. The delivery timeout applies in
 * producers and pipelines [L-19].
 */
record Caller(Cluster cluster, String collection, long timeout, long deliveryTimeout,
    long attemptTimeout, Node leader) {
  /** Blocking code that gives the result of a future. */
  interface Task<T> {
    T call(UserFuture<T> future) throws Exception;
  }

  /** Returns the one spelling of a collection's name. That of {@code default} is empty. */
  static String canonical(String name) {
    return name.equals("default") ? "" : name;
  }

  Caller in(String name) {
    return new Caller(cluster, canonical(name), timeout, deliveryTimeout, attemptTimeout, null);
  }

  Caller via(Node node) {
    return new Caller(cluster, collection, timeout, deliveryTimeout, attemptTimeout, node);
  }

  Caller withTimeout(Duration time) {
    long nanos = Limits.timeout(time);
    return new Caller(cluster, collection, nanos, nanos, attemptTimeout, null);
  }

  Caller withAttemptTimeout(long nanos) {
    return new Caller(cluster, collection, timeout, deliveryTimeout, nanos, null);
  }

  /** Returns the caller for attempts that carry much data. */
  Caller patient() {
    return withAttemptTimeout(Math.max(attemptTimeout, timeout / 2));
  }

  /** Returns the caller for calls that wait at the node. A second node must still get its turn. */
  Caller waiting() {
    return withAttemptTimeout(Math.max(1, Math.min(cluster.silenceNanos, timeout / 2)));
  }

  /** Starts a call that changes nothing that the user could miss. */
  <R, T> Work<T> read(Method<R> method, MessageLite request, Function<R, T> convert) {
    return new UnaryCall<>(this, method, false, request, convert).start();
  }

  /** Starts a write that is safe to repeat without an id. */
  <R, T> Work<T> change(Method<R> method, MessageLite request, Function<R, T> convert) {
    return new UnaryCall<>(this, method, true, request, convert).start();
  }

  /** Starts a write under the next request id. */
  <R, T> Work<T> write(
      Method<R> method, Function<RequestId, MessageLite> request, Function<R, T> convert) {
    return numbered(1, id -> new UnaryCall<>(this, method, true, request.apply(id), convert));
  }

  /** Starts a call that holds this many numbers until it ends. */
  <T> Work<T> numbered(int numbers, Function<RequestId, Call<?, T>> make) {
    RequestId id = cluster.session.begin(numbers, System.currentTimeMillis());
    Call<?, T> call;
    try {
      call = make.apply(id);
    } catch (RuntimeException | Error e) {
      cluster.session.end(id);
      throw e;
    }
    return call.holding(id).start();
  }

  /** Does some work and waits for it. An interrupted thread does not begin it. */
  <T> T await(Supplier<Work<T>> start) {
    if (Thread.currentThread().isInterrupted()) {
      throw Failure.INTERRUPTED.toException();
    }
    return start.get().await();
  }

  /** Starts some work, and returns the user's future for it. All errors go into that future. */
  <T> CompletableFuture<T> async(Supplier<Work<T>> start) {
    return async(null, start);
  }

  /** Does the same for a write, whose failure is reported even if nobody reads the future. */
  <T> CompletableFuture<T> asyncWrite(Supplier<Work<T>> start) {
    return async(cluster.buffers.watchedWrites(), start);
  }

  /** Runs blocking code on a thread of the client. Cancelling the future interrupts it. */
  <T> CompletableFuture<T> onThread(Callable<T> code) {
    return onThread(null, future -> code.call());
  }

  /** Does the same for code that writes. */
  <T> CompletableFuture<T> writeOnThread(Task<T> code) {
    return onThread(cluster.buffers.watchedWrites(), code);
  }

  /** The writes are null for a read. */
  private <T> CompletableFuture<T> async(AsyncWrites writes, Supplier<Work<T>> start) {
    Work<T> work;
    try {
      work = start.get();
    } catch (RasputinException e) {
      WatchedFuture<T> refused = newFuture(writes, () -> {});
      if (writes != null) {
        writes.end(refused, e);
      }
      refused.completeExceptionally(e);
      return refused;
    }
    WatchedFuture<T> future = newFuture(writes, () -> work.abort(Failure.CANCELLED));
    work.whenComplete((value, error) -> end(writes, future, value, error));
    return future;
  }

  private <T> CompletableFuture<T> onThread(AsyncWrites writes, Task<T> code) {
    AtomicReference<Runnable> abort = new AtomicReference<>();
    WatchedFuture<T> future = newFuture(writes, () -> abort.get().run());
    Future<?> running = cluster.threads.submit(() -> {
      try {
        end(writes, future, code.call(future), null);
      } catch (Exception | Error e) {
        end(writes, future, null, e);
      }
    });
    abort.set(() -> {
      if (writes != null) {
        writes.end(future, Failure.CANCELLED.toException(true)); // The code may never run.
      }
      running.cancel(true);
    });
    return future;
  }

  private <T> WatchedFuture<T> newFuture(AsyncWrites writes, Runnable abort) {
    WatchedFuture<T> future = new WatchedFuture<>(
        abort, writes == null ? null : writes.unread, cluster.buffers.continuations);
    if (writes != null) {
      writes.begin(future, this);
    }
    return future;
  }

  private <T> void end(AsyncWrites writes, WatchedFuture<T> future, T value, Throwable error) {
    if (writes != null) {
      writes.end(future, error);
    }
    future.deliver(cluster.threads, value, error);
  }
}
