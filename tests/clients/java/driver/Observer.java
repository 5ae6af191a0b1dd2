// Collects what the library logs, and marks its calls.

package driver;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.ResourceBundle;

/** The logger and the interceptor of an observed client. */
final class Observer implements System.Logger, ClientInterceptor {
  private final List<Object> lines = new ArrayList<>();

  synchronized List<Object> logged() {
    return List.copyOf(lines);
  }

  @Override
  public String getName() {
    return "driver";
  }

  @Override
  public boolean isLoggable(Level level) {
    return true;
  }

  @Override
  public void log(Level level, ResourceBundle bundle, String message, Throwable error) {
    log(level, message + ": " + error);
  }

  @Override
  public synchronized void log(Level level, ResourceBundle bundle, String text, Object... parts) {
    lines.add(Answers.fields("severity", level.name().toLowerCase(Locale.ROOT), "message", text));
  }

  @Override
  public <Q, R> ClientCall<Q, R> interceptCall(
      MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
    return new ForwardingClientCall.SimpleForwardingClientCall<>(next.newCall(method, options)) {
      @Override
      public void start(Listener<R> listener, Metadata headers) {
        headers.put(Metadata.Key.of("x-driver", Metadata.ASCII_STRING_MARSHALLER), "observed");
        super.start(listener, headers);
      }
    };
  }
}
