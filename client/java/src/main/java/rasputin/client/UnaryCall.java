// A call with one response.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.util.function.Function;

/** Converts the one response into the call's result. */
class UnaryCall<R, T> extends Call<R, T> {
  private final Function<R, T> convert;
  private R response;

  UnaryCall(
      Caller caller, Method<R> method, boolean write, MessageLite request, Function<R, T> convert) {
    super(caller, method, write, request);
    this.convert = convert;
  }

  @Override
  public final void received(R message) {
    response = message;
  }

  @Override
  public final void ended(Failure failure) {
    R answer = response;
    response = null;
    if (failure == null && answer != null) {
      answered(answer);
    } else {
      failed(failure == null ? Failure.CUT_SHORT : failure);
    }
  }

  void answered(R answer) {
    succeed(convert.apply(answer));
  }

  void failed(Failure failure) {
    retry(failure);
  }
}
