// What the function of a transaction works with.

package rasputin.client;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;

/**
 * One run of a transaction. All its reads show one state of the store, together with its own
 * writes, which stay in the client until the function returns. Calls from several threads run one
 * after another, and gets that wait share a round trip. It ends with its function.
 *
 * <p>If an earlier read is out of date, a read throws {@link RasputinException.Conflict}, and so do
 * all later calls. Let that exception pass, and the function runs again.
 */
public final class Transaction {
  private static final int INTERVAL_ROWS_MAX = 1000;
  private static final int KEY_BYTES_MAX = 1 << 20;

  /**
   * A function that may run several times, so it should change nothing outside the transaction.
   *
   * @param <T> The type of its result.
   * @param <E> The checked exception that it may throw.
   */
  @FunctionalInterface
  public interface Body<T, E extends Exception> {
    /** Reads and writes through the transaction, and returns the transaction's result. */
    T run(Transaction transaction) throws E;
  }

  /**
   * A {@link Body} without a result.
   *
   * @param <E> The checked exception that it may throw.
   */
  @FunctionalInterface
  public interface Action<E extends Exception> {
    /** Reads and writes through the transaction. */
    void run(Transaction transaction) throws E;
  }

  private final TransactionRun run;
  private final Caller caller;

  Transaction(TransactionRun run, Caller caller) {
    this.run = run;
    this.caller = caller;
  }

  /** Returns a view of the same transaction whose keys lie in another collection. */
  public Transaction in(String collection) {
    return new Transaction(run, caller.in(collection));
  }

  /** Returns the value of a key, and protects it against changes by others. */
  public Optional<Bytes> get(Bytes key) {
    Limits.key(key.raw);
    return run.snapshot == null
        ? present(List.of(key), true).get(0)
        : run.read(() -> run.snapshot.get(caller, key));
  }

  /** Returns the value of a key, and protects it against changes by others. */
  public Optional<Bytes> get(String key) {
    return get(Bytes.of(key));
  }

  /** Does the same for many keys in one round trip, and returns their values in the same order. */
  public List<Optional<Bytes>> getMany(List<Bytes> keys) {
    keys.forEach(key -> Limits.key(key.raw));
    return run.snapshot == null
        ? present(keys, false)
        : run.read(() -> run.snapshot.getMany(caller, List.copyOf(keys)));
  }

  /** Does the same for many keys in one round trip, and returns their values in the same order. */
  public List<Optional<Bytes>> getMany(String... keys) {
    return getMany(Arrays.stream(keys).map(Bytes::of).toList());
  }

  private List<Optional<Bytes>> present(List<Bytes> keys, boolean single) {
    var places = keys.stream().map(key -> new RunValues.Place(caller.collection(), key)).toList();
    return run.values.announcing(places, () -> run.read(() -> {
      run.values.load(caller, places, single);
      return places.stream().map(this::afterWrites).toList();
    }));
  }

  private Optional<Bytes> afterWrites(RunValues.Place place) {
    Operation<?> written = run.writes(place.collection()).get(place.key());
    if (written instanceof AddOperation add) {
      return Optional.of(add.addedTo(run.values.of(place)));
    }
    return written == null ? run.values.of(place) : valueOf(written);
  }

  /** Returns the keys and values of an interval, and protects it against all changes by others. */
  public NavigableMap<Bytes, Bytes> scan(KeyRange range) {
    return scan(range, Integer.MAX_VALUE);
  }

  /** Returns at most this many keys with their values, and protects the interval up to the last. */
  public NavigableMap<Bytes, Bytes> scan(KeyRange range, int limit) {
    return scan(range, limit, ScanOptions.defaults());
  }

  /** Does the same as {@link #scan(KeyRange)}, and returns a map in descending order. */
  public NavigableMap<Bytes, Bytes> scanReverse(KeyRange range) {
    return scanReverse(range, Integer.MAX_VALUE);
  }

  /** Returns at most this many keys from the top, and protects the interval down to the last. */
  public NavigableMap<Bytes, Bytes> scanReverse(KeyRange range, int limit) {
    return scan(range, limit, ScanOptions.defaults().reverse()).descendingMap();
  }

  /** The options give only the direction, and the result ascends. */
  private NavigableMap<Bytes, Bytes> scan(KeyRange range, int limit, ScanOptions direction) {
    Limits.positive("the limit", limit);
    return run.read(() -> run.snapshot == null
        ? present(range, limit, direction)
        : run.snapshot.scan(caller, range, direction.limit(limit)));
  }

