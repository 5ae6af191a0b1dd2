// The commands on keys, transactions and changes.

package driver;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import rasputin.client.AddOperation;
import rasputin.client.Bytes;
import rasputin.client.ChangeWait;
import rasputin.client.Commit;
import rasputin.client.CommitResult;
import rasputin.client.CompareAndSetOperation;
import rasputin.client.Condition;
import rasputin.client.Expected;
import rasputin.client.GetOperation;
import rasputin.client.KeyCollection;
import rasputin.client.LogAppend;
import rasputin.client.Operation;
import rasputin.client.Pipeline;
import rasputin.client.RasputinException;
import rasputin.client.Results;
import rasputin.client.ScanOptions;
import rasputin.client.SetOperation;
import rasputin.client.Snapshot;
import rasputin.client.SubscribeOptions;
import rasputin.client.Subscription;
import rasputin.client.Transaction;
import rasputin.client.TransactionOptions;
import rasputin.client.WaitResult;

/** Runs one command on a collection of keys. */
final class KeyCommands {
  private final Driver driver;
  private final Command command;
  private final KeyCollection keys;
  private final List<Object> reads = new ArrayList<>();
  private final List<Object> allReads = new ArrayList<>();
  private int runs;

  /** The error that a transaction's step {@code fail} raises. */
  private static final class Failed extends RuntimeException {
    private static final long serialVersionUID = 1;
  }

  KeyCommands(Driver driver, Command command) {
    this.driver = driver;
    this.command = command;
    keys = command.timed(
        driver.client.collection(command.text("collection")), KeyCollection::withTimeout);
  }

  Object run() {
    String subscriber = command.text("subscriber");
    return switch (command.op()) {
      case "batch" -> batch(operations("operations").stream().<Operation<?>>map(this::inBatch)
          .toList());
      case "count" -> Answers.fields("count", driver.call(
          () -> keys.count(command.range()), () -> keys.async().count(command.range())));
      case "delete_interval" -> Answers.fields("count", driver.call(
          () -> keys.deleteRange(command.range()),
          () -> keys.async().deleteRange(command.range())));
      case "pipeline" -> pipeline();
      case "scan" -> driver.open(() -> keys.scan(command.range(), scanOptions(command)));
      case "commit" -> commit();
      case "transaction" -> transaction();
      case "snapshot" -> snapshot(command);
      case "subscribe" -> driver.open(() -> subscribe(command));
      case "create_subscriber" -> command.has("after")
          ? keys.subscribers().create(subscriber, command.range(), command.text("after"))
          : keys.subscribers().create(subscriber, command.range());
      case "list_subscribers" -> keys.subscribers().list();
      case "remove_subscriber" -> Answers.fields("found", keys.subscribers().remove(subscriber));
      case "watch" -> driver.open(() -> keys.watch(command.bytes("key")));
      case "wait_for_change" -> waitForChange(command);
      default -> Answers.outcome(execute(operation(command)));
    };
  }

  private <R> R execute(Operation<R> operation) {
    return driver.call(() -> keys.execute(operation), () -> keys.async().execute(operation));
  }

  /** The library takes the options of a batch from its operations. */
  private Operation<?> inBatch(Operation<?> one) {
    if (one instanceof GetOperation get && command.flag("read_index")) {
      return get.readIndex();
    }
    return one instanceof SetOperation set && command.flag("quorum") ? set.quorum() : one;
  }

  private Results batch(List<Operation<?>> operations) {
    return driver.call(() -> keys.batch(operations), () -> keys.async().batch(operations));
  }

  private Object pipeline() {
    List<CompletableFuture<?>> futures = new ArrayList<>();
    Pipeline pipeline = command.flag("unordered") ? keys.unorderedPipeline() : keys.pipeline();
    try {
      for (Command one : command.parts("operations")) {
        futures.add(start(pipeline, one));
      }
      return command.flag("unread")
          ? null
          : futures.stream().map(future -> Answers.attempt(() -> Driver.await(future))).toList();
    } finally {
      if (command.flag("close_client")) {
        driver.client.close();
      } else {
        pipeline.close();
      }
    }
  }

  private CompletableFuture<?> start(Pipeline pipeline, Command one) {
    try {
      return one.has("timeout_ms")
          ? pipeline.execute(operation(one), one.duration("timeout_ms"))
          : pipeline.execute(operation(one));
    } catch (RasputinException e) {
      if (command.flag("unread")) {
        throw e;
      }
      return CompletableFuture.failedFuture(e);
    }
  }

  private Object commit() {
    Commit built = Commit.when(command.parts("comparisons").stream().map(this::condition).toList())
        .then(operations("operations"))
        .otherwise(operations("otherwise"));
    for (Command one : command.parts("appends")) {
      built = built.append(append(one));
    }
    Commit commit =
        command.with(built, "idempotency_key", (o, f) -> o.idempotencyKey(command.text(f)));
    CommitResult result = driver.call(() -> keys.commit(commit), () -> keys.async().commit(commit));
    return Answers.fields("success", result.success(), "version", result.version(),
        "failed_comparison", result.failedCondition().orElse(0), "results", result.results(),
        "appended", result.appended(), "repeated", result.repeated());
  }

