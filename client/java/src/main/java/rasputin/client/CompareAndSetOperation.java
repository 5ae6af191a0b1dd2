// Writes one key on a condition.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Optional;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto.RequestId;

/** Writes a key if it is as expected. A commit has {@link Condition}s instead. */
public final class CompareAndSetOperation extends Operation<CompareAndSetResult> {
  private static final Method<KvProto.CasResponse> CAS =
      Method.of("kv.v1.KvService/Cas", KvProto.CasResponse.parser());

  private final KvProto.CasRequest request;

  CompareAndSetOperation(String collection, KvProto.CasRequest request) {
    super(collection);
    this.request = request;
  }

  /** Lets the value expire after a time, which must be above 0. */
  public CompareAndSetOperation expiresAfter(Duration time) {
    var changed = request.toBuilder().setExpiresAfterMs(Limits.expiry(time));
    return new CompareAndSetOperation(collection, changed.build());
  }

  /** Deletes the key when the lease with this id ends. A batch refuses this option. */
  public CompareAndSetOperation lease(long id) {
    var changed = request.toBuilder().setLeaseId(Limits.lease(id));
    return new CompareAndSetOperation(collection, changed.build());
  }

  /**
   * Lets a key that exists keep its expiry and its lease. {@link #expiresAfter} then applies only
   * if this creates the key. It excludes {@link #lease}.
   */
  public CompareAndSetOperation keepExpiry() {
    return new CompareAndSetOperation(collection, request.toBuilder().setKeepExpiry(true).build());
  }

  /** Makes a repeat of a single call or in a pipeline safe; see {@link Commit#idempotencyKey}. */
  public CompareAndSetOperation idempotencyKey(String key) {
    var changed = request.toBuilder().setIdempotencyKey(Limits.idempotencyKey(key));
    return new CompareAndSetOperation(collection, changed.build());
  }

  @Override
  public CompareAndSetOperation in(String name) {
    return new CompareAndSetOperation(Caller.canonical(name), request);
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
    return Limits.key(request.getKey()).size() + Limits.value(request.getValue()).size()
        + Limits.value(request.getExpectedValue()).size();
  }

  @Override
  Work<CompareAndSetResult> start(Caller caller) {
    return caller.write(CAS, id -> request(caller.collection(), id), this::resultOf);
  }

  @Override
  void addTo(KvProto.PipelineOperation.Builder slot, String fallback, RequestId id) {
    slot.setCas(request(fallback, id));
  }

  @Override
  KvProto.BatchOperation inBatch() {
    if (request.getLeaseId() != 0) {
      throw BatchCall.takesNoLease();
    }
    var cas = KvProto.CasOperation.newBuilder()
        .setKey(request.getKey())
        .setValue(request.getValue())
        .setExpiresAfterMs(request.getExpiresAfterMs())
        .setKeepExpiry(request.getKeepExpiry());
    switch (request.getExpectedCase()) {
      case EXPECTED_VALUE -> cas.setExpectedValue(request.getExpectedValue());
      case EXPECTED_VERSION -> cas.setExpectedVersion(request.getExpectedVersion());
      default -> cas.setExpectedAbsent(true);
    }
    return KvProto.BatchOperation.newBuilder().setCas(cas).build();
  }

  @Override
  CompareAndSetResult resultOf(KvProto.BatchResult result) {
    return resultOf(result.getCas());
  }

  @Override
  CompareAndSetResult resultOf(KvProto.PipelineResult result) {
    return resultOf(result.getCas());
  }

  private CompareAndSetResult resultOf(KvProto.CasResponse response) {
    boolean available = response.getFound() && !response.getValueOmitted();
    return new CompareAndSetResult(
        response.getSuccess(), response.getFound(), response.getVersion(),
        available ? Optional.of(new Bytes(response.getValue())) : Optional.empty());
  }

  private KvProto.CasRequest request(String fallback, RequestId id) {
    return request.toBuilder().setCollection(collectionOr(fallback)).setRequestId(id).build();
  }
}
