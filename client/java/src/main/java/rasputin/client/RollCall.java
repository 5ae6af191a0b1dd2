// Asks the endpoints for their cluster, and keeps requests back while they differ [L-37].

package rasputin.client;

import com.google.protobuf.Empty;
import io.grpc.SynchronizationContext;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** No method waits. It is thread-safe. All times are nanoseconds. */
final class RollCall {
  static final Method<Empty> QUESTION = Method.of("auth.v1.AuthService/WhoAmI", Empty.parser());
  static final long ROUND_MIN = TimeUnit.MILLISECONDS.toNanos(50);
  /** This stands for a verdict that is still to come. */
  static final Failure UNDECIDED = Failure.bare(Code.UNKNOWN, "the roll call goes on");

  private static final long QUESTION_TIMEOUT = TimeUnit.SECONDS.toNanos(5);
  private static final long GRACE = TimeUnit.MILLISECONDS.toNanos(500);
  /** The other endpoints need three round trips more, because their connections are new. */
  private static final int ROUND_TRIPS_TO_CONNECT = 3;
  private static final Pattern CLUSTER_IN_REFUSAL =
      Pattern.compile("another cluster answers, (\\d+)");

  /** What an endpoint has answered. The lock of the roll call guards it. */
  static final class Answer {
    /** This is null until the node has answered, and empty if that has told no cluster. */
    private volatile String cluster;
    private boolean asking;
    /** The last question has ended so. */
    private Failure failure;
    private long ended = System.nanoTime() - 1;
  }

  private final Cluster cluster;
  /** This is the refusal while the endpoints differ, and otherwise null. */
  private volatile Failure mixed;
  private volatile int open;
  private volatile long othersUntil = System.nanoTime();
  private long began = System.nanoTime() - ROUND_MIN;
  /** An endpoint has told its cluster in this round. */
  private boolean heard;

  RollCall(Cluster cluster) {
    this.cluster = cluster;
  }

  /** Returns false while the endpoints differ, or their answers are still awaited. */
  boolean isCalm() {
    return mixed == null && !awaitsOthers();
  }

  /** Tells whether a request may take the route without {@link #judge}. */
  boolean admits(Route route) {
    return route.direct || cluster.size() < 2 || route.node().answer.cluster != null && isCalm();
  }

  /**
   * Returns null if a request may take the route, and otherwise a failure or {@link #UNDECIDED}.
   * It asks the endpoints if that is due. A hurried call waits only for its own one.
   */
  Failure judge(Route route, boolean lasting, long since, boolean hurried) {
    List<Node> others;
    synchronized (this) {
      Answer own = route.node().answer;
      boolean doubtful = own.cluster == null || mixed != null;
      if (!doubtful || own.asking || own.ended - since >= 0) {
        boolean waits = doubtful && own.asking
            ? !heard || awaitsOthers()
            : awaitsOthers() && !hurried;
        return waits ? UNDECIDED : conclude(own);
      }
      if (System.nanoTime() - began < ROUND_MIN) {
        return UNDECIDED;
      }
      began = System.nanoTime();
      heard = false;
      own.asking = true;
      others = cluster.rotation.nodes().stream().filter(node -> !node.answer.asking).toList();
      others.forEach(node -> node.answer.asking = true);
      open += 1 + others.size();
    }
    new Question(route.node(), route.node(), route.credentials()).start(lasting);
    for (Node node : others) {
      Node spare = new Node(node.endpoint, node.ip);
      spare.retire(); // Its connection then ends with the question.
      new Question(node, spare, route.credentials()).start(false);
    }
    return UNDECIDED;
  }

  private boolean awaitsOthers() {
    return open > 0 && System.nanoTime() - othersUntil < 0;
  }

  private Failure conclude(Answer own) {
    if (mixed != null || own.cluster != null) {
      return mixed;
    }
    return own.asking ? Failure.SILENT : own.failure;
  }

  private static String clusterIn(Failure end) {
    if (end == null || end.code() == Code.UNIMPLEMENTED || end.code() == Code.PERMISSION_DENIED) {
      return "";
    }
    Matcher told = CLUSTER_IN_REFUSAL.matcher(end.message());
    return told.find() ? told.group(1) : null;
  }

  /** Calls read without the lock, so nothing may look calm in between. */
  private synchronized void note(Answer answer, Failure end) {
    String told = clusterIn(end);
    answer.asking = false;
    answer.failure = end;
    answer.ended = System.nanoTime();
    if (told != null && !told.isEmpty() && !heard) {
      heard = true;
      othersUntil = answer.ended + GRACE + ROUND_TRIPS_TO_CONNECT * (answer.ended - began);
    }
    if (told != null) {
      answer.cluster = told;
    }
    compare();
    open--;
  }

  private void compare() {
    List<Node> told = cluster.rotation.nodes().stream()
        .filter(node -> node.answer.cluster != null && !node.answer.cluster.isEmpty()).toList();
    String places = told.stream().map(node -> node + " to " + node.answer.cluster)
        .collect(Collectors.joining(", "));
    mixed = told.stream().map(node -> node.answer.cluster).distinct().count() < 2
        ? null
        : Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION,
            "the endpoints lead to different clusters (" + places
                + "); name only nodes of one cluster");
  }

  /** One call of WhoAmI. */
  final class Question implements Exchange.Observer<Empty>, Cluster.Abortable {
    private final SynchronizationContext serial =
        new SynchronizationContext((thread, error) -> abort(Failure.fault(error)));
    private final Answer answer;
    private final Exchange<Empty> exchange;

    private Question(Node asked, Node way, Credentials credentials) {
      answer = asked.answer;
      exchange = new Exchange<>(cluster, new Route(way, 0, credentials, false), serial, this);
    }

    private void start(boolean lasting) {
      Method<Empty> method = lasting ? QUESTION.asLasting() : QUESTION;
      serial.execute(() -> {
        cluster.enter(this);
        exchange.start(method, QUESTION_TIMEOUT, true);
      });
    }

    @Override
    public void abort(Failure why) {
      serial.execute(() -> exchange.fail(why));
    }

    @Override
    public void connected() {
      exchange.request(Integer.MAX_VALUE);
      exchange.send(Empty.getDefaultInstance());
      exchange.halfClose();
    }

    @Override
    public void received(Empty response) {
      // Only a refusal names the cluster.
    }

    @Override
    public void ended(Failure failure) {
      cluster.leave(this);
      note(answer, failure);
    }
  }
}
