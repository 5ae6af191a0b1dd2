// The calls on one collection of time series.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import rasputin.client.internal.SeriesProto;

/** A collection of the type timeseries. This is a cheap view of its client. */
public final class TimeseriesCollection {
  private static final String SERVICE = "timeseries.v1.TimeseriesService/";
  static final Method<SeriesProto.RecordResponse> RECORD =
      Method.of(SERVICE + "Record", SeriesProto.RecordResponse.parser());
  private static final Method<SeriesProto.QueryResponse> QUERY =
      Method.of(SERVICE + "Query", SeriesProto.QueryResponse.parser());
  private static final Method<SeriesProto.ScanResponse> SCAN =
      Method.of(SERVICE + "Scan", SeriesProto.ScanResponse.parser());
  private static final Method<SeriesProto.ListMetricsResponse> LIST =
      Method.of(SERVICE + "ListMetrics", SeriesProto.ListMetricsResponse.parser());
  private static final Method<SeriesProto.DeleteSeriesResponse> DELETE =
      Method.of(SERVICE + "DeleteSeries", SeriesProto.DeleteSeriesResponse.parser());

  private final Caller caller;

  TimeseriesCollection(Caller caller) {
    this.caller = caller;
  }

  /** Returns a view whose calls have another timeout, which covers all their attempts. */
  public TimeseriesCollection withTimeout(Duration timeout) {
    return new TimeseriesCollection(caller.withTimeout(timeout));
  }

  /** Returns the same calls with futures. */
  public Async async() {
    return new Async();
  }

  /** Records measurements; see {@link #record(List)}. */
  public RecordResult record(Measurement... measurements) {
    return record(List.of(measurements));
  }

  /** Records up to 1,024 measurements, each once. Those that are refused are in the result. */
  public RecordResult record(List<Measurement> measurements) {
    return record(measurements, RecordOptions.defaults());
  }

  /** Records up to 1,024 measurements, each once. Those that are refused are in the result. */
  public RecordResult record(List<Measurement> measurements, RecordOptions options) {
    return caller.await(() -> startRecord(measurements, options));
  }

  /** Makes a recorder with the default options; see {@link #recorder(RecorderOptions)}. */
  public Recorder recorder() {
    return recorder(RecorderOptions.defaults());
  }

  /** Makes a recorder, which counts values in memory and sends them once an interval. */
  public Recorder recorder(RecorderOptions options) {
    Recorder recorder = new Recorder(caller, options);
    caller.cluster().buffers.hookIn();
    caller.cluster().buffers.recorders.add(recorder);
    caller.cluster().checkOpen();
    return recorder;
  }

  /** Returns the points that have values, ordered by group and then by time. */
  public List<Point> query(Query query) {
    return queryWithNotes(query).points();
  }

  /** Returns those points, and notes on what may surprise. */
  public QueryResult queryWithNotes(Query query) {
    return caller.await(() -> startQuery(query));
  }

  /** Also returns how the times of the query were rounded, and how much it has read. */
  public QueryResult.Detailed queryWithDetails(Query query) {
    return caller.await(() -> startDetailedQuery(query));
  }

  /**
   * Deletes series with all their cells, in portions that each have the timeout. After any error
   * some may be gone, and the call is safe to repeat.
   */
  public DeletedSeries deleteSeries(SeriesDeletion which) {
    return caller.await(() -> startDelete(which));
  }

  /** Reads the stored cells of the metrics whose names begin with a prefix. */
  public Cursor<Cell> scan(String metricPrefix) {
    return startScan(metricPrefix, 0);
  }

  /** Reads those cells as they were at a version, so that no roll-up can move any past the scan. */
  public Cursor<Cell> scan(String metricPrefix, long at) {
    return startScan(metricPrefix, Limits.positive("the version", at));
  }

  /** Counts the series of the metrics whose names begin with a prefix. */
  public MetricList listMetrics(String prefix) {
    return caller.await(() -> startList(prefix));
  }

