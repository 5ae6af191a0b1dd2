// Conditions and operations that are executed as one.

package rasputin.client;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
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

  Commit(List<Condition> conditions, List<Operation<?>> operations, List<Operation<?>> otherwise,
      List<GroupPosition> positions) {
    this.conditions = conditions;
    this.operations = operations;
    this.otherwise = otherwise;
    this.positions = positions;
  }

  /** Begins a commit with these conditions, of which there may be none. */
  public static Commit when(Condition... conditions) {
    return when(List.of(conditions));
  }

  /** Begins a commit with these conditions, of which there may be none. */
  public static Commit when(List<Condition> conditions) {
    return new Commit(List.copyOf(conditions), List.of(), List.of(), List.of());
  }

  /** Adds gets, sets and deletes that run if all conditions hold. */
  public Commit then(Operation<?>... added) {
    return then(Arrays.asList(added));
  }

  /** Adds gets, sets and deletes that run if all conditions hold. */
  public Commit then(List<? extends Operation<?>> added) {
    return new Commit(conditions, joined(operations, added), otherwise, positions);
  }

  /** Adds gets, sets and deletes that run if a condition fails. */
  public Commit otherwise(Operation<?>... added) {
    return otherwise(Arrays.asList(added));
  }

  /** Adds gets, sets and deletes that run if a condition fails. */
  public Commit otherwise(List<? extends Operation<?>> added) {
    return new Commit(conditions, operations, joined(otherwise, added), positions);
  }

  /** Also sets the position of a group. It counts as a further condition, behind the others. */
  public Commit setPosition(GroupPosition position) {
    return new Commit(conditions, operations, otherwise, joined(positions, List.of(position)));
  }

  Work<CommitResult> start(Caller caller) {
    String collection = caller.collection();
    var request = TxnProto.CommitRequest.newBuilder();
    conditions.forEach(condition -> request.addComparisons(condition.encode(collection)));
    operations.forEach(operation -> request.addOperations(encode(operation, collection)));
    otherwise.forEach(operation -> request.addOtherwise(encode(operation, collection)));
    positions.forEach(position -> request.addPositions(position.inCommit()));
    boolean writes = !positions.isEmpty()
        || Stream.concat(operations.stream(), otherwise.stream()).anyMatch(Operation::writes);
    return writes
        ? caller.write(COMMIT, id -> request.setRequestId(id).build(), this::resultOf)
        : caller.read(COMMIT, request.build(), this::resultOf);
  }

  private CommitResult resultOf(TxnProto.CommitResponse response) {
    List<KvProto.BatchResult> results = response.getResultsList();
    RasputinException[] errors = results.stream()
        .map(result -> result.hasError() ? Failure.of(result.getError()).toException() : null)
        .toArray(RasputinException[]::new);
    boolean success = response.getSuccess();
    return new CommitResult(success, response.getVersion(),
        success ? OptionalInt.empty() : OptionalInt.of(response.getFailedComparison()),
        new Results(success ? operations : otherwise, results, errors));
  }

  private static TxnProto.Operation encode(Operation<?> operation, String fallback) {
    operation.check();
    KvProto.BatchOperation step = operation.inBatch();
    var encoded = TxnProto.Operation.newBuilder().setCollection(operation.collectionOr(fallback));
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