  private Object transaction() {
    Transaction.Body<Void, RuntimeException> body = transaction -> {
      runs++;
      reads.clear();
      try {
        steps(transaction);
      } finally {
        allReads.addAll(reads);
      }
      return null;
    };
    var mode = command.with(TransactionOptions.defaults(), "read_only",
        (o, f) -> o.readOnly(command.texts("collections")));
    var options =
        command.with(mode, "idempotency_key", (o, f) -> o.idempotencyKey(command.text(f)));
    boolean failed = false;
    try {
      driver.call(() -> keys.inTransaction(options, body),
          () -> keys.async().inTransaction(options, body));
    } catch (Failed e) {
      failed = true;
    }
    return Answers.fields("runs", runs, "failed", failed, "reads", reads, "all_reads", allReads);
  }

  void steps(Transaction transaction) {
    for (Command step : command.parts("steps")) {
      try {
        step(step.with(transaction, "collection", (t, f) -> t.in(step.text(f))), step);
      } catch (RasputinException e) {
        if (!command.flag("swallow")) {
          throw e;
        }
      }
    }
  }

  private void step(Transaction transaction, Command c) {
    Bytes key = c.bytes("key");
    switch (c.op()) {
      case "get" -> reads.add(transaction.get(key));
      case "get_at_once" -> getAtOnce(transaction, c);
      case "get_many" -> reads.addAll(
          transaction.getMany(Stream.of(c.texts("keys")).map(Command::decode).toList()));
      case "sleep" -> sleep(c);
      case "set" -> transaction.set(set(c));
      case "delete" -> transaction.delete(key);
      case "scan" -> {
        int limit = c.has("limit") ? c.integer("limit") : Integer.MAX_VALUE;
        var rows = c.flag("reverse")
            ? transaction.scanReverse(c.range(), limit)
            : transaction.scan(c.range(), limit);
        reads.add(rows.entrySet().stream()
            .map(row -> Answers.fields("key", row.getKey(), "value", row.getValue()))
            .toList());
      }
      case "add" -> add(transaction, c);
      case "atomic_add" -> transaction.add(atomicAdd(c));
      case "log_append" -> transaction.append(append(c));
      case "require" -> transaction.require(condition(c));
      case "log_set_position" -> transaction.setPosition(new LogCommands(driver, c).position());
      default -> throw new Failed();
    }
  }

  private void getAtOnce(Transaction transaction, Command c) {
    var gets = List.of(c.texts("keys")).stream()
        .map(key -> CompletableFuture.supplyAsync(
            () -> transaction.get(Command.decode(key)), task -> new Thread(task).start()))
        .toList();
    try {
      CompletableFuture.allOf(gets.toArray(CompletableFuture<?>[]::new)).join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof RasputinException error ? error : e;
    }
    gets.forEach(get -> reads.add(get.join()));
  }

