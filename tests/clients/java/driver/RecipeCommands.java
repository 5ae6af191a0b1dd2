// The commands on locks, elections, caches, producers and members of groups.

package driver;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import rasputin.client.Bytes;
import rasputin.client.Commit;
import rasputin.client.CommitResult;
import rasputin.client.Delivery;
import rasputin.client.Entry;
import rasputin.client.FencedLock;
import rasputin.client.GroupPosition;
import rasputin.client.KeyCache;
import rasputin.client.KeyCollection;
import rasputin.client.LockOptions;
import rasputin.client.LogProducer;
import rasputin.client.LogStream;
import rasputin.client.MemberOptions;
import rasputin.client.Operation;
import rasputin.client.RasputinException;

/** Keeps the lock, the cache and the position of the last delivery between commands. */
final class RecipeCommands {
  private final Driver driver;
  private FencedLock lock;
  private KeyCache cache;
  private GroupPosition position;

  RecipeCommands(Driver driver) {
    this.driver = driver;
  }

  Object run(Command c) {
    KeyCollection keys =
        c.timed(driver.client.collection(c.text("collection")), KeyCollection::withTimeout);
    LogStream stream = c.timed(
        driver.client.logs(c.text("collection")).stream(c.bytes("stream")), LogStream::withTimeout);
    Bytes key = c.bytes("key");
    try {
      return switch (c.op()) {
        case "lock" -> acquire(keys, c);
        case "lock_lost" -> lock.awaitLoss(c.duration("wait_ms"));
        case "lock_set" -> guardedSet(keys, c);
        case "unlock" -> done(lock::release);
        case "leader" -> keys.election(key).leader();
        case "observe" -> driver.open(() -> keys.election(key).observe());
        case "cache_open" -> done(() -> openCache(keys, c));
        case "cache_rows" -> rows(c);
        case "cache_get" -> cache.get(key).map(Entry::value);
        case "produce" -> produce(stream, c);
        case "member" -> join(stream, c);
        default -> done(() -> commit(c));
      };
    } catch (InterruptedException e) {
      throw new CancellationException();
    }
  }

  private static Object done(Runnable step) {
    step.run();
    return null;
  }

  private Object acquire(KeyCollection keys, Command c) {
    var options = c.with(LockOptions.defaults(), "ttl_ms", (o, f) -> o.timeToLive(c.duration(f)));
    Bytes key = c.bytes("key");
    Bytes holder = c.bytes("holder");
    Optional<FencedLock> got;
    if (c.has("wait_ms")) {
      Duration wait = c.duration("wait_ms");
      got = c.flag("campaign")
          ? keys.election(key).tryCampaign(holder, wait, options)
          : keys.tryLock(key, wait, options.holder(holder));
    } else {
      got = Optional.of(c.flag("campaign")
          ? keys.election(key).campaign(holder, options)
          : keys.lock(key, options.holder(holder)));
    }
    lock = got.orElse(lock);
    return got.map(held -> Answers.fields("token", held.token()));
  }

  private Object guardedSet(KeyCollection keys, Command c) {
    CommitResult result = keys.commit(
        Commit.when(lock.guard()).then(Operation.set(c.bytes("key"), c.bytes("value"))));
    return Answers.fields("success", result.success(), "version", result.version());
  }

  private void openCache(KeyCollection keys, Command c) {
    if (cache != null) {
      cache.close();
    }
    cache = keys.cache(c.bytes("prefix"), c.has("bytes_max") ? c.number("bytes_max") : 1 << 30);
  }

  private Object rows(Command c) throws InterruptedException {
    if (c.has("version") && !cache.await(c.number("version"), c.duration("wait_ms"))) {
      cache.rows(Bytes.EMPTY); // A cache that has failed throws the cause.
      throw new IllegalStateException("the cache has not reached the version: " + cache.error());
    }
    return cache.rows(c.bytes("prefix"));
  }

  private Object produce(LogStream stream, Command c) {
    LogProducer producer = c.flag("quorum") ? stream.quorumProducer() : stream.producer();
    try {
      c.parts("records").forEach(record -> producer.send(LogCommands.record(record)));
      if (c.flag("close_client")) {
        driver.client.close();
      } else {
        producer.close();
      }
    } catch (RasputinException e) {
      if (!c.flag("hand_back")) {
        throw e;
      }
      var records = producer.unconfirmed().stream()
          .map(one -> Answers.fields("key", one.key(), "value", one.value())).toList();
      return Answers.fields("appended", producer.appended(), "unconfirmed", records);
    }
    return Answers.fields("appended", producer.appended());
  }

  private Object join(LogStream stream, Command c) {
    var timed = c.with(MemberOptions.defaults(), "ttl_ms", (o, f) -> o.timeToLive(c.duration(f)));
    timed = c.with(timed, "processing_timeout_ms", (o, f) -> o.processingTimeout(c.duration(f)));
    var limited = c.with(timed, "limit", (o, f) -> o.limit(c.integer(f)));
    var options = c.with(limited, "skip_trimmed", (o, f) -> o.skipTrimmed());
    return driver.open(() -> stream.member(c.text("group"), options), item -> {
      Delivery delivery = (Delivery) item;
      position = delivery.position();
      return Answers.fields("partition", delivery.partition(), "records", delivery.records(),
          "failures", delivery.failures());
    });
  }

  private void commit(Command c) {
    c.timed(driver.client.collection(""), KeyCollection::withTimeout).useTransaction(one -> {
      KeyCommands.add(one, c);
      new KeyCommands(driver, c).steps(one);
      one.setPosition(position);
    });
  }
}
