// See slow_links_run.h.

#include "tests/sim/slow_links_run.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "tests/sim/cluster.h"

namespace rasputin::sim {
namespace {

class SlowLinksRun final : private Interceptor {
 public:
  explicit SlowLinksRun(uint64_t seed)
      : story_(static_cast<Story>(seed % kStories)), cluster_(OptionsOf(seed)) {}

  std::string Go() {
    cluster_.Start();
    cluster_.RunFor(5 * kSecond);
    GatherLeaders();
    if (story_ == Story::kRead || story_ == Story::kCopy) {
      Await(kLeader, server::Rpc::kKvSet, SetOf("a", kValueBytes), /*hops=*/1);
    }
    if (story_ == Story::kRelay) cluster_.network().CutBoth(kLeader, kFollower);
    cluster_.RunFor(3 * kSecond);
    WriteBeside();
    cluster_.RunFor(3 * kSecond);
    Judge();
    const auto& violation = cluster_.checkers().violation();
    return violation ? absl::StrCat(violation->guarantee, ": ", violation->details) : "";
  }

 private:
  enum class Story : uint8_t { kWrite, kRelay, kLosses, kRead, kCopy };
  static constexpr uint64_t kStories = 5;
  static constexpr uint64_t kValueBytes = 3 << 20;
  static constexpr int kLeader = 0;
  static constexpr int kFollower = 2;
  static constexpr int kOutsider = 3;  // It has no replica of the two ranges.
  static constexpr uint64_t kLargeRange = 2;
  static constexpr uint64_t kOtherRange = 3;

