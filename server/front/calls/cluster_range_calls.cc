// See cluster_range_calls.h.

#include "server/front/calls/cluster_range_calls.h"

#include <algorithm>
#include <utility>

#include "client/route/full_key.h"
#include "kv/types/survey.h"
#include "kv/types/table.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/items.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

ClusterRangeCalls::ClusterRangeCalls(const FrontOptions& options, CallTable* calls,
                                     MetaClient* meta, Dispatcher* dispatcher,
                                     LeaderFinder* leader_finder, RangeSplitter* splitter,
                                     RangeMerger* merger, client::Router* router)
    : status_wait_(options.status_wait),
      calls_(calls),
      meta_(meta),
      dispatcher_(dispatcher),
      leader_finder_(leader_finder),
      splitter_(splitter),
      merger_(merger),
      router_(router) {}

void ClusterRangeCalls::Describe(const ClockReading& now, CallId id, const absl::Cord& request,
                                 Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::DescribeRangeRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  meta_->FindRangeById(
      now, wanted->range_id(), deadline,
      [this, id, deadline](const ClockReading& when, RangeAnswer answer, RangeDescriptor range) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        leader_finder_->Find(when, range, deadline, /*briefly=*/false,
                             [this, id, deadline](const ClockReading& later, RangeAnswer reported,
                                                  admin::v1::DescribeRangeResponse report) {
                               if (reported.response.outcome != Outcome::kOk) {
                                 return calls_->Finish(id, ToCallResult(reported, *router_));
                               }
                               AddPlacement(later, id, std::move(report), deadline);
                             });
      });
}

void ClusterRangeCalls::AddPlacement(const ClockReading& now, CallId id,
                                     admin::v1::DescribeRangeResponse report, Instant deadline) {
  const uint64_t controller = router_->Leader(client::kMetaRangeId);
  if (controller == 0) return calls_->Finish(id, OkResult(report));
  // If the controller's store gave the report, it already includes the finished moves, but not the
  // plan.
  const bool knows_done = controller == report.store_id();
  RangeCall call;
  call.kind = ForwardKind::kPlan;
  call.range = RangeId(report.range().range_id());
  call.store = StoreId(controller);
  call.repeatable = true;
  call.deadline = std::min(deadline, now.boot + status_wait_);
  dispatcher_->Send(
      now, std::move(call),
      [this, id, knows_done, report = std::move(report)](const ClockReading&,
                                                         RangeAnswer answer) mutable {
        admin::v1::GetPlanResponse plan;
        const bool answered = answer.response.outcome == Outcome::kOk &&
                              plan.ParseFromString(std::string(answer.response.body));
        if (answered) {
          std::vector<type::v1::Decision> all(report.decisions().begin(), report.decisions().end());
          all.insert(all.end(), plan.planned().begin(), plan.planned().end());
          if (!knows_done) all.insert(all.end(), plan.done().begin(), plan.done().end());
          std::stable_sort(all.begin(), all.end(), [](const auto& one, const auto& other) {
            return one.at_ms() > other.at_ms();
          });
          *report.mutable_decisions() = {all.begin(), all.end()};
        }
        calls_->Finish(id, OkResult(report));
      });
}

void ClusterRangeCalls::Split(const ClockReading& now, CallId id, const absl::Cord& request,
                              Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::SplitRangeRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  absl::Status key = CheckKey(wanted->split_key());
  if (wanted->split_key().empty()) key = absl::InvalidArgumentError("the split key is empty");
  if (!key.ok()) return calls_->Finish(id, RefuseInvalid(key));
  meta_->FindCollection(
      now, wanted->collection(), deadline,
      [this, id, key = wanted->split_key(), deadline](const ClockReading& when, RangeAnswer answer,
                                                      type::v1::Collection collection) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        if (kv::IsNeverSplit(collection.type())) {
          return calls_->Finish(
              id, RefuseInvalid(absl::InvalidArgumentError(
                      "a keyspace of etcd stays in one range, which orders its revisions: create "
                      "another keyspace to spread the load")));
        }
        if (!kv::HasItems(collection.type()))
          return SplitAt(when, id, collection.id(), key, deadline);
        SplitNear(when, id, collection.id(), OperatorsKey(collection, key), deadline);
      });
}

void ClusterRangeCalls::SplitNear(const ClockReading& now, CallId id, uint64_t collection,
                                  const std::string& key, Instant deadline) {
  storage::v1::SurveyRead read;
  read.set_key(key);
  read.set_split_key(true);
  auto on_answer = [this, id, collection, deadline](const ClockReading& when, RangeAnswer answer) {
    const storage::v1::SurveyResult result = DecodeRangeAnswer<storage::v1::SurveyResult>(&answer);
    if (answer.response.outcome != Outcome::kOk)
      return calls_->Finish(id, ToCallResult(answer, *router_));
    SplitAt(when, id, collection, result.key(), deadline);
  };
  dispatcher_->Send(now,
                    ItemRead(kv::Operation::kSurvey, collection, key,
                             absl::Cord(read.SerializeAsString()), deadline),
                    on_answer);
}

void ClusterRangeCalls::SplitAt(const ClockReading& now, CallId id, uint64_t collection,
                                const std::string& key, Instant deadline) {
  splitter_->Split(now, client::FullKey(collection, key), collection, deadline,
                   [this, id](const ClockReading&, RangeAnswer split, SplitRanges ranges) {
                     if (split.response.outcome != Outcome::kOk) {
                       return calls_->Finish(id, ToCallResult(split, *router_));
                     }
                     admin::v1::SplitRangeResponse response;
                     if (ranges.left.range_id() != 0) *response.mutable_left() = ranges.left;
                     *response.mutable_right() = ranges.right;
                     calls_->Finish(id, OkResult(response));
                   });
}

void ClusterRangeCalls::Merge(const ClockReading& now, CallId id, const absl::Cord& request,
                              Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::MergeRangesRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  // A caller that names both ranges may be repeating a call that is still running.
  const bool waits = wanted->right_range_id() != 0;
  merger_->Merge(now, {wanted->range_id(), wanted->right_range_id(), waits}, deadline,
                 [this, id](const ClockReading&, RangeAnswer answer, RangeDescriptor merged) {
                   if (answer.response.outcome != Outcome::kOk) {
                     return calls_->Finish(id, ToCallResult(answer, *router_));
                   }
                   admin::v1::MergeRangesResponse response;
                   *response.mutable_range() = std::move(merged);
                   calls_->Finish(id, OkResult(response));
                 });
}

}  // namespace rasputin::server
