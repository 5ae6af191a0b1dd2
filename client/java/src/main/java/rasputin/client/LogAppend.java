// The records of a commit or a transaction [L-20].

package rasputin.client;

import java.util.List;
import rasputin.client.internal.TxnProto;

/**
 * Immutable records to append together with writes of keys. Each goes to the partition of its key,
 * and those without a key go to partition 0. They keep their order in each partition.
 */
public final class LogAppend {
  final TxnProto.LogAppend request;

  private LogAppend(TxnProto.LogAppend.Builder request) {
    this.request = request.build();
  }

  /** Returns an append to a stream of a collection of logs. */
  public static LogAppend of(String collection, String stream, LogRecord... records) {
    return of(collection, Bytes.of(stream), List.of(records));
  }

  /** Returns an append to a stream of a collection of logs. */
  public static LogAppend of(String collection, Bytes stream, List<LogRecord> records) {
    var request = TxnProto.LogAppend.newBuilder().setCollection(collection).setStream(stream.raw);
    for (LogRecord record : records) {
      var added = request.addRecordsBuilder().setKey(record.key().raw).setValue(record.value().raw);
      for (LogRecord.Header header : record.headers()) {
        added.addHeadersBuilder().setName(header.name().raw).setValue(header.value().raw);
      }
    }
    return new LogAppend(request);
  }

  /** Appends to this partition, whatever the keys are. */
  public LogAppend partition(int partition) {
    return new LogAppend(request.toBuilder().setPartition(Limits.partition(partition)));
  }

  boolean isEmpty() {
    return request.getRecordsCount() == 0;
  }
}
