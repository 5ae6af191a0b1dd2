// What the producers, pipelines and recorders of one client still have to send [L-28].

package rasputin.client;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Sends it when the program ends. The hook closes nothing, because the program's own hooks run at
 * the same time and may still write. It is thread-safe.
 */
final class Buffers {
  private static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** These producers have unanswered records, and these pipelines and recorders are open. */
  final Set<LogProducer> producers = ConcurrentHashMap.newKeySet();
  final Set<PipelineQueue> pipelines = ConcurrentHashMap.newKeySet();
  final Set<Recorder> recorders = ConcurrentHashMap.newKeySet();

  private final System.Logger logger;
  private final Thread hook = Threads.daemon("exit", this::finishAtExit);
  private boolean mayHook = true;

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

  /** Gives all their time before the client is closed. */
  void finishAtClose() {
    long deadline = System.nanoTime() + GRACE_NANOS;
    Map<PipelineQueue, Long> failedBefore = failuresOfPipelines();
    recorders.forEach(Recorder::startSending);
    producers.forEach(producer -> producer.finishBy(deadline));
    recorders.forEach(recorder -> recorder.closeBy(deadline));
    finishPipelines(failedBefore, deadline, "its client is closed");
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
    Map<PipelineQueue, Long> failedBefore = failuresOfPipelines();
    recorders.forEach(Recorder::startSending);
    String when = "the program ends";
    for (LogProducer producer : producers) {
      warnOf(producer.finishBy(deadline), "records of a producer", when);
    }
    finishPipelines(failedBefore, deadline, when);
    for (Recorder recorder : recorders) {
      warnOf(recorder.finishBy(deadline), "values of a recorder", when);
    }
  }

  private Map<PipelineQueue, Long> failuresOfPipelines() {
    Map<PipelineQueue, Long> failures = new HashMap<>();
    pipelines.forEach(pipeline -> failures.put(pipeline, pipeline.failures()));
    return failures;
  }

  private void finishPipelines(Map<PipelineQueue, Long> failedBefore, long deadline, String when) {
    failedBefore.forEach((pipeline, before) ->
        warnOf(pipeline.finishBy(deadline) - before, "operations of a pipeline", when));
  }

  private void warnOf(long count, String what, String when) {
    if (count > 0) {
      warn("Rasputin has not confirmed " + count + " " + what + ", and " + when
          + "; close it first, and check the outcome");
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
