// Tests handshakes and records over a pair of sockets, against a second session or plain OpenSSL.

#include "server/net/tls/session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/identity/certificate.h"
#include "api/identity/testing/test_authority.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/net/tls/keyspace_credentials.h"
#include "server/net/tls/testing/test_trust.h"

namespace rasputin::server {
namespace {

using api::TestAuthority;
using ::testing::HasSubstr;
using Proof = Session::Proof;

class SessionTest : public ::testing::Test {
 protected:
  void Begin(Proof proof) {
    int fds[2];
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    near_ = Socket(fds[0]);
    far_ = Socket(fds[1]);
    options_.proof = proof;
    session_.emplace(near_.fd(), &trust_, options_);
  }
  // Shakes hands with plain OpenSSL, which shows the certificate in `folder` and verifies nothing.
  absl::Status Meet(const std::string& folder, Proof proof, int version = TLS1_3_VERSION) {
    Begin(proof);
    const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
    other_.reset(SSL_new(context.get()), SSL_free);
    SSL_set_security_level(other(), 0);
    SSL_set1_groups_list(other(), "P-384:P-256:X25519");
    SSL_set_min_proto_version(other(), version);
    SSL_set_max_proto_version(other(), version);
    if (!folder.empty()) {
      EXPECT_EQ(SSL_use_certificate_chain_file(other(), (folder + "/tls.crt").c_str()), 1);
      EXPECT_EQ(SSL_use_PrivateKey_file(other(), (folder + "/tls.key").c_str(), SSL_FILETYPE_PEM),
                1);
    }
    SSL_set_fd(other(), far_.fd());
    const bool serves = options_.called_host.has_value();
    (serves ? SSL_set_accept_state : SSL_set_connect_state)(other());
    for (int step = 0; step < 5; ++step) {
      const absl::StatusOr<bool> complete = session_->Handshake();
      if (SSL_do_handshake(other()) == 1 && serves && !complete.value_or(true)) Say("first");
      if (complete.value_or(true)) return complete.status();
    }
    return absl::DeadlineExceededError("the handshake does not end");
  }
  SSL* other() { return other_.get(); }
  void Say(const std::string& text) {
    EXPECT_GT(SSL_write(other(), text.data(), static_cast<int>(text.size())), 0);
  }
  // Reads as an edge-triggered loop does. An error comes last, in brackets.
  std::string Hear() {
    std::string heard;
    char block[Socket::kReadBytesMin];
    for (bool more = true; more;) {
      const absl::StatusOr<size_t> count = session_->Read(block, sizeof(block), &more);
      if (!count.ok()) return absl::StrCat(heard, "[", count.status().message(), "]");
      heard.append(block, *count);
    }
    return heard;
  }

  // Makes the port a keyspace's, which trusts the authorities in `pem` if there are any.
  void UseKeyspace(const std::string& pem) {
    KeyspaceFiles files{{"server.crt", files_.chain_pem}, {"server.key", files_.key_pem}, {}, {}};
    if (!pem.empty()) files.authorities = {"ca.crt", pem};
    trust_.Set(KeyspaceCredentials::Make(files, TestAuthority::NowSeconds()).value());
  }

