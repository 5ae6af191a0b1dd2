// The commands that create, describe, change and drop collections.

package driver;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.function.UnaryOperator;
import rasputin.client.Catalog;
import rasputin.client.CollectionInfo;
import rasputin.client.CollectionOptions;
import rasputin.client.CollectionType;

/** Runs one command on a collection as a whole. */
record CatalogCommands(Driver driver, Command command) {
  Object run() {
    Catalog catalog = command.timed(driver.client.catalog(), Catalog::withTimeout);
    Catalog.Async async = catalog.async();
    String name = command.text("collection");
    UnaryOperator<CollectionOptions> change = options -> changed(options, command.part("options"));
    return switch (command.op()) {
      case "create_collection" -> create(catalog, name, change.apply(CollectionOptions.defaults()));
      case "update_collection" -> show(command.flag("allow_deletion")
          ? driver.call(() -> catalog.updateAllowingDeletion(name, change),
              () -> async.updateAllowingDeletion(name, change))
          : driver.call(() -> catalog.update(name, change), () -> async.update(name, change)));
      case "get_collection" -> show(driver.call(() -> catalog.get(name), () -> async.get(name)));
      case "list_collections" -> driver.call(catalog::list, async::list).collections().stream()
          .map(CatalogCommands::show).toList();
      default -> driver.run(() -> catalog.drop(name), () -> async.drop(name));
    };
  }

  private Object create(Catalog catalog, String name, CollectionOptions given) {
    Catalog.Async async = catalog.async();
    int count = command.integer("partitions");
    if (command.has("partitions") && !command.has("options")) {
      return driver.run(() -> catalog.createLog(name, count), () -> async.createLog(name, count));
    }
    var type = CollectionType.valueOf(command.text("type").toUpperCase(Locale.ROOT));
    var all = command.with(given, "partitions", (o, f) -> o.partitions(count));
    return driver.run(() -> catalog.create(name, type, all), () -> async.create(name, type, all));
  }

  private static Object show(CollectionInfo info) {
    CollectionOptions o = info.options();
    return Answers.fields("collection", info.name(),
        "type", info.type().map(type -> type.name().toLowerCase(Locale.ROOT)),
        "options", Answers.fields("replication_factor", o.replicationFactor(),
            "history_retention_ms", o.historyRetention().toMillis(), "quota_bytes", o.quotaBytes(),
            "retention_ms", o.retention().toMillis(), "retention_bytes", o.retentionBytes(),
            "partitions", o.partitions()));
  }

  private static CollectionOptions changed(CollectionOptions former, Command c) {
    CollectionOptions o = former;
    for (String f : c.json().keySet()) {
      o = switch (f) {
        case "split", "placement", "keyspace" -> changed(o, c.part(f));
        case "replication_factor" -> o.replicationFactor(c.integer(f));
        case "history_retention_ms" -> o.historyRetention(c.duration(f));
        case "real_time_order" -> o.realTimeOrder(c.flag(f));
        case "quota_bytes" -> o.quotaBytes(c.number(f));
        case "retention_ms" -> o.retention(c.duration(f));
        case "retention_bytes" -> o.retentionBytes(c.number(f));
        case "partitions" -> o.partitions(c.integer(f));
        case "no_record_isolation" -> o.noRecordIsolation(c.flag(f));
        case "keep_ms" -> o.keep(c.duration(f));
        case "resource_attributes" -> o.resourceAttributes(List.of(c.texts(f)));
        case "required_labels" -> o.requiredLabels(c.map(f));
        case "leader_labels" -> o.leaderLabels(c.map(f));
        case "size_bytes" -> o.splitSizeBytes(c.number(f));
        case "requests_per_second" -> o.splitRequestsPerSecond(c.number(f));
        case "cpu_millicores" -> o.splitCpuMillicores(c.number(f));
        case "read_bytes_per_second" -> o.splitReadBytesPerSecond(c.number(f));
        case "written_bytes_per_second" -> o.splitWrittenBytesPerSecond(c.number(f));
        case "slot_number" -> o.keyspaceSlotNumber(c.integer(f));
        case "client_urls" -> o.keyspaceClientUrls(List.of(c.texts(f)));
        case "request_bytes_max" -> o.keyspaceRequestBytesMax(c.number(f));
        case "operations_max" -> o.keyspaceOperationsMax(c.integer(f));
        case "durability" -> o.earlyAnswers(c.text(f).equals("DURABILITY_ASYNC"));
        case "levels" -> o.levels(c.parts(f).stream().map(CatalogCommands::level).toList());
        default -> throw new IllegalArgumentException("unknown option " + f);
      };
    }
    return o;
  }

  private static CollectionOptions.Level level(Command c) {
    return new CollectionOptions.Level(c.duration("interval_ms"),
        Duration.ofMillis(c.number("keep_ms")), c.integer("buckets_joined"));
  }
}
