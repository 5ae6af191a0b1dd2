// Keeps all reads of one run of a transaction at one state of the store [L-31].

package rasputin.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.TxnProto;

/** Lets the cluster check the earlier reads with each further one. One thread uses it at a time. */
final class Reads {
  private final Turn turn;
  private final List<Condition> all = new ArrayList<>();
  /** The summary stands for this many of the first reads. */
  private int summarised;
  private List<TxnProto.Comparison> summary = List.of();
  private boolean lost;

  Reads(Turn turn) {
    this.turn = turn;
  }

  List<Condition> all() {
    return all;
  }

  /** Tells whether a read was found out of date, which ends the run. */
  boolean areLost() {
    return lost;
  }

  RasputinException conflict() {
    return turn.conflict("others have changed what this run has read; "
        + "let this exception leave the transaction's function, which then runs again");
  }

  /** Reads a key that names its collection, as the first read of the run. */
  Optional<Entry> getFirst(Caller caller, GetOperation get) {
    Optional<Entry> entry = new KeyCollection(caller).execute(get);
    add(get, entry);
    return entry;
  }

  /** Reads different keys, which name their collections, with one call. */
  List<Optional<Entry>> get(Caller caller, List<GetOperation> gets) {
    TxnProto.CommitResponse response =
        check(caller.via(gets.get(0).leader(caller)), Commit.when().then(gets));
    List<KvProto.BatchResult> results = response.getResultsList();
    if (results.size() != gets.size() || !results.stream().allMatch(KvProto.BatchResult::hasGet)) {
      throw Failure.bare(Code.INTERNAL, "the node has not answered a get; report this fault")
          .toException();
    }
    List<Optional<Entry>> entries = new ArrayList<>(gets.size());
    for (int i = 0; i < gets.size(); i++) {
      entries.add(gets.get(i).resultOf(results.get(i)));
      add(gets.get(i), entries.get(i));
    }
    note(response, all.size());
    return entries;
  }

  private void add(GetOperation get, Optional<Entry> entry) {
    Bytes key = new Bytes(get.key());
    Condition read =
        entry.isEmpty() ? Condition.absent(key) : Condition.hasVersion(key, entry.get().version());
    all.add(read.in(get.collection));
  }

  /** Takes the parts of a scanned interval. This must succeed before the function sees the rows. */
  void addScan(Caller caller, List<Condition> parts, boolean ofOneInstant) {
    if (!all.isEmpty() || !ofOneInstant) {
      note(check(caller, Commit.when(parts)), all.size() + parts.size());
    }
    parts.forEach(part -> all.add(part.in(caller.collection())));
  }

  /** Takes a success that covers this many reads. */
  private void note(TxnProto.CommitResponse response, int count) {
    summary = response.getSummaryList();
    summarised = summary.isEmpty() ? 0 : count;
  }

  /** Runs a step behind the earlier reads, and returns only a success. */
  private TxnProto.CommitResponse check(Caller caller, Commit step) {
    while (true) {
      var request = TxnProto.CommitRequest.newBuilder()
          .setWithinRun(true).setTurn(turn.granted()).addAllComparisons(summary);
      all.subList(summarised, all.size()).forEach(read -> request.addComparisons(read.encode("")));
      request.mergeFrom(step.request(caller.collection()).build());
      var response = caller.await(() -> Commit.call(caller, request.build(), turn).start());
      if (response.getSuccess()) {
        return response;
      }
      if (response.getFailedComparison() >= summary.size()) {
        turn.noteAnswer(response);
        lost = true;
        throw conflict();
      }
      summary = List.of();
      summarised = 0;
    }
  }
}
