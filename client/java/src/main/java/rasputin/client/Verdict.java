// The table of [L-5].

package rasputin.client;

/** What follows from the failure of an attempt. */
record Verdict(Repeat repeat, boolean unknown, boolean moveOn) {
  /** Says whether the call gets another attempt. */
  enum Repeat { YES, NO, OVERLOAD, EACH_ENDPOINT }

  private static final Verdict ELSEWHERE = new Verdict(Repeat.YES, false, true);
  private static final Verdict BROKEN = new Verdict(Repeat.YES, true, true);
  private static final Verdict UNFIT_NODE = new Verdict(Repeat.EACH_ENDPOINT, false, true);
  private static final Verdict REFUSED = new Verdict(Repeat.NO, false, false);

  /** Leaders get no reads of an older state, so their HISTORY_GONE is another cluster's [L-18]. */
  static Verdict of(Failure failure, Route route) {
    return route.direct && failure.reason() == Reason.HISTORY_GONE ? ELSEWHERE : of(failure);
  }

  static Verdict of(Failure failure) {
    if (failure.detail() == null) {
      return switch (failure.code()) {
        case UNAUTHENTICATED, UNIMPLEMENTED -> UNFIT_NODE;
        case PERMISSION_DENIED -> REFUSED;
        case UNAVAILABLE, CANCELLED, DEADLINE_EXCEEDED, UNKNOWN, INTERNAL -> BROKEN;
        default -> new Verdict(Repeat.NO, true, true);
      };
    }
    if (failure.reason() == null) {
      return switch (failure.code()) {
        case UNAVAILABLE -> ELSEWHERE;
        case CANCELLED, DEADLINE_EXCEEDED, UNKNOWN, INTERNAL -> BROKEN;
        default -> REFUSED;
      };
    }
    return switch (failure.reason()) {
      case NOT_LEADER, STORE_UNREACHABLE, DEADLINE_EXCEEDED -> ELSEWHERE;
      case RANGE_MISMATCH, CLOCKS_DIFFER, CONFLICT -> new Verdict(Repeat.YES, false, false);
      case OVERLOADED -> new Verdict(Repeat.OVERLOAD, false, false);
      case OUTCOME_UNKNOWN -> BROKEN;
      case SESSION_EXPIRED -> new Verdict(Repeat.NO, true, false);
      case NOT_INITIALIZED, UNAUTHENTICATED -> UNFIT_NODE;
      default -> REFUSED;
    };
  }
}
