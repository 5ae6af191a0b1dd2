// Remembers which node leads the range of a key, and says when to ask again.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.util.HashMap;
import java.util.Iterator;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/**
 * A node forwards what it does not lead, so no error reveals a stale entry. Those in use are looked
 * up again, one at a time. It uses no network, and is thread-safe.
 */
final class LeaderTable {
  private static final long TRUST_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
  /** While nothing changes, so much time and this many requests lie between two lookups. */
  private static final long NANOS_PER_LOOKUP = TimeUnit.MILLISECONDS.toNanos(10);
  private static final int USES_PER_LOOKUP = 64;
  /** Leaders often move together, so after news this many lookups follow without those pauses. */
  private static final int LOOKUPS_AFTER_NEWS = 16;
  /** They must do so within this time, or rare bursts would spend them all on their first key. */
  private static final long NANOS_AFTER_NEWS = TimeUnit.SECONDS.toNanos(2);
  /** Beyond this size the table forgets all, and learns anew what is used. */
  private static final int BYTES_MAX = 16 << 20;

  /** The leader may be null. With {@code lookUp}, the caller must ask, and then end the lookup. */
  record Answer(Endpoint leader, boolean lookUp) {}

  private record Row(KeyRange range, Endpoint leader, long due) {
    int bytes() {
      return 512 + range.start().size() + range.end().size();
    }
  }

  /** The rows of a collection are kept by their starts, and do not overlap. */
  private final Map<String, NavigableMap<Bytes, Row>> collections = new HashMap<>();
  private int bytes;
  private boolean lookingUp;
  /** There is no news. That holds at first, as a connection costs more than a few calls save. */
  private boolean calm = true;
  private int eagerLookups;
  private long newsAt;
  private int uses;
  private long lookedUp = System.nanoTime() - NANOS_PER_LOOKUP;

  synchronized Answer find(String collection, ByteString key, long now) {
    Row row = holding(collections.get(collection), new Bytes(key));
    uses = Math.min(uses + 1, USES_PER_LOOKUP);
    boolean lookUp = !lookingUp && (row == null || now - row.due >= 0)
        && (!calm || uses == USES_PER_LOOKUP && now - lookedUp >= NANOS_PER_LOOKUP);
    if (lookUp) {
      lookingUp = true;
      calm = true;
      uses = 0;
      lookedUp = now;
    }
    return new Answer(row == null ? null : row.leader, lookUp);
  }

  synchronized void endLookup() {
    lookingUp = false;
  }

  /** Replaces the rows that overlap the range. The leader is null if it is unknown. */
  synchronized void learn(String collection, KeyRange range, Endpoint leader, long now) {
    if (bytes > BYTES_MAX) {
      collections.clear();
      bytes = 0;
    }
    var rows = collections.computeIfAbsent(collection, name -> new TreeMap<>());
    Row first = holding(rows, range.start());
    boolean same =
        first != null && first.range.equals(range) && Objects.equals(first.leader, leader);
    eagerLookups = same ? Math.max(eagerLookups - 1, 0) : LOOKUPS_AFTER_NEWS;
    newsAt = same ? newsAt : now;
    calm = eagerLookups == 0 || now - newsAt >= NANOS_AFTER_NEWS;
    Bytes from = (first == null ? range : first.range).start();
    for (Iterator<Row> behind = rows.tailMap(from).values().iterator(); behind.hasNext(); ) {
      Row old = behind.next();
      if (old != first && !range.contains(old.range.start())) {
        break;
      }
      behind.remove();
      bytes -= old.bytes();
    }
    Row row = new Row(range, leader, now + TRUST_NANOS);
    rows.put(range.start(), row);
    bytes += row.bytes();
  }

  private static Row holding(NavigableMap<Bytes, Row> rows, Bytes key) {
    Map.Entry<Bytes, Row> below = rows == null ? null : rows.floorEntry(key);
    return below != null && below.getValue().range.contains(key) ? below.getValue() : null;
  }
}
