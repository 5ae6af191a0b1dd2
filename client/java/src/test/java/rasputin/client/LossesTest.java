// Covers what the scenarios cannot see of [L-27], [L-28] and [L-30].

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Metadata;
import io.grpc.Status;
import java.io.BufferedInputStream;
import java.io.ByteArrayInputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import rasputin.client.internal.ChangeProto;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.LogProto;
import rasputin.client.internal.ObjectProto;
import rasputin.client.internal.SeriesProto;

@Timeout(120)
class LossesTest {
  private static final Bytes NAME = Bytes.of("name");
  private static final byte[] DATA = "0123456789".getBytes(StandardCharsets.UTF_8);

  private final FakeNode node = new FakeNode();
  private final RasputinClient client = RasputinClient.builder().endpoints(node.address())
      .timeout(Duration.ofMinutes(1)).attemptTimeout(Duration.ofMinutes(1)).build();
  private final ObjectCollection files = client.objects("files");
  /** This has the content of each put that has reached the node. */
  private final List<String> sent = new CopyOnWriteArrayList<>();
  @TempDir
  private Path folder;

  LossesTest() throws IOException {}

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void aTransactionThatReturnsAnUnfinishedFutureIsRefused() {
    for (Object future : List.of(new CompletableFuture<>(), new FutureTask<>(() -> 1),
        CompletableFuture.failedStage(new IOException()))) {
      assertThrows(RasputinException.InvalidArgument.class, () -> client.inTransaction(tx -> {
        tx.add("a", -30);
        return future;
      }));
    }
    assertEquals(1, client.inTransaction(tx -> CompletableFuture.completedFuture(1)).join());
  }

  @Test
  void anInterruptedPipelineWarnsOfItsOpenOperations() {
    Logger logger = Logger.getLogger("rasputin.client");
    List<String> lines = new CopyOnWriteArrayList<>();
    logger.setFilter(line -> !lines.add(line.getMessage()));
    node.close();
    try {
      Pipeline pipeline = client.pipeline();
      pipeline.set("k", "v");
      Thread.currentThread().interrupt();
      assertThrows(RasputinException.Cancelled.class, pipeline::close);
    } finally {
      Thread.interrupted();
      logger.setFilter(null);
    }
    assertTrue(lines.stream().anyMatch(line -> line.contains("not confirmed 1 operations")));
  }

  @Test
  void halfASurrogatePairIsRefused() {
    String pair = Character.toString(0x1F64F);
    assertEquals(4, Bytes.of(pair).size());
    for (String half : List.of(pair.substring(0, 1), pair.substring(1) + "a")) {
      assertThrows(RasputinException.InvalidArgument.class, () -> Bytes.of(half));
    }
  }

  @Test
  void aFailedConditionMovesFilesAndArraysBack() throws IOException {
    failConditions();
    for (InputStream source :
        List.of(new FileInputStream(file().toFile()), Files.newInputStream(file()), array())) {
      try (source) {
        source.skipNBytes(3);
        assertFalse(files.put("name", source).success());
        assertEquals("3456789", new String(source.readAllBytes(), StandardCharsets.UTF_8));
      }
    }
  }

  @Test
  void onlyASourceOfTheSizeZeroGivesAnEmptyObject() throws IOException {
    failConditions();
    for (InputStream source : List.of(Files.newInputStream(file()), array(),
        new BufferedInputStream(array()))) {
      try (source) {
        source.readAllBytes();
        assertThrows(RasputinException.FailedPrecondition.class, () -> files.put("name", source));
        assertEquals(-1, source.read());
      }
    }
    Path empty = Files.createFile(folder.resolve("empty"));
    for (InputStream source : List.of(new FileInputStream(empty.toFile()),
        new ByteArrayInputStream(new byte[0]))) {
      try (source) {
        files.put("name", source);
      }
    }
    files.putFile(NAME, empty, PutOptions.defaults());
    assertEquals(List.of("", "", ""), sent);
  }

  @Test
  void anEmptyPipeOrDeviceGivesNoEmptyObject() throws IOException {
    failConditions();
    Pipe pipe = Pipe.open();
    pipe.sink().close();
    Path device = Path.of("/dev/null");
    for (InputStream source : List.of(Channels.newInputStream(pipe.source()),
        new FileInputStream(device.toFile()), Files.newInputStream(device))) {
      try (source) {
        assertThrows(RasputinException.FailedPrecondition.class, () -> files.put("name", source));
      }
    }
    assertThrows(RasputinException.FailedPrecondition.class,
        () -> files.putFile(NAME, device, PutOptions.defaults()));
    assertEquals(List.of(), sent);
  }

  @Test
  void closingWaitsForAsynchronousWritesAndThrowsTheirUnreadErrors() {
    node.stream("KvService/Set", KvProto.SetRequest.parser(), (request, call) ->
        CompletableFuture.delayedExecutor(200, TimeUnit.MILLISECONDS)
            .execute(() -> FakeNode.refuse(call, Code.NOT_FOUND, Reason.NOT_FOUND)));
    client.async().set("unread", "v");
    client.async().set("read", "v").exceptionally(error -> null);
    client.async().set("cancelled", "v").cancel(true);
    client.async().get("");
    CompletableFuture.completedFuture("").thenCompose(key -> client.async().set(key, "v"));
    String message = assertThrows(RasputinException.NotFound.class, client::close).getMessage();
    assertFalse(message.contains("further"), message);
  }

