// Tests that a fingerprint depends on its parts, and not on how a Cord holds them.

#include "kv/format/fingerprint.h"

#include <string>

#include "absl/strings/cord.h"
#include "gtest/gtest.h"

namespace rasputin::kv {
namespace {

TEST(Fingerprint, IsTheSameInAnyChunks) {
  const std::string bytes = std::string(3000, 'a') + std::string(3000, 'b');
  absl::Cord cord(bytes.substr(0, 3000));
  cord.Append(absl::Cord(bytes.substr(3000)));
  ASSERT_FALSE(cord.TryFlat().has_value());
  EXPECT_EQ(Fingerprint().Add(CordBytes(cord), {10, 5000}).value(),
            Fingerprint().Add(bytes.substr(10, 5000)).value());
}

TEST(Fingerprint, SeesWhereItsPartsEnd) {
  EXPECT_NE(Fingerprint().Add("ab").Add("c").value(), Fingerprint().Add("a").Add("bc").value());
  EXPECT_NE(Fingerprint().Add("").Add("a").value(), Fingerprint().Add("a").Add("").value());
  EXPECT_NE(Fingerprint().value(), 0u);
}

// Replicas of all versions must store the same number.
TEST(Fingerprint, NeverChanges) {
  EXPECT_EQ(Fingerprint().Add("key").Add("value").Add(uint64_t{7}).value(), 0x10b3d83bu);
}

}  // namespace
}  // namespace rasputin::kv
