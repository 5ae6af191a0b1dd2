// Tests what the shared scenarios cannot see of transactions and their options.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.grpc.Metadata;
import io.grpc.Status;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectOutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.TxnProto;

@Timeout(120)
class TransactionsTest {
  private final AtomicReference<Instant> now = new AtomicReference<>(Instant.now());
  private FakeNode node;
  private RasputinClient client;

  @BeforeEach
  void connect() throws IOException {
    node = new FakeNode();
    Duration patience = Duration.ofMinutes(1);
    client = RasputinClient.builder().endpoints(node.address())
        .timeout(patience).attemptTimeout(patience).build(now::get);
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void aBurstOfCommitsWaitsUnsent() throws InterruptedException {
    var released = new CompletableFuture<Void>();
    node.stream("TxnService/Commit", TxnProto.CommitRequest.parser(),
        (request, call) -> released.thenRun(() -> {
          call.sendMessage(TxnProto.CommitResponse.newBuilder().setSuccess(true).build());
          call.close(Status.OK, new Metadata());
        }));
    Commit commit = Commit.when().then(Operation.set("k", "v"));
    var burst = Stream.generate(() -> client.async().commit(commit))
        .limit(Gate.PLACES + 100).toList();
    node.requests.acquire(Gate.PLACES);
    assertThrows(RasputinException.Unavailable.class,
        () -> client.withTimeout(Duration.ofMillis(20)).commit(commit));
    assertEquals(0, node.requests.availablePermits());
    released.complete(null);
    burst.forEach(CompletableFuture::join);
  }

  @Test
  void aReadOnlyTransactionProlongsItsSnapshot() {
    List<Long> asked = new CopyOnWriteArrayList<>();
    node.unary("KvService/Get", KvProto.GetRequest.parser(),
        request -> KvProto.GetResponse.getDefaultInstance());
    node.unary("TxnService/Snapshot", TxnProto.SnapshotRequest.parser(), request -> {
      asked.add(request.getAt());
      return TxnProto.SnapshotResponse.newBuilder().setVersion(7).build();
    });
    client.useTransaction(TransactionOptions.defaults().readOnly(), transaction -> {
      now.set(now.get().plusSeconds(20));
      transaction.get("a");
      transaction.get("b");
    });
    assertEquals(List.of(0L, 7L), asked);
  }

  @Test
  void eachReadOfALostRunNamesTheKeyAndTheExceptionStaysSerializable() throws IOException {
    var lost = TxnProto.CommitResponse.newBuilder();
    lost.getConflictBuilder().setCollection("shop").setKey(Bytes.of("secret").raw);
    node.unary("TxnService/Commit", TxnProto.CommitRequest.parser(), request -> lost.build());
    List<RasputinException> errors = new CopyOnWriteArrayList<>();
    client.useTransaction(transaction -> {
      while (errors.size() < 2) {
        errors.add(assertThrows(RasputinException.Conflict.class, () -> transaction.getMany("k")));
      }
    });
    var expected = new ConflictKey("shop", Bytes.of("secret"), Optional.empty());
    for (RasputinException error : List.of(errors.get(0), errors.get(1).copy())) {
      assertEquals(Optional.of(expected), error.conflict());
      var bytes = new ByteArrayOutputStream();
      try (var out = new ObjectOutputStream(bytes)) {
        out.writeObject(error);
      }
      assertFalse(bytes.toString(StandardCharsets.ISO_8859_1).contains("secret"));
    }
  }

  @Test
  void anIdempotencyKeyOrAKeptExpiryIsNeverDropped() {
    SetOperation set = Operation.set("k", "v");
    SetOperation named = set.idempotencyKey("order");
    var cas = Operation.compareAndSet("k", Expected.absent(), "v");
    Stream.<Executable>of(
        () -> set.idempotencyKey(""),
        () -> client.execute(set.keepExpiry().lease(1)),
        () -> client.batch(List.of(named)),
        () -> client.batch(List.of(cas.lease(1))),
        () -> client.batch(List.of(set.lease(1))),
        () -> client.commit(Commit.when().then(Operation.delete("k").idempotencyKey("order"))),
        () -> client.useTransaction(t -> t.add(Operation.add("k", 1).idempotencyKey("order"))),
        () -> TransactionOptions.defaults().idempotencyKey("order").readOnly())
        .forEach(call -> assertThrows(RasputinException.InvalidArgument.class, call));
  }

  @Test
  void aRefusedGetDoesNotFailTheOneThatSharesItsCall() {
    List<Integer> sizes = new CopyOnWriteArrayList<>();
    node.stream("TxnService/Commit", TxnProto.CommitRequest.parser(), (request, call) -> {
      sizes.add(request.getOperationsCount());
      if (request.getOperationsList().stream().anyMatch(one -> !one.getCollection().isEmpty())) {
        FakeNode.refuse(call, Code.PERMISSION_DENIED, Reason.PERMISSION_DENIED);
        return;
      }
      var response = TxnProto.CommitResponse.newBuilder().setSuccess(true);
      response.addResultsBuilder().getGetBuilder().setFound(true).setVersion(1);
      call.sendMessage(response.build());
      call.close(Status.OK, new Metadata());
    });
    RunValues values = new RunValues(new Reads(new Turn(System.nanoTime())), place -> false);
    var own = new RunValues.Place("", Bytes.of("k"));
    var found = values.announcing(List.of(new RunValues.Place("secret", Bytes.of("k"))), () -> {
      values.load(client.caller, List.of(own), false);
      return values.of(own);
    });
    assertEquals(Optional.of(Bytes.EMPTY), found);
    assertEquals(List.of(2, 1), sizes);
  }
}
