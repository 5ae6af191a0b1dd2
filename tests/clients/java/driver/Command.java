// One command of the suite, with its fields as the library's types.

package driver;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import rasputin.client.Bytes;
import rasputin.client.KeyRange;

/** Reads the fields of a command or of one of its parts. */
record Command(JsonObject json) {
  String op() {
    return text("op");
  }

  boolean has(String field) {
    return json.has(field) && !json.get(field).isJsonNull();
  }

  boolean flag(String field) {
    return has(field) && json.get(field).getAsBoolean();
  }

  String text(String field) {
    return has(field) ? json.get(field).getAsString() : "";
  }

  long number(String field) {
    return has(field) ? json.get(field).getAsBigInteger().longValue() : 0;
  }

  int integer(String field) {
    return Math.toIntExact(number(field));
  }

  double real(String field) {
    return json.get(field).getAsDouble();
  }

  Duration duration(String field) {
    return Duration.ofNanos(json.get(field).getAsBigDecimal().movePointRight(6).longValue());
  }

  Instant time(String field) {
    return Instant.ofEpochMilli(number(field));
  }

  Bytes bytes(String field) {
    return decode(text(field));
  }

  List<JsonElement> list(String field) {
    return has(field) ? json.getAsJsonArray(field).asList() : List.of();
  }

  Command part(String field) {
    return new Command(has(field) ? json.getAsJsonObject(field) : new JsonObject());
  }

  List<Command> parts(String field) {
    return list(field).stream().map(part -> new Command(part.getAsJsonObject())).toList();
  }

  String[] texts(String field) {
    return list(field).stream().map(JsonElement::getAsString).toArray(String[]::new);
  }

  double[] reals(String field) {
    return list(field).stream().mapToDouble(JsonElement::getAsDouble).toArray();
  }

  Map<String, String> map(String field) {
    Map<String, String> map = new HashMap<>();
    if (has(field)) {
      json.getAsJsonObject(field).asMap().forEach((name, one) -> map.put(name, one.getAsString()));
    }
    return map;
  }

  KeyRange range() {
    return has("prefix")
        ? KeyRange.prefix(bytes("prefix"))
        : new KeyRange(bytes("start"), bytes("end"));
  }

  /** Applies the option of a field, unless the field is missing or false. */
  <T> T with(T options, String field, BiFunction<T, String, T> apply) {
    boolean wanted = has(field) && !json.get(field).toString().equals("false");
    return wanted ? apply.apply(options, field) : options;
  }

  /** Applies the command's own timeout to a view of the client. */
  <T> T timed(T view, BiFunction<T, Duration, T> withTimeout) {
    return with(view, "timeout_ms", (one, field) -> withTimeout.apply(one, duration(field)));
  }

  static Bytes decode(String base64) {
    return Bytes.of(Base64.getDecoder().decode(base64));
  }
}
