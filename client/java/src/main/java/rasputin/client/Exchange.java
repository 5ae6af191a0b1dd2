// One gRPC call to one node.

package rasputin.client;

import com.google.protobuf.MessageLite;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptors;
import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.SynchronizationContext;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * Sends nothing before there is a connection, so that a failure to connect is known not to have
 * executed anything [L-1]. All methods and all events run in the owner's serial context.
 */
final class Exchange<R> {
  private static final long CONNECT_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final Metadata.Key<String> CLUSTER_HEADER =
      Metadata.Key.of("rasputin-cluster", Metadata.ASCII_STRING_MARSHALLER);
  private static final Metadata.Key<String> TAG_HEADER =
      Metadata.Key.of("rasputin-tag", Metadata.ASCII_STRING_MARSHALLER);

  /** Hears of the exchange until it has ended or is cancelled. */
  interface Observer<R> {
    void connected();

    void received(R response);

    /** Takes null if the node has ended the call without an error. */
    void ended(Failure failure);
  }

  final Route route;
  private final Cluster cluster;
  private final SynchronizationContext serial;
  private final Observer<R> observer;
  private Node.Connection connection;
  private ClientCall<MessageLite, R> call;
  private Future<?> connectTimer;
  private long waitBegan;
  private boolean connected;
  private boolean watched;
  private boolean transfer;
  private boolean over;

  Exchange(Cluster cluster, Route route, SynchronizationContext serial, Observer<R> observer) {
    this.cluster = cluster;
    this.route = route;
    this.serial = serial;
    this.observer = observer;
  }

  /** Begins the call. With 0 nanoseconds it has no deadline. */
  void start(Method<R> method, long nanos, boolean oneRequest) {
    if (observer instanceof Probe || isQuestion() || cluster.rollCall.admits(route)) {
      begin(method, nanos, oneRequest);
    } else {
      awaitRollCall(method, nanos, oneRequest, System.nanoTime());
    }
  }

  /** The question for the cluster is the first to wait for a connection [L-37]. */
  private void awaitRollCall(Method<R> method, long nanos, boolean oneRequest, long since) {
    if (over) {
      return;
    }
    long waited = System.nanoTime() - since;
    boolean hurried = nanos != 0 && waited >= nanos / 2;
    Failure verdict = cluster.rollCall.judge(route, method.lasting(), since, hurried);
    if (verdict == null) {
      begin(method, nanos == 0 ? 0 : Math.max(1, nanos - waited), oneRequest);
    } else if (verdict == RollCall.UNDECIDED && (nanos == 0 || waited < nanos)) {
      long pause = Math.min(Math.max(waited / 4, Rotation.POLL_NANOS), RollCall.ROUND_MIN);
      cluster.threads.schedule(
          pause, () -> serial.execute(() -> awaitRollCall(method, nanos, oneRequest, since)));
    } else if (verdict.reason() == Reason.STORE_UNREACHABLE
        || verdict.code() == Code.FAILED_PRECONDITION || verdict.code() == Code.UNAUTHENTICATED) {
      cancel();
      observer.ended(verdict);
    } else {
      fail(verdict == RollCall.UNDECIDED ? Failure.SILENT : verdict);
    }
  }

  private boolean isQuestion() {
    return observer instanceof RollCall.Question;
  }

  private void begin(Method<R> method, long nanos, boolean oneRequest) {
    connection = route.node().acquire(route.credentials(), method.lasting());
    if (connection == null) {
      fail(Failure.CLOSED);
      return;
    }
    if (!(observer instanceof UnaryCall || observer instanceof Probe || isQuestion())) {
      noteTransfer();
    }
    // A user's gRPC server may have made a context current, whose end must not cancel this call.
    Context users = Context.ROOT.attach();
    try {
      boolean established = connection.prepare(cluster.rotation.nodes().size() == 1);
      CallOptions options = nanos == 0
          ? CallOptions.DEFAULT
          : CallOptions.DEFAULT.withDeadlineAfter(nanos, TimeUnit.NANOSECONDS);
      Metadata headers = route.credentials().headers();
      if (cluster.tag != null) {
        headers.put(TAG_HEADER, cluster.tag);
      }
      if (route.direct) {
        headers.put(CLUSTER_HEADER, Long.toUnsignedString(route.node().clusterId));
      } else if (isQuestion()) {
        headers.put(CLUSTER_HEADER, "none");
      }
      var described = established && oneRequest ? method.single() : method.streaming();
      call = ClientInterceptors.interceptForward(connection.channel, cluster.interceptors)
          .newCall(described, options);
      call.start(new Events(), headers);
      if (established) {
        connect();
      } else {
        waitBegan = System.nanoTime();
        connectTimer = cluster.threads.schedule(
            CONNECT_NANOS, () -> serial.execute(() -> passOver(nanos != 0)));
      }
    } finally {
      Context.ROOT.detach(users);
    }
  }

  /** Lets the call end early if its node falls silent [L-35]. */
  void watch(long attemptTimeout) {
    if (connected && !over) {
      watched = true;
      connection.lookout.watch(cluster, route, attemptTimeout);
    }
  }

  /** Tells whether requests may have reached the node. */
  boolean isConnected() {
    return connected;
  }

  void send(MessageLite request) {
    if (!over) {
      if (!transfer && request.getSerializedSize() > Lookout.WATCHED_BYTES_MAX) {
        noteTransfer();
      }
      call.sendMessage(request);
      cluster.nearest.note(request);
    }
  }

  void halfClose() {
    if (!over) {
      call.halfClose();
    }
  }

  /** Allows this many further responses. Until then, flow control holds them back at the node. */
  void request(int responses) {
    if (!over) {
      call.request(responses);
    }
  }

  /** Ends the call without a further event. */
  void cancel() {
    if (!over) {
      over = true;
      stopTimer();
      if (call != null) {
        call.cancel("the client has ended the call", null);
      }
      if (connection != null) {
        release();
      }
    }
  }

  /** Ends the call as if the node had failed so. */
  void fail(Failure failure) {
    if (!over) {
      cancel();
      report(failure);
    }
  }

  private void connect() {
    if (!over && !connected) {
      connected = true;
      route.connection = connection;
      stopTimer();
      observer.connected();
    }
  }

  private void passOver(boolean hasDeadline) {
    // A call of a burst may still wait for its turn on a connection that is established.
    if (!connected && !(hasDeadline && connection.isReady())) {
      fail(Failure.SILENT);
    }
  }

  private void report(Failure failure) {
    boolean reached = connected || failure == null;
    observer.ended(reached ? failure : cluster.unreachable(route.node(), failure));
  }

  private void noteTransfer() {
    transfer = true;
    connection.lookout.transfers.incrementAndGet();
  }

  private void release() {
    if (transfer) {
      connection.lookout.transfers.decrementAndGet();
    }
    if (watched) {
      connection.lookout.unwatch();
    }
    connection.release();
  }

  private void stopTimer() {
    if (connectTimer != null) {
      connectTimer.cancel(false);
      connectTimer = null;
      connection.noteWait(waitBegan);
    }
  }

  private final class Events extends ClientCall.Listener<R> {
    @Override
    public void onReady() {
      serial.execute(Exchange.this::connect);
    }

    @Override
    public void onMessage(R response) {
      connection.lookout.endQuiet();
      serial.execute(() -> {
        if (!over) {
          observer.received(response);
        }
      });
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      serial.execute(() -> {
        if (!over) {
          over = true;
          stopTimer();
          release();
          report(status.isOk() ? null : Failure.of(status, trailers));
        }
      });
    }
  }
}
