// One operation in a pipeline.

package rasputin.client;

import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto.RequestId;

/** An operation from its start to its result. The lock of its queue guards it. */
final class PipelineTask<R> {
  final long id;
  final Operation<R> operation;
  final int bytes;
  final Repeats repeats;
  final long timeout;
  final WatchedFuture<R> future;

  /** A write gets this when it is first sent, and keeps it. */
  RequestId requestId;
  /** This stream owes the result. It is null while the operation waits to be sent. */
  PipelineStream stream;
  /** If this is set, the operation waits for its repeat outside of the queues. */
  boolean paused;
  /** At this time a pause ends, or the stream has been silent for too long. */
  long due;
  /** This is null in an unordered pipeline. */
  KeyOrder.Line line;
  /** If this is set, the operation waits in its line, outside of the queues. */
  boolean held;
  /** Equal gets that wait next to each other have the id of the first one here. */
  long group;
  boolean attempted;
  boolean deniedBefore;
  boolean done;

  PipelineTask(long id, Operation<R> operation, int bytes, long timeout, PipelineQueue queue) {
    this.id = id;
    this.operation = operation;
    this.bytes = bytes;
    this.timeout = timeout;
    group = id;
    repeats = new Repeats(queue.cluster, operation.writes(), timeout);
    future = new WatchedFuture<>(
        () -> queue.cancel(this), queue.unread, queue.cluster.buffers.continuations);
  }

  void succeed(Threads threads, KvProto.PipelineResult result) {
    future.deliver(threads, operation.resultOf(result), null);
  }
}
