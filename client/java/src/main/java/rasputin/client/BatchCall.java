// A batch with its repeats.

package rasputin.client;

import java.util.Arrays;
import java.util.List;
import rasputin.client.internal.KvProto;

/** Sends a batch again while an operation may be repeated. Each keeps its first success. */
final class BatchCall extends UnaryCall<KvProto.BatchResponse, Results> {
  static final Method<KvProto.BatchResponse> BATCH =
      Method.of("kv.v1.KvService/Batch", KvProto.BatchResponse.parser());

  private final List<Operation<?>> operations;
  private final KvProto.BatchResult[] successes;
  /** For each operation, this is its own error in the last answer that had one. */
  private final Failure[] failures;
  private final boolean[] mayBeExecuted;
  private boolean answered;
  private boolean failedAsWhole;

  private BatchCall(Caller caller, List<Operation<?>> operations, KvProto.BatchRequest request) {
    super(caller, BATCH, request.hasRequestId(), request, null);
    this.operations = operations;
    successes = new KvProto.BatchResult[operations.size()];
    failures = new Failure[operations.size()];
    mayBeExecuted = new boolean[operations.size()];
  }

  static Work<Results> start(Caller caller, List<? extends Operation<?>> given) {
    List<Operation<?>> operations = List.copyOf(given);
    KvProto.BatchRequest request = request(caller.collection(), operations);
    if (operations.isEmpty()) {
      return Work.done(new Results(operations, List.of(), new RasputinException[0]));
    }
    if (operations.stream().noneMatch(Operation::writes)) {
      return new BatchCall(caller, operations, request).start();
    }
    return caller.numbered(operations.size(),
        id -> new BatchCall(caller, operations, request.toBuilder().setRequestId(id).build()));
  }

  static KvProto.BatchRequest request(String collection, List<Operation<?>> operations) {
    Limits.batch(operations.size());
    var request = KvProto.BatchRequest.newBuilder().setCollection(collection);
    for (Operation<?> operation : operations) {
      operation.checkAsPart();
      if (operation instanceof SetOperation set && set.request.getLeaseId() != 0) {
        throw takesNoLease();
      }
      if (!operation.collectionOr(collection).equals(collection)) {
        throw Limits.invalid("a batch stays within its collection; use a commit or a pipeline");
      }
      if (operation instanceof SetOperation set && set.request.getDurabilityValue() != 0) {
        request.setDurability(set.request.getDurability());
      }
      if (operation instanceof GetOperation get && get.request.getConsistencyValue() != 0) {
        request.setConsistency(get.request.getConsistency())
            .addOperations(get.with(get.request.toBuilder().clearConsistency()).inBatch());
      } else {
        request.addOperations(operation.inBatch());
      }
    }
    return Limits.request(request.build());
  }

  static RasputinException takesNoLease() {
    return Limits.invalid(
        "a batch cannot check a lease; use a single call, a pipeline, or a set in a commit");
  }

  @Override
  void answered(KvProto.BatchResponse response) {
    if (response.getResultsCount() != successes.length) {
      failed(Failure.bare(Code.INTERNAL, "the node has not answered each operation"));
      return;
    }
    answered = true;
    failedAsWhole = false;
    Failure decisive = null;
    for (int i = 0; i < successes.length; i++) {
      KvProto.BatchResult result = response.getResults(i);
      if (successes[i] == null && result.hasError()) {
        failures[i] = Failure.of(result.getError());
        decisive = judge(i, decisive);
      } else if (successes[i] == null) {
        successes[i] = result;
        if (operations.get(i).writes()) {
          repeats.noteWrite(exchange.route);
        }
      }
    }
    if (decisive == null) {
      succeed(results());
    } else {
      retry(decisive);
    }
  }

  @Override
  void failed(Failure failure) {
    failedAsWhole = true;
    if (exchange.isConnected() && Verdict.of(failure).unknown()) {
      Arrays.fill(mayBeExecuted, true);
    }
    retry(failure);
  }

  @Override
  void giveUp() {
    if (answered) {
      complete(results());
    } else {
      super.giveUp();
    }
  }

  /** An aborted batch has an unknown outcome if an earlier answer has shown any write. */
  @Override
  void aborted(RasputinException error) {
    boolean written = answered && operations.stream().anyMatch(Operation::writes);
    super.aborted(written ? repeats.last().toException(true) : error);
  }

  /** Returns the failure that decides on the repeat: the one with the longest advice. */
  private Failure judge(int index, Failure decisive) {
    Failure failure = failures[index];
    Verdict verdict = Verdict.of(failure);
    mayBeExecuted[index] |= verdict.unknown();
    if (verdict.unknown()) {
      repeats.note(failure, exchange.route, true);
    }
    if (verdict.moveOn()) {
      caller.cluster().moveOn(exchange.route);
    }
    boolean first = decisive == null || failure.retryAfterNanos() > decisive.retryAfterNanos();
    return verdict.repeat() != Verdict.Repeat.NO && first ? failure : decisive;
  }

  private Results results() {
    RasputinException[] errors = new RasputinException[successes.length];
    for (int i = 0; i < errors.length; i++) {
      if (successes[i] == null) {
        boolean own = !failedAsWhole || Verdict.of(failures[i]).repeat() == Verdict.Repeat.NO;
        Failure last = own ? failures[i] : repeats.last();
        errors[i] = last.toException(mayBeExecuted[i] && operations.get(i).writes());
      }
    }
    return new Results(operations, Arrays.asList(successes), errors);
  }
}
