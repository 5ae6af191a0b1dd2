// What asynchronous calls and pipelines have in common.

package rasputin.client;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Operations on single keys that return futures. Cancelling such a future ends its operation, and
 * a write then has an unknown outcome. Continuations run on the client's executor, and may block.
 */
public interface AsyncOperations {
  /** Starts an operation. All its errors, also those of its arguments, go into the future. */
  <R> CompletableFuture<R> execute(Operation<R> operation);

  /** Reads a key. The result is empty if the key does not exist. */
  default CompletableFuture<Optional<Entry>> get(String key) {
    return execute(Operation.get(key));
  }

  /** Reads a key. The result is empty if the key does not exist. */
  default CompletableFuture<Optional<Entry>> get(byte[] key) {
    return execute(Operation.get(Bytes.of(key)));
  }

  /** Reads a key. The result is empty if the key does not exist. */
  default CompletableFuture<Optional<Entry>> get(Bytes key) {
    return execute(Operation.get(key));
  }

  /** Writes a key, whatever it holds. */
  default CompletableFuture<SetResult> set(String key, String value) {
    return execute(Operation.set(key, value));
  }

  /** Writes a key, whatever it holds. */
  default CompletableFuture<SetResult> set(byte[] key, byte[] value) {
    return execute(Operation.set(Bytes.of(key), Bytes.of(value)));
  }

  /** Writes a key, whatever it holds. */
  default CompletableFuture<SetResult> set(Bytes key, Bytes value) {
    return execute(Operation.set(key, value));
  }

  /** Writes a key if it is as expected. A failed comparison is a result, not an error. */
  default CompletableFuture<CompareAndSetResult> compareAndSet(
      String key, Expected expected, String value) {
    return execute(Operation.compareAndSet(key, expected, value));
  }

  /** Writes a key if it is as expected. A failed comparison is a result, not an error. */
  default CompletableFuture<CompareAndSetResult> compareAndSet(
      byte[] key, Expected expected, byte[] value) {
    return execute(Operation.compareAndSet(Bytes.of(key), expected, Bytes.of(value)));
  }

  /** Writes a key if it is as expected. A failed comparison is a result, not an error. */
  default CompletableFuture<CompareAndSetResult> compareAndSet(
      Bytes key, Expected expected, Bytes value) {
    return execute(Operation.compareAndSet(key, expected, value));
  }

  /** Removes a key. A missing key is not an error. */
  default CompletableFuture<DeleteResult> delete(String key) {
    return execute(Operation.delete(key));
  }

  /** Removes a key. A missing key is not an error. */
  default CompletableFuture<DeleteResult> delete(byte[] key) {
    return execute(Operation.delete(Bytes.of(key)));
  }

  /** Removes a key. A missing key is not an error. */
  default CompletableFuture<DeleteResult> delete(Bytes key) {
    return execute(Operation.delete(key));
  }
}
