// The immutable bytes of keys and values.

package rasputin.client;

import com.google.protobuf.ByteString;

/** An immutable sequence of bytes. Sequences compare like keys: by their unsigned bytes. */
public final class Bytes implements Comparable<Bytes> {
  /** The sequence without any byte. */
  public static final Bytes EMPTY = new Bytes(ByteString.EMPTY);

  final ByteString raw;

  Bytes(ByteString raw) {
    this.raw = raw;
  }

  /**
   * Returns the UTF-8 encoding of a text.
   *
   * @throws RasputinException.InvalidArgument The text has half a surrogate pair.
   */
  public static Bytes of(String text) {
    for (int i = 0; i < text.length(); ) {
      int point = text.codePointAt(i);
      i += Character.charCount(point);
      if (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE) {
        throw Limits.invalid(
            "a text has half a surrogate pair; cut it between code points, or pass bytes");
      }
    }
    return new Bytes(ByteString.copyFromUtf8(text));
  }

  /** Returns a copy of an array, so later changes of the array have no effect. */
  public static Bytes of(byte[] bytes) {
    return new Bytes(ByteString.copyFrom(bytes));
  }

  /** Returns the number of bytes. */
  public int size() {
    return raw.size();
  }

  /** Tells whether there are no bytes. */
  public boolean isEmpty() {
    return raw.isEmpty();
  }

  /** Returns a new array with the bytes. */
  public byte[] toByteArray() {
    return raw.toByteArray();
  }

  /** Decodes the bytes as UTF-8. Malformed parts become the replacement character. */
  public String utf8() {
    return raw.toStringUtf8();
  }

  @Override
  public int compareTo(Bytes other) {
    return ByteString.unsignedLexicographicalComparator().compare(raw, other.raw);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Bytes bytes && raw.equals(bytes.raw);
  }

  @Override
  public int hashCode() {
    return raw.hashCode();
  }

  /** Returns the same as {@link #utf8}. */
  @Override
  public String toString() {
    return utf8();
  }
}
