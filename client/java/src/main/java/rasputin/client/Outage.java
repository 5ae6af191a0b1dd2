// Tells the program's log of repeats and outages [L-23].

package rasputin.client;

import java.util.List;
import java.util.concurrent.TimeUnit;

/** An outage lasts from a failed attempt to the next answer. This class is thread-safe. */
final class Outage {
  private static final long FIRST_WARNING_NANOS = TimeUnit.SECONDS.toNanos(3);
  private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(30);

  private final System.Logger logger;
  private final List<Endpoint> endpoints;
  /** This spares the calls of a healthy client the lock. */
  private volatile boolean begun;
  private boolean reported;
  private long since;
  private long latest;
  private long warnedAt = System.nanoTime() - INTERVAL_NANOS;

  Outage(System.Logger logger, List<Endpoint> endpoints) {
    this.logger = logger;
    this.endpoints = endpoints;
  }

  void noteAnswer() {
    if (begun && end()) {
      logger.log(System.Logger.Level.INFO, "Rasputin answers again at " + endpoints);
    }
  }

  /** Takes the time of the call's first failure. */
  void noteFailure(Failure failure, Verdict verdict, long callSince) {
    if (verdict.repeat() == Verdict.Repeat.NO && !verdict.unknown()) {
      noteAnswer();
      return;
    }
    logger.log(System.Logger.Level.DEBUG,
        () -> "an attempt to call Rasputin has failed: " + causeOf(failure));
    if (failure.reason() == Reason.CONFLICT) {
      noteAnswer();
      return;
    }
    long nanos = fail(System.nanoTime(), callSince);
    if (nanos > 0) {
      logger.log(System.Logger.Level.WARNING, "calls to Rasputin at " + endpoints
          + " have failed for " + TimeUnit.NANOSECONDS.toSeconds(nanos)
          + " s; check the endpoints and the cluster: " + causeOf(failure));
    }
  }

  /** Returns for how long calls have failed if a warning is due, and otherwise 0. */
  synchronized long fail(long now, long callSince) {
    if (!begun || !reported && now - latest > INTERVAL_NANOS) {
      since = now;
    }
    begun = true;
    latest = now;
    boolean again = now - warnedAt >= INTERVAL_NANOS;
    if (now - since >= FIRST_WARNING_NANOS && (again || !reported)) {
      warnedAt = now;
      reported = true;
      return now - since;
    }
    // One call may keep failing while other ranges answer.
    if (now - callSince >= FIRST_WARNING_NANOS && again) {
      warnedAt = now;
      return now - callSince;
    }
    return 0;
  }

  /** Tells whether there was an outage of which the log has heard. */
  synchronized boolean end() {
    boolean heard = reported;
    begun = false;
    reported = false;
    return heard;
  }

  private static String causeOf(Failure failure) {
    return failure.code() + ": " + failure.message();
  }
}
