// Reads an object a step at a time [L-11].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.util.zip.CRC32C;
import rasputin.client.internal.ObjectProto;

/** The steps of one download, which stays with the version that it found first. */
final class Download {
  private static final Method<ObjectProto.GetResponse> GET =
      Method.of("object.v1.ObjectService/Get", ObjectProto.GetResponse.parser());
  /** No call is open while the user reads a step, so a slow reader meets no deadline. */
  private static final long STEP_BYTES = 8 << 20;

  private final Caller caller;
  private final ObjectProto.GetRequest.Builder request;
  private final long first;
  private final CRC32C crc = new CRC32C();
  private long left;
  private ObjectInfo info;
  private Failure refusal;

  Download(Caller caller, Bytes name, long offset, long length, ObjectReadOptions options) {
    this.caller = caller.patient();
    first = Limits.notNegative("the offset", offset);
    left = Limits.positive("the length", length);
    request = ObjectProto.GetRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name.raw)
        .setAt(options.at)
        .setConsistency(options.consistency)
        .setOffset(offset);
  }

  /** After the first step, this is null only if the object does not exist. */
  ObjectInfo info() {
    return info;
  }

  boolean isComplete() {
    return left == 0;
  }

  Work<PageCall.Page<ObjectProto.GetResponse>> startStep() {
    if (refusal != null) {
      throw refusal.toException();
    }
    request.setLength(Math.min(left, STEP_BYTES - request.getOffset() % STEP_BYTES));
    return new PageCall<>(caller, GET, request.build(), response -> response.getData().size())
        .start();
  }

  /** Checks what a step has brought, and returns its bytes. */
  ByteString take(PageCall.Page<ObjectProto.GetResponse> step) {
    refusal = step.refusal();
    if (step.responses().isEmpty()) {
      throw damaged();
    }
    if (info == null) {
      if (!step.responses().get(0).hasInfo()) {
        left = 0;
        return ByteString.EMPTY;
      }
      info = ObjectInfo.of(step.responses().get(0).getInfo());
      left = Math.min(left, Math.max(0, info.size() - first));
      request.clearAt().setVersion(info.version());
    }
    ByteString bytes = ByteString.EMPTY;
    for (ObjectProto.GetResponse response : step.responses()) {
      bytes = bytes.concat(take(response));
    }
    boolean whole = first == 0 && request.getOffset() == info.size();
    if (left > 0 && bytes.isEmpty() || whole && crc.getValue() != info.crc32c()) {
      throw damaged();
    }
    return bytes;
  }

  private ByteString take(ObjectProto.GetResponse response) {
    ByteString data = response.getData();
    boolean fits = response.getOffset() == request.getOffset() && data.size() <= left;
    if (!data.isEmpty() && !fits || Upload.crc32c(data) != response.getCrc32C()) {
      throw damaged();
    }
    crc.update(data.asReadOnlyByteBuffer());
    left -= data.size();
    request.setOffset(request.getOffset() + data.size());
    return data;
  }

  private RasputinException damaged() {
    String message = "the bytes of the object are missing or fail their checksum at offset "
        + request.getOffset() + "; read it again through another node";
    return Failure.of(Code.DATA_LOSS, Reason.DATA_LOSS, message).toException();
  }
}
