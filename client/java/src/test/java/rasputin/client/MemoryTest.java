// Moves more bytes through the library than the heap of the tests can hold.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.Metadata;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.ChangeProto;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.ObjectProto;

@Timeout(300)
class MemoryTest {
  private static final int MIB = 1 << 20;
  private static final int PIECES = 160;
  private static final ByteString PIECE = ByteString.copyFrom(new byte[MIB]);

  private FakeNode node;
  private RasputinClient client;

  @BeforeEach
  void connect() throws IOException {
    node = new FakeNode();
    client =
        RasputinClient.builder().endpoints(node.address()).timeout(Duration.ofMinutes(2)).build();
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void anObjectLargerThanTheHeapIsDownloadedAndUploadedAgain() throws IOException {
    CRC32C crc = new CRC32C();
    IntStream.range(0, PIECES).forEach(piece -> crc.update(PIECE.asReadOnlyByteBuffer()));
    var info = ObjectProto.ObjectInfo.newBuilder()
        .setVersion(1).setSize((long) PIECES * MIB).setCrc32C((int) crc.getValue()).build();
    node.stream("ObjectService/Get", ObjectProto.GetRequest.parser(), (request, call) -> {
      for (long sent = 0; sent < request.getLength(); sent += MIB) {
        call.sendMessage(ObjectProto.GetResponse.newBuilder().setInfo(info).setData(PIECE)
            .setOffset(request.getOffset() + sent).setCrc32C(Upload.crc32c(PIECE)).build());
      }
      call.close(Status.OK, new Metadata());
    });
    node.unary("ObjectService/BeginUpload", ObjectProto.BeginUploadRequest.parser(),
        request -> ObjectProto.BeginUploadResponse.newBuilder()
            .setPieceBytes(MIB).setProlongEveryMs(60_000).build());
    node.unary("ObjectService/PutPiece", ObjectProto.PutPieceRequest.parser(),
        request -> ObjectProto.PutPieceResponse.getDefaultInstance());
    node.unary("ObjectService/Publish", ObjectProto.PublishRequest.parser(),
        request -> ObjectProto.PublishResponse.newBuilder().setResult(
            ObjectProto.PutResponse.newBuilder()
                .setSuccess(request.getCrc32C() == info.getCrc32C())
                .setSize(request.getSize())).build());

    ObjectCollection files = client.objects("files");
    try (InputStream original = files.open("original").orElseThrow()) {
      assertEquals(new PutResult(true, 0, info.getSize()), files.put("copy", original));
    }
  }

  @Test
  void aScanThatTheProgramDropsEndsItsCall() throws InterruptedException {
    node.stream("KvService/Scan", KvProto.ScanRequest.parser(), (request, call) ->
        call.sendMessage(KvProto.ScanResponse.newBuilder().setMore(true)
            .addRows(KvProto.KeyValue.getDefaultInstance()).build()));
    assertTrue(client.scan(KeyRange.all()).stream().findFirst().isPresent());
    while (!node.cancellations.tryAcquire(100, TimeUnit.MILLISECONDS)) {
      System.gc();
    }
  }

  @Test
  void aSubscriptionThatNobodyReadsHoldsItsNodeBack() throws InterruptedException {
    var change = ChangeProto.Change.newBuilder().setValue(PIECE);
    var response = FakeNode.mark(1).addChanges(change).build();
    CompletableFuture<Integer> sent = new CompletableFuture<>();
    node.stream("ChangeService/Subscribe", ChangeProto.SubscribeRequest.parser(), (ask, call) -> {
      int count = 0;
      for (int idle = 0; idle < 50 && count < PIECES; idle++) {
        if (call.isReady()) {
          call.sendMessage(response);
          count++;
          idle = 0;
        }
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(5));
      }
      sent.complete(count);
    });
    try (var batches = client.subscribe(KeyRange.all(), SubscribeOptions.fromNow())) {
      assertTrue(sent.join() < 32, sent.join() + " MiB were read ahead");
      assertEquals(1, batches.iterator().next().changes().size());
    }
    node.cancellations.acquire();
  }
}
