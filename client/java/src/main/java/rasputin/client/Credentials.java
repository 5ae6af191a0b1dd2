// What the files of certificates and token held at one time [L-10].

package rasputin.client;

import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Metadata;

/** One immutable state of the credentials. A new generation of TLS needs new connections. */
final class Credentials {
  static final Credentials NONE = new Credentials(InsecureChannelCredentials.create(), 0, "", "");

  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

  private final ChannelCredentials tls;
  private final int tlsGeneration;
  private final String certifiedUser;
  private final String token;

  /** The user of the certificate and the token are empty if there is none. */
  Credentials(ChannelCredentials tls, int tlsGeneration, String certifiedUser, String token) {
    this.tls = tls;
    this.tlsGeneration = tlsGeneration;
    this.certifiedUser = certifiedUser;
    this.token = token;
  }

  ChannelCredentials tls() {
    return tls;
  }

  int tlsGeneration() {
    return tlsGeneration;
  }

  Credentials withToken(String newToken) {
    return newToken.equals(token)
        ? this
        : new Credentials(tls, tlsGeneration, certifiedUser, newToken);
  }

  boolean sameUser(Credentials other) {
    return token.equals(other.token)
        && (!token.isEmpty() || certifiedUser.equals(other.certifiedUser));
  }

  Metadata headers() {
    Metadata headers = new Metadata();
    if (!token.isEmpty()) {
      headers.put(AUTHORIZATION, "Bearer " + token);
    }
    return headers;
  }
}
