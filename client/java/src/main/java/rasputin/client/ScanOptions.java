// The options of a scan.

package rasputin.client;

import java.time.Duration;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RequestProto;

/** Immutable options of a scan. Each method returns a changed copy. */
public final class ScanOptions {
  private static final int PAGE_ROWS_MAX = 1000;
  private static final ScanOptions DEFAULTS = new ScanOptions(KvProto.ScanRequest.newBuilder());

  final KvProto.ScanRequest request;

  private ScanOptions(KvProto.ScanRequest.Builder request) {
    this.request = request.build();
  }

  /** Returns the options for all keys with their values, as they are at one moment. */
  public static ScanOptions defaults() {
    return DEFAULTS;
  }

  /** Stops after this many keys, which must be above 0. */
  public ScanOptions limit(long keys) {
    return new ScanOptions(request.toBuilder().setLimit(Limits.positive("the limit", keys)));
  }

  /** Descends from the end of the interval, where the limit then begins. */
  public ScanOptions reverse() {
    return new ScanOptions(request.toBuilder().setReverse(true));
  }

  /** Leaves the values out. */
  public ScanOptions keysOnly() {
    return new ScanOptions(request.toBuilder().setKeysOnly(true));
  }

  /** Reads each page at a moment of its own, so the scan may show a part of a transaction. */
  public ScanOptions eachPage() {
    return new ScanOptions(request.toBuilder().setEachPage(true));
  }

  /**
   * Fixes the scan's version before its call returns, and keeps it readable for ten minutes after
   * the scan's end, so that a subscription can continue from it.
   */
  public ScanOptions snapshot() {
    return new ScanOptions(request.toBuilder().setSnapshot(true));
  }

  /** Reads the state at a version, which a snapshot of yours or the history must hold. */
  public ScanOptions at(long version) {
    return new ScanOptions(request.toBuilder().setAt(Limits.positive("the version", version)));
  }

  /** Fetches this many keys at a time. More than 1,000 count as 1,000. */
  public ScanOptions pageSize(int keys) {
    int rows = (int) Math.min(Limits.positive("the page size", keys), PAGE_ROWS_MAX);
    return new ScanOptions(request.toBuilder().setPageRowsMax(rows));
  }

  /** Lets any replica answer from a state that is at most so old. Each page has its own. */
  public ScanOptions staleness(Duration age) {
    return new ScanOptions(
        request.toBuilder().setStalenessMaxMs(Limits.millis("the staleness", age)));
  }

  /** Makes each leader ask a quorum first, so that the scan relies on no clock. */
  public ScanOptions readIndex() {
    return new ScanOptions(
        request.toBuilder().setConsistency(RequestProto.Consistency.CONSISTENCY_READ_INDEX));
  }

  /** Waits until each range has passed a version, such as that of a leader-only acknowledgement. */
  public ScanOptions atLeastVersion(long version) {
    return new ScanOptions(
        request.toBuilder().setAtLeastVersion(Limits.notNegative("the version", version)));
  }
}