  private NavigableMap<Bytes, Bytes> present(KeyRange range, int limit, ScanOptions direction) {
    boolean reverse = direction.request.getReverse();
    NavigableMap<Bytes, Operation<?>> writes = run.writes(caller.collection());
    NavigableMap<Bytes, Bytes> rows = new TreeMap<>();
    if (range.isEmpty()) {
      return rows;
    }
    var own = range.end().isEmpty()
        ? writes.tailMap(range.start())
        : writes.subMap(range.start(), range.end());
    own.forEach((key, write) -> valueOf(write).ifPresent(value -> rows.put(key, value)));
    long deletions = own.size() - rows.size();
    Scan scan = Scan.open(caller, range, direction.limit(limit + deletions).eachPage());
    List<Entry> seen = drain(scan);
    if (reverse) {
      Collections.reverse(seen);
    }
    seen.stream()
        .filter(entry -> !own.containsKey(entry.key()))
        .forEach(entry -> rows.put(entry.key(), entry.value()));
    NavigableMap<Bytes, Bytes> inOrder = reverse ? rows.descendingMap() : rows;
    while (rows.size() > limit) {
      inOrder.pollLastEntry();
    }
    KeyRange part = rows.size() < limit ? range : upTo(range, inOrder.lastKey(), reverse);
    seen.removeIf(entry -> !part.contains(entry.key()));
    run.reads.addScan(caller, parts(part.start(), part.end(), seen), scan.isOfOneInstant());
    for (Entry entry : seen) {
      if (own.get(entry.key()) instanceof AddOperation add) {
        rows.put(entry.key(), add.addedTo(Optional.of(entry.value())));
      }
    }
    return rows;
  }

  /** Writes a key when the transaction commits. */
  public void set(Bytes key, Bytes value) {
    set(Operation.set(key, value));
  }

  /** Writes a key when the transaction commits. */
  public void set(String key, String value) {
    set(Operation.set(key, value));
  }

  /**
   * Writes a key with options when the transaction commits. {@link SetOperation#keepExpiry} keeps
   * the expiry that the transaction's own writes have left.
   */
  public void set(SetOperation set) {
    set.checkAsPart();
    SetOperation placed = set.in(set.collectionOr(caller.collection()));
    run.change(() -> run.writes(placed.collection)
        .merge(new Bytes(set.request.getKey()), placed, (earlier, same) -> placed.after(earlier)));
  }

  /** Adds to a key when the transaction commits; see {@link #add(AddOperation)}. */
  public void add(String key, long amount) {
    add(Operation.add(key, amount));
  }

  /** Adds to a key when the transaction commits; see {@link #add(AddOperation)}. */
  public void add(Bytes key, long amount) {
    add(Operation.add(key, amount));
  }

  /** Adds without reading, and so conflicts with nobody unless the key is also read. */
  public void add(AddOperation add) {
    add.checkAsPart();
    AddOperation placed = add.in(add.collectionOr(caller.collection()));
    run.change(() -> run.writes(placed.collection)
        .merge(new Bytes(add.request.getKey()), placed, (earlier, same) -> placed.after(earlier)));
  }

  /** Appends records to a log when the transaction commits. */
  public void append(LogAppend records) {
    run.change(() -> {
      if (!records.isEmpty()) {
        run.appends.add(records);
      }
    });
  }

  /** Removes a key when the transaction commits. */
  public void delete(Bytes key) {
    Limits.key(key.raw);
    String collection = caller.collection();
    run.change(() -> run.writes(collection).put(key, Operation.delete(key).in(collection)));
  }

  /** Removes a key when the transaction commits. */
  public void delete(String key) {
    delete(Bytes.of(key));
  }

  /**
   * Lets the transaction commit only if a condition holds. If it does not, the function does not
   * run again, and the error is {@link RasputinException.FailedPrecondition}.
   */
  public void require(Condition condition) {
    run.change(() -> run.required.add(condition.inOr(caller.collection())));
  }

  /** Sets the position of a group with the writes. Its conditions count as required ones. */
  public void setPosition(GroupPosition position) {
    position.given.set(true);
    run.change(() -> run.positions.add(position));
  }

  private static List<Entry> drain(Scan scan) {
    List<Entry> seen = new ArrayList<>();
    int keyBytes = 0;
    try (scan) {
      for (Entry entry : scan) {
        keyBytes += entry.key().size();
        if (keyBytes > KEY_BYTES_MAX) {
          throw Limits.invalid("the scan has more than " + KEY_BYTES_MAX
              + " bytes of keys, which a commit cannot compare; give it a limit, or use readOnly");
        }
        seen.add(entry);
      }
    }
    return seen;
  }

  /** Leaves out what lies behind the last row, which has no effect on the result. */
  private static KeyRange upTo(KeyRange range, Bytes last, boolean reverse) {
    return reverse
        ? new KeyRange(last, range.end())
        : new KeyRange(range.start(), new Bytes(KeyRange.after(last.raw)));
  }

  /** Divides an interval into parts that a commit can compare. */
  private static List<Condition> parts(Bytes start, Bytes end, List<Entry> seen) {
    List<Condition> parts = new ArrayList<>();
    Bytes from = start;
    List<Entry> rest = seen;
    while (rest.size() > INTERVAL_ROWS_MAX) {
      Bytes to = rest.get(INTERVAL_ROWS_MAX).key();
      parts.add(Condition.unchanged(new KeyRange(from, to), rest.subList(0, INTERVAL_ROWS_MAX)));
      rest = rest.subList(INTERVAL_ROWS_MAX, rest.size());
      from = to;
    }
    parts.add(Condition.unchanged(new KeyRange(from, end), rest));
    return parts;
  }

  /** Returns what a write makes of an absent key. */
  private static Optional<Bytes> valueOf(Operation<?> write) {
    if (write instanceof AddOperation add) {
      return Optional.of(add.addedTo(Optional.empty()));
    }
    return write instanceof SetOperation set
        ? Optional.of(new Bytes(set.request.getValue()))
        : Optional.empty();
  }
}
