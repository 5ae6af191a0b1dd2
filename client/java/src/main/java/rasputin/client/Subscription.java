// Delivers the changes of an interval [L-11] [L-44].

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import rasputin.client.internal.ChangeProto;

/**
 * The batches of changes of an interval. None divides a transaction.
 *
 * <p>With {@link SubscribeOptions#named}, changes come again until you {@link #acknowledge} their
 * batch. If another subscription takes the name over, this one ends with {@link
 * RasputinException.FailedPrecondition}.
 */
public final class Subscription extends Cursor<ChangeBatch> {
  private static final Method<ChangeProto.SubscribeResponse> SUBSCRIBE =
      Method.of("change.v1.ChangeService/Subscribe", ChangeProto.SubscribeResponse.parser())
          .asLasting();

  /** This is the request of the next stream. */
  private final ChangeProto.SubscribeRequest.Builder request;
  private final Feed<ChangeProto.SubscribeResponse> feed;
  /** This is null unless the subscription has a name. */
  private final Acknowledgements acknowledgements;
  private List<Change> held = new ArrayList<>();
  private long mark;
  private ChangeProto.SubscribeResponse first;

  Subscription(Caller caller, KeyRange range, SubscribeOptions options) {
    super(caller);
    request = options.request.toBuilder()
        .setCollection(caller.collection())
        .setStart(range.start().raw)
        .setEnd(range.end().raw);
    mark = request.getAfter();
    acknowledgements = request.getName().isEmpty()
        ? null
        : new Acknowledgements(caller, request.getName(), this::abortCall);
    feed = new Feed<>(this, SUBSCRIBE, this::resume);
    first = feed.open();
  }

  /**
   * Marks a batch, and all earlier ones, as processed. Any thread may call it. The cluster gets the
   * newest mark about once a second and at the closing, and after that at once.
   *
   * @throws RasputinException.InvalidArgument This subscription has not given the batch.
   * @throws RasputinException.FailedPrecondition The subscription has no name, or another one has
   *     taken it over.
   */
  public void acknowledge(ChangeBatch batch) {
    if (acknowledgements == null) {
      throw unmet("only a subscription with a name can acknowledge; give it one, or save the "
          + "position of the batch yourself");
    }
    acknowledgements.acknowledge(batch);
  }

  @Override
  List<ChangeBatch> fetch() {
    if (acknowledgements == null) {
      return read();
    }
    try {
      acknowledgements.storeIfDue();
      List<ChangeBatch> batches = read();
      batches.forEach(acknowledgements::note);
      return batches;
    } catch (RasputinException e) {
      // A refusal that another thread has met shows here as a cancellation.
      acknowledgements.checkNotRefused();
      try {
        // Repeats would only delay the error. After a cancellation, closing sends the mark.
        if (e.code() != Code.CANCELLED) {
          acknowledgements.finish(false);
        }
      } catch (RasputinException also) {
        e.addSuppressed(also);
      }
      throw e;
    }
  }

  @Override
  void cleanUp() {
    if (acknowledgements != null) {
      acknowledgements.finish(true);
    }
  }

  /** Takes one response, and holds back the parts of unfinished versions. */
  private List<ChangeBatch> read() {
    var response = first != null ? first : feed.next(this::makesProgress);
    first = null;
    response.getChangesList().forEach(change -> held.add(convert(change)));
    if (!makesProgress(response)) {
      return List.of();
    }
    if (response.getPosition().isEmpty()) {
      throw unmet(Failure.UPGRADE_ADVICE + ": the node gives no position");
    }
    mark = Math.max(mark, response.getCompleteTo());
    request.clearAfter().setPosition(response.getPosition());
    List<Change> ready = new ArrayList<>();
    List<Change> rest = new ArrayList<>();
    for (Change change : held) {
      (response.getPartial() && change.version() > mark ? rest : ready).add(change);
    }
    held = rest;
    return List.of(new ChangeBatch(ready, mark, response.getPosition()));
  }

  private boolean makesProgress(ChangeProto.SubscribeResponse response) {
    return !response.getPartial() || response.getCompleteTo() > mark;
  }

  private MessageLite resume() {
    held.clear();
    return request.build();
  }

  private Change convert(ChangeProto.Change change) {
    boolean hasValue = !change.getDeleted() && !request.getKeysOnly();
    return new Change(new Bytes(change.getKey()), change.getVersion(), change.getDeleted(),
        hasValue ? Optional.of(new Bytes(change.getValue())) : Optional.empty(),
        Entry.ifSet(change.getExpires()), Entry.ifSet(change.getLeaseId()),
        new Bytes(change.getPosition()), change.getExpired(), Entry.ifSet(change.getTransaction()),
        previousOf(change));
  }

  private Optional<Entry> previousOf(ChangeProto.Change change) {
    if (!change.hasPrevious()) {
      return Optional.empty();
    }
    ChangeProto.Previous old = change.getPrevious();
    return Optional.of(new Entry(change.getKey(), request.getKeysOnly() ? null : old.getValue(),
        old.getVersion(), old.getExpires(), old.getLeaseId()));
  }

  private static RasputinException unmet(String message) {
    return Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, message).toException();
  }
}
