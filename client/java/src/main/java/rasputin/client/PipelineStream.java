// One gRPC stream of a pipeline.

package rasputin.client;

import io.grpc.SynchronizationContext;
import java.util.ArrayList;
import java.util.List;
import rasputin.client.internal.KvProto;

/** Passes the events of a stream to the queue, whose lock guards the fields that change. */
final class PipelineStream implements Exchange.Observer<KvProto.PipelineResponse> {
  private static final Method<KvProto.PipelineResponse> PIPELINE =
      Method.of("kv.v1.KvService/Pipeline", KvProto.PipelineResponse.parser());

  final Route route;
  /** This many operations wait for their results from this stream. */
  int owed;
  boolean connected;
  boolean used;
  boolean answered;
  /** The stream gets no further operations, but may still deliver what it owes. */
  boolean retired;
  boolean broken;
  /** These operations are owed but not sent yet. Only the sender uses them, and their bytes. */
  final List<PipelineTask<?>> message = new ArrayList<>();
  int messageBytes;

  private final PipelineQueue queue;
  private final SynchronizationContext serial;
  private final Exchange<KvProto.PipelineResponse> exchange;

  PipelineStream(Cluster cluster, Route route, PipelineQueue queue) {
    this.route = route;
    this.queue = queue;
    serial = new SynchronizationContext((thread, error) -> queue.abort(Failure.fault(error)));
    exchange = new Exchange<>(cluster, route, serial, this);
  }

  void start() {
    serial.execute(() -> exchange.start(PIPELINE, 0, false));
  }

  void send(KvProto.PipelineRequest request) {
    serial.execute(() -> exchange.send(request));
  }

  void cancel() {
    serial.execute(exchange::cancel);
  }

  /** Tells whether the API promises that this end has left the owed operations unexecuted. */
  boolean isRefusedBy(Failure end) {
    return end.code() == Code.PERMISSION_DENIED || end.code() == Code.UNAUTHENTICATED
        || !answered && Verdict.of(end).repeat() == Verdict.Repeat.EACH_ENDPOINT;
  }

  @Override
  public void connected() {
    exchange.request(Integer.MAX_VALUE);
    queue.update(() -> connected = true);
  }

  @Override
  public void received(KvProto.PipelineResponse response) {
    queue.update(() -> response.getResultsList().forEach(result -> queue.received(this, result)));
  }

  @Override
  public void ended(Failure failure) {
    Failure end = failure == null ? Failure.CUT_SHORT : failure;
    // The refusal of one message says nothing about the operations of those before it.
    boolean invalid = end.reason() == Reason.INVALID_ARGUMENT;
    queue.update(() -> queue.broken(this, invalid ? Failure.bare(end.code(), end.message()) : end));
  }
}
