// Covers what the scenarios cannot see of caches, producers, locks and members.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.LeaseProto;
import rasputin.client.internal.LockProto;
import rasputin.client.internal.LogProto;

class RecipesTest {
  @Test
  void aCacheFreesWhatHasExpiredButNotWhatWasRenewed() {
    CacheState state = new CacheState();
    state.apply(new ChangeBatch(List.of(set("a", 5), set("b", 5), set("c", 9)), 1, "p1"));
    state.apply(new ChangeBatch(List.of(set("b", 0)), 8, "p8"));
    assertEquals(Set.of(Bytes.of("b"), Bytes.of("c")), state.entries.keySet());
    assertEquals(2 * 129, state.bytes);
  }

  @Test
  void aFullProducerWaitsAndAnInterruptLeavesItsRecordsUnknown() throws IOException {
    try (FakeNode node = new FakeNode();
        RasputinClient client = RasputinClient.connect(node.address())) {
      var producer = client.logs("l").withTimeout(Duration.ofHours(1)).stream("s").producer();
      LogRecord large = LogRecord.of(Bytes.EMPTY, Bytes.of(new byte[1 << 20]));
      for (int i = 0; i < 16; i++) {
        producer.send(large);
      }
      Thread.currentThread().interrupt();
      assertThrows(RasputinException.Cancelled.class, () -> producer.send(large));
      assertThrows(RasputinException.OutcomeUnknown.class, producer::flush);
      assertThrows(RasputinException.OutcomeUnknown.class, client::close);
    }
    assertTrue(Thread.interrupted());
  }

  @Test
  void aBatchDoesNotDropTheLeaseOfACompareAndSet() {
    var cas = Operation.compareAndSet("k", Expected.absent(), "v").lease(1);
    assertThrows(RasputinException.InvalidArgument.class, cas::inBatch);
  }

  @Test
  void anInterruptedWaiterRevokesItsLease() throws IOException {
    try (FakeNode node = new FakeNode(); RasputinClient client = patient(node)) {
      List<Long> revoked = serveLeases(node);
      Thread waiter = Thread.currentThread();
      node.stream("LockService/Acquire", LockProto.AcquireRequest.parser(),
          (request, call) -> waiter.interrupt());
      assertThrows(RasputinException.Cancelled.class, () -> client.lock("k"));
      assertTrue(Thread.interrupted());
      assertEquals(List.of(1L), revoked);
    }
  }

  @Test
  void aLockIsLostWhenItsWatchIsRefusedForGood() throws IOException, InterruptedException {
    try (FakeNode node = new FakeNode(); RasputinClient client = patient(node)) {
      serveLeases(node);
      node.unary("LockService/Acquire", LockProto.AcquireRequest.parser(),
          request -> LockProto.AcquireResponse.newBuilder().setAcquired(true).setToken(1).build());
      node.stream("KvService/Get", KvProto.GetRequest.parser(), (request, call) ->
          FakeNode.refuse(call, Code.PERMISSION_DENIED, Reason.PERMISSION_DENIED));
      var options = LockOptions.defaults().timeToLive(Duration.ofHours(1));
      assertTrue(client.lock(Bytes.of("k"), options).awaitLoss(Duration.ofMinutes(1)));
    }
  }

  @Test
  void aMemberLeavesWithTheMarksOfAllButItsLastDelivery() throws IOException {
    try (FakeNode node = new FakeNode(); RasputinClient client = patient(node)) {
      List<Long> revoked = serveLeases(node);
      List<LogProto.PollRequest> polls = new CopyOnWriteArrayList<>();
      var first = LogProto.Progress.newBuilder().setClaim(7).setNextOffset(1).build();
      node.unary("LogService/Poll", LogProto.PollRequest.parser(), request -> {
        polls.add(request);
        var response = LogProto.PollResponse.newBuilder();
        response.addDeliveriesBuilder().setProgress(first);
        response.addDeliveriesBuilder().setProgress(first.toBuilder().setPartition(1));
        return response.build();
      });
      var options = MemberOptions.defaults().timeToLive(Duration.ofHours(1));
      try (Cursor<Delivery> member = client.logs("l").stream("s").member("g", options)) {
        assertEquals(0, member.iterator().next().partition());
        assertEquals(1, member.iterator().next().partition());
      }
      assertTrue(polls.get(1).getLeaving());
      assertEquals(List.of(first), polls.get(1).getProcessedList());
      assertEquals(List.of(1L), revoked);
    }
  }

