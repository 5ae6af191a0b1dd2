// Decides for one call whether and when it is repeated [L-2] [L-5] [L-6].

package rasputin.client;

import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;

/** The history of one call's attempts. It is not thread-safe. All times are nanoseconds. */
final class Repeats {
  /** This stands for a wait if the call ends. */
  static final long END = -1;

  private static final long WAIT_FIRST = 4_000_000;
  private static final long WAIT_MAX = 400_000_000;
  private static final long ATTEMPT_MIN = 50_000_000;
  private static final int OVERLOADS_MAX = 5;
  private static final Failure TOO_LATE =
      Failure.bare(Code.DEADLINE_EXCEEDED, "the call could not begin in time");

  private final Cluster cluster;
  private final boolean write;
  private final long attemptMin;
  private long deadline;
  private long queuedDeadline;
  private int waits;
  private long failingSince;
  private int overloads;
  private boolean outlastsOverload;
  private int refusals;
  private int unanswered;
  private Set<Node> unreached;
  private Set<Endpoint> failedHandshakes;
  private Failure last = TOO_LATE;
  /** These are the credentials of an attempt that may have written, or null if there was none. */
  private Credentials writer;

  Repeats(Cluster cluster, boolean write, long timeout) {
    this.cluster = cluster;
    this.write = write;
    deadline = System.nanoTime() + timeout;
    queuedDeadline = deadline;
    attemptMin = Math.min(ATTEMPT_MIN, timeout / 8);
  }

  /** Returns the wait after this many earlier waits, or {@link #END}. */
  static long pause(int waits, long advice, long left) {
    if (advice >= left) {
      return END;
    }
    long advised = advice + ThreadLocalRandom.current().nextLong(advice / 2 + 1);
    return Math.max(advice, Math.min(Math.max(backoff(waits, WAIT_MAX), advised), left / 2));
  }

  static long backoff(int waits, long max) {
    long full = Math.min(max, WAIT_FIRST << Math.min(waits, 20));
    return full - ThreadLocalRandom.current().nextLong(full / 2 + 1);
  }

  /** Lets refusals for overload end the call only at its timeout [L-16]. */
  void outlastOverload() {
    outlastsOverload = true;
  }

  /** Lets a conflict move the deadline on to this time [L-21]. */
  void queueUntil(long time) {
    queuedDeadline = time;
  }

  /** Returns the end of the time for a call that queues [L-21]. */
  long latestDeadline() {
    return queuedDeadline - deadline > 0 ? queuedDeadline : deadline;
  }

  /** Gives the call the time of one that has queued, and tells whether that is more. */
  boolean noteQueueing() {
    long before = deadline;
    deadline = latestDeadline();
    return deadline != before;
  }

  /** Lets the timeout begin anew after a wait in the client, as far as a queue allows that. */
  void restart(long timeout) {
    long now = System.nanoTime();
    deadline = now + Math.min(timeout, latestDeadline() - now);
  }

  long deadline() {
    return deadline;
  }

  long left(long now) {
    return deadline - now;
  }

  /** Tells whether an attempt may begin. Request ids count for each user separately [L-10]. */
  boolean mayBegin(Route route, long now) {
    return left(now) >= attemptMin && (writer == null || writer.sameUser(route.credentials()));
  }

  /** Notes the failure of an attempt, moves on if it says so, and returns the wait or END. */
  long after(Failure failure, Route route, boolean sent) {
    Verdict verdict = Verdict.of(failure, route);
    if (waits == 0) {
      failingSince = System.nanoTime();
    }
    cluster.outage.noteFailure(failure, verdict, failingSince);
    note(failure, route, sent && verdict.unknown());
    if (failure.reason() == Reason.CONFLICT) {
      noteQueueing();
    }
    boolean renewed = failure.code() == Code.UNAUTHENTICATED && cluster.renewCredentials(route);
    if (verdict.moveOn() && !renewed) {
      cluster.moveOn(route);
    }
    boolean again = renewed || switch (verdict.repeat()) {
      case YES -> !failedEveryHandshake(failure, route);
      case NO -> false;
      case OVERLOAD -> outlastsOverload || ++overloads < OVERLOADS_MAX;
      case EACH_ENDPOINT -> route.direct || ++refusals < cluster.size();
    };
    if (!again) {
      return END;
    }
    long left = left(System.nanoTime());
    long wait = pause(waits++, failure.retryAfterNanos(), left);
    return wait == END || left - wait < attemptMin ? END : wait;
  }

  /**
   * Notes how an attempt ended, without a decision. A node's reason for not serving stays until
   * each address has got no connection [L-2].
   */
  void note(Failure failure, Route route, boolean mayBeExecuted) {
    unanswered = failure.isUnreached() ? unanswered + 1 : 0;
    boolean explained =
        last.code() == Code.UNAVAILABLE && last.reason() != null && !last.isUnreached();
    if (!failure.isUnreached() || !explained || unanswered >= cluster.size()) {
      last = failure;
    }
    if (mayBeExecuted) {
      noteWrite(route);
    }
  }

  /** Notes that an attempt may have been executed, so that no other user repeats it [L-10]. */
  void noteWrite(Route route) {
    if (write) {
      writer = route.credentials();
    }
  }

  Failure last() {
    return last;
  }

  RasputinException error() {
    return last.toException(writer != null);
  }

  /** Each name needs a failed handshake, but a node need not listen at all its addresses. */
  private boolean failedEveryHandshake(Failure failure, Route route) {
    if (failure.reason() != Reason.STORE_UNREACHABLE) {
      return false;
    }
    if (unreached == null) {
      unreached = new HashSet<>();
      failedHandshakes = new HashSet<>();
    }
    unreached.add(route.node());
    if (!failure.isHandshake()) {
      return false;
    }
    failedHandshakes.add(route.node().endpoint);
    return failedHandshakes.containsAll(cluster.rotation.endpoints)
        && unreached.containsAll(cluster.rotation.nodes());
  }
}
