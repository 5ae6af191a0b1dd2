// Covers what the scenarios cannot see of [L-38] and [L-39].

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.KvProto;

@Timeout(120)
class PipelineTest {
  private final FakeNode node = new FakeNode();
  private final RasputinClient client = RasputinClient.builder().endpoints(node.address())
      .timeout(Duration.ofMinutes(1)).attemptTimeout(Duration.ofMinutes(1)).build();
  private final Pipeline pipeline = client.pipeline();
  /** For each operation that has arrived, this sends its result with an error or with null. */
  private final BlockingQueue<Consumer<Reason>> arrived = new LinkedBlockingQueue<>();

  PipelineTest() throws IOException {
    node.stream("KvService/Pipeline", KvProto.PipelineRequest.parser(), (request, call) ->
        request.getOperationsList().forEach(one -> arrived.add(reason -> {
          var response = KvProto.PipelineResponse.newBuilder();
          var result = response.addResultsBuilder().setId(one.getId());
          if (reason != null) {
            result.getErrorBuilder().setCode(Code.NOT_FOUND.ordinal())
                .setDetail(Failure.of(Code.NOT_FOUND, reason, "").detail());
          }
          call.sendMessage(response.build());
        })));
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void aCallbackThatCannotSeeTheErrorDoesNotReadIt() throws InterruptedException {
    pipeline.set("a", "v").thenRun(() -> {});
    pipeline.set("b", "v").thenRun(() -> {}).exceptionally(error -> null);
    pipeline.set("c", "v").whenComplete((result, error) -> {});
    pipeline.set("d", "v").getNow(null);
    answer(4, Reason.NOT_FOUND);
    String message = assertThrows(RasputinException.NotFound.class, pipeline::flush).getMessage();
    assertTrue(message.contains("; 1 further"), message);
    pipeline.close();
  }

  @Test
  void aTimerDoesNotReadTheError() throws InterruptedException {
    pipeline.set("a", "v").orTimeout(1, TimeUnit.HOURS);
    answer(1, Reason.NOT_FOUND);
    assertThrows(RasputinException.NotFound.class, pipeline::flush);
    pipeline.set("b", "v").orTimeout(1, TimeUnit.MILLISECONDS);
    assertThrows(RasputinException.class, pipeline::close);
  }

  @Test
  void theReaderOfAComposedFutureReadsTheInnerError() throws InterruptedException {
    var read = pipeline.set("a", "v").thenCompose(result -> pipeline.set("", "v"));
    var unread = pipeline.set("b", "v").thenCompose(result -> pipeline.set("", "v"));
    answer(2, null);
    while (!read.isDone() || !unread.isDone()) {
      Thread.sleep(1);
    }
    errorOf(read);
    var error = assertThrows(RasputinException.InvalidArgument.class, pipeline::close);
    assertFalse(error.getMessage().contains("further"), error.getMessage());
  }

  @Test
  void closingWaitsForTheOperationsThatContinuationsStart() throws Exception {
    Executor late = CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS);
    var chain = pipeline.set("a", "v").thenComposeAsync(result -> pipeline.set("b", "v"), late)
        .thenRunAsync(() -> pipeline.set("c", "v"), late);
    var closing = CompletableFuture.runAsync(pipeline::close);
    answer(3, null);
    closing.get();
    assertTrue(chain.isDone());
  }

  @Test
  void aContinuationThatClosesDoesNotWaitForItself() throws Exception {
    var closed = pipeline.set("a", "v").thenRun(pipeline::close).thenRun(client::close);
    answer(1, null);
    closed.get(Continuations.GRACE_NANOS, TimeUnit.NANOSECONDS);
  }

  @Test
  void errorsAreCountedBeyondThoseThatAreKept() {
    var futures = IntStream.range(0, 2000).mapToObj(number -> pipeline.set("", "v")).toList();
    futures.subList(0, 1990).forEach(PipelineTest::errorOf);
    var error = assertThrows(RasputinException.InvalidArgument.class, pipeline::close);
    assertTrue(error.getMessage().contains("; 9 further"), error.getMessage());
  }

  @Test
  void anUnknownOutcomeIsReportedFirstAndBarsItsKey() throws InterruptedException {
    pipeline.set("", "v");
    pipeline.set("k", "v");
    answer(1, Reason.SESSION_EXPIRED);
    assertThrows(RasputinException.OutcomeUnknown.class, pipeline::flush);
    assertInstanceOf(RasputinException.FailedPrecondition.class, errorOf(pipeline.get("k")));
  }

  @Test
  void aCancelledWriteBarsItsKeyOnlyIfItWasSent() throws InterruptedException {
    List<CompletableFuture<SetResult>> writes =
        IntStream.range(0, 4).mapToObj(number -> pipeline.set("k", "v")).toList();
    writes.get(1).cancel(false);
    answer(1, null);
    arrived.take();
    writes.get(2).cancel(false);
    writes.get(0).join();
    for (var barred : List.of(writes.get(3), pipeline.delete("k"))) {
      assertInstanceOf(RasputinException.FailedPrecondition.class, errorOf(barred));
    }
  }

  @Test
  void aGetSharesOnlyARequestThatIsSentAfterItHasBegun() throws InterruptedException {
    pipeline.set("k", "v");
    var cancelled = pipeline.get("k");
    var first = pipeline.get("k");
    var second = pipeline.execute(Operation.get("k").withReadVersion());
    answer(1, null);
    arrived.take();
    cancelled.cancel(false);
    Consumer<Reason> shared = arrived.take();
    var late = pipeline.get("k");
    shared.accept(null);
    CompletableFuture.allOf(first, second).join();
    Consumer<Reason> own = arrived.take();
    assertFalse(late.isDone());
    own.accept(null);
  }

  @Test
  void aLineThatMovesOutlastsItsTimeout() throws InterruptedException {
    pipeline.set("k", "v");
    Consumer<Reason> first = arrived.take();
    for (int i = 0; i < 8; i++) {
      pipeline.execute(Operation.set("k", "v"), Duration.ofSeconds(3));
    }
    first.accept(null);
    for (int i = 0; i < 8; i++) {
      Thread.sleep(450);
      answer(1, null);
    }
    pipeline.close();
  }

  @Test
  void theClientReportsWhatAClosedPipelineHasRefused() {
    pipeline.close();
    pipeline.set("k", "v");
    assertEquals("the pipeline is closed",
        assertThrows(RasputinException.Cancelled.class, client::close).getMessage());
  }

  private void answer(int count, Reason reason) throws InterruptedException {
    for (int i = 0; i < count; i++) {
      arrived.take().accept(reason);
    }
  }

  private static Throwable errorOf(CompletableFuture<?> future) {
    return assertThrows(CompletionException.class, future::join).getCause();
  }
}
