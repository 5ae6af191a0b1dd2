// A result that is on its way, and can be aborted.

package rasputin.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The library's own future. It may complete on gRPC's event loop, so users never see it: they wait
 * in {@link #await}, or get a future from {@link Caller#async}.
 */
abstract class Work<T> extends CompletableFuture<T> implements Cluster.Abortable {
  /** Returns work that is done. */
  static <T> Work<T> done(T value) {
    Work<T> work = new Chain<>();
    work.complete(value);
    return work;
  }

  /** Waits for the result. An interrupt aborts the work, and the thread stays interrupted. */
  final T await() {
    try {
      try {
        return get();
      } catch (InterruptedException e) {
        abort(Failure.INTERRUPTED);
        Thread.currentThread().interrupt();
        return join();
      }
    } catch (ExecutionException | CompletionException e) {
      if (e.getCause() instanceof RasputinException error) {
        // The stack of gRPC's thread would not tell the user which call has failed.
        error.fillInStackTrace();
        throw error;
      }
      throw new IllegalStateException("the client has a fault", e.getCause());
    }
  }

  /** Returns work that goes on with the result of this one. Aborting it reaches either step. */
  final <U> Work<U> then(Function<T, Work<U>> next) {
    Chain<U> chain = new Chain<>();
    chain.follow(this, value -> chain.follow(next.apply(value), chain::complete));
    return chain;
  }

  final <U> Work<U> map(Function<T, U> convert) {
    Chain<U> chain = new Chain<>();
    chain.follow(this, value -> chain.complete(convert.apply(value)));
    return chain;
  }

  /** Work of several steps, of which one runs at a time. */
  static class Chain<T> extends Work<T> {
    private volatile Work<?> step;
    private volatile Failure aborted;

    /** Makes some work the present step. Its failure is that of the chain. */
    final <S> void follow(Work<S> work, Consumer<S> onSuccess) {
      step = work;
      if (aborted != null) {
        work.abort(aborted);
      }
      work.whenComplete((value, error) -> {
        if (error != null) {
          completeExceptionally(error);
          return;
        }
        try {
          onSuccess.accept(value);
        } catch (RuntimeException | Error e) {
          completeExceptionally(e);
        }
      });
    }

    @Override
    public final void abort(Failure why) {
      aborted = why;
      if (step != null) {
        step.abort(why);
      }
    }
  }
}
