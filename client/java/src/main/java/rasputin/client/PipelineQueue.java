// The operations of a pipeline, with their repeats and timeouts.

package rasputin.client;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import rasputin.client.internal.KvProto;

/**
 * Decides what a pipeline sends, and what follows from results and failures. It never calls gRPC or
 * a user's code but the logger, so users' threads, the sender and gRPC's event loop share its lock.
 */
final class PipelineQueue implements Cluster.Abortable {
  private static final int OPEN_MAX = 4096;
  private static final int OPEN_BYTES_MAX = 16 << 20;
  private static final int MESSAGE_OPERATIONS = 256;
  private static final int MESSAGE_BYTES = 256 << 10;
  private static final long SWEEP_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(1);
  private static final Failure CLOSED = Failure.bare(Code.CANCELLED, "the pipeline is closed");

  /** This is the newest stream to an endpoint, for which the operations in the queues wait. */
  PipelineStream connecting;

  final Cluster cluster;
  final UnreadErrors unread = new UnreadErrors("operations of the pipeline");

  private final Caller caller;
  /** This is null in an unordered pipeline. */
  private final KeyOrder order;
  private final Session session = new Session();
  private final Map<Long, PipelineTask<?>> open = new LinkedHashMap<>();
  /** These have been sent before. They go first, because later writes may wait for them. */
  private final Deque<PipelineTask<?>> again = new ArrayDeque<>();
  private final Deque<PipelineTask<?>> fresh = new ArrayDeque<>();
  /** These futures have their results, but may not have been completed yet. */
  private final Deque<WatchedFuture<?>> delivering = new ArrayDeque<>();
  private final ReentrantLock lock = new ReentrantLock();
  private final java.util.concurrent.locks.Condition room = lock.newCondition();
  private final java.util.concurrent.locks.Condition work = lock.newCondition();
  private long lastId;
  private long openBytes;
  /** No time of any operation lies before this one. */
  private long sweepAt = System.nanoTime();
  private long reopenAt = sweepAt;
  private Failure refusal;
  private boolean ended;

  PipelineQueue(Caller caller, boolean ordered) {
    this.caller = caller;
    order = ordered ? new KeyOrder() : null;
    cluster = caller.cluster();
  }

  <R> CompletableFuture<R> add(Operation<R> operation, long timeout) {
    KeyOrder.Line line = order == null
        ? null
        : new KeyOrder.Line(operation.collectionOr(caller.collection()), operation.key());
    lock.lock();
    try {
      int bytes = operation.check();
      if (operation instanceof AddOperation) {
        throw AddOperation.misplaced();
      }
      while (refusal == null && (open.size() >= OPEN_MAX || openBytes >= OPEN_BYTES_MAX)) {
        room.await();
      }
      if (refusal != null) {
        throw refusal.toException();
      }
      var task = new PipelineTask<>(++lastId, operation, bytes, timeout, this);
      if (order != null) {
        order.enter(task, line);
      }
      open.put(task.id, task);
      openBytes += bytes;
      if (!task.held) {
        fresh.add(task);
      }
      if (sweepBy(task.repeats.deadline()) || !task.held && fresh.size() == 1) {
        work.signal();
      }
      return task.future;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return refuse(Failure.INTERRUPTED.toException());
    } catch (RasputinException e) {
      return refuse(e);
    } finally {
      lock.unlock();
    }
  }

  List<WatchedFuture<?>> unfinished() {
    List<WatchedFuture<?>> futures = new ArrayList<>();
    locked(() -> {
      futures.addAll(delivering);
      open.values().forEach(task -> futures.add(task.future));
    });
    return futures;
  }

