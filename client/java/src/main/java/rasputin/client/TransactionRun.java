// Collects what one run of a transaction does, and runs it until it commits.

package rasputin.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import java.util.stream.Stream;
import rasputin.client.internal.TxnProto;

/** The state that all views of one {@link Transaction} share. They use it under its lock. */
final class TransactionRun {
  /** A longer pause would leave a busy key to those who have just won it. */
  private static final long PAUSE_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(64);
  private static final int CAUSES_MAX = 100;
  /** The newest transaction of this process that has ended with an outage began then. */
  private static final AtomicLong LAST_OUTAGE_BEGAN = new AtomicLong(Long.MIN_VALUE);

  final Reads reads;
  final RunValues values;
  /** This is null unless the transaction is read-only. */
  final HeldSnapshot snapshot;
  final List<Condition> required = new ArrayList<>();
  final List<GroupPosition> positions = new ArrayList<>();
  final List<LogAppend> appends = new ArrayList<>();

  private final ReentrantLock lock = new ReentrantLock();
  private final Caller caller;
  private final String idempotencyKey;
  private final Map<String, NavigableMap<Bytes, Operation<?>>> writes = new TreeMap<>();
  private final Turn turn;
  private boolean ended;

  private TransactionRun(Caller caller, TransactionOptions options, Turn turn) {
    this.turn = turn;
    this.caller = caller;
    idempotencyKey = options.idempotencyKey;
    reads = new Reads(turn);
    values = new RunValues(reads, this::isReplaced);
    snapshot =
        options.readCollections == null ? null : new HeldSnapshot(caller, options.readCollections);
  }

  /** A read-only run has nothing to check or to commit, and so is the only one. */
  static <T, E extends Exception> T untilCommitted(
      Caller caller, TransactionOptions options, Transaction.Body<T, E> body) throws E {
    caller.cluster().checkOpen();
    long began = System.nanoTime();
    try {
      return repeat(caller, options, body, began);
    } catch (Exception e) {
      if (Thread.currentThread().isInterrupted() || causes(e).anyMatch(TransactionRun::isOutage)) {
        noteOutage(began);
      }
      throw e;
    }
  }

  /** Does the same on a thread of the client, which may end only after its cancelled future. */
  static <T> CompletableFuture<T> start(
      Caller caller, TransactionOptions options, Transaction.Body<T, ?> body) {
    long began = System.nanoTime();
    var future = caller.<T>writeOnThread(own -> untilCommitted(caller, options, body));
    ((UserFuture<T>) future).beforeUserEnds = () -> noteOutage(began);
    return future;
  }

  /** A cancellation counts too, because it is how a program sets a timeout of its own. */
  private static boolean isOutage(Throwable error) {
    if (!(error instanceof RasputinException e)) {
      return error instanceof InterruptedException;
    }
    Reason reason = e.reason().orElse(null);
    return e.code() == Code.UNAVAILABLE || e.code() == Code.DEADLINE_EXCEEDED
        || e.code() == Code.CANCELLED || reason == Reason.OVERLOADED || reason == Reason.CONFLICT;
  }

  private static void noteOutage(long began) {
    LAST_OUTAGE_BEGAN.accumulateAndGet(began, Math::max);
  }

  /** Tells whether a transaction that began then or later has ended with an outage [L-16]. */
  static boolean hasMetOutageSince(long nanoTime) {
    return LAST_OUTAGE_BEGAN.get() >= nanoTime;
  }

  private static <T, E extends Exception> T repeat(
      Caller caller, TransactionOptions options, Transaction.Body<T, E> body, long began) throws E {
    Turn turn = new Turn(began + caller.deliveryTimeout());
    checkUnused(caller, options.idempotencyKey);
    for (int waits = 0; ; waits++) {
      TransactionRun run = new TransactionRun(caller, options, turn);
      T result = null;
      try {
        result = run.play(body);
      } catch (Exception e) {
        if (!run.runsAgainAfter(e)) {
          throw e;
        }
      }
      if (run.finish()) {
        return result;
      }
      if (turn.isTooSlow() && System.nanoTime() - began >= caller.timeout()) {
        throw turn.lastConflict();
      }
      if (turn.await(caller, began)) {
        continue;
      }
      long deadline = turn.hasQueued() ? turn.deadline : began + caller.timeout();
      long pause = Repeats.backoff(waits, PAUSE_NANOS_MAX);
      if (pause >= deadline - System.nanoTime()) {
        throw turn.lastConflict();
      }
      caller.await(() -> Pause.of(caller.cluster(), pause));
    }
  }

