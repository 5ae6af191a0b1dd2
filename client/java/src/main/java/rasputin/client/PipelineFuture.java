// The futures of a pipeline, which notice whether their errors are read [L-39].

package rasputin.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * The future of an operation, or one that is derived from it. A callback such as that of {@code
 * thenAccept} never sees the error, so only a reader of its derived future counts.
 */
final class PipelineFuture<T> extends UserFuture<T> {
  /** Each writer of these two then reads the other, so one of them notices both. */
  volatile boolean read;
  volatile RasputinException error;
  /** The error counts here, unless this is null. The lock of the unread errors guards it. */
  UnreadErrors.Tally tally;

  private final UnreadErrors unread;
  /** This is the future of the operation. */
  private final PipelineFuture<?> origin;

  PipelineFuture(Runnable abort, UnreadErrors unread) {
    super(abort);
    this.unread = unread;
    origin = this;
  }

  private PipelineFuture(PipelineFuture<?> origin) {
    super(() -> {});
    unread = origin.unread;
    this.origin = origin;
  }

  /** Waits for the outcome without reading it. */
  void awaitQuietly() throws InterruptedException, ExecutionException {
    if (!isDone()) {
      CompletableFuture<Void> done = new CompletableFuture<>();
      super.handle((result, failure) -> done.complete(null));
      done.get();
    }
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    return new PipelineFuture<>(origin);
  }

  @Override
  public T get() throws InterruptedException, ExecutionException {
    noteRead();
    return super.get();
  }

  @Override
  public T get(long time, TimeUnit unit)
      throws InterruptedException, ExecutionException, TimeoutException {
    try {
      return super.get(time, unit);
    } catch (ExecutionException e) {
      noteRead();
      throw e;
    }
  }

  @Override
  public T join() {
    noteRead();
    return super.join();
  }

  @Override
  public T getNow(T fallback) {
    return isDone() ? join() : fallback;
  }

  @Override
  public boolean isCompletedExceptionally() {
    boolean failed = super.isCompletedExceptionally();
    if (failed) {
      noteRead();
    }
    return failed;
  }

  @Override
  public <U> CompletableFuture<U> handle(
      BiFunction<? super T, Throwable, ? extends U> callback) {
    noteRead();
    return super.handle(callback);
  }

  @Override
  public <U> CompletableFuture<U> handleAsync(
      BiFunction<? super T, Throwable, ? extends U> callback) {
    noteRead();
    return super.handleAsync(callback);
  }

  @Override
  public <U> CompletableFuture<U> handleAsync(
      BiFunction<? super T, Throwable, ? extends U> callback, Executor executor) {
    noteRead();
    return super.handleAsync(callback, executor);
  }

  @Override
  public CompletableFuture<T> whenComplete(
      BiConsumer<? super T, ? super Throwable> callback) {
    noteRead();
    return super.whenComplete(callback);
  }

  @Override
  public CompletableFuture<T> whenCompleteAsync(
      BiConsumer<? super T, ? super Throwable> callback) {
    noteRead();
    return super.whenCompleteAsync(callback);
  }

  @Override
  public CompletableFuture<T> whenCompleteAsync(
      BiConsumer<? super T, ? super Throwable> callback, Executor executor) {
    noteRead();
    return super.whenCompleteAsync(callback, executor);
  }

  @Override
  public CompletableFuture<T> exceptionally(
      Function<Throwable, ? extends T> callback) {
    noteRead();
    return super.exceptionally(callback);
  }

  @Override
  public CompletableFuture<T> exceptionallyAsync(
      Function<Throwable, ? extends T> callback) {
    noteRead();
    return super.exceptionallyAsync(callback);
  }

  @Override
  public CompletableFuture<T> exceptionallyAsync(
      Function<Throwable, ? extends T> callback, Executor executor) {
    noteRead();
    return super.exceptionallyAsync(callback, executor);
  }

  @Override
  public CompletableFuture<T> exceptionallyCompose(
      Function<Throwable, ? extends CompletionStage<T>> callback) {
    noteRead();
    return super.exceptionallyCompose(callback);
  }

  @Override
  public CompletableFuture<T> exceptionallyComposeAsync(
      Function<Throwable, ? extends CompletionStage<T>> callback) {
    noteRead();
    return super.exceptionallyComposeAsync(callback);
  }

  @Override
  public CompletableFuture<T> exceptionallyComposeAsync(
      Function<Throwable, ? extends CompletionStage<T>> callback, Executor executor) {
    noteRead();
    return super.exceptionallyComposeAsync(callback, executor);
  }

  private void noteRead() {
    origin.read = true;
    if (origin.error != null) {
      unread.remove(origin);
    }
  }
}
