// Tests rollback_detector.h and incarnation_history.h on bare logs, with messages that the test
// carries.

#include "range/leases/rollback_detector.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "consensus/log/testing/memory_directory.h"
#include "range/testing/listed_nodes.h"

namespace rasputin::range {
namespace {

using consensus::lease::LeaseMessage;
using consensus::log::MemoryDirectory;
using Standing = RollbackDetector::Standing;

// A process of one of the stores 1 to 3.
struct Life final : Transport {
  explicit Life(uint64_t id) : id(id) { StartOn(MemoryDirectory()); }
  void Send(StoreId, std::vector<consensus::Message> messages) override {
    sent = std::move(messages);
  }

  void StartOn(const MemoryDirectory& copy) {
    static uint64_t starts = 0;
    detector.reset();
    log.reset();
    disk = copy.Clone();
    consensus::log::Recovered recovered;
    log = *consensus::log::SharedLog::Open({id, 16 << 10, 0}, disk.get(), &recovered);
    notes_found = recovered.notes.size();
    storage::v1::StoreManifest manifest;
    manifest.set_store_id(id.value());
    StoreOptions options;
    options.seed = ++starts;
    detector = std::make_unique<RollbackDetector>(options, manifest, recovered, log.get(), this,
                                                  ClockReading());
    detector->SetPeers({StoreId(id.value() % 3 + 1), StoreId((id.value() + 1) % 3 + 1)});
    Write();
  }
  void Restart() { StartOn(*disk); }
  void Write() {
    detector->Save();
    log->AppendDiskProbe();
    while (auto job = log->TakeWrite()) {
      ASSERT_TRUE(log->Execute(job.get()).ok());
      log->FinishWrite(std::move(job));
    }
  }
  void WaitForALease() {
    for (int i = 0; i < 20; ++i) detector->Tick(now += std::chrono::milliseconds(100));
  }
  LeaseMessage MessageTo(const Life& to) {
    LeaseMessage message{id, to.id, {}};
    detector->AddStamp(&message);
    return message;
  }
  // Returns whether a message of a group gets through.
  bool Reaches(Life& to) {
    consensus::Message message;
    message.from_store = id;
    detector->Send(to.id, {message});
    to.detector->Admit(&sent);
    return !std::exchange(sent, {}).empty();
  }
  bool IsCondemned() { return absl::IsDataLoss(detector->Run(now)); }

