// Tests names, hosts, tokens, secret files and dates. tests/system/certs has the files of other
// tools.

#include <openssl/err.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "api/identity/authority.h"
#include "api/identity/certificate.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/hosts.h"
#include "api/identity/names.h"
#include "api/identity/secret_file.h"
#include "api/identity/testing/test_authority.h"
#include "api/identity/token.h"
#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

using namespace std::string_literals;

::testing::AssertionResult Says(const absl::Status& status, const char* part) {
  return ::testing::AssertionResult(absl::StrContains(status.message(), part)) << status;
}

void Put(const std::string& path, const std::string& content) {
  ASSERT_TRUE(ReplaceFile(path, content, 0600).ok());
}

absl::StatusOr<CertificateFolder> ForNode(const std::string& path,
                                          int64_t now_seconds = TestAuthority::NowSeconds()) {
  return ReadCertificateFolder(path, FolderUse::kNode, now_seconds);
}

TEST(Names, EachIdentityHasOneUri) {
  for (const std::string& uri :
       {"spiffe://c/node"s, "spiffe://c/user/node"s, "spiffe://a.b/user/0_-."s,
        "spiffe://c/user/" + std::string(64, 'a')}) {
    EXPECT_EQ(IdentityUri(ParseIdentityUri(uri).value()), uri);
  }
  for (const std::string& rest : std::vector<std::string>{"",
                                                          "c",
                                                          "c/",
                                                          "/node",
                                                          "c/user",
                                                          "c/user/",
                                                          "c/node/",
                                                          "c/nodes",
                                                          "c//node",
                                                          "C/node",
                                                          "c:1/node",
                                                          "x@c/node",
                                                          "c/node?x",
                                                          "c/node#x",
                                                          "c/%6eode",
                                                          "c/user/%72oot",
                                                          "c/user/Root",
                                                          "c/user/..",
                                                          "c/user/a/../root",
                                                          "c/user/root\0x"s,
                                                          "c/node\0"s,
                                                          "c/user/root\n",
                                                          "c/user/" + std::string(65, 'a')}) {
    EXPECT_FALSE(ParseIdentityUri("spiffe://" + rest).ok()) << rest;
  }
  for (const char* uri : {"c/node", "SPIFFE://c/node", "https://c/node"}) {
    EXPECT_FALSE(ParseIdentityUri(uri).ok()) << uri;
  }
}

TEST(Hosts, MatchInAnySpellingAndAWildcardCoversOneLabel) {
  Identity node;
  node.hosts = {"node1", "*.db.example", "10.0.0.1", "fd00::a", "*.0.0.2", "*.org", "*", "n*.a.b"};
  for (const char* host :
       {"node1", "NODE1", "node1.", "A-0.db.example", "10.0.0.1", "[FD00:0:0::000A]"}) {
    EXPECT_TRUE(CoversHost(node, host)) << host;
  }
  for (const std::string& host : std::vector<std::string>{
           "", "node", "node11", "node1.x", "node1:80", "node1\0x"s, "10.0.0.1\0x"s, "db.example",
           ".db.example", "a.b.db.example", "adb.example", "*.db.example", "10.0.0.2", "010.0.0.1",
           "[fd00::a", "a.org", "n1.a.b"}) {
    EXPECT_FALSE(CoversHost(node, host)) << host;
  }
}