  /** Does one call of the function, after those of other threads. */
  <T> T read(Supplier<T> call) {
    lock.lock();
    try {
      if (ended) {
        throw new IllegalStateException(
            "a transaction cannot be used after its function has ended");
      }
      if (reads.areLost()) {
        throw reads.conflict();
      }
      return call.get();
    } finally {
      lock.unlock();
    }
  }

  /** Does the same for a call that adds to the commit. */
  void change(Runnable call) {
    read(() -> {
      if (snapshot != null) {
        throw Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, "a read-only "
            + "transaction takes no writes, appends, positions or conditions; run it without the "
            + "option readOnly").toException();
      }
      call.run();
      return null;
    });
  }

  NavigableMap<Bytes, Operation<?>> writes(String collection) {
    return writes.computeIfAbsent(collection, name -> new TreeMap<>());
  }

  private boolean isReplaced(RunValues.Place place) {
    Operation<?> written = writes(place.collection()).get(place.key());
    return written != null && !(written instanceof AddOperation);
  }

  private <T, E extends Exception> T play(Transaction.Body<T, E> body) throws E {
    try {
      T result = body.run(new Transaction(this, caller));
      if (isUnfinished(result)) {
        throw Limits.invalid("the function of a transaction returned a future that has not "
            + "succeeded, so nothing was written; join it within the function, or start it after "
            + "the commit");
      }
      return result;
    } finally {
      lock.lock();
      ended = true;
      lock.unlock();
    }
  }

  /** The work of such a future may be a part of the transaction, which the commit would lack. */
  private static boolean isUnfinished(Object result) {
    if (result instanceof CompletionStage<?> stage) {
      CompletableFuture<?> future = stage.toCompletableFuture();
      return !future.isDone() || future.isCompletedExceptionally();
    }
    return result instanceof Future<?> future && !future.isDone();
  }

  /** Throws another error if the function's own may come from the writes of a twin. */
  private boolean runsAgainAfter(Exception error) {
    turn.end(caller);
    if (forbidsAnotherRun(error)) {
      return false;
    }
    if (!reads.areLost()) {
      checkUnused(caller, idempotencyKey);
    }
    return reads.areLost();
  }

  /** An unknown outcome or an interrupt counts even if a future or the user has wrapped it. */
  private static boolean forbidsAnotherRun(Throwable error) {
    return causes(error).anyMatch(link -> link instanceof RasputinException.OutcomeUnknown
        || link instanceof InterruptedException);
  }

  private static Stream<Throwable> causes(Throwable error) {
    // The limit guards against causes that form a circle.
    return Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(CAUSES_MAX);
  }

  /** Commits if the run needs that, and in any case ends its turn. Returns false for a conflict. */
  private boolean finish() {
    List<Operation<?>> operations = new ArrayList<>();
    writes.values().forEach(collection -> operations.addAll(collection.values()));
    if (reads.areLost()
        || Stream.of(required, operations, positions, appends).allMatch(List::isEmpty)) {
      turn.end(caller);
      return !reads.areLost();
    }
    List<Condition> conditions = Stream.concat(required.stream(), reads.all().stream()).toList();
    TxnProto.CommitResponse response =
        send(new Commit(conditions, operations, List.of(), positions, appends, idempotencyKey));
    if (response.getRepeated()) {
      throw committedBefore();
    }
    int failed = response.getFailedComparison();
    if (response.getSuccess() || failed >= required.size() && failed < conditions.size()) {
      return response.getSuccess();
    }
    checkUnused(caller, idempotencyKey);
    throw unmet(failed < required.size()
        ? "required condition " + (failed + 1) + " does not hold"
        : "the claim or the position of a partition has changed");
  }

  private TxnProto.CommitResponse send(Commit commit) {
    try {
      var response = caller.await(() -> commit.send(caller, turn));
      turn.noteAnswer(response);
      return response;
    } catch (RasputinException e) {
      throw e.code() == Code.ALREADY_EXISTS && !idempotencyKey.isEmpty() ? committedBefore() : e;
    }
  }

  private static void checkUnused(Caller caller, String key) {
    if (!key.isEmpty()
        && caller.await(() -> Commit.when().idempotencyKey(key).start(caller)).repeated()) {
      throw committedBefore();
    }
  }

  private static RasputinException committedBefore() {
    return Failure.of(Code.ALREADY_EXISTS, Reason.ALREADY_EXISTS, "a transaction with this "
        + "idempotency key was committed before, so nothing was done again; read what it has "
        + "written").toException();
  }

  private static RasputinException unmet(String what) {
    String message = what + ", so nothing was written";
    return Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, message).toException();
  }
}
