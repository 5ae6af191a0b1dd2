// Reads an interval on one stream, and goes on after a break [L-8].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.lang.ref.Cleaner;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import rasputin.client.internal.KvProto;

/**
 * The entries of an interval at one moment, in the order of their keys. The timeout applies to each
 * wait for the node, and not to the reader's own time. Until the scan ends or is closed, the
 * cluster keeps old values for it. It does so for a limited time while the reader pauses, after
 * which the scan fails with {@link Reason#HISTORY_GONE}.
 */
public final class Scan extends Cursor<Entry> {
  private static final Method<KvProto.ScanResponse> SCAN =
      Method.of("kv.v1.KvService/Scan", KvProto.ScanResponse.parser()).asLasting();
  /** This ends the calls of scans that the program has dropped. */
  private static final Cleaner DROPPED = Cleaner.create();

  private final KvProto.ScanRequest.Builder request;
  private final boolean ofOneMoment;
  /** This is null once the last response has come. */
  private StreamCall<KvProto.ScanResponse> call;
  private volatile Cleaner.Cleanable ending;
  /** The present call has not given a response yet. */
  private boolean opening;
  /** These have come before the reader has asked, or this is null. */
  private List<Entry> early;
  /** The scan goes on behind this key, or else at the other one. At most one is set. */
  private ByteString lastKey;
  private ByteString resumeKey;
  private long remaining;
  /** The responses of a count have stood for this many keys. */
  private long counted;
  private long version;
  private boolean answered;
  private boolean ofOneInstant;

  private Scan(Caller caller, KvProto.ScanRequest.Builder request) {
    super(caller);
    this.request = request;
    ofOneMoment = !request.getEachPage() && request.getStalenessMaxMs() == 0;
    remaining = request.getLimit() == 0 ? Long.MAX_VALUE : request.getLimit();
    if (request.getCountOnly()) {
      request.clearLimit();
    }
    version = request.getAt();
  }

  static Scan open(Caller caller, KeyRange range, ScanOptions options) {
    return open(caller, range, options.request.toBuilder());
  }

  /** The node takes no limit for a count, so the library stops at that. */
  static long count(Caller caller, KeyRange range, ScanOptions options) {
    var request = options.request.toBuilder().setCountOnly(true).clearReverse().clearKeysOnly();
    try (Scan scan = open(caller, range, request)) {
      scan.forEach(none -> {});
      return scan.counted;
    }
  }

  private static Scan open(Caller caller, KeyRange range, KvProto.ScanRequest.Builder request) {
    Scan scan = new Scan(caller, request
        .setCollection(caller.collection())
        .setStart(range.start().raw)
        .setEnd(range.end().raw));
    if (!range.isEmpty()) {
      scan.begin(caller);
    }
    if (request.getSnapshot()) {
      scan.version();
    }
    return scan;
  }

  /**
   * Returns the version of the state that the scan shows, for which it may wait. It is empty if
   * each page has a moment of its own. Only with {@link ScanOptions#snapshot} does that version
   * stay readable after the scan.
   */
  public OptionalLong version() {
    if (ofOneMoment && version == 0 && !answered) {
      early = fetch();
    }
    return Entry.ifSet(version);
  }

  /** Tells whether one response has covered all that an ascending scan has read. */
  boolean isOfOneInstant() {
    return ofOneInstant;
  }

  @Override
  List<Entry> fetch() {
    if (early != null) {
      List<Entry> entries = early;
      early = null;
      return entries;
    }
    KvProto.ScanResponse response = call == null ? null : nextResponse();
    return response == null ? null : take(response);
  }

  @Override
  void cleanUp() {
    if (ending != null) {
      ending.clean();
    }
  }

  private void begin(Caller calling) {
    cleanUp();
    long patience = Math.min(caller.attemptTimeout(), caller.timeout());
    var started = new StreamCall<>(calling, SCAN, request.build(), patience, 1);
    call = started;
    opening = true;
    ending = DROPPED.register(this, () -> started.abort(Failure.CANCELLED));
    track(started.start());
  }

  /** Returns null if a broken call has left no key to read. */
  private KvProto.ScanResponse nextResponse() {
    if (!opening) {
      long began = System.nanoTime();
      StreamCall.Event<KvProto.ScanResponse> event = call.next().await();
      Failure failure = event.failure();
      if (failure == null) {
        return event.response();
      }
      if (!moveToRest()) {
        return null;
      }
      long pause = failure.retryAfterNanos();
      long left = began + caller.timeout() - System.nanoTime() - pause;
      if (Feed.isFinal(failure) || left <= 0) {
        throw failure.toException();
      }
      caller.cluster().outage.noteFailure(failure, Verdict.of(failure), System.nanoTime());
      track(Pause.of(caller.cluster(), pause)).await();
      begin(caller.withTimeout(Duration.ofNanos(left)));
    }
    KvProto.ScanResponse first = call.await();
    opening = false;
    return first;
  }

  private List<Entry> take(KvProto.ScanResponse response) {
    if (ofOneMoment && answered && response.getReadVersion() != version) {
      throw Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, Failure.UPGRADE_ADVICE
          + ": the node shows the pages of a scan at different moments").toException();
    }
    if (ofOneMoment) {
      version = response.getReadVersion();
    }
    // A node sends no response for an empty range, so even the only one may cover just a part.
    ofOneInstant = !answered && !request.getReverse()
        && response.getCovered().getStart().equals(request.getStart());
    answered = true;
    List<Entry> entries = new ArrayList<>(response.getRowsCount());
    for (KvProto.KeyValue row : response.getRowsList()) {
      ByteString value = request.getKeysOnly() ? null : row.getValue();
      entries.add(
          new Entry(row.getKey(), value, row.getVersion(), row.getExpires(), row.getLeaseId()));
    }
    lastKey = entries.isEmpty() ? null : entries.get(entries.size() - 1).key().raw;
    resumeKey = entries.isEmpty() ? response.getResumeKey() : null;
    long count = Math.min(response.getCount(), remaining);
    counted += count;
    remaining -= entries.size() + count;
    if (!response.getMore() || remaining <= 0) {
      call = null;
    }
    return entries;
  }

  /** Makes the request one for the rest of the scan, and tells whether any key is left. */
  private boolean moveToRest() {
    if (request.getReverse()) {
      request.setEnd(lastKey == null ? resumeKey : lastKey);
    } else {
      request.setStart(lastKey == null ? resumeKey : KeyRange.after(lastKey));
    }
    if (request.getLimit() != 0) {
      request.setLimit(remaining);
    }
    if (ofOneMoment) {
      request.setAt(version).clearSnapshot().clearAtLeastVersion().clearConsistency();
    }
    KeyRange rest = new KeyRange(new Bytes(request.getStart()), new Bytes(request.getEnd()));
    return !(request.getReverse() ? rest.end() : rest.start()).isEmpty() && !rest.isEmpty();
  }
}
