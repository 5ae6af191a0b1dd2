// A version that stays readable for a while.

package rasputin.client;

import java.time.Duration;
import java.util.List;
import rasputin.client.internal.TxnProto;

/**
 * An immutable description of a snapshot to take or to prolong. Pass the version that it yields to
 * gets and scans as {@code at}, and to subscriptions as {@code afterVersion}.
 */
public final class Snapshot {
  private static final Method<TxnProto.SnapshotResponse> SNAPSHOT =
      Method.of("txn.v1.TxnService/Snapshot", TxnProto.SnapshotResponse.parser());

  private final List<KeyRange> ranges;
  private final TxnProto.SnapshotRequest request;

  private Snapshot(List<KeyRange> ranges, TxnProto.SnapshotRequest.Builder request) {
    this.ranges = ranges;
    this.request = request.build();
  }

  /** Covers these intervals of the collection that takes the snapshot, for one minute. */
  public static Snapshot of(KeyRange... ranges) {
    return new Snapshot(List.of(ranges), TxnProto.SnapshotRequest.newBuilder());
  }

  /** Also covers an interval of another collection. */
  public Snapshot and(String collection, KeyRange range) {
    return new Snapshot(ranges, request.toBuilder().addIntervals(interval(collection, range)));
  }

  /** Keeps the version readable for so long, which is at most ten minutes. */
  public Snapshot hold(Duration time) {
    long millis = Limits.positive("the hold", Limits.millis("the hold", time));
    return new Snapshot(ranges, request.toBuilder().setHoldMs(millis));
  }

  /** Prolongs the snapshot of this version instead of taking a new one. */
  public Snapshot prolong(long version) {
    return new Snapshot(ranges, request.toBuilder().setAt(Limits.positive("the version", version)));
  }

  Work<Long> start(Caller caller) {
    var all = request.toBuilder();
    ranges.forEach(range -> all.addIntervals(interval(caller.collection(), range)));
    return caller.read(SNAPSHOT, all.build(), TxnProto.SnapshotResponse::getVersion);
  }

  private static TxnProto.Interval interval(String collection, KeyRange range) {
    return TxnProto.Interval.newBuilder()
        .setCollection(collection)
        .setStart(range.start().raw)
        .setEnd(range.end().raw)
        .build();
  }
}
