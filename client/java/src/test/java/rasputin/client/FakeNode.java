// A gRPC server on the loopback, whose answers a test writes.

package rasputin.client;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import io.grpc.HandlerRegistry;
import io.grpc.InsecureServerCredentials;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Server;
import io.grpc.ServerBuilder;
import io.grpc.ServerCall;
import io.grpc.ServerCredentials;
import io.grpc.ServerMethodDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.logging.Level;
import java.util.logging.Logger;
import rasputin.client.internal.ChangeProto;
import rasputin.client.internal.StatusProto;

/** Calls without a handler get no answer. */
final class FakeNode implements AutoCloseable {
  /** The server would warn of each answer that a client cuts off. */
  private static final Logger SERVER_LOG =
      Logger.getLogger("io.grpc.netty.shaded.io.grpc.netty.NettyServerHandler");

  /** This gets a permit for each request, and the other for each call that a client cancels. */
  final Semaphore requests = new Semaphore(0);
  final Semaphore cancellations = new Semaphore(0);

  private final Map<String, Handler<?>> handlers = new ConcurrentHashMap<>();
  private final Server server;

  private record Handler<Q>(Parser<Q> parser, BiConsumer<Q, ServerCall<Any, MessageLite>> answer) {
    void handle(Any request, ServerCall<Any, MessageLite> call) {
      try {
        answer.accept(parser.parseFrom(request.getValue()), call);
      } catch (InvalidProtocolBufferException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  FakeNode() throws IOException {
    this(InsecureServerCredentials.create());
  }

  FakeNode(ServerCredentials credentials) throws IOException {
    SERVER_LOG.setLevel(Level.SEVERE);
    ServerBuilder<?> builder =
        NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0), credentials);
    server = builder.maxInboundMessageSize(20 << 20).fallbackHandlerRegistry(new HandlerRegistry() {
      @Override
      public ServerMethodDefinition<?, ?> lookupMethod(String name, String authority) {
        // The library makes these calls by itself, which would disturb the counts of other tests.
        boolean unwanted = name.endsWith("/WhoAmI") || name.endsWith("/LookupRange")
            && !handlers.containsKey("DirectoryService/LookupRange");
        return unwanted ? null : define(name);
      }
    }).build().start();
  }

  String address() {
    return "127.0.0.1:" + server.getPort();
  }

  /** Passes each request of a method, such as {@code KvService/Get}, to a handler. */
  <Q> void stream(
      String name, Parser<Q> parser, BiConsumer<Q, ServerCall<Any, MessageLite>> answer) {
    handlers.put(name, new Handler<>(parser, answer));
  }

  <Q> void unary(String name, Parser<Q> parser, Function<Q, MessageLite> answer) {
    stream(name, parser, (request, call) -> {
      call.sendMessage(answer.apply(request));
      call.close(Status.OK, new Metadata());
    });
  }

  /** Begins a response of a subscription. */
  static ChangeProto.SubscribeResponse.Builder mark(long version) {
    return ChangeProto.SubscribeResponse.newBuilder()
        .setCompleteTo(version).setPosition("p" + version);
  }

  /** Ends a call as a node does, with a reason in its trailers. */
  static void refuse(ServerCall<?, ?> call, Code code, Reason reason) {
    var detail = Any.pack(Failure.of(code, reason, "").detail());
    Metadata trailers = new Metadata();
    trailers.put(Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER),
        StatusProto.Status.newBuilder().addDetails(detail).build().toByteArray());
    call.close(Status.fromCodeValue(code.ordinal()), trailers);
  }

  @Override
  public void close() {
    server.shutdownNow();
  }

  private ServerMethodDefinition<Any, MessageLite> define(String name) {
    var method = MethodDescriptor.newBuilder(new Unparsed(), new Method.Codec<MessageLite>(null))
        .setFullMethodName(name)
        .setType(MethodDescriptor.MethodType.BIDI_STREAMING);
    return ServerMethodDefinition.create(method.build(), (call, headers) -> {
      call.sendHeaders(new Metadata());
      call.request(Integer.MAX_VALUE);
      return new ServerCall.Listener<Any>() {
        @Override
        public void onMessage(Any request) {
          Handler<?> handler = handlers.get(name.substring(name.lastIndexOf('.') + 1));
          requests.release();
          if (handler != null) {
            handler.handle(request, call);
          }
        }

        @Override
        public void onCancel() {
          cancellations.release();
        }
      };
    });
  }

  private static final class Unparsed implements MethodDescriptor.Marshaller<Any> {
    @Override
    public InputStream stream(Any message) {
      return message.getValue().newInput();
    }

    @Override
    public Any parse(InputStream stream) {
      try {
        return Any.newBuilder().setValue(ByteString.readFrom(stream)).build();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }
}
