// Removes one key.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.util.Optional;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto.RequestId;

/** Removes a key. A missing key is not an error. */
public final class DeleteOperation extends Operation<DeleteResult> {
  private static final Method<KvProto.DeleteResponse> DELETE =
      Method.of("kv.v1.KvService/Delete", KvProto.DeleteResponse.parser());

  private final KvProto.DeleteRequest request;

  DeleteOperation(String collection, KvProto.DeleteRequest request) {
    super(collection);
    this.request = request;
  }

  /** Makes a repeat of a single call or in a pipeline safe; see {@link Commit#idempotencyKey}. */
  public DeleteOperation idempotencyKey(String key) {
    var changed = request.toBuilder().setIdempotencyKey(Limits.idempotencyKey(key));
    return new DeleteOperation(collection, changed.build());
  }

  @Override
  public DeleteOperation in(String name) {
    return new DeleteOperation(Caller.canonical(name), request);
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
    return Limits.key(request.getKey()).size();
  }

  @Override
  Work<DeleteResult> start(Caller caller) {
    return caller.write(DELETE, id -> request(caller.collection(), id), DeleteOperation::resultOf);
  }

  @Override
  void addTo(KvProto.PipelineOperation.Builder slot, String fallback, RequestId id) {
    slot.setDelete(request(fallback, id));
  }

  @Override
  KvProto.BatchOperation inBatch() {
    var delete = KvProto.DeleteOperation.newBuilder().setKey(request.getKey());
    return KvProto.BatchOperation.newBuilder().setDelete(delete).build();
  }

  @Override
  DeleteResult resultOf(KvProto.BatchResult result) {
    return resultOf(result.getDelete());
  }

  @Override
  DeleteResult resultOf(KvProto.PipelineResult result) {
    return resultOf(result.getDelete());
  }

  private static DeleteResult resultOf(KvProto.DeleteResponse response) {
    boolean available = response.getFound() && !response.getValueOmitted();
    return new DeleteResult(
        response.getFound(), response.getVersion(), response.getPreviousVersion(),
        available ? Optional.of(new Bytes(response.getPreviousValue())) : Optional.empty());
  }

  private KvProto.DeleteRequest request(String fallback, RequestId id) {
    return request.toBuilder().setCollection(collectionOr(fallback)).setRequestId(id).build();
  }
}
