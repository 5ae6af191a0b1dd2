// Reads one key.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.Optional;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto;
import rasputin.client.internal.RequestProto.RequestId;

/** Reads a key. Of its options, a commit takes only the collection, and a batch the read index. */
public final class GetOperation extends Operation<Optional<Entry>> {
  static final Method<KvProto.GetResponse> GET =
      Method.of("kv.v1.KvService/Get", KvProto.GetResponse.parser());

  final KvProto.GetRequest request;

  GetOperation(String collection, KvProto.GetRequest request) {
    super(collection);
    this.request = request;
  }

  /** Reads the state at a version, such as that of a snapshot. */
  public GetOperation at(long version) {
    return with(request.toBuilder().setAt(Limits.positive("the version", version)));
  }

  /** Lets any replica answer from a state that is at most so old. */
  public GetOperation staleness(Duration age) {
    return with(request.toBuilder().setStalenessMaxMs(Limits.millis("the staleness", age)));
  }

  /** Makes the leader ask a quorum first, so that the read relies on no clock. */
  public GetOperation readIndex() {
    return with(
        request.toBuilder().setConsistency(RequestProto.Consistency.CONSISTENCY_READ_INDEX));
  }

  /** Waits until the key's range has passed a version, such as that of an earlier write. */
  public GetOperation atLeastVersion(long version) {
    return with(request.toBuilder().setAtLeastVersion(Limits.notNegative("the version", version)));
  }

  /** Also tells up to which version the answer is complete, even if the key does not exist. */
  public Operation<GetResult> withReadVersion() {
    return new VersionedGet(this);
  }

  @Override
  public GetOperation in(String name) {
    return new GetOperation(Caller.canonical(name), request);
  }

  @Override
  boolean writes() {
    return false;
  }

  @Override
  ByteString key() {
    return request.getKey();
  }

  @Override
  KvProto.GetRequest read() {
    return request;
  }

  @Override
  ByteString leadersKey() {
    return request.getAt() == 0 && request.getStalenessMaxMs() == 0 ? request.getKey() : null;
  }

  @Override
  int check() {
    return Limits.key(request.getKey()).size();
  }

  @Override
  Work<Optional<Entry>> start(Caller caller) {
    return caller.read(GET, request(caller.collection()), this::resultOf);
  }

  @Override
  void addTo(KvProto.PipelineOperation.Builder slot, String fallback, RequestId id) {
    slot.setGet(request(fallback));
  }

  @Override
  KvProto.BatchOperation inBatch() {
    if (request.toBuilder().clearKey().build().getSerializedSize() != 0) {
      throw Limits.invalid("the gets of a batch or a commit are read together, so they take no "
          + "version or staleness, and a commit no read index; use a single call or a pipeline");
    }
    var get = KvProto.GetOperation.newBuilder().setKey(request.getKey());
    return KvProto.BatchOperation.newBuilder().setGet(get).build();
  }

  @Override
  Optional<Entry> resultOf(KvProto.BatchResult result) {
    return resultOf(result.getGet());
  }

  @Override
  Optional<Entry> resultOf(KvProto.PipelineResult result) {
    return resultOf(result.getGet());
  }

  Optional<Entry> resultOf(KvProto.GetResponse response) {
    return Entry.of(request.getKey(), response);
  }

  KvProto.GetRequest request(String fallback) {
    String name = collectionOr(fallback);
    return name.isEmpty() ? request : request.toBuilder().setCollection(name).build();
  }

  GetOperation with(KvProto.GetRequest.Builder changed) {
    return new GetOperation(collection, changed.build());
  }
}