  /** Waits for the earlier operations, and returns how many are still open. */
  long finishBy(long deadline) {
    return counted(() -> {
      long last = lastId;
      try {
        while (!open.isEmpty() && open.keySet().iterator().next() <= last
            && deadline - System.nanoTime() > 0) {
          room.awaitNanos(deadline - System.nanoTime());
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
      return open.size();
    });
  }

  void refuseFurther() {
    locked(() -> {
      refusal = Objects.requireNonNullElse(refusal, CLOSED);
      room.signalAll();
    });
  }

  void cancel(PipelineTask<?> task) {
    locked(() -> {
      if (!task.done) {
        noteEnd(task, Failure.CANCELLED);
        finish(task);
        RasputinException error = task.repeats.error();
        if (!task.future.isGivenUp()) {
          unread.add(task.future, error);
        }
        if (order != null) {
          if (error.outcomeUnknown()) {
            failBehind(task, error);
          }
          passOn(task, false);
        }
        sweepBy(System.nanoTime() + SWEEP_NANOS_MIN);
        work.signal();
      }
    });
  }

  @Override
  public void abort(Failure why) {
    locked(() -> {
      refusal = Objects.requireNonNullElse(refusal, why);
      ended = true;
      for (PipelineTask<?> task : List.copyOf(open.values())) {
        if (!task.done) {
          noteEnd(task, why);
          fail(task);
        }
      }
      room.signalAll();
      work.signal();
    });
    cluster.leave(this);
  }

  /** Runs a step under the lock, and lets the sender look at what it has changed. */
  void update(Runnable step) {
    locked(() -> {
      step.run();
      work.signal();
    });
  }

  /**
   * Waits until the step has something for the sender to do, and returns that. The step runs under
   * the lock, as do all methods below. The result is null when the pipeline has ended.
   */
  Runnable await(Supplier<Runnable> step) throws InterruptedException {
    lock.lock();
    try {
      while (!ended) {
        long now = System.nanoTime();
        if (sweepAt - now <= 0) {
          sweep(now);
        }
        Runnable action = step.get();
        if (action != null) {
          return action;
        }
        long reopenIn = reopenAt - now;
        work.awaitNanos(reopenIn > 0 ? Math.min(reopenIn, sweepAt - now) : sweepAt - now);
      }
      return null;
    } finally {
      lock.unlock();
    }
  }

  boolean wantsStream() {
    return next() != null;
  }

  boolean mayOpenStream() {
    return reopenAt - System.nanoTime() <= 0;
  }

  /** Gives operations to the streams that are chosen for them, until one's message is full. */
  void fillMessages(Function<PipelineTask<?>, PipelineStream> choose) {
    long now = System.nanoTime();
    long nowMillis = System.currentTimeMillis();
    for (PipelineTask<?> task = next(); task != null; task = next()) {
      PipelineStream stream = choose.apply(task);
      if (stream.message.size() == MESSAGE_OPERATIONS
          || stream.messageBytes + task.bytes > MESSAGE_BYTES && !stream.message.isEmpty()) {
        break;
      }
      (task.attempted ? again : fresh).remove();
      if (!task.repeats.mayBegin(stream.route, now)) {
        fail(task);
        continue;
      }
      if (!task.attempted && task.operation.writes()) {
        task.requestId = session.begin(1, nowMillis);
      }
      task.attempted = true;
      task.stream = stream;
      task.due = now + caller.attemptTimeout();
      stream.owed++;
      stream.message.add(task);
      stream.messageBytes += task.bytes;
    }
    sweepBy(now + caller.attemptTimeout());
  }

  void received(PipelineStream stream, KvProto.PipelineResult result) {
    stream.answered = true;
    PipelineTask<?> task = open.get(result.getId());
    if (task == null || task.stream != stream) {
      return;
    }
    if (!result.hasError()) {
      cluster.outage.noteAnswer();
      succeed(task, result);
      return;
    }
    Failure failure = Failure.of(result.getError());
    stream.retired |= Verdict.of(failure, stream.route).moveOn();
    long wait = task.repeats.after(failure, stream.route, true);
    if (wait == Repeats.END) {
      fail(task);
    } else {
      detach(task);
      task.paused = true;
      task.due = System.nanoTime() + wait;
      sweepBy(task.due);
    }
  }

  /** A stream that has carried nothing fails those that waited for it, or they would wait on. */
  void broken(PipelineStream stream, Failure failure) {
    if (stream.broken) {
      return;
    }
    boolean waitedFor = !stream.used && !stream.retired && !stream.route.direct;
    stream.broken = true;
    stream.retired = true;
    long longest = 0;
    for (PipelineTask<?> task : List.copyOf(open.values())) {
      boolean sent = task.stream == stream;
      if (sent && !stream.isRefusedBy(failure)) {
        task.repeats.noteWrite(stream.route);
        cluster.moveOn(stream.route);
      }
      if (sent || waitedFor && task.stream == null && !task.paused && !task.held && !task.done) {
        // The node ends the stream when the user loses any right, which may not concern this key.
        boolean denied = failure.code() == Code.PERMISSION_DENIED && !task.deniedBefore;
        task.deniedBefore |= denied;
        long wait = denied ? 0 : task.repeats.after(failure, stream.route, sent);
        longest = Math.max(longest, wait);
        if (wait == Repeats.END) {
          fail(task);
        } else if (sent) {
          detach(task);
          again.add(task);
        }
      }
    }
    if (!stream.route.direct) {
      reopenAt = System.nanoTime() + longest;
    }
  }

  /** Returns the operation whose turn it is, or null if there is none or it must wait. */
  private PipelineTask<?> next() {
    for (Deque<PipelineTask<?>> waiting = again; ; waiting = fresh) {
      while (!waiting.isEmpty() && waiting.peek().done) {
        waiting.remove();
      }
      PipelineTask<?> task = waiting.peek();
      if (task != null) {
        return task.attempted || !task.operation.writes() || session.fits(1) ? task : null;
      }
      if (waiting == fresh) {
        return null;
      }
    }
  }

  /** Ends the pauses, attempts and operations whose time has come. */
  private void sweep(long now) {
    sweepAt = now + Limits.FOREVER.toNanos();
    for (PipelineTask<?> task : List.copyOf(open.values())) {
      KeyOrder.renewTimeout(task);
      if (!task.done && task.repeats.left(now) <= 0) {
        expire(task);
      } else if (task.stream != null && task.due - now <= 0) {
        broken(task.stream, Failure.SILENT);
      } else if (task.paused && task.due - now <= 0) {
        task.paused = false;
        again.add(task);
      }
      if (!task.done) {
        sweepBy(task.repeats.deadline());
        sweepBy(task.stream != null || task.paused ? task.due : sweepAt);
      }
    }
    again.removeIf(task -> task.done);
    fresh.removeIf(task -> task.done);
    sweepAt = now + Math.max(sweepAt - now, SWEEP_NANOS_MIN);
  }

  private void expire(PipelineTask<?> task) {
    if (task.stream != null) {
      task.repeats.note(Failure.SILENT, task.stream.route, true);
      task.stream.retired = true;
      cluster.moveOn(task.stream.route);
    } else if (connecting != null && !connecting.connected && !connecting.broken) {
      task.repeats.note(cluster.unreachable(connecting.route.node(), Failure.SILENT), null, false);
    }
    fail(task);
  }

  private boolean sweepBy(long time) {
    boolean earlier = time - sweepAt < 0;
    if (earlier) {
      sweepAt = time;
    }
    return earlier;
  }

  /** Returns the future of an operation that does not begin. */
  private <R> CompletableFuture<R> refuse(RasputinException error) {
    WatchedFuture<R> future = new WatchedFuture<>(() -> {}, unread, cluster.buffers.continuations);
    unread.add(future, error);
    future.completeExceptionally(error);
    // If the pipeline is closed, its client must report the error.
    cluster.buffers.pipelines.add(this);
    return future;
  }

  private static void noteEnd(PipelineTask<?> task, Failure why) {
    task.repeats.note(why, task.stream == null ? null : task.stream.route, task.stream != null);
  }

  private void succeed(PipelineTask<?> task, KvProto.PipelineResult result) {
    for (var next = task; next != null; next = order == null ? null : order.takeSharer(task)) {
      finish(next);
      next.succeed(cluster.threads, result);
    }
    if (order != null) {
      passOn(task, true);
    }
  }

  private void fail(PipelineTask<?> task) {
    RasputinException error = task.repeats.error();
    reject(task, error);
    if (order == null) {
      return;
    }
    if (task.operation.writes()) {
      failBehind(task, error);
    } else if (!(error instanceof RasputinException.Unavailable)) {
      // After an outage, the gets that share the request may have time left.
      for (var next = order.takeSharer(task); next != null; next = order.takeSharer(task)) {
        reject(next, error);
      }
    }
    passOn(task, false);
  }

  private void failBehind(PipelineTask<?> write, RasputinException error) {
    Failure behind = KeyOrder.behind(error);
    order.takeBehind(write).forEach(task -> reject(task, behind.toException()));
    if (error.outcomeUnknown()) {
      order.bar(write, behind);
    }
  }

  private void passOn(PipelineTask<?> task, boolean succeeded) {
    PipelineTask<?> next = order.leave(task, succeeded);
    if (next != null) {
      fresh.add(next);
    }
  }

  private void reject(PipelineTask<?> task, RasputinException error) {
    finish(task);
    unread.add(task.future, error);
    task.future.deliver(cluster.threads, null, error);
  }

  private void finish(PipelineTask<?> task) {
    detach(task);
    task.done = true;
    task.paused = false;
    open.remove(task.id);
    openBytes -= task.bytes;
    if (task.requestId != null) {
      session.end(task.requestId);
    }
    while (!delivering.isEmpty() && delivering.peek().isDone()) {
      delivering.remove();
    }
    delivering.add(task.future);
    room.signalAll();
  }

  private static void detach(PipelineTask<?> task) {
    if (task.stream != null) {
      task.stream.owed--;
      task.stream = null;
    }
  }

  private long counted(LongSupplier count) {
    lock.lock();
    try {
      return count.getAsLong();
    } finally {
      lock.unlock();
    }
  }

  private void locked(Runnable step) {
    lock.lock();
    try {
      step.run();
    } finally {
      lock.unlock();
    }
  }
}
