// The commands on logs.

package driver;

import com.google.gson.JsonElement;
import java.util.List;
import rasputin.client.AppendOptions;
import rasputin.client.AppendResult;
import rasputin.client.ClaimResult;
import rasputin.client.DescribeOptions;
import rasputin.client.GroupPosition;
import rasputin.client.LogCollection;
import rasputin.client.LogRecord;
import rasputin.client.LogStream;
import rasputin.client.PositionResult;
import rasputin.client.ReadOptions;
import rasputin.client.StreamInfo;

/** Runs one command on a collection of logs. */
final class LogCommands {
  private final Driver driver;
  private final Command c;
  private final LogCollection logs;
  private final LogStream stream;
  private final LogStream.Async async;
  private final String group;
  private final int partition;

  LogCommands(Driver driver, Command command) {
    this.driver = driver;
    c = command;
    logs = c.timed(driver.client.logs(c.text("collection")), LogCollection::withTimeout);
    stream = logs.stream(c.bytes("stream"));
    async = stream.async();
    group = c.text("group");
    partition = c.integer("partition");
  }

  Object run() {
    long lease = c.number("lease");
    long claim = c.number("claim");
    long before = c.number("before");
    return switch (c.op()) {
      case "log_append" -> append();
      case "log_read" -> driver.open(() -> stream.read(readOptions()));
      case "log_trim" -> Answers.fields("oldest_offset", trim(before));
      case "log_describe" -> describe();
      case "log_list" ->
          driver.open(() -> logs.list(c.bytes("prefix")), name -> Answers.fields("stream", name));
      case "log_set_position" -> setPosition(position());
      case "log_join" ->
          driver.run(() -> stream.join(group, lease), () -> async.join(group, lease));
      case "log_claim" -> claim(lease);
      default -> driver.run(() -> stream.release(group, partition, claim),
          () -> async.release(group, partition, claim));
    };
  }

  GroupPosition position() {
    GroupPosition position = stream.position(group, partition, c.number("next_offset"));
    position = c.with(position, "claim", (p, f) -> p.claim(c.number(f)));
    return c.with(position, "expected_offset", (p, f) -> p.expectedOffset(c.number(f)));
  }

  private Object append() {
    List<LogRecord> records = c.parts("records").stream().map(LogCommands::record).toList();
    var placed = c.with(AppendOptions.defaults(), "partition", (o, f) -> o.partition(partition));
    placed = c.with(placed, "quorum", (o, f) -> o.quorum());
    placed = c.with(placed, "time_ms", (o, f) -> o.time(c.time(f)));
    placed = c.with(placed, "idempotency_key", (o, f) -> o.idempotencyKey(c.text(f)));
    var spread = c.with(placed, "spread", (o, f) -> o.spread());
    var options = c.with(spread, "expected_offset", (o, f) -> o.expectedOffset(c.number(f)));
    AppendResult result =
        driver.call(() -> stream.append(records, options), () -> async.append(records, options));
    return Answers.fields("success", result.success(), "partition", result.partition(),
        "first_offset", result.firstOffset());
  }

  private long trim(long before) {
    return c.flag("beyond_end")
        ? driver.call(() -> stream.trimBeyondEnd(partition, before),
            () -> async.trimBeyondEnd(partition, before))
        : driver.call(() -> stream.trim(partition, before), () -> async.trim(partition, before));
  }

  private Object describe() {
    var what = c.with(DescribeOptions.defaults().group(group), "at", (o, f) -> o.at(c.number(f)));
    StreamInfo info = driver.call(() -> stream.describeWith(what), () -> async.describeWith(what));
    return Answers.fields("partition_count", info.partitionCount(), "partitions", info.partitions(),
        "positions", info.positions(), "members", info.members());
  }

  private Object setPosition(GroupPosition position) {
    PositionResult result =
        driver.call(() -> stream.setPosition(position), () -> async.setPosition(position));
    return Answers.fields("success", result.success(), "next_offset", result.nextOffset());
  }

  private Object claim(long lease) {
    ClaimResult result = driver.call(
        () -> stream.claim(group, partition, lease), () -> async.claim(group, partition, lease));
    return Answers.fields(
        "success", result.success(), "claim", result.claim(), "next_offset", result.nextOffset());
  }

  private ReadOptions readOptions() {
    var options = c.with(ReadOptions.defaults(), "partition", (o, f) -> o.partition(partition));
    options = c.with(options, "follow", (o, f) -> o.follow());
    options = c.with(options, "limit", (o, f) -> o.limit(c.number(f)));
    options = c.with(options, "skip_trimmed", (o, f) -> o.skipTrimmed());
    options = c.with(options, "after", (o, f) -> o.after(c.texts(f)));
    options = c.with(options, "from_offset", (o, f) -> o.fromOffset(c.number(f)));
    options = c.with(options, "from_time_ms", (o, f) -> o.fromTime(c.time(f)));
    options = c.with(options, "from_end", (o, f) -> o.fromEnd());
    options = c.with(options, "at", (o, f) -> o.at(c.number(f)));
    options = c.with(options, "staleness_ms", (o, f) -> o.staleness(c.duration(f)));
    options = c.with(options, "at_least_version", (o, f) -> o.atLeastVersion(c.number(f)));
    return c.with(options, "from_group", (o, f) -> o.fromGroup(c.text(f)));
  }

  static LogRecord record(Command one) {
    List<LogRecord.Header> headers = one.list("headers").stream()
        .map(JsonElement::getAsJsonArray)
        .map(pair -> new LogRecord.Header(
            Command.decode(pair.get(0).getAsString()), Command.decode(pair.get(1).getAsString())))
        .toList();
    return new LogRecord(one.bytes("key"), one.bytes("value"), headers);
  }
}
