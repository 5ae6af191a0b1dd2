// A table of ranges, what is decided about them, and the very words of it.

#include "range/load/split_decider.h"

#include <gtest/gtest.h>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kMiB = 1 << 20;

std::string Key(const std::string& user) { return CollectionPrefix(5) + user; }

KeySample Sample(const std::string& user, uint32_t left, uint32_t right, uint32_t across = 0,
                 uint32_t same = 0) {
  KeySample sample;
  sample.key = Key(user);
  sample.left = left;
  sample.right = right;
  sample.across = across;
  sample.same = same;
  return sample;
}

struct Case {
  Case() {
    descriptor.set_range_id(10);
    descriptor.set_generation(3);
    descriptor.set_collection_id(5);
    descriptor.set_start_key(Key("b"));
    descriptor.set_end_key(Key("y"));
    input.descriptor = &descriptor;
    input.size_bytes = 100 * kMiB;
    input.sustained = LoadRates();
    input.samples = &samples;
    input.middle = [this]() { return middle; };
    rules.requests_per_second = 2500;
    rules.cpu_millicores = 500;
    rules.read_bytes_per_second = 30 * kMiB;
    rules.written_bytes_per_second = 8 * kMiB;
    thresholds = ThresholdsInForce(rules, {});
  }
  SplitVerdict Decide() { return DecideSplit(input, thresholds, rules); }
  // 3,000 requests a second.
  void Busy() {
    input.sustained->reads = 2000;
    input.sustained->writes = 1000;
  }

  SplitRules rules;
  type::v1::SplitThresholds thresholds;
  RangeDescriptor descriptor;
  std::vector<KeySample> samples = {Sample("m", 480, 500, 20)};
  std::optional<std::string> middle = Key("k");
  SplitInput input;
};

void ExpectSplit(const SplitVerdict& verdict, const std::string& user_key,
                 const std::string& reason) {
  EXPECT_TRUE(verdict.split) << verdict.reason;
  EXPECT_EQ(verdict.split_key, Key(user_key));
  EXPECT_EQ(verdict.reason, reason);
}

void ExpectNone(const SplitVerdict& verdict, const std::string& reason) {
  EXPECT_FALSE(verdict.split);
  EXPECT_EQ(verdict.split_key, "");
  EXPECT_EQ(verdict.reason, reason);
}

constexpr char kBusy[] = "it serves 3,000 requests/s for 10 s, the threshold is 2,500/s";

TEST(SplitDecider, SplitsASmallQuietRangeWithManySeries) {
  Case c;
  c.input.series = 100'000;
  ExpectNone(c.Decide(), "");
  ++c.input.series;
  ExpectSplit(c.Decide(), "k",
              "it holds 100001 series, the threshold is 100000: split in the middle of its data");
}

TEST(SplitDecider, SaysNothingBelowAllThresholds) {
  Case c;
  ExpectNone(c.Decide(), "");
  c.input.sustained.reset();
  ExpectNone(c.Decide(), "");
}

TEST(SplitDecider, SplitsByLoadWhereItIsDivided) {
  Case c;
  c.Busy();
  ExpectSplit(c.Decide(), "m",
              std::string(kBusy) +
                  ": 48% of the requests lie left of the split, 50% right of it, 2% across");
}

TEST(SplitDecider, EachMeasureOfLoadHasItsThreshold) {
  const struct {
    double LoadRates::*measure;
    double just;
    double beyond;
    const char* cause;
  } cases[] = {
      {&LoadRates::reads, 2500, 2501,
       "it serves 2,501 requests/s for 10 s, the threshold is 2,500/s"},
      {&LoadRates::writes, 2500, 2600,
       "it serves 2,600 requests/s for 10 s, the threshold is 2,500/s"},
      {&LoadRates::cpu_cores, 0.5, 0.62, "it takes 0.62 cores for 10 s, the threshold is 0.50"},
      {&LoadRates::read_bytes, 30.0 * kMiB, 31.0 * kMiB,
       "it returns 31.0 MiB/s for 10 s, the threshold is 30.0 MiB/s"},
      {&LoadRates::written_bytes, 8.0 * kMiB, 8.5 * kMiB,
       "it is written 8.5 MiB/s for 10 s, the threshold is 8.0 MiB/s"},
  };
  for (const auto& measure : cases) {
    Case c;
    *c.input.sustained.*measure.measure = measure.just;
    ExpectNone(c.Decide(), "");
    *c.input.sustained.*measure.measure = measure.beyond;
    EXPECT_TRUE(c.Decide().split);
    EXPECT_EQ(c.Decide().reason.rfind(measure.cause, 0), 0u) << c.Decide().reason;
  }
}

