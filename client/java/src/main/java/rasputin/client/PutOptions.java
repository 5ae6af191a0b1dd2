// The options of writing an object.

package rasputin.client;

import java.time.Duration;
import java.util.Map;
import rasputin.client.internal.ObjectProto;

/** Immutable options of writing an object. Each method returns a changed copy. */
public final class PutOptions {
  final ObjectProto.PutOptions options;
  final boolean allowsEmpty;

  private PutOptions(ObjectProto.PutOptions.Builder options, boolean allowsEmpty) {
    this.allowsEmpty = allowsEmpty;
    this.options = options.build();
  }

  /** Returns the options that replace any object, without attributes or an expiry. */
  public static PutOptions defaults() {
    return new PutOptions(ObjectProto.PutOptions.newBuilder(), false);
  }

  /** Names the kind of content, such as {@code image/png}. */
  public PutOptions contentType(String type) {
    var attributes = options.getAttributes().toBuilder().setContentType(type);
    return with(options.toBuilder().setAttributes(attributes));
  }

  /** Adds further texts to the object. All attributes together have at most 16 KiB. */
  public PutOptions metadata(Map<String, String> texts) {
    var attributes = options.getAttributes().toBuilder().putAllMetadata(texts);
    return with(options.toBuilder().setAttributes(attributes));
  }

  /** Writes only if the object exists with this version, which must be above 0. */
  public PutOptions ifVersion(long version) {
    return with(options.toBuilder().setExpectedVersion(Limits.positive("the version", version)));
  }

  /** Writes only if the object does not exist. */
  public PutOptions ifAbsent() {
    return with(options.toBuilder().setExpectedAbsent(true));
  }

  /** Lets the object expire so long after it appears. The time must be above 0. */
  public PutOptions expiresAfter(Duration time) {
    return with(options.toBuilder().setExpiresAfterMs(Limits.expiry(time)));
  }

  /** Stores an empty object if the source gives no byte, instead of refusing that. */
  public PutOptions allowEmpty() {
    return new PutOptions(options.toBuilder(), true);
  }

  private PutOptions with(ObjectProto.PutOptions.Builder changed) {
    return new PutOptions(changed, allowsEmpty);
  }
}
