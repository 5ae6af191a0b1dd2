// A record that was read from a log.

package rasputin.client;

import java.time.Instant;
import java.util.List;
import rasputin.client.internal.LogProto;

/**
 * A record at its place in a partition.
 *
 * @param offset Its offset. A reader goes on at the next one.
 * @param time The time of its append.
 * @param version The version of its append.
 * @param key Its key, which may be empty.
 * @param value Its value.
 * @param headers Its headers.
 * @param partition Its partition.
 * @param history Names the cluster, the stream and its history. It is empty in a delivery.
 */
public record LogEntry(long offset, Instant time, long version, Bytes key, Bytes value,
    List<LogRecord.Header> headers, int partition, String history) {
  /**
   * Returns the text to save for this partition, with which {@link ReadOptions#after} goes on
   * behind the record.
   *
   * @throws IllegalStateException The record belongs to a {@link Delivery}.
   */
  public String position() {
    if (history.isEmpty()) {
      throw new IllegalStateException(
          "only a record of a read has a position; a member uses that of its delivery");
    }
    return partition + "-" + (offset + 1) + "-" + history;
  }

  static LogEntry of(int partition, LogProto.Batch batch, int index, String history) {
    LogRecord record = LogRecord.decode(batch.getRecords(index));
    return new LogEntry(batch.getFirstOffset() + index, Instant.ofEpochMilli(batch.getTimeMs()),
        batch.getVersion(), record.key(), record.value(), record.headers(), partition, history);
  }
}
