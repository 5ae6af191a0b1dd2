// Reads the files of real etcd, files of unusual shapes, and bad ones.

#include "api/etcd_snapshot/snapshot_reader.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/etcd_snapshot/bolt_file.h"
#include "api/etcd_snapshot/bolt_format.h"
#include "api/wire/big_endian.h"
#include "etcd/auth.pb.h"

namespace rasputin::api::etcd {
namespace {

using testing::HasSubstr;
using Buckets = std::map<std::string, std::map<std::string, std::string>>;
using Keys = std::map<std::string, keyspace::v1::Key>;

std::string FileOfEtcd(const std::string& name) {
  std::ostringstream bytes;
  bytes << std::ifstream("api/etcd_snapshot/testdata/" + name).rdbuf();
  return bytes.str();
}

std::string InputPath() { return testing::TempDir() + "/input"; }

absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenBytes(const std::string& bytes,
                                                          bool needs_checksum = false) {
  std::ofstream(InputPath()) << bytes;
  SnapshotReader::Options options;
  options.needs_checksum = needs_checksum;
  options.scratch_folder = testing::TempDir();
  return SnapshotReader::Open(InputPath(), options);
}

std::string RefusalOf(const std::string& bytes) {
  return std::string(OpenBytes(bytes).status().message());
}

Keys KeysOf(SnapshotReader* reader) {
  Keys keys;
  const absl::Status status = reader->ReadKeys([&](const keyspace::v1::Key& key) {
    EXPECT_TRUE(keys.emplace(key.key(), key).second);
    return absl::OkStatus();
  });
  EXPECT_TRUE(status.ok()) << status;
  return keys;
}

std::string Describe(const keyspace::v1::Key& key) {
  return absl::StrCat(key.value(), " ", key.create_revision(), " ", key.mod_revision(), " ",
                      key.version(), " ", key.lease());
}

std::string At(uint64_t revision) { return BigEndian(revision, 8) + '_' + BigEndian(0, 8); }

std::string Put(const std::string& name, int64_t revision, int64_t lease = 0) {
  keyspace::v1::Key key;
  key.set_key(name);
  key.set_create_revision(revision);
  key.set_mod_revision(revision);
  key.set_version(1);
  key.set_value("v");
  key.set_lease(lease);
  return key.SerializeAsString();
}

std::string Encoded(const Buckets& buckets, uint64_t page_bytes = 4096) {
  std::string pages;
  BoltFile file(&pages, page_bytes);
  for (const auto& [name, entries] : buckets) {
    file.BeginBucket(name);
    for (const auto& [key, value] : entries) file.Put(key, value);
  }
  const std::string first = file.Finish();
  return first + pages;
}

std::string Database(Buckets buckets, uint64_t page_bytes = 4096) {
  for (const char* name : {"auth", "authRoles", "authUsers", "key", "lease", "meta"}) buckets[name];
  return Encoded(buckets, page_bytes);
}

void SetNumber(std::string* file, uint64_t offset, int bytes, uint64_t number) {
  for (int i = 0; i < bytes; ++i) (*file)[offset + i] = static_cast<char>(number >> (8 * i));
}

// `offset` counts from the magic number.
void SetMetaField(std::string* file, uint64_t page, uint64_t offset, uint64_t number) {
  const uint64_t meta = page * 4096 + bolt::kHeaderBytes;
  SetNumber(file, meta + offset, 8, number);
  SetNumber(file, meta + 56, 8, bolt::MetaChecksum(file->substr(meta, 56)));
}

void ExpectKeysOfScript(SnapshotReader* reader) {
  std::vector<keyspace::v1::Lease> leases;
  const auto take = [&](const keyspace::v1::Lease& lease) {
    leases.push_back(lease);
    return absl::OkStatus();
  };
  ASSERT_TRUE(reader->ReadLeases(take).ok());
  ASSERT_EQ(leases.size(), 1u);
  EXPECT_EQ(leases[0].ttl_ms(), 3'600'000u);
  Keys keys = KeysOf(reader);
  EXPECT_EQ(keys.size(), 104u);
  EXPECT_EQ(Describe(keys["twice"]), "new 2 3 2 0");
  EXPECT_EQ(Describe(keys["leased"]), absl::StrCat("value 6 6 1 ", leases[0].id()));
  EXPECT_EQ(Describe(keys["freed"]), "free 7 8 2 0");
  EXPECT_EQ(Describe(keys["large"]), std::string(20'000, '0') + " 11 11 1 0");
  for (int i = 101; i < 200; ++i) {
    EXPECT_EQ(Describe(keys[absl::StrCat("many/", i)]), "value 12 12 1 0");
  }
  EXPECT_EQ(Describe(keys["many/200"]), "again 14 14 1 0");
}

void ExpectUsersOfScript(SnapshotReader* reader) {
  keyspace::v1::Users all;
  const auto take = [&](const keyspace::v1::Users& part) {
    all.MergeFrom(part);
    return absl::OkStatus();
  };
  ASSERT_TRUE(reader->ReadUsers(take).ok());
  EXPECT_TRUE(all.enabled());
  ASSERT_EQ(all.users_size(), 2);
  authpb::User root;
  ASSERT_TRUE(root.ParseFromString(all.users(1)));
  EXPECT_THAT(root.password(), testing::StartsWith("$2a$04$"));
  authpb::Role reader_role;
  ASSERT_TRUE(reader_role.ParseFromString(all.roles().at(0)));
  EXPECT_EQ(reader_role.keypermission().at(0).range_end(), "many0");
}

TEST(SnapshotReader, YieldsTheLastStateOfEachVersionOfEtcd) {
  for (const std::string version : {"3.4", "3.5", "3.6", "3.7"}) {
    for (const bool is_snapshot : {true, false}) {
      const std::string name = version + (is_snapshot ? ".snapshot" : ".db");
      SCOPED_TRACE(name);
      const auto reader = OpenBytes(FileOfEtcd(name), is_snapshot);
      ASSERT_TRUE(reader.ok()) << reader.status();
      const SnapshotReader::Contents& contents = (*reader)->contents();
      EXPECT_EQ(absl::StrCat(contents.revision, " ", contents.keys, " ", contents.key_bytes_max,
                             " ", contents.pair_bytes_max, " ", contents.orphaned_keys, " ",
                             contents.leases, " ", contents.users, " ", contents.roles),
                "15 104 8 20005 0 1 2 2");
      EXPECT_EQ(contents.has_checksum, is_snapshot);
      ExpectKeysOfScript(reader->get());
      ExpectUsersOfScript(reader->get());
    }
  }
}

TEST(SnapshotReader, ReadsOnlyTheUsersOfAnUnlinkedFile) {
  std::ofstream(InputPath()) << FileOfEtcd("3.7.snapshot");
  SnapshotReader::Options options;
  options.descriptor = open(InputPath().c_str(), O_RDONLY);
  options.skips_keys = true;
  unlink(InputPath().c_str());
  const auto reader = SnapshotReader::Open("download", options);
  close(options.descriptor);
  ASSERT_TRUE(reader.ok()) << reader.status();
  EXPECT_GT((*reader)->contents().auth_revision, 1u);
  EXPECT_TRUE(KeysOf(reader->get()).empty());
  ExpectUsersOfScript(reader->get());
}

TEST(SnapshotReader, TakesPagesOfAnySize) {
  Buckets buckets;
  for (int i = 2; i < 5002; ++i) buckets["key"][At(i)] = Put(std::to_string(i % 3000), i);
  for (const uint64_t page_bytes : {512, 16 << 10, 64 << 10}) {
    const auto reader = OpenBytes(Database(buckets, page_bytes));
    ASSERT_TRUE(reader.ok()) << reader.status();
    Keys keys = KeysOf(reader->get());
    EXPECT_EQ(keys.size(), 3000u);
    EXPECT_EQ(keys["7"].mod_revision(), 3007);
  }
}

TEST(SnapshotReader, FindsARevisionAboveTheLastKey) {
  const std::pair<Buckets, uint64_t> cases[] = {
      {{}, 1},
      {{{"meta", {{"finishedCompactRev", At(9)}}}}, 9},
      {{{"meta", {{"finishedCompactRev", At(9)}, {"scheduledCompactRev", At(12)}}}}, 12},
      {{{"key", {{At(1000), ""}}}}, 1000},  // This is the trace of --bump-revision.
  };
  for (const auto& [buckets, revision] : cases) {
    const auto reader = OpenBytes(Database(buckets));
    ASSERT_TRUE(reader.ok()) << reader.status();
    EXPECT_EQ((*reader)->contents().revision, revision);
    EXPECT_EQ((*reader)->contents().keys, 0u);
  }
}

TEST(SnapshotReader, KeepsAKeyWhoseLeaseIsMissing) {
  const auto reader = OpenBytes(Database({{"key", {{At(2), Put("k", 2, /*lease=*/77)}}}}));
  ASSERT_TRUE(reader.ok()) << reader.status();
  EXPECT_EQ((*reader)->contents().orphaned_keys, 1u);
  EXPECT_EQ(Describe(KeysOf(reader->get())["k"]), "v 2 2 1 0");
}

TEST(SnapshotReader, FollowsTheMetaPageOfTheLaterTransaction) {
  for (const uint64_t later : {0, 1}) {
    std::string file = Database({{"key", {{At(2), Put("k", 2)}}}});
    SetMetaField(&file, later, /*transaction*/ 48, 9);
    SetMetaField(&file, 1 - later, /*root*/ 16, 2);
    EXPECT_EQ(RefusalOf(file), "");
    SetMetaField(&file, 1 - later, /*transaction*/ 48, 10);
    EXPECT_THAT(RefusalOf(file), HasSubstr("page 2 is neither a branch nor a leaf"));
  }
}

TEST(SnapshotReader, NamesTheCauseOfARefusal) {
  const std::string sound = FileOfEtcd("3.7.snapshot");
  const auto flipped = [&](size_t at) { return std::string(sound).replace(at, 1, 1, ~sound[at]); };
  const std::pair<std::string, const char*> cases[] = {
      {"", "is empty"},
      {"\x1f\x8b\x08", "`gunzip`"},
      {"PK\x03\x04", "`unzip`"},
      {"\x28\xb5\x2f\xfd", "`unzstd`"},
      {std::string(257, 'a') + "ustar" + std::string(250, ' ') + sound, "`tar -xf`"},
      {"Error: context deadline exceeded\n", "is not a snapshot of etcd"},
      {std::string(8192, '\0'), "is not a snapshot of etcd"},
      {Encoded({{"other", {}}}), "but not one of etcd"},
      {Encoded({{"key", {}}}), "lacks the bucket auth"},
      {sound.substr(0, 40), "is truncated"},
      {sound.substr(0, 5000), "is truncated"},
      {sound.substr(0, 3 * 4096), "is truncated: it has 12288 bytes"},
      {sound.substr(0, sound.size() - 1), "is truncated: it ends within its checksum"},
      {sound + "\n", "its size is that of neither"},
      {flipped(16), "its first meta page is invalid"},
      {flipped(4096 + 40), "its second meta page is invalid"},
      {flipped(30'000), "checksum does not match"},
      {Database({{"meta", {{"storageVersion", "3.8.0"}}}}), "has the format of etcd 3.8"},
      {Database({{"key", {{At(3), Put("k", 2)}}}}), "a key at byte"},
      {Database({{"key", {{"short", Put("k", 2)}}}}), "a key at byte"},
      {Database({{"lease", {{BigEndian(5, 8), "\x08\x06"}}}}), "a lease at byte"},
      {Database({{"authUsers", {{"a", "\x0a\x01z"}}}}), "a user at byte"},
      {Database({{"auth", {{"authEnabled", "\2"}}}}), "the switch of authentication"},
  };
  for (const auto& [bytes, cause] : cases) EXPECT_THAT(RefusalOf(bytes), HasSubstr(cause));
  EXPECT_THAT(OpenBytes(FileOfEtcd("3.4.db"), true).status().ToString(),
              HasSubstr("--skip-hash-check"));
  EXPECT_THAT(SnapshotReader::Open(testing::TempDir(), {}).status().ToString(),
              HasSubstr("is a folder"));
}

TEST(SnapshotReader, RefusesATreeWithACycleOrASharedPage) {
  Buckets buckets;
  for (int i = 2; i < 200; ++i) buckets["key"][At(i)] = Put("k", i);
  const std::string sound = Database(buckets);
  uint64_t branch = 3;
  while (sound.at(branch * 4096 + 8) != bolt::kBranch) ++branch;
  const uint64_t first_child = branch * 4096 + bolt::kHeaderBytes + 8;
  std::string file = sound;
  SetNumber(&file, first_child, 8, branch);
  EXPECT_THAT(RefusalOf(file), HasSubstr("is used more than once"));
  file = sound;
  file.replace(first_child + bolt::kElementBytes, 8, sound, first_child, 8);
  EXPECT_THAT(RefusalOf(file), HasSubstr("has keys out of order"));
}

TEST(SnapshotReader, NoticesThatTheFileHasChanged) {
  const auto reader = OpenBytes(FileOfEtcd("3.4.db"));
  ASSERT_TRUE(reader.ok()) << reader.status();
  std::ofstream(InputPath(), std::ios::app) << "more";
  const auto take = [](const keyspace::v1::Key&) { return absl::OkStatus(); };
  EXPECT_THAT((*reader)->ReadKeys(take).ToString(), HasSubstr("has changed while it was read"));
}

}  // namespace
}  // namespace rasputin::api::etcd