  private static void sleep(Command c) {
    try {
      TimeUnit.NANOSECONDS.sleep(c.duration("wait_ms").toNanos());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  static void add(Transaction transaction, Command c) {
    Bytes key = c.bytes("key");
    long value = transaction.get(key).map(found -> Long.parseLong(found.utf8())).orElse(0L);
    transaction.set(key, Bytes.of(Long.toString(value + c.number("amount"))));
  }

  private Object snapshot(Command c) {
    Snapshot held = c.with(Snapshot.of(c.range()), "hold_ms", (s, f) -> s.hold(c.duration(f)));
    Snapshot wanted = c.with(held, "at", (s, f) -> s.prolong(c.number(f)));
    return Answers.fields(
        "version", driver.call(() -> keys.snapshot(wanted), () -> keys.async().snapshot(wanted)));
  }

  private Subscription subscribe(Command c) {
    if (Stream.of("after", "after_version", "subscriber").filter(c::has).count() > 1) {
      throw new Answers.Unsayable("SubscribeOptions has only one start");
    }
    var options = SubscribeOptions.fromNow();
    options = c.with(options, "after", (o, f) -> SubscribeOptions.after(c.text(f)));
    options = c.with(options, "subscriber", (o, f) -> SubscribeOptions.named(c.text(f)));
    options =
        c.with(options, "after_version", (o, f) -> SubscribeOptions.afterVersion(c.number(f)));
    options = c.with(options, "previous", (o, f) -> o.previous());
    options = c.with(options, "by_key", (o, f) -> o.byKey());
    return keys.subscribe(c.range(), c.with(options, "keys_only", (o, f) -> o.keysOnly()));
  }

  private Object waitForChange(Command c) {
    ChangeWait target = c.has("key") ? ChangeWait.of(c.bytes("key")) : ChangeWait.of(c.range());
    target = c.with(target, "after", (w, f) -> w.after(c.number(f)));
    ChangeWait wait = c.with(target, "wait_ms", (w, f) -> w.atMost(c.duration(f)));
    WaitResult result =
        driver.call(() -> keys.waitForChange(wait), () -> keys.async().waitForChange(wait));
    return Answers.fields("changed", result.changed(), "version", result.version());
  }

  private List<Operation<?>> operations(String field) {
    return command.parts(field).stream().<Operation<?>>map(KeyCommands::operation).toList();
  }

  private Condition condition(Command c) {
    Bytes key = c.bytes("key");
    Condition condition = c.flag("absent") ? Condition.absent(key) : Condition.present(key);
    condition = c.with(condition, "value", (o, f) -> Condition.hasValue(key, c.bytes(f)));
    condition = c.with(condition, "version", (o, f) -> Condition.hasVersion(key, c.number(f)));
    return c.with(condition, "collection", (o, f) -> o.in(c.text(f)));
  }

  static Operation<?> operation(Command c) {
    Operation<?> operation = switch (c.op()) {
      case "get" -> get(c);
      case "set" -> set(c);
      case "atomic_add" -> atomicAdd(c);
      case "cas" -> compareAndSet(c);
      case "delete" -> c.with(Operation.delete(c.bytes("key")), "idempotency_key",
          (o, f) -> o.idempotencyKey(c.text(f)));
      default -> throw new IllegalArgumentException("unknown command " + c.op());
    };
    return c.has("collection") ? operation.in(c.text("collection")) : operation;
  }

  private static AddOperation atomicAdd(Command c) {
    AddOperation add = Operation.add(c.bytes("key"), c.number("amount"));
    add = c.with(add, "idempotency_key", (o, f) -> o.idempotencyKey(c.text(f)));
    return c.with(add, "expires_after_ms", (o, f) -> o.expiresAfter(c.duration(f)));
  }

  private static LogAppend append(Command c) {
    LogAppend append = LogAppend.of(c.text("collection"), c.bytes("stream"),
        c.parts("records").stream().map(LogCommands::record).toList());
    return c.with(append, "partition", (o, f) -> o.partition(c.integer(f)));
  }

  private static GetOperation get(Command c) {
    GetOperation get = Operation.get(c.bytes("key"));
    get = c.with(get, "at", (o, f) -> o.at(c.number(f)));
    get = c.with(get, "staleness_ms", (o, f) -> o.staleness(c.duration(f)));
    get = c.with(get, "read_index", (o, f) -> o.readIndex());
    return c.with(get, "at_least_version", (o, f) -> o.atLeastVersion(c.number(f)));
  }

  private static SetOperation set(Command c) {
    SetOperation set = Operation.set(c.bytes("key"), c.bytes("value"));
    set = c.with(set, "expires_after_ms", (o, f) -> o.expiresAfter(c.duration(f)));
    set = c.with(set, "lease", (o, f) -> o.lease(c.number(f)));
    set = c.with(set, "idempotency_key", (o, f) -> o.idempotencyKey(c.text(f)));
    set = c.with(set, "keep_expiry", (o, f) -> o.keepExpiry());
    return c.with(set, "quorum", (o, f) -> o.quorum());
  }

  private static CompareAndSetOperation compareAndSet(Command c) {
    Expected expected = Expected.absent();
    expected = c.with(expected, "expected_value", (e, f) -> Expected.value(c.bytes(f)));
    expected = c.with(expected, "expected_version", (e, f) -> Expected.version(c.number(f)));
    var cas = Operation.compareAndSet(c.bytes("key"), expected, c.bytes("value"));
    cas = c.with(cas, "lease", (o, f) -> o.lease(c.number(f)));
    cas = c.with(cas, "idempotency_key", (o, f) -> o.idempotencyKey(c.text(f)));
    cas = c.with(cas, "keep_expiry", (o, f) -> o.keepExpiry());
    return c.with(cas, "expires_after_ms", (o, f) -> o.expiresAfter(c.duration(f)));
  }

  private static ScanOptions scanOptions(Command c) {
    ScanOptions options = ScanOptions.defaults();
    options = c.with(options, "limit", (o, f) -> o.limit(c.number(f)));
    options = c.with(options, "keys_only", (o, f) -> o.keysOnly());
    options = c.with(options, "each_page", (o, f) -> o.eachPage());
    options = c.with(options, "snapshot", (o, f) -> o.snapshot());
    options = c.with(options, "at", (o, f) -> o.at(c.number(f)));
    options = c.with(options, "reverse", (o, f) -> o.reverse());
    options = c.with(options, "staleness_ms", (o, f) -> o.staleness(c.duration(f)));
    options = c.with(options, "at_least_version", (o, f) -> o.atLeastVersion(c.number(f)));
    options = c.with(options, "read_index", (o, f) -> o.readIndex());
    return c.with(options, "page_size", (o, f) -> o.pageSize(c.integer(f)));
  }
}
