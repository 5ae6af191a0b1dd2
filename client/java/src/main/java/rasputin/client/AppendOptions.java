// The options of an append.

package rasputin.client;

import java.time.Instant;
import rasputin.client.internal.LogProto;
import rasputin.client.internal.RequestProto;

/** Immutable options of an append. Each method returns a changed copy. */
public final class AppendOptions {
  final LogProto.AppendRequest request;
  final boolean hasPartition;
  final boolean spreads;

  private AppendOptions(
      LogProto.AppendRequest.Builder request, boolean hasPartition, boolean spreads) {
    this.request = request.build();
    this.hasPartition = hasPartition;
    this.spreads = spreads;
  }

  /**
   * Returns the options that choose the partition by the records' keys, without a condition.
   * Appends without any key go to partition 0.
   */
  public static AppendOptions defaults() {
    return new AppendOptions(LogProto.AppendRequest.newBuilder(), false, false);
  }

  /** Appends to this partition, whatever the keys are. */
  public AppendOptions partition(int partition) {
    return new AppendOptions(
        request.toBuilder().setPartition(Limits.partition(partition)), true, spreads);
  }

  /** Lets appends without a key and an expected offset take the partitions in turn. */
  public AppendOptions spread() {
    return new AppendOptions(request.toBuilder(), hasPartition, true);
  }

  /** Appends only if the first record gets this offset. */
  public AppendOptions expectedOffset(long offset) {
    return with(request.toBuilder().setExpectedOffset(Limits.notNegative("the offset", offset)));
  }

  /** Waits for a quorum even in a collection that allows leader-only acknowledgements. */
  public AppendOptions quorum() {
    return with(request.toBuilder().setDurability(RequestProto.Durability.DURABILITY_QUORUM));
  }

  /** Gives copied records their original time. The times of a partition never fall. */
  public AppendOptions time(Instant time) {
    return with(request.toBuilder().setTimeMs(Limits.epochMillis(time)));
  }

  /** Makes a repeat safe; see {@link Commit#idempotencyKey}. It excludes an offset and a time. */
  public AppendOptions idempotencyKey(String key) {
    return with(request.toBuilder().setIdempotencyKey(Limits.idempotencyKey(key)));
  }

  private AppendOptions with(LogProto.AppendRequest.Builder changed) {
    return new AppendOptions(changed, hasPartition, spreads);
  }
}
