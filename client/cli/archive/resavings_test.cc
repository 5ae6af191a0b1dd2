// Key files that are not ASCII, as editors save them.

#include "client/cli/archive/resavings.h"

#include <string>
#include <vector>

#include "client/cli/archive/codec.h"
#include "gtest/gtest.h"

namespace rasputin::client::backup {
namespace {

TEST(Resavings, EachFormOfAKeyOpensTheBackupOfEachOther) {
  const std::string rest(32, 'x');
  std::string wide = "\xff\xfe\xac\x20";
  for (const char one : "\xfc" + rest + "\r\n") wide += {one, '\0'};
  const std::vector<std::string> files = {
      "€ü" + rest, "€ü" + rest + "\n", "\xef\xbb\xbf€ü" + rest + "\r\n", "\x80\xfc" + rest, wide};
  for (const std::string& first : files) {
    const Codec writer = Codec::WithKey(first).value();
    for (const std::string& second : files) {
      Codec reader = Codec::WithKey(second).value();
      EXPECT_TRUE(reader.Adopt(writer.Fingerprint()).ok());
      EXPECT_EQ(reader.Decode("name", writer.Encode("name", "text")), "text");
    }
    EXPECT_FALSE(Codec::WithKey("€ö" + rest).value().Adopt(writer.Fingerprint()).ok());
  }
}

}  // namespace

}  // namespace rasputin::client::backup
