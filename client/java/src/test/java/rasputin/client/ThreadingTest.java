// Checks cancellation, closing, and where a user's code runs.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Any;
import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.ChangeProto;
import rasputin.client.internal.ErrorProto;
import rasputin.client.internal.ErrorProto.ErrorDetail;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.LeaseProto;
import rasputin.client.internal.StatusProto;

@Timeout(120)
class ThreadingTest {
  private FakeNode node;
  private RasputinClient client;

  @BeforeEach
  void connect() throws IOException {
    node = new FakeNode();
    Duration patience = Duration.ofMinutes(5);
    client = RasputinClient.builder()
        .endpoints(node.address()).timeout(patience).attemptTimeout(patience).build();
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void endingAFutureInAnyWayEndsItsCall() throws InterruptedException {
    List<Consumer<CompletableFuture<?>>> ways = List.of(
        future -> future.cancel(false), future -> future.orTimeout(1, TimeUnit.MILLISECONDS));
    for (Consumer<CompletableFuture<?>> way : ways) {
      CompletableFuture<?> future = client.async().get("k");
      node.requests.acquire();
      way.accept(future);
      node.cancellations.acquire();
    }
  }

  @Test
  void anInterruptedWriteIsUnknownAndTheThreadStaysInterrupted() throws InterruptedException {
    Thread caller = Thread.currentThread();
    CompletableFuture.runAsync(() -> {
      node.requests.acquireUninterruptibly();
      caller.interrupt();
    });
    assertThrows(RasputinException.OutcomeUnknown.class, () -> client.set("k", "v"));
    assertThrows(RasputinException.Cancelled.class, () -> client.set("k", "v"));
    assertTrue(Thread.interrupted());
    node.cancellations.acquire();
  }

  @Test
  void aContinuationMayWaitForALaterResultOfTheSameMessage() {
    CompletableFuture<Void> attached = new CompletableFuture<>();
    node.stream("KvService/Pipeline", KvProto.PipelineRequest.parser(), (request, call) -> {
      attached.join();
      call.sendMessage(answerAll(request));
    });
    CountDownLatch all = new CountDownLatch(20);
    try (Pipeline pipeline = client.pipeline()) {
      var continuations = Stream.generate(() -> pipeline.get("k").thenRun(() -> {
        all.countDown();
        awaitUninterruptibly(all);
        pipeline.get("k").join();
        pipeline.flush();
      })).limit(20).toList();
      attached.complete(null);
      continuations.forEach(CompletableFuture::join);
    }
  }

  @Test
  void aCancelledContextOfTheCallerStopsNeitherCallsNorRenewals() throws Exception {
    Semaphore renewals = new Semaphore(0);
    node.unary("LeaseService/Grant", LeaseProto.GrantRequest.parser(),
        request -> LeaseProto.GrantResponse.newBuilder().setLeaseId(-3).build());
    node.unary("LeaseService/KeepAlive", LeaseProto.KeepAliveRequest.parser(), request -> {
      renewals.release();
      return LeaseProto.KeepAliveResponse.getDefaultInstance();
    });
    Context.CancellableContext context = Context.current().withCancellation();
    context.cancel(null);
    Lease lease = context.call(() -> client.leases().grant(Duration.ofSeconds(3)));
    renewals.acquire();
    assertEquals(-3, lease.id());
  }

  @Test
  void closingEndsCallsCursorsPipelinesLeasesAndThreads() throws InterruptedException {
    node.stream("ChangeService/Subscribe", ChangeProto.SubscribeRequest.parser(), (request, call) ->
        call.sendMessage(FakeNode.mark(1).build()));
    node.unary("LeaseService/Grant", LeaseProto.GrantRequest.parser(),
        request -> LeaseProto.GrantResponse.newBuilder().setLeaseId(1).build());
    Lease lease = client.leases().grant(Duration.ofHours(1));
    Cursor<ChangeBatch> changes = client.subscribe(KeyRange.all(), SubscribeOptions.fromNow());
    var reader = CompletableFuture.runAsync(() -> changes.forEach(batch -> {}));
    var write = client.async().set("k", "v");
    var pipelined = client.pipeline().set("k", "v");
    node.requests.acquire(4);
    assertTrue(ownThreads().allMatch(Thread::isDaemon));

    // Without the interrupt, closing would wait for the pipeline.
    Thread.currentThread().interrupt();
    assertThrows(RasputinException.OutcomeUnknown.class, client::close);
    assertTrue(Thread.interrupted());
    assertInstanceOf(RasputinException.Cancelled.class, errorOf(reader));
    assertInstanceOf(RasputinException.OutcomeUnknown.class, errorOf(write));
    assertInstanceOf(RasputinException.OutcomeUnknown.class, errorOf(pipelined));
    assertInstanceOf(RasputinException.Cancelled.class, errorOf(client.async().set("k", "v")));
    assertInstanceOf(RasputinException.Cancelled.class, errorOf(client.pipeline().get("k")));
    lease.whenLost().join();
    for (Thread thread : ownThreads().toList()) {
      thread.join();
    }
  }

  @Test
  void closingTheClientLetsItsPipelineFinish() {
    node.stream("KvService/Pipeline", KvProto.PipelineRequest.parser(),
        (request, call) -> call.sendMessage(answerAll(request)));
    Pipeline pipeline = client.pipeline();
    var futures = Stream.generate(() -> pipeline.get("k")).limit(1000).toList();
    client.close();
    futures.forEach(CompletableFuture::join);
  }

  @Test
  void anotherThreadEndsAnIterationByClosingIt() throws InterruptedException {
    Scan scan = client.scan(KeyRange.all());
    var reader = CompletableFuture.supplyAsync(() -> scan.stream().count());
    node.requests.acquire();
    scan.close();
    assertEquals(0, reader.join());
    node.cancellations.acquire();
  }

  @Test
  void aFullPipelineMakesItsUserWait() throws InterruptedException {
    Pipeline pipeline = client.pipeline();
    var oldest = pipeline.get("k");
    IntStream.range(1, 4096).forEach(index -> pipeline.get("k"));
    Thread.currentThread().interrupt();
    assertInstanceOf(RasputinException.Cancelled.class, errorOf(pipeline.get("k")));
    assertTrue(Thread.interrupted());
    Thread user = new Thread(() -> pipeline.get("k"));
    user.start();
    oldest.cancel(false);
    user.join();
    Thread.currentThread().interrupt();
    assertThrows(RasputinException.Cancelled.class, client::close);
    assertTrue(Thread.interrupted());
  }

  @Test
  void anErrorWithLargeTrailersKeepsItsReason() {
    var detail = ErrorDetail.newBuilder().setReason(ErrorProto.ErrorReason.ERROR_REASON_NOT_FOUND);
    var status = StatusProto.Status.newBuilder().setMessage("x".repeat(20_000))
        .addDetails(Any.pack(detail.build()));
    node.stream("KvService/Get", KvProto.GetRequest.parser(), (request, call) -> {
      Metadata trailers = new Metadata();
      trailers.put(Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER),
          status.build().toByteArray());
      call.close(Status.NOT_FOUND, trailers);
    });
    var error = assertThrows(RasputinException.NotFound.class, () -> client.get("k"));
    assertEquals(Optional.of(Reason.NOT_FOUND), error.reason());
  }

  private static KvProto.PipelineResponse answerAll(KvProto.PipelineRequest request) {
    var response = KvProto.PipelineResponse.newBuilder();
    request.getOperationsList().forEach(operation -> response.addResultsBuilder()
        .setId(operation.getId())
        .setGet(KvProto.GetResponse.getDefaultInstance()));
    return response.build();
  }

  private static void awaitUninterruptibly(CountDownLatch latch) {
    try {
      latch.await();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  private static Throwable errorOf(CompletableFuture<?> future) {
    return assertThrows(CompletionException.class, future::join).getCause();
  }

  private static Stream<Thread> ownThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().startsWith("rasputin-"));
  }
}
