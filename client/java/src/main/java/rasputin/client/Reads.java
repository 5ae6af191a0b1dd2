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

  static RasputinException conflict() {
    return Failure.of(Code.ABORTED, Reason.CONFLICT, "others have changed what this run has read; "
        + "let this exception leave the transaction's function, which then runs again")
        .toException();
  }

  Optional<Entry> get(Caller caller, Bytes key) {
    GetOperation get = Operation.get(key);
    Optional<Entry> entry;
    if (all.isEmpty()) {
      entry = new KeyCollection(caller).execute(get);
    } else {
      TxnProto.CommitResponse response =
          check(caller.via(get.leader(caller)), Commit.when().then(get));
      KvProto.BatchResult result = response.getResultsCount() == 1
          ? response.getResults(0)
          : KvProto.BatchResult.getDefaultInstance();
      if (!result.hasGet()) {
        throw Failure.bare(Code.INTERNAL, "the node has not answered a get; report this fault")
            .toException();
      }
      entry = get.resultOf(result);
      note(response, all.size() + 1);
    }
    Condition read =
        entry.isEmpty() ? Condition.absent(key) : Condition.hasVersion(key, entry.get().version());
    all.add(read.in(caller.collection()));
    return entry;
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
