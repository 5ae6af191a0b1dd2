// A call with all its attempts [L-2] [L-5].

package rasputin.client;

import com.google.protobuf.MessageLite;
import io.grpc.SynchronizationContext;
import java.util.concurrent.Future;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto.RequestId;

/**
 * Sends one request until an attempt succeeds or no further one is allowed. Subclasses say what
 * the responses mean. All state belongs to the serial context, so no lock is held around gRPC.
 */
abstract class Call<R, T> extends Work<T> implements Exchange.Observer<R> {
  private static final Failure NO_PLACE = Failure.of(Code.DEADLINE_EXCEEDED,
      Reason.DEADLINE_EXCEEDED, "the time ran out before the call could be sent; make fewer "
          + "calls at once, or give them a longer timeout");

  final Caller caller;
  final Repeats repeats;
  final SynchronizationContext serial = new SynchronizationContext((thread, e) -> crash(e));
  /** This is what the next attempt sends. */
  MessageLite request;
  /** This is the attempt that is under way, or null between attempts. */
  Exchange<R> exchange;
  /** The first attempt waits for a place here, unless it is null. Set this before the start. */
  Gate gate;

  private final Method<R> method;
  private RequestId id;
  private Future<?> timer;
  private boolean released;
  private boolean inBurst;
  private long attemptTimeout;

  Call(Caller caller, Method<R> method, boolean write, MessageLite request) {
    this.caller = caller;
    this.method = method;
    attemptTimeout = caller.attemptTimeout();
    this.request = Limits.request(request);
    repeats = new Repeats(caller.cluster(), write, caller.timeout());
    boolean onKey = request instanceof KvProto.GetRequest || request instanceof KvProto.SetRequest
        || request instanceof KvProto.CasRequest || request instanceof KvProto.DeleteRequest;
    gate = onKey && caller.leader() == null ? caller.cluster().gateForKeys() : null;
  }

  /** Makes the call give this id back to the session when it ends. */
  final Call<R, T> holding(RequestId held) {
    id = held;
    return this;
  }

  final Work<T> start() {
    caller.cluster().enter(this);
    serial.execute(this::takePlace);
    return this;
  }

  @Override
  public final void abort(Failure why) {
    serial.execute(() -> {
      if (!released) {
        boolean sent = exchange != null && exchange.isConnected();
        repeats.note(why, sent ? exchange.route : null, sent);
        release();
        aborted(repeats.error());
      }
    });
  }

  @Override
  public void connected() {
    exchange.request(Integer.MAX_VALUE);
    sendRequest();
  }

  /** Begins an attempt that may take so long. */
  void begin(Method<R> described, long nanos) {
    exchange.start(described, nanos, true);
  }

  /** Reports that no attempt has succeeded. */
  void giveUp() {
    completeExceptionally(repeats.error());
  }

  void aborted(RasputinException error) {
    completeExceptionally(error);
  }

  final void sendRequest() {
    exchange.send(request);
    exchange.halfClose();
  }

  final void succeed(T value) {
    caller.cluster().outage.noteAnswer();
    if (gate != null) {
      gate.outage = null;
    }
    release();
    complete(value);
  }

  /** Ends the present attempt, and begins another later if the failure allows it. */
  final void retry(Failure failure) {
    inBurst |= gate != null && gate.isFull();
    if (inBurst && failure.code() == Code.DEADLINE_EXCEEDED && repeats.noteQueueing()) {
      // The transaction has queued [L-21]. Repeats with short attempts would add to the burst.
      attemptTimeout = Math.max(attemptTimeout, caller.timeout());
    }
    long wait = repeats.after(failure, exchange.route, exchange.isConnected());
    // A burst that waits for its connection must not arrive there all at once.
    if (exchange.isConnected()) {
      leavePlace();
    } else if (gate != null) {
      gate.outage = failure;
    }
    exchange = null;
    if (wait == Repeats.END) {
      release();
      giveUp();
    } else {
      setTimer(wait, () -> attempt(false));
    }
  }

  /** Replaces the call's one timer. A task that was replaced does not run. */
  final void setTimer(long nanos, Runnable task) {
    stopTimer();
    Future<?>[] own = new Future<?>[1];
    own[0] = caller.cluster().threads.schedule(nanos, () -> serial.execute(() -> {
      if (timer == own[0]) {
        task.run();
      }
    }));
    timer = own[0];
  }

  final void stopTimer() {
    if (timer != null) {
      timer.cancel(false);
      timer = null;
    }
  }

  /** Frees all that the call holds. This comes before the result, which may start the next call. */
  final void release() {
    if (released) {
      return;
    }
    released = true;
    stopTimer();
    if (exchange != null) {
      exchange.cancel();
    }
    if (id != null) {
      caller.cluster().session.end(id);
    }
    leavePlace();
    caller.cluster().leave(this);
  }

  private void takePlace() {
    if (released || gate == null || gate.enter(this)) {
      attempt(true);
      return;
    }
    inBurst = true;
    // An attempt that began at the last moment would have an unknown outcome.
    long reserve = Math.min(caller.timeout() / 8, caller.attemptTimeout());
    setTimer(repeats.latestDeadline() - reserve - System.nanoTime(), () -> {
      Failure outage = gate == null ? null : gate.outage;
      repeats.note(outage == null ? NO_PLACE : outage, null, false);
      release();
      giveUp();
    });
  }

  private void admit() {
    serial.execute(() -> {
      stopTimer();
      repeats.restart(caller.timeout());
      attempt(true);
    });
  }

  private void leavePlace() {
    Call<?, ?> next = gate == null ? null : gate.leave(this);
    gate = null;
    if (next != null) {
      // On this thread, calls that fail at once would admit each other in one deep recursion.
      caller.cluster().threads.schedule(0, next::admit);
    }
  }

  private void attempt(boolean first) {
    if (released) {
      return;
    }
    long now = System.nanoTime();
    if (caller.cluster().rotation.isSettling() && repeats.left(now) > caller.timeout() / 2) {
      setTimer(Rotation.POLL_NANOS, () -> attempt(first));
      return;
    }
    Route route = caller.cluster().route(first ? caller.leader() : null);
    if (first || repeats.mayBegin(route, now)) {
      exchange = new Exchange<>(caller.cluster(), route, serial, this);
      begin(method, Math.max(1, Math.min(attemptTimeout, repeats.left(now))));
      if (first && exchange != null && this instanceof UnaryCall && !method.lasting()
          && request.getSerializedSize() <= Lookout.WATCHED_BYTES_MAX) {
        exchange.watch(attemptTimeout);
      }
    } else {
      release();
      giveUp();
    }
  }

  private void crash(Throwable error) {
    abort(Failure.fault(error));
    if (released) {
      completeExceptionally(error);
    }
  }
}
