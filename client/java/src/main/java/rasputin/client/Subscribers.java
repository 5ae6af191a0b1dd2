// The calls for named subscribers [L-45].

package rasputin.client;

import java.time.Duration;
import java.util.List;
import rasputin.client.internal.ChangeProto;

/**
 * The named subscribers of one collection, which must retain its history. A name belongs to its
 * user. This is a cheap view, and its calls block. {@link SubscribeOptions#named} reads as one.
 */
public final class Subscribers {
  private static final Method<ChangeProto.CreateSubscriberResponse> CREATE = Method.of(
      "change.v1.ChangeService/CreateSubscriber", ChangeProto.CreateSubscriberResponse.parser());
  private static final Method<ChangeProto.ListSubscribersResponse> LIST = Method.of(
      "change.v1.ChangeService/ListSubscribers", ChangeProto.ListSubscribersResponse.parser());
  private static final Method<ChangeProto.RemoveSubscriberResponse> REMOVE = Method.of(
      "change.v1.ChangeService/RemoveSubscriber", ChangeProto.RemoveSubscriberResponse.parser());

  private final Caller caller;

  Subscribers(Caller caller) {
    this.caller = caller;
  }

  /**
   * Makes a subscriber that begins now. The name has 1 to 64 letters, digits, dots, hyphens and
   * underscores. One that is in use gives {@link Code#ALREADY_EXISTS}.
   */
  public Subscriber create(String name, KeyRange range) {
    return createAfter(name, range, "");
  }

  /** Does the same for one that begins behind a {@link ChangeBatch#position}. */
  public Subscriber create(String name, KeyRange range, String after) {
    return createAfter(name, range, Limits.position(after));
  }

  /** Lists the caller's subscribers, or with the right {@code inspect} those of all users. */
  public List<Subscriber> list() {
    var request =
        ChangeProto.ListSubscribersRequest.newBuilder().setCollection(caller.collection()).build();
    return caller.await(() -> caller.read(LIST, request,
        response -> response.getSubscribersList().stream().map(Subscribers::convert).toList()));
  }

  /** Removes a subscriber of the caller with its position, and tells whether it existed. */
  public boolean remove(String name) {
    var request = ChangeProto.RemoveSubscriberRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(Limits.subscriber(name));
    return caller.await(() -> caller.write(REMOVE, id -> request.setRequestId(id).build(),
        ChangeProto.RemoveSubscriberResponse::getFound));
  }

  private Subscriber createAfter(String name, KeyRange range, String position) {
    var request = ChangeProto.CreateSubscriberRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(Limits.subscriber(name))
        .setStart(range.start().raw)
        .setEnd(range.end().raw)
        .setPosition(position);
    return caller.await(() -> caller.write(CREATE, id -> request.setRequestId(id).build(),
        response -> convert(response.getSubscriber())));
  }

  private static Subscriber convert(ChangeProto.Subscriber one) {
    return new Subscriber(one.getName(), one.getUser(),
        new KeyRange(new Bytes(one.getStart()), new Bytes(one.getEnd())), one.getCompleteTo(),
        Duration.ofMillis(one.getLagMs()));
  }
}
