// Creates, describes, changes and drops collections.

package rasputin.client;

import com.google.protobuf.Message;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import rasputin.client.internal.AdminProto;
import rasputin.client.internal.CollectionProto;
import rasputin.client.internal.RequestProto;

/** The calls on collections as a whole. This is a cheap view of its client. */
public final class Catalog {
  private static final String SERVICE = "admin.v1.CollectionService/";
  private static final Method<AdminProto.CreateCollectionResponse> CREATE =
      Method.of(SERVICE + "CreateCollection", AdminProto.CreateCollectionResponse.parser());
  private static final Method<AdminProto.GetCollectionResponse> GET =
      Method.of(SERVICE + "GetCollection", AdminProto.GetCollectionResponse.parser());
  private static final Method<AdminProto.ListCollectionsResponse> LIST =
      Method.of(SERVICE + "ListCollections", AdminProto.ListCollectionsResponse.parser());
  private static final Method<AdminProto.UpdateCollectionResponse> UPDATE =
      Method.of(SERVICE + "UpdateCollection", AdminProto.UpdateCollectionResponse.parser());
  private static final Method<AdminProto.DropCollectionResponse> DROP =
      Method.of(SERVICE + "DropCollection", AdminProto.DropCollectionResponse.parser());

  /** Others may drop a collection and create it with more partitions, which no error would show. */
  private static final long COUNT_NANOS_MAX = TimeUnit.SECONDS.toNanos(10);

