// The commands on time series.

package driver;

import java.util.List;
import java.util.stream.IntStream;
import rasputin.client.DeletedSeries;
import rasputin.client.Measurement;
import rasputin.client.Query;
import rasputin.client.QueryResult;
import rasputin.client.RasputinException;
import rasputin.client.RecordOptions;
import rasputin.client.RecordResult;
import rasputin.client.Recorder;
import rasputin.client.SeriesDeletion;
import rasputin.client.Summary;
import rasputin.client.TimeseriesCollection;

/** Runs one command on a collection of time series. */
final class TimeseriesCommands {
  private final Driver driver;
  private final Command c;
  private final TimeseriesCollection series;

  TimeseriesCommands(Driver driver, Command command) {
    this.driver = driver;
    c = command;
    series =
        c.timed(driver.client.timeseries(c.text("collection")), TimeseriesCollection::withTimeout);
  }

  Object run() {
    String prefix = c.text("metric_prefix");
    return switch (c.op()) {
      case "timeseries_record" -> record();
      case "timeseries_recorder" -> useRecorder();
      case "timeseries_query" -> query(query());
      case "timeseries_delete" -> delete(deletion());
      case "timeseries_scan" -> driver.open(
          () -> c.has("at") ? series.scan(prefix, c.number("at")) : series.scan(prefix));
      default -> Answers.fields("metrics", driver.call(
          () -> series.listMetrics(prefix), () -> series.async().listMetrics(prefix)).metrics());
    };
  }

  private Object record() {
    List<Measurement> all = c.parts("cells").stream().map(cell -> {
      var values = cell.has("histogram")
          ? Measurement.of(cell.text("metric"), summary(cell.part("histogram")))
              .values(cell.reals("values"))
          : Measurement.of(cell.text("metric"), cell.reals("values"));
      return cell.with(values.labels(cell.map("labels")), "time_ms", (m, f) -> m.at(cell.time(f)));
    }).toList();
    var options = c.with(RecordOptions.defaults(), "quorum", (o, f) -> o.quorum());
    RecordResult result =
        driver.call(() -> series.record(all, options), () -> series.async().record(all, options));
    return Answers.fields("refusals", result.refusals());
  }

  Recorder filledRecorder() {
    Recorder recorder = series.recorder();
    for (Command cell : c.parts("cells")) {
      for (double value : cell.reals("values")) {
        recorder.series(cell.text("metric"), cell.map("labels")).add(value);
      }
    }
    return recorder;
  }

  private Object useRecorder() {
    Recorder recorder = filledRecorder();
    boolean failed = false;
    try {
      recorder.close();
    } catch (RasputinException e) {
      failed = true;
    }
    return Answers.fields("lost", recorder.lost(), "failed", failed);
  }

  private static Summary summary(Command h) {
    List<Summary.Bucket> buckets = IntStream.range(0, h.list("buckets").size())
        .mapToObj(i -> new Summary.Bucket(
            h.list("buckets").get(i).getAsInt(), h.list("counts").get(i).getAsLong()))
        .toList();
    return new Summary(
        h.number("count"), h.real("sum"), h.real("min"), h.real("max"), h.real("last"), buckets);
  }

  private Object query(Query query) {
    QueryResult result =
        driver.call(() -> series.queryWithNotes(query), () -> series.async().queryWithNotes(query));
    return Answers.fields("points", result.points(), "notes", result.notes());
  }

  private Object delete(SeriesDeletion which) {
    DeletedSeries gone =
        driver.call(() -> series.deleteSeries(which), () -> series.async().deleteSeries(which));
    return Answers.fields("series", gone.series(), "cells", gone.cells());
  }

  private SeriesDeletion deletion() {
    SeriesDeletion which = SeriesDeletion.of(c.text("metric"));
    for (Command one : c.parts("conditions")) {
      if (one.has("pattern")) {
        which = one.flag("negated")
            ? which.whereNotMatches(one.text("label"), one.text("pattern"))
            : which.whereMatches(one.text("label"), one.text("pattern"));
        continue;
      }
      which = one.flag("negated")
          ? which.whereNot(one.text("label"), one.texts("values"))
          : which.where(one.text("label"), one.texts("values"));
    }
    return c.flag("dry_run") ? which.dryRun() : which;
  }

  private Query query() {
    Query query =
        Query.of(c.text("metric")).quantiles(c.reals("quantiles")).groupBy(c.texts("group_by"));
    for (Command one : c.parts("conditions")) {
      if (one.has("pattern")) {
        query = one.flag("negated")
            ? query.whereNotMatches(one.text("label"), one.text("pattern"))
            : query.whereMatches(one.text("label"), one.text("pattern"));
        continue;
      }
      query = one.flag("negated")
          ? query.whereNot(one.text("label"), one.texts("values"))
          : query.where(one.text("label"), one.texts("values"));
    }
    query = c.with(query, "from_ms", (q, f) -> q.from(c.time(f)));
    query = c.with(query, "to_ms", (q, f) -> q.to(c.time(f)));
    query = c.with(query, "at", (o, f) -> o.at(c.number(f)));
    query = c.with(query, "at_least_version", (o, f) -> o.atLeastVersion(c.number(f)));
    query = c.with(query, "with_buckets", (o, f) -> o.withBuckets());
    return c.with(query, "step_ms", (q, f) -> q.step(c.duration(f)));
  }
}
