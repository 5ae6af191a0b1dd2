// Checks whom the client trusts, and which forms of keys it reads.

package rasputin.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.TlsServerCredentials;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.InvalidKeyException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PublicKey;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import rasputin.client.internal.KvProto;

@Timeout(120)
class TlsTest {
  private static final String NODE = "URI:spiffe://test/node";

  @TempDir
  private Path folder;

  @Test
  void aNodeUnderItsAddressIsTrusted() throws Exception {
    assertEquals(Optional.empty(), getFromServerNamed("IP:127.0.0.1," + NODE));
  }

  @Test
  void aNodeUnderAnotherNameIsNotTrusted() {
    checkDistrusted("DNS:other.example," + NODE);
  }

  @Test
  void aServerThatIsNoNodeIsNotTrusted() {
    checkDistrusted("IP:127.0.0.1,URI:spiffe://test/user/node");
  }

  @Test
  void keysAreReadInAllUsualForms() throws Exception {
    for (String kind : List.of("EC", "RSA")) {
      String option = kind.equals("EC") ? "ec_paramgen_curve:P-256" : "rsa_keygen_bits:2048";
      openssl("genpkey -algorithm " + kind + " -pkeyopt " + option + " -out new.key");
      openssl("pkey -in new.key -traditional -out old.key");
      openssl("req -x509 -key new.key -subj /CN=user -out tls.crt");
      PublicKey certified = Pem.certificates(read("tls.crt"))[0].getPublicKey();
      assertTrue(read("old.key").utf8().contains(kind + " PRIVATE KEY"));
      assertEquals(kind, Pem.privateKey(read("new.key"), certified).getAlgorithm());
      assertEquals(kind, Pem.privateKey(read("old.key"), certified).getAlgorithm());
    }
  }

  @Test
  void aKeyOfAnotherCertificateIsRefused() throws Exception {
    openssl("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out tls.key");
    KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
    generator.initialize(256);
    KeyPair other = generator.generateKeyPair();
    assertThrows(
        InvalidKeyException.class, () -> Pem.privateKey(read("tls.key"), other.getPublic()));
  }

  @Test
  void aBatchThatHasWrittenIsNotRepeatedWithAnotherToken() throws IOException {
    Failure refusal = Failure.of(Code.UNAUTHENTICATED, Reason.UNAUTHENTICATED, "");
    var answer = KvProto.BatchResponse.newBuilder();
    answer.addResultsBuilder().getSetBuilder().setVersion(1);
    answer.addResultsBuilder().getErrorBuilder()
        .setCode(refusal.code().ordinal()).setDetail(refusal.detail());
    Path next = Files.writeString(folder.resolve("next"), "another");
    try (FakeNode node = serverNamed("IP:127.0.0.1," + NODE);
        RasputinClient client = connect(node)) {
      node.unary("KvService/Batch", KvProto.BatchRequest.parser(), request -> {
        next.toFile().renameTo(folder.resolve("token").toFile());
        // The client reads its files at most once in a millisecond.
        LockSupport.parkNanos(Duration.ofMillis(5).toNanos());
        return answer.build();
      });
      Results results = client.batch(List.of(Operation.set("a", "1"), Operation.set("b", "2")));
      assertEquals(1, node.requests.availablePermits());
      assertEquals(new SetResult(1, false), results.get(0));
      assertInstanceOf(RasputinException.AccessDenied.class, results.error(1).orElseThrow());
    }
  }

  private void checkDistrusted(String names) {
    openssl("version");
    var error = assertThrows(RasputinException.Unavailable.class, () -> getFromServerNamed(names));
    assertTrue(error.getMessage().contains("TLS handshake"), error.getMessage());
  }

  private Optional<Entry> getFromServerNamed(String names) throws IOException {
    try (FakeNode node = serverNamed(names); RasputinClient client = connect(node)) {
      node.unary("KvService/Get", KvProto.GetRequest.parser(),
          request -> KvProto.GetResponse.getDefaultInstance());
      return client.get("k");
    }
  }

  /** The server's certificate is its own authority. */
  private FakeNode serverNamed(String names) throws IOException {
    openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=server"
        + " -keyout server.key -out ca.crt -addext subjectAltName=" + names);
    return new FakeNode(TlsServerCredentials.create(
        folder.resolve("ca.crt").toFile(), folder.resolve("server.key").toFile()));
  }

  private RasputinClient connect(FakeNode node) throws IOException {
    Path token = Files.writeString(folder.resolve("token"), "secret\n");
    Duration patience = Duration.ofMinutes(5);
    return RasputinClient.builder().endpoints(node.address())
        .timeout(patience).attemptTimeout(patience).certsDir(folder).tokenFile(token).build();
  }

  private Bytes read(String name) throws IOException {
    return Bytes.of(Files.readAllBytes(folder.resolve(name)));
  }

  private void openssl(String arguments) {
    try {
      Process process = new ProcessBuilder(("openssl " + arguments).split(" "))
          .directory(folder.toFile()).redirectErrorStream(true).start();
      String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      assertEquals(0, process.onExit().join().exitValue(), output);
    } catch (IOException e) {
      Assumptions.abort("this test needs the program openssl");
    }
  }
}
