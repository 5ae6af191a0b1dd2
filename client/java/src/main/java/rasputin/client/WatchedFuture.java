// Futures that notice whether their errors are read [L-39].

package rasputin.client;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Objects;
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
 * The future of a call or an operation, or one that is derived from it. A callback such as that of
 * {@code thenAccept} never sees the error, so only a reader of its derived future counts.
 */
final class WatchedFuture<T> extends UserFuture<T> {
  /** Each writer of these two then reads the other, so one of them notices both. */
  volatile boolean read;
  volatile RasputinException error;
  /** The error counts here, unless this is null. The lock of the unread errors guards it. */
  UnreadErrors.Tally tally;
  /** A thread waits for the outcome. Only closing looks at this, again and again. */
  boolean awaited;
  /** This is the result of a {@code thenCompose}. */
  volatile boolean composes;

  private final Continuations continuations;
  /** This is null if the error need not be read. */
  private final UnreadErrors unread;
  /** This is the future of the operation. */
  private final WatchedFuture<?> origin;
  /** The errors of these go to futures that are derived from this one. Its monitor guards it. */
  private volatile Deque<WatchedFuture<?>> composed;
  private boolean isComposed;
  private boolean hasTimer;
  /** This thread is setting a timer, whose callback does not read the error. */
  private Thread timing;

  WatchedFuture(Runnable abort, UnreadErrors unread, Continuations continuations) {
    super(abort);
    this.continuations = continuations;
    this.unread = unread;
    origin = this;
  }

  private WatchedFuture(WatchedFuture<?> origin) {
    super(() -> {});
    continuations = origin.continuations;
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

  /** Tells whether the program has ended the future itself, and so knows of that. */
  boolean isGivenUp() {
    return hasTimer ? isCancelled() : isDone();
  }

  boolean isChainRead() {
    return origin.read;
  }

  /** Tells whether this is derived from an operation of the pipeline that has these errors. */
  boolean reportsTo(UnreadErrors errors) {
    return unread == errors;
  }

  /** Closing ends reads and waiting calls, unless more work follows and nobody would notice. */
  boolean isWorthAwaiting() {
    return unread != null || origin.isDone() || composes && !origin.read;
  }

  @Override
  public CompletableFuture<T> orTimeout(long time, TimeUnit unit) {
    return withTimer(() -> super.orTimeout(time, unit));
  }

  @Override
  public CompletableFuture<T> completeOnTimeout(T value, long time, TimeUnit unit) {
    return withTimer(() -> super.completeOnTimeout(value, time, unit));
  }

  @Override
  public <U> CompletableFuture<U> thenCompose(
      Function<? super T, ? extends CompletionStage<U>> next) {
    return marked(super.thenCompose(composing(next)));
  }

  @Override
  public <U> CompletableFuture<U> thenComposeAsync(
      Function<? super T, ? extends CompletionStage<U>> next) {
    return marked(super.thenComposeAsync(composing(next)));
  }

  @Override
  public <U> CompletableFuture<U> thenComposeAsync(
      Function<? super T, ? extends CompletionStage<U>> next, Executor executor) {
    return marked(super.thenComposeAsync(composing(next), executor));
  }

  /** Another stage calls this when it takes the outcome over, after which no reader is seen. */
  @Override
  public CompletableFuture<T> toCompletableFuture() {
    if (!isComposed) {
      noteRead();
    }
    return this;
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    WatchedFuture<U> stage = new WatchedFuture<>(origin);
    if (timing != Thread.currentThread()) {
      continuations.add(stage);
    }
    return stage;
  }

  @Override
  public T get() throws InterruptedException, ExecutionException {
    origin.awaited = true;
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
    origin.awaited = true;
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
    if (timing != Thread.currentThread()) {
      noteRead();
    }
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

  private CompletableFuture<T> withTimer(Runnable setTimer) {
    hasTimer = true;
    timing = Thread.currentThread();
    try {
      setTimer.run();
    } finally {
      timing = null;
    }
    return this;
  }

  private static <U> CompletableFuture<U> marked(CompletableFuture<U> stage) {
    ((WatchedFuture<U>) stage).composes = true;
    return stage;
  }

  private <U> Function<T, CompletionStage<U>> composing(
      Function<? super T, ? extends CompletionStage<U>> next) {
    Objects.requireNonNull(next);
    return value -> {
      CompletionStage<U> stage = next.apply(value);
      if (stage instanceof WatchedFuture<?> inner) {
        origin.compose(inner);
      }
      return stage;
    };
  }

  private void compose(WatchedFuture<?> inner) {
    inner.isComposed = true;
    synchronized (this) {
      if (composed == null) {
        composed = new ArrayDeque<>(1);
      }
      while (!composed.isEmpty() && composed.peek().hasSucceeded()) {
        composed.remove();
      }
      composed.add(inner);
    }
    if (read) {
      noteRead();
    }
  }

  private boolean hasSucceeded() {
    return isDone() && !super.isCompletedExceptionally();
  }

  /** It uses no recursion, because a loop of a program may compose any number of futures. */
  private void noteRead() {
    Deque<WatchedFuture<?>> rest = null;
    for (WatchedFuture<?> next = this; next != null; next = rest == null ? null : rest.poll()) {
      WatchedFuture<?> first = next.origin;
      first.read = true;
      if (first.error != null) {
        first.unread.remove(first);
      }
      if (first.composed != null) {
        rest = rest == null ? new ArrayDeque<>() : rest;
        synchronized (first) {
          rest.addAll(first.composed);
          first.composed.clear();
        }
      }
    }
  }
}
