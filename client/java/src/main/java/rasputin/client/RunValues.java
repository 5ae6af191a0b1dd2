// The values that one run of a transaction has read from the store [L-31].

package rasputin.client;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Reads each key once. The thread that has the run's lock also reads the keys of those that wait
 * for it, which then find their values here. Only {@link #announcing} works without that lock.
 */
final class RunValues {
  /** A key in its collection. */
  record Place(String collection, Bytes key) {
    GetOperation get() {
      return Operation.get(key).in(collection);
    }
  }

  /** The keys of one call of the program. It is equal only to itself. */
  private static final class Announcement {
    private final List<Place> places;

    Announcement(List<Place> places) {
      this.places = places;
    }
  }

  private final Map<Place, Optional<Bytes>> values = new HashMap<>();
  private final Queue<Announcement> announced = new ConcurrentLinkedQueue<>();
  private final Reads reads;
  private final Predicate<Place> isReplaced;

  /** The predicate tells whether the run's own write makes the stored value needless. */
  RunValues(Reads reads, Predicate<Place> isReplaced) {
    this.reads = reads;
    this.isReplaced = isReplaced;
  }

  /** Lets others read these keys while a call waits for the lock. */
  <T> T announcing(List<Place> places, Supplier<T> call) {
    Announcement announcement = new Announcement(places);
    announced.add(announcement);
    try {
      return call.get();
    } finally {
      announced.remove(announcement);
    }
  }

  /** Returns the value of a key that was loaded. */
  Optional<Bytes> of(Place place) {
    return values.get(place);
  }

  /** Reads those of some keys that are still needed. A single first read needs no commit. */
  void load(Caller caller, List<Place> places, boolean single) {
    List<Place> own = unread(places);
    if (own.isEmpty()) {
      return;
    }
    if (single && reads.all().isEmpty()) {
      values.put(own.get(0), reads.getFirst(caller, own.get(0).get()).map(Entry::value));
      return;
    }
    List<Place> all = new ArrayList<>(own);
    for (Announcement next = announced.poll(); next != null; next = announced.poll()) {
      all.addAll(next.places);
    }
    List<Place> shared = unread(all);
    try {
      fetch(caller, shared);
    } catch (RasputinException.InvalidArgument | RasputinException.NotFound
        | RasputinException.AccessDenied e) {
      // The refusal may concern the key of another thread, or only the size of the shared call.
      if (shared.size() == own.size()) {
        throw e;
      }
      fetch(caller, own);
    }
  }

  private List<Place> unread(List<Place> places) {
    return places.stream()
        .filter(place -> !values.containsKey(place) && !isReplaced.test(place))
        .distinct()
        .toList();
  }

  private void fetch(Caller caller, List<Place> places) {
    List<Optional<Entry>> entries = reads.get(caller, places.stream().map(Place::get).toList());
    for (int i = 0; i < places.size(); i++) {
      values.put(places.get(i), entries.get(i).map(Entry::value));
    }
  }
}
