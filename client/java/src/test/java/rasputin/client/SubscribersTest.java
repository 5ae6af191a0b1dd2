// Tests what the shared scenarios cannot see of named subscribers [L-45].

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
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
        LongStream.range(1, 4).forEach(mark -> call.sendMessage(FakeNode.mark(mark).build())));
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

  @Test
  void aBatchThatIsOnlyPromisedIsNotAcknowledged() {
    batches.iterator().next();
    assertTrue(batches.iterator().hasNext());
    batches.acknowledge();
    batches.close();
    assertEquals(List.of("p1"), stored.stream().distinct().toList());
  }

  @Test
  void anInterruptStoresTheLastMark() {
    batches.iterator().next();
    batches.iterator().next();
    Thread.currentThread().interrupt();
    assertThrows(RasputinException.Cancelled.class, batches.iterator()::hasNext);
    assertTrue(Thread.interrupted());
    assertEquals(List.of("p1"), stored);
  }

  @Test
  void closingAfterTheClientIsNoError() {
    batches.iterator().next();
    batches.iterator().next();
    client.close();
    batches.close();
    assertThrows(RasputinException.Cancelled.class, batches::acknowledge);
  }

  @Test
  void aParallelStreamDoesNotReadAhead() {
    assertNull(batches.spliterator().trySplit());
  }
}
