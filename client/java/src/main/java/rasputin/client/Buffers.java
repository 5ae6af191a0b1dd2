// What the producers, pipelines, recorders and futures of a client have yet to send [L-28].

package rasputin.client;

import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Sends it when the program ends. The hook closes nothing, because the program's own hooks run at
 * the same time and may still write. It is thread-safe.
 */
final class Buffers {
  private static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(5);
  private static final int UNREPORTED_MAX = 64;

  /** These producers have unanswered records. */
  final Set<LogProducer> producers = ConcurrentHashMap.newKeySet();
  /** Producers have failed so, and no call has told the program. */
  final Queue<RasputinException> unreported = new ArrayBlockingQueue<>(UNREPORTED_MAX);
  /** The program has not closed these, or has used them afterwards. */
  final Set<PipelineQueue> pipelines = ConcurrentHashMap.newKeySet();
  final Set<Recorder> recorders = ConcurrentHashMap.newKeySet();
  final Continuations continuations = new Continuations();

  private final System.Logger logger;
  private final Thread hook = Threads.daemon("exit", this::finishAtExit);
  private final AsyncWrites writes = new AsyncWrites();
  private volatile boolean mayHook = true;

  Buffers(System.Logger logger) {
    this.logger = logger;
  }

  /** Registers the shutdown hook, so that only a client with a buffer has one. */
  synchronized void hookIn() {
    try {
      if (mayHook) {
        mayHook = false;
        Runtime.getRuntime().addShutdownHook(hook);
      }
    } catch (IllegalStateException | SecurityException e) {
      // The program is already ending, or may have no hooks.
    }
  }

  /** Returns the single writes, for which the end of the program then waits. */
  AsyncWrites watchedWrites() {
    if (mayHook) {
      hookIn();
    }
    return writes;
  }

  /**
   * Returns the first of two errors, with the other as a suppressed one. Each may be null. An
   * unknown outcome goes before a refusal [L-39].
   */
  static RasputinException joined(RasputinException first, RasputinException second) {
    if (first == null || second == null) {
      return first == null ? second : first;
    }
    if (second.outcomeUnknown() && !first.outcomeUnknown()
        && !(first instanceof RasputinException.Cancelled)) {
      return joined(second, first);
    }
    first.addSuppressed(second);
    return first;
  }

  /** Closes all, and returns their first failure that no call has reported, or null [L-16]. */
  RasputinException finishAtClose() {
    boolean ending = isEnding();
    long deadline = System.nanoTime() + (ending ? GRACE_NANOS : Limits.FOREVER.toNanos());
    continuations.finishBy(System.nanoTime() + Continuations.GRACE_NANOS, stage -> true);
    recorders.forEach(Recorder::startSending);
    producers.forEach(LogProducer::refuseFurther);
    pipelines.forEach(PipelineQueue::refuseFurther);
    long records = producers.stream().mapToLong(producer -> producer.finishBy(deadline)).sum();
    RasputinException error = records == 0 ? null : Failure.bare(Code.CANCELLED,
        "the client was closed while " + records + " records of producers were unconfirmed")
        .toException(true);
    pipelines.forEach(pipeline -> pipeline.finishBy(deadline));
    writes.finishBy(deadline);
    continuations.finishBy(
        ending ? deadline : System.nanoTime() + Continuations.LAST_NANOS, stage -> true);
    // This comes before the errors are taken, so that no stage can slip between the two.
    RasputinException unfinished = continuations.giveUp(stage -> true, this);
    for (var failure = unreported.poll(); failure != null; failure = unreported.poll()) {
      error = joined(error, failure.copy());
    }
    for (PipelineQueue pipeline : pipelines) {
      pipeline.abort(Failure.CLOSED);
      pipelines.remove(pipeline);
      error = joined(error, pipeline.unread.take());
    }
    long unwatched = writes.countOpen(future -> !future.read && !future.isGivenUp());
    if (unwatched > 0) {
      error = joined(error, Failure.bare(Code.CANCELLED, "the client was closed while " + unwatched
          + " asynchronous writes were unconfirmed").toException(true));
    }
    error = joined(joined(error, writes.unread.take()), unfinished);
    long last = ending ? deadline : System.nanoTime() + GRACE_NANOS;
    recorders.forEach(recorder -> recorder.closeBy(last));
    return error;
  }

  synchronized void unhook() {
    mayHook = false;
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException | SecurityException e) {
      // The hook is running, or was never added.
    }
  }

  /** Reports a loss. Loggers have hooks of their own, after which they drop all lines. */
  void warn(String line) {
    if (isEnding()) {
      System.err.println("WARNING: " + line);
    }
    logger.log(System.Logger.Level.WARNING, line);
  }

  private void finishAtExit() {
    long deadline = System.nanoTime() + GRACE_NANOS;
    recorders.forEach(Recorder::startSending);
    // Any other stage may be the one that has called System.exit.
    continuations.finishBy(deadline, stage -> stage.composes);
    continuations.giveUp(stage -> stage.composes, this);
    for (LogProducer producer : producers) {
      warnOf(producer.finishBy(deadline), "records of a producer", null);
    }
    for (PipelineQueue pipeline : pipelines) {
      long count = pipeline.finishBy(deadline) + pipeline.unread.count();
      warnOf(count, "operations of a pipeline", pipeline.unread.peek());
    }
    writes.finishBy(deadline);
    warnOf(writes.countOpen(future -> !future.isGivenUp()) + writes.unread.count(),
        "asynchronous writes", writes.unread.peek());
    for (Recorder recorder : recorders) {
      warnOf(recorder.finishBy(deadline), "values of a recorder", null);
    }
  }

  private void warnOf(long count, String what, RasputinException unread) {
    if (count > 0) {
      warn("Rasputin has not confirmed " + count + " " + what + ", and the program ends; close "
          + "the client first, and check the outcome"
          + (unread == null ? "" : ": " + unread.getMessage()));
    }
  }

  private static boolean isEnding() {
    try {
      Runtime.getRuntime().removeShutdownHook(Thread.currentThread());
      return false;
    } catch (IllegalStateException | SecurityException e) {
      return e instanceof IllegalStateException;
    }
  }
}
