// Delivers the records of one partition, or of all [L-11].

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.ArrayList;
import java.util.List;
import rasputin.client.internal.LogProto;

/** Keeps the next offset of each partition, and the offset at which the read ends there. */
final class LogReader extends Cursor<LogEntry> {
  private static final Method<LogProto.ReadResponse> READ =
      Method.of("log.v1.LogService/Read", LogProto.ReadResponse.parser()).asLasting();

  private final Feed<LogProto.ReadResponse> feed;
  private final LogProto.ReadRequest.Builder request;
  /** This has each partition that is read, in their order, once a node has answered. */
  private final List<LogProto.Place.Builder> places = new ArrayList<>();
  /** The limit allows this many further offsets. */
  private long left;

  LogReader(Caller caller, LogProto.ReadRequest.Builder request) {
    super(caller);
    this.request = request;
    left = request.getLimit() == 0 ? Long.MAX_VALUE : request.getLimit();
    feed = new Feed<>(this, READ, this::resume);
    LogProto.ReadResponse first = feed.open();
    if (request.getAllPartitions()) {
      first.getPlacesList().forEach(place -> places.add(place.toBuilder()));
    } else {
      places.add(LogProto.Place.newBuilder().setPartition(request.getPartition())
          .setNextOffset(first.getNextOffset()).setEndOffset(first.getEndOffset()));
    }
    request.setHistory(first.getHistory());
  }

  @Override
  List<LogEntry> fetch() {
    if (places.stream().allMatch(place -> wanted(place) <= 0)) {
      return null;
    }
    LogProto.ReadResponse response = feed.next(any -> true);
    if (!response.getHistory().isEmpty()) {
      request.setHistory(response.getHistory());
    }
    if (response.getPlacesCount() > 0) {
      response.getPlacesList()
          .forEach(begun -> advance(places.get(begun.getPartition()), begun.getNextOffset()));
      return List.of();
    }
    var place = places.get(request.getAllPartitions() ? response.getPartition() : 0);
    long wanted = wanted(place);
    List<LogEntry> entries = new ArrayList<>();
    for (LogProto.Batch batch : response.getBatchesList()) {
      // A resumed stream goes too far if it has begun behind trimmed records.
      long passed = batch.getFirstOffset() - place.getNextOffset();
      for (int i = 0; i < batch.getRecordsCount() && passed + i < wanted; i++) {
        entries.add(LogEntry.of(place.getPartition(), batch, i, request.getHistory()));
      }
    }
    advance(place, response.getNextOffset());
    return entries;
  }

  /** Returns how many further offsets of a partition belong to the read. */
  private long wanted(LogProto.Place.Builder place) {
    return request.getFollow()
        ? left
        : Math.min(left, place.getEndOffset() - place.getNextOffset());
  }

  private void advance(LogProto.Place.Builder place, long next) {
    if (request.getLimit() != 0) {
      left -= Math.max(0, Math.min(next - place.getNextOffset(), wanted(place)));
    }
    place.setNextOffset(next);
  }

  /** "From the end" must not begin again at another node, which would skip records. */
  private MessageLite resume() {
    if (places.isEmpty()) {
      return request.build();
    }
    LogProto.ReadRequest.Builder rest = request.clone().clearStart().clearPositions();
    long limit = left;
    if (request.getAllPartitions()) {
      places.forEach(rest::addPlaces);
    } else {
      rest.setFromOffset(places.get(0).getNextOffset());
      limit = wanted(places.get(0));
    }
    return rest.setLimit(limit == Long.MAX_VALUE ? 0 : limit).build();
  }
}
