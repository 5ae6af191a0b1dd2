// See inspector.h.

#include "server/status/inspection/inspector.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "api/route/router.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/strict_request.h"
#include "server/front/heat/directory_sample.h"
#include "server/front/heat/heat_map.h"
#include "server/front/ports/wait_tally.h"
#include "server/loop/intake/call_result.h"
#include "server/os/clock/clock.h"
#include "server/status/inspection/call_figures.h"
#include "server/status/inspection/log_problems.h"
#include "server/status/inspection/overview.h"
#include "server/status/inspection/stop_check.h"
#include "server/status/inspection/surveyed_nodes.h"

namespace rasputin::server {
namespace {

using inspection::v1::InspectRequest;

constexpr char kGetOverviewPath[] = "/rasputin.admin.v1.ClusterService/GetOverview";
constexpr char kGetHeatMapPath[] = "/rasputin.admin.v1.ClusterService/GetHeatMap";

// When a store dies, the console's first map lacks at most this much of its past.
constexpr std::chrono::seconds kHeatMemoryPeriod(30);
constexpr std::chrono::seconds kTlsRetryPeriod(1);
// A handover or a split may hide a leader from one survey.
constexpr std::chrono::milliseconds kStopRetryDuration(200);
constexpr std::chrono::milliseconds kStopSurveyPause(100);
constexpr std::chrono::seconds kGroupReviewPeriod(30);
constexpr uint64_t kGroupReviewsPerLine = 10;

int64_t WallMs() { return static_cast<int64_t>(ReadClocks().wall_us / 1000); }

Surveyor::Ports SurveyorPorts(NodeReporter* reporter, decltype(Surveyor::Ports::report) report,
                              PeerCaller call_peer) {
  return {[reporter](bool with_ranges) { return reporter->BeginSurvey(with_ranges); },
          std::move(report), std::move(call_peer), [] { return ReadClocks().wall_us; }};
}

ProblemFinder::Ports FinderPorts(const Surveyor* surveyor) {
  const auto survey_health = [surveyor] {
    InspectRequest request;
    request.set_health(true);
    return surveyor->Ask(request);
  };
  return {survey_health, Now, [](Duration pause) { std::this_thread::sleep_for(pause); }};
}

CallResult SurveyOverview(const Surveyor& surveyor, size_t slow_calls_max) {
  InspectRequest request;
  request.set_activity(true);
  request.set_slow_calls_max(std::min(slow_calls_max, SlowCalls::kKeptMax));
  const Survey survey = surveyor.Ask(request);
  admin::v1::GetOverviewResponse overview = MakeOverview(survey);
  AddSlowCalls(survey, request.slow_calls_max(), &overview);
  return ToResult(overview);
}

// A silent store's last report may end within the last column, and the reader must learn of it now.
void MarkSilentStores(const Survey& survey, admin::v1::HeatColumn* last) {
  std::set<uint64_t> unknown(last->unknown_store_ids().begin(), last->unknown_store_ids().end());
  for (const SurveyedStore& store : survey.stores) {
    if (store.contact == SurveyedStore::Contact::kSilent) unknown.insert(store.id());
  }
  last->mutable_unknown_store_ids()->Assign(unknown.begin(), unknown.end());
}

// The streams from before a change of certificates last, so only a new connection shows this. An
// expired certificate may be the other side's.
bool LacksTlsWithMost(const Survey& survey) {
  const std::vector<SurveyedNode> nodes = ListSurveyedNodes(survey);
  const auto lacks_tls = [](const SurveyedNode& node) {
    return node[0]->lacks_tls() && !node[0]->tells_of_expiry();
  };
  return 2 * static_cast<size_t>(std::count_if(nodes.begin(), nodes.end(), lacks_tls)) >
         nodes.size();
}

void FindClues(const ClockReading& now, const FrontEnd& front, ClientMonitor::Clues* clues) {
  WaitTally tally;
  front.CountWaits(now, &tally);
  const std::vector<admin::v1::Wait> waits = tally.Worst(kOverviewEntriesMax);
  for (auto& [name, clue] : *clues) {
    const type::v1::Collection* collection = front.router().FindCollection(name);
    if (collection != nullptr) clue.collection_id = collection->id();
    for (const admin::v1::Wait& wait : waits) {
      if (wait.idle() || wait.collection_id() == 0) continue;
      if (!name.empty() && wait.collection_id() != clue.collection_id) continue;
      clue = {wait.collection_id(), wait.range_id(), front.router().Leader(wait.range_id()),
              wait.waits_for()};
      break;
    }
  }
}

}  // namespace

Inspector::Inspector(NodeReporter* reporter, ClientMonitor* clients, const SlowCalls* slow_calls,
                     PeerCaller call_peer, AskOthers ask_others, MetricsRegistry* registry)
    : reporter_(reporter),
      clients_(clients),
      slow_calls_(slow_calls),
      ask_others_(std::move(ask_others)),
      calls_(registry, WallMs()),
      surveyor_(SurveyorPorts(
          reporter, [this](const InspectRequest& request) { return Report(request); },
          std::move(call_peer))),
      finder_(FinderPorts(&surveyor_)),
      problems_(&surveys_, Now, [this] { return ToResult(ListProblems()); }),
      overview_(&surveys_, Now,
                [this] { return SurveyOverview(surveyor_, kSlowCallsListedByDefault); }) {
  finder_.AddMetrics(registry);
  KeepSamplingCalls();
  KeepRememberingHeat();
  KeepReviewingClients();
  KeepReviewingGroups(0);
}

// The name of a stream is a key, so the log leaves the names to the doctor.
void Inspector::KeepReviewingGroups(uint64_t stuck_looks) {
  reviews_.AddAfter(kGroupReviewPeriod, [this, stuck_looks] {
    inspection::v1::StoreHealth health;
    reporter_->ReadLoop([&health](const ClockReading& now, EventLoop* loop) {
      loop->front()->ReportLogGroups(now, &health);
    });
    if (health.log_stalls().empty()) return KeepReviewingGroups(0);
    const inspection::v1::LogGroupStall& first = health.log_stalls(0);
    LOG_IF(WARNING, stuck_looks % kGroupReviewsPerLine == 0)
        << "A group of readers in collection " << first.names().collection_id() << " "
        << DescribeStall(first) << ". Run `rasputin doctor`. event=log-group-stuck";
    KeepReviewingGroups(stuck_looks + 1);
  });
}

void Inspector::KeepReviewingClients() {
  reviews_.AddAfter(std::chrono::seconds(1), [this] {
    clients_->Review(ReadClocks(), [this](ClientMonitor::Clues* clues) {
      reporter_->ReadLoop([clues](const ClockReading& now, EventLoop* loop) {
        FindClues(now, *loop->front(), clues);
      });
    });
    KeepReviewingClients();
  });
}

void Inspector::KeepSamplingCalls() {
  answers_.AddAfter(std::chrono::milliseconds(1000 - WallMs() % 1000), [this] {
    calls_.Sample(WallMs());
    KeepSamplingCalls();
  });
}

void Inspector::KeepRememberingHeat() {
  heat_maps_.AddAfter(lacks_tls_ ? kTlsRetryPeriod : kHeatMemoryPeriod, [this] {
    lacks_tls_ = LacksTlsWithMost(SurveyHeat({}));
    KeepRememberingHeat();
  });
}

inspection::v1::InspectResponse Inspector::Report(const InspectRequest& request) {
  inspection::v1::InspectResponse response = reporter_->Report(request);
  if (response.has_health()) clients_->Report(Now(), response.mutable_health());
  if (request.has_heat() && request.cluster_id() == response.cluster_id()) {
    *response.mutable_calls() = calls_.Report(request.heat(), request.now_ms(), WallMs());
  }
  if (response.has_activity() || response.has_calls()) {
    ReportSlowCalls(request, WallMs(), slow_calls_->Newest(), &response);
  }
  return response;
}

Survey Inspector::SurveyHeat(const admin::v1::GetHeatMapRequest& request) {
  InspectRequest question;
  *question.mutable_heat() = request;
  Survey survey = surveyor_.Ask(question);
  heat_memory_.Complete(request, &survey);
  return survey;
}

bool Inspector::Serves(absl::string_view path) {
  return path == kListProblemsPath || path == kCheckStopPath || path == kGetOverviewPath ||
         path == kGetHeatMapPath;
}

bool Inspector::StartClientCall(const std::string& path, const absl::Cord& request,
                                const Done& done) {
  if (path == kGetHeatMapPath) {
    return heat_maps_.Add([this, request, done] { done(MapHeat(request)); });
  }
  if (path == kCheckStopPath)
    return stop_checks_.Add([this, request, done] { done(JudgeStop(request)); });
  admin::v1::ListProblemsRequest problems;
  admin::v1::GetOverviewRequest overview;
  const absl::Status parsed = path == kListProblemsPath
                                  ? ParseRequest(std::string(request), &problems)
                                  : ParseRequest(std::string(request), &overview);
  if (!parsed.ok()) return heat_maps_.Add([parsed, done] { done(RefuseInvalid(parsed)); });
  if (const size_t max = overview.slow_calls_max(); max != 0) {
    return heat_maps_.Add([this, max, done] { done(SurveyOverview(surveyor_, max)); });
  }
  return (path == kListProblemsPath ? problems_ : overview_).Get(done);
}

std::string Inspector::Trouble() const {
  return lacks_tls_ ? "this node has no TLS with most others: give it the current certificates"
                    : "";
}

admin::v1::ListProblemsResponse Inspector::ListProblems() {
  admin::v1::ListProblemsResponse own = finder_.List();
  auto others = own.store_id() == 0 ? ask_others_() : std::nullopt;
  if (!others.has_value()) return own;
  others->set_store_id(0);
  // The others do not ask a node whose store they no longer list.
  for (const admin::v1::Problem& problem : own.problems()) {
    const auto is_same = [&](const auto& other) {
      return other.id() == problem.id() && other.advice() == problem.advice();
    };
    if (std::none_of(others->problems().begin(), others->problems().end(), is_same))
      *others->add_problems() = problem;
  }
  return *std::move(others);
}

CallResult Inspector::JudgeStop(const absl::Cord& request) const {
  admin::v1::CheckStopRequest wanted;
  if (absl::Status parsed = ParseRequest(std::string(request), &wanted); !parsed.ok())
    return RefuseInvalid(parsed);
  InspectRequest question;
  question.set_health(true);
  for (const Instant end = Now() + kStopRetryDuration;;) {
    const admin::v1::CheckStopResponse verdict =
        CheckStop(surveyor_.Ask(question), {wanted.store_ids().begin(), wanted.store_ids().end()});
    if (verdict.may_stop() || Now() >= end) return ToResult(verdict);
    std::this_thread::sleep_for(kStopSurveyPause);
  }
}

CallResult Inspector::MapHeat(const absl::Cord& request) {
  admin::v1::GetHeatMapRequest wanted;
  absl::Status valid = ParseRequest(std::string(request), &wanted);
  if (valid.ok()) valid = CheckHeatRequest(wanted);
  if (!valid.ok()) return RefuseInvalid(valid);
  const Survey survey = SurveyHeat(wanted);
  std::map<uint64_t, std::optional<heat::v1::HeatReport>> reports;
  for (const SurveyedStore& store : survey.stores) {
    std::optional<heat::v1::HeatReport>& report = reports[store.id()];
    if (!store.answer.has_heat()) continue;
    if (!report.emplace().ParseFromString(store.answer.heat())) report.reset();
  }
  DirectorySample directory;
  reporter_->ReadLoop([&](const ClockReading&, EventLoop* loop) {
    directory = SampleDirectory(loop->front()->router(), wanted);
  });
  admin::v1::GetHeatMapResponse map = MergeHeat(wanted, survey.now_ms, reports, directory);
  MarkSilentStores(survey, map.mutable_columns(map.columns_size() - 1));
  AddCallFigures(survey, &map);
  return ToResult(map);
}

std::vector<InboundCallMethod> Inspector::PeerMethods() {
  const auto handle = [this](const absl::Cord& bytes, const Done& done) {
    InspectRequest request;
    if (!request.ParseFromString(std::string(bytes))) {
      return done(ToResult(absl::InvalidArgumentError("the request is no InspectRequest")));
    }
    if (!answers_.Add([this, request, done] { done(ToResult(Report(request))); })) {
      done(ToResult(absl::UnavailableError("too many questions wait at its node")));
    }
  };
  std::vector<InboundCallMethod> methods = {{kInspectPath, handle}};
  for (const char* path : {kCheckStopPath, kListProblemsPath}) {
    methods.push_back(
        {path == kCheckStopPath ? path : kPeerProblemsPath,
         [this, path](const absl::Cord& request, const Done& done) {
           if (!StartClientCall(path, request, done))
             done(ToResult(absl::UnavailableError("too many questions wait at its node")));
         }});
  }
  return methods;
}

}  // namespace rasputin::server
