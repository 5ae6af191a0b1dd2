// Tests which bases and files a window keeps.

#include "client/cli/archive/pruning.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "client/cli/archive/file_name.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

using Kind = FileName::Kind;
using Names = std::vector<std::string>;

std::string FileAt(uint64_t epoch_ms, Kind kind, uint64_t number = 0, uint64_t version_ms = 0) {
  return FileOfRun(FileName{VersionAtMs(epoch_ms), kind, number, VersionAtMs(version_ms)}.NewRun(),
                   0);
}

// Its bases began at 1, 2 and 3 s, and took 100 ms. The window is 1 s.
Manifest ThreeBases(uint64_t last_ms) {
  Manifest manifest;
  manifest.set_window_ms(1000);
  manifest.set_last_mark(VersionAtMs(last_ms));
  for (const uint64_t ms : {1000, 2000, 3000}) {
    Base& base = *manifest.add_bases();
    base.set_version(VersionAtMs(ms));
    base.set_usable_from(VersionAtMs(ms + 100));
    base.mutable_run()->set_name(FileName{base.version(), Kind::kBase}.NewRun());
    archive::v1::Run& run = *manifest.add_journals()->mutable_run();
    run.set_name(FileName{base.version(), Kind::kJournal}.NewRun());
    run.set_files(1);
  }
  return manifest;
}

TEST(Pruning, AShorterWindowWaitsForADayAndTheFormerOneCallsItOff) {
  Manifest manifest;
  const auto settle = [&](uint64_t window_ms, uint64_t now_ms) {
    manifest.set_last_mark(now_ms << 16);
    SettleWindow(window_ms, /*confirmed=*/false, now_ms << 16, &manifest);
    return manifest.window_ms();
  };
  manifest.set_window_ms(9);
  EXPECT_EQ(settle(1, 0), 9u);
  EXPECT_EQ(settle(9, 1), 9u);
  EXPECT_EQ(settle(1, kGraceMs), 9u);
  EXPECT_EQ(settle(1, 2 * kGraceMs - 1), 9u);
  EXPECT_EQ(settle(1, 2 * kGraceMs), 1u);
}

TEST(Pruning, KeepsTheWholeWindowByTheSlowerOfCheckpointAndClock) {
  struct Case {
    uint64_t last_ms, now_ms;
    int bases;
  };
  for (const Case& one : {Case{3099, 9000, 3}, {3100, 9000, 2}, {9000, 3099, 3}, {9000, 9000, 1}}) {
    Manifest manifest = ThreeBases(one.last_ms);
    EXPECT_EQ(ForgetBeforeWindow(VersionAtMs(one.now_ms), &manifest), one.bases < 3);
    EXPECT_EQ(manifest.bases_size(), one.bases);
    EXPECT_EQ(manifest.journals_size(), one.bases);
  }
}

TEST(Pruning, WantsABaseForAgeOrForChangesThatOutweighTheLast) {
  EXPECT_TRUE(IsBaseDue(ThreeBases(4000)));
  Manifest manifest = ThreeBases(3999);
  manifest.mutable_bases(2)->set_bytes(1 << 30);
  manifest.mutable_journals(1)->set_bytes(1 << 30);
  EXPECT_FALSE(IsBaseDue(manifest));
  manifest.mutable_journals(2)->set_bytes(1 << 30);
  EXPECT_TRUE(IsBaseDue(manifest));
}

TEST(Pruning, SparesForeignFilesAndThoseOfALivingReader) {
  const Names names = {"2.rows",
                       FileAt(1000, Kind::kBase),
                       FileAt(2000, Kind::kJournal),
                       FileAt(2000, Kind::kReader, 0, 5000),
                       FileAt(3000, Kind::kBase),
                       "MANIFEST",
                       "2.rows.old",
                       "1-base-notes.txt"};
  const Base oldest = ThreeBases(0).bases(2);
  EXPECT_EQ(FindExpired(names, oldest, VersionAtMs(5000)).names, Names(&names[0], &names[2]));
  EXPECT_EQ(FindExpired(names, oldest, VersionAtMs(5001)).names, Names(&names[0], &names[4]));
  Base legacy;
  legacy.set_version(VersionAtMs(1000));
  EXPECT_EQ(FindExpired(names, legacy, VersionAtMs(9000)).names, Names());
}

TEST(Pruning, TakesOnlyUnlistedFilesForOrphans) {
  Manifest manifest = ThreeBases(3500);
  manifest.add_collections()->set_complete_to(VersionAtMs(3500));
  manifest.set_next_number(2);  // Number 1 is retired.
  const std::string& journal = manifest.journals(2).run().name();
  const Names orphans = {FileAt(3400, Kind::kBase), FileOfRun(journal, 1),
                         FileAt(3000, Kind::kJournal), FileAt(3000, Kind::kPiece, 0, 3500),
                         FileAt(3000, Kind::kPiece, 2)};
  EXPECT_EQ(FindOrphans(orphans, manifest), orphans);
  EXPECT_EQ(FindOrphans({FileAt(3000, Kind::kBase), FileOfRun(journal, 0),
                         FileAt(3000, Kind::kPiece, 0, 3499), FileAt(3000, Kind::kPiece, 1),
                         FileAt(500, Kind::kBase), FileAt(1000, Kind::kReader), "2.rows", "RIGHTS"},
                        manifest),
            Names());
}

TEST(ListedIds, ShowACollectionThatCameAndWentSinceTheLastList) {
  Manifest manifest;
  EXPECT_FALSE((ListedIds{8, {2, 7}, {}}).HasGapSince(manifest));
  ListedIds{6, {2, 3, 5}, {5}}.NoteIn(&manifest);
  EXPECT_FALSE((ListedIds{6, {2, 5}, {}}).HasGapSince(manifest));
  EXPECT_FALSE((ListedIds{8, {2, 5, 6, 7}, {}}).HasGapSince(manifest));
  EXPECT_FALSE((ListedIds{0, {2, 5, 7}, {}}).HasGapSince(manifest));
  EXPECT_TRUE((ListedIds{7, {2, 3, 5}, {}}).HasGapSince(manifest));
  EXPECT_TRUE((ListedIds{8, {2, 3, 5, 7}, {}}).HasGapSince(manifest));
  EXPECT_TRUE((ListedIds{6, {2, 3}, {}}).HasGapSince(manifest));
  EXPECT_FALSE((ListedIds{1'000'007, {2, 5, 1'000'006}, {}}).HasGapSince(manifest));
  EXPECT_TRUE((ListedIds{1'000'007, {2, 5}, {}}).HasGapSince(manifest));
}

TEST(Pauses, TheOldestAreJoinedSoThatTheManifestStaysSmall) {
  Manifest manifest;
  for (uint64_t i = 0; i < 10'002; ++i) NotePause(10 * i + 1, 10 * i + 5, i == 0, &manifest);
  ASSERT_EQ(manifest.pauses_size(), 10'000);
  EXPECT_EQ(manifest.pauses(0).after(), 1u);
  EXPECT_EQ(manifest.pauses(0).until(), 25u);
  EXPECT_TRUE(manifest.pauses(0).lacks_collection());
}

}  // namespace

}  // namespace rasputin::client::backup
