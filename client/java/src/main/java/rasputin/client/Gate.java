// Lets the calls of a burst make their first attempts a few hundred at a time [L-2].

package rasputin.client;

import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Set;

/**
 * Beyond a node's limit gRPC would queue writes, where a timeout leaves their outcome unknown.
 * Here they wait without having been sent. It is thread-safe.
 */
final class Gate {
  static final int PLACES = 500;

  /** A call has kept its place after this failure, and none has succeeded since. */
  volatile Failure outage;

  private final Set<Call<?, ?>> inside = new HashSet<>();
  private final Set<Call<?, ?>> line = new LinkedHashSet<>();

  /** Takes a place if one is free, and otherwise joins the line. */
  synchronized boolean enter(Call<?, ?> call) {
    boolean free = inside.size() < PLACES;
    (free ? inside : line).add(call);
    return free;
  }

  synchronized boolean isFull() {
    return inside.size() == PLACES;
  }

  /** Gives up a place or the wait for one. Returns the call that has got the place, or null. */
  synchronized Call<?, ?> leave(Call<?, ?> call) {
    if (!inside.remove(call) || line.isEmpty()) {
      line.remove(call);
      return null;
    }
    Call<?, ?> next = line.iterator().next();
    line.remove(next);
    inside.add(next);
    return next;
  }
}
