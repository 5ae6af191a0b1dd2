// What a member of a group gets at a time.

package rasputin.client;

import java.util.List;

/**
 * The next records of one partition.
 *
 * @param partition The partition.
 * @param records The records, which follow each other without gaps.
 * @param position The position behind them. A transaction that sets it takes effect exactly once.
 */
public record Delivery(int partition, List<LogEntry> records, GroupPosition position) {
  /** Makes a delivery with an unmodifiable copy of the records. */
  public Delivery {
    records = List.copyOf(records);
  }

  /**
   * Returns how many members have ended with only this record in hand. Unless that is 0, the
   * delivery has one record, which you may move to a dead-letter stream.
   */
  public int failures() {
    return position == null ? 0 : position.failures;
  }
}
