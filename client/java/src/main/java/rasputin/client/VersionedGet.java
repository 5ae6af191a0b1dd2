// Reads one key together with the version of the read.

package rasputin.client;

import com.google.protobuf.ByteString;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto.RequestId;

/** The operation behind {@link GetOperation#withReadVersion}. */
final class VersionedGet extends Operation<GetResult> {
  private final GetOperation get;

  VersionedGet(GetOperation get) {
    super(get.collection);
    this.get = get;
  }

  @Override
  public Operation<GetResult> in(String name) {
    return new VersionedGet(get.in(name));
  }

  @Override
  boolean writes() {
    return false;
  }

  @Override
  ByteString key() {
    return get.key();
  }

  @Override
  KvProto.GetRequest read() {
    return get.request;
  }

  @Override
  ByteString leadersKey() {
    return get.leadersKey();
  }

  @Override
  int check() {
    return get.check();
  }

  @Override
  Work<GetResult> start(Caller caller) {
    return caller.read(GetOperation.GET, get.request(caller.collection()), this::resultOf);
  }

  @Override
  void addTo(KvProto.PipelineOperation.Builder slot, String fallback, RequestId id) {
    get.addTo(slot, fallback, id);
  }

  @Override
  KvProto.BatchOperation inBatch() {
    throw Limits.invalid(
        "a get in a batch or a commit has no read version; use a single call or a pipeline");
  }

  @Override
  GetResult resultOf(KvProto.BatchResult result) {
    return resultOf(result.getGet());
  }

  @Override
  GetResult resultOf(KvProto.PipelineResult result) {
    return resultOf(result.getGet());
  }

  private GetResult resultOf(KvProto.GetResponse response) {
    return GetResult.of(get.resultOf(response), response);
  }
}
