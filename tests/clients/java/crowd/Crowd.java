// Many clients in one process. tests/bench/reconnect.py drives and describes it.

package crowd;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Level;
import java.util.logging.Logger;
import rasputin.client.Bytes;
import rasputin.client.RasputinClient;

/** Makes its calls with futures. */
final class Crowd {
  private Crowd() {}

  public static void main(String[] words) {
    Logger.getLogger("").setLevel(Level.SEVERE);
    long seconds = Long.parseLong(words[1]);
    List<RasputinClient> clients = new ArrayList<>();
    for (int i = 0; i < Integer.parseInt(words[0]); i++) {
      clients.add(RasputinClient.builder().endpoints(words[3 + i % (words.length - 3)].split(","))
          .certsDir(Path.of(words[2])).timeout(Duration.ofSeconds(seconds))
          .attemptTimeout(Duration.ofMillis(seconds * 300)).build());
    }
    System.out.println("ready");
    for (Scanner lines = new Scanner(System.in); lines.hasNextInt(); ) {
      setAll(clients, lines.nextInt());
    }
  }

  private static void setAll(List<RasputinClient> clients, int each) {
    long began = System.nanoTime();
    List<CompletableFuture<Throwable>> calls = new ArrayList<>();
    for (int i = 0; i < clients.size() * each; i++) {
      calls.add(clients.get(i % clients.size()).async()
          .set(Bytes.of("crowd/" + i), Bytes.of("here")).handle((result, error) -> error));
    }
    var errors = calls.stream().map(CompletableFuture::join).filter(Objects::nonNull).toList();
    String first = errors.isEmpty() ? "" : errors.get(0).getMessage().replace('\n', ' ');
    System.out.println(errors.size() + " " + (System.nanoTime() - began) / 1e9 + " " + first);
  }
}