  @Test
  void closingWaitsForAWriteThatFollowsARead() {
    node.stream("KvService/Get", KvProto.GetRequest.parser(), (request, call) ->
        CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS).execute(() -> {
          call.sendMessage(KvProto.GetResponse.getDefaultInstance());
          call.close(Status.OK, new Metadata());
        }));
    node.stream("KvService/Set", KvProto.SetRequest.parser(), (request, call) ->
        FakeNode.refuse(call, Code.NOT_FOUND, Reason.NOT_FOUND));
    client.async().get("k").thenCompose(entry -> client.async().set("k", "v"));
    assertThrows(RasputinException.NotFound.class, client::close);
  }

  @Test
  void closingFailsIfItGivesUpAComposedStage() {
    node.stream("KvService/Get", KvProto.GetRequest.parser(), (request, call) -> {});
    client.async().get("k").thenCompose(entry -> client.async().set("k", "v"));
    Thread.currentThread().interrupt(); // This ends the wait at once.
    var error = assertThrows(RasputinException.class, client::close);
    assertTrue(Thread.interrupted());
    assertTrue(error.getMessage().contains("1 continuations"), error.getMessage());
  }

  @Test
  void closingGivesUpOnAnAsynchronousPutWhoseSourceHangs() throws IOException {
    Pipe pipe = Pipe.open();
    client.objects("files").withTimeout(Duration.ofMillis(1)).async()
        .put(NAME, Channels.newInputStream(pipe.source()), PutOptions.defaults());
    assertThrows(RasputinException.OutcomeUnknown.class, client::close);
    pipe.sink().close();
  }

  @Test
  void closingReportsAnUnknownOutcomeBeforeTheRefusalOfAnotherSender() {
    client.pipeline().set("", "v");
    client.withTimeout(Duration.ofSeconds(1)).async().set("k", "v");
    assertThrows(RasputinException.OutcomeUnknown.class, client::close);
  }

  @Test
  void aUsedStreamIsRefusedUntilTheProgramResetsIt() throws IOException {
    failConditions();
    InputStream source = new BufferedInputStream(array());
    source.mark(100);
    files.put("name", source);
    for (int i = 0; i < 2; i++) {
      assertThrows(RasputinException.FailedPrecondition.class, () -> files.put("name", source));
    }
    source.reset();
    files.put("name", source);
    assertEquals(List.of("0123456789", "0123456789"), sent);
  }

  @Test
  void aStreamThatIsRefilledDoesNotCountAsReset() throws IOException {
    failConditions();
    byte[] buffer = DATA.clone();
    InputStream source = new ByteArrayInputStream(buffer) {};
    files.put("name", source);
    buffer[0]++;
    source.reset();
    assertThrows(RasputinException.FailedPrecondition.class, () -> files.put("name", source));
  }

  @Test
  void anInterruptedThreadLeavesItsFileOpen() throws IOException {
    try (InputStream source = new FileInputStream(file().toFile())) {
      Thread.currentThread().interrupt();
      assertThrows(RasputinException.Cancelled.class, () -> files.put("name", source));
      assertTrue(Thread.interrupted());
      assertEquals('0', source.read());
    }
  }

  @Test
  void aPutAfterACancelledOneSendsAllBytes() throws IOException, InterruptedException {
    AtomicBoolean first = new AtomicBoolean(true);
    node.stream("ObjectService/Put", ObjectProto.PutRequest.parser(), (request, call) -> {
      if (!first.compareAndSet(true, false)) {
        sent.add(request.getData().toStringUtf8());
        call.sendMessage(ObjectProto.PutResponse.newBuilder().setSuccess(true).build());
        call.close(Status.OK, new Metadata());
      }
    });
    try (InputStream source = new FileInputStream(file().toFile())) {
      var future = files.async().put(NAME, source, PutOptions.defaults());
      while (first.get()) {
        Thread.sleep(1);
      }
      future.cancel(true);
      files.put("name", source);
    }
    assertEquals(List.of("0123456789"), sent);
  }

  @Test
  void aFutureEitherReportsASuccessOrLetsItsPutKnow() {
    UserFuture<String> promised = new UserFuture<>(() -> {});
    assertTrue(promised.promise("stored"));
    assertFalse(promised.cancel(true));
    assertEquals("stored", promised.getNow(null));
    UserFuture<String> cancelled = new UserFuture<>(() -> {});
    assertTrue(cancelled.cancel(true));
    assertFalse(cancelled.promise("stored"));
  }

  @Test
  void aStuckProducerDoesNotUseUpTheTimeOfARecorder() {
    node.unary("TimeseriesService/Record", SeriesProto.RecordRequest.parser(),
        request -> SeriesProto.RecordResponse.getDefaultInstance());
    client.logs("l").withTimeout(Duration.ofSeconds(6)).stream("s").producer()
        .send(LogRecord.of("r"));
    Recorder recorder = client.timeseries("m").recorder();
    recorder.series("metric").add(1);
    assertThrows(RasputinException.class, client::close);
    assertEquals(0, recorder.lost());
  }

  @Test
  void theEndOfAProgramCountsWhatIsRefusedOrUnanswered() throws Exception {
    String said = run("exit");
    for (String part : List.of(" 1 records", " 2 operations", " 3 values", "lost 1 values",
        " 1 asynchronous writes")) {
      assertTrue(said.contains(part), said);
    }
  }

  @Test
  void aShutdownHookThatClosesTheClientDoesNotWaitForTheTimeouts() throws Exception {
    node.stream("LogService/Produce", LogProto.ProduceRequest.parser(),
        (request, call) -> FakeNode.refuse(call, Code.NOT_FOUND, Reason.NOT_FOUND));
    node.unary("TimeseriesService/Record", SeriesProto.RecordRequest.parser(),
        request -> SeriesProto.RecordResponse.getDefaultInstance());
    String said = run("close");
    assertTrue(said.contains(" 1 records") && said.contains("1 further operations"), said);
  }

  @Test
  void aCacheFailsWhileItsCollectionIsGoneAndOutlivesItsClient() throws InterruptedException {
    AtomicBoolean gone = new AtomicBoolean(true);
    node.unary("KvService/Scan", KvProto.ScanRequest.parser(),
        request -> KvProto.ScanResponse.newBuilder().setReadVersion(1).build());
    node.stream("ChangeService/Subscribe", ChangeProto.SubscribeRequest.parser(), (ask, call) -> {
      if (gone.get()) {
        FakeNode.refuse(call, Code.NOT_FOUND, Reason.NOT_FOUND);
      } else {
        call.sendMessage(FakeNode.mark(2).build());
      }
    });
    KeyCache cache = client.cache("");
    node.stream("KvService/Scan", KvProto.ScanRequest.parser(), (request, call) -> {
      if (gone.get()) {
        FakeNode.refuse(call, Code.NOT_FOUND, Reason.NOT_FOUND);
      } else {
        call.sendMessage(KvProto.ScanResponse.newBuilder().setReadVersion(2).build());
        call.close(Status.OK, new Metadata());
      }
    });
    while (cache.await(1, Duration.ZERO)) {
      Thread.sleep(1);
    }
    assertThrows(RasputinException.NotFound.class, () -> cache.get("k"));
    gone.set(false);
    assertTrue(cache.await(2, Duration.ofMinutes(1)));
    client.close();
    assertFalse(cache.await(3, Duration.ofMinutes(1)));
    assertEquals(List.of(), cache.rows(""));
  }

  @Test
  void aStringMayListSeveralEndpoints() throws IOException {
    node.unary("KvService/Get", KvProto.GetRequest.parser(),
        request -> KvProto.GetResponse.getDefaultInstance());
    try (FakeNode other = new FakeNode();
        RasputinClient both = RasputinClient.connect(node.address() + "," + other.address())) {
      assertEquals(List.of(Endpoint.parse(node.address()), Endpoint.parse(other.address())),
          both.caller.cluster().rotation.endpoints);
      assertTrue(both.get("k").isEmpty());
    }
    assertThrows(RasputinException.InvalidArgument.class,
        () -> RasputinClient.connect(node.address() + ","));
  }

  /** A program that closes no buffer. Its arguments are a node and the way in which it ends. */
  static final class Program {
    private Program() {}

    public static void main(String[] arguments) {
      RasputinClient client = RasputinClient.connect(arguments[0]);
      client.logs("l").stream("s").producer().send(LogRecord.of("r"));
      Pipeline pipeline = client.pipeline();
      List.of("a", "b").forEach(key -> pipeline.set(key, "v"));
      client.async().set("c", "v");
      Recorder.Series series = client.timeseries("m").recorder().series("metric");
      List.of(1.0, 2.0, 3.0, Double.NaN).forEach(series::add);
      if (arguments[1].equals("close")) {
        Runtime.getRuntime().addShutdownHook(new Thread(client::close));
      }
      System.exit(0);
    }
  }

  private String run(String end) throws IOException, InterruptedException {
    Process program = new ProcessBuilder(System.getProperty("java.home") + "/bin/java",
        "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
        Program.class.getName(), node.address(), end).redirectErrorStream(true).start();
    String said = new String(program.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertEquals(0, program.waitFor(), said);
    return said;
  }

  private void failConditions() {
    node.unary("ObjectService/Put", ObjectProto.PutRequest.parser(), request -> {
      sent.add(request.getData().toStringUtf8());
      return ObjectProto.PutResponse.newBuilder().setSuccess(false).build();
    });
  }

  private Path file() throws IOException {
    return Files.write(folder.resolve("file"), DATA);
  }

  private static InputStream array() {
    return new ByteArrayInputStream(DATA);
  }
}
