// Intervals of keys.

package rasputin.client;

import com.google.protobuf.ByteString;

/**
 * An interval of keys.
 *
 * @param start The first key. If it is empty, the interval begins with the collection.
 * @param end The key at which the interval stops, exclusive. If it is empty, there is no end.
 */
public record KeyRange(Bytes start, Bytes end) {
  /** Makes an interval. Each bound has at most 8 KiB. */
  public KeyRange {
    Limits.bound(start.raw);
    Limits.bound(end.raw);
  }

  /** Returns the interval of all keys. */
  public static KeyRange all() {
    return new KeyRange(Bytes.EMPTY, Bytes.EMPTY);
  }

  /** Returns the keys from {@code start} up to, but without, {@code end}. */
  public static KeyRange of(String start, String end) {
    return new KeyRange(Bytes.of(start), Bytes.of(end));
  }

  /** Returns the keys that begin with a text. */
  public static KeyRange prefix(String prefix) {
    return prefix(Bytes.of(prefix));
  }

  /** Returns the keys that begin with some bytes. */
  public static KeyRange prefix(Bytes prefix) {
    return new KeyRange(prefix, new Bytes(endOfPrefix(prefix.raw)));
  }

  /** Tells whether a key lies in the interval. */
  public boolean contains(Bytes key) {
    return key.compareTo(start) >= 0 && (end.isEmpty() || key.compareTo(end) < 0);
  }

  boolean isEmpty() {
    return !contains(start);
  }

  /** Returns the least key above this one, or no bytes if there is none. */
  static ByteString after(ByteString key) {
    return key.size() < Limits.KEY_BYTES
        ? key.concat(ByteString.copyFrom(new byte[1]))
        : endOfPrefix(key);
  }

  private static ByteString endOfPrefix(ByteString prefix) {
    byte[] end = prefix.toByteArray();
    for (int last = end.length - 1; last >= 0; last--) {
      if (++end[last] != 0) {
        return ByteString.copyFrom(end, 0, last + 1);
      }
    }
    return ByteString.EMPTY;
  }
}
