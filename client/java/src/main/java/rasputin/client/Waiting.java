// Asks for a change until there is one, or the time has passed [L-11].

package rasputin.client;

import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import rasputin.client.internal.ChangeProto;

/** One wait for a change, which takes as many calls as it needs. */
final class Waiting extends Work.Chain<WaitResult> {
  private static final Method<ChangeProto.WatchResponse> WATCH =
      Method.of("change.v1.ChangeService/Watch", ChangeProto.WatchResponse.parser()).asLasting();
  /** Even the shortest wait must give a node the time to answer. */
  private static final long ATTEMPT_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(250);
  /** The answer of a far node may miss a call that is shorter than this [L-13]. */
  private static final long FAR_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Caller caller;
  private final ChangeProto.WatchRequest request;
  private final long until;
  private volatile long version;
  private volatile String history = "";

  private Waiting(Caller caller, ChangeWait wait) {
    this.caller = caller.waiting();
    request = wait.request.toBuilder().setCollection(caller.collection()).build();
    until = System.nanoTime() + wait.nanos;
    version = request.getAfter();
  }

  static Work<WaitResult> start(Caller caller, ChangeWait wait) {
    Waiting waiting = new Waiting(caller, wait);
    long attempt =
        Math.min(Math.max(wait.nanos, ATTEMPT_NANOS_MIN), waiting.caller.attemptTimeout());
    waiting.ask(waiting.caller.withAttemptTimeout(attempt), true);
    return waiting;
  }

  private void ask(Caller asking, boolean first) {
    long far = Math.min(FAR_NANOS, caller.attemptTimeout());
    var asked = request.toBuilder().setAfter(version).setHistory(history).build();
    follow(new WatchCall(asking, asked, asking.attemptTimeout() < far).start(), answer -> {
      if (answer == null) {
        version = Math.max(version, 1);
        ask(caller.withAttemptTimeout(far), true);
        return;
      }
      version = Math.max(version, answer.getVersion());
      if (!answer.getHistory().isEmpty()) {
        history = answer.getHistory();
      }
      if (answer.getChanged() || until - System.nanoTime() <= 0) {
        complete(new WaitResult(answer.getChanged(), version));
        return;
      }
      if (first) {
        endInTime();
      }
      ask(caller, false);
    });
  }

  /** Once a node has answered, the version is known, and the wait can end without another. */
  private void endInTime() {
    Future<?> timer = caller.cluster().threads.schedule(until - System.nanoTime(), () -> {
      complete(new WaitResult(false, version));
      abort(Failure.CANCELLED);
    });
    whenComplete((result, error) -> timer.cancel(false));
  }

  /** A short call that times out has the result null, and is no failure of its node. */
  private static final class WatchCall
      extends UnaryCall<ChangeProto.WatchResponse, ChangeProto.WatchResponse> {
    private final ChangeProto.WatchRequest asked;
    private final boolean isShort;

    WatchCall(Caller caller, ChangeProto.WatchRequest asked, boolean isShort) {
      super(caller, WATCH, false, asked, Function.identity());
      this.asked = asked;
      this.isShort = isShort;
    }

    /** "From now on" must not begin again after a failure, which could hide a change. */
    @Override
    void failed(Failure failure) {
      if (isShort && failure.code() == Code.DEADLINE_EXCEEDED) {
        succeed(null);
        return;
      }
      request = asked.toBuilder().setAfter(Math.max(1, asked.getAfter())).build();
      retry(failure);
    }
  }
}
