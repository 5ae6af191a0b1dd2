// See dispatcher.h.

#include "client/internal/streams/dispatcher.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <iterator>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/internal/attempt_judge.h"
#include "client/internal/attempts.h"
#include "client/internal/channels.h"
#include "client/internal/error_table.h"
#include "client/internal/refusals.h"
#include "client/internal/request_stamp.h"
#include "client/limits.h"

namespace rasputin::client {
namespace {

// Deadlines are checked at this interval, which costs less than a timer for each operation.
constexpr auto kSweepInterval = std::chrono::milliseconds(10);
constexpr auto kConnectPollInterval = std::chrono::milliseconds(1);
// These two have the same values and reasons as in attempts.cc and endpoints.cc.
constexpr std::chrono::nanoseconds kStreamAttemptTimeMin = std::chrono::milliseconds(50);
constexpr auto kStreamHeadStart = std::chrono::milliseconds(250);
// All busy pipelines of a process together poll only this often. A thousand of them would otherwise
// take the processor from the connections that they wait for.
constexpr auto kProcessPollInterval = std::chrono::microseconds(250);
std::atomic<int> busy_pipelines{0};

}  // namespace

Dispatcher::Dispatcher(const ClientOptions& options, grpc::CompletionQueue* queue, Window* window,
                       const Cancellation* cancellation, bool unordered)
    : options_(WithTagHeader(options)),
      endpoints_text_(absl::StrJoin(options.endpoints, ",")),
      queue_(queue),
      window_(window),
      cancellation_(cancellation),
      unordered_(unordered),
      seed_(RandomId()),
      leaders_(options),
      source_(options.certs_dir, options.token_file, options.secret_file),
      diagnosis_(options.endpoints),
      book_(options.endpoints, /*random_first=*/true),
      roll_(RollCall::For(options_)) {}

std::optional<std::chrono::nanoseconds> Dispatcher::Step(std::vector<OperationPtr>* added) {
  now_ = Clock::now();
  ++seed_;
  admitted_ = nullptr;
  refusal_.reset();
  if (open_ == 0) verdict_awaited_.reset();
  leaders_.CollectChecks(now_);
  RenewLinks();
  cancelled_ = WaitOptions{cancellation_}.IsCancelled();
  if (cancelled_) CancelAll();
  const bool sweeps = now_ >= next_sweep_;
  if (sweeps) {
    next_sweep_ = now_ + kSweepInterval;
    for (auto& [address, link] : links_) link.Expire(now_);
    for (auto& [address, link] : retired_) link.Expire(now_);
  }
  if (!unconnected_.empty() && (sweeps || AnyLink() != nullptr || refusal_.has_value())) {
    RouteUnconnected();
  }
  while (!waiting_.empty() && waiting_.begin()->first <= now_) {
    Route(std::move(waiting_.extract(waiting_.begin()).mapped()));
  }
  for (OperationPtr& operation : *added) {
    if (!unordered_ && !cancelled_) operation = order_.Admit(std::move(operation));
    if (operation != nullptr) Start(std::move(operation));
  }
  added->clear();
  while (!ready_.empty()) {
    for (OperationPtr& operation : std::exchange(ready_, {})) Start(std::move(operation));
  }
  for (auto& [address, link] : links_) link.Send(now_);
  for (auto& [address, link] : retired_) link.Send(now_);

  if (!ready_.empty()) return std::chrono::nanoseconds(0);
  if (open_ == 0) return std::nullopt;
  Clock::time_point next = unconnected_.empty() ? next_sweep_ : now_ + kConnectPollInterval;
  next = std::max(next, now_ + busy_pipelines.load() * kProcessPollInterval);
  if (!waiting_.empty()) next = std::min(next, waiting_.begin()->first);
  return next - now_;
}

void Dispatcher::OnEvent(void* tag, bool ok) {
  now_ = Clock::now();
  NodeLink::OnEvent(tag, ok, now_);
}

bool Dispatcher::Close() {
  CHECK_EQ(open_, 0u);
  bool closed = true;
  for (auto& [address, link] : links_) closed &= link.Close();
  for (auto& [address, link] : retired_) closed &= link.Close();
  return closed;
}

void Dispatcher::CancelAll() {
  for (auto& [address, link] : links_) link.Cancel();
  for (auto& [address, link] : retired_) link.Cancel();
  for (OperationPtr& operation : std::exchange(unconnected_, {})) Route(std::move(operation));
  for (auto& [due, operation] : std::exchange(waiting_, {})) Route(std::move(operation));
}

void Dispatcher::RenewLinks() {
  absl::StatusOr<CredentialsPtr> current = source_.Current(now_);
  if (current != credentials_) {
    credentials_ = std::move(current);
    retired_.merge(links_);
    search_began_.reset();
  }
  if (book_.Update(now_)) {
    search_began_.reset();
    for (const auto& [address, link] : links_) {
      if (SplitNamedAddress(address).has_value() && !book_.Contains(address))
        failed_.insert(address);
    }
  }
  for (const std::string& address : failed_) retired_.insert(links_.extract(address));
  failed_.clear();
  for (auto it = retired_.begin(); it != retired_.end();) {
    it = it->second.IsIdle() && it->second.Close() ? retired_.erase(it) : std::next(it);
  }
}

Diagnosis::Finding Dispatcher::Diagnose() {
  const auto is_failing = [](const auto& entry) { return entry.second.IsFailing(); };
  if (AnyLink() != nullptr || std::none_of(links_.begin(), links_.end(), is_failing)) return {};
  Diagnosis::Finding finding = diagnosis_.Ask(*credentials_);
  if (!finding.misfit.empty() && source_.OnRefused(*credentials_, now_)) return {};
  return finding;
}

void Dispatcher::Start(OperationPtr operation) {
  if (open_++ == 0) ++busy_pipelines;
  const Clock::time_point deadline = std::min(now_ + options_.deadline, options_.ends_at);
  operation->started = now_;
  operation->deadline = deadline;
  operation->send_by = deadline - std::min(kStreamAttemptTimeMin, (deadline - now_) / 8);
  operation->error.Update(CheckTag(options_.tag));
  if (!credentials_.ok())
    operation->error.Update(CredentialsError(credentials_.status().message()));
  if (operation->error.ok()) return Route(std::move(operation));
  const absl::Status invalid = operation->error;
  Fail(std::move(operation), invalid);
}

void Dispatcher::Route(OperationPtr operation) {
  if (cancelled_) return Finish(std::move(operation), CancelledByCaller());
  if (now_ >= operation->send_by) {
    const absl::Status last = operation->error.ok() ? NoTimeLeftError() : operation->error;
    return Fail(std::move(operation), last);
  }
  if (operation->judge != nullptr) {
    const absl::Status used = operation->judge->UseToken((*credentials_)->token);
    if (!used.ok()) return Finish(std::move(operation), used);
  }
  const kv::v1::GetRequest& get = operation->message.get();
  const bool follower =
      (get.at() != 0 || get.staleness_max_ms() != 0) && operation->judge == nullptr;
  const LeaderCache::Route route =
      leaders_.Find(*operation->collection, *operation->key, now_, follower);
  operation->range_id = route.range_id;
  operation->checks_route |= route.wants_check && options_.look_up_leaders;
  NodeLink* link = route.address.empty() ? nullptr : LinkToNamed(route.address, *operation);
  if (link == nullptr || !link->IsReady(now_) || !AdmitsLeader(*link)) link = AnyLink();
  if (link == nullptr) return unconnected_.push_back(std::move(operation));
  link->Enqueue(std::move(operation));
}

void Dispatcher::RouteUnconnected() {
  const bool limited = options_.connect_time_max.count() != 0 && AnyLink() == nullptr &&
                       !verdict_awaited_.has_value();
  const Diagnosis::Finding finding = Diagnose();
  if (AnyLink() == nullptr) {
    options_.logger.OnFailure(endpoints_text_,
                              finding.misfit.empty() ? kNoConnection : finding.misfit, now_, now_);
  }
  for (OperationPtr& operation : std::exchange(unconnected_, {})) {
    Clock::time_point until = operation->send_by;
    if (limited && operation->judge == nullptr) {
      until = std::min(until, operation->started + options_.connect_time_max);
    }
    if (finding.everywhere) {
      Fail(std::move(operation), CredentialsError(finding.misfit));
    } else if (refusal_.has_value() && refuser_ == nullptr) {
      Fail(std::move(operation), ToAbslStatus(*refusal_));
    } else if (refusal_.has_value()) {
      operation->checks_route = false;  // That node's routes may be those of another cluster.
      OnError(*refuser_, std::move(operation), *refusal_);
    } else if (now_ < until) {
      Route(std::move(operation));
    } else {
      Fail(std::move(operation),
           NotReachedError(absl::StrCat("no node could be reached at ", endpoints_text_,
                                        finding.misfit.empty() ? book_.BlameNames(now_) : ": ",
                                        finding.misfit)));
    }
  }
}

NodeLink* Dispatcher::LinkTo(absl::string_view address, const Referral* referral) {
  const auto known = links_.find(address);
  if (known != links_.end()) return &known->second;
  const std::string name(address);
  const NodeLink::Shared shared{queue_,
                                &sessions_,
                                this,
                                options_.attempt_time_max,
                                options_.cluster_id,
                                options_.interceptors};
  return &links_.try_emplace(name, name, *credentials_, shared, referral).first->second;
}

NodeLink* Dispatcher::LinkToNamed(absl::string_view address, const PendingOperation& operation) {
  const std::vector<std::string>& endpoints = options_.endpoints;
  if (std::find(endpoints.begin(), endpoints.end(), address) != endpoints.end())
    return LinkTo(address);
  const Referral referral{leaders_.cluster_id(), operation.collection, operation.key};
  if (referral.cluster_id == 0) return nullptr;
  NodeLink* const link = LinkTo(address, &referral);
  const LearnedChannel* const learned = link->learned();
  if (learned == nullptr ||
      (learned->cluster_id() == referral.cluster_id && !learned->IsSpent(now_)))
    return link;
  failed_.insert(link->address());
  return nullptr;
}

NodeLink* Dispatcher::AnyLink() {
  if (book_.IsSettling(now_)) return nullptr;
  if (!search_began_.has_value()) search_began_ = now_;
  Clock::time_point next_begins = *search_began_;
  for (size_t rank = 0; rank < book_.size(); ++rank) {
    NodeLink* link = LinkTo(book_.at(rank));
    if (link->IsReady(now_)) {
      book_.PassOverTo(link->address(), now_);
      return Admits(*link) ? link : nullptr;
    }
    if (link->IsFailing()) continue;
    next_begins += kStreamHeadStart;
    if (now_ < next_begins) return nullptr;
  }
  book_.Doubt();
  return nullptr;
}

bool Dispatcher::Admits(const NodeLink& link) {
  if (&link == admitted_ || !HasRollCall()) return true;
  if (refusal_.has_value()) return false;
  if (!verdict_awaited_.has_value()) verdict_awaited_ = now_;
  CallError refusal;
  const RollCall::Verdict verdict = CheckRoll(link, *verdict_awaited_, &refusal);
  refuser_ = verdict == RollCall::Verdict::kRefused ? &link : nullptr;
  if (refuser_ != nullptr || verdict == RollCall::Verdict::kMixed) refusal_ = refusal;
  if (verdict != RollCall::Verdict::kWaiting) verdict_awaited_.reset();
  if (verdict == RollCall::Verdict::kSilent) MoveOnFrom(link);
  if (verdict == RollCall::Verdict::kAdmitted) admitted_ = &link;
  return &link == admitted_;
}

bool Dispatcher::AdmitsLeader(const NodeLink& link) {
  if (!HasRollCall()) return true;
  if (link.learned() != nullptr || !book_.Contains(link.address())) return roll_->IsCalm();
  CallError unused;
  return CheckRoll(link, now_, &unused) == RollCall::Verdict::kAdmitted;
}

RollCall::Verdict Dispatcher::CheckRoll(const NodeLink& link, Clock::time_point since,
                                        CallError* refusal) {
  if (roll_->Admits(link.address())) return RollCall::Verdict::kAdmitted;
  auto time = options_.deadline;
  if (options_.connect_time_max.count() != 0) time = std::min(time, options_.connect_time_max);
  return roll_->Check({book_.addresses(), link.address(), link.channel(), link.credentials(), since,
                       since + time / 2},
                      /*patience=*/{}, refusal);
}

// Makes the link the last choice of AnyLink, however many of its operations fail. A balancer may
// lead the next connection to another node, so the link is also replaced [L-1].
void Dispatcher::MoveOnFrom(const NodeLink& link) {
  const auto present = links_.find(link.address());
  if (present == links_.end() || &present->second != &link || !book_.Contains(link.address())) {
    return;
  }
  book_.MoveOnFrom(link.address(), now_);
  search_began_.reset();
  if (now_ - link.made() >= kConnectionAgeMin) failed_.insert(link.address());
}

void Dispatcher::CheckRoute(const NodeLink& link, PendingOperation* operation) {
  if (!std::exchange(operation->checks_route, false)) return;
  leaders_.Check(link.channel(), link.learned() == nullptr, *operation->collection,
                 *operation->key);
}

void Dispatcher::OnResponse(const NodeLink& link, OperationPtr operation,
                            kv::v1::PipelineResult* result) {
  source_.OnAccepted(link.credentials());
  options_.logger.OnAnswer(endpoints_text_);
  CheckRoute(link, operation.get());
  Finish(std::move(operation), result);
}

void Dispatcher::OnError(const NodeLink& link, OperationPtr operation, const CallError& answer) {
  if (cancelled_) return OnNotSent(std::move(operation));
  if (answer.code == absl::StatusCode::kUnauthenticated &&
      source_.OnRefused(link.credentials(), now_)) {
    operation->error = ToAbslStatus(answer);
    return OnNotSent(std::move(operation));
  }
  const CallError error = link.learned() == nullptr ? answer : WeighAsLearned(answer);
  if (operation->judge == nullptr) {
    JudgeOptions judge;
    judge.mutation = operation->IsWrite();
    judge.nodes = book_.size();
    judge.time_min = operation->deadline - operation->send_by;
    judge.seed = seed_;  // Operations that fail together wait equally long, and stay a batch.
    operation->judge = std::make_unique<AttemptJudge>(judge);
    operation->judge->UseToken(link.credentials()->token).IgnoreError();  // The first one passes.
  }
  const bool serves =
      error.detail.has_value() && !AttemptJudge::ExecutesNothing(error) && !IsCutOff(error);
  if (serves) CheckRoute(link, operation.get());
  const bool better_route =
      leaders_.LearnFromError(serves ? error.detail : std::nullopt, link.address(), now_);
  const AttemptJudge::Next next =
      operation->judge->OnError(error, link.address(), better_route, operation->deadline - now_);
  if (MovesOn(error)) MoveOnFrom(link);
  if (IsSignOfOutage(error)) {
    const Clock::time_point since = operation->error.ok() ? now_ : operation->started;
    options_.logger.OnFailure(endpoints_text_, error.message, since, now_);
  } else {
    options_.logger.OnAnswer(endpoints_text_);
  }
  if (!next.decision.retry) return Fail(std::move(operation), next.status);
  options_.logger.OnRepeat(link.address(), error.message);
  operation->error = next.status;
  waiting_.emplace(now_ + next.decision.wait, std::move(operation));
}

void Dispatcher::OnNotSent(OperationPtr operation) { waiting_.emplace(now_, std::move(operation)); }

void Dispatcher::Fail(OperationPtr operation, const absl::Status& last) {
  const absl::Status status = operation->judge == nullptr ? last : operation->judge->Conclude(last);
  Finish(std::move(operation), status);
}

void Dispatcher::Finish(OperationPtr operation,
                        const absl::StatusOr<kv::v1::PipelineResult*>& result) {
  if (--open_ == 0) --busy_pipelines;
  if (operation->session.has_value()) {
    sessions_.Done(*operation->session, operation->MutableRequestId()->sequence());
  }
  // What waits gets the same cancellation, instead of a failure behind it.
  order_.Release(operation.get(), cancelled_ ? absl::OkStatus() : result.status(), &ready_);
  window_->Finish(std::move(operation), result);
}

}  // namespace rasputin::client
