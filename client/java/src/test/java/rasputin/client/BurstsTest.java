// Tests that a burst without a connection waits in the client [L-2].

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class BurstsTest {
  @Test
  void callsKeepTheirPlacesWithoutConnectionAndThoseBehindReportTheOutage() throws IOException {
    try (var silent = new ServerSocket(0, 8, InetAddress.getByName("127.0.0.1"));
        var client = RasputinClient.connect("127.0.0.1:" + silent.getLocalPort())) {
      for (int i = 0; i < Gate.PLACES; i++) {
        client.withTimeout(Duration.ofMinutes(2)).async().get("k");
      }
      var error = assertThrows(RasputinException.class,
          () -> client.withTimeout(Duration.ofSeconds(5)).set("k", "v"));
      assertEquals(Code.UNAVAILABLE, error.code());
      assertTrue(client.caller.cluster().gateForKeys().isFull());
    }
  }
}