TEST(SplitDecider, SplitsByLoadOnlyWhereSamplesSayHow) {
  const struct {
    std::vector<KeySample> samples;
    const char* reason;
  } cases[] = {
      {{}, "no sampled key has seen 100 requests yet"},
      {{Sample("m", 10, 20)}, "no sampled key has seen 100 requests yet"},
      {{Sample("m", 300, 300, 400)},
       "scans cross the sampled keys, half of them with 40% of the requests or more"},
      {{Sample("m", 300, 700)},
       "no sampled key divides the load, the best leaves 30% left and 70% right"},
  };
  for (const auto& samples : cases) {
    Case c;
    c.Busy();
    c.samples = samples.samples;
    ExpectNone(c.Decide(), std::string(kBusy) + ", but " + samples.reason);
  }
  Case c;
  c.Busy();
  c.input.samples = nullptr;
  EXPECT_FALSE(c.Decide().split);
}

TEST(SplitDecider, IsolatesAHotKeyInTwoStepsAndThenReportsIt) {
  Case c;
  c.Busy();
  c.samples = {Sample("m", 200, 800, 0, 710)};
  ExpectSplit(c.Decide(), "m",
              std::string(kBusy) +
                  ": 71% of the requests are for one key: what lies before it goes on without it");
  c.descriptor.set_start_key(Key("m"));
  ExpectSplit(c.Decide(), std::string("m\0", 2),
              std::string(kBusy) +
                  ": 71% of the requests are for one key: what lies behind it goes on without it");
  c.descriptor.set_end_key(Key(std::string("m\0", 2)));
  ExpectNone(c.Decide(),
             std::string(kBusy) +
                 ", but it is a hot key, alone in its range: no split spreads its load, spread its "
                 "requests over more keys, or read it less often");
}

TEST(SplitDecider, SplitsATailThatLeavesEnoughBehind) {
  Case c;
  c.Busy();
  c.samples = {Sample("s", 50, 950), Sample("t", 60, 940)};
  ExpectSplit(c.Decide(), "t",
              std::string(kBusy) +
                  ": 94% of the requests move on beyond the highest keys: the range is split "
                  "there; keys that do not grow in order would spread them");
  c.input.size_bytes = 51 * kMiB;
  ExpectNone(
      c.Decide(),
      std::string(kBusy) +
          ", but 94% of the requests move on beyond the highest keys: a split would follow "
          "them with 51.0 MiB left behind, less than 51.2 MiB; keys that do not grow in order "
          "would spread them");
}

TEST(SplitDecider, SplitsAHeadAlike) {
  Case c;
  c.Busy();
  c.samples = {Sample("s", 950, 50), Sample("t", 960, 40)};
  ExpectSplit(c.Decide(), "s",
              std::string(kBusy) +
                  ": 95% of the requests move on below the lowest keys: the range is split there; "
                  "keys that do not grow in order would spread them");
}

TEST(SplitDecider, SplitsBySizeInTheMiddle) {
  Case c;
  c.input.size_bytes = 256 * kMiB;
  ExpectSplit(c.Decide(), "k",
              "it holds 256.0 MiB, the threshold is 256.0 MiB: split in the middle of its data");
  c.middle = std::nullopt;
  ExpectNone(c.Decide(),
             "it holds 256.0 MiB, the threshold is 256.0 MiB, but no key divides its data");
  c.middle = Key("z");
  ExpectNone(c.Decide(),
             "it holds 256.0 MiB, the threshold is 256.0 MiB, but no key divides its data");
}

