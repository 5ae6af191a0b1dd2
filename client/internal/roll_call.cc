// See roll_call.h.

#include "client/internal/roll_call.h"

#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>
#include <grpcpp/support/status.h>
#include <pthread.h>

#include <iterator>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/internal/channels.h"
#include "client/internal/cluster_header.h"
#include "client/internal/fork_count.h"
#include "client/internal/grpc_error.h"
#include "client/internal/quiet_thread.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

constexpr auto kQuestionTimeout = std::chrono::seconds(5);
constexpr auto kRollCallGrace = std::chrono::milliseconds(500);
// The other endpoints need three round trips more, because their connections are new.
constexpr int kRoundTripsToConnect = 3;
constexpr auto kRoundIntervalMin = std::chrono::milliseconds(50);

CallError CallErrorOf(const absl::Status& status) {
  CallError error{status.code(), std::string(status.message()), {}};
  if (ReasonOf(status) != v1::ERROR_REASON_UNSPECIFIED) {
    error.detail.emplace().set_reason(ReasonOf(status));
  }
  return error;
}

uint64_t ClusterInRefusal(const std::string& message) {
  const std::pair<std::string, std::string> parts =
      absl::StrSplit(message, "another cluster answers, ");
  uint64_t id = 0;
  return absl::SimpleAtoi(parts.second.substr(0, parts.second.find(';')), &id) ? id : 0;
}

}  // namespace

absl::StatusOr<uint64_t> AskForCluster(const std::shared_ptr<grpc::Channel>& channel,
                                       std::chrono::nanoseconds timeout,
                                       const Cancellation* cancellation) {
  // Interceptors point into this text until the call has ended.
  const std::string method = "/rasputin.auth.v1.AuthService/WhoAmI";
  grpc::CompletionQueue queue;
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() +
                       std::chrono::duration_cast<std::chrono::milliseconds>(timeout));
  context.AddMetadata(kClusterHeader, "none");
  const Cancellation::Hook hook(cancellation, [&context] { context.TryCancel(); });
  const grpc::Slice empty;
  grpc::ByteBuffer answer;
  grpc::Status status;
  const auto call = grpc::GenericStub(channel).PrepareUnaryCall(
      &context, method, grpc::ByteBuffer(&empty, 1), &queue);
  call->StartCall();
  call->Finish(&answer, &status, &status);
  void* tag = nullptr;
  bool ok = false;
  while (queue.Next(&tag, &ok)) queue.Shutdown();
  switch (status.error_code()) {
    case grpc::OK:
    case grpc::OUT_OF_RANGE:
    case grpc::PERMISSION_DENIED:
    case grpc::UNIMPLEMENTED:
      return ClusterInRefusal(status.error_message());
    default:
      return ToAbslStatus(ErrorOf(status));
  }
}

absl::Status CheckOneCluster(const std::vector<std::pair<std::string, uint64_t>>& clusters) {
  std::set<uint64_t> ids;
  std::vector<std::string> places;
  for (const auto& [address, id] : clusters) {
    if (id == 0) continue;
    ids.insert(id);
    places.push_back(absl::StrCat(address, " to ", id));
  }
  if (ids.size() < 2) return absl::OkStatus();
  return UnmetConditionError(absl::StrCat("the endpoints lead to different clusters (",
                                          absl::StrJoin(places, ", "),
                                          "); name only nodes of one cluster"));
}

RollCall::~RollCall() {
  closing_.Cancel();
  for (const auto& [address, entry] : entries_) {
    if (entry.question.valid()) entry.question.wait();
  }
}

std::shared_ptr<RollCall> RollCall::For(const ClientOptions& options) {
  if (options.cluster_id != 0) return nullptr;
  // The child of a fork lacks the threads of its parent's questions.
  std::string key =
      absl::StrCat(ForkCount(), " ", absl::StrJoin(options.endpoints, ","), " ", options.certs_dir,
                   " ", options.secret_file, " ", options.token_file);
  key += IdentityOf(options.interceptors);
  static auto* const mutex = new std::mutex();
  static auto* const known = new std::map<std::string, std::weak_ptr<RollCall>>();
  const std::lock_guard<std::mutex> lock(*mutex);
  for (auto it = known->begin(); it != known->end();) {
    it = it->second.expired() ? known->erase(it) : std::next(it);
  }
  std::shared_ptr<RollCall> shared = (*known)[key].lock();
  if (shared == nullptr) (*known)[key] = shared = std::make_shared<RollCall>(options.interceptors);
  return shared;
}

