// The driver of the Java library; see tests/clients/README.md.

package driver;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import rasputin.client.ChangeBatch;
import rasputin.client.Cursor;
import rasputin.client.Lease;
import rasputin.client.LeaseInfo;
import rasputin.client.Leases;
import rasputin.client.LogProducer;
import rasputin.client.Pipeline;
import rasputin.client.RasputinClient;
import rasputin.client.RasputinException;
import rasputin.client.Subscription;

/** Runs the suite's commands. Its argument chooses the interface for single calls. */
public final class Driver {
  private static final Gson GSON = new GsonBuilder().serializeNulls().create();
  private static final Executor THREAD_EACH = task -> new Thread(task).start();
  private static final List<String> NEED_PARTITION =
      List.of("log_trim", "log_set_position", "log_claim", "log_release");

  final boolean async;
  /** The state is set by one command at a time. Parallel commands only read it. */
  RasputinClient client;
  private final RecipeCommands recipes = new RecipeCommands(this);
  /** These are the last hundred batches of a subscription, with the newest first. */
  private final List<ChangeBatch> batches = new ArrayList<>();
  private Cursor<?> cursor;
  private UnaryOperator<Object> shape;
  private Lease lease;
  private Observer observer;

  private Driver(boolean async) {
    this.async = async;
  }

