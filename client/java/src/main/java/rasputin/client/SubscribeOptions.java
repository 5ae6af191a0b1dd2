// The options of a subscription.

package rasputin.client;

import rasputin.client.internal.ChangeProto;

/** Immutable options of a subscription. Each method returns a changed copy. */
public final class SubscribeOptions {
  final ChangeProto.SubscribeRequest request;

  private SubscribeOptions(ChangeProto.SubscribeRequest.Builder request) {
    this.request = request.build();
  }

  /** Begins with the changes that happen from now on. */
  public static SubscribeOptions fromNow() {
    return new SubscribeOptions(ChangeProto.SubscribeRequest.newBuilder());
  }

  /** Begins with the changes above a version, such as that of a snapshot or an earlier mark. */
  public static SubscribeOptions after(long version) {
    Limits.positive("the version", version);
    return new SubscribeOptions(ChangeProto.SubscribeRequest.newBuilder().setAfter(version));
  }

  /**
   * Orders only the changes of each key, so that no range waits for another. Changes may then lie
   * above the mark, and those may come again after a break.
   */
  public SubscribeOptions byKey() {
    return new SubscribeOptions(request.toBuilder().setByKey(true));
  }

  /** Leaves the values out. */
  public SubscribeOptions keysOnly() {
    return new SubscribeOptions(request.toBuilder().setKeysOnly(true));
  }
}
