// A call whose stream of responses is read without waiting for the user.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToIntFunction;

/** Collects the responses of a step of a download, or of a query. */
final class PageCall<R> extends Call<R, PageCall.Page<R>> {
  /** What has arrived. The refusal is null, or the error that follows these responses. */
  record Page<R>(List<R> responses, Failure refusal) {}

  private final ToIntFunction<R> progress;
  private List<R> responses;
  private int made;

  /**
   * The function weighs a response. A stream that breaks after some weight counts as a success.
   * With weights of 0, a broken stream begins again.
   */
  PageCall(Caller caller, Method<R> method, MessageLite request, ToIntFunction<R> progress) {
    super(caller, method, false, request);
    this.progress = progress;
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
  }

  @Override
  public void ended(Failure failure) {
    if (failure == null) {
      succeed(new Page<>(responses, null));
    } else if (made == 0) {
      retry(failure);
    } else {
      Verdict verdict = Verdict.of(failure);
      if (verdict.moveOn()) {
        caller.cluster().moveOn(exchange.route);
      }
      succeed(new Page<>(responses, verdict.repeat() == Verdict.Repeat.NO ? failure : null));
    }
  }
}
