// The futures that users get.

package rasputin.client;

import java.util.concurrent.CompletableFuture;

/** A future that ends its call when the user cancels it, or when {@code orTimeout} strikes. */
final class UserFuture<T> extends CompletableFuture<T> {
  private final Runnable abort;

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

  @Override
  public boolean cancel(boolean mayInterruptIfRunning) {
    return abortIf(super.cancel(mayInterruptIfRunning));
  }

  @Override
  public boolean complete(T value) {
    return abortIf(super.complete(value));
  }

  @Override
  public boolean completeExceptionally(Throwable error) {
    return abortIf(super.completeExceptionally(error));
  }

  private boolean abortIf(boolean endedByUser) {
    if (endedByUser) {
      abort.run();
    }
    return endedByUser;
  }
}
