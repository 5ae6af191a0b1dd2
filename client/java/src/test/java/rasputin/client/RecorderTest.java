// Covers what the scenarios cannot see of recorders.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Metadata;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import rasputin.client.internal.SeriesProto;

class RecorderTest {
  private static final RecorderOptions QUICK =
      RecorderOptions.defaults().interval(Duration.ofMillis(1));

  private final FakeNode node = new FakeNode();
  private final RasputinClient client = RasputinClient.connect(node.address());
  private final TimeseriesCollection metrics =
      client.timeseries("m").withTimeout(Duration.ofMinutes(1));
  /** This gets a permit for each value. A request counts once, as at a real node. */
  private final Semaphore values = new Semaphore(0);
  private long sequence;
  private volatile boolean down;

  RecorderTest() throws IOException {
    node.stream("TimeseriesService/Record", SeriesProto.RecordRequest.parser(), (request, call) -> {
      if (down) {
        FakeNode.refuse(call, Code.UNAVAILABLE, Reason.NOT_LEADER);
      } else if (request.getCellsCount() > 1024 || request.getSerializedSize() > 2 << 20) {
        FakeNode.refuse(call, Code.INVALID_ARGUMENT, Reason.INVALID_ARGUMENT);
      } else {
        count(request);
        call.sendMessage(SeriesProto.RecordResponse.getDefaultInstance());
        call.close(Status.OK, new Metadata());
      }
    });
  }

  private synchronized void count(SeriesProto.RecordRequest request) {
    if (request.getRequestId().getSequence() > sequence) {
      sequence = request.getRequestId().getSequence();
      request.getCellsList().forEach(cell -> values.release((int) cell.getHistogram().getCount()));
    }
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void valuesOfManyThreadsCountOnceThroughIntervalsAndFlushes() throws InterruptedException {
    try (Recorder recorder = metrics.recorder(QUICK)) {
      var same = IntStream.range(0, 4).mapToObj(i -> recorder.series("m")).toList();
      same.stream().map(series -> CompletableFuture.runAsync(() -> {
        for (int i = 0; i < 20_000; i++) {
          series.add(i);
          if (i % 5000 == 0) {
            recorder.flush();
          }
        }
      }, task -> new Thread(task).start())).toList().forEach(CompletableFuture::join);
      assertTrue(values.tryAcquire(80_000, 1, TimeUnit.MINUTES));
    }
    assertEquals(0, values.availablePermits());
  }

  @Test
  void anOutageBoundsTheBacklogAndKeepsNoIdleSeries() throws InterruptedException {
    down = true;
    Recorder recorder = metrics.recorder(QUICK.backlogBytesMax(2000));
    Recorder.Series kept = recorder.series("kept");
    kept.add(1);
    node.requests.acquire();
    for (int i = 0; i < 100; i++) {
      Recorder.Series series = recorder.series("m" + i);
      series.add(1);
      long end = System.nanoTime() + TimeUnit.MINUTES.toNanos(1);
      while (recorder.series("m" + i) == series) {
        assertTrue(end - System.nanoTime() > 0, "the recorder keeps an idle series");
        Thread.sleep(1);
      }
    }
    down = false;
    assertThrows(RasputinException.ResourceExhausted.class, recorder::flush);
    kept.add(1);
    recorder.close();
    int arrived = values.availablePermits();
    assertTrue(arrived >= 5 && arrived <= 15, "" + arrived);
    assertEquals(102, arrived + recorder.lost());
  }

  @Test
  void closingTheClientSendsWhatWaits() {
    Recorder recorder = metrics.recorder(QUICK.interval(Duration.ofHours(1)));
    // The first call of a process is slow, and closing gives it only five seconds.
    recorder.series("first").add(1);
    recorder.flush();
    recorder.series("m").add(1);
    client.close();
    recorder.series("m").add(1);
    assertEquals(2, values.availablePermits());
    assertEquals(1, recorder.lost());
  }

  @Test
  void manySeriesGoInSeveralRequests() {
    Recorder recorder = metrics.recorder(QUICK.interval(Duration.ofHours(1)).seriesMax(2200));
    for (int i = 0; i <= 2200; i++) {
      recorder.series("m", Map.of("host", "x".repeat(i < 1100 ? 0 : 2000) + i)).add(1);
    }
    recorder.series("m").add(Double.NaN);
    assertThrows(RasputinException.class, recorder::close);
    assertEquals(2200, values.availablePermits());
    assertEquals(2, recorder.lost());
  }

  @Test
  void closingARecorderGivesUpWhatStillWaits() {
    down = true;
    Recorder recorder = metrics.withTimeout(Duration.ofMillis(20)).recorder();
    recorder.series("m").add(1);
    assertThrows(RasputinException.OutcomeUnknown.class, recorder::flush);
    assertEquals(0, recorder.lost());
    assertThrows(RasputinException.OutcomeUnknown.class, recorder::close);
    assertEquals(1, recorder.lost());
  }

  @Test
  void namesThatWouldSpoilARequestAreRefused() {
    Map<String, String> many = new HashMap<>();
    IntStream.range(0, 65).forEach(i -> many.put("l" + i, "v"));
    try (Recorder recorder = metrics.recorder()) {
      Map.<String, Map<String, String>>of("", Map.of(), "ä".repeat(513), Map.of(),
          "a", Map.of("", "v"), "b", Map.of("l", "v".repeat(2047)), "c", many)
          .forEach((metric, labels) -> assertThrows(
              RasputinException.InvalidArgument.class, () -> recorder.series(metric, labels)));
      recorder.series("b", Map.of("l", "v".repeat(2046))).add(1);
    }
    assertEquals(1, values.availablePermits());
  }
}