  static ClusterOptions OptionsOf(uint64_t seed) {
    ClusterOptions options;
    options.seed = seed;
    options.stores = 4;
    options.idle_ranges = 1;
    options.front_ends = true;
    options.sample_interval = kSecond;
    // The value needs three to six seconds for a hop.
    options.link.bytes_per_second = Random(seed).Fork(78).Between(500'000, 1'000'000);
    return options;
  }

  void Violate(const std::string& what) { cluster_.checkers().Report("Slow Links", what); }
  RealTime now() { return cluster_.scheduler().now(); }
  RealTime HopTime() const {
    return static_cast<RealTime>(kValueBytes * kSecond / cluster_.options().link.bytes_per_second);
  }
  uint64_t Elections() const {
    return cluster_.checkers().ElectionsOf(range::RangeId(kLargeRange)) +
           cluster_.checkers().ElectionsOf(range::RangeId(kOtherRange));
  }

  void GatherLeaders() {
    for (const uint64_t id : {kLargeRange, kOtherRange}) {
      const range::RangeId range(id);
      const int leader = cluster_.LeadingNode(range);
      if (leader > kLeader) cluster_.node(leader).TransferLease(range, range::StoreId(kLeader + 1));
      cluster_.RunFor(kSecond);
      if (cluster_.ServingNode(range) != kLeader) Violate("a range does not get its leader");
    }
  }

  kv::v1::SetRequest SetOf(const std::string& key, uint64_t value_bytes) {
    kv::v1::SetRequest set;
    set.set_key(key);
    set.set_value(std::string(value_bytes, 'v'));
    set.mutable_request_id()->set_client_id(78);
    set.mutable_request_id()->set_sequence(++sequence_);
    set.mutable_request_id()->set_issued_at_ms(cluster_.node(kLeader).clock()->At(now()).wall_us /
                                               1000);
    return set;
  }

  // Writes to the other range for ever, over the same links as the story.
  void WriteBeside() {
    const auto answered = [this](const FrontAnswer& answer) {
      if (answer.result.code == absl::StatusCode::kOk) {
        longest_wait_ = std::max(longest_wait_, now() - std::exchange(written_at_, now()));
      }
      cluster_.scheduler().After(100 * kMillisecond, "beside", 0, [this] { WriteBeside(); });
    };
    cluster_.node(kFollower).Call(server::Rpc::kKvSet,
                                  absl::Cord(SetOf("z100", 10).SerializeAsString()), 10 * kSecond,
                                  answered);
  }

  // Makes a call in which the value crosses `hops` links, one after the other.
  void Await(int node, server::Rpc method, const google::protobuf::Message& request, int hops) {
    const auto result = std::make_shared<std::optional<server::CallResult>>();
    const RealTime limit = now() + hops * HopTime() * 11 / 10 + 3 * kSecond;
    cluster_.node(node).Call(method, absl::Cord(request.SerializeAsString()), 60 * kSecond,
                             [result](FrontAnswer answer) { *result = std::move(answer.result); });
    while (!result->has_value() && now() < limit) cluster_.RunFor(10 * kMillisecond);
    if (!result->has_value()) return Violate("a call takes longer than its bytes need");
    if ((*result)->code != absl::StatusCode::kOk) Violate("a call fails: " + (*result)->message);
  }

  // Returns how often the value has to cross a link.
  uint64_t TellStory() {
    if (story_ == Story::kRead) {
      kv::v1::GetRequest get;
      get.set_key("a");
      Await(kFollower, server::Rpc::kKvGet, get, /*hops=*/1);
      return 1;
    }
    if (story_ == Story::kCopy) {
      admin::v1::ChangeReplicasRequest change;
      change.set_range_id(kLargeRange);
      change.set_add_store_id(kOutsider + 1);
      Await(kLeader, server::Rpc::kClusterChangeReplicas, change, /*hops=*/1);
      return 1;
    }
    if (story_ == Story::kLosses) {
      cluster_.set_interceptor(this);
      cluster_.set_forward_listener([this](int, const server::ForwardRequest& request) {
        const bool is_lost =
            request.payload.body.size() >= kValueBytes && !std::exchange(lost_request_, true);
        return is_lost ? 3600 * kSecond : 0;
      });
    }
    Await(kFollower, server::Rpc::kKvSet, SetOf("a", kValueBytes), story_ == Story::kRelay ? 3 : 2);
    return 3;
  }

  void Judge() {
    const uint64_t bytes_before = cluster_.network().stats().bytes;
    const uint64_t elections_before = Elections();
    written_at_ = now();
    longest_wait_ = 0;
    const uint64_t needed = TellStory() * kValueBytes;
    cluster_.RunFor(HopTime());  // Copies may still be waiting.
    const uint64_t carried = cluster_.network().stats().bytes - bytes_before;
    if (carried < needed || carried > needed + kValueBytes / 4) {
      Violate(absl::StrCat("the links have carried ", carried, " bytes for ", needed, " needed"));
    }
    const RealTime wait = std::max(longest_wait_, now() - written_at_);
    if (wait >= 2 * kSecond) {
      Violate(absl::StrCat("another range takes no write for ", wait / kMillisecond, " ms"));
    }
    if (Elections() != elections_before) Violate("a slow link has cost a leader");
    if (story_ == Story::kLosses && (!lost_request_ || lost_appends_.size() != 2)) {
      Violate("the losses have not happened");
    }
  }

  // Loses the first large append to each follower.
  bool Holds(int, int to, const consensus::Message& message) override {
    const auto* append = std::get_if<consensus::AppendRequest>(&message.body);
    const auto is_large = [](const auto& entry) { return entry.payload.size() >= kValueBytes; };
    return append != nullptr &&
           std::any_of(append->entries.begin(), append->entries.end(), is_large) &&
           lost_appends_.insert(to).second;
  }
  bool Loses(int, int, const consensus::lease::LeaseMessage&) override { return false; }
  void OnEvent(int, const consensus::Event&) override {}

  const Story story_;
  Cluster cluster_;
  uint64_t sequence_ = 0;
  RealTime written_at_ = 0;  // The other range has last taken a write then.
  RealTime longest_wait_ = 0;
  bool lost_request_ = false;
  std::set<int> lost_appends_;
};

}  // namespace

std::string RunSlowLinks(uint64_t seed) { return SlowLinksRun(seed).Go(); }

}  // namespace rasputin::sim
