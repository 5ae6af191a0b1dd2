// The options of recording measurements.

package rasputin.client;

import rasputin.client.internal.RequestProto;
import rasputin.client.internal.SeriesProto;

/** Immutable options of recording measurements. Each method returns a changed copy. */
public final class RecordOptions {
  final SeriesProto.RecordRequest request;

  private RecordOptions(SeriesProto.RecordRequest.Builder request) {
    this.request = request.build();
  }

  /** Returns the options that take a leader-only acknowledgement if the collection allows one. */
  public static RecordOptions defaults() {
    return new RecordOptions(SeriesProto.RecordRequest.newBuilder());
  }

  /** Waits for a quorum even in a collection that allows leader-only acknowledgements. */
  public RecordOptions quorum() {
    return new RecordOptions(
        request.toBuilder().setDurability(RequestProto.Durability.DURABILITY_QUORUM));
  }
}