TEST(SplitDecider, SplitsBySizeWhereTheLoadCannotBeDivided) {
  Case c;
  c.Busy();
  c.input.size_bytes = 300 * kMiB;
  c.samples = {Sample("m", 300, 300, 400)};
  ExpectSplit(c.Decide(), "k",
              "it holds 300.0 MiB, the threshold is 256.0 MiB: split in the middle of its data");
}

TEST(SplitDecider, TriesOnceAMinute) {
  Case c;
  c.Busy();
  c.input.since_attempt = std::chrono::seconds(59);
  ExpectNone(c.Decide(), std::string(kBusy) +
                             ", but the last attempt was 59 s ago, the next one comes after 60 s");
  c.input.since_attempt = std::chrono::seconds(60);
  EXPECT_TRUE(c.Decide().split);
}

TEST(SplitDecider, SearchesForNoKeyWhereARangeHasToWait) {
  Case c;
  c.input.size_bytes = 256 * kMiB;
  c.input.must_wait = true;
  c.input.middle = []() -> std::optional<std::string> {
    ADD_FAILURE() << "a search costs a hundred questions";
    return std::nullopt;
  };
  ExpectNone(
      c.Decide(),
      "it holds 256.0 MiB, the threshold is 256.0 MiB, but it waits: as many splits are under "
      "way on this store as may be at a time");
}

TEST(SplitDecider, SaysThatTheSizeIsExceededWithoutASearchForAKey) {
  Case c;
  c.input.size_bytes = 256 * kMiB;
  c.input.middle = nullptr;
  ExpectNone(c.Decide(), "it holds 256.0 MiB, the threshold is 256.0 MiB");
}

TEST(SplitDecider, LeavesRangesAloneWithWhichSomethingIsUnderWay) {
  Case c;
  c.Busy();
  c.descriptor.mutable_merge()->set_right_range_id(11);
  ExpectNone(c.Decide(),
             std::string(kBusy) + ", but a merge with its right neighbour is under way");
  c.descriptor.clear_merge();
  c.descriptor.mutable_frozen_by()->set_left_range_id(9);
  ExpectNone(c.Decide(),
             std::string(kBusy) + ", but it is frozen for a merge with its left neighbour");
  c.descriptor.clear_frozen_by();
  auto* replica = c.descriptor.add_replicas();
  replica->set_replica_id(1);
  replica->set_store_id(1);
  replica->set_role(type::v1::REPLICA_ROLE_OUTGOING);
  ExpectNone(c.Decide(), std::string(kBusy) + ", but its members are being changed");
  c.descriptor.set_dropped(true);
  ExpectNone(c.Decide(), std::string(kBusy) + ", but its collection was dropped");
}

TEST(SplitDecider, NeverSplitsTheMetaRange) {
  Case c;
  c.Busy();
  c.descriptor.set_range_id(kMetaRangeId);
  ExpectNone(c.Decide(), "");
}

TEST(SplitDecider, NeverProposesAnIllegalKey) {
  Case c;
  c.Busy();
  for (const char* key : {"a", "b", "y", "z"}) {
    for (const std::vector<KeySample>& samples : {std::vector<KeySample>{Sample(key, 500, 500)},
                                                  {Sample(key, 0, 1000, 0, 900)},
                                                  {Sample(key, 0, 1000)},
                                                  {Sample(key, 1000, 0)}}) {
      c.samples = samples;
      const SplitVerdict verdict = c.Decide();
      if (verdict.split) {
        EXPECT_TRUE(ValidateSplit(c.descriptor, verdict.split_key, 5).ok()) << verdict.reason;
      }
    }
  }
}

// The only busy range of a relievable store, with default flags.
struct ReliefCase : Case {
  ReliefCase() {
    thresholds = ThresholdsInForce(SplitRules(), {});
    Busy();
    input.recent = input.sustained;
    input.store_share = 1;
    input.strain = &strain;
  }
  StoreStrain strain = {true, true, "there is room"};
};

