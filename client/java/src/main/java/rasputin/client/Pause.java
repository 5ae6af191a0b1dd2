// A wait that ends early like a call.

package rasputin.client;

import java.util.concurrent.Future;

/** Completes after some time, unless it is aborted or the client is closed. */
final class Pause extends Work<Void> {
  static Pause of(Cluster cluster, long nanos) {
    Pause pause = new Pause();
    cluster.enter(pause);
    Future<?> timer = cluster.threads.schedule(nanos, () -> pause.complete(null));
    pause.whenComplete((nothing, error) -> {
      timer.cancel(false);
      cluster.leave(pause);
    });
    return pause;
  }

  @Override
  public void abort(Failure why) {
    completeExceptionally(why.toException());
  }
}
