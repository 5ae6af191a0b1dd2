// Holds the library to the vectors in client/spec/vectors.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Test;
import rasputin.client.internal.ErrorProto;
import rasputin.client.internal.ErrorProto.ErrorDetail;
import rasputin.client.internal.RequestProto.RequestId;

class VectorsTest {
  private static final long MILLI = 1_000_000;

  @Test
  void errorsAreJudgedByTheTable() throws IOException {
    for (JsonObject row : cases("errors")) {
      ErrorDetail detail = row.get("reason").isJsonNull()
          ? null
          : ErrorDetail.newBuilder().setReasonValue(number(row, "reason")).build();
      var repeat = Verdict.Repeat.valueOf(row.get("repeat").getAsString().toUpperCase(Locale.ROOT));
      assertEquals(
          new Verdict(repeat, row.get("unknown").getAsBoolean(), row.get("move_on").getAsBoolean()),
          Verdict.of(new Failure(Code.of(number(row, "code")), "", detail, null)), row.toString());
    }
  }

  @Test
  void codesAndReasonsHaveTheNumbersOfTheApi() {
    for (Status.Code code : Status.Code.values()) {
      assertEquals(code.value(), Code.valueOf(code.name()).ordinal());
    }
    var reasons = ErrorProto.ErrorReason.getDescriptor().getValues();
    for (var reason : reasons.subList(1, reasons.size())) {
      assertEquals(reason.getName(), "ERROR_REASON_" + Reason.of(reason.getNumber()));
    }
  }

  @Test
  void valuesGiveTheirHistogram() throws IOException {
    for (JsonObject row : cases("histograms")) {
      ValueCounter counter = new ValueCounter();
      row.getAsJsonArray("values")
          .forEach(value -> counter.add(value.getAsDouble(), row.get("time_ms").getAsLong()));
      var histogram = counter.histogram();
      assertEquals(row.get("exact").getAsString(),
          HexFormat.of().formatHex(histogram.getExact().toByteArray()));
    }
  }

  @Test
  void waitsStayWithinTheirBounds() throws IOException {
    for (JsonObject row : cases("waits")) {
      for (int draw = 0; draw < 200; draw++) {
        long wait = Repeats.pause(number(row, "waits"), number(row, "retry_after_ms") * MILLI,
            number(row, "left_ms") * MILLI);
        if (row.get("wait_ms").isJsonNull()) {
          assertEquals(Repeats.END, wait, row.toString());
        } else {
          JsonArray bounds = row.getAsJsonArray("wait_ms");
          assertTrue(wait >= bounds.get(0).getAsDouble() * MILLI, row + " gave " + wait);
          assertTrue(wait <= bounds.get(1).getAsDouble() * MILLI, row + " gave " + wait);
        }
      }
    }
  }

  @Test
  void requestIdsFollowTheirSteps() throws IOException {
    for (JsonObject row : cases("request_ids")) {
      Session session = new Session();
      List<Long> drawn = new ArrayList<>();
      List<RequestId> ids = new ArrayList<>();
      for (JsonElement element : row.getAsJsonArray("steps")) {
        JsonObject step = element.getAsJsonObject();
        if (step.has("end")) {
          session.end(ids.get(number(step, "end")));
          ids.add(null);
          continue;
        }
        int nowMillis = step.has("at_ms") ? number(step, "at_ms") : 0;
        RequestId id = session.begin(number(step, "begin"), nowMillis);
        ids.add(id);
        if (!drawn.contains(id.getClientId())) {
          drawn.add(id.getClientId());
        }
        String where = row.get("name") + " " + step;
        assertEquals(number(step, "sequence"), id.getSequence(), where);
        assertEquals(number(step, "acked_below"), id.getAckedBelow(), where);
        assertEquals(number(step, "ids_before"), drawn.indexOf(id.getClientId()), where);
      }
    }
  }

  @Test
  void stuckWriteCostsOneFurtherIdUntilItEnds() {
    Session session = new Session();
    RequestId stuck = session.begin(1, 1);
    List<Long> used = new ArrayList<>();
    for (int i = 0; i < 5000; i++) {
      RequestId id = session.begin(1, 1);
      used.add(id.getClientId());
      session.end(id);
    }
    session.end(stuck);
    assertEquals(2L, used.stream().distinct().count());
    RequestId again = session.begin(1, 1);
    assertEquals(stuck.getClientId(), again.getClientId());
    assertEquals(1025L, again.getSequence());
  }

  @Test
  void refusalsNameLimitAndSize() throws IOException {
    for (JsonObject row : cases("limits")) {
      Operation<?> set = Operation.set(Bytes.of(new byte[number(row, "key_bytes")]),
          Bytes.of(new byte[number(row, "value_bytes")]));
      int count = number(row, "operations");
      Runnable check =
          count == 0 ? set::check : () -> BatchCall.request("", Collections.nCopies(count, set));
      if (row.get("names").isJsonNull()) {
        check.run();
      } else {
        String text =
            assertThrows(RasputinException.InvalidArgument.class, check::run).getMessage();
        row.getAsJsonArray("names").forEach(one -> assertTrue(text.contains(one.toString()), text));
      }
    }
  }

  @Test
  void keysHaveTheirEndsChecksumsAndPartitions() throws IOException {
    for (JsonObject row : cases("keys")) {
      Bytes key = hex(row, "bytes");
      assertEquals(hex(row, "prefix_end"), KeyRange.prefix(key).end());
      assertEquals(row.get("crc32c").getAsLong(), Integer.toUnsignedLong(Upload.crc32c(key.raw)));
      assertEquals(number(row, "partition"), LogCollection.partitionOf(key, 7));
    }
  }

  @Test
  void endpointsAreCompletedOrRefused() throws IOException {
    for (JsonObject row : cases("endpoints")) {
      String typed = row.get("typed").getAsString();
      if (row.get("address").isJsonNull()) {
        assertThrows(RasputinException.InvalidArgument.class, () -> Endpoint.parse(typed), typed);
      } else {
        assertEquals(row.get("address").getAsString(), Endpoint.parse(typed).toString());
        RasputinClient.connect(typed).close();
      }
    }
  }

  private static List<JsonObject> cases(String name) throws IOException {
    String text = Files.readString(Path.of("../spec/vectors", name + ".json"));
    List<JsonObject> rows = new ArrayList<>();
    JsonParser.parseString(text).getAsJsonArray().forEach(row -> rows.add(row.getAsJsonObject()));
    assertFalse(rows.isEmpty());
    return rows;
  }

  private static int number(JsonObject row, String field) {
    return row.get(field).getAsInt();
  }

  private static Bytes hex(JsonObject row, String field) {
    return Bytes.of(HexFormat.of().parseHex(row.get(field).getAsString()));
  }
}
