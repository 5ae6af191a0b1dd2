// A call whose stream stays open while the user reads it.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.ArrayDeque;
import java.util.Deque;

/**
 * Completes with the first response. Each further one is asked for with {@link #next}, so a slow
 * user holds the node back by flow control, and the user's time is not taken for silence.
 */
final class StreamCall<R> extends Call<R, R> {
  /** A response, or else why the stream has broken. */
  record Event<R>(R response, Failure failure) {}

  private final long silenceNanos;
  private final int ahead;
  /** These responses have come before the user has asked for them. */
  private final Deque<R> arrived = new ArrayDeque<>(1);
  /** This is null unless the user waits. */
  private Work<Event<R>> awaited;
  private Failure broken;
  private RasputinException abortion;

  /** Takes the longest wait for a further response, and how many may come before they are due. */
  StreamCall(Caller caller, Method<R> method, MessageLite request, long silenceNanos, int ahead) {
    super(caller, method, false, request);
    this.silenceNanos = silenceNanos;
    this.ahead = ahead;
  }

  /** Asks for the next response. It may be called once the former one has come. */
  Work<Event<R>> next() {
    Work<Event<R>> event = new Work<>() {
      @Override
      public void abort(Failure why) {
        StreamCall.this.abort(why);
      }
    };
    serial.execute(() -> {
      if (abortion != null) {
        event.completeExceptionally(abortion);
      } else if (!arrived.isEmpty()) {
        event.complete(new Event<>(arrived.remove(), null));
        exchange.request(1);
      } else if (broken != null) {
        event.complete(new Event<>(null, broken));
      } else {
        awaited = event;
        setTimer(silenceNanos, () -> exchange.fail(Failure.SILENT));
        exchange.request(1);
      }
    });
    return event;
  }

  @Override
  void begin(Method<R> method, long nanos) {
    setTimer(nanos, () -> exchange.fail(Failure.SILENT));
    super.begin(method, 0);
  }

  @Override
  public void connected() {
    exchange.request(1 + ahead);
    sendRequest();
  }

  @Override
  public void received(R response) {
    stopTimer();
    caller.cluster().outage.noteAnswer();
    if (awaited != null) {
      awaited.complete(new Event<>(response, null));
      awaited = null;
    } else if (!complete(response)) {
      arrived.add(response);
    }
  }

  @Override
  public void ended(Failure failure) {
    if (!isDone()) {
      retry(failure == null ? Failure.CUT_SHORT : failure);
      return;
    }
    broken = failure == null ? Failure.CUT_SHORT : failure;
    if (failure != null && Verdict.of(failure).moveOn()) {
      caller.cluster().moveOn(exchange.route);
    }
    release();
    if (awaited != null) {
      awaited.complete(new Event<>(null, broken));
    }
  }

  @Override
  void aborted(RasputinException error) {
    abortion = error;
    if (!completeExceptionally(error) && awaited != null) {
      awaited.completeExceptionally(error);
    }
  }
}