  @Test
  void aParallelStreamOfAMemberDoesNotReadAhead() throws IOException {
    try (FakeNode node = new FakeNode(); RasputinClient client = patient(node)) {
      serveLeases(node);
      List<LogProto.PollRequest> polls = new CopyOnWriteArrayList<>();
      node.unary("LogService/Poll", LogProto.PollRequest.parser(), request -> {
        polls.add(request);
        var response = LogProto.PollResponse.newBuilder();
        response.addDeliveriesBuilder().getProgressBuilder().setClaim(7).setNextOffset(1);
        return response.build();
      });
      var options = MemberOptions.defaults().timeToLive(Duration.ofHours(1));
      try (Cursor<Delivery> member = client.logs("l").stream("s").member("g", options)) {
        assertTrue(member.stream().parallel().anyMatch(delivery -> true));
        assertEquals(1, polls.size());
      }
    }
  }

  @Test
  void aCancelledTransactionLeavesItsDeliveryUnconfirmed() throws IOException {
    try (FakeNode node = new FakeNode(); RasputinClient client = patient(node)) {
      serveLeases(node);
      List<LogProto.Progress> confirmed = new CopyOnWriteArrayList<>();
      node.unary("LogService/Poll", LogProto.PollRequest.parser(), request -> {
        confirmed.addAll(request.getProcessedList());
        var response = LogProto.PollResponse.newBuilder();
        response.addDeliveriesBuilder().getProgressBuilder().setClaim(7).setNextOffset(1);
        return response.build();
      });
      var options = MemberOptions.defaults().timeToLive(Duration.ofHours(1));
      try (Cursor<Delivery> member = client.logs("l").stream("s").member("g", options)) {
        member.iterator().next();
        Thread.currentThread().interrupt();
        assertThrows(RasputinException.Cancelled.class,
            () -> client.inTransaction(transaction -> transaction.get("k")));
        assertTrue(Thread.interrupted());
        member.iterator().next();
        CompletableFuture<Void> late = new CompletableFuture<>();
        assertTrue(client.async().inTransaction(transaction -> late.join()).cancel(true));
        member.iterator().next();
        late.complete(null);
      }
      assertEquals(List.of(), confirmed);
    }
  }

  @Test
  void closingReportsATransactionThatAnUnreadTimerHasEnded() throws IOException {
    CompletableFuture<Void> late = new CompletableFuture<>();
    try (FakeNode node = new FakeNode()) {
      RasputinClient client = patient(node);
      client.async().inTransaction(transaction -> late.join()).orTimeout(1, TimeUnit.MILLISECONDS);
      assertThrows(RasputinException.OutcomeUnknown.class, client::close);
    } finally {
      late.complete(null);
    }
  }

  private static RasputinClient patient(FakeNode node) {
    return RasputinClient.builder().endpoints(node.address()).timeout(Duration.ofMinutes(1))
        .attemptTimeout(Duration.ofMinutes(1)).build();
  }

  /** Returns the list to which the node adds the leases that are revoked. */
  private static List<Long> serveLeases(FakeNode node) {
    AtomicLong last = new AtomicLong();
    List<Long> revoked = new CopyOnWriteArrayList<>();
    node.unary("LeaseService/Grant", LeaseProto.GrantRequest.parser(), request ->
        LeaseProto.GrantResponse.newBuilder().setLeaseId(last.incrementAndGet()).build());
    node.unary("LeaseService/Revoke", LeaseProto.RevokeRequest.parser(), request -> {
      revoked.add(request.getLeaseId());
      return LeaseProto.RevokeResponse.getDefaultInstance();
    });
    return revoked;
  }

  private static Change set(String key, long expires) {
    return new Change(Bytes.of(key), 1, false, Optional.of(Bytes.EMPTY), Entry.ifSet(expires),
        OptionalLong.empty(), Bytes.EMPTY, false, Entry.ifSet(0), Optional.empty());
  }
}
