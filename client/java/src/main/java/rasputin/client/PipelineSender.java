// The thread of a pipeline.

package rasputin.client;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.KvProto;

/**
 * Opens and ends the streams of a pipeline, and sends its messages. Operations gather while it is
 * busy or waking up, so messages grow with the load and need no timer.
 */
final class PipelineSender implements Runnable {
  private final Caller caller;
  private final PipelineQueue queue;
  private final List<PipelineStream> streams = new ArrayList<>();
  private PipelineStream current;

  PipelineSender(Caller caller, PipelineQueue queue) {
    this.caller = caller;
    this.queue = queue;
  }

  @Override
  public void run() {
    try {
      while (caller.cluster().rotation.isSettling()) {
        TimeUnit.NANOSECONDS.sleep(Rotation.POLL_NANOS);
      }
      for (Runnable action = queue.await(this::plan); action != null; ) {
        action.run();
        action = queue.await(this::plan);
      }
    } catch (InterruptedException | RuntimeException | Error e) {
      queue.abort(Failure.fault(e));
    } finally {
      streams.forEach(PipelineStream::cancel);
    }
  }

  /** Chooses the next action under the queue's lock. The action runs without it. */
  private Runnable plan() {
    for (PipelineStream stream : streams) {
      if (stream.retired && stream.owed == 0) {
        streams.remove(stream);
        return stream::cancel;
      }
    }
    if (!queue.wantsStream()) {
      return null;
    }
    Route route = caller.cluster().route();
    if (current != null && !current.retired && current.route.credentials() != route.credentials()) {
      current.retired = true;
      return () -> {};
    }
    if (current == null || current.retired) {
      return queue.mayOpenStream() ? open(route) : null;
    }
    if (!current.connected) {
      return null;
    }
    List<PipelineTask<?>> tasks = queue.take(current);
    current.used |= !tasks.isEmpty();
    return () -> send(tasks);
  }

  private Runnable open(Route route) {
    current = new PipelineStream(caller.cluster(), route, queue);
    queue.connecting = current;
    streams.add(current);
    return current::start;
  }

  private void send(List<PipelineTask<?>> tasks) {
    if (tasks.isEmpty()) {
      return;
    }
    var request = KvProto.PipelineRequest.newBuilder();
    long now = System.nanoTime();
    long left = 0;
    for (PipelineTask<?> task : tasks) {
      var slot = KvProto.PipelineOperation.newBuilder().setId(task.id);
      task.operation.addTo(slot, caller.collection(), task.requestId);
      request.addOperations(slot);
      left = Math.max(left, task.repeats.left(now));
    }
    long millis = TimeUnit.NANOSECONDS.toMillis(Math.min(left, caller.attemptTimeout()));
    current.send(request.setTimeoutMs((int) Math.min(millis + 1, Integer.MAX_VALUE)).build());
  }
}
