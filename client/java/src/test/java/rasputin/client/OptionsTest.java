// Checks that options reach the node, and that its answers reach the user.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import rasputin.client.internal.KvProto;
import rasputin.client.internal.ObjectProto;
import rasputin.client.internal.RequestProto.Consistency;
import rasputin.client.internal.RequestProto.Durability;
import rasputin.client.internal.SeriesProto;

@Timeout(120)
class OptionsTest {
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
  void aGetTellsItsReadVersionEvenForAMissingKey() {
    node.unary("KvService/Get", KvProto.GetRequest.parser(),
        request -> KvProto.GetResponse.newBuilder().setReadVersion(request.getAt()).build());
    var get = Operation.get("k").at(9).withReadVersion();
    assertEquals(new GetResult(Optional.empty(), 9), client.execute(get));
    assertEquals(1, client.execute(Operation.get("k").withReadVersion()).readVersion());
    assertThrows(RasputinException.InvalidArgument.class, () -> client.batch(List.of(get)));
  }

  @Test
  void aDownloadBeginsAtAVersionAndGoesOnWithTheObjectThatItFound() {
    ByteString half = ByteString.copyFromUtf8("x");
    var info = ObjectProto.ObjectInfo.newBuilder()
        .setVersion(5).setSize(2).setCrc32C(Upload.crc32c(half.concat(half))).build();
    List<List<Long>> asked = new CopyOnWriteArrayList<>();
    node.unary("ObjectService/Get", ObjectProto.GetRequest.parser(), request -> {
      asked.add(List.of(request.getAt(), request.getVersion()));
      return ObjectProto.GetResponse.newBuilder().setInfo(info).setOffset(request.getOffset())
          .setData(half).setCrc32C(Upload.crc32c(half)).build();
    });
    var found = client.objects("files").get(Bytes.of("n"), ObjectReadOptions.defaults().at(9));
    assertEquals("xx", found.orElseThrow().data().utf8());
    assertEquals(List.of(List.of(9L, 0L), List.of(0L, 5L)), asked);
  }

  @Test
  void allReadsOfObjectsSendTheirOptions() {
    List<List<?>> asked = new CopyOnWriteArrayList<>();
    node.unary("ObjectService/Get", ObjectProto.GetRequest.parser(), request -> {
      asked.add(List.of(request.getAt(), request.getConsistency()));
      return ObjectProto.GetResponse.getDefaultInstance();
    });
    node.unary("ObjectService/Stat", ObjectProto.StatRequest.parser(), request -> {
      asked.add(List.of(request.getAt(), request.getConsistency()));
      return ObjectProto.StatResponse.getDefaultInstance();
    });
    node.unary("ObjectService/List", ObjectProto.ListRequest.parser(), request -> {
      asked.add(List.of(request.getAt(), request.getConsistency()));
      return ObjectProto.ListResponse.getDefaultInstance();
    });
    var options = ObjectReadOptions.defaults().at(9).readIndex();
    ObjectCollection files = client.objects("files");
    files.open(Bytes.of("n"), options);
    files.async().stat(Bytes.of("n"), options).join();
    assertEquals(0, files.list(Bytes.EMPTY, options).stream().count());
    List<?> sent = List.of(9L, Consistency.CONSISTENCY_READ_INDEX);
    assertEquals(List.of(sent, sent, sent), asked);
  }

  @Test
  void aHistogramGoesThereAndBack() {
    List<SeriesProto.RecordRequest> recorded = new CopyOnWriteArrayList<>();
    node.unary("TimeseriesService/Record", SeriesProto.RecordRequest.parser(), request -> {
      recorded.add(request);
      return SeriesProto.RecordResponse.getDefaultInstance();
    });
    node.unary("TimeseriesService/Query", SeriesProto.QueryRequest.parser(), request -> {
      var point = SeriesProto.Point.newBuilder();
      if (request.getWithBuckets()) {
        point.setHistogram(recorded.get(0).getCells(0).getHistogram());
      }
      return SeriesProto.QueryResponse.newBuilder().addPoints(point).build();
    });
    var histogram = new Summary(3, 23, -1, 12, 12,
        List.of(new Summary.Bucket(-69, 1), new Summary.Bucket(256, 2)));
    TimeseriesCollection metrics = client.timeseries("metrics");
    metrics.record(List.of(Measurement.of("m", histogram)), RecordOptions.defaults().quorum());
    assertEquals(Durability.DURABILITY_QUORUM, recorded.get(0).getDurability());
    assertEquals(histogram, metrics.query(Query.of("m").withBuckets()).get(0).summary());
    assertEquals(-69, Summary.Bucket.indexOf(-1));
    assertEquals(256, Summary.Bucket.indexOf(12));
  }

  @Test
  void aScanOfCellsSendsItsVersionAndShowsNoNegativeCount() {
    node.unary("TimeseriesService/Scan", SeriesProto.ScanRequest.parser(), request -> {
      var response = SeriesProto.ScanResponse.newBuilder();
      response.addCellsBuilder().setTimeMs(request.getAt()).getHistogramBuilder().setCount(-1);
      return response.build();
    });
    Cell cell = client.timeseries("metrics").scan("", 9).iterator().next();
    assertEquals(9, cell.time().toEpochMilli());
    assertEquals(Long.MAX_VALUE, cell.summary().count());
  }

  @Test
  void anIntervalOfTimeIncludesTheMillisecondsOfBothEnds() {
    Instant time = Instant.ofEpochMilli(5).plusNanos(1);
    assertEquals(5, ReadOptions.defaults().fromTime(time).request.getFromTimeMs());
    assertEquals(6, Query.of("m").to(time).request.getToMs());
  }
}
