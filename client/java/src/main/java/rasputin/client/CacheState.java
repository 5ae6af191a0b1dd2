// The entries of a cache.

package rasputin.client;

import java.util.Comparator;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.TreeSet;

/** Counts the bytes of its entries, and frees those that have expired. It is not thread-safe. */
final class CacheState {
  /** An entry needs about so much memory beside its key and value. */
  private static final int OVERHEAD_BYTES = 128;

  final NavigableMap<Bytes, Entry> entries = new TreeMap<>();
  long bytes;
  long version;

  private final NavigableSet<Entry> expiring = new TreeSet<>(
      Comparator.comparingLong(CacheState::expiryOf).thenComparing(Entry::key));

  void set(Entry entry) {
    erase(entry.key());
    entries.put(entry.key(), entry);
    bytes += sizeOf(entry);
    if (entry.expires().isPresent()) {
      expiring.add(entry);
    }
  }

  void apply(ChangeBatch batch) {
    for (Change change : batch.changes()) {
      if (change.deleted()) {
        erase(change.key());
      } else {
        set(new Entry(change.key().raw, change.value().orElseThrow().raw, change.version(),
            change.expires().orElse(0), change.lease().orElse(0)));
      }
    }
    version = batch.completeTo();
    // The change that reports an expiry may come much later.
    while (!expiring.isEmpty() && expiryOf(expiring.first()) <= version) {
      erase(expiring.first().key());
    }
  }

  static long expiryOf(Entry entry) {
    return entry.expires().orElse(Long.MAX_VALUE);
  }

  private void erase(Bytes key) {
    Entry old = entries.remove(key);
    if (old != null) {
      bytes -= sizeOf(old);
      expiring.remove(old);
    }
  }

  private static int sizeOf(Entry entry) {
    return OVERHEAD_BYTES + entry.key().size() + entry.value().size();
  }
}