  /** Ends with the input. It leaves the client open, which must not keep the process alive. */
  public static void main(String[] arguments) throws IOException {
    Driver driver = new Driver(arguments[0].equals("async"));
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var output = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      Command command = new Command(JsonParser.parseString(line).getAsJsonObject());
      output.println(GSON.toJson(driver.answer(command)));
      if (command.op().equals("end_unclosed")) {
        return;
      }
    }
  }

  /** Makes a call through the interface of this driver. */
  <T> T call(Supplier<T> blocking, Supplier<CompletableFuture<T>> withFuture) {
    return async ? await(withFuture.get()) : blocking.get();
  }

  Object run(Runnable blocking, Supplier<CompletableFuture<Void>> withFuture) {
    return call(() -> {
      blocking.run();
      return null;
    }, withFuture);
  }

  /** The driver cancels by an interrupt, which this turns into a cancellation of the future. */
  static <T> T await(CompletableFuture<T> future) {
    try {
      return future.get();
    } catch (InterruptedException e) {
      future.cancel(true);
      Thread.currentThread().interrupt();
      throw new CancellationException();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof IOException io
          ? new UncheckedIOException(io)
          : (RuntimeException) e.getCause();
    }
  }

  Object open(Supplier<Cursor<?>> make) {
    return open(make, UnaryOperator.identity());
  }

  Object open(Supplier<Cursor<?>> make, UnaryOperator<Object> shapeOfItem) {
    stop();
    cursor = make.get();
    batches.clear();
    shape = shapeOfItem;
    return null;
  }

  private Map<String, Object> answer(Command command) {
    if (!command.has("cancel_after_ms")) {
      return Answers.attempt(() -> dispatch(command));
    }
    var answer = new AtomicReference<>(Answers.fields("cancelled", true));
    Thread thread = new Thread(() -> {
      try {
        Map<String, Object> got = Answers.attempt(() -> dispatch(command));
        if (got.containsKey("ok") || !Thread.interrupted()) {
          answer.set(got);
        }
      } catch (CancellationException e) {
        answer.set(Answers.fields("cancelled", true));
      }
    });
    thread.start();
    try {
      thread.join(Math.max(1, command.number("cancel_after_ms")));
      thread.interrupt();
      thread.join();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
    return answer.get();
  }

  private Object dispatch(Command command) {
    String op = command.op();
    if (command.has("stray") || NEED_PARTITION.contains(op) && !command.has("partition")) {
      return Answers.fields("not_applicable", true);
    }
    if (op.contains("_collection")) {
      return new CatalogCommands(this, command).run();
    }
    return switch (op.contains("_") ? op.substring(0, op.indexOf('_')) : op) {
      case "hello" -> Answers.fields("runtime", runtime(), "fork", "none");
      case "connect" -> connect(command);
      case "close" -> close();
      case "next" -> next(command.integer("count"));
      case "stop" -> stop();
      case "acknowledge" -> acknowledge(command.integer("back"));
      case "parallel" -> parallel(command.parts("commands"));
      case "lease" -> lease(command, command.timed(client.leases(), Leases::withTimeout));
      case "end" -> leaveUnclosed(command);
      case "logged" -> observer.logged();
      case "lock", "unlock", "leader", "observe", "cache", "produce", "member" ->
          recipes.run(command);
      case "log" -> new LogCommands(this, command).run();
      case "object" -> new ObjectCommands(this, command).run();
      case "timeseries" -> new TimeseriesCommands(this, command).run();
      default -> new KeyCommands(this, command).run();
    };
  }

  private String runtime() {
    Matcher jars = Pattern.compile("(grpc-api|protobuf-java)-([\\d.]+)\\.jar")
        .matcher(System.getProperty("java.class.path"));
    return jars.results().map(jar -> jar.group(1) + " " + jar.group(2)).sorted()
        .collect(Collectors.joining(", ")) + (async ? ", futures" : ", blocking");
  }

  private Object connect(Command c) {
    // An earlier scenario may have left a failure behind.
    Answers.attempt(this::close);
    var options = RasputinClient.builder().endpoints(c.texts("endpoints"));
    options = c.timed(options, RasputinClient.Builder::timeout);
    options = c.with(options, "attempt_timeout_ms", (o, f) -> o.attemptTimeout(c.duration(f)));
    options = c.with(options, "silence_timeout_ms", (o, f) -> o.silenceTimeout(c.duration(f)));
    options = c.with(options, "certs_dir", (o, f) -> o.certsDir(Path.of(c.text(f))));
    options = c.with(options, "token_file", (o, f) -> o.tokenFile(Path.of(c.text(f))));
    options = c.with(options, "tag", (o, f) -> o.tag(c.text(f)));
    observer = new Observer();
    options = c.with(options, "observed", (o, f) -> o.logger(observer).intercept(observer));
    client = (c.flag("usual_routing") ? options : options.routing(c.flag("routing"))).build();
    return null;
  }

  private Object close() {
    if (client != null) {
      client.close();
    }
    return null;
  }

  private Object leaveUnclosed(Command c) {
    String collection = c.text("collection");
    if (c.has("records")) {
      LogProducer producer = client.logs(collection).stream(c.bytes("stream")).producer();
      c.parts("records").forEach(record -> producer.send(LogCommands.record(record)));
    } else if (c.has("operations")) {
      Pipeline pipeline = client.collection(collection).pipeline();
      c.parts("operations").forEach(one -> pipeline.execute(KeyCommands.operation(one)));
    } else {
      new TimeseriesCommands(this, c).filledRecorder();
    }
    return null;
  }

  private Object stop() {
    if (cursor != null) {
      cursor.close();
    }
    return null;
  }

  private Object acknowledge(int back) {
    ((Subscription) cursor).acknowledge(batches.get(back));
    return null;
  }

  private Object next(int count) {
    List<Object> items = new ArrayList<>();
    try {
      while (items.size() < count && cursor.iterator().hasNext()) {
        Object item = cursor.iterator().next();
        if (item instanceof ChangeBatch batch) {
          batches.add(0, batch);
          batches.subList(Math.min(batches.size(), 100), batches.size()).clear();
        }
        items.add(shape.apply(item));
      }
      return Answers.fields("items", items, "ended", items.size() < count);
    } catch (RasputinException e) {
      if (Thread.currentThread().isInterrupted()) {
        throw e;
      }
      return Answers.fields("items", items, "ended", true, "error", e);
    }
  }

  private Object parallel(List<Command> commands) {
    var answers = commands.stream()
        .map(one -> CompletableFuture.supplyAsync(() -> answer(one), THREAD_EACH))
        .toList();
    return answers.stream().map(CompletableFuture::join).toList();
  }

  private Object lease(Command c, Leases leases) {
    switch (c.op()) {
      case "lease_grant" -> {
        Duration ttl = c.duration("ttl_ms");
        lease = call(() -> leases.grant(ttl), () -> leases.async().grant(ttl));
        return Answers.fields("lease", lease.id());
      }
      case "lease_lost" -> {
        return awaitLoss(c.duration("wait_ms"));
      }
      case "lease_list" -> {
        return leases.list().stream()
            .map(one -> Answers.fields("lease", one.id(), "ttl_ms", one.timeToLive().toMillis()))
            .toList();
      }
      case "lease_revoke" -> lease.revoke();
      case "lease_abandon" -> lease.abandon();
      default -> {
        long id = c.number("lease");
        LeaseInfo info = call(() -> leases.describe(id), () -> leases.async().describe(id));
        return Answers.fields("ttl_ms", info.timeToLive().toMillis(),
            "remaining_ms", info.remaining().toMillis(),
            "keys", info.keys().stream().map(LeaseInfo.Key::key).toList());
      }
    }
    return null;
  }

  private boolean awaitLoss(Duration time) {
    if (async) {
      return lease.isLost() || await(lease.whenLost().thenApply(nothing -> true)
          .completeOnTimeout(false, time.toNanos(), TimeUnit.NANOSECONDS));
    }
    try {
      return lease.awaitLoss(time);
    } catch (InterruptedException e) {
      throw new CancellationException();
    }
  }
}
