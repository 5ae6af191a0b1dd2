// The calls on one collection of objects.

package rasputin.client;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import rasputin.client.internal.ObjectProto;

/**
 * A collection of the type object. This is a cheap view of its client. The timeout applies to each
 * step of a transfer, so an object may take as long as it needs.
 */
public final class ObjectCollection {
  private static final String SERVICE = "object.v1.ObjectService/";
  private static final Method<ObjectProto.StatResponse> STAT =
      Method.of(SERVICE + "Stat", ObjectProto.StatResponse.parser());
  private static final Method<ObjectProto.DeleteResponse> DELETE =
      Method.of(SERVICE + "Delete", ObjectProto.DeleteResponse.parser());
  private static final Method<ObjectProto.ListResponse> LIST =
      Method.of(SERVICE + "List", ObjectProto.ListResponse.parser());

  private final Caller caller;

  ObjectCollection(Caller caller) {
    this.caller = caller;
  }

  /** Returns a view whose steps have another timeout, which covers all their attempts. */
  public ObjectCollection withTimeout(Duration timeout) {
    return new ObjectCollection(caller.withTimeout(timeout));
  }

  /** Returns the same calls with futures. */
  public Async async() {
    return new Async();
  }

  /** Writes an object from memory, and replaces any former one. */
  public PutResult put(String name, byte[] data) {
    return put(Bytes.of(name), Bytes.of(data), PutOptions.defaults());
  }

