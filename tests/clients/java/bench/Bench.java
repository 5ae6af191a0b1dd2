// The benchmark of the Java library beside jetcd; see tests/clients/README.md.

package bench;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** Keeps a number of calls under way, and prints how many operations ended each second. */
public final class Bench {
  static final int KEYS = 10_000;
  static final int VALUE_BYTES = 100;
  static final int SINGLE_CALLS = 64;

  /** The JIT compiler needs far longer than the second that other languages get. */
  private static final int WARM_UP_SECONDS = 8;

  /** A load has so many calls under way, and each call carries so many operations. */
  record Load(String client, int calls, int operations, Supplier<CompletableFuture<?>> call) {}

  private final LongAdder done = new LongAdder();
  private final Load load;

  private Bench(Load load) {
    this.load = load;
  }

  /** Takes the system, the load, the endpoints and the seconds. */
  public static void main(String[] arguments) throws InterruptedException {
    boolean pipeline = arguments[1].startsWith("pipeline-");
    boolean write = arguments[1].endsWith("set");
    String[] endpoints = arguments[2].split(",");
    Load load = arguments[0].equals("etcd")
        ? EtcdLoads.of(endpoints, pipeline, write)
        : RasputinLoads.of(endpoints, pipeline, write);
    Bench bench = new Bench(load);
    IntStream.range(0, load.calls).forEach(lane -> bench.callAgainAndAgain());
    TimeUnit.SECONDS.sleep(WARM_UP_SECONDS);
    long before = bench.done.sum();
    long began = System.nanoTime();
    Thread.sleep((long) (1000 * Double.parseDouble(arguments[3])));
    double rate = (bench.done.sum() - before) * 1e9 / (System.nanoTime() - began);
    System.out.println(Math.round(rate) + " " + load.client);
    System.exit(0);
  }

  static <K> Supplier<K> randomKeys(Function<byte[], K> convert) {
    List<K> keys = IntStream.range(0, KEYS)
        .mapToObj(number -> String.format(Locale.ROOT, "bench/%06d", number))
        .map(key -> convert.apply(key.getBytes(StandardCharsets.UTF_8)))
        .toList();
    return () -> keys.get(ThreadLocalRandom.current().nextInt(KEYS));
  }

  private void callAgainAndAgain() {
    load.call.get().whenComplete((result, error) -> {
      if (error != null) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
      }
      done.add(load.operations);
      callAgainAndAgain();
    });
  }
}
