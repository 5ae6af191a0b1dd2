// Reads back what the writer has encoded. tests/etcd gives such files to real etcd.

#include "api/etcd_snapshot/snapshot_writer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/etcd_snapshot/snapshot_reader.h"
#include "etcd/auth.pb.h"

namespace rasputin::api::etcd {
namespace {

using testing::ElementsAre;
using testing::Pair;

class WrittenSnapshot : public testing::Test {
 protected:
  void AddKey(const std::string& name, int64_t revision, int64_t lease, size_t value_bytes = 1) {
    keyspace::v1::Key key;
    key.set_key(name);
    key.set_create_revision(revision);
    key.set_mod_revision(revision);
    key.set_version(1);
    key.set_value(std::string(value_bytes, 'v'));
    key.set_lease(lease);
    writer_.AddKey(key.SerializeAsString());
  }

  void WriteAndOpen() {
    const std::string path = testing::TempDir() + "/written";
    std::ofstream file(path);
    while (!writer_.done()) {
      const absl::StatusOr<std::string> piece = writer_.NextPiece();
      ASSERT_TRUE(piece.ok()) << piece.status();
      ASSERT_LE(piece->size(), SnapshotWriter::kPieceBytesMax);
      ASSERT_TRUE(piece->empty() || writer_.done() == (writer_.remaining_bytes() == 0));
      file << *piece;
    }
    file.close();
    auto reader = SnapshotReader::Open(path, {});
    ASSERT_TRUE(reader.ok()) << reader.status();
    reader_ = *std::move(reader);
  }

  std::map<int64_t, uint64_t> TtlsMs() {
    std::map<int64_t, uint64_t> ttls;
    const auto take = [&](const keyspace::v1::Lease& lease) {
      ttls[lease.id()] = lease.ttl_ms();
      return absl::OkStatus();
    };
    EXPECT_TRUE(reader_->ReadLeases(take).ok());
    return ttls;
  }

  UnlinkedFile scratch_{testing::TempDir(), ""};
  SnapshotWriter writer_{&scratch_};
  std::unique_ptr<SnapshotReader> reader_;
};

TEST_F(WrittenSnapshot, HasMoreKeysThanFitIntoMemory) {
  constexpr uint64_t kKeys = 3000;
  uint64_t bytes = 0;
  for (uint64_t i = 0; i < kKeys; ++i) {
    const size_t value_bytes = i == 5 ? 3 << 20 : i * 7 % 12'000;
    AddKey(std::to_string(10'000 + i), static_cast<int64_t>(2 + i * 37 % 1000), 0, value_bytes);
    bytes += 5 + value_bytes;
  }
  writer_.Seal(5000);
  ASSERT_NO_FATAL_FAILURE(WriteAndOpen());
  EXPECT_EQ(reader_->contents().keys, kKeys);
  EXPECT_EQ(reader_->contents().bytes, bytes);
  EXPECT_EQ(reader_->contents().revision, 5000u);
  EXPECT_GT(scratch_.size(), 0u);
  EXPECT_LE(scratch_.size(), SnapshotWriter::ScratchBytes(kKeys, bytes, 0));
}

TEST_F(WrittenSnapshot, GivesAKeyWhoseLeaseHasEndedTheShortestOne) {
  AddKey("a", 2, -5);
  AddKey("b", 3, 7);
  writer_.AddLease(-5, 60);
  writer_.AddLease(9, 30);
  writer_.Seal(3);
  ASSERT_NO_FATAL_FAILURE(WriteAndOpen());
  EXPECT_THAT(TtlsMs(), ElementsAre(Pair(-5, 60'000), Pair(7, 1000), Pair(9, 30'000)));
  EXPECT_EQ(reader_->contents().keys, 2u);
  EXPECT_EQ(scratch_.size(), 0u);
}

TEST_F(WrittenSnapshot, HasUsersAndRolesWhichComeBackInParts) {
  authpb::User user;
  for (int i = 300; i > 0; --i) {
    user.set_name(std::to_string(i));
    writer_.AddUser(user.SerializeAsString());
  }
  authpb::Role role;
  role.set_name("root");
  writer_.AddRole(role.SerializeAsString());
  writer_.EnableAuthentication();
  writer_.Seal(1);
  ASSERT_NO_FATAL_FAILURE(WriteAndOpen());
  std::vector<std::vector<int>> parts;
  const auto take = [&](const keyspace::v1::Users& part) {
    parts.push_back({part.roles_size(), part.users_size(), part.enabled() ? 1 : 0});
    return absl::OkStatus();
  };
  ASSERT_TRUE(reader_->ReadUsers(take).ok());
  EXPECT_THAT(parts, ElementsAre(ElementsAre(1, 255, 0), ElementsAre(0, 45, 1)));
}

}  // namespace
}  // namespace rasputin::api::etcd
