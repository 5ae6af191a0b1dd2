// The reads of a read-only transaction [L-32].

package rasputin.client;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.KvProto;

/** A snapshot of whole collections, which its reads prolong. One thread uses it at a time. */
final class HeldSnapshot {
  private static final long HOLD_NANOS_MIN = TimeUnit.MINUTES.toNanos(1);
  private static final long HOLD_NANOS_MAX = TimeUnit.MINUTES.toNanos(10);

  private final List<String> collections;
  private final long holdNanos;
  private final long version;
  private final Snapshot prolonged;
  private Stopwatch sinceHeld;

  /** Takes the snapshot. Without any names, it covers the caller's collection. */
  HeldSnapshot(Caller caller, List<String> names) {
    collections = names.isEmpty() ? List.of(caller.collection()) : names;
    holdNanos = Math.min(Math.max(caller.timeout(), HOLD_NANOS_MIN), HOLD_NANOS_MAX);
    Snapshot wanted = Snapshot.of().hold(Duration.ofNanos(holdNanos));
    for (String name : collections) {
      wanted = wanted.and(name, KeyRange.all());
    }
    sinceHeld = caller.cluster().startStopwatch();
    version = new KeyCollection(caller).snapshot(wanted);
    prolonged = wanted.prolong(version);
  }

  Optional<Bytes> get(Caller caller, Bytes key) {
    prepare(caller);
    return new KeyCollection(caller).execute(Operation.get(key).at(version)).map(Entry::value);
  }

  /** A get that fails in its batch, as one that does not fit into the answer does, goes singly. */
  List<Optional<Bytes>> getMany(Caller caller, List<Bytes> keys) {
    List<Optional<Bytes>> values = new ArrayList<>(keys.size());
    for (int first = 0; first < keys.size(); first += Limits.BATCH_OPERATIONS) {
      prepare(caller);
      var some = keys.subList(first, Math.min(first + Limits.BATCH_OPERATIONS, keys.size()));
      var request =
          KvProto.BatchRequest.newBuilder().setCollection(caller.collection()).setAt(version);
      some.forEach(key -> request.addOperations(Operation.get(key).inBatch()));
      List<KvProto.BatchResult> results = caller.await(() ->
          caller.read(BatchCall.BATCH, request.build(), KvProto.BatchResponse::getResultsList));
      for (int i = 0; i < some.size(); i++) {
        values.add(i < results.size() && results.get(i).hasGet()
            ? Entry.of(some.get(i).raw, results.get(i).getGet()).map(Entry::value)
            : get(caller, some.get(i)));
      }
    }
    return values;
  }

  NavigableMap<Bytes, Bytes> scan(Caller caller, KeyRange range, ScanOptions options) {
    prepare(caller);
    NavigableMap<Bytes, Bytes> rows = new TreeMap<>();
    try (Scan scan = Scan.open(caller, range, options.at(version))) {
      for (Entry entry : scan) {
        keep(caller);
        rows.put(entry.key(), entry.value());
      }
    }
    return rows;
  }

  private void prepare(Caller caller) {
    String name = caller.collection();
    if (!collections.contains(name)) {
      throw Limits.invalid("this read-only transaction has no snapshot of the collection '"
          + (name.isEmpty() ? "default" : name) + "'; name it in the option readOnly");
    }
    keep(caller);
  }

  private void keep(Caller caller) {
    if (sinceHeld.elapsedNanos() >= holdNanos / 3) {
      Stopwatch sinceAsked = caller.cluster().startStopwatch();
      new KeyCollection(caller).snapshot(prolonged);
      sinceHeld = sinceAsked;
    }
  }
}
