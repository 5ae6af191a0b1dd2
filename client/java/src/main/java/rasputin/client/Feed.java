// A stream of responses that goes on at another node when it breaks.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** What subscriptions and reads of logs share. One thread uses it at a time. */
final class Feed<R> {
  /** The readers of a failed node spread their return over this time. */
  private static final long RETURN_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(100);

  private final Cursor<?> owner;
  private final Method<R> method;
  private final Supplier<MessageLite> request;
  private StreamCall<R> stream;
  /** For so long, no stream has got beyond its first response. The user's time does not count. */
  private long failingNanos;

  /** The supplier gives the request of each new stream, which must go on where the user is. */
  Feed(Cursor<?> owner, Method<R> method, Supplier<MessageLite> request) {
    this.owner = owner;
    this.method = method;
    this.request = request;
  }

  /** Finds a node, and returns its first response. */
  R open() {
    stream = new StreamCall<>(
        owner.caller.waiting(), method, request.get(), owner.caller.cluster().silenceNanos, 0);
    return owner.track(stream.start()).await();
  }

  /** Returns the next response. Only one that makes progress shows that the node serves. */
  R next(Predicate<R> makesProgress) {
    long began = System.nanoTime();
    StreamCall.Event<R> event = stream.next().await();
    Failure failure = event.failure();
    if (failure == null) {
      if (makesProgress.test(event.response())) {
        failingNanos = 0;
      }
      return event.response();
    }
    if (failingNanos == 0) {
      began = System.nanoTime();
    }
    if (isFinal(failure) || failingNanos + System.nanoTime() - began > owner.caller.timeout()) {
      throw failure.toException();
    }
    owner.caller.cluster().outage.noteFailure(failure, Verdict.of(failure), System.nanoTime());
    long pause = ThreadLocalRandom.current().nextLong(RETURN_NANOS_MAX);
    pause += Math.min(failure.retryAfterNanos(), owner.caller.timeout());
    owner.track(Pause.of(owner.caller.cluster(), pause)).await();
    R first = open();
    failingNanos += System.nanoTime() - began;
    return first;
  }

  /** Other refusals may concern only the old stream, whose credentials have since changed. */
  static boolean isFinal(Failure failure) {
    return failure.code() != Code.PERMISSION_DENIED
        && Verdict.of(failure).repeat() == Verdict.Repeat.NO;
  }
}
