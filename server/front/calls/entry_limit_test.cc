// Tests where the limit lies [T-114]. tests/system/bounds floods every list of every call.

#include "server/front/calls/entry_limit.h"

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {
namespace {

constexpr char kCreationPath[] = "/rasputin.admin.v1.CollectionService/CreateCollection";

absl::Cord CreationWithLevels(uint64_t levels) {
  admin::v1::CreateCollectionRequest request;
  request.set_name("orders");
  for (uint64_t i = 0; i < levels; ++i) request.mutable_options()->add_levels()->set_keep_ms(1);
  return absl::Cord(absl::string_view(request.SerializeAsString()));  // It has many chunks.
}

TEST(EntryLimit, CountsNestedListsButNotSingularFields) {
  const EntryLimit limit(kCreationPath);
  EXPECT_TRUE(limit.Check(CreationWithLevels(EntryLimit::kEntriesMax)).ok());
  const absl::Status refused = limit.Check(CreationWithLevels(EntryLimit::kEntriesMax + 1));
  EXPECT_TRUE(absl::IsInvalidArgument(refused));
  EXPECT_TRUE(absl::StrContains(refused.message(), "CollectionOptions.levels")) << refused;
}

TEST(EntryLimit, LeavesSmallGarbageToTheParser) {
  const EntryLimit limit(kCreationPath);
  EXPECT_TRUE(limit.Check(absl::Cord(std::string(2 * EntryLimit::kEntriesMax, '\xff'))).ok());
  EXPECT_FALSE(limit.Check(absl::Cord(std::string(3 * EntryLimit::kEntriesMax, '\xff'))).ok());
}

TEST(EntryLimit, AMethodWithoutADescriptorHasNone) {
  EXPECT_TRUE(EntryLimit("/no.Such/Method").Check(absl::Cord(std::string(1 << 20, '\xff'))).ok());
}

}  // namespace
}  // namespace rasputin::server
