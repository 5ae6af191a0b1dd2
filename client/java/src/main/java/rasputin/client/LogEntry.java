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
 */
public record LogEntry(long offset, Instant time, long version, Bytes key, Bytes value,
    List<LogRecord.Header> headers) {
  static LogEntry of(LogProto.Batch batch, int index) {
    LogProto.Record record = batch.getRecords(index);
    List<LogRecord.Header> headers = record.getHeadersList().stream()
        .map(one -> new LogRecord.Header(new Bytes(one.getName()), new Bytes(one.getValue())))
        .toList();
    return new LogEntry(batch.getFirstOffset() + index, Instant.ofEpochMilli(batch.getTimeMs()),
        batch.getVersion(), new Bytes(record.getKey()), new Bytes(record.getValue()), headers);
  }
}
