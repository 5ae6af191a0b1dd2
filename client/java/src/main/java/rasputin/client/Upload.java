// Writes an object, in one call or in chunks [L-11].

package rasputin.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.zip.CRC32C;
import rasputin.client.internal.ObjectProto;

/** One write of an object. It reads its source on the caller's thread. */
final class Upload {
  static final int SMALL_BYTES_MAX = 1 << 20;

  private static final String SERVICE = "object.v1.ObjectService/";
  private static final Method<ObjectProto.PutResponse> PUT =
      Method.of(SERVICE + "Put", ObjectProto.PutResponse.parser());
  private static final Method<ObjectProto.BeginUploadResponse> BEGIN =
      Method.of(SERVICE + "BeginUpload", ObjectProto.BeginUploadResponse.parser());
  private static final Method<ObjectProto.PutPieceResponse> PIECE =
      Method.of(SERVICE + "PutPiece", ObjectProto.PutPieceResponse.parser());
  private static final Method<ObjectProto.ProlongUploadResponse> PROLONG =
      Method.of(SERVICE + "ProlongUpload", ObjectProto.ProlongUploadResponse.parser());
  private static final Method<ObjectProto.PublishResponse> PUBLISH =
      Method.of(SERVICE + "Publish", ObjectProto.PublishResponse.parser());
  private static final Method<ObjectProto.AbortUploadResponse> ABORT =
      Method.of(SERVICE + "AbortUpload", ObjectProto.AbortUploadResponse.parser());
  private static final int PIECES_UNDER_WAY = 8;
  /** An upload that cannot be aborted in this time is left to end by itself. */
  private static final Duration ABORT_TIME = Duration.ofSeconds(1);

  private final Caller caller;
  private final ByteString name;
  private final ObjectProto.PutOptions options;
  private final boolean allowsEmpty;
  private final Deque<Work<?>> pieces = new ArrayDeque<>();
  private final CRC32C crc = new CRC32C();
  private long uploadId;
  private long size;

  Upload(Caller caller, Bytes name, PutOptions options) {
    this.caller = caller;
    this.name = name.raw;
    this.options = options.options;
    allowsEmpty = options.allowsEmpty;
  }

  static int crc32c(ByteString data) {
    CRC32C crc = new CRC32C();
    data.asReadOnlyByteBufferList().forEach(crc::update);
    return (int) crc.getValue();
  }

  Work<PutResult> putSmall(ByteString data) {
    var request = ObjectProto.PutRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name)
        .setOptions(options)
        .setData(data)
        .setSize(data.size())
        .setCrc32C(crc32c(data));
    return caller.patient().write(PUT, id -> request.setRequestId(id).build(), PutResult::of);
  }

  /** A source is known to be empty if it can seek, and has the size 0 [L-27]. */
  PutResult put(InputStream source, SourceFile file, boolean knownEmpty) throws IOException {
    byte[] first = source.readNBytes(file.limit(0, SMALL_BYTES_MAX + 1));
    if (first.length <= SMALL_BYTES_MAX) {
      crc.update(first);
      file.checkUnchanged(crc);
      if (first.length == 0 && !knownEmpty && !allowsEmpty) {
        throw Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, "the source gives "
            + "no byte, and nothing was stored; open it anew or move it back, use putFile for a "
            + "file that may be empty, or pass allowEmpty").toException();
      }
      return caller.await(() -> putSmall(UnsafeByteOperations.unsafeWrap(first)));
    }
    var begin = ObjectProto.BeginUploadRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name)
        .setOptions(options)
        .setSize(file.size());
    var upload = caller.await(() -> caller.read(BEGIN, begin.build(), Function.identity()));
    uploadId = upload.getUploadId();
    Future<?> prolonging = caller.cluster().threads.repeat(
        TimeUnit.MILLISECONDS.toNanos(Math.max(1, upload.getProlongEveryMs())), this::prolong);
    boolean published = false;
    try {
      sendPieces(new ByteArrayInputStream(first), source, file, upload.getPieceBytes());
      PutResult result = caller.await(this::publish);
      published = result.success();
      return result;
    } finally {
      prolonging.cancel(false);
      if (!published) {
        abort();
      }
    }
  }

  private void sendPieces(InputStream first, InputStream source, SourceFile file, int pieceBytes)
      throws IOException {
    for (int filled = pieceBytes; filled == pieceBytes; ) {
      byte[] piece = new byte[pieceBytes];
      filled = first.readNBytes(piece, 0, pieceBytes);
      filled += source.readNBytes(piece, filled, file.limit(size + filled, pieceBytes - filled));
      while (pieces.size() >= PIECES_UNDER_WAY || !pieces.isEmpty() && pieces.peek().isDone()) {
        caller.await(pieces::peek);
        pieces.remove();
      }
      if (filled > 0) {
        crc.update(piece, 0, filled);
        pieces.add(send(UnsafeByteOperations.unsafeWrap(piece, 0, filled)));
        size += filled;
      }
    }
    file.checkUnchanged(crc);
    pieces.forEach(piece -> caller.await(() -> piece));
  }

  private Work<?> send(ByteString data) {
    var request = ObjectProto.PutPieceRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name)
        .setUploadId(uploadId)
        .setOffset(size)
        .setData(data)
        .setCrc32C(crc32c(data));
    return caller.patient().read(PIECE, request.build(), Function.identity());
  }

  /** If a failure to prolong matters, the next call will tell. */
  private void prolong() {
    var request = ObjectProto.ProlongUploadRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name)
        .setUploadId(uploadId);
    caller.read(PROLONG, request.build(), Function.identity());
  }

  private Work<PutResult> publish() {
    var request = ObjectProto.PublishRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name)
        .setUploadId(uploadId)
        .setOptions(options)
        .setSize(size)
        .setCrc32C((int) crc.getValue());
    // The node counts the chunks range after range, which takes up to half a second for each GiB.
    Duration time = Duration.ofNanos(caller.timeout()).plusMillis(500 * (size >> 30));
    return caller.withTimeout(time).patient().write(PUBLISH,
        id -> request.setRequestId(id).build(), response -> PutResult.of(response.getResult()));
  }

  /** It waits even in an interrupted thread, whose client may be closed right afterwards. */
  private void abort() {
    pieces.forEach(piece -> piece.abort(Failure.CANCELLED));
    var request = ObjectProto.AbortUploadRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name)
        .setUploadId(uploadId);
    caller.withTimeout(ABORT_TIME).read(ABORT, request.build(), Function.identity())
        .exceptionally(error -> null)
        .join();
  }
}
