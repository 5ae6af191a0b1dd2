// The blocking calls on single keys.

package rasputin.client;

import java.util.Optional;

/** Operations on single keys that block. An interrupt cancels them, and stays set. */
public interface Operations {
  /** Executes an operation, which may have options, and returns its result. */
  <R> R execute(Operation<R> operation);

  /** Reads a key. The result is empty if the key does not exist. */
  default Optional<Entry> get(String key) {
    return execute(Operation.get(key));
  }

  /** Reads a key. The result is empty if the key does not exist. */
  default Optional<Entry> get(byte[] key) {
    return execute(Operation.get(Bytes.of(key)));
  }

  /** Reads a key. The result is empty if the key does not exist. */
  default Optional<Entry> get(Bytes key) {
    return execute(Operation.get(key));
  }

  /** Writes a key, whatever it holds. */
  default SetResult set(String key, String value) {
    return execute(Operation.set(key, value));
  }

  /** Writes a key, whatever it holds. */
  default SetResult set(byte[] key, byte[] value) {
    return execute(Operation.set(Bytes.of(key), Bytes.of(value)));
  }

  /** Writes a key, whatever it holds. */
  default SetResult set(Bytes key, Bytes value) {
    return execute(Operation.set(key, value));
  }

  /** Writes a key if it is as expected. A failed comparison is a result, not an error. */
  default CompareAndSetResult compareAndSet(String key, Expected expected, String value) {
    return execute(Operation.compareAndSet(key, expected, value));
  }

  /** Writes a key if it is as expected. A failed comparison is a result, not an error. */
  default CompareAndSetResult compareAndSet(byte[] key, Expected expected, byte[] value) {
    return execute(Operation.compareAndSet(Bytes.of(key), expected, Bytes.of(value)));
  }

  /** Writes a key if it is as expected. A failed comparison is a result, not an error. */
  default CompareAndSetResult compareAndSet(Bytes key, Expected expected, Bytes value) {
    return execute(Operation.compareAndSet(key, expected, value));
  }

  /** Removes a key. A missing key is not an error. */
  default DeleteResult delete(String key) {
    return execute(Operation.delete(key));
  }

  /** Removes a key. A missing key is not an error. */
  default DeleteResult delete(byte[] key) {
    return execute(Operation.delete(Bytes.of(key)));
  }

  /** Removes a key. A missing key is not an error. */
  default DeleteResult delete(Bytes key) {
    return execute(Operation.delete(key));
  }
}
