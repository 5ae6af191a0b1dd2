// See stage.h.

#include "tests/sim/collections/stage.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "kv/format/key.h"
#include "kv/range_state/range_snapshot.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::sim::collections {

namespace {

// How a loser should run again depends on when its commit arrives, and is no part of the outcome.
std::string WithoutAdvice(Rpc method, const absl::Cord& answer) {
  if (method != Rpc::kTxnCommit) return std::string(answer);
  txn::v1::CommitResponse response;
  CHECK(response.ParseFromString(std::string(answer)));
  response.clear_queue();
  response.clear_too_slow();
  return response.SerializeAsString();
}

// After the faults, a write that fails so often keeps its unknown outcome.
constexpr int kLastAttempts = 12;

bool MayPass(const Reply& reply) {
  if (reply.reason == v1::ERROR_REASON_SESSION_EXPIRED) return false;
  return reply.unknown || reply.code == absl::StatusCode::kUnavailable ||
         reply.code == absl::StatusCode::kDeadlineExceeded ||
         reply.code == absl::StatusCode::kResourceExhausted;
}

Reply Left() { return {{absl::StatusCode::kCancelled, "the client has left", {}, {}}, {}}; }

}  // namespace

struct Stage::OpenWrite {
  Rpc method;
  std::unique_ptr<Message> request;
  Replied replied;
  Replied again;
  std::optional<absl::Cord> answer;
  int under_way = 0;
  int last_attempts = 0;
  bool maybe_executed = false;
};

int64_t Stage::Setting(const std::string& name, int64_t low, int64_t high) {
  Random own(cluster.options().seed);
  for (const char letter : name) own = own.Fork(letter);
  const auto chosen = load.settings.find(name);
  const int64_t value = chosen == load.settings.end() ? own.Between(low, high)
                                                      : std::clamp(chosen->second, low, high);
  if (value > low) raised_settings.insert(name);
  return value;
}

void Stage::Hit(const std::string& situation, uint64_t times) {
  const auto found = situations.find(situation);
  CHECK(found != situations.end()) << "no workload lists the situation: " << situation;
  found->second += times;
}

type::v1::RequestId Stage::NewRequestId() {
  type::v1::RequestId id;
  id.set_client_id(++last_client_id_);
  id.set_sequence(1);
  id.set_issued_at_ms(clocks.TrueMs());
  return id;
}

void Stage::Write(Rpc method, const Message& request, Replied replied, Replied again) {
  const auto write = std::make_shared<OpenWrite>();
  write->method = method;
  write->request.reset(request.New());
  write->request->CopyFrom(request);
  write->replied = std::move(replied);
  write->again = std::move(again);
  write->under_way = 1;
  ++open_writes;
  Attempt(write);
  if (ending || !random.Chance(load.repeated)) return;
  ++write->under_way;
  After(random.ExponentialNs(random.Chance(0.5) ? kMillisecond : 100 * kMillisecond),
        [this, write] { Attempt(write); });
}

void Stage::Attempt(const std::shared_ptr<OpenWrite>& write) {
  if (ending) ++write->last_attempts;
  Call(write->method, *write->request,
       [this, write](const Reply& reply) { OnAttempt(write, reply); });
}

void Stage::OnAttempt(const std::shared_ptr<OpenWrite>& write, Reply reply) {
  write->maybe_executed = write->maybe_executed || reply.unknown;
  const bool given_up = !reply.ok() && !write->answer && write->under_way == 1;
  if (given_up && write->maybe_executed && MayPass(reply) && write->last_attempts < kLastAttempts) {
    return After(random.Between(1, 200) * kMillisecond, [this, write] { Attempt(write); });
  }
  if (--write->under_way == 0) --open_writes;
  if (given_up) {
    reply.unknown = write->maybe_executed;
    return write->replied(reply);
  }
  if (!reply.ok()) return;
  if (!write->answer) {
    write->answer = reply.body;
    return write->replied(reply);
  }
  ++totals["writes answered twice"];
  if (write->again != nullptr) return write->again(reply);
  if (WithoutAdvice(write->method, reply.body) != WithoutAdvice(write->method, *write->answer))
    Violate("Exactly Once", absl::StrCat("two answers differ for ", write->request->GetTypeName(),
                                         " ", api::MessageText(*write->request)));
}

