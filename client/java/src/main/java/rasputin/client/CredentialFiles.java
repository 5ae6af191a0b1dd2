// Reads certificates and token, and notices when they change [L-10].

package rasputin.client;

import com.google.protobuf.ByteString;
import io.grpc.TlsChannelCredentials;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The source of a client's credentials. It is thread-safe. */
final class CredentialFiles {
  private static final long REREAD_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long MOMENT_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
  private static final Pattern TOKEN = Pattern.compile("[\\s\\uFEFF]*([!-~]+)[\\s\\uFEFF]*");

  private final Path folder;
  private final Path tokenFile;
  private List<Bytes> tlsFiles = List.of();
  private volatile Credentials current = Credentials.NONE;
  private volatile long readAt = System.nanoTime();

  /** Each path may be null. */
  CredentialFiles(Path folder, Path tokenFile) {
    this.folder = folder;
    this.tokenFile = tokenFile;
    if (folder != null) {
      load();
    } else if (tokenFile != null) {
      throw Limits.invalid("a token is never sent without TLS, so tokenFile needs certsDir");
    }
  }

  /** Returns the same object for as long as the files do not change. */
  Credentials current() {
    return isOlderThan(REREAD_NANOS) ? reread(REREAD_NANOS) : current;
  }

  /** Reads the files now. The many refusals of one moment share a reading. */
  Credentials afterRefusal() {
    return reread(MOMENT_NANOS);
  }

  private boolean isOlderThan(long nanos) {
    return folder != null && System.nanoTime() - readAt >= nanos;
  }

  private synchronized Credentials reread(long ageMax) {
    try {
      if (isOlderThan(ageMax)) {
        readAt = System.nanoTime();
        load();
      }
    } catch (RasputinException e) {
      // A renewal may be half done, so the former credentials stay.
      return current;
    }
    return current;
  }

  private void load() {
    String token = tokenFile == null ? "" : use(tokenFile, () -> tokenIn(read(tokenFile)));
    boolean certified = tokenFile == null || Files.exists(folder.resolve("tls.crt"));
    List<Bytes> files = Stream.of("ca.crt", "tls.crt", "tls.key")
        .limit(certified ? 3 : 1)
        .map(name -> read(folder.resolve(name)))
        .toList();
    current = files.equals(tlsFiles) ? current.withToken(token) : parse(files, token);
    tlsFiles = files;
  }

  private Credentials parse(List<Bytes> files, String token) {
    var tls = TlsChannelCredentials.newBuilder();
    tls.trustManager(
        use(folder.resolve("ca.crt"), () -> new NodeTrust(Pem.certificates(files.get(0)))));
    String user = "";
    if (files.size() > 1) {
      Path certificate = folder.resolve("tls.crt");
      X509Certificate[] chain = use(certificate, () -> Pem.certificates(files.get(1)));
      user = use(certificate, () -> NodeTrust.uris(chain[0])).toString();
      tls.keyManager(use(folder.resolve("tls.key"), () -> Pem.keyManagers(files.get(2), chain)));
    }
    return new Credentials(tls.build(), current.tlsGeneration() + 1, user, token);
  }

  private static String tokenIn(Bytes content) throws IOException {
    Matcher token = TOKEN.matcher(content.utf8());
    if (!token.matches()) {
      throw new IOException("it must hold one token and nothing else");
    }
    return token.group(1);
  }

  /** Unlike the streams of java.nio, this one also works in an interrupted thread. */
  private static Bytes read(Path file) {
    return use(file, () -> {
      try (InputStream in = new FileInputStream(file.toFile())) {
        return new Bytes(ByteString.readFrom(in));
      }
    });
  }

  private static <T> T use(Path file, Callable<T> step) {
    try {
      return step.call();
    } catch (RasputinException e) {
      throw e;
    } catch (Exception e) {
      throw Limits.invalid("the file " + file + " cannot be used: " + e.getMessage());
    }
  }
}
