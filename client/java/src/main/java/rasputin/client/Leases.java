// The calls for client leases.

package rasputin.client;

import com.google.protobuf.MessageLite;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import rasputin.client.internal.LeaseProto;

/** The calls for client leases, whose keys end with their owner. This is a view of its client. */
public final class Leases {
  private static final String SERVICE = "lease.v1.LeaseService/";
  private static final Method<LeaseProto.GrantResponse> GRANT =
      Method.of(SERVICE + "Grant", LeaseProto.GrantResponse.parser());
  private static final Method<LeaseProto.KeepAliveResponse> KEEP_ALIVE =
      Method.of(SERVICE + "KeepAlive", LeaseProto.KeepAliveResponse.parser());
  private static final Method<LeaseProto.RevokeResponse> REVOKE =
      Method.of(SERVICE + "Revoke", LeaseProto.RevokeResponse.parser());
  private static final Method<LeaseProto.GetResponse> GET =
      Method.of(SERVICE + "Get", LeaseProto.GetResponse.parser());
  private static final Method<LeaseProto.ListResponse> LIST =
      Method.of(SERVICE + "List", LeaseProto.ListResponse.parser());

  /**
   * A lease that has not ended.
   *
   * @param id Its id.
   * @param timeToLive The time to live that was granted.
   * @param user The user who has granted it. It is empty without TLS.
   */
  public record Listed(long id, Duration timeToLive, String user) {}

  /** An answer with the time at which its attempt was sent. A lease counts from then. */
  record Dated<R>(R response, Stopwatch sinceSent) {}

  private final Caller caller;

  Leases(Caller caller) {
    this.caller = caller;
  }

  /** Returns a view whose calls have another timeout, which covers all their attempts. */
  public Leases withTimeout(Duration timeout) {
    return new Leases(caller.withTimeout(timeout));
  }

  /** Returns the same calls with futures. */
  public Async async() {
    return new Async();
  }

  /** Creates a lease with a time to live from 1 second to 365 days, and keeps renewing it. */
  public Lease grant(Duration timeToLive) {
    return caller.await(() -> startGrant(timeToLive, caller.timeout()));
  }

  /** Renews a lease that was granted elsewhere, and keeps renewing it. */
  public Lease keepAlive(long id) {
    return caller.await(() -> startKeepAlive(id));
  }

  /** Ends a lease, and returns when its keys are deleted. One that has ended is not an error. */
  public void revoke(long id) {
    caller.await(() -> startRevoke(id));
  }

  /**
   * Describes a lease without renewing it.
   *
   * @throws RasputinException.NotFound The lease has ended.
   */
  public LeaseInfo describe(long id) {
    return caller.await(() -> startDescribe(id));
  }

  /** Lists the leases that the caller may describe. */
  public Cursor<Listed> list() {
    LongFunction<Work<LeaseProto.ListResponse>> after = id -> caller.read(
        LIST, LeaseProto.ListRequest.newBuilder().setAfter(id).build(), Function.identity());
    return new PagedCursor<>(caller, after.apply(0),
        page -> page.getLeasesList().stream().map(one -> new Listed(
            one.getLeaseId(), Duration.ofMillis(one.getTtlMs()), one.getUser())).toList(),
        page -> page.getNextAfter() == 0 ? null : after.apply(page.getNextAfter()));
  }

  static Work<Dated<LeaseProto.KeepAliveResponse>> renew(Caller caller, long id, int shares) {
    var request = LeaseProto.KeepAliveRequest.newBuilder().setLeaseId(Limits.lease(id));
    return new DatedCall<>(caller, KEEP_ALIVE, request.build(), shares).start();
  }

  Work<Lease> startGrant(Duration timeToLive, long timeoutNanos) {
    long millis = Limits.millis("the time to live", timeToLive);
    var request = LeaseProto.GrantRequest.newBuilder().setTtlMs(millis).build();
    Caller granting = caller.withTimeout(Duration.ofNanos(timeoutNanos));
    return new DatedCall<>(granting, GRANT, request, 1).start().map(
        granted -> Lease.keep(caller, granted.response.getLeaseId(), millis, granted.sinceSent));
  }

  private Work<Lease> startKeepAlive(long id) {
    return renew(caller, id, 1)
        .map(renewed -> Lease.keep(caller, id, renewed.response.getTtlMs(), renewed.sinceSent));
  }

  Work<Void> startRevoke(long id) {
    var request = LeaseProto.RevokeRequest.newBuilder().setLeaseId(Limits.lease(id));
    return caller.change(REVOKE, request.build(), response -> null);
  }

  Work<LeaseInfo> startDescribe(long id) {
    var request = LeaseProto.GetRequest.newBuilder().setLeaseId(Limits.lease(id));
    return caller.read(GET, request.build(), LeaseInfo::of);
  }

  /** A lease that nobody gets, because its future was cancelled, must not be renewed for ever. */
  private CompletableFuture<Lease> handOver(Supplier<Work<Lease>> start) {
    CompletableFuture<Lease> made = new CompletableFuture<>();
    CompletableFuture<Lease> future = caller.async(() -> {
      Work<Lease> work = start.get();
      work.thenAccept(made::complete);
      return work;
    });
    future.exceptionally(error -> {
      made.thenAccept(Lease::abandon);
      return null;
    });
    return future;
  }

  /** The calls of {@link Leases} with futures. Cancelling a future ends its call. */
  public final class Async {
    private Async() {}

    /** Starts {@link Leases#grant}. */
    public CompletableFuture<Lease> grant(Duration timeToLive) {
      return handOver(() -> startGrant(timeToLive, caller.timeout()));
    }

    /** Starts {@link Leases#keepAlive}. */
    public CompletableFuture<Lease> keepAlive(long id) {
      return handOver(() -> startKeepAlive(id));
    }

    /** Starts {@link Leases#revoke}. */
    public CompletableFuture<Void> revoke(long id) {
      return caller.asyncWrite(() -> startRevoke(id));
    }

    /** Starts {@link Leases#describe}. */
    public CompletableFuture<LeaseInfo> describe(long id) {
      return caller.async(() -> startDescribe(id));
    }
  }

  private static final class DatedCall<R> extends UnaryCall<R, Dated<R>> {
    private final int shares;
    private Stopwatch sinceSent;

    /** An attempt gets one of this many shares of the time that is left. */
    DatedCall(Caller caller, Method<R> method, MessageLite request, int shares) {
      super(caller, method, false, request, null);
      this.shares = shares;
    }

    @Override
    void begin(Method<R> method, long nanos) {
      super.begin(method, Math.max(1, Math.min(nanos, repeats.left(System.nanoTime()) / shares)));
    }

    @Override
    public void connected() {
      sinceSent = caller.cluster().startStopwatch();
      super.connected();
    }

    @Override
    void answered(R response) {
      succeed(new Dated<>(response, sinceSent));
    }
  }
}
