// Shows that calls go to leaders, and that no leader is needed.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.google.protobuf.ByteString;
import io.grpc.Metadata;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.Deque;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.AdminProto;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.RangeProto;
import rasputin.client.internal.RequestProto.RequestId;

@Timeout(120)
class LeadersTest {
  private final FakeNode endpoint = new FakeNode();
  private final FakeNode leader = new FakeNode();
  private final Deque<RequestId> atEndpoint = new ConcurrentLinkedDeque<>();
  private final Deque<RequestId> atLeader = new ConcurrentLinkedDeque<>();
  private final RasputinClient client = RasputinClient.builder().endpoints(endpoint.address())
      .timeout(Duration.ofMinutes(1)).attemptTimeout(Duration.ofMinutes(1)).routing(true).build();
  private volatile boolean leaderRefuses;

  LeadersTest() throws IOException {
    serve(endpoint, atEndpoint, 1);
  }

  @AfterEach
  void stop() {
    client.close();
    endpoint.close();
    leader.close();
  }

  @Test
  void aCallGoesToTheLeaderAndItsRepeatToTheEndpoint() {
    checkRouting(key -> client.set(key, "v"));
  }

  @Test
  void anOperationOfAPipelineGoesToTheLeaderAndItsRepeatToTheEndpoint() {
    try (Pipeline pipeline = client.pipeline()) {
      checkRouting(key -> pipeline.set(key, "v").join());
    }
  }

  @Test
  void anAddressOfAnotherClusterGetsNoCalls() {
    serve(leader, atLeader, 2);
    // The endpoint gets a second lookup only after the verdict.
    while (endpoint.requests.availablePermits() < atEndpoint.size() + 2 && atLeader.isEmpty()) {
      client.set("k", "v");
    }
    client.set("k", "v");
    assertEquals(0, atLeader.size());
  }

  @Test
  void aNewRowReplacesThoseThatItOverlaps() {
    LeaderTable table = new LeaderTable();
    table.learn("c", KeyRange.of("", "g"), Endpoint.parse("one"), 0);
    table.learn("c", KeyRange.of("g", "p"), Endpoint.parse("two"), 0);
    table.learn("c", KeyRange.of("p", ""), Endpoint.parse("three"), 0);
    table.learn("c", KeyRange.of("e", "p"), Endpoint.parse("four"), 0);
    assertNull(table.find("c", ByteString.copyFromUtf8("a"), 0).leader());
    assertEquals("four", table.find("c", ByteString.copyFromUtf8("h"), 0).leader().host());
    assertEquals("three", table.find("c", ByteString.copyFromUtf8("p"), 0).leader().host());
  }

  private void checkRouting(Consumer<String> set) {
    serve(leader, atLeader, 1);
    while (atLeader.isEmpty()) {
      set.accept("k");
    }
    leaderRefuses = true;
    set.accept("k");
    assertEquals(atLeader.getLast(), atEndpoint.getLast());
    set.accept("k");
    assertEquals(2, atLeader.size());
  }

  private void serve(FakeNode node, Deque<RequestId> seen, long clusterId) {
    var store =
        RangeProto.StoreDescriptor.newBuilder().setStoreId(2).setClientAddress(leader.address());
    node.unary("DirectoryService/LookupRange", AdminProto.LookupRangeRequest.parser(),
        request -> AdminProto.LookupRangeResponse.newBuilder().addStores(store)
            .setClusterId(clusterId)
            .setRoute(AdminProto.RangeRoute.newBuilder().setLeaderStoreId(2)).build());
    node.stream("KvService/Set", KvProto.SetRequest.parser(), (set, call) -> {
      seen.add(set.getRequestId());
      call.sendMessage(KvProto.SetResponse.getDefaultInstance());
      boolean refuses = node == leader && leaderRefuses;
      call.close(refuses ? Status.UNIMPLEMENTED : Status.OK, new Metadata());
    });
    node.stream("KvService/Pipeline", KvProto.PipelineRequest.parser(), (request, call) -> {
      KvProto.PipelineOperation one = request.getOperations(0);
      seen.add(one.getSet().getRequestId());
      if (node == leader && leaderRefuses) {
        call.close(Status.UNAVAILABLE, new Metadata());
        return;
      }
      var result = KvProto.PipelineResult.newBuilder().setId(one.getId())
          .setSet(KvProto.SetResponse.getDefaultInstance());
      call.sendMessage(KvProto.PipelineResponse.newBuilder().addResults(result).build());
    });
  }
}
