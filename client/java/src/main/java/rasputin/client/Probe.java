// A single attempt at a chosen node.

package rasputin.client;

import com.google.protobuf.MessageLite;
import io.grpc.SynchronizationContext;
import java.util.concurrent.TimeUnit;

/** Its failure is not repeated, and does not make the client move on. */
final class Probe<R> extends Work<R> implements Exchange.Observer<R> {
  private static final long NANOS = TimeUnit.SECONDS.toNanos(3);

  private final SynchronizationContext serial =
      new SynchronizationContext((thread, error) -> completeExceptionally(error));
  private final MessageLite request;
  private Exchange<R> exchange;
  private R response;

  private Probe(MessageLite request) {
    this.request = request;
  }

  /** Waits for the response, or throws a {@link RasputinException}. */
  static <R> R ask(Cluster cluster, Route route, Method<R> method, MessageLite request) {
    return ask(cluster, route, method, request, NANOS);
  }

  static <R> R ask(
      Cluster cluster, Route route, Method<R> method, MessageLite request, long nanos) {
    Probe<R> probe = new Probe<>(request);
    probe.exchange = new Exchange<>(cluster, route, probe.serial, probe);
    probe.serial.execute(() -> probe.exchange.start(method, nanos, true));
    cluster.enter(probe);
    try {
      return probe.await();
    } finally {
      cluster.leave(probe);
    }
  }

  @Override
  public void abort(Failure why) {
    serial.execute(() -> exchange.fail(why));
  }

  @Override
  public void connected() {
    exchange.request(Integer.MAX_VALUE);
    exchange.send(request);
    exchange.halfClose();
  }

  @Override
  public void received(R message) {
    response = message;
  }

  @Override
  public void ended(Failure failure) {
    if (failure == null && response != null) {
      complete(response);
    } else {
      completeExceptionally((failure == null ? Failure.CUT_SHORT : failure).toException());
    }
  }
}
