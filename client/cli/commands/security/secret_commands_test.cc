// Tests the commands on a cluster's secret, and which credential the program chooses.

#include <sys/stat.h>
#include <unistd.h>

#include <sstream>
#include <string>
#include <vector>

#include "api/identity/cluster_secret.h"
#include "api/identity/pem.h"
#include "api/identity/secret_file.h"
#include "api/identity/testing/test_authority.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/program.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::client {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class SecretCommandsTest : public ::testing::Test {
 protected:
  // Returns the exit code, and keeps all output in `said_`.
  int Type(const std::vector<std::string>& arguments) {
    std::istringstream in;
    std::ostringstream out;
    const int code = RunProgram(arguments, "", {&in, &out, &out}, defaults_);
    said_ = out.str();
    return code;
  }
  // Returns the complaint of a command that calls no node, because it lacks --yes.
  std::string ComplaintWith(std::vector<std::string> flags) {
    flags.insert(flags.end(), {"collection", "drop", "orders"});
    EXPECT_EQ(Type(flags), kWrongUsage) << said_;
    return said_;
  }

  const std::string folder_ = api::TestAuthority().PublicFolder();
  const std::string path_ = folder_ + "/secret";
  CredentialDefaults defaults_;
  std::string said_;
};

TEST_F(SecretCommandsTest, CreateNeitherShowsNorOverwritesASecret) {
  ASSERT_EQ(Type({"secret", "create", path_}), kDone) << said_;
  const std::string text = api::ReadSecretFile(path_).value();
  EXPECT_THAT(said_, Not(HasSubstr(text.substr(0, 8))));
  EXPECT_EQ(Type({"secret", "create", path_}), kRefused);
  EXPECT_EQ(api::ReadSecretFile(path_).value(), text);
  EXPECT_EQ(Type({"secret", "create", "-"}), kWrongUsage);
  EXPECT_EQ(Type({"secret", "create", folder_ + "/missing/secret"}), kRefused);
}

TEST_F(SecretCommandsTest, RotateChangesTheTargetOfALinkAndKeepsItsMode) {
  ASSERT_TRUE(api::ReplaceFile(path_, api::ClusterSecret::NewText(), 0600).ok());
  defaults_.machine_secret_file = folder_ + "/link";
  ASSERT_EQ(symlink("secret", defaults_.machine_secret_file.c_str()), 0);
  EXPECT_EQ(Type({"secret", "rotate", "finish"}), kRefused);
  EXPECT_EQ(Type({"secret", "rotate", "again"}), kWrongUsage);
  for (const char* step : {"add", "switch"}) {
    EXPECT_EQ(Type({"secret", "rotate", step}), kDone) << said_;
    const std::string text = api::ReadSecretFile(path_).value();
    EXPECT_EQ(Type({"secret", "rotate", step}), kDone) << said_;
    EXPECT_EQ(api::ReadSecretFile(path_).value(), text);
    EXPECT_EQ(Type({"secret", "ca", "--secret-file", path_}), kDone);
    EXPECT_EQ(api::ParseCertificates(said_).value().size(), 2u);
  }
  EXPECT_EQ(Type({"secret", "rotate", "finish"}), kDone) << said_;
  EXPECT_EQ(api::ClusterSecret::Read(path_).value().fingerprints().size(), 1u);
  struct stat info = {};
  ASSERT_EQ(stat(path_.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600u);
}

// Each file is unusable, so the complaint shows which one was chosen.
TEST_F(SecretCommandsTest, AFlagWinsOverAVariableAndCertificatesOverASecret) {
  const std::string flag = "--secret-file=" + folder_ + "/flag";
  defaults_.machine_secret_file = path_;
  EXPECT_THAT(ComplaintWith({}), HasSubstr("--yes"));
  ASSERT_TRUE(api::ReplaceFile(path_, "", 0600).ok());
  EXPECT_THAT(ComplaintWith({}), HasSubstr("/secret holds no secret"));
  EXPECT_THAT(ComplaintWith({"--secret-file="}), HasSubstr("--yes"));
  EXPECT_THAT(ComplaintWith({"--certs-dir="}), HasSubstr("--yes"));
  EXPECT_THAT(ComplaintWith({"--token-file=token"}), HasSubstr("never sent in plaintext"));
  defaults_.secret_file = "";
  EXPECT_THAT(ComplaintWith({}), HasSubstr("--yes"));
  defaults_.secret_file = folder_ + "/variable";
  EXPECT_THAT(ComplaintWith({}), HasSubstr("/variable does not exist"));
  defaults_.certs_dir = folder_ + "/certs";
  EXPECT_THAT(ComplaintWith({}), HasSubstr("/certs/ca.crt does not exist"));
  EXPECT_THAT(ComplaintWith({flag}), HasSubstr("/flag does not exist"));
  EXPECT_THAT(ComplaintWith({flag, "--certs-dir", folder_}), HasSubstr("--yes"));
}

}  // namespace
}  // namespace rasputin::client
