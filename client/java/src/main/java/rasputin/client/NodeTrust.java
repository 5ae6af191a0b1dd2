// Decides which servers the client believes to be nodes [L-10].

package rasputin.client;

import java.io.IOException;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;

/** Adds to the JDK's checks of chain and host name that the certificate must be a node's. */
final class NodeTrust extends X509ExtendedTrustManager {
  private static final Integer URI_NAME = 6;
  private static final Pattern NODE = Pattern.compile("spiffe://[^/]+/node");

  private final X509ExtendedTrustManager chains;

  NodeTrust(X509Certificate[] authorities) throws GeneralSecurityException, IOException {
    KeyStore store = Pem.emptyStore();
    for (int i = 0; i < authorities.length; i++) {
      store.setCertificateEntry("authority" + i, authorities[i]);
    }
    var factory = TrustManagerFactory.getInstance("PKIX");
    factory.init(store);
    chains = (X509ExtendedTrustManager) factory.getTrustManagers()[0];
  }

  static List<String> uris(X509Certificate certificate) throws CertificateException {
    var names = certificate.getSubjectAlternativeNames();
    return names == null ? List.of() : names.stream()
        .filter(name -> URI_NAME.equals(name.get(0)))
        .map(name -> name.get(1).toString())
        .toList();
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine)
      throws CertificateException {
    chains.checkServerTrusted(chain, type, engine);
    checkNode(chain[0]);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket)
      throws CertificateException {
    chains.checkServerTrusted(chain, type, socket);
    checkNode(chain[0]);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
    throw new CertificateException("the host's name cannot be checked without a connection");
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine)
      throws CertificateException {
    checkClientTrusted(chain, type);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket)
      throws CertificateException {
    checkClientTrusted(chain, type);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
    throw new CertificateException("a client accepts no connections");
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    return chains.getAcceptedIssuers();
  }

  private static void checkNode(X509Certificate certificate) throws CertificateException {
    if (uris(certificate).stream().noneMatch(NODE.asMatchPredicate())) {
      throw new CertificateException("the certificate lacks the URI spiffe://CLUSTER/node");
    }
  }
}