  private Cursor<Cell> startScan(String metricPrefix, long at) {
    var request = SeriesProto.ScanRequest.newBuilder()
        .setCollection(caller.collection())
        .setAt(at)
        .setPrefix(metricPrefix);
    Function<ByteString, Work<SeriesProto.ScanResponse>> from =
        token -> caller.read(SCAN, request.setPageToken(token).build(), Function.identity());
    return new PagedCursor<>(caller, from.apply(ByteString.EMPTY),
        page -> page.getCellsList().stream().map(Cell::of).toList(),
        page -> page.getNextPageToken().isEmpty() ? null : from.apply(page.getNextPageToken()));
  }

  private Work<RecordResult> startRecord(List<Measurement> measurements, RecordOptions options) {
    var request = options.request.toBuilder().setCollection(caller.collection());
    measurements.forEach(measurement -> request.addCells(measurement.cell));
    return caller.write(RECORD, id -> request.setRequestId(id).build(), RecordResult::of);
  }

  private Work<QueryResult> startQuery(Query query) {
    return startDetailedQuery(query).map(QueryResult.Detailed::result);
  }

  private Work<QueryResult.Detailed> startDetailedQuery(Query query) {
    var request = query.request.toBuilder().setCollection(caller.collection()).build();
    return new PageCall<>(longRead(), QUERY, request, response -> 0).start().map(
        all -> QueryResult.Detailed.of(all.responses()));
  }

  private Work<DeletedSeries> startDelete(SeriesDeletion which) {
    var chain = new Work.Chain<DeletedSeries>();
    var request = which.request.toBuilder().setCollection(caller.collection());
    deletePortion(request, new DeletedSeries(0, 0), chain);
    return chain;
  }

  private void deletePortion(SeriesProto.DeleteSeriesRequest.Builder request, DeletedSeries before,
      Work.Chain<DeletedSeries> chain) {
    Work<SeriesProto.DeleteSeriesResponse> portion = request.getDryRun()
        ? caller.read(DELETE, request.build(), Function.identity())
        : caller.change(DELETE, request.build(), Function.identity());
    chain.follow(portion, done -> {
      var sum =
          new DeletedSeries(before.series() + done.getSeries(), before.cells() + done.getCells());
      if (done.getNextPageToken().isEmpty()) {
        chain.complete(sum);
      } else {
        deletePortion(request.setPageToken(done.getNextPageToken()), sum, chain);
      }
    });
  }

  private Work<MetricList> startList(String prefix) {
    var request = SeriesProto.ListMetricsRequest.newBuilder()
        .setCollection(caller.collection())
        .setPrefix(prefix);
    return longRead().read(LIST, request.build(), MetricList::of);
  }

  /** A read that must begin again after a break may need all of its time in one attempt. */
  private Caller longRead() {
    return caller.withAttemptTimeout(caller.timeout());
  }

  /** The calls of a {@link TimeseriesCollection} with futures. Cancelling one ends its call. */
  public final class Async {
    private Async() {}

    /** Starts {@link TimeseriesCollection#record(List)}. */
    public CompletableFuture<RecordResult> record(List<Measurement> measurements) {
      return record(measurements, RecordOptions.defaults());
    }

    /** Starts {@link TimeseriesCollection#record(List, RecordOptions)}. */
    public CompletableFuture<RecordResult> record(
        List<Measurement> measurements, RecordOptions options) {
      return caller.asyncWrite(() -> startRecord(measurements, options));
    }

    /** Starts {@link TimeseriesCollection#query}. */
    public CompletableFuture<List<Point>> query(Query query) {
      return caller.async(() -> startQuery(query).map(QueryResult::points));
    }

    /** Starts {@link TimeseriesCollection#queryWithNotes}. */
    public CompletableFuture<QueryResult> queryWithNotes(Query query) {
      return caller.async(() -> startQuery(query));
    }

    /** Starts {@link TimeseriesCollection#queryWithDetails}. */
    public CompletableFuture<QueryResult.Detailed> queryWithDetails(Query query) {
      return caller.async(() -> startDetailedQuery(query));
    }

    /** Starts {@link TimeseriesCollection#deleteSeries}. */
    public CompletableFuture<DeletedSeries> deleteSeries(SeriesDeletion which) {
      return caller.asyncWrite(() -> startDelete(which));
    }

    /** Starts {@link TimeseriesCollection#listMetrics}. */
    public CompletableFuture<MetricList> listMetrics(String prefix) {
      return caller.async(() -> startList(prefix));
    }
  }
}
