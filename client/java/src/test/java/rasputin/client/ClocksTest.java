// Moves the wall clock, as a suspension of the machine does.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.AdminProto;
import rasputin.client.internal.LeaseProto;
import rasputin.client.internal.LogProto;

@Timeout(120)
class ClocksTest {
  private final AtomicLong aheadSeconds = new AtomicLong();
  private FakeNode node;
  private RasputinClient client;

  @BeforeEach
  void connect() throws IOException {
    node = new FakeNode();
    Duration patience = Duration.ofMinutes(1);
    client = RasputinClient.builder()
        .endpoints(node.address()).timeout(patience).attemptTimeout(patience)
        .build(() -> Instant.now().plusSeconds(aheadSeconds.get()));
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void aLeaseThatRanOutInASuspensionIsLostForGood() {
    Lease lease = grantForAnHour();
    aheadSeconds.set(3300);
    assertTrue(lease.isLost());
    aheadSeconds.set(0);
    assertTrue(lease.isLost());
    lease.whenLost().join();
  }

  @Test
  void aShorterSuspensionBringsTheRenewalForward() throws InterruptedException {
    node.unary("LeaseService/KeepAlive", LeaseProto.KeepAliveRequest.parser(),
        request -> LeaseProto.KeepAliveResponse.getDefaultInstance());
    Lease lease = grantForAnHour();
    aheadSeconds.set(1800);
    node.requests.acquire(2);
    assertFalse(lease.isLost());
  }

  @Test
  void aClockThatIsSetBackDoesNotProlongALease() {
    Lease lease = grantForAnHour();
    aheadSeconds.set(-3600);
    assertTrue(lease.timeLeft().toMinutes() < 54);
  }

  @Test
  void theNumberOfPartitionsIsNotBelievedForEver() {
    AtomicInteger partitions = new AtomicInteger(1);
    node.unary("CollectionService/GetCollection", AdminProto.GetCollectionRequest.parser(), ask -> {
      var response = AdminProto.GetCollectionResponse.newBuilder();
      response.getCollectionBuilder().getOptionsBuilder().setPartitions(partitions.get());
      return response.build();
    });
    node.unary("LogService/Append", LogProto.AppendRequest.parser(),
        request -> LogProto.AppendResponse.getDefaultInstance());
    LogStream stream = client.logs("events").stream("users");
    assertEquals(0, stream.append(LogRecord.of("a", "v")).partition());
    partitions.set(2);
    aheadSeconds.set(11);
    assertEquals(1, stream.append(LogRecord.of("a", "v")).partition());
  }

  private Lease grantForAnHour() {
    node.unary("LeaseService/Grant", LeaseProto.GrantRequest.parser(),
        request -> LeaseProto.GrantResponse.newBuilder().setLeaseId(1).build());
    return client.leases().grant(Duration.ofHours(1));
  }
}
