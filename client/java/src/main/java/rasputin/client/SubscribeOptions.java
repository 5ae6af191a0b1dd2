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

  /**
   * Goes on behind a saved {@link ChangeBatch#position}. One of another cluster, collection or
   * history gives {@link Reason#HISTORY_GONE}.
   */
  public static SubscribeOptions after(String position) {
    return new SubscribeOptions(
        ChangeProto.SubscribeRequest.newBuilder().setPosition(Limits.position(position)));
  }

  /**
   * Goes on at the stored position of one of the {@link Subscribers}, and takes the name over from
   * any earlier subscription. The interval must be that of the subscriber.
   */
  public static SubscribeOptions named(String name) {
    return new SubscribeOptions(
        ChangeProto.SubscribeRequest.newBuilder().setName(Limits.subscriber(name)));
  }

  /**
   * Begins with the changes above a version, such as that of a snapshot. A version does not name
   * its cluster, so save positions to resume.
   */
  public static SubscribeOptions afterVersion(long version) {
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

  /** Gives each change what its key held before. This needs a collection of the type kv. */
  public SubscribeOptions previous() {
    return new SubscribeOptions(request.toBuilder().setPrevious(true));
  }

  /** Leaves the values out. */
  public SubscribeOptions keysOnly() {
    return new SubscribeOptions(request.toBuilder().setKeysOnly(true));
  }
}