TEST(Token, KeepsTheSha256OfItsSecret) {
  // The example is that of FIPS 180-2.
  EXPECT_EQ(absl::BytesToHexString(HashSecret("abc")),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
  const NewToken token = MakeToken(std::string(8, '\x11') + std::string(32, '\xff'));
  EXPECT_EQ(token.text, "rsp_1111111111111111_" + std::string(64, 'f'));
  const TokenParts parts = ParseToken(token.text).value();
  EXPECT_EQ(parts.id, token.id);
  EXPECT_TRUE(SecretMatches(parts.secret, token.secret_hash));
  EXPECT_FALSE(SecretMatches(std::string(63, 'f') + "e", token.secret_hash));
  EXPECT_FALSE(SecretMatches(parts.secret, ""));
}

TEST(Token, AnyOtherFormIsRefused) {
  const std::string text = MakeToken(SecureRandomBytes(kTokenRandomBytes)).text;
  EXPECT_NE(text, MakeToken(SecureRandomBytes(kTokenRandomBytes)).text);
  EXPECT_FALSE(ParseToken(text + "0"));
  for (size_t i = 0; i < text.size(); ++i) {
    EXPECT_FALSE(ParseToken(text.substr(0, i)));
    for (const char wrong : "/:`gA\xb0")
      EXPECT_FALSE(ParseToken(std::string(text).replace(i, 1, 1, wrong)));
  }
}

TEST(SecretFile, ATokenSurvivesEditorsAndStaysOutOfErrors) {
  const std::string path = TestAuthority().PublicFolder() + "/token";
  const std::string token = MakeToken(std::string(kTokenRandomBytes, '\xab')).text;
  std::string wide = "\xFF\xFE";
  for (const char c : token + "\r\n") wide += {c, '\0'};
  for (const std::string& saved :
       {token, token + "\n", "\xEF\xBB\xBF" + token, wide, "\"" + token + "\" \r\n",
        "Bearer " + token, absl::AsciiStrToUpper(token)}) {
    Put(path, saved);
    EXPECT_EQ(ReadTokenFile(path).value_or(""), token);
  }
  Put(path, absl::Base64Escape(token));
  EXPECT_TRUE(Says(ReadTokenFile(path).status(), "base64"));
  Put(path, token + "\n" + token);
  EXPECT_TRUE(Says(ReadTokenFile(path).status(), "other text"));
  EXPECT_FALSE(Says(ReadTokenFile(path).status(), "abababab"));
  EXPECT_TRUE(Says(ReadTokenFile(token).status(), "in the place of a path"));
  EXPECT_FALSE(Says(ReadTokenFile(token).status(), "abababab"));
}

TEST(SecretFile, IsPrivateAndOverwritesNothing) {
  const std::string path = TestAuthority().PublicFolder() + "/secret";
  ASSERT_EQ(symlink(path.c_str(), (path + ".link").c_str()), 0);
  EXPECT_TRUE(absl::IsAlreadyExists(WriteSecretFile(path + ".link", "through a link")));
  ASSERT_TRUE(WriteSecretFile(path, "first").ok());
  EXPECT_TRUE(absl::IsAlreadyExists(WriteSecretFile(path, "second")));
  EXPECT_EQ(ReadSecretFile(path).value(), "first");
  struct stat info;
  ASSERT_EQ(stat(path.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600u);
}

TEST(CertificateFolder, WorksExactlyBetweenItsDates) {
  const int64_t start = TestAuthority::NowSeconds() - 1000;
  const std::string path = TestAuthority().NodeFolder({"N1"}, {start, start + 10});
  EXPECT_TRUE(Says(ForNode(path, start - 1).status(), "tls.crt is not valid before"));
  EXPECT_EQ(ForNode(path, start).value().expires_at_seconds, start + 10);
  EXPECT_TRUE(ForNode(path, start + 9).ok());
  EXPECT_TRUE(Says(ForNode(path, start + 10).status(), "`rasputin certs node n1 --renew`"));
}

TEST(CertificateFolder, EndsWithItsOwnAuthorityAndNotWithAnother) {
  const TestAuthority own;
  const Validity century = Validity::Days(TestAuthority::NowSeconds(), 36500);
  const std::string path = own.NodeFolder({"n1"}, century);
  const std::string expired = Authority::Create("c", TestAuthority::Expired())->certificate_pem();
  Put(path + "/ca.crt", expired + own.authority().certificate_pem() +
                            Authority::Create("c", century)->certificate_pem());
  const int64_t end = ExpiresAtSeconds(own.authority().certificate());
  EXPECT_EQ(ForNode(path).value().expires_at_seconds, end);
  EXPECT_TRUE(Says(ForNode(path, end).status(), "certs rotate"));
  Put(path + "/ca.crt", expired);
  EXPECT_TRUE(Says(ForNode(path).status(), "ca.crt: the authority"));
}

TEST(CertificateFolder, ANodeNeedsTheCertificateOfANode) {
  const TestAuthority authority;
  EXPECT_TRUE(Says(ForNode(authority.UserFolder("root")).status(), "of the user root"));
  EXPECT_TRUE(Says(ForNode(authority.PublicFolder()).status(), "tls.crt does not exist"));
}

TEST(CertificateFolder, NoFileIsUsedWhileItIsHalfCopied) {
  const std::string path = TestAuthority().NodeFolder();
  const CertificateFolder before = ForNode(path).value();
  for (const char* name : {"/ca.crt", "/tls.crt", "/tls.key"}) {
    const std::string whole = ReadPublicFile(path + name).value();
    for (off_t size = static_cast<off_t>(whole.size()) - 2; size >= 0; size -= 3) {
      ASSERT_EQ(truncate((path + name).c_str(), size), 0);
      EXPECT_TRUE(Says(ForNode(path).status(), name));
      EXPECT_EQ(ERR_peek_error(), 0u);
    }
    Put(path + name, whole);
  }
  EXPECT_TRUE(ForNode(path).value() == before);
  Put(path + "/client-ca.crt", before.authorities_pem);
  EXPECT_FALSE(ForNode(path).value() == before);
}

TEST(Authority, NoNameBringsAnotherIntoACertificate) {
  const TestAuthority test;
  const auto issues = [&](const std::string& user, const std::vector<std::string>& hosts) {
    return test.authority().Issue({"c", user, hosts, "", 0}, TestAuthority::Current()).ok();
  };
  EXPECT_TRUE(issues("web", {}));
  EXPECT_FALSE(issues("", {}));
  EXPECT_FALSE(issues("web", {"n1"}));
  EXPECT_FALSE(issues("web,DNS:n1", {}));
  EXPECT_FALSE(issues("", {"n1,DNS:n2"}));
}

}  // namespace
}  // namespace rasputin::api
