// The comparisons of commits and transactions.

package rasputin.client;

import java.util.List;
import rasputin.client.internal.TxnProto;

/** An immutable condition on a key or on an interval, for a commit or a transaction. */
public final class Condition {
  private final String collection;
  private final TxnProto.Comparison comparison;

  private Condition(String collection, TxnProto.Comparison comparison) {
    this.collection = collection;
    this.comparison = comparison;
  }

  /** Holds if the key exists with exactly this value. */
  public static Condition hasValue(Bytes key, Bytes value) {
    return new Condition(null, on(key).setValue(Limits.value(value.raw)).build());
  }

  /** Holds if the key exists with exactly this value. */
  public static Condition hasValue(String key, String value) {
    return hasValue(Bytes.of(key), Bytes.of(value));
  }

  /** Holds if the key exists with this version, which must be above 0. */
  public static Condition hasVersion(Bytes key, long version) {
    return new Condition(null, on(key).setVersion(Limits.positive("the version", version)).build());
  }

  /** Holds if the key exists with this version, which must be above 0. */
  public static Condition hasVersion(String key, long version) {
    return hasVersion(Bytes.of(key), version);
  }

  /** Holds if the key does not exist. */
  public static Condition absent(Bytes key) {
    return new Condition(null, on(key).setAbsent(true).build());
  }

  /** Holds if the key does not exist. */
  public static Condition absent(String key) {
    return absent(Bytes.of(key));
  }

  /** Holds if the key exists. */
  public static Condition present(Bytes key) {
    return new Condition(null, on(key).setPresent(true).build());
  }

  /** Holds if the key exists. */
  public static Condition present(String key) {
    return present(Bytes.of(key));
  }

  /** Holds if the interval has exactly the keys and versions that a scan found, at most 1,000. */
  public static Condition unchanged(KeyRange range, List<Entry> found) {
    var content = TxnProto.IntervalContent.newBuilder().setEnd(range.end().raw);
    for (Entry entry : found) {
      content.addRows(
          TxnProto.KeyVersion.newBuilder().setKey(entry.key().raw).setVersion(entry.version()));
    }
    var comparison = TxnProto.Comparison.newBuilder().setKey(range.start().raw);
    return new Condition(null, comparison.setInterval(content).build());
  }

  /** Returns this condition for another collection than the one that commits. */
  public Condition in(String name) {
    return new Condition(Caller.canonical(name), comparison);
  }

  Condition inOr(String fallback) {
    return collection == null ? in(fallback) : this;
  }

  TxnProto.Comparison encode(String fallback) {
    return comparison.toBuilder().setCollection(inOr(fallback).collection).build();
  }

  private static TxnProto.Comparison.Builder on(Bytes key) {
    return TxnProto.Comparison.newBuilder().setKey(Limits.key(key.raw));
  }
}
