// Tests which files the port of a keyspace takes, at the start and later.

#include "server/net/tls/keyspace_tls.h"

#include <unistd.h>

#include <cstdio>
#include <memory>
#include <string>

#include "api/identity/secret_file.h"
#include "api/identity/testing/test_authority.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using api::TestAuthority;
using ::testing::HasSubstr;

class KeyspaceTlsTest : public ::testing::Test {
 protected:
  KeyspaceTlsTest() { flags_.etcd_tls["k8s"].folder = folder_; }

  // Returns the error, or an empty string.
  std::string Load() {
    tls_ = nullptr;
    registry_ = std::make_unique<MetricsRegistry>();
    tls_ = std::make_unique<KeyspaceTls>(flags_, registry_.get());
    return std::string(tls_->Load(now_).message());
  }
  // Returns whether the port has taken other files.
  bool Reload() {
    const uint64_t before = tls_->Find("k8s")->generation();
    tls_->Reload(now_);
    return tls_->Find("k8s")->generation() != before;
  }
  void Write(const std::string& name, const std::string& bytes) {
    ASSERT_TRUE(api::ReplaceFile(folder_ + "/" + name, bytes, 0644).ok());
  }
  void CopyPair(const std::string& from, const std::string& stem) {
    Write(stem + ".crt", api::ReadPublicFile(from + "/tls.crt").value());
    Write(stem + ".key", api::ReadPublicFile(from + "/tls.key").value());
  }
  void Remove(const std::string& name) { ASSERT_EQ(remove((folder_ + "/" + name).c_str()), 0); }

  const int64_t now_ = TestAuthority::NowSeconds();
  const TestAuthority authority_;
  const std::string folder_ = authority_.NodeFolder();
  Flags flags_;
  std::unique_ptr<MetricsRegistry> registry_;
  std::unique_ptr<KeyspaceTls> tls_;
};

TEST_F(KeyspaceTlsTest, ABadFileStopsTheStartWithItsCause) {
  ASSERT_EQ(Load(), "");
  EXPECT_EQ(tls_->Find("other"), nullptr);
  Write("ca.crl", "nonsense");
  EXPECT_THAT(Load(), HasSubstr("ca.crl holds no list of revoked certificates"));
  Write("ca.crt", "");
  EXPECT_THAT(Load(), HasSubstr("ca.crt holds no certificate"));
  flags_.etcd_tls["k8s"].authorities = "none";
  EXPECT_THAT(Load(), HasSubstr("but the port asks for none"));
  Remove("ca.crl");
  EXPECT_EQ(Load(), "");
  flags_.client_certificate_required = true;
  EXPECT_THAT(Load(), HasSubstr("--client-auth=certificate"));
  flags_.etcd_tls["k8s"].authorities = folder_ + "/named.pem";
  EXPECT_THAT(Load(), HasSubstr("named.pem does not exist"));
  flags_.etcd_tls["k8s"].authorities = authority_.PublicFolder() + "/ca.crt";
  flags_.etcd_tls["k8s"].key = authority_.NodeFolder() + "/tls.key";
  EXPECT_THAT(Load(), HasSubstr("does not fit the first certificate"));
  Remove("tls.crt");
  EXPECT_THAT(Load(), HasSubstr("server.crt or tls.crt"));
}

TEST_F(KeyspaceTlsTest, OnlyTheWordNoneLeavesAPortWithoutAnAuthority) {
  const std::string pem = authority_.authority().certificate_pem();
  Remove("ca.crt");
  for (const char* name : {"ca.pem", "ca.cert", "etcd-ca.crt", "CA.crt"}) Write(name, pem);
  EXPECT_THAT(Load(), HasSubstr("the port has no authority"));
  KeyspaceTlsPaths& paths = flags_.etcd_tls["k8s"];
  paths = {"", folder_ + "/tls.crt", folder_ + "/tls.key", "", ""};
  EXPECT_THAT(Load(), HasSubstr("the port has no authority"));
  paths.authorities = folder_ + "/ca.pem";
  ASSERT_EQ(Load(), "");
  EXPECT_TRUE(tls_->Find("k8s")->credentials()->has_authorities());
  paths.authorities = "none";
  ASSERT_EQ(Load(), "");
  EXPECT_FALSE(tls_->Find("k8s")->credentials()->has_authorities());
}

TEST_F(KeyspaceTlsTest, ALinkToAMissingFileStopsTheStart) {
  Remove("ca.crt");
  for (const std::string name : {"ca.crt", "ca.crl"}) {
    ASSERT_EQ(symlink("missing", (folder_ + "/" + name).c_str()), 0);
    EXPECT_THAT(Load(), HasSubstr(name + " is a link that leads nowhere"));
    Remove(name);
  }
}

TEST_F(KeyspaceTlsTest, AnAuthorityThatVanishesLeavesThePortClosed) {
  ASSERT_EQ(Load(), "");
  EXPECT_FALSE(Reload());
  Remove("ca.crt");
  EXPECT_FALSE(Reload());
  EXPECT_TRUE(tls_->Find("k8s")->credentials()->has_authorities());
  EXPECT_THAT(registry_->Render(), HasSubstr("rasputin_tls_folder_refused{flag=\"etcd-tls\"} 1"));
  Write("ca.crt", TestAuthority().authority().certificate_pem());
  EXPECT_TRUE(Reload());
  EXPECT_THAT(registry_->Render(), HasSubstr("rasputin_tls_folder_refused{flag=\"etcd-tls\"} 0"));
}

TEST_F(KeyspaceTlsTest, TheCertificateOfAClientReplacesNone) {
  ASSERT_EQ(Load(), "");
  CopyPair(authority_.UserFolder("anna"), "tls");
  EXPECT_FALSE(Reload());
  EXPECT_THAT(Load(), HasSubstr("is not meant for a server"));
}

TEST_F(KeyspaceTlsTest, AnExpiredCertificateStartsButReplacesNone) {
  CopyPair(authority_.NodeFolder({"a"}, TestAuthority::Expired()), "server");
  ASSERT_EQ(Load(), "");
  EXPECT_LT(tls_->Expiries().at(folder_ + "/server.crt"), now_);
  EXPECT_THAT(registry_->Render(), HasSubstr("rasputin_tls_expires_soon{flag=\"etcd-tls\"} 1"));
  CopyPair(authority_.NodeFolder(), "server");
  EXPECT_TRUE(Reload());
  EXPECT_THAT(registry_->Render(), HasSubstr("rasputin_tls_expires_soon{flag=\"etcd-tls\"} 0"));
  CopyPair(authority_.NodeFolder({"a"}, TestAuthority::Expired()), "server");
  EXPECT_FALSE(Reload());
}

}  // namespace
}  // namespace rasputin::server