  const TestAuthority authority_;
  const std::string node_ = authority_.NodeFolder();
  api::CertificateFolder files_ = FilesOf(authority_.NodeFolder());
  TestTrust trust_{files_};
  Session::Options options_;
  Socket near_;
  Socket far_;
  std::optional<Session> session_;
  std::shared_ptr<SSL> other_;
};

TEST_F(SessionTest, OnlyANodeOfThisClusterPassesInEitherDirection) {
  api::Identity foreign = files_.identity.value();
  foreign.cluster = "other";
  const std::string refused[] = {authority_.UserFolder("root"), authority_.Folder(foreign),
                                 TestAuthority().NodeFolder(),
                                 authority_.NodeFolder({"localhost"}, TestAuthority::Expired())};
  for (const bool connects : {false, true}) {
    if (connects) options_.called_host = "localhost";
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
      EXPECT_EQ(Meet(node_, Proof::kNode, version), absl::OkStatus());
      EXPECT_EQ(Hear(), connects ? "first" : "");
      EXPECT_FALSE(Meet("", Proof::kNode, version).ok());
      for (const std::string& folder : refused) {
        EXPECT_TRUE(absl::IsUnauthenticated(Meet(folder, Proof::kNode, version))) << folder;
      }
    }
  }
  options_.called_host = "node9";
  EXPECT_THAT(Meet(node_, Proof::kNode).ToString(), HasSubstr("and not for node9"));
}

TEST_F(SessionTest, AClientMayShowNoCertificateButNoBadOne) {
  EXPECT_TRUE(Meet("", Proof::kNothing).ok());
  EXPECT_FALSE(session_->identity().has_value());
  EXPECT_FALSE(Meet(TestAuthority().UserFolder("web"), Proof::kNothing).ok());
  EXPECT_THAT(Meet("", Proof::kAnyCertificate).ToString(), HasSubstr("has no certificate"));
  EXPECT_TRUE(Meet(authority_.UserFolder("web"), Proof::kAnyCertificate).ok());
  EXPECT_EQ(session_->identity().value().user, "web");
}

TEST_F(SessionTest, TheClientsAuthorityMakesNeitherNodesNorRoot) {
  const TestAuthority clients;
  files_.client_authorities_pem = clients.authority().certificate_pem();
  trust_.Use(files_);
  for (const TestAuthority* signer : {&authority_, &clients}) {
    EXPECT_EQ(Meet(signer->UserFolder("web"), Proof::kNothing).ok(), signer == &clients);
    EXPECT_EQ(Meet(signer->UserFolder("root"), Proof::kNothing).ok(), signer != &clients);
    EXPECT_EQ(Meet(signer->NodeFolder(), Proof::kNothing).ok(), signer != &clients);
    EXPECT_EQ(Meet(signer->NodeFolder(), Proof::kNode).ok(), signer != &clients);
  }
  Holder through_clients;
  through_clients.identity = files_.identity;
  through_clients.signers = {api::KeyIdOf(clients.authority().certificate()),
                             api::KeyIdOf(authority_.authority().certificate())};
  EXPECT_FALSE(trust_.credentials()->VouchesFor(through_clients));
}

TEST_F(SessionTest, AKeyspaceKnowsOnlyItsOwnAuthorityWhoseHoldersAreNoUsers) {
  const TestAuthority own;
  UseKeyspace(own.authority().certificate_pem());
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    EXPECT_THAT(Meet("", Proof::kOfKeyspace, version).ToString(), HasSubstr("has no certificate"));
    for (const std::string& folder :
         {authority_.UserFolder("root"), node_, own.UserFolder("web", TestAuthority::Expired())}) {
      EXPECT_TRUE(absl::IsUnauthenticated(Meet(folder, Proof::kOfKeyspace, version))) << folder;
    }
    ASSERT_EQ(Meet(own.UserFolder("root"), Proof::kOfKeyspace, version), absl::OkStatus());
    EXPECT_THAT(session_->common_name().value(), ::testing::StartsWith("Rasputin "));
    EXPECT_FALSE(session_->identity().has_value());
  }
}

TEST_F(SessionTest, AKeyspaceWithoutAnAuthorityBelievesNoCertificateAndEndsWhenItGetsOne) {
  options_.distrust_grace = consensus::Duration::zero();
  UseKeyspace("");
  ASSERT_EQ(Meet(authority_.UserFolder("root"), Proof::kOfKeyspace), absl::OkStatus());
  EXPECT_FALSE(session_->common_name().has_value());
  EXPECT_FALSE(session_->identity().has_value());
  EXPECT_FALSE(session_->IsDistrusted());
  UseKeyspace(files_.authorities_pem);
  EXPECT_THAT(Hear(), HasSubstr("missing"));
}

TEST_F(SessionTest, PrefersCheapAlgorithmsAndNeitherResumesNorRenegotiates) {
  EXPECT_THAT(Meet("", Proof::kNothing, TLS1_1_VERSION).ToString(), HasSubstr("TLS 1.2 or 1.3"));
  for (const int version : {TLS1_3_VERSION, TLS1_2_VERSION}) {
    ASSERT_TRUE(Meet("", Proof::kNothing, version).ok());
    char byte = 0;
    EXPECT_LT(SSL_read(other(), &byte, 1), 0);  // This would take a ticket.
    EXPECT_EQ(SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(other())), NID_aes_128_gcm);
    EXPECT_NE(SSL_get_negotiated_group(other()), NID_secp384r1);
    EXPECT_EQ(SSL_SESSION_is_resumable(SSL_get_session(other())), 0);
  }
  SSL_renegotiate(other());
  SSL_do_handshake(other());
  EXPECT_EQ(Hear(), "");
  absl::Cord nothing;
  EXPECT_TRUE(session_->Write(&nothing).ok());
  EXPECT_LE(SSL_do_handshake(other()), 0);
  EXPECT_EQ(TakeOpenSslError(), "no renegotiation");
}

