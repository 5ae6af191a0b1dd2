// Tests which names of a hosts file bypass the resolver.

#include "api/route/hosts/shared_aliases.h"

#include <string>

#include "absl/strings/str_join.h"
#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

std::string Ips(const char* host, const char* file) {
  return absl::StrJoin(IpsWithSharedAlias(host, file), " ");
}

TEST(SharedAliases, AHostKeepsOnlyItsOwnAddresses) {
  EXPECT_EQ(Ips("n2", "10.0.0.1 n1 db\n10.0.0.2 n2 db\n"), "10.0.0.2");
  EXPECT_EQ(Ips("n2", "10.0.0.1 db\n10.0.0.2 db\n10.0.0.2 n2"), "10.0.0.2");
  EXPECT_EQ(Ips("N2", " 10.0.0.1\tDB\r\n::2 n2 db#\r\n10.0.0.2 n2\r\n::2 N2"), "::2 10.0.0.2");
}

TEST(SharedAliases, AllOtherNamesAreLeftToTheResolver) {
  EXPECT_EQ(Ips("db", "10.0.0.1 n1 db\n10.0.0.2 n2 db\n"), "");
  EXPECT_EQ(Ips("n", "10.0.0.1 n1 db\n10.0.0.2 n2 db\n"), "");
  EXPECT_EQ(Ips("n2", "10.0.0.1 n1 # db\n10.0.0.2 n2 db\nnonsense db"), "");
  EXPECT_EQ(Ips("localhost", "127.0.0.1 localhost\n::1 localhost ip6-localhost\n"), "");
}

}  // namespace
}  // namespace rasputin::api
