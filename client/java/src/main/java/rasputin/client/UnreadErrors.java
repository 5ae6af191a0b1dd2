// The errors in futures that the program has not seen [L-39].

package rasputin.client;

import java.util.LinkedHashSet;
import java.util.Set;

/** Counts all of them, but keeps only the first ones. It is thread-safe. */
final class UnreadErrors {
  private static final int KEPT_MAX = 1024;

  /** The unread errors of one kind since the last report. */
  static final class Tally {
    private final Set<WatchedFuture<?>> kept = new LinkedHashSet<>();
    private long count;
    /** This stands for those that were not kept. */
    private RasputinException spare;

    private RasputinException first() {
      return kept.isEmpty() ? spare : kept.iterator().next().error;
    }
  }

  private final String what;
  private Tally unknown = new Tally();
  private Tally known = new Tally();

  /** Takes the words for the things that fail. */
  UnreadErrors(String what) {
    this.what = what;
  }

  /** Notes the error of an operation, before its future gets it. */
  synchronized void add(WatchedFuture<?> future, RasputinException error) {
    future.error = error;
    if (future.read) {
      return;
    }
    Tally tally = error.outcomeUnknown() ? unknown : known;
    future.tally = tally;
    tally.count++;
    if (tally.kept.size() < KEPT_MAX) {
      tally.kept.add(future);
    } else {
      tally.spare = error;
    }
  }

  synchronized void remove(WatchedFuture<?> future) {
    if (future.tally != null) {
      future.tally.count--;
      future.tally.kept.remove(future);
      future.tally = null;
    }
  }

  synchronized long count() {
    return unknown.count + known.count;
  }

  /**
   * Returns one error for all, or null. An unknown outcome goes first, because a refusal would say
   * that nothing was written.
   */
  synchronized RasputinException peek() {
    if (count() == 0) {
      return null;
    }
    String further = count() == 1
        ? ""
        : "; " + (count() - 1) + " further " + what + " have failed";
    return (unknown.count > 0 ? unknown : known).first().copy(further);
  }

  /** Does the same, and counts them as reported. */
  synchronized RasputinException take() {
    RasputinException error = peek();
    unknown.kept.clear();
    known.kept.clear();
    unknown = new Tally();
    known = new Tally();
    return error;
  }
}
