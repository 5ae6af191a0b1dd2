// A call whose stream of responses is read without waiting for the user.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToIntFunction;

/** Collects the responses of a scan's page, of a step of a download, or of a query. */
final class PageCall<R> extends Call<R, PageCall.Page<R>> {
  /**
   * What has arrived. If the stream is not complete, the next call must continue it. The refusal is
   * null, or the error that the user gets after these responses.
   */
  record Page<R>(List<R> responses, boolean complete, Failure refusal) {}

  private final ToIntFunction<R> progress;
  private final int progressMax;
  private List<R> responses;
  private int made;

  /**
   * The function weighs a response. A stream that breaks after some weight counts as a success, and
   * one that reaches the maximum is cut off. With weights of 0, a broken stream begins again.
   */
  PageCall(
      Caller caller, Method<R> method, MessageLite request, ToIntFunction<R> progress, int max) {
    super(caller, method, false, request);
    this.progress = progress;
    progressMax = max;
  }

  @Override
  void begin(Method<R> method, long nanos) {
    responses = new ArrayList<>();
    super.begin(method, nanos);
  }

  @Override
  public void received(R response) {
    responses.add(response);
    made += progress.applyAsInt(response);
    if (made >= progressMax) {
      succeed(new Page<>(responses, false, null));
    }
  }

  @Override
  public void ended(Failure failure) {
    if (failure == null) {
      succeed(new Page<>(responses, true, null));
    } else if (made == 0) {
      retry(failure);
    } else {
      Verdict verdict = Verdict.of(failure);
      if (verdict.moveOn()) {
        caller.cluster().moveOn(exchange.route);
      }
      succeed(new Page<>(responses, false, verdict.repeat() == Verdict.Repeat.NO ? failure : null));
    }
  }
}
