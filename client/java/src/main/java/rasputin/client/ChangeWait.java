// What to wait for, and for how long.

package rasputin.client;

import java.time.Duration;
import rasputin.client.internal.ChangeProto;

/** An immutable description of a wait for a change. By default it begins now, and has no end. */
public final class ChangeWait {
  final ChangeProto.WatchRequest request;
  final long nanos;

  private ChangeWait(ChangeProto.WatchRequest.Builder request, long nanos) {
    this.request = request.build();
    this.nanos = nanos;
  }

  /** Waits for a change of one key. */
  public static ChangeWait of(Bytes key) {
    var request = ChangeProto.WatchRequest.newBuilder().setKey(Limits.key(key.raw));
    return new ChangeWait(request, Limits.FOREVER.toNanos());
  }

  /** Waits for a change of one key. */
  public static ChangeWait of(String key) {
    return of(Bytes.of(key));
  }

  /** Waits for a change of any key in an interval. */
  public static ChangeWait of(KeyRange range) {
    var request = ChangeProto.WatchRequest.newBuilder()
        .setKey(range.start().raw)
        .setEnd(range.end().raw)
        .setToEnd(range.end().isEmpty());
    return new ChangeWait(request, Limits.FOREVER.toNanos());
  }

  /** Waits for a change above a version, which may have happened already. */
  public ChangeWait after(long version) {
    return new ChangeWait(
        request.toBuilder().setAfter(Limits.positive("the version", version)), nanos);
  }

  /** Ends the wait without a change after so long. */
  public ChangeWait atMost(Duration time) {
    return new ChangeWait(request.toBuilder(), Limits.nanos("the wait", time));
  }
}
