// Delivers the records of a partition [L-11].

package rasputin.client;

import java.util.ArrayList;
import java.util.List;
import rasputin.client.internal.LogProto;

/** Keeps the next offset of a read, and the offset at which it ends. */
final class LogReader extends Cursor<LogEntry> {
  private static final Method<LogProto.ReadResponse> READ =
      Method.of("log.v1.LogService/Read", LogProto.ReadResponse.parser()).asLasting();

  private final Feed<LogProto.ReadResponse> feed;
  private final LogProto.ReadRequest.Builder request;
  private final long until;
  private LogProto.ReadResponse first;
  private long next;

  LogReader(Caller caller, LogProto.ReadRequest.Builder request) {
    super(caller);
    this.request = request;
    feed = new Feed<>(this, READ, request::build);
    first = feed.open();
    next = first.getNextOffset();
    long all = (request.getFollow() ? Long.MAX_VALUE : first.getEndOffset()) - next;
    until = next + (request.getLimit() == 0 ? all : Math.min(all, request.getLimit()));
  }

  @Override
  List<LogEntry> fetch() {
    if (first == null && next >= until) {
      return null;
    }
    LogProto.ReadResponse response = first != null ? first : feed.next(any -> true);
    first = null;
    List<LogEntry> entries = new ArrayList<>();
    for (LogProto.Batch batch : response.getBatchesList()) {
      // A resumed stream goes too far if it has begun behind trimmed records.
      for (int i = 0; i < batch.getRecordsCount() && batch.getFirstOffset() + i < until; i++) {
        entries.add(LogEntry.of(batch, i));
      }
    }
    // "From the end" must not begin again at another node, which would skip records.
    next = response.getNextOffset();
    request.setFromOffset(next).setLimit(until == Long.MAX_VALUE ? 0 : until - next);
    if (!response.getHistory().isEmpty()) {
      request.setHistory(response.getHistory());
    }
    return entries;
  }
}
