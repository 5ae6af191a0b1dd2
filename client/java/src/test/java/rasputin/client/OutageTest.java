// Gives outages the times for which the scenarios cannot wait.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class OutageTest {
  @Test
  void failuresAreReportedAfterThreeSecondsAndThenEveryThirty() {
    for (boolean othersSucceed : List.of(false, true)) {
      Outage outage = new Outage(null, List.of());
      List<Integer> warnings = new ArrayList<>();
      long began = System.nanoTime();
      for (int second = 0; second < 70; second++) {
        if (outage.fail(began + TimeUnit.SECONDS.toNanos(second), began) > 0) {
          warnings.add(second);
        }
        assertFalse(othersSucceed && outage.end());
      }
      assertEquals(List.of(3, 33, 63), warnings);
      assertEquals(!othersSucceed, outage.end());
      assertFalse(outage.end());
    }
  }
}