std::shared_ptr<Stage::OpenStream> Stage::Stream(Rpc method, const Message& request,
                                                 std::function<bool(const absl::Cord&)> page,
                                                 Replied ended, RealTime duration_max) {
  const auto stream = std::make_shared<OpenStream>();
  stream->node = &cluster.node(SomeNode());
  stream->kills = stream->node->counters().kills;
  stream->until = now() + duration_max;
  stream->ended = std::move(ended);
  if (!stream->node->alive()) {
    End(stream.get(), Left());
    return stream;
  }
  stream->page = [this, weak = std::weak_ptr(stream), page = std::move(page),
                  slow = random.Chance(0.3)](const absl::Cord& bytes) {
    const std::shared_ptr<OpenStream> own = weak.lock();
    cluster.scheduler().Hash(std::string(bytes));
    // The page comes within a turn of the node, where the client could not make its next call.
    After(0, [this, own, page, bytes] {
      if (own->ended != nullptr && !page(bytes)) End(own.get(), Left());
    });
    if (!slow || ending || random.Chance(0.7)) return true;
    After(random.ExponentialNs(100 * kMillisecond), [own] {
      own->page_waits = false;
      own->resumed = true;
      own->node->WakeStreams();
    });
    return false;
  };
  if (cluster.scheduler().trace()) {
    cluster.scheduler().Note(absl::StrCat("stream at store ", stream->node->number() + 1, " ",
                                          request.GetTypeName(), " ", api::MessageText(request)));
  }
  const auto answered = [this, stream](FrontAnswer answer) {
    After(0, [this, stream, reply = ReplyOf(std::move(answer))] { End(stream.get(), reply); });
  };
  stream->node->Call(method, absl::Cord(request.SerializeAsString()), 3600 * kSecond, answered,
                     nullptr, stream, keyspace);
  Tend(stream);
  return stream;
}

void Stage::Send(OpenStream* stream, const Message& message) {
  CHECK(!stream->input.ended);
  if (cluster.scheduler().trace()) {
    cluster.scheduler().Note(absl::StrCat("a stream at store ", stream->node->number() + 1,
                                          " sends ", api::MessageText(message)));
  }
  stream->input.messages.emplace_back(message.SerializeAsString());
  stream->resumed = true;
  stream->node->WakeStreams();
}

void Stage::Tend(const std::shared_ptr<OpenStream>& stream) {
  After(random.ExponentialNs(100 * kMillisecond), [this, stream] {
    if (stream->cancelled) return;
    const bool broken = stream->node->counters().kills != stream->kills || now() > stream->until;
    if (broken || (!ending && random.Chance(0.05))) return End(stream.get(), Left());
    Tend(stream);
  });
}

void Stage::End(OpenStream* stream, const Reply& reply) {
  if (std::exchange(stream->cancelled, true)) return;
  if (cluster.scheduler().trace()) cluster.scheduler().Note("a stream has ended: " + reply.message);
  stream->node->WakeStreams();
  After(kMillisecond, [ended = std::exchange(stream->ended, nullptr), reply] { ended(reply); });
}

void Stage::Split(const std::string& collection, const std::string& key) {
  if (!splits || key.empty()) return;
  admin::v1::SplitRangeRequest request;
  request.set_collection(collection);
  request.set_split_key(key);
  Call(
      Rpc::kClusterSplitRange, request, [](const Reply&) {}, 2 * kSecond);
}

Reply Stage::Demand(Rpc method, const Message& request) {
  Reply last;
  RealTime next = 0;
  bool succeeded = false;
  Await([&] {
    if (!succeeded && now() >= next) {
      next = INT64_MAX;
      Call(
          method, request,
          [&](const Reply& reply) {
            last = reply;
            succeeded = reply.ok();
            next = now() + 100 * kMillisecond;
          },
          2 * kSecond);
    }
    return succeeded ? "" : absl::StrCat(request.GetTypeName(), " keeps failing: ", last.message);
  });
  return succeeded ? last : Left();
}

uint64_t Stage::CreateCollection(const std::string& name, type::v1::CollectionType type,
                                 const type::v1::CollectionOptions& options) {
  admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(type);
  *request.mutable_options() = options;
  const Reply reply = Demand(Rpc::kCollectionCreateCollection, request);
  collections.push_back(Parse<admin::v1::CreateCollectionResponse>(reply.body).collection());
  return collections.back().id();
}

uint32_t Stage::LowestVersion() const {
  uint32_t lowest = range::kNewestClusterVersion;
  for (const auto& [node, manifest] : manifests)
    lowest = std::min(lowest, manifest.recorded().in_force);
  return lowest;
}

std::vector<range::RangeDescriptor> Stage::Ranges(uint64_t collection_id) const {
  std::vector<range::RangeDescriptor> ranges;
  for (const auto& [id, range] : cluster.checkers().ranges()) {
    if (range.collection_id() == collection_id) ranges.push_back(range);
  }
  std::sort(ranges.begin(), ranges.end(),
            [](const auto& a, const auto& b) { return a.start_key() < b.start_key(); });
  return ranges;
}

std::map<std::string, std::string> Stage::Rows(uint64_t collection_id) {
  std::map<std::string, std::string> all;
  for (const range::RangeDescriptor& range : Ranges(collection_id)) {
    int node = cluster.LeadingNode(range::RangeId(range.range_id()));
    if (node < 0) node = static_cast<int>(range.replicas(0).store_id()) - 1;
    for (const kv::KeySpan& span :
         kv::SpansOf({range.range_id(), range.start_key(), range.end_key()})) {
      if (span.begin[0] != kv::kDataSpace) continue;
      const auto rows = cluster.node(node).engine().NewIterator(span.begin, span.end);
      for (rows->Seek(span.begin); rows->Valid(); rows->Next())
        all.emplace(kv::UserKeyOf(rows->key()), rows->value());
    }
  }
  return all;
}

}  // namespace rasputin::sim::collections
