// Reads an interval a page at a time [L-8].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import rasputin.client.internal.KvProto;

/**
 * The entries of an interval, in the order of their keys. Each page is a call with a timeout of its
 * own, so the reader may take as long as it likes.
 */
public final class Scan extends Cursor<Entry> {
  private static final Method<KvProto.ScanResponse> SCAN =
      Method.of("kv.v1.KvService/Scan", KvProto.ScanResponse.parser());
  private static final int PAGE_BYTES = 4 << 20;
  private static final Duration HOLD = Duration.ofMinutes(10);
  private static final long PROLONG_NANOS = TimeUnit.MINUTES.toNanos(1);

  private final KvProto.ScanRequest.Builder request;
  /** This is null unless the scan keeps a snapshot readable. */
  private final Snapshot held;
  private final long at;
  private Stopwatch sinceHeld;
  private long remaining;
  private Work<PageCall.Page<KvProto.ScanResponse>> page;
  private Failure refusal;
  private boolean answered;
  private boolean ofOneInstant;

  private Scan(Caller caller, KvProto.ScanRequest.Builder request, Snapshot held) {
    super(caller);
    this.request = request;
    this.held = held;
    sinceHeld = caller.cluster().startStopwatch();
    at = request.getAt();
    remaining = request.getLimit();
  }

  static Scan open(Caller caller, KeyRange range, ScanOptions options) {
    var request = options.request.toBuilder()
        .setCollection(caller.collection())
        .setStart(range.start().raw)
        .setEnd(range.end().raw);
    Snapshot held = null;
    if (request.getSnapshot() && !range.isEmpty()) {
      if (request.getAt() != 0) {
        throw Limits.invalid("a scan cannot both take a snapshot and read at a version");
      }
      Snapshot wanted = Snapshot.of(range).hold(HOLD);
      request.setSnapshot(false).setAt(caller.await(() -> wanted.start(caller)));
      held = wanted.prolong(request.getAt());
    }
    Scan scan = new Scan(caller, request, held);
    if (!range.isEmpty()) {
      scan.askForPage();
    }
    return scan;
  }

  /** Returns the version of the state that the scan shows, if it has a snapshot or a version. */
  public OptionalLong version() {
    return Entry.ifSet(at);
  }

  /** Tells whether one response has covered all that an ascending scan has read. */
  boolean isOfOneInstant() {
    return ofOneInstant;
  }

  @Override
  List<Entry> fetch() {
    if (refusal != null) {
      throw refusal.toException();
    }
    if (page == null) {
      return null;
    }
    PageCall.Page<KvProto.ScanResponse> got = page.await();
    page = null;
    List<Entry> entries = new ArrayList<>();
    for (KvProto.ScanResponse response : got.responses()) {
      // A node sends no response for an empty range, so even the only one may cover just a part.
      ofOneInstant = !answered && response.getCovered().getStart().equals(request.getStart());
      answered = true;
      for (KvProto.KeyValue row : response.getRowsList()) {
        ByteString value = request.getKeysOnly() ? null : row.getValue();
        entries.add(
            new Entry(row.getKey(), value, row.getVersion(), row.getExpires(), row.getLeaseId()));
      }
    }
    remaining -= entries.size();
    if (remaining > 0 && (!got.complete() || entries.size() >= request.getLimit())) {
      refusal = got.refusal();
      goOn(entries, got.responses().get(got.responses().size() - 1));
    }
    return entries;
  }

  private void goOn(List<Entry> entries, KvProto.ScanResponse last) {
    if (!entries.isEmpty()) {
      ByteString key = entries.get(entries.size() - 1).key().raw;
      moveTo(request.getReverse() ? key : KeyRange.after(key));
    }
    if (last.getRowsCount() == 0 && advances(last, request)) {
      moveTo(last.getResumeKey());
    }
    KeyRange rest = new KeyRange(new Bytes(request.getStart()), new Bytes(request.getEnd()));
    if ((request.getReverse() || !rest.start().isEmpty()) && !rest.isEmpty() && refusal == null) {
      askForPage();
    }
  }

  private void moveTo(ByteString bound) {
    if (request.getReverse()) {
      request.setEnd(bound);
    } else {
      request.setStart(bound);
    }
  }

  private void askForPage() {
    var next = request.setLimit(Math.min(remaining, request.getPageRowsMax())).build();
    ToIntFunction<KvProto.ScanResponse> weigh = response -> weight(response, next);
    Supplier<Work<PageCall.Page<KvProto.ScanResponse>>> call =
        () -> new PageCall<>(caller, SCAN, next, weigh, PAGE_BYTES).start();
    if (held != null && sinceHeld.elapsedNanos() >= PROLONG_NANOS) {
      sinceHeld = caller.cluster().startStopwatch();
      page = track(held.start(caller).then(version -> call.get()));
    } else {
      page = track(call.get());
    }
  }

  private static boolean advances(
      KvProto.ScanResponse response, KvProto.ScanRequestOrBuilder asked) {
    Bytes key = new Bytes(response.getResumeKey());
    return asked.getReverse()
        ? !key.isEmpty() && new KeyRange(Bytes.EMPTY, new Bytes(asked.getEnd())).contains(key)
        : key.compareTo(new Bytes(asked.getStart())) > 0;
  }

  /** A response without rows has some weight if it takes the scan further. */
  private static int weight(KvProto.ScanResponse response, KvProto.ScanRequest asked) {
    int bytes = advances(response, asked) ? 1 : 0;
    for (KvProto.KeyValue row : response.getRowsList()) {
      bytes += row.getKey().size() + row.getValue().size();
    }
    return bytes;
  }
}
