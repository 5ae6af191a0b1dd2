// The futures that users get.

package rasputin.client;

import java.util.concurrent.CompletableFuture;

/** A future that ends its call when the user cancels it, or when {@code orTimeout} strikes. */
sealed class UserFuture<T> extends CompletableFuture<T> permits WatchedFuture {
  /** Unless it is null, this runs before anybody can see that the user has ended the future. */
  volatile Runnable beforeUserEnds;

  private final Runnable abort;
  /** At most one of these two is ever set. */
  private T promised;
  private boolean endedByUser;

  UserFuture(Runnable abort) {
    this.abort = abort;
  }

  /** Completes the future on a thread that the user's continuations may block. */
  void deliver(Threads threads, T value, Throwable error) {
    threads.deliver(() -> {
      if (error == null) {
        super.complete(value);
      } else {
        super.completeExceptionally(error);
      }
    });
  }

  /** Makes this the result even if the user ends the future, unless the user has done so. */
  synchronized boolean promise(T value) {
    promised = endedByUser ? null : value;
    return !endedByUser;
  }

  @Override
  public boolean cancel(boolean mayInterruptIfRunning) {
    return mayEnd() && abortIf(super.cancel(mayInterruptIfRunning));
  }

  @Override
  public boolean complete(T value) {
    return mayEnd() && abortIf(super.complete(value));
  }

  @Override
  public boolean completeExceptionally(Throwable error) {
    return mayEnd() && abortIf(super.completeExceptionally(error));
  }

  private boolean mayEnd() {
    T value;
    synchronized (this) {
      value = promised;
      endedByUser = value == null;
    }
    if (value != null) {
      super.complete(value);
    } else if (beforeUserEnds != null && !isDone()) {
      beforeUserEnds.run();
    }
    return value == null;
  }

  private boolean abortIf(boolean ended) {
    if (ended) {
      abort.run();
    }
    return ended;
  }
}
