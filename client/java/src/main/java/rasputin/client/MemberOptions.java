// The options of a member of a group.

package rasputin.client;

import java.time.Duration;
import java.util.Objects;
import rasputin.client.internal.LogProto;

/** Immutable options of a member of a group of readers. Each method returns a changed copy. */
public final class MemberOptions {
  /** A commit has room for two keys for each of this many records, and for the position. */
  private static final int RECORDS = 500;

  final LogProto.PollRequest request;
  final Duration timeToLive;
  /** This is 0 if there is no limit. */
  final long processingNanos;

  private MemberOptions(
      LogProto.PollRequest.Builder request, Duration timeToLive, long processingNanos) {
    this.processingNanos = processingNanos;
    this.request = request.build();
    this.timeToLive = Objects.requireNonNull(timeToLive);
  }

  /** Returns the options of a member with a lease of 10 seconds. */
  public static MemberOptions defaults() {
    return new MemberOptions(
        LogProto.PollRequest.newBuilder().setLimit(RECORDS), Tenant.TIME_TO_LIVE, 0);
  }

  /** Passes the partitions on so long after the member has failed, which is at least a second. */
  public MemberOptions timeToLive(Duration time) {
    return new MemberOptions(request.toBuilder(), time, processingNanos);
  }

  /** Goes on at the oldest record if a position is trimmed, instead of failing. */
  public MemberOptions skipTrimmed() {
    return new MemberOptions(request.toBuilder().setSkipTrimmed(true), timeToLive, processingNanos);
  }

  /** Puts at most this many records into one delivery. The default is 500. */
  public MemberOptions limit(int records) {
    Limits.positive("the limit", records);
    return new MemberOptions(request.toBuilder().setLimit(records), timeToLive, processingNanos);
  }

  /**
   * Leaves the group if a delivery is in hand for longer, so that others take the partitions. A
   * commit of that delivery's position then fails, and asking for the next delivery joins again.
   */
  public MemberOptions processingTimeout(Duration time) {
    return new MemberOptions(request.toBuilder(), timeToLive, Limits.timeout(time));
  }
}
