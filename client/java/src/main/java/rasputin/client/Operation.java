// What can be done to one key.

package rasputin.client;

import com.google.protobuf.ByteString;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto.RequestId;

/**
 * One immutable operation on a key, with its options. The same operation can be executed by itself,
 * in a batch, in a pipeline or in a commit:
 *
 * <pre>{@code
 * client.execute(Operation.set("session", "open").expiresAfter(Duration.ofMinutes(5)));
 * }</pre>
 *
 * @param <R> The type of the result.
 */
public abstract sealed class Operation<R>
    permits GetOperation, VersionedGet, SetOperation, CompareAndSetOperation, DeleteOperation,
        AddOperation {
  /** This is null unless the operation names a collection of its own. */
  final String collection;

  Operation(String collection) {
    this.collection = collection;
  }

  /** Returns an operation that reads a key. */
  public static GetOperation get(Bytes key) {
    return new GetOperation(null, KvProto.GetRequest.newBuilder().setKey(key.raw).build());
  }

  /** Returns an operation that reads a key. */
  public static GetOperation get(String key) {
    return get(Bytes.of(key));
  }

  /** Returns an operation that writes a key, whatever it holds. */
  public static SetOperation set(Bytes key, Bytes value) {
    var request = KvProto.SetRequest.newBuilder().setKey(key.raw).setValue(value.raw);
    return new SetOperation(null, request.build());
  }

  /** Returns an operation that writes a key, whatever it holds. */
  public static SetOperation set(String key, String value) {
    return set(Bytes.of(key), Bytes.of(value));
  }

  /** Returns an operation that writes a key if it is as expected. */
  public static CompareAndSetOperation compareAndSet(Bytes key, Expected expected, Bytes value) {
    var request = KvProto.CasRequest.newBuilder().setKey(key.raw).setValue(value.raw);
    return new CompareAndSetOperation(null, expected.addTo(request).build());
  }

  /** Returns an operation that writes a key if it is as expected. */
  public static CompareAndSetOperation compareAndSet(String key, Expected expected, String value) {
    return compareAndSet(Bytes.of(key), expected, Bytes.of(value));
  }

  /** Returns an operation that removes a key. */
  public static DeleteOperation delete(Bytes key) {
    return new DeleteOperation(null, KvProto.DeleteRequest.newBuilder().setKey(key.raw).build());
  }

  /** Returns an operation that removes a key. */
  public static DeleteOperation delete(String key) {
    return delete(Bytes.of(key));
  }

  /** Returns an operation that adds to a key atomically. The amount may be negative. */
  public static AddOperation add(Bytes key, long amount) {
    var request = KvProto.AddOperation.newBuilder().setKey(key.raw).setAmount(amount);
    return new AddOperation(null, request.build());
  }

  /** Returns an operation that adds to a key atomically. The amount may be negative. */
  public static AddOperation add(String key, long amount) {
    return add(Bytes.of(key), amount);
  }

  /** Returns this operation for another collection than the one that executes it. */
  public abstract Operation<R> in(String name);

  final String collectionOr(String fallback) {
    return collection == null ? fallback : collection;
  }

  boolean writes() {
    return true;
  }

  /** Returns the node that should get the first attempt, or null for an endpoint. */
  final Node leader(Caller caller) {
    Leaders leaders = caller.cluster().leaders;
    ByteString key = leaders == null ? null : leadersKey();
    return key == null ? null : leaders.find(collectionOr(caller.collection()), key);
  }

  abstract ByteString key();

  /** Returns the key, or null if any replica can answer. */
  ByteString leadersKey() {
    return key();
  }

  /** Returns the request of a get, which is equal for gets that can share it, or else null. */
  KvProto.GetRequest read() {
    return null;
  }

  /** Checks the limits [L-7], and returns the bytes of key and values. */
  abstract int check();

  /** Does the same for a part of a batch, a commit or a transaction. */
  final int checkAsPart() {
    if (hasIdempotencyKey()) {
      throw Limits.invalid("an idempotency key names a whole request; give it to a single call, a "
          + "pipeline, or a whole commit or transaction");
    }
    return check();
  }

  boolean hasIdempotencyKey() {
    return false;
  }

  abstract Work<R> start(Caller caller);

  /** The id is null for a read. */
  abstract void addTo(KvProto.PipelineOperation.Builder slot, String fallback, RequestId id);

  /** Returns the form for batches and commits, which have fewer options. */
  abstract KvProto.BatchOperation inBatch();

  abstract R resultOf(KvProto.BatchResult result);

  abstract R resultOf(KvProto.PipelineResult result);
}