bool RollCall::IsCalm() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return mixed_.ok() && !AwaitsOthers();
}

bool RollCall::Admits(const std::string& address) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto entry = entries_.find(address);
  return entry != entries_.end() && entry->second.cluster.ok() && mixed_.ok() && !AwaitsOthers();
}

RollCall::Verdict RollCall::Check(const Visit& visit, Clock::duration patience,
                                  CallError* refusal) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (addresses_ != visit.addresses) {
    addresses_ = visit.addresses;
    Compare();
  }
  Verdict verdict = Judge(visit);
  if (verdict == Verdict::kWaiting && patience.count() > 0) {
    answered_.wait_for(lock, patience);
    verdict = Judge(visit);
  }
  if (verdict == Verdict::kMixed) *refusal = CallErrorOf(mixed_);
  if (verdict == Verdict::kRefused)
    *refusal = CallErrorOf(entries_[visit.address].cluster.status());
  return verdict;
}

RollCall::Verdict RollCall::Judge(const Visit& visit) {
  const Clock::time_point now = Clock::now();
  const Entry& own = entries_[visit.address];
  const bool doubtful = !own.cluster.ok() || !mixed_.ok();
  if (doubtful && !own.open && own.ended < visit.since) {
    if (now >= round_began_ + kRoundIntervalMin) BeginRound(visit, now);
    return Verdict::kWaiting;
  }
  if (doubtful && own.open && (!heard_ || now < others_until_)) return Verdict::kWaiting;
  if (AwaitsOthers() && now < visit.others_until) return Verdict::kWaiting;
  if (!mixed_.ok()) return Verdict::kMixed;
  if (own.cluster.ok()) return Verdict::kAdmitted;
  if (own.open) return Verdict::kSilent;
  const v1::ErrorReason reason = ReasonOf(own.cluster.status());
  // A node without a cluster refuses all calls but those that create or describe one.
  if (reason == v1::ERROR_REASON_NOT_INITIALIZED) return Verdict::kAdmitted;
  return reason == v1::ERROR_REASON_UNSPECIFIED ? Verdict::kSilent : Verdict::kRefused;
}

void RollCall::BeginRound(const Visit& visit, Clock::time_point now) {
  round_began_ = now;
  heard_ = false;
  const BlockedSignals blocked;
  for (const std::string& address : visit.addresses) {
    Entry& entry = entries_[address];
    if (std::exchange(entry.open, true)) continue;
    ++open_;
    entry.question = std::async(std::launch::async, &RollCall::Ask, this, &entry,
                                address == visit.address
                                    ? visit.channel
                                    : NewChannelWith(*visit.credentials, address, interceptors_));
  }
}

void RollCall::Ask(Entry* entry, std::shared_ptr<grpc::Channel> channel) {
  pthread_setname_np(pthread_self(), "roll-call");
  const absl::StatusOr<uint64_t> cluster = AskForCluster(channel, kQuestionTimeout, &closing_);
  channel.reset();
  const std::lock_guard<std::mutex> lock(mutex_);
  const Clock::time_point now = Clock::now();
  entry->open = false;
  entry->ended = now;
  --open_;
  if (cluster.ok() || !entry->cluster.ok()) entry->cluster = cluster;
  if (cluster.value_or(0) != 0 && !std::exchange(heard_, true)) {
    others_until_ = now + kRollCallGrace + kRoundTripsToConnect * (now - round_began_);
  }
  Compare();
  answered_.notify_all();
}

void RollCall::Compare() {
  std::vector<std::pair<std::string, uint64_t>> clusters;
  clusters.reserve(addresses_.size());
  for (const std::string& address : addresses_) {
    clusters.emplace_back(address, entries_[address].cluster.value_or(0));
  }
  mixed_ = CheckOneCluster(clusters);
}

}  // namespace rasputin::client
