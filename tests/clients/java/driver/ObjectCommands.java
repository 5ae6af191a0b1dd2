// The commands on objects.

package driver;

import java.io.FileInputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import rasputin.client.Bytes;
import rasputin.client.FolderEntry;
import rasputin.client.ObjectCollection;
import rasputin.client.ObjectReadOptions;
import rasputin.client.ObjectStream;
import rasputin.client.PutOptions;
import rasputin.client.PutResult;
import rasputin.client.RasputinException;
import rasputin.client.StoredObject;

/** Runs one command on a collection of objects. */
final class ObjectCommands {
  private static final IOException SOURCE_FAILED = new IOException("the source has failed");

  private final Driver driver;
  private final Command c;
  private final ObjectCollection objects;
  private final Bytes name;
  private final ObjectReadOptions reading;

  ObjectCommands(Driver driver, Command command) {
    this.driver = driver;
    c = command;
    objects = c.timed(driver.client.objects(c.text("collection")), ObjectCollection::withTimeout);
    name = c.bytes("name");
    var dated = c.with(ObjectReadOptions.defaults(), "at", (o, f) -> o.at(c.number(f)));
    reading = c.with(dated, "read_index", (o, f) -> o.readIndex());
  }

  Object run() {
    try {
      return switch (c.op()) {
        case "object_put" -> put(options());
        case "object_get" -> c.has("attempts") ? Answers.fields("not_applicable", true) : get();
        case "object_stat" -> driver.call(
            () -> objects.stat(name, reading), () -> objects.async().stat(name, reading));
        case "object_delete" -> Answers.fields("success", delete(c.number("expected_version")));
        default -> list(c.bytes("prefix"));
      };
    } catch (IOException | UncheckedIOException e) {
      if (e.getCause() == SOURCE_FAILED) {
        return Answers.fields("failed", true);
      }
      throw e.getCause() instanceof RasputinException error ? error : new IllegalStateException(e);
    }
  }

  private Object list(Bytes prefix) {
    if (!c.has("delimiter")) {
      return driver.open(() -> objects.list(prefix, reading));
    }
    return driver.open(
        () -> objects.listByFolder(prefix, c.bytes("delimiter"), reading),
        item -> item instanceof FolderEntry entry && entry.isFolder()
            ? Answers.fields("name", entry.name())
            : ((FolderEntry) item).info());
  }

  private Object put(PutOptions options) throws IOException {
    PutResult result;
    if (c.has("attempts") || c.has("skip")) {
      try (InputStream source = new FileInputStream(c.text("path"))) {
        source.skipNBytes(c.number("skip"));
        result = putRepeatedly(source, options, c.integer("attempts"));
      }
    } else if (c.has("path") && !c.has("fail_after")
        && Files.isRegularFile(Path.of(c.text("path")))) {
      Path file = Path.of(c.text("path"));
      result = driver.call(
          () -> putFile(file, options), () -> objects.async().putFile(name, file, options));
    } else if (c.has("path")) {
      try (InputStream source = source()) {
        result = putRepeatedly(source, options, 1);
      }
    } else {
      Bytes data = c.bytes("data");
      result = driver.call(
          () -> objects.put(name, data, options), () -> objects.async().put(name, data, options));
    }
    return Answers.fields(
        "success", result.success(), "version", result.version(), "size", result.size());
  }

  private PutResult putRepeatedly(InputStream source, PutOptions options, int attempts) {
    for (int attempt = 1; ; attempt++) {
      try {
        return driver.call(
            () -> put(source, options), () -> objects.async().put(name, source, options));
      } catch (RasputinException e) {
        if (attempt >= attempts) {
          throw e;
        }
      }
    }
  }

  private PutResult put(InputStream source, PutOptions options) {
    try {
      return objects.put(name, source, options);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private PutResult putFile(Path file, PutOptions options) {
    try {
      return objects.putFile(name, file, options);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private InputStream source() throws IOException {
    return new FilterInputStream(new FileInputStream(c.text("path"))) {
      private long left = c.has("fail_after") ? c.number("fail_after") : Long.MAX_VALUE;

      @Override
      public int read(byte[] buffer, int offset, int length) throws IOException {
        if (left == 0) {
          throw SOURCE_FAILED;
        }
        int count = super.read(buffer, offset, (int) Math.min(length, left));
        left -= Math.max(count, 0);
        return count;
      }
    };
  }

  /** Only whole objects can be read with a future. */
  private Object get() throws IOException {
    try (OutputStream sink = c.has("path")
        ? Files.newOutputStream(Path.of(c.text("path")))
        : OutputStream.nullOutputStream()) {
      if (driver.async && !c.has("offset") && !c.has("length")) {
        Optional<StoredObject> found = Driver.await(objects.async().get(name, reading));
        sink.write(found.map(StoredObject::data).orElse(Bytes.EMPTY).toByteArray());
        return found.map(StoredObject::info);
      }
      long length = c.has("length") ? c.number("length") : Long.MAX_VALUE;
      Optional<ObjectStream> found = objects.open(name, c.number("offset"), length, reading);
      if (found.isPresent()) {
        try (ObjectStream bytes = found.get()) {
          bytes.transferTo(sink);
        }
      }
      return found.map(ObjectStream::info);
    }
  }

  private boolean delete(long version) {
    ObjectCollection.Async async = objects.async();
    return c.has("expected_version")
        ? driver.call(() -> objects.delete(name, version), () -> async.delete(name, version))
        : driver.call(() -> objects.delete(name), () -> async.delete(name));
  }

  private PutOptions options() {
    PutOptions options = PutOptions.defaults();
    options = c.with(options, "content_type", (o, f) -> o.contentType(c.text(f)));
    options = c.with(options, "metadata", (o, f) -> o.metadata(c.map(f)));
    options = c.with(options, "expected_version", (o, f) -> o.ifVersion(c.number(f)));
    options = c.with(options, "allow_empty", (o, f) -> o.allowEmpty());
    options = c.with(options, "expected_absent", (o, f) -> o.ifAbsent());
    return c.with(options, "expires_after_ms", (o, f) -> o.expiresAfter(c.duration(f)));
  }
}
