// The result of recording measurements.

package rasputin.client;

import java.util.List;
import rasputin.client.internal.SeriesProto;

/**
 * Says which measurements were left out. All others count.
 *
 * @param version The measurements were recorded at this version or before.
 * @param early The answer came before a quorum had all of them.
 * @param refusals The measurements that were left out, by reason.
 */
public record RecordResult(long version, boolean early, List<Refusal> refusals) {
  /** Says why a measurement was left out. */
  public enum Cause {
    /** The cluster gave a reason that this library does not know. */
    OTHER,
    /** Its time is older than what the collection keeps. */
    TOO_OLD,
    /** Its time is more than ten minutes ahead of the cluster's clock. */
    IN_FUTURE,
    /** Its series is new, and the range has all the series that it takes. */
    TOO_MANY_SERIES
  }

  /**
   * The measurements that were left out for one reason.
   *
   * @param cause The reason.
   * @param indexes Their indexes in the call.
   * @param message A sentence that says what to do.
   */
  public record Refusal(Cause cause, List<Integer> indexes, String message) {}

  static RecordResult of(SeriesProto.RecordResponse response) {
    List<Refusal> refusals = response.getRefusalsList().stream().map(one -> {
      Cause cause = switch (one.getReason()) {
        case REFUSAL_REASON_TOO_OLD -> Cause.TOO_OLD;
        case REFUSAL_REASON_IN_FUTURE -> Cause.IN_FUTURE;
        case REFUSAL_REASON_TOO_MANY_SERIES -> Cause.TOO_MANY_SERIES;
        default -> Cause.OTHER;
      };
      return new Refusal(cause, List.copyOf(one.getCellsList()), one.getMessage());
    }).toList();
    return new RecordResult(response.getVersion(), response.getEarly(), refusals);
  }
}
