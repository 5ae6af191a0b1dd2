// Tests what the shared scenarios cannot see of named subscribers [L-45].

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Metadata;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.ChangeProto;

@Timeout(120)
class SubscribersTest {
  private final List<String> stored = new CopyOnWriteArrayList<>();
  private FakeNode node;
  private RasputinClient client;
  private Subscription batches;

  @BeforeEach
  void subscribe() throws IOException {
    node = new FakeNode();
    node.stream("ChangeService/Subscribe", ChangeProto.SubscribeRequest.parser(), (ask, call) ->
        LongStream.range(1, 4).forEach(mark -> call.sendMessage(response(mark))));
    node.unary("ChangeService/Acknowledge", ChangeProto.AcknowledgeRequest.parser(), request -> {
      stored.add(request.getPosition());
      return ChangeProto.AcknowledgeResponse.getDefaultInstance();
    });
    Duration patience = Duration.ofMinutes(1);
    client = RasputinClient.builder()
        .endpoints(node.address()).timeout(patience).attemptTimeout(patience).build();
    batches = client.subscribe(KeyRange.all(), SubscribeOptions.named("n"));
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  /** The third and last batch is empty. */
  private static ChangeProto.SubscribeResponse response(long mark) {
    var response = FakeNode.mark(mark);
    if (mark < 3) {
      response.addChangesBuilder().setVersion(mark);
    }
    return response.build();
  }

  @Test
  void readingAheadAcknowledgesNothing() {
    List<ChangeBatch> all = batches.stream().limit(3).toList();
    batches.close();
    assertEquals(List.of(), stored);
    batches.acknowledge(all.get(1));
    batches.acknowledge(all.get(0));
    assertEquals(List.of("p2"), stored);
  }

  @Test
  void anInterruptStoresTheLastMarkWhichAnEmptyBatchHasMoved() {
    batches.iterator().next();
    batches.acknowledge(batches.iterator().next());
    batches.iterator().next();
    Thread.currentThread().interrupt();
    assertThrows(RasputinException.Cancelled.class, batches.iterator()::hasNext);
    assertTrue(Thread.interrupted());
    assertEquals("p3", stored.get(stored.size() - 1));
  }

  @Test
  void anEqualBatchOfAnotherSubscriptionIsRefused() {
    try (Subscription other = client.subscribe(KeyRange.all(), SubscribeOptions.named("m"))) {
      ChangeBatch foreign = other.iterator().next();
      assertEquals(foreign, batches.iterator().next());
      assertThrows(RasputinException.InvalidArgument.class, () -> batches.acknowledge(foreign));
    }
  }

  @Test
  void aRefusalAlsoEndsAWaitingReader() throws InterruptedException {
    ChangeBatch first = batches.stream().limit(3).toList().get(0);
    var reader = CompletableFuture.supplyAsync(batches.iterator()::hasNext);
    node.stream("ChangeService/Acknowledge", ChangeProto.AcknowledgeRequest.parser(),
        (request, call) -> {
          stored.add(request.getPosition());
          call.close(Status.PERMISSION_DENIED, new Metadata());
        });
    Thread.sleep(1100); // A mark is due after a second.
    assertThrows(RasputinException.AccessDenied.class, () -> batches.acknowledge(first));
    assertInstanceOf(RasputinException.AccessDenied.class,
        assertThrows(RuntimeException.class, reader::join).getCause());
    batches.close();
    assertEquals(List.of("p1"), stored);
  }

  @Test
  void closingAfterTheClientIsNoError() {
    ChangeBatch first = batches.iterator().next();
    batches.acknowledge(first);
    client.close();
    batches.close();
    assertThrows(RasputinException.Cancelled.class, () -> batches.acknowledge(first));
  }
}
