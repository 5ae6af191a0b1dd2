// Writers that share a folder without knowing of each other, and files of the index that get lost.

#include "client/cli/archive/publisher.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/storage/folder.h"
#include "gtest/gtest.h"

namespace rasputin::client::backup {
namespace {

// Works like a server of S3 that ignores conditions, and runs a function before one write.
class UnconditionalFolder : public storage::Folder {
 public:
  using Folder::Folder;

  absl::Status Swap(const std::string& name, const std::optional<std::string>& /*expected*/,
                    absl::string_view bytes) override {
    if (writes_until_pause-- == 0) during_pause();
    return Write(name, bytes);
  }

  std::atomic<int> writes_until_pause = -1;
  std::function<void()> during_pause;
};

class PublisherTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(archive_.Lock().ok());
    ASSERT_TRUE(archive_.Remove(archive_.List().value()).ok());
  }

  static Manifest ManifestAt(uint64_t checkpoint) {
    Manifest manifest;
    manifest.add_bases();
    manifest.set_last_mark(checkpoint);
    manifest.mutable_tail()->add_pieces()->set_encoded(Tail());
    return manifest;
  }
  static const std::string& Tail() {
    static const auto* const tail = new std::string(RandomBytes(100'000));
    return *tail;
  }

  std::unique_ptr<Publisher> Start() {
    return std::make_unique<Publisher>(&archive_, ReadIndex(&archive_).value());
  }
  uint64_t LastCheckpoint() { return ReadManifest(&archive_).value().last_mark(); }
  std::vector<std::string> Commits() { return archive_.List(kCommitPrefix).value(); }

  const std::string path_ = testing::TempDir() + "/published";
  Archive archive_{std::make_unique<storage::Folder>(path_), {}};
};

TEST_F(PublisherTest, APausedWriterFailsWhetherItsNextNumberIsTakenOrRemovedAgain) {
  for (const bool successor_ends : {false, true}) {
    const auto first = Start();
    ASSERT_TRUE(first->Publish(ManifestAt(1)).ok());
    auto second = Start();
    ASSERT_TRUE(second->Publish(ManifestAt(2)).ok());
    if (successor_ends) second.reset();
    for (int attempt = 0; attempt < 2; ++attempt) EXPECT_FALSE(first->Publish(ManifestAt(3)).ok());
    EXPECT_EQ(LastCheckpoint(), 2u);
  }
}

TEST_F(PublisherTest, AWriterThatIsPausedBeforeAnyWriteUndoesNothingWithoutConditionalWrites) {
  for (int writes = 0; writes < 5; ++writes) {
    for (const bool successor_ends : {false, true}) {
      SetUp();
      auto* const folder = new UnconditionalFolder(path_);
      Archive paused(std::unique_ptr<storage::Storage>(folder), {});
      std::unique_ptr<Publisher> second;
      folder->writes_until_pause = writes;
      folder->during_pause = [&] {
        second = Start();
        EXPECT_TRUE(second->Publish(ManifestAt(100)).ok());
        if (successor_ends) second.reset();
      };
      Publisher first(&paused, Index());
      uint64_t checkpoint = 1;
      while (checkpoint < 10 && first.Publish(ManifestAt(checkpoint)).ok()) ++checkpoint;
      EXPECT_LE(checkpoint, std::max(writes, 1)) << writes;
      EXPECT_EQ(LastCheckpoint(), 100u) << writes;
      EXPECT_TRUE(successor_ends || second->Publish(ManifestAt(101)).ok()) << writes;
    }
  }
}

TEST_F(PublisherTest, AClaimAloneStopsTheWriterAndHidesNoManifest) {
  const auto first = Start();
  ASSERT_TRUE(first->Publish(ManifestAt(1)).ok());
  const uint64_t next = ReadIndex(&archive_).value().last_number + 1;
  ASSERT_TRUE(archive_.Put(NameOfClaim(next, "rival"), "").ok());
  EXPECT_EQ(LastCheckpoint(), 1u);
  EXPECT_FALSE(first->Publish(ManifestAt(2)).ok());
  EXPECT_TRUE(Start()->Publish(ManifestAt(3)).ok());
  EXPECT_EQ(LastCheckpoint(), 3u);
}

TEST_F(PublisherTest, OfWritersThatClaimTogetherTheLastInTheListGoesOn) {
  for (const char rival : {'\xff', '\0'}) {
    const auto writer = Start();
    const uint64_t next = ReadIndex(&archive_).value().last_number + 1;
    ASSERT_TRUE(archive_.Put(NameOfClaim(next, std::string(8, rival)), "").ok());
    EXPECT_EQ(writer->Publish(ManifestAt(1)).ok(), rival == 0);
  }
}

TEST_F(PublisherTest, TheFirstManifestReplacesOneOfAnEarlierFormat) {
  ASSERT_TRUE(archive_.storage()->Write(kManifestName, "rasputin-backup 5\n").ok());
  Publisher writer(&archive_, Index());
  ASSERT_TRUE(writer.Publish(ManifestAt(2)).ok());
  EXPECT_FALSE(HasEarlierFormat(archive_.ReadBytes(kManifestName).value()));
  EXPECT_EQ(LastCheckpoint(), 2u);
}

TEST(BackupFormat, HasCommitsFromSixOn) {
  EXPECT_TRUE(HasEarlierFormat("rasputin-backup 5\n"));
  EXPECT_FALSE(HasEarlierFormat("rasputin-backup 6\n"));
  EXPECT_FALSE(HasEarlierFormat("\xef\xbb\xbfrasputin-backup 7\r\n"));
}

TEST_F(PublisherTest, CommitsStayFewAndSmall) {
  const auto writer = Start();
  for (uint64_t checkpoint = 1; checkpoint <= 250; ++checkpoint)
    ASSERT_TRUE(writer->Publish(ManifestAt(checkpoint)).ok());
  EXPECT_EQ(LastCheckpoint(), 250u);
  const std::vector<std::string> names = Commits();
  EXPECT_LT(names.size(), 205u);
  EXPECT_LE(std::count_if(names.begin(), names.end(),
                          [this](const std::string& name) {
                            return archive_.ReadBytes(name).value_or("").size() > 500;
                          }),
            2);
}

TEST_F(PublisherTest, TheLastCommitAndTheCopyStandInForEachOther) {
  for (const uint64_t checkpoint : {1, 2}) {
    ASSERT_TRUE(Start()->Publish(ManifestAt(checkpoint)).ok());
    ASSERT_EQ(Commits().size(), 1u);
    const std::string name = checkpoint == 1 ? kManifestName : Commits()[0];
    ASSERT_TRUE(archive_.storage()->Write(name, "changed").ok());
    EXPECT_TRUE(absl::IsDataLoss(ReadIndex(&archive_).value().spare));
    EXPECT_EQ(LastCheckpoint(), checkpoint);
    ASSERT_TRUE(archive_.Remove({name}).ok());
    EXPECT_EQ(LastCheckpoint(), checkpoint);
  }
}

TEST_F(PublisherTest, TheCopyStandsInForAFollowersCommitsOnlyAfterItsEnd) {
  for (const bool ends : {true, false}) {
    const auto writer = Start();
    Manifest manifest = ManifestAt(1);
    manifest.set_is_followed(true);
    ASSERT_TRUE(writer->Publish(manifest).ok());
    if (ends) {
      ASSERT_TRUE(writer->End().ok());
    }
    ASSERT_TRUE(archive_.Remove(Commits()).ok());
    EXPECT_EQ(ReadIndex(&archive_).value().damage.ok(), ends);
  }
}

TEST_F(PublisherTest, ALostPatchIsDamageAndLeavesTheEarlierRestorePoints) {
  const auto writer = Start();
  Manifest manifest = ManifestAt(0);
  for (uint64_t checkpoint = 1; checkpoint <= 3; ++checkpoint) {
    manifest.set_last_mark(checkpoint);
    manifest.mutable_tail()->add_pieces()->set_encoded(RandomBytes(1000));
    ASSERT_TRUE(writer->Publish(manifest).ok());
  }
  const std::vector<std::string> names = Commits();
  ASSERT_TRUE(archive_.Remove({names.begin() + 2, names.end() - 1}).ok());
  EXPECT_TRUE(absl::IsDataLoss(ReadIndex(&archive_).value().damage));
  EXPECT_EQ(LastCheckpoint(), 1u);
}

}  // namespace

}  // namespace rasputin::client::backup
