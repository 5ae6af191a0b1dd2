// Removes the keys of an interval in steps [L-43].

package rasputin.client;

import java.util.function.Function;
import rasputin.client.internal.KvProto;

/** One deletion, which takes as many calls as it needs. Its result is the number of keys. */
final class RangeDeletion extends Work.Chain<Long> {
  private static final Method<KvProto.DeleteIntervalResponse> DELETE_INTERVAL =
      Method.of("kv.v1.KvService/DeleteInterval", KvProto.DeleteIntervalResponse.parser());

  private final Caller caller;
  /** The node has answered the first call, which only chooses a version. */
  private volatile boolean removes;

  private RangeDeletion(Caller caller) {
    this.caller = caller;
  }

  static Work<Long> start(Caller caller, KeyRange range) {
    if (range.equals(KeyRange.all())) {
      throw Limits.invalid("the interval has no bound; to delete all keys, start at a zero byte");
    }
    if (range.isEmpty()) {
      return Work.done(0L);
    }
    RangeDeletion deletion = new RangeDeletion(caller);
    deletion.step(0, KvProto.DeleteIntervalRequest.newBuilder()
        .setCollection(caller.collection())
        .setStart(range.start().raw)
        .setEnd(range.end().raw));
    return deletion;
  }

  @Override
  public boolean completeExceptionally(Throwable error) {
    return super.completeExceptionally(removes && error instanceof RasputinException known
        ? known.copy("; some keys may be gone, and a new call removes the others")
        : error);
  }

  private void step(long before, KvProto.DeleteIntervalRequest.Builder request) {
    Work<KvProto.DeleteIntervalResponse> call = caller.numbered(1, id -> new UnaryCall<>(
        caller, DELETE_INTERVAL, removes, request.setRequestId(id).build(), Function.identity()));
    follow(call, response -> {
      long count = before + response.getDeleted();
      if (response.getContinuation().isEmpty()) {
        complete(count);
        return;
      }
      removes = true;
      step(count, request.setContinuation(response.getContinuation()));
    });
  }
}