TEST(SplitDecider, ByDefaultSplitsOnlyForRelief) {
  ReliefCase c;
  ExpectSplit(c.Decide(), "m",
              "it serves 3,000 requests/s, there is room: 48% of the requests lie left of the "
              "split, 50% right of it, 2% across");
  c.strain = {true, false, "there is no room"};
  ExpectNone(c.Decide(), "it serves 3,000 requests/s, but there is no room");
  c.thresholds.set_requests_per_second(2500);
  EXPECT_TRUE(c.Decide().split) << "a threshold that is set needs no room";
  EXPECT_FALSE(c.Decide().for_relief);
}

TEST(SplitDecider, AThresholdOfProcessorTimeReplacesRelief) {
  ReliefCase c;
  c.thresholds.set_cpu_millicores(5000);
  ExpectNone(c.Decide(), "");
}

TEST(SplitDecider, DoesNotSplitWhereNoReliefWouldFollow) {
  const auto expect_refusal = [](KeySample sample, double share, const char* words) {
    ReliefCase c;
    c.samples = {sample};
    c.input.store_share = share;
    EXPECT_FALSE(c.Decide().split) << words;
    EXPECT_NE(c.Decide().reason.find(words), std::string::npos) << c.Decide().reason;
  };
  expect_refusal(Sample("m", 500, 500), 0.2, "moved whole");
  expect_refusal(Sample("m", 50, 950, 0, 900), 1, "one hot key");
  expect_refusal(Sample("m", 0, 1000), 1, "move along the keys");
  expect_refusal(Sample("m", 200, 200, 600), 1, "scans cross");
}

TEST(SplitDecider, AdvisesNoMachinesAgainstAHotKey) {
  ReliefCase c;
  c.strain = {true, false, "add machines"};
  c.input.hottest.emplace().set_share(0.9);
  const std::string blame =
      "it serves 3,000 requests/s, but 90% of them are for one hot key, which no split divides and "
      "`rasputin top` names; ";
  ExpectNone(c.Decide(),
             blame + "cache it, read it with a staleness, or spread copies over more keys");
  c.input.store_share = 0.2;
  ExpectNone(c.Decide(), "it serves 3,000 requests/s, but add machines");
  // A key that is longer than the samples looks like a tail, and one of transactions like scans.
  c.input.store_share = 1;
  c.strain.relievable = true;
  c.input.hottest->set_write_share(1);
  for (const KeySample& sample : {Sample("m", 0, 1000), Sample("m", 200, 200, 600)}) {
    c.samples = {sample};
    ExpectNone(c.Decide(),
               blame + "spread its writes over more keys, and change a counter with adds");
  }
}

TEST(SplitDecider, ATypeRoundsTheKeyOfASplitByLoad) {
  Case c;
  c.Busy();
  c.input.round = [](const std::string&) { return Key("l"); };
  EXPECT_EQ(c.Decide().split_key, Key("l"));
  c.input.round = [](const std::string&) { return Key("b"); };
  EXPECT_FALSE(c.Decide().split);
  c.input.size_bytes = 300 * kMiB;
  EXPECT_EQ(c.Decide().split_key, Key("k"));
}

TEST(SplitDecider, AHotItemIsOnlyPartedFromOtherLoad) {
  Case c;
  c.Busy();
  c.input.round = [](const std::string& key) { return key; };
  c.samples = {{Key("m"), 0, 1000, 0, 1000}};
  ExpectNone(c.Decide(), std::string(kBusy) +
                             ", but 100% of the requests are for one partition, object or series, "
                             "which no split divides; spread them over more partitions or names");
  c.samples = {
      {Key("m"), 0, 1000, 0, 680}, {Key("t"), 900, 100, 0, 100}, {Key("p"), 680, 320, 0, 220}};
  EXPECT_EQ(c.Decide().split_key, Key("p"));
  c.samples = {{Key("m"), 320, 680, 0, 680}};
  EXPECT_EQ(c.Decide().split_key, Key("m"));
}

TEST(SplitDecider, LeavesAKeyspaceWholeAtAnySizeAndLoad) {
  Case c;
  c.Busy();
  c.input.size_bytes = 60'000 * kMiB;
  EXPECT_TRUE(c.Decide().split);
  c.descriptor.set_collection_type(type::v1::COLLECTION_TYPE_ETCD);
  ExpectNone(c.Decide(), "");
}

}  // namespace
}  // namespace rasputin::range