  /** Writes an object from memory. A failed condition is a result, not an error. */
  public PutResult put(Bytes name, Bytes data, PutOptions options) {
    if (data.size() <= Upload.SMALL_BYTES_MAX) {
      return caller.await(() -> new Upload(caller, name, options).putSmall(data.raw));
    }
    try {
      return put(name, data.raw.newInput(), options);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Writes an object from a stream; see {@link #put(Bytes, InputStream, PutOptions)}. */
  public PutResult put(String name, InputStream source) throws IOException {
    return put(Bytes.of(name), source, PutOptions.defaults());
  }

  /**
   * Writes an object of any size from a stream, which it does not close. The object appears when
   * the stream has ended. Memory does not grow with the object. A {@code FileInputStream} whose
   * file grows gives its initial length, and one whose file shrinks is refused.
   *
   * <p>The put begins at the stream's position. Unless it succeeds, it moves a plain stream of a
   * file or an array back there. Any other stream that it has read gives {@link
   * Reason#FAILED_PRECONDITION} from then on, unless the program has evidently moved it back.
   *
   * <p>A stream that gives no byte is refused in the same way, unless it is a {@code
   * FileInputStream} of an empty file or a {@code ByteArrayInputStream} of an empty array, or the
   * options have {@link PutOptions#allowEmpty}.
   *
   * @throws IOException The source has thrown this, and nothing was written.
   */
  public PutResult put(Bytes name, InputStream source, PutOptions options) throws IOException {
    return Source.put(new Upload(caller, name, options), source, result -> true);
  }

  /**
   * Writes an object from a file. A file above the limit is refused at once, and one that grows
   * gives its initial length. Any other change meanwhile gives {@link Reason#FAILED_PRECONDITION}.
   *
   * @throws IOException The file cannot be read, and nothing was written.
   */
  public PutResult putFile(Bytes name, Path file, PutOptions options) throws IOException {
    try (FileChannel channel = FileChannel.open(file)) {
      SourceFile state = SourceFile.of(channel, file);
      return new Upload(caller, name, options)
          .put(Channels.newInputStream(channel), state, state.isEmpty());
    }
  }

  /** Reads an object into memory. The result is empty if it does not exist. */
  public Optional<StoredObject> get(Bytes name) {
    return get(name, ObjectReadOptions.defaults());
  }

  /** Reads an object into memory. The result is empty if it does not exist. */
  public Optional<StoredObject> get(Bytes name, ObjectReadOptions options) {
    return caller.await(() -> startGet(name, options));
  }

  /** Reads an object into memory. The result is empty if it does not exist. */
  public Optional<StoredObject> get(String name) {
    return get(Bytes.of(name));
  }

  /** Opens an object of any size for reading. The result is empty if it does not exist. */
  public Optional<ObjectStream> open(Bytes name) {
    return open(name, ObjectReadOptions.defaults());
  }

  /** Opens an object of any size for reading. The result is empty if it does not exist. */
  public Optional<ObjectStream> open(Bytes name, ObjectReadOptions options) {
    return open(name, 0, Long.MAX_VALUE, options);
  }

  /** Opens an object of any size for reading. The result is empty if it does not exist. */
  public Optional<ObjectStream> open(String name) {
    return open(Bytes.of(name));
  }

  /** Opens at most {@code length} bytes of an object, from an offset on. */
  public Optional<ObjectStream> open(Bytes name, long offset, long length) {
    return open(name, offset, length, ObjectReadOptions.defaults());
  }

  /** Opens at most {@code length} bytes of an object, from an offset on. */
  public Optional<ObjectStream> open(
      Bytes name, long offset, long length, ObjectReadOptions options) {
    return ObjectStream.open(caller, new Download(caller, name, offset, length, options));
  }

  /** Describes an object without reading it. The result is empty if it does not exist. */
  public Optional<ObjectInfo> stat(Bytes name) {
    return stat(name, ObjectReadOptions.defaults());
  }

  /** Describes an object without reading it. The result is empty if it does not exist. */
  public Optional<ObjectInfo> stat(Bytes name, ObjectReadOptions options) {
    return caller.await(() -> startStat(name, options));
  }

  /** Describes an object without reading it. The result is empty if it does not exist. */
  public Optional<ObjectInfo> stat(String name) {
    return stat(Bytes.of(name));
  }

  /** Removes an object, and tells whether there was one. */
  public boolean delete(Bytes name) {
    return caller.await(() -> startDelete(name, 0));
  }

  /** Removes an object, and tells whether there was one. */
  public boolean delete(String name) {
    return delete(Bytes.of(name));
  }

  /** Removes an object if it has this version, and tells whether it had. */
  public boolean delete(Bytes name, long version) {
    return caller.await(() -> startDelete(name, Limits.positive("the version", version)));
  }

  /** Describes the objects whose names begin with a prefix, in the order of their names. */
  public Cursor<ObjectInfo> list(Bytes prefix) {
    return list(prefix, ObjectReadOptions.defaults());
  }

  /** Describes the objects whose names begin with a prefix, in the order of their names. */
  public Cursor<ObjectInfo> list(Bytes prefix, ObjectReadOptions options) {
    return pages(prefix, Bytes.EMPTY, options,
        page -> page.getObjectsList().stream().map(ObjectInfo::of).toList());
  }

  /** Describes the objects whose names begin with a prefix, in the order of their names. */
  public Cursor<ObjectInfo> list(String prefix) {
    return list(Bytes.of(prefix));
  }

  /**
   * Lists one level. Names that agree up to the first delimiter behind the prefix give one folder.
   * Objects and folders come in the order of their names.
   */
  public Cursor<FolderEntry> listByFolder(
      Bytes prefix, Bytes delimiter, ObjectReadOptions options) {
    return pages(prefix, delimiter, options, FolderEntry::allOf);
  }

  /** Lists the objects and folders behind a prefix such as "docs/", with a slash as delimiter. */
  public Cursor<FolderEntry> listByFolder(String prefix) {
    return listByFolder(Bytes.of(prefix), Bytes.of("/"), ObjectReadOptions.defaults());
  }

  private <T> Cursor<T> pages(Bytes prefix, Bytes delimiter, ObjectReadOptions options,
      Function<ObjectProto.ListResponse, List<T>> items) {
    var request = ObjectProto.ListRequest.newBuilder()
        .setCollection(caller.collection())
        .setAt(options.at)
        .setConsistency(options.consistency)
        .setPrefix(prefix.raw)
        .setDelimiter(delimiter.raw);
    Function<ByteString, Work<ObjectProto.ListResponse>> from =
        start -> caller.read(LIST, request.setStart(start).build(), Function.identity());
    return new PagedCursor<>(caller, from.apply(ByteString.EMPTY), items,
        page -> page.getNextStart().isEmpty() ? null : from.apply(page.getNextStart()));
  }

  private Work<Optional<StoredObject>> startGet(Bytes name, ObjectReadOptions options) {
    return collect(new Download(caller, name, 0, Long.MAX_VALUE, options), ByteString.EMPTY);
  }

  private static Work<Optional<StoredObject>> collect(Download download, ByteString earlier) {
    return download.startStep().then(step -> {
      ByteString data = earlier.concat(download.take(step));
      Optional<ObjectInfo> found = Optional.ofNullable(download.info());
      if (found.isPresent() && found.get().size() > Integer.MAX_VALUE) {
        throw Limits.invalid("the object has " + found.get().size() + " bytes, but the limit is "
            + Integer.MAX_VALUE + "; open it as a stream");
      }
      return download.isComplete()
          ? Work.done(found.map(info -> new StoredObject(info, new Bytes(data))))
          : collect(download, data);
    });
  }

  private Work<Optional<ObjectInfo>> startStat(Bytes name, ObjectReadOptions options) {
    var request = ObjectProto.StatRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name.raw)
        .setAt(options.at)
        .setConsistency(options.consistency);
    return caller.read(STAT, request.build(),
        found -> found.hasInfo() ? Optional.of(ObjectInfo.of(found.getInfo())) : Optional.empty());
  }

  private Work<Boolean> startDelete(Bytes name, long version) {
    var request = ObjectProto.DeleteRequest.newBuilder()
        .setCollection(caller.collection())
        .setName(name.raw)
        .setExpectedVersion(version);
    return caller.write(
        DELETE, id -> request.setRequestId(id).build(), ObjectProto.DeleteResponse::getSuccess);
  }

  /** The calls of an {@link ObjectCollection} with futures. Cancelling a future ends its call. */
  public final class Async {
    private Async() {}

    /** Starts {@link ObjectCollection#put(Bytes, Bytes, PutOptions)}. */
    public CompletableFuture<PutResult> put(Bytes name, Bytes data, PutOptions options) {
      return data.size() <= Upload.SMALL_BYTES_MAX
          ? caller.asyncWrite(() -> new Upload(caller, name, options).putSmall(data.raw))
          : put(name, data.raw.newInput(), options);
    }

    /** Starts {@link ObjectCollection#put(Bytes, InputStream, PutOptions)} on another thread. */
    public CompletableFuture<PutResult> put(Bytes name, InputStream source, PutOptions options) {
      return caller.writeOnThread(
          future -> Source.put(new Upload(caller, name, options), source, future::promise));
    }

    /** Starts {@link ObjectCollection#putFile(Bytes, Path, PutOptions)} on another thread. */
    public CompletableFuture<PutResult> putFile(Bytes name, Path file, PutOptions options) {
      return caller.writeOnThread(future -> ObjectCollection.this.putFile(name, file, options));
    }

    /** Starts {@link ObjectCollection#get(Bytes)}. */
    public CompletableFuture<Optional<StoredObject>> get(Bytes name) {
      return get(name, ObjectReadOptions.defaults());
    }

    /** Starts {@link ObjectCollection#get(Bytes, ObjectReadOptions)}. */
    public CompletableFuture<Optional<StoredObject>> get(Bytes name, ObjectReadOptions options) {
      return caller.async(() -> startGet(name, options));
    }

    /** Starts {@link ObjectCollection#stat(Bytes)}. */
    public CompletableFuture<Optional<ObjectInfo>> stat(Bytes name) {
      return stat(name, ObjectReadOptions.defaults());
    }

    /** Starts {@link ObjectCollection#stat(Bytes, ObjectReadOptions)}. */
    public CompletableFuture<Optional<ObjectInfo>> stat(Bytes name, ObjectReadOptions options) {
      return caller.async(() -> startStat(name, options));
    }

    /** Starts {@link ObjectCollection#delete(Bytes)}. */
    public CompletableFuture<Boolean> delete(Bytes name) {
      return caller.asyncWrite(() -> startDelete(name, 0));
    }

    /** Starts {@link ObjectCollection#delete(Bytes, long)}. */
    public CompletableFuture<Boolean> delete(Bytes name, long version) {
      return caller.asyncWrite(() -> startDelete(name, Limits.positive("the version", version)));
    }
  }
}