  const StoreId id;
  consensus::Instant now;
  size_t notes_found = 0;
  std::vector<consensus::Message> sent;
  std::unique_ptr<MemoryDirectory> disk;
  std::unique_ptr<consensus::log::SharedLog> log;
  std::unique_ptr<RollbackDetector> detector;
};

void Meet(Life& a, Life& b) {
  for (int round = 0; round < 2; ++round) {
    b.detector->Admit(a.MessageTo(b));
    a.detector->Admit(b.MessageTo(a));
    a.Write();
    b.Write();
  }
}

class RollbackDetectorTest : public testing::Test {
 protected:
  RollbackDetectorTest() { MeetAll(); }
  void MeetAll() {
    Meet(one, two);
    Meet(one, three);
    Meet(two, three);
  }
  Life one{1};
  Life two{2};
  Life three{3};
};

TEST_F(RollbackDetectorTest, ARestartedStoreIsSilentUntilAllPeersHaveAnswered) {
  three.Restart();
  Meet(one, three);
  EXPECT_FALSE(three.Reaches(one) || one.Reaches(three));
  Meet(two, three);
  EXPECT_TRUE(three.Reaches(one) && one.Reaches(three) && two.Reaches(one));
}

class ClonesTest : public RollbackDetectorTest {
 protected:
  ClonesTest() {
    clone_of_one.StartOn(*one.disk);
    clone_of_two.StartOn(*two.disk);
    clone_of_one.WaitForALease();
    clone_of_two.WaitForALease();
    Meet(clone_of_one, clone_of_two);
    MeetAll();
    MeetAll();
  }
  Life clone_of_one{1};
  Life clone_of_two{2};
};

TEST_F(ClonesTest, NeitherACloneNorAStoreThatHasJoinedItCondemnsAnOriginal) {
  Life joined{4};
  Meet(joined, clone_of_one);
  for (Life* stranger : {&clone_of_one, &joined}) {
    Meet(*stranger, two);
    EXPECT_FALSE(two.IsCondemned() || stranger->Reaches(two));
  }
  EXPECT_TRUE(two.Reaches(three));
}

TEST_F(ClonesTest, ACloneProlongsAProbationOnlyUntilHalfOfThePeersHaveAnswered) {
  const auto wait_beside_clone = [this] {
    for (int i = 0; i < 40; ++i) {
      two.detector->Admit(clone_of_one.MessageTo(two));
      clone_of_one.detector->Admit(two.MessageTo(clone_of_one));
      two.detector->Tick(two.now += std::chrono::milliseconds(100));
    }
    return two.detector->standing();
  };
  two.Restart();
  EXPECT_EQ(wait_beside_clone(), Standing::kOnProbation);
  Meet(two, three);
  EXPECT_EQ(wait_beside_clone(), Standing::kSound);
}

TEST_F(RollbackDetectorTest, ProbationEndsWithTimeButNotWithAPauseOrAnOldAnswer) {
  three.Restart();
  one.detector->Admit(three.MessageTo(one));
  const LeaseMessage old = one.MessageTo(three);
  three.Restart();
  three.detector->Admit(old);
  Meet(two, three);
  three.detector->Tick(three.now);
  three.detector->Tick(three.now += std::chrono::hours(1));
  EXPECT_EQ(three.detector->standing(), Standing::kOnProbation);
  three.WaitForALease();
  EXPECT_TRUE(three.Reaches(two));
}

TEST_F(RollbackDetectorTest, ASiblingThatWentBackTooDoesNotEndAProbation) {
  const auto copy_of_two = two.disk->Clone();
  const auto copy_of_three = three.disk->Clone();
  three.Write();
  MeetAll();
  two.StartOn(*copy_of_two);
  three.StartOn(*copy_of_three);
  three.detector->SetSiblings(Siblings(three.id, ListNodes({{1}, {2, 3}})));
  three.detector->SetPeers({two.id});
  Meet(two, three);
  EXPECT_EQ(three.detector->standing(), Standing::kOnProbation);
  Meet(one, three);
  EXPECT_TRUE(three.IsCondemned());
}

TEST_F(RollbackDetectorTest, OneForgottenWriteIsFoundHoweverFarTheCopyHasRun) {
  const auto copy = three.disk->Clone();
  three.Write();
  ASSERT_TRUE(three.Reaches(one));
  for (int i = 0; i < 2000; ++i) one.Write();  // The cleaner has to move the notes.
  ASSERT_GT(one.log->stats().segments_recycled, 0u);
  one.Restart();
  one.WaitForALease();
  three.StartOn(*copy);
  for (int i = 1; i < kIncarnationsKept; ++i) three.Restart();
  three.WaitForALease();
  EXPECT_FALSE(three.Reaches(one));
  EXPECT_EQ(one.detector->DescribeRefusal().find("store 3 went back in time, so"), 0u);
  Meet(one, three);
  EXPECT_TRUE(three.IsCondemned());
  EXPECT_FALSE(one.IsCondemned());
}

TEST_F(RollbackDetectorTest, ManyUnseenRestartsAndLateMessagesRaiseNoAlarm) {
  three.Restart();
  const LeaseMessage late = three.MessageTo(one);
  for (int i = 0; i < 2 * kIncarnationsKept; ++i) three.Restart();
  MeetAll();
  EXPECT_TRUE(three.Reaches(one));
  EXPECT_FALSE(one.detector->Admit(late));
  EXPECT_EQ(one.detector->DescribeRefusal(), "");
  EXPECT_TRUE(one.Reaches(three));
}

TEST_F(RollbackDetectorTest, ACloneOfARunningStoreDoesNotHarmTheOriginal) {
  Life clone(3);
  clone.StartOn(*three.disk);
  Meet(one, three);
  Meet(two, clone);
  Meet(one, clone);
  EXPECT_TRUE(clone.IsCondemned());
  MeetAll();
  EXPECT_TRUE(three.Reaches(one) && three.Reaches(two) && one.Reaches(two));
  EXPECT_EQ(one.detector->DescribeRefusal(), "");
}

TEST_F(RollbackDetectorTest, APausedStoreEndsIfItsCloneHasTakenOver) {
  Life clone(3);
  clone.StartOn(*three.disk);
  Meet(one, clone);
  Meet(two, clone);
  three.Write();
  EXPECT_FALSE(three.Reaches(two));
  Meet(two, three);
  EXPECT_TRUE(three.IsCondemned());
  EXPECT_TRUE(clone.Reaches(one) && clone.Reaches(two));
}

TEST_F(RollbackDetectorTest, AMachineThatWentBackWithItsMemoryIsTold) {
  LeaseMessage forgotten = three.MessageTo(one);
  forgotten.stamp.sequence += 100;
  ASSERT_TRUE(one.detector->Admit(forgotten));
  Meet(three, one);
  EXPECT_TRUE(three.IsCondemned());
}

TEST_F(RollbackDetectorTest, StoresThatBelievedDifferentCopiesRefuseEachOther) {
  const auto copy = three.disk->Clone();
  Meet(one, three);
  three.StartOn(*copy);
  three.WaitForALease();
  Meet(two, three);
  EXPECT_FALSE(two.Reaches(one) || one.Reaches(two));
  EXPECT_NE(one.detector->DescribeRefusal().find("stores 1 and 2 may hold"), std::string::npos);
  EXPECT_FALSE(one.IsCondemned() || two.IsCondemned());
  Life four(4);
  Meet(two, four);
  EXPECT_FALSE(four.Reaches(one));
}

TEST(WitnessUpgrade, KnowsACopyFromBeforeTheStoreWroteLineages) {
  Life one(1);
  Life two(2);
  Meet(one, two);
  two.StartOn(MemoryDirectory());
  EXPECT_EQ(two.notes_found, 0u);
  EXPECT_FALSE(two.Reaches(one));
  Meet(one, two);
  EXPECT_TRUE(two.IsCondemned());
}

TEST(WitnessOfStrangers, ExposesACopyFromBeforeItJoinedButNoSoundStore) {
  Life founder(1);
  const auto alone = founder.disk->Clone();
  Life joiner(2);
  Meet(founder, joiner);
  Meet(founder, joiner);
  joiner.detector->OnDisconnected(founder.id);
  founder.detector->HearUnknownStore(joiner.MessageTo(founder));
  EXPECT_FALSE(founder.IsCondemned());
  founder.StartOn(*alone);
  founder.detector->HearUnknownStore(joiner.MessageTo(founder));
  EXPECT_TRUE(founder.IsCondemned());
}

}  // namespace
}  // namespace rasputin::range
