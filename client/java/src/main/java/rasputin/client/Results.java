// The results of a batch or a commit.

package rasputin.client;

import java.util.List;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.stream.IntStream;
import rasputin.client.internal.KvProto;

/** A result or an error for each operation of a batch or a commit, in their order. */
public final class Results {
  /** These belong to {@link CommitResult}, where new components would break record patterns. */
  final List<CommitResult.Appended> appended;
  final boolean repeated;

  private final List<Operation<?>> operations;
  private final List<KvProto.BatchResult> results;
  private final RasputinException[] errors;

  /** Each operation has a result where its error is null. */
  Results(List<Operation<?>> operations, List<KvProto.BatchResult> results,
      RasputinException[] errors) {
    this(operations, results, errors, List.of(), false);
  }

  Results(List<Operation<?>> operations, List<KvProto.BatchResult> results,
      RasputinException[] errors, List<CommitResult.Appended> appended, boolean repeated) {
    this.repeated = repeated;
    this.appended = appended;
    this.operations = operations;
    this.results = results;
    this.errors = errors;
  }

  /** Returns the number of operations. */
  public int size() {
    return operations.size();
  }

  /**
   * Returns the result of an operation, which is found by its identity.
   *
   * @throws RasputinException The operation has failed.
   */
  public <R> R get(Operation<R> operation) {
    int index = operations.indexOf(operation);
    if (index < 0) {
      throw new NoSuchElementException("the operation was not among those that ran");
    }
    return operation.resultOf(resultAt(index));
  }

  /**
   * Returns the result of the operation at an index, which has that operation's type of result.
   *
   * @throws RasputinException The operation has failed.
   */
  public Object get(int index) {
    return operations.get(index).resultOf(resultAt(index));
  }

  /** Returns the error of the operation at an index, if it has failed. */
  public Optional<RasputinException> error(int index) {
    return Optional.ofNullable(errors[index]);
  }

  /** Throws the first error of any operation, and otherwise returns these results. */
  public Results orThrow() {
    IntStream.range(0, size()).forEach(this::resultAt);
    return this;
  }

  private KvProto.BatchResult resultAt(int index) {
    if (errors[index] != null) {
      throw errors[index];
    }
    return results.get(index);
  }
}
