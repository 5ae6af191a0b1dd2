// The new position of a group of readers.

package rasputin.client;

import java.util.concurrent.atomic.AtomicBoolean;
import rasputin.client.internal.LogProto;
import rasputin.client.internal.TxnProto;

/**
 * An immutable position to set, by itself or in a commit or a transaction. Get one from {@link
 * LogStream#position}. Without a claim, it is set only while the partition is free.
 */
public final class GroupPosition {
  final LogProto.SetPositionRequest request;
  /** This is {@link Delivery#failures}. A new component there would break record patterns. */
  final int failures;
  /** The program has tried to set this position, or one that it has derived from it [L-16]. */
  final AtomicBoolean given;

  GroupPosition(LogProto.SetPositionRequest.Builder request) {
    this(request, 0, new AtomicBoolean());
  }

  GroupPosition(LogProto.SetPositionRequest.Builder request, int failures, AtomicBoolean given) {
    this.given = given;
    this.failures = failures;
    this.request = request.build();
  }

  /** Sets the position only while the partition's claim has this number. */
  public GroupPosition claim(long number) {
    return with(request.toBuilder().setClaim(Limits.positive("the claim", number)));
  }

  /** Sets the position only if it is this one now. With 0, there must be none. */
  public GroupPosition expectedOffset(long offset) {
    return with(request.toBuilder().setExpectedOffset(Limits.notNegative("the offset", offset)));
  }

  TxnProto.LogPosition inCommit() {
    var position = TxnProto.LogPosition.newBuilder()
        .setCollection(request.getCollection())
        .setStream(request.getStream())
        .setPartition(request.getPartition())
        .setGroup(request.getGroup())
        .setNextOffset(request.getNextOffset())
        .setClaim(request.getClaim());
    if (request.hasExpectedOffset()) {
      position.setExpectedOffset(request.getExpectedOffset());
    }
    return position.build();
  }

  private GroupPosition with(LogProto.SetPositionRequest.Builder changed) {
    return new GroupPosition(changed, failures, given);
  }
}
