// A record to append to a log.

package rasputin.client;

import java.util.List;
import java.util.Objects;
import rasputin.client.internal.LogProto;

/**
 * What a producer appends.
 *
 * @param key The key, which may be empty. It chooses the partition.
 * @param value The value.
 * @param headers The headers, which keep their order. A name may repeat.
 */
public record LogRecord(Bytes key, Bytes value, List<Header> headers) {
  /**
   * A named part of a record beside its value.
   *
   * @param name The name.
   * @param value The value.
   */
  public record Header(Bytes name, Bytes value) {}

  /** Makes a record with an unmodifiable copy of the headers. */
  public LogRecord {
    Objects.requireNonNull(key);
    Objects.requireNonNull(value);
    headers = List.copyOf(headers);
  }

  /** Returns a record without a key. */
  public static LogRecord of(String value) {
    return of(Bytes.EMPTY, Bytes.of(value));
  }

  /** Returns a record with a key. */
  public static LogRecord of(String key, String value) {
    return of(Bytes.of(key), Bytes.of(value));
  }

  /** Returns a record with a key, which may be empty. */
  public static LogRecord of(Bytes key, Bytes value) {
    return new LogRecord(key, value, List.of());
  }

  static LogRecord decode(LogProto.Record record) {
    List<Header> headers = record.getHeadersList().stream()
        .map(one -> new Header(new Bytes(one.getName()), new Bytes(one.getValue())))
        .toList();
    return new LogRecord(new Bytes(record.getKey()), new Bytes(record.getValue()), headers);
  }

  LogProto.Record encode() {
    var record = LogProto.Record.newBuilder().setKey(key.raw).setValue(value.raw);
    for (Header header : headers) {
      record.addHeaders(
          LogProto.Header.newBuilder().setName(header.name.raw).setValue(header.value.raw));
    }
    return record.build();
  }
}
