// Reads certificates and private keys from PEM files.

package rasputin.client;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.InvalidKeyException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;

/** The JDK reads only keys in PKCS#8, so this class wraps those in PKCS#1 and SEC 1 first. */
final class Pem {
  private static final Pattern KEY =
      Pattern.compile("-----BEGIN (RSA |EC )?PRIVATE KEY-----([A-Za-z0-9+/=\\s]+)-----END");
  private static final int SEQUENCE = 0x30;
  private static final int OCTET_STRING = 0x04;
  private static final byte[] VERSION_0 = {2, 1, 0};

  private Pem() {}

  static X509Certificate[] certificates(Bytes pem) throws CertificateException {
    var found = CertificateFactory.getInstance("X.509").generateCertificates(pem.raw.newInput());
    if (found.isEmpty()) {
      throw new CertificateException("it holds no certificate");
    }
    return found.toArray(new X509Certificate[0]);
  }

  static KeyManager[] keyManagers(Bytes pem, X509Certificate[] chain)
      throws GeneralSecurityException, IOException {
    KeyStore store = emptyStore();
    char[] noPassword = {};
    store.setKeyEntry("client", privateKey(pem, chain[0].getPublicKey()), noPassword, chain);
    var factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    factory.init(store, noPassword);
    return factory.getKeyManagers();
  }

  /** The store stays in memory. The default type would spend its time on deriving keys. */
  static KeyStore emptyStore() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }

  static PrivateKey privateKey(Bytes pem, PublicKey certified) throws GeneralSecurityException {
    Matcher block = KEY.matcher(pem.utf8());
    if (!block.find()) {
      throw new InvalidKeyException("it holds no private key without a password");
    }
    byte[] der = Base64.getMimeDecoder().decode(block.group(2));
    if (block.group(1) != null) {
      der = element(SEQUENCE, VERSION_0, algorithmOf(certified), element(OCTET_STRING, der));
    }
    PrivateKey key = KeyFactory.getInstance(certified.getAlgorithm())
        .generatePrivate(new PKCS8EncodedKeySpec(der));
    checkPair(key, certified);
    return key;
  }

  private static void checkPair(PrivateKey key, PublicKey certified)
      throws GeneralSecurityException {
    Signature signature = Signature.getInstance(switch (certified.getAlgorithm()) {
      case "EC" -> "SHA256withECDSA";
      case "RSA" -> "SHA256withRSA";
      default -> certified.getAlgorithm();
    });
    signature.initSign(key);
    byte[] signed = signature.sign();
    signature.initVerify(certified);
    if (!signature.verify(signed)) {
      throw new InvalidKeyException("the key does not belong to tls.crt");
    }
  }

  /** Returns the first element of a public key's encoding, which names algorithm and curve. */
  private static byte[] algorithmOf(PublicKey key) {
    byte[] der = key.getEncoded();
    int start = 2 + (der[1] < 0 ? der[1] & 0x7f : 0);
    return Arrays.copyOfRange(der, start, start + 2 + der[start + 1]);
  }

  private static byte[] element(int tag, byte[]... parts) {
    int size = Arrays.stream(parts).mapToInt(part -> part.length).sum();
    var out = new ByteArrayOutputStream();
    out.write(tag);
    if (size > 0xff) {
      out.write(0x82);
      out.write(size >> 8);
    } else if (size > 0x7f) {
      out.write(0x81);
    }
    out.write(size);
    Arrays.stream(parts).forEach(out::writeBytes);
    return out.toByteArray();
  }
}