TEST_F(SessionTest, KeepsWhatAFullSocketDoesNotTakeAcrossChangesOfTheKey) {
  options_.key_bytes_max = 300000;
  ASSERT_TRUE(Meet(node_, Proof::kNode).ok());
  std::string sent;
  std::string arrived;
  absl::Cord bytes;
  int times_full = 0;
  for (int i = 0; i < 200 || arrived.size() < sent.size(); ++i) {
    std::string piece(i >= 200 ? 0 : i % 3 == 0 ? 70001 : i, static_cast<char>(i));
    sent += piece;
    bytes.Append(std::move(piece));
    ASSERT_TRUE(session_->Write(&bytes).ok());
    times_full += bytes.empty() ? 0 : 1;
    char block[5000];
    const int count = SSL_read(other(), block, sizeof(block));
    ASSERT_GT(count, 0);
    arrived.append(block, count);
  }
  EXPECT_GT(times_full, 0);
  EXPECT_TRUE(arrived == sent);
}

TEST_F(SessionTest, LeavesNothingUnreadWhereverRecordsAreCut) {
  ASSERT_TRUE(Meet(node_, Proof::kNode).ok());
  BIO* records = BIO_new(BIO_s_mem());
  SSL_set0_wbio(other(), records);
  for (const int cut : {3, 1000, 16384, 16405, 100000}) {
    const std::string text = std::string(600, 'a') + std::string(70000, 'b');
    for (int i = 0; i < 600; ++i) Say("a");
    Say(text.substr(600));
    std::string heard;
    std::string piece(cut, '\0');
    for (int count = 0; (count = BIO_read(records, piece.data(), cut)) > 0;) {
      ASSERT_EQ(send(far_.fd(), piece.data(), count, 0), count);
      ERR_raise(ERR_LIB_SSL, SSL_R_BAD_LENGTH);  // Another connection of the thread has failed.
      heard += Hear();
    }
    EXPECT_TRUE(heard == text) << cut;
  }
}

TEST_F(SessionTest, DeliversTheLastBytesBeforeTheEndAndRaisesNoSignal) {
  ASSERT_TRUE(Meet(node_, Proof::kNode).ok());
  Say("last");
  SSL_shutdown(other());
  EXPECT_EQ(Hear(), "last[the other side closed the connection]");
  ASSERT_TRUE(Meet(node_, Proof::kNode).ok());
  far_ = Socket();
  absl::Cord bytes("late");
  EXPECT_TRUE(absl::IsUnavailable(session_->Write(&bytes)));
}

TEST_F(SessionTest, TakesAKeyUpdateButNoFloodOfThem) {
  ASSERT_TRUE(Meet("", Proof::kNothing).ok());
  SSL_key_update(other(), SSL_KEY_UPDATE_REQUESTED);
  Say("one");
  EXPECT_EQ(Hear(), "one");
  for (int i = 0; i < 80; ++i) {
    SSL_key_update(other(), SSL_KEY_UPDATE_NOT_REQUESTED);
    Say("x");
  }
  EXPECT_THAT(Hear(), HasSubstr("too many key updates"));
}

TEST_F(SessionTest, ARefusedKeyLosesItsConnection) {
  ASSERT_TRUE(Meet(node_, Proof::kNode).ok());
  Say("vote");
  trust_.RefuseAllKeys();
  EXPECT_THAT(Hear(), ::testing::StartsWith("[the key"));
  EXPECT_THAT(Meet(node_, Proof::kNode).ToString(), HasSubstr("certs refuse"));
}

TEST_F(SessionTest, AConnectionOutlivesANewAuthorityButNotTheRemovalOfItsOwn) {
  options_.distrust_grace = consensus::Duration::zero();
  ASSERT_TRUE(Meet(node_, Proof::kNode).ok());
  const api::CertificateFolder next = FilesOf(TestAuthority().NodeFolder());
  api::CertificateFolder both = next;
  both.authorities_pem += files_.authorities_pem;
  trust_.Use(both);
  EXPECT_FALSE(session_->IsDistrusted());
  trust_.Use(next);
  EXPECT_THAT(Hear(), HasSubstr("was removed"));
}

}  // namespace
}  // namespace rasputin::server
