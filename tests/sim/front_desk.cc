// Calls, forwarding and broken connections of a simulated front end; see front_desk.h.

#include "tests/sim/front_desk.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>

#include "api/route/retry_policy.h"

namespace rasputin::sim {

struct FrontDesk::Completion final : server::CallCompletion {
  explicit Completion(const FrontDesk& front_desk) : desk(front_desk) {}

  const FrontDesk& desk;
  FrontAnswer answer;
  Answered answered;
  Admitted caller;
  std::shared_ptr<FrontStream> stream;
  server::CallId id = 0;
  std::optional<int> turns_left;
  // A response in parts is joined here. A unary call's part is taken in the next turn.
  uint64_t announced_bytes = 0;
  absl::Cord parts;
  bool is_watch = false;
  bool part_waits = false;

  // All pipelines at a node count as one stream, so that their messages share its windows.
  uint64_t stream_number() const override { return 1; }
  void AnnounceResponse(uint64_t bytes) override {
    CHECK_EQ(announced_bytes, 0u) << "[E-10] an announcement within a response";
    announced_bytes = bytes;
  }
  bool Page(absl::Cord response) override {
    if (announced_bytes != 0) {
      CHECK(!part_waits) << "[E-10] a part does not wait for the client";
      parts.Append(std::move(response));
      CHECK_LE(parts.size(), announced_bytes) << "[E-10] more parts than announced";
      part_waits = !is_watch;
      if (part_waits || parts.size() < announced_bytes) return !part_waits;
      announced_bytes = 0;
      response = std::exchange(parts, {});
    }
    if (stream != nullptr) {
      const bool taken = !stream->cancelled && stream->page(response);
      if (!taken) stream->page_waits = true;
      return taken;
    }
    answer.pages.push_back(std::move(response));
    answer.pages_at.push_back(desk.hooks_.now());
    return true;
  }
  bool IsPageWaiting() const override { return stream != nullptr && stream->page_waits; }
  server::CallInput TakeInput() override {
    if (stream == nullptr) return {{}, true};
    return {std::exchange(stream->input.messages, {}), stream->input.ended};
  }
  void Done(server::CallResult result) override {
    if (announced_bytes != 0 && result.code == absl::StatusCode::kOk) {
      result.body.Prepend(std::move(parts));
      CHECK_EQ(result.body.size(), announced_bytes) << "[E-10] fewer parts than announced";
    }
    answer.result = std::move(result);
    Answered once = std::move(answered);
    answered = nullptr;
    once(std::move(answer));
  }
};

FrontDesk::FrontDesk(range::Store* store, const server::FrontOptions& options, Hooks hooks)
    : hooks_(std::move(hooks)),
      store_(store),
      reader_(options.limits, permits_.AddTable(), hooks_.clock, hooks_.served_directly),
      store_port_(store),
      front_(options,
             {&store_port_, static_cast<server::PeerPort*>(this),
              static_cast<server::StoresPort*>(this), static_cast<server::DecisionsPort*>(this),
              hooks_.permissions, hooks_.versions}) {}

FrontDesk::~FrontDesk() = default;

bool FrontDesk::Call(server::Rpc method, absl::Cord request, consensus::Instant deadline,
                     bool direct, Answered answered, Admitted caller,
                     std::shared_ptr<FrontStream> stream, uint64_t keyspace, int turns) {
  using server::DirectReader;
  FrontAnswer answer;
  const bool single = method == server::Rpc::kKvGet;
  const bool scans = method == server::Rpc::kKvScan && stream == nullptr;
  if (direct && (single || scans || method == server::Rpc::kKvPipeline)) {
    absl::Cord response;
    reader_.BeginRound();
    const absl::string_view path = single  ? DirectReader::kGetPath
                                   : scans ? DirectReader::kScanPath
                                           : DirectReader::kPipelinePath;
    const bool whole = reader_.Serve(path, &request, &response);
    reader_.EndRound();
    if (single) {
      answer.result.body = std::move(response);
    } else if (!response.empty()) {
      answer.pages.push_back(std::move(response));
      answer.pages_at.push_back(hooks_.now());
    }
    if (whole) {
      answered(std::move(answer));
      return false;
    }
  }
  if (direct && method == server::Rpc::kEtcdRange && caller == nullptr) {
    const server::EtcdUser nobody;
    reader_.BeginRound();
    const bool served = reader_.ServeKeyspace(
        DirectReader::kRangePath, keyspace, stream != nullptr ? &stream->etcd_user : &nobody,
        [](absl::string_view) { return true; }, &request, &answer.result.body);
    reader_.EndRound();
    if (served) {
      answered(std::move(answer));
      return false;
    }
  }
  new_calls_.push_back({method, std::move(request), deadline, std::move(answered),
                        std::move(answer), std::move(caller), std::move(stream), keyspace, turns});
  return true;
}

void FrontDesk::OnForward(int from, server::ForwardRequest request) {
  requests_.emplace_back(from, std::move(request));
}

void FrontDesk::OnForwardReply(int from, server::ForwardReply reply) {
  replies_.emplace_back(from, std::move(reply));
}

bool FrontDesk::CheckConnection(int peer) {
  bool broken = false;
  for (auto& [id, seen] : unanswered_[peer]) broken = ++seen > 1 || broken;
  if (broken) broken_.insert(peer);
  return broken;
}

void FrontDesk::TakeInputs(const consensus::ClockReading& now) {
  permits_.Run(now, store_);
  front_.BeginTurn();
  for (const int peer : broken_) {
    unanswered_.erase(peer);
    front_.OnPeerBroken(now, range::StoreId(static_cast<uint64_t>(peer) + 1));
  }
  broken_.clear();
  for (auto& [from, reply] : replies_) {
    unanswered_[from].erase(reply.id);
    front_.OnForwardReply(now, range::StoreId(static_cast<uint64_t>(from) + 1), std::move(reply));
  }
  replies_.clear();
  for (auto& [from, request] : requests_) {
    front_.OnForward(now, range::StoreId(static_cast<uint64_t>(from) + 1), std::move(request));
  }
  requests_.clear();
  for (NewCall& call : new_calls_) {
    auto completion = std::make_unique<Completion>(*this);
    completion->answered = std::move(call.answered);
    completion->answer = std::move(call.so_far);
    completion->caller = std::move(call.caller);
    completion->stream = std::move(call.stream);
    completion->is_watch = call.method == server::Rpc::kEtcdWatch;
    if (call.turns > 0) completion->turns_left = call.turns;
    server::ClientCall client_call;
    client_call.method = call.method;
    client_call.request = std::move(call.request);
    client_call.deadline = call.deadline;
    client_call.completion = completion.get();
    client_call.caller = completion->caller.get();
    client_call.keyspace = call.keyspace;
    if (completion->stream != nullptr) client_call.etcd_user = &completion->stream->etcd_user;
    completions_.push_back(std::move(completion));
    completions_.back()->id = front_.Start(now, std::move(client_call));
  }
  new_calls_.clear();
  SteerCalls();
}

void FrontDesk::SteerCalls() {
  for (const auto& completion : completions_) {
    if (completion->answered == nullptr) continue;
    if (completion->turns_left.has_value() && (*completion->turns_left)-- == 0) {
      front_.Cancel(completion->id);
      hooks_.left();
      completion->Done({absl::StatusCode::kDeadlineExceeded, "the client has left", {}, {}});
    }
    if (std::exchange(completion->part_waits, false)) front_.Resume(completion->id);
    if (completion->stream == nullptr) continue;
    if (completion->stream->cancelled) {
      front_.Cancel(completion->id);
      completion->answered = nullptr;
    } else if (std::exchange(completion->stream->resumed, false)) {
      front_.Resume(completion->id);
    }
  }
}

void FrontDesk::Run(const consensus::ClockReading& now) {
  front_.Run(now);
  completions_.erase(
      std::remove_if(completions_.begin(), completions_.end(),
                     [](const auto& completion) { return completion->answered == nullptr; }),
      completions_.end());
}

consensus::Instant FrontDesk::NextDeadline() const {
  const bool part_waits =
      std::any_of(completions_.begin(), completions_.end(),
                  [](const auto& completion) { return completion->part_waits; });
  return part_waits || WaitsForNextTurn() ? consensus::Instant::min() : front_.NextDeadline();
}

bool FrontDesk::Forward(range::StoreId to, server::ForwardRequest request) {
  CHECK_LE(request.hops, api::kHopsMax) << "[H-16] a request is relayed in a circle";
  const int peer = static_cast<int>(to.value()) - 1;
  unanswered_[peer].emplace(request.id, 0);
  hooks_.forward(peer, std::move(request));
  hooks_.watch(peer);
  return true;
}

void FrontDesk::OnStores(const std::vector<type::v1::StoreDescriptor>& stores,
                         const range::RangeDescriptor& meta_range) {
  storage::v1::StoreBook book;
  *book.mutable_stores() = {stores.begin(), stores.end()};
  *book.mutable_meta_range() = meta_range;
  hooks_.listed(std::move(book));
}

void FrontDesk::Reply(range::StoreId to, server::ForwardReply reply) {
  hooks_.reply(static_cast<int>(to.value()) - 1, std::move(reply));
}

}  // namespace rasputin::sim
