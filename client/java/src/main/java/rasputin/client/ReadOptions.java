// The options of a read of a log.

package rasputin.client;

import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import rasputin.client.internal.LogProto;

/** Immutable options of a read of a log. Each method returns a changed copy. */
public final class ReadOptions {
  final LogProto.ReadRequest request;

  private ReadOptions(LogProto.ReadRequest.Builder request) {
    this.request = request.build();
  }

  /** Returns the options that read each partition from its oldest record to its present end. */
  public static ReadOptions defaults() {
    return new ReadOptions(LogProto.ReadRequest.newBuilder().setAllPartitions(true));
  }

  /** Reads only this partition. */
  public ReadOptions partition(int partition) {
    return new ReadOptions(
        request.toBuilder().setAllPartitions(false).setPartition(Limits.partition(partition)));
  }

  /** Does the same as {@link #after(Collection)}. */
  public ReadOptions after(String... positions) {
    return after(List.of(positions));
  }

  /**
   * Goes on behind the saved {@link LogEntry#position}s, at most one for each partition. Other
   * partitions begin at their oldest record. It excludes any other start. A position of another
   * cluster, stream or history gives {@link Reason#HISTORY_GONE}.
   */
  public ReadOptions after(Collection<String> positions) {
    return new ReadOptions(request.toBuilder().clearPositions()
        .addAllPositions(positions.stream().map(Limits::position).toList()));
  }

  /** Begins at an offset. If the stream has several partitions, this needs {@link #partition}. */
  public ReadOptions fromOffset(long offset) {
    return new ReadOptions(
        request.toBuilder().setFromOffset(Limits.notNegative("the offset", offset)));
  }

  /** Begins at the first record whose time is at least this, or else at the end. */
  public ReadOptions fromTime(Instant time) {
    return new ReadOptions(request.toBuilder().setFromTimeMs(Limits.epochMillis(time)));
  }

  /** Begins behind the newest record. */
  public ReadOptions fromEnd() {
    return new ReadOptions(request.toBuilder().setFromEnd(true));
  }

  /** Begins at the position of a group, or at the oldest record if it has none. */
  public ReadOptions fromGroup(String group) {
    return new ReadOptions(request.toBuilder().setFromGroup(group));
  }

  /** Waits for new records instead of stopping at the end. */
  public ReadOptions follow() {
    return new ReadOptions(request.toBuilder().setFollow(true));
  }

  /** Stops after this many offsets in all, including skipped ones. It must be above 0. */
  public ReadOptions limit(long offsets) {
    return new ReadOptions(request.toBuilder().setLimit(Limits.positive("the limit", offsets)));
  }

  /** Goes on at the oldest record if the next one is trimmed, instead of failing. */
  public ReadOptions skipTrimmed() {
    return new ReadOptions(request.toBuilder().setSkipTrimmed(true));
  }

  /** Lets any replica answer from a state that is at most so old. */
  public ReadOptions staleness(Duration age) {
    return new ReadOptions(
        request.toBuilder().setStalenessMaxMs(Limits.millis("the staleness", age)));
  }

  /** Takes bounds and position as they were at a version, which a snapshot holds. */
  public ReadOptions at(long version) {
    return new ReadOptions(request.toBuilder().setAt(Limits.positive("the version", version)));
  }

  /** Waits until the partition has passed a version, such as that of an earlier write. */
  public ReadOptions atLeastVersion(long version) {
    return new ReadOptions(
        request.toBuilder().setAtLeastVersion(Limits.notNegative("the version", version)));
  }
}
