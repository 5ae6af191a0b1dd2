// Conditions and operations that are executed as one.

package rasputin.client;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.Function;
import java.util.stream.Stream;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.TxnProto;

/**
 * An immutable transaction whose keys are known beforehand. It may span collections. Its gets see
 * the state before its writes.
 *
 * <pre>{@code
 * client.commit(Commit.when(Condition.absent("lock"))
 *     .then(Operation.set("lock", "mine"))
 *     .otherwise(Operation.get("lock")));
 * }</pre>
 */
public final class Commit {
  private static final Method<TxnProto.CommitResponse> COMMIT =
      Method.of("txn.v1.TxnService/Commit", TxnProto.CommitResponse.parser());

  private final List<Condition> conditions;
  private final List<Operation<?>> operations;
  private final List<Operation<?>> otherwise;
  private final List<GroupPosition> positions;
  private final List<LogAppend> appends;
  /** This is empty if there is none. */
  private final String name;

  Commit(List<Condition> conditions, List<Operation<?>> operations, List<Operation<?>> otherwise,
      List<GroupPosition> positions, List<LogAppend> appends, String name) {
    this.conditions = conditions;
    this.operations = operations;
    this.otherwise = otherwise;
    this.positions = positions;
    this.appends = appends;
    this.name = name;
  }

  /** Begins a commit with these conditions, of which there may be none. */
  public static Commit when(Condition... conditions) {
    return when(List.of(conditions));
  }

  /** Begins a commit with these conditions, of which there may be none. */
  public static Commit when(List<Condition> conditions) {
    return new Commit(List.copyOf(conditions), List.of(), List.of(), List.of(), List.of(), "");
  }

  /** Adds gets, sets, adds and deletes that run if all conditions hold. */
  public Commit then(Operation<?>... added) {
    return then(Arrays.asList(added));
  }

  /** Adds gets, sets, adds and deletes that run if all conditions hold. */
  public Commit then(List<? extends Operation<?>> added) {
    return new Commit(conditions, joined(operations, added), otherwise, positions, appends, name);
  }

  /** Adds gets, sets, adds and deletes that run if a condition fails. */
  public Commit otherwise(Operation<?>... added) {
    return otherwise(Arrays.asList(added));
  }

  /** Adds gets, sets, adds and deletes that run if a condition fails. */
  public Commit otherwise(List<? extends Operation<?>> added) {
    return new Commit(conditions, operations, joined(otherwise, added), positions, appends, name);
  }

  /** Also sets the position of a group. It counts as a further condition, behind the others. */
  public Commit setPosition(GroupPosition position) {
    position.given.set(true);
    return new Commit(
        conditions, operations, otherwise, joined(positions, List.of(position)), appends, name);
  }

  /** Also appends records if all conditions hold. */
  public Commit append(LogAppend records) {
    return records.isEmpty() ? this : new Commit(
        conditions, operations, otherwise, positions, joined(appends, List.of(records)), name);
  }

  /**
   * Names the commit with at most 256 bytes, such as the number of an order. For 24 hours after a
   * success, a repeat from any process of the same user changes nothing and gets the first answer.
   * Other writes under that name give {@link Code#ALREADY_EXISTS}.
   */
  public Commit idempotencyKey(String key) {
    return new Commit(
        conditions, operations, otherwise, positions, appends, Limits.idempotencyKey(key));
  }

  Work<CommitResult> start(Caller caller) {
    return send(caller, new Turn(System.nanoTime())).map(this::resultOf);
  }

  Work<TxnProto.CommitResponse> send(Caller caller, Turn turn) {
    var request = request(caller.collection()).setTurn(turn.granted());
    return writes()
        ? caller.numbered(1, id -> call(caller, request.setRequestId(id).build(), turn))
        : call(caller, request.build(), turn).start();
  }

  TxnProto.CommitRequest.Builder request(String collection) {
    var request = TxnProto.CommitRequest.newBuilder().setIdempotencyKey(name);
    conditions.forEach(condition -> request.addComparisons(condition.encode(collection)));
    operations.forEach(operation -> request.addOperations(encode(operation, collection)));
    otherwise.forEach(operation -> request.addOtherwise(encode(operation, collection)));
    positions.forEach(position -> request.addPositions(position.inCommit()));
    appends.forEach(append -> request.addAppends(append.request));
    return request;
  }

  static Call<?, TxnProto.CommitResponse> call(
      Caller caller, TxnProto.CommitRequest request, Turn turn) {
    Call<?, TxnProto.CommitResponse> call =
        new UnaryCall<>(caller, COMMIT, request.hasRequestId(), request, Function.identity());
    call.repeats.queueUntil(turn.deadline);
    // Others wait for the end of a turn.
    if (request.hasRequestId() && request.getTurn().isEmpty()) {
      call.gate = caller.cluster().commitGate;
    }
    return call;
  }

  /** An idempotency key counts too, unless the commit has nothing else and so only asks. */
  private boolean writes() {
    return !positions.isEmpty() || !appends.isEmpty()
        || Stream.concat(operations.stream(), otherwise.stream()).anyMatch(Operation::writes)
        || !name.isEmpty() && conditions.size() + operations.size() + otherwise.size() > 0;
  }

  private CommitResult resultOf(TxnProto.CommitResponse response) {
    var appended = response.getAppendedList().stream()
        .map(one -> new CommitResult.Appended(one.getCollection(), new Bytes(one.getStream()),
            one.getPartition(), one.getFirstOffset()))
        .toList();
    List<KvProto.BatchResult> results = response.getResultsList();
    RasputinException[] errors = results.stream()
        .map(result -> result.hasError() ? Failure.of(result.getError()).toException() : null)
        .toArray(RasputinException[]::new);
    boolean success = response.getSuccess();
    return new CommitResult(success, response.getVersion(),
        success ? OptionalInt.empty() : OptionalInt.of(response.getFailedComparison()),
        new Results(success ? operations : otherwise, results, errors, appended,
            response.getRepeated()));
  }

  private static TxnProto.Operation encode(Operation<?> operation, String fallback) {
    operation.checkAsPart();
    var encoded = TxnProto.Operation.newBuilder().setCollection(operation.collectionOr(fallback));
    if (operation instanceof AddOperation add) {
      return encoded.setAdd(add.request).build();
    }
    KvProto.BatchOperation step = operation.inBatch();
    switch (step.getOperationCase()) {
      case GET -> encoded.setGet(step.getGet());
      case SET -> encoded.setSet(step.getSet());
      case DELETE -> encoded.setDelete(step.getDelete());
      default -> throw Limits.invalid("a commit takes a condition and a set for a compare-and-set");
    }
    return encoded.build();
  }

  private static <T> List<T> joined(List<T> first, List<? extends T> second) {
    List<T> all = new ArrayList<>(first);
    all.addAll(second);
    return List.copyOf(all);
  }
}
