// Creates and drops collections.

package rasputin.client;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import rasputin.client.internal.AdminProto;
import rasputin.client.internal.CollectionProto;

/** The calls that create and drop collections. This is a cheap view of its client. */
public final class Catalog {
  private static final String SERVICE = "admin.v1.CollectionService/";
  private static final Method<AdminProto.CreateCollectionResponse> CREATE =
      Method.of(SERVICE + "CreateCollection", AdminProto.CreateCollectionResponse.parser());
  private static final Method<AdminProto.GetCollectionResponse> GET =
      Method.of(SERVICE + "GetCollection", AdminProto.GetCollectionResponse.parser());
  private static final Method<AdminProto.DropCollectionResponse> DROP =
      Method.of(SERVICE + "DropCollection", AdminProto.DropCollectionResponse.parser());

  /** Others may drop a collection and create it with more partitions, which no error would show. */
  private static final long COUNT_NANOS_MAX = TimeUnit.SECONDS.toNanos(10);

  record PartitionCount(int count, Stopwatch age) {}

  private final Caller caller;

  Catalog(Caller caller) {
    this.caller = caller;
  }

  /** Returns a view whose calls have another timeout, which covers all their attempts. */
  public Catalog withTimeout(Duration timeout) {
    return new Catalog(caller.withTimeout(timeout));
  }

  /** Returns the same calls with futures. */
  public Async async() {
    return new Async();
  }

  /** Creates a collection, unless one of this name and type exists. A log gets one partition. */
  public void create(String name, CollectionType type) {
    caller.await(() -> startCreate(name, type, 0));
  }

  /** Creates a collection of logs whose streams have so many partitions, from 1 to 1,024. */
  public void createLog(String name, int partitions) {
    caller.await(() -> startCreateLog(name, partitions));
  }

  /** Drops a collection with all its data. */
  public void drop(String name) {
    caller.await(() -> startDrop(name));
  }

  /** Returns the number of partitions of the caller's collection, and remembers it for a while. */
  static Work<Integer> partitionCount(Caller caller) {
    String name = caller.collection();
    PartitionCount known = caller.cluster().partitionCounts.get(name);
    if (known != null && known.age.elapsedNanos() < COUNT_NANOS_MAX) {
      return Work.done(known.count);
    }
    var request = AdminProto.GetCollectionRequest.newBuilder().setName(name).build();
    return caller.read(GET, request, AdminProto.GetCollectionResponse::getCollection).map(found -> {
      int count = found.getOptions().getPartitions();
      if (count == 0) {
        throw Limits.invalid("the collection " + found.getName() + " is not of the type log");
      }
      Cluster cluster = caller.cluster();
      cluster.partitionCounts.put(name, new PartitionCount(count, cluster.startStopwatch()));
      return count;
    });
  }

  private Work<Void> startCreateLog(String name, int partitions) {
    return startCreate(name, CollectionType.LOG, (int) Limits.positive("partitions", partitions));
  }

  private Work<Void> startCreate(String name, CollectionType type, int partitions) {
    var request = AdminProto.CreateCollectionRequest.newBuilder()
        .setName(name)
        .setType(CollectionProto.CollectionType.valueOf("COLLECTION_TYPE_" + type))
        .setOptions(CollectionProto.CollectionOptions.newBuilder().setPartitions(partitions));
    return caller.change(CREATE, request.build(), response -> forget(name));
  }

  private Work<Void> startDrop(String name) {
    var request = AdminProto.DropCollectionRequest.newBuilder().setName(name);
    return caller.change(DROP, request.build(), response -> forget(name));
  }

  private Void forget(String name) {
    caller.cluster().partitionCounts.remove(name);
    return null;
  }

  /** The calls of a {@link Catalog} with futures. Cancelling a future ends its call. */
  public final class Async {
    private Async() {}

    /** Starts {@link Catalog#create}. */
    public CompletableFuture<Void> create(String name, CollectionType type) {
      return caller.async(() -> startCreate(name, type, 0));
    }

    /** Starts {@link Catalog#createLog}. */
    public CompletableFuture<Void> createLog(String name, int partitions) {
      return caller.async(() -> startCreateLog(name, partitions));
    }

    /** Starts {@link Catalog#drop}. */
    public CompletableFuture<Void> drop(String name) {
      return caller.async(() -> startDrop(name));
    }
  }
}
