// The streams of one collection of logs.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.function.Function;
import java.util.zip.CRC32;
import rasputin.client.internal.LogProto;

/** A collection of the type log. This is a cheap view of its client. */
public final class LogCollection {
  private static final Method<LogProto.ListResponse> LIST =
      Method.of("log.v1.LogService/List", LogProto.ListResponse.parser());

  private final Caller caller;

  LogCollection(Caller caller) {
    this.caller = caller;
  }

  /** Returns the partition to which an append with this key goes: its CRC-32 modulo the count. */
  public static int partitionOf(Bytes key, int partitionCount) {
    CRC32 crc = new CRC32();
    crc.update(key.raw.asReadOnlyByteBuffer());
    return (int) (crc.getValue() % Limits.positive("the number of partitions", partitionCount));
  }

  /** Returns a view whose calls have another timeout, which covers all their attempts. */
  public LogCollection withTimeout(Duration timeout) {
    return new LogCollection(caller.withTimeout(timeout));
  }

  /** Returns a view of one stream. A stream needs no creation, and an unused one is empty. */
  public LogStream stream(Bytes name) {
    return new LogStream(new LogCalls(caller, name.raw));
  }

  /** Returns a view of one stream. A stream needs no creation, and an unused one is empty. */
  public LogStream stream(String name) {
    return stream(Bytes.of(name));
  }

  /** Lists the names of the streams in use that begin with a prefix, in their order. */
  public Cursor<Bytes> list(Bytes prefix) {
    var request =
        LogProto.ListRequest.newBuilder().setCollection(caller.collection()).setPrefix(prefix.raw);
    Function<ByteString, Work<LogProto.ListResponse>> after =
        name -> caller.read(LIST, request.setAfter(name).build(), Function.identity());
    return new PagedCursor<>(caller, after.apply(ByteString.EMPTY),
        page -> page.getStreamsList().stream().map(Bytes::new).toList(),
        page -> page.getMore() ? after.apply(page.getStreams(page.getStreamsCount() - 1)) : null);
  }

  /** Lists the names of the streams in use that begin with a prefix, in their order. */
  public Cursor<Bytes> list(String prefix) {
    return list(Bytes.of(prefix));
  }
}
