// The options of reading, describing and listing objects.

package rasputin.client;

import rasputin.client.internal.RequestProto.Consistency;

/** Immutable options of a read of objects. Each method returns a changed copy. */
public final class ObjectReadOptions {
  private static final ObjectReadOptions DEFAULTS =
      new ObjectReadOptions(0, Consistency.forNumber(0));

  final long at;
  final Consistency consistency;

  private ObjectReadOptions(long at, Consistency consistency) {
    this.at = at;
    this.consistency = consistency;
  }

  /** Returns the options that read the newest state. */
  public static ObjectReadOptions defaults() {
    return DEFAULTS;
  }

  /** Reads the state at a version, such as that of a snapshot. It excludes {@link #readIndex}. */
  public ObjectReadOptions at(long version) {
    return new ObjectReadOptions(Limits.positive("the version", version), consistency);
  }

  /** Makes the leader ask a quorum first, so that the read relies on no clock. */
  public ObjectReadOptions readIndex() {
    return new ObjectReadOptions(at, Consistency.CONSISTENCY_READ_INDEX);
  }
}
