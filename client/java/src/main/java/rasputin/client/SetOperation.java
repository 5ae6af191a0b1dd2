// Writes one key.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto;
import rasputin.client.internal.RequestProto.RequestId;

/** Writes a key, whatever it holds. */
public final class SetOperation extends Operation<SetResult> {
  private static final Method<KvProto.SetResponse> SET =
      Method.of("kv.v1.KvService/Set", KvProto.SetResponse.parser());

  final KvProto.SetRequest request;

  SetOperation(String collection, KvProto.SetRequest request) {
    super(collection);
    this.request = request;
  }

  /** Lets the value expire after a time, which must be above 0. */
  public SetOperation expiresAfter(Duration time) {
    return with(request.toBuilder().setExpiresAfterMs(Limits.expiry(time)));
  }

  /** Deletes the key when the lease with this id ends. A batch refuses this option. */
  public SetOperation lease(long id) {
    return with(request.toBuilder().setLeaseId(Limits.lease(id)));
  }

  /** Waits for a quorum even in a collection that allows leader-only acknowledgements. */
  public SetOperation quorum() {
    return with(request.toBuilder().setDurability(RequestProto.Durability.DURABILITY_QUORUM));
  }

  /**
   * Lets a key that exists keep its expiry and its lease. {@link #expiresAfter} then applies only
   * if this creates the key. Without that, a set of an absent key fails. It excludes {@link
   * #lease}.
   */
  public SetOperation keepExpiry() {
    return with(request.toBuilder().setKeepExpiry(true));
  }

  /** Makes a repeat of a single call or in a pipeline safe; see {@link Commit#idempotencyKey}. */
  public SetOperation idempotencyKey(String key) {
    return with(request.toBuilder().setIdempotencyKey(Limits.idempotencyKey(key)));
  }

  @Override
  public SetOperation in(String name) {
    return new SetOperation(Caller.canonical(name), request);
  }

  /** Returns one write with the effect of an earlier one of the same key and this set [L-34]. */
  SetOperation after(Operation<?> earlier) {
    if (!request.getKeepExpiry()) {
      return this;
    }
    if (earlier instanceof SetOperation set) {
      return with(set.request.toBuilder().setValue(request.getValue()));
    }
    return with(earlier instanceof AddOperation add
        ? request.toBuilder().setExpiresAfterMs(add.request.getExpiresAfterMs())
        : request.toBuilder().setKeepExpiry(false));
  }

  @Override
  ByteString key() {
    return request.getKey();
  }

  @Override
  boolean hasIdempotencyKey() {
    return !request.getIdempotencyKey().isEmpty();
  }

  @Override
  int check() {
    Limits.expiryAndLease(request.getKeepExpiry(), request.getLeaseId());
    return Limits.key(request.getKey()).size() + Limits.value(request.getValue()).size();
  }

  @Override
  Work<SetResult> start(Caller caller) {
    return caller.write(SET, id -> request(caller.collection(), id), SetOperation::resultOf);
  }

  @Override
  void addTo(KvProto.PipelineOperation.Builder slot, String fallback, RequestId id) {
    slot.setSet(request(fallback, id));
  }

  @Override
  KvProto.BatchOperation inBatch() {
    var set = KvProto.SetOperation.newBuilder()
        .setKey(request.getKey())
        .setValue(request.getValue())
        .setExpiresAfterMs(request.getExpiresAfterMs())
        .setKeepExpiry(request.getKeepExpiry())
        .setLeaseId(request.getLeaseId());
    return KvProto.BatchOperation.newBuilder().setSet(set).build();
  }

  @Override
  SetResult resultOf(KvProto.BatchResult result) {
    return resultOf(result.getSet());
  }

  @Override
  SetResult resultOf(KvProto.PipelineResult result) {
    return resultOf(result.getSet());
  }

  private static SetResult resultOf(KvProto.SetResponse response) {
    return new SetResult(response.getVersion(), response.getEarly());
  }

  private KvProto.SetRequest request(String fallback, RequestId id) {
    return request.toBuilder().setCollection(collectionOr(fallback)).setRequestId(id).build();
  }

  private SetOperation with(KvProto.SetRequest.Builder changed) {
    return new SetOperation(collection, changed.build());
  }
}
