// The condition of a compare-and-set.

package rasputin.client;

import java.util.Objects;
import rasputin.client.internal.KvProto;

/** What a key must hold for a compare-and-set to write it. */
public final class Expected {
  private static final Expected ABSENT = new Expected(null, 0);

  private final Bytes value;
  private final long version;

  private Expected(Bytes value, long version) {
    this.value = value;
    this.version = version;
  }

  /** Expects that the key does not exist. */
  public static Expected absent() {
    return ABSENT;
  }

  /** Expects that the key exists with this version, which must be above 0. */
  public static Expected version(long version) {
    return new Expected(null, Limits.positive("the expected version", version));
  }

  /** Expects that the key exists with exactly this value. */
  public static Expected value(Bytes value) {
    return new Expected(Objects.requireNonNull(value), 0);
  }

  /** Expects that the key exists with exactly this value. */
  public static Expected value(String value) {
    return value(Bytes.of(value));
  }

  KvProto.CasRequest.Builder addTo(KvProto.CasRequest.Builder request) {
    if (value != null) {
      return request.setExpectedValue(value.raw);
    }
    return version == 0 ? request.setExpectedAbsent(true) : request.setExpectedVersion(version);
  }
}
