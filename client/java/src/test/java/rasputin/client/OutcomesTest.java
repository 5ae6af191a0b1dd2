// Checks that nothing which may have been executed is denied or run again.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.TxnProto;

@Timeout(120)
class OutcomesTest {
  private FakeNode node;
  private RasputinClient client;

  @BeforeEach
  void connect() throws IOException {
    node = new FakeNode();
    Duration patience = Duration.ofMinutes(1);
    client = RasputinClient.builder()
        .endpoints(node.address()).timeout(patience).attemptTimeout(patience).build();
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void aPipelineThatFailsAsAWholeLeavesItsWritesUnknown() {
    Map.of(Code.INVALID_ARGUMENT, Reason.INVALID_ARGUMENT, Code.DATA_LOSS, Reason.DATA_LOSS,
        Code.RESOURCE_EXHAUSTED, Reason.OVERLOADED).forEach((code, reason) ->
            assertInstanceOf(RasputinException.OutcomeUnknown.class, endPipeline(code, reason)));
  }

  @Test
  void aPipelineThatLosesItsRightsHasExecutedNothing() {
    Map.of(Code.PERMISSION_DENIED, Reason.PERMISSION_DENIED,
        Code.UNAUTHENTICATED, Reason.UNAUTHENTICATED).forEach((code, reason) ->
            assertInstanceOf(RasputinException.AccessDenied.class, endPipeline(code, reason)));
  }

  @Test
  void aWrappedUnknownOutcomeOrAnInterruptNeverLeadsToAnotherRun() {
    node.unary("KvService/Get", KvProto.GetRequest.parser(),
        request -> KvProto.GetResponse.getDefaultInstance());
    node.unary("TxnService/Commit", TxnProto.CommitRequest.parser(),
        request -> TxnProto.CommitResponse.newBuilder().setSuccess(false).build());
    var unknown = new CompletionException(Failure.SILENT.toException(true));
    for (Exception error : List.of(unknown, new InterruptedException())) {
      AtomicInteger runs = new AtomicInteger();
      assertSame(error, assertThrows(Exception.class, () -> client.useTransaction(transaction -> {
        assertEquals(1, runs.incrementAndGet());
        transaction.get("k");
        throw error;
      })));
    }
  }

  private Throwable endPipeline(Code code, Reason reason) {
    node.stream("KvService/Pipeline", KvProto.PipelineRequest.parser(),
        (request, call) -> FakeNode.refuse(call, code, reason));
    try (Pipeline pipeline = client.pipeline()) {
      return assertThrows(CompletionException.class, pipeline.set("k", "v")::join).getCause();
    }
  }
}