  /**
   * The collections of a cluster.
   *
   * @param collections They are ordered by id.
   * @param more It is always false, because the list is complete.
   */
  public record Listing(List<CollectionInfo> collections, boolean more) {}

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
    create(name, type, CollectionOptions.defaults());
  }

  /**
   * Creates a collection with options. One of this name and type that exists keeps its own, and a
   * warning is logged if they differ.
   */
  public void create(String name, CollectionType type, CollectionOptions options) {
    caller.await(() -> startCreate(name, type, options));
  }

  /** Creates a collection of logs whose streams have this many partitions, from 1 to 1,024. */
  public void createLog(String name, int partitions) {
    caller.await(() -> startCreateLog(name, partitions));
  }

  /**
   * Describes a collection.
   *
   * @throws RasputinException.NotFound There is none of this name.
   */
  public CollectionInfo get(String name) {
    return caller.await(() -> startGet(name));
  }

  /** Describes the collections. */
  public Listing list() {
    return caller.await(this::startList);
  }

  /**
   * Reads the options of a collection, and stores what a function changes. Other updates stay.
   *
   * @throws RasputinException.FailedPrecondition One has changed the same option meanwhile, or the
   *     update would delete data; see {@link #updateAllowingDeletion}.
   */
  public CollectionInfo update(String name, UnaryOperator<CollectionOptions> change) {
    return update(name, change, false);
  }

  /** Does the same, and may shorten a retention or the levels of time series. That deletes data. */
  public CollectionInfo updateAllowingDeletion(
      String name, UnaryOperator<CollectionOptions> change) {
    return update(name, change, true);
  }

  private CollectionInfo update(
      String name, UnaryOperator<CollectionOptions> change, boolean allowDeletion) {
    var read = AdminProto.GetCollectionRequest.newBuilder().setName(name).build();
    AdminProto.GetCollectionResponse found = caller.await(() -> caller.read(GET, read, all -> all));
    var request = AdminProto.UpdateCollectionRequest.newBuilder()
        .setName(name)
        .setOptions(change.apply(CollectionInfo.of(found.getCollection()).options()).message)
        .setAllowDeletion(allowDeletion)
        .setBasis(found.getBasis())
        .build();
    return caller.await(
        () -> caller.change(UPDATE, request, done -> CollectionInfo.of(done.getCollection())));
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
    return new Catalog(caller).startGet(name).map(found -> {
      int count = found.options().partitions();
      if (count == 0) {
        throw Limits.invalid("the collection " + found.name() + " is not of the type log");
      }
      Cluster cluster = caller.cluster();
      cluster.partitionCounts.put(name, new PartitionCount(count, cluster.startStopwatch()));
      return count;
    });
  }

  private Work<CollectionInfo> startGet(String name) {
    var request = AdminProto.GetCollectionRequest.newBuilder().setName(name).build();
    return caller.read(GET, request, found -> CollectionInfo.of(found.getCollection()));
  }

  private Work<Listing> startList() {
    return listAfter(0, new ArrayList<>());
  }

  /** Adds the collections behind an id to those that are known. */
  private Work<Listing> listAfter(long id, List<CollectionInfo> all) {
    var request = AdminProto.ListCollectionsRequest.newBuilder().setAfterId(id).build();
    return caller.read(LIST, request, page -> page).then(page -> {
      var listed = page.getCollectionsList();
      if (id != 0 && !listed.isEmpty() && listed.get(0).getId() <= id) {
        throw Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION,
            Failure.UPGRADE_ADVICE + ": the node repeats a page").toException();
      }
      listed.forEach(one -> all.add(CollectionInfo.of(one)));
      return page.getMore() && !listed.isEmpty()
          ? listAfter(listed.get(listed.size() - 1).getId(), all)
          : Work.done(new Listing(List.copyOf(all), false));
    });
  }

  private Work<Void> startCreateLog(String name, int partitions) {
    return startCreate(name, CollectionType.LOG,
        CollectionOptions.defaults().partitions((int) Limits.positive("partitions", partitions)));
  }

  private Work<Void> startCreate(String name, CollectionType type, CollectionOptions options) {
    var request = AdminProto.CreateCollectionRequest.newBuilder()
        .setName(name)
        .setType(CollectionProto.CollectionType.valueOf("COLLECTION_TYPE_" + type))
        .setOptions(options.message);
    return caller.change(CREATE, request.build(), response -> {
      var stored = response.getCollection().getOptions().toBuilder();
      if (stored.getDurabilityValue() == 0) {
        stored.setDurability(RequestProto.Durability.DURABILITY_QUORUM);
      }
      List<String> names = unmetOptions(options.message, stored.build());
      if (!names.isEmpty()) {
        caller.cluster().logger.log(System.Logger.Level.WARNING, "the Rasputin collection " + name
            + " exists already, and keeps its own " + String.join(", ", names)
            + "; update it, or choose another name");
      }
      return forget(name);
    });
  }

  /** Names the fields that are asked for, but stored with another value. */
  private static List<String> unmetOptions(Message asked, Message stored) {
    List<String> names = new ArrayList<>();
    asked.getAllFields().forEach((field, value) -> {
      if (value instanceof Message inner) {
        names.addAll(unmetOptions(inner, (Message) stored.getField(field)));
      } else if (!stored.toBuilder().setField(field, value).build().equals(stored)) {
        names.add(field.getName()); // Only whole messages compare their maps in any order.
      }
    });
    return names;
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

    /** Starts {@link Catalog#create(String, CollectionType)}. */
    public CompletableFuture<Void> create(String name, CollectionType type) {
      return create(name, type, CollectionOptions.defaults());
    }

    /** Starts {@link Catalog#create(String, CollectionType, CollectionOptions)}. */
    public CompletableFuture<Void> create(
        String name, CollectionType type, CollectionOptions options) {
      return caller.asyncWrite(() -> startCreate(name, type, options));
    }

    /** Starts {@link Catalog#createLog}. */
    public CompletableFuture<Void> createLog(String name, int partitions) {
      return caller.asyncWrite(() -> startCreateLog(name, partitions));
    }

    /** Starts {@link Catalog#get}. */
    public CompletableFuture<CollectionInfo> get(String name) {
      return caller.async(() -> startGet(name));
    }

    /** Starts {@link Catalog#list}. */
    public CompletableFuture<Listing> list() {
      return caller.async(Catalog.this::startList);
    }

    /** Starts {@link Catalog#update(String, UnaryOperator)} on a thread of the client. */
    public CompletableFuture<CollectionInfo> update(
        String name, UnaryOperator<CollectionOptions> change) {
      return caller.writeOnThread(future -> Catalog.this.update(name, change));
    }

    /** Starts {@link Catalog#updateAllowingDeletion} on a thread of the client. */
    public CompletableFuture<CollectionInfo> updateAllowingDeletion(
        String name, UnaryOperator<CollectionOptions> change) {
      return caller.writeOnThread(future -> Catalog.this.updateAllowingDeletion(name, change));
    }

    /** Starts {@link Catalog#drop}. */
    public CompletableFuture<Void> drop(String name) {
      return caller.asyncWrite(() -> startDrop(name));
    }
  }
}
