// A key with what it holds.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import rasputin.client.internal.KvProto;

/** A key with its value and version, as a get, a scan or a watch has found it. */
public final class Entry {
  private final Bytes key;
  private final Bytes value;
  private final long version;
  private final long expires;
  private final long lease;

  Entry(ByteString key, ByteString value, long version, long expires, long lease) {
    this.key = new Bytes(key);
    this.value = value == null ? null : new Bytes(value);
    this.version = version;
    this.expires = expires;
    this.lease = lease;
  }

  static Optional<Entry> of(ByteString key, KvProto.GetResponse got) {
    if (!got.getFound()) {
      return Optional.empty();
    }
    ByteString value = got.getValueOmitted() ? null : got.getValue();
    return Optional.of(new Entry(key, value, got.getVersion(), got.getExpires(), got.getLeaseId()));
  }

  /** Takes a number of the API, in which 0 means "none". */
  static OptionalLong ifSet(long number) {
    return number == 0 ? OptionalLong.empty() : OptionalLong.of(number);
  }

  /** Returns the key. */
  public Bytes key() {
    return key;
  }

  /**
   * Returns the value.
   *
   * @throws IllegalStateException The value is not available; see {@link #hasValue}.
   */
  public Bytes value() {
    if (value == null) {
      throw new IllegalStateException("the value was left out of the answer, so get the key again");
    }
    return value;
  }

  /**
   * Tells whether the value is available. It is not in a scan of keys only, nor in the answer to a
   * repeated commit that has read too much for the cluster to remember.
   */
  public boolean hasValue() {
    return value != null;
  }

  /** Returns the version of the last write. Its upper 48 bits are milliseconds since 1970. */
  public long version() {
    return version;
  }

  /** Returns the version from which the key is absent, if it expires. */
  public OptionalLong expires() {
    return ifSet(expires);
  }

  /** Returns the id of the lease with which the key ends, if it has one. */
  public OptionalLong lease() {
    return ifSet(lease);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Entry that && key.equals(that.key) && Objects.equals(value, that.value)
        && version == that.version && expires == that.expires && lease == that.lease;
  }

  @Override
  public int hashCode() {
    return Objects.hash(key, version);
  }

  @Override
  public String toString() {
    return "Entry[key=" + key + ", version=" + version + "]";
  }
}
