// Damages the snapshot files of etcd, mostly behind a checksum that is made right again.
//
// A file is either refused at once, or yields exactly what the reader has announced, in a form that
// a load takes.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "api/etcd_snapshot/bolt_format.h"
#include "api/etcd_snapshot/sha256.h"
#include "api/etcd_snapshot/snapshot_reader.h"
#include "tests/system/fuzz/inputs.h"
#include "tests/system/fuzz/trial.h"

namespace rasputin::fuzz {
namespace {

using api::etcd::Sha256;
using api::etcd::SnapshotReader;

constexpr uint64_t kPageBytes = 4096;

// Returns the databases of real etcd, without their checksums.
std::vector<std::string> DatabasesOfEtcd() {
  const char* const given = std::getenv("FUZZ_SNAPSHOTS");
  const std::string folder = given != nullptr ? given : "api/etcd_snapshot/testdata";
  std::vector<std::string> databases;
  for (const std::string version : {"3.4", "3.5", "3.6", "3.7"}) {
    std::ostringstream bytes;
    bytes << std::ifstream(folder + "/" + version + ".snapshot").rdbuf();
    databases.push_back(bytes.str().substr(0, bytes.str().size() - Sha256::kBytes));
  }
  return databases;
}

void SetLittleEndian(uint64_t number, uint64_t offset, uint64_t bytes, std::string* file) {
  for (uint64_t i = 0; i < bytes; ++i) (*file)[offset + i] = static_cast<char>(number >> (8 * i));
}

// Keeps the size. Headers and tables lie at the front of a page, so places there are likelier.
void DamagePage(Random* random, std::string* file) {
  const uint64_t pages = file->size() / kPageBytes;
  const uint64_t page = (*random)() % pages * kPageBytes;
  const uint64_t at =
      page + (*random)() % std::min(uint64_t{32} << (*random)() % 8, kPageBytes - 64);
  const uint64_t width = uint64_t{1} << (*random)() % 4;
  switch ((*random)() % 5) {
    case 0:
      return SetLittleEndian((*random)() % (pages + 2), at / width * width, width, file);
    case 1:
      return SetLittleEndian((uint64_t{1} << (*random)() % 64) - (*random)() % 3,
                             at / width * width, width, file);
    case 2:
      // The page keeps its number, like one that a later transaction has used again.
      file->replace(page + 8, kPageBytes - 8,
                    file->substr((*random)() % pages * kPageBytes + 8, kPageBytes - 8));
      return;
    case 3:
      (*file)[at] = static_cast<char>((*file)[at] ^ 1 << (*random)() % 8);
      return;
    default:
      std::string part = Mutated(random, file->substr(at, 64));
      part.resize(64);
      file->replace(at, 64, part);
  }
}

std::string DamagedSnapshot(Random* random, std::string file) {
  for (uint64_t n = 1 + (*random)() % 4; n > 0; --n) DamagePage(random, &file);
  if ((*random)() % 8 != 0) {
    for (const uint64_t meta : {uint64_t{16}, kPageBytes + 16}) {
      SetLittleEndian(api::etcd::bolt::MetaChecksum(file.substr(meta, 56)), meta + 56, 8, &file);
    }
  }
  if ((*random)() % 16 == 0) file.resize((*random)() % file.size() / 512 * 512);
  // Without a checksum, the reader goes the same way in less time.
  if ((*random)() % 4 == 0) {
    Sha256 hash;
    hash.Add(file);
    file += hash.Take();
  }
  return (*random)() % 16 == 0 ? Mutated(random, std::move(file)) : file;
}

void ExpectWhatWasAnnounced(SnapshotReader* reader) {
  const SnapshotReader::Contents& contents = reader->contents();
  std::set<int64_t> leases = {0};
  absl::Status status = reader->ReadLeases([&](const keyspace::v1::Lease& lease) {
    EXPECT_TRUE(leases.insert(lease.id()).second && lease.ttl_ms() > 0);
    return absl::OkStatus();
  });
  std::set<std::string> keys;
  uint64_t bytes = 0;
  status.Update(reader->ReadKeys([&](const keyspace::v1::Key& key) {
    EXPECT_TRUE(!key.key().empty() && keys.insert(key.key()).second);
    EXPECT_TRUE(key.version() > 0 && key.create_revision() > 0 &&
                key.create_revision() <= key.mod_revision() &&
                static_cast<uint64_t>(key.mod_revision()) <= contents.revision);
    EXPECT_EQ(leases.count(key.lease()), 1u);
    bytes += key.key().size() + key.value().size();
    return absl::OkStatus();
  }));
  uint64_t users_and_roles = 0;
  status.Update(reader->ReadUsers([&](const keyspace::v1::Users& part) {
    users_and_roles += static_cast<uint64_t>(part.users_size() + part.roles_size());
    return absl::OkStatus();
  }));
  ASSERT_TRUE(status.ok()) << status;
  ASSERT_EQ(leases.size() - 1, contents.leases);
  ASSERT_EQ(keys.size(), contents.keys);
  ASSERT_EQ(bytes, contents.bytes);
  ASSERT_EQ(users_and_roles, contents.users + contents.roles);
}

TEST(FuzzSnapshotsOfEtcd, AreRefusedAtOnceOrReadToTheEnd) {
  const std::vector<std::string> databases = DatabasesOfEtcd();
  ASSERT_GT(databases[0].size(), 2 * kPageBytes);
  const std::string path = testing::TempDir() + "/damaged";
  SnapshotReader::Options options;
  options.needs_checksum = false;
  options.scratch_folder = testing::TempDir();
  options.descriptor = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  TryInputs({"snapshots of etcd", 1, 10'000}, [&](Random* random, uint64_t run, bool* accepted) {
    const std::string file = DamagedSnapshot(random, databases[run % databases.size()]);
    const auto size = static_cast<ssize_t>(file.size());
    ASSERT_EQ(pwrite(options.descriptor, file.data(), file.size(), 0), size);
    ASSERT_EQ(ftruncate(options.descriptor, size), 0);
    const auto reader = SnapshotReader::Open(path, options);
    *accepted = reader.ok();
    if (reader.ok()) return ExpectWhatWasAnnounced(reader->get());
    ASSERT_EQ(reader.status().message().substr(0, 9), "the file ") << reader.status();
  });
  close(options.descriptor);
}

}  // namespace
}  // namespace rasputin::fuzz
