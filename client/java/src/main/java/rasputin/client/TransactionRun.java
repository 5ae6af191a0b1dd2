// Collects what one run of a transaction does, and runs it until it commits.

package rasputin.client;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** The state that all views of one {@link Transaction} share. */
final class TransactionRun {
  /** A longer pause would leave a busy key to those who have just won it. */
  private static final long PAUSE_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(64);
  private static final int CAUSES_MAX = 100;

  private final Caller caller;
  private final Map<String, NavigableMap<Bytes, Operation<?>>> writes = new TreeMap<>();
  private final Map<String, Map<Bytes, Optional<Bytes>>> values = new HashMap<>();
  private final List<Condition> required = new ArrayList<>();
  private final List<Condition> reads = new ArrayList<>();
  private final List<GroupPosition> positions = new ArrayList<>();
  private final List<LogAppend> appends = new ArrayList<>();
  private final Turn turn;
  private boolean ended;

  private TransactionRun(Caller caller, Turn turn) {
    this.turn = turn;
    this.caller = caller;
  }

  static <T, E extends Exception> T untilCommitted(Caller caller, Transaction.Body<T, E> body)
      throws E {
    caller.cluster().checkOpen();
    long began = System.nanoTime();
    long deadline = began + caller.timeout();
    Turn turn = new Turn(began + caller.deliveryTimeout());
    for (int waits = 0; ; waits++) {
      TransactionRun run = new TransactionRun(caller, turn);
      T result = null;
      boolean returned = false;
      try {
        result = body.run(new Transaction(run, caller));
        returned = true;
      } catch (Exception e) {
        if (forbidsAnotherRun(e) || !run.readsAreOutOfDate()) {
          throw e;
        }
      } finally {
        run.ended = true;
      }
      if (returned && run.commit()) {
        return result;
      }
      if (turn.hasQueue()) {
        deadline = turn.deadline;
        if (turn.await(caller, began)) {
          continue;
        }
      }
      long pause = Repeats.backoff(waits, PAUSE_NANOS_MAX);
      if (pause >= deadline - System.nanoTime()) {
        throw Failure.of(Code.ABORTED, Reason.CONFLICT,
            "others kept changing what the transaction read, so nothing was written").toException();
      }
      caller.await(() -> Pause.of(caller.cluster(), pause));
    }
  }

  NavigableMap<Bytes, Operation<?>> writes(String collection) {
    checkRunning();
    return writes.computeIfAbsent(collection, name -> new TreeMap<>());
  }

  Map<Bytes, Optional<Bytes>> values(String collection) {
    return values.computeIfAbsent(collection, name -> new HashMap<>());
  }

  void protect(Condition read) {
    reads.add(read);
  }

  void require(Condition condition) {
    checkRunning();
    required.add(condition);
  }

  void setPosition(GroupPosition position) {
    checkRunning();
    positions.add(position);
  }

  void append(LogAppend records) {
    checkRunning();
    if (!records.isEmpty()) {
      appends.add(records);
    }
  }

  private void checkRunning() {
    if (ended) {
      throw new IllegalStateException("a transaction cannot be used after its function has ended");
    }
  }

  /** An unknown outcome or an interrupt counts even if a future or the user has wrapped it. */
  private static boolean forbidsAnotherRun(Throwable error) {
    // The limit guards against causes that form a circle.
    return Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(CAUSES_MAX).anyMatch(
        link -> link instanceof RasputinException.OutcomeUnknown
            || link instanceof InterruptedException);
  }

  /** If the cluster cannot tell, the function's own error is the more useful one. */
  private boolean readsAreOutOfDate() {
    try {
      return !reads.isEmpty()
          && !caller.await(() -> Commit.when(reads).start(caller, turn)).success();
    } catch (RasputinException e) {
      return false;
    }
  }

  /** Returns false after a conflict. */
  private boolean commit() {
    List<Condition> conditions = Stream.concat(required.stream(), reads.stream()).toList();
    List<Operation<?>> operations = new ArrayList<>();
    writes.values().forEach(collection -> operations.addAll(collection.values()));
    if (conditions.isEmpty() && operations.isEmpty() && positions.isEmpty() && appends.isEmpty()) {
      return true;
    }
    Commit commit = new Commit(conditions, operations, List.of(), positions, appends);
    CommitResult result = caller.await(() -> commit.start(caller, turn));
    if (result.success()) {
      return true;
    }
    int failed = result.failedCondition().orElseThrow();
    if (failed < required.size()) {
      throw unmet("required condition " + (failed + 1) + " does not hold");
    }
    if (failed >= conditions.size()) {
      throw unmet("the claim or the position of a partition has changed");
    }
    return false;
  }

  private static RasputinException unmet(String what) {
    String message = what + ", so nothing was written";
    return Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, message).toException();
  }
}
