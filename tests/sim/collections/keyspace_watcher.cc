// See keyspace_watcher.h.

#include "tests/sim/collections/keyspace_watcher.h"

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"

namespace rasputin::sim::collections::keyspace {

namespace {

constexpr char kWatchCompacted[] = "keyspace: a watch was ended by a compaction";
constexpr char kWatchedSnapshot[] = "keyspace: a store installed a snapshot under an open watch";
constexpr char kProgressed[] = "keyspace: a request for progress was answered";

}  // namespace

std::vector<std::string> Watcher::Situations() {
  return {kWatchCompacted, kWatchedSnapshot, kProgressed};
}

void Watcher::Open() {
  pb::WatchRequest request;
  *request.mutable_create_request() = requests_->Watch();
  request.mutable_create_request()->set_watch_id(1);
  WatchStream* const record = record_ = &journal_->streams.emplace_back();
  const auto page = [this, record](const absl::Cord& bytes) {
    if (stream_ == nullptr || record != record_) return false;
    OnResponse(Parse<pb::WatchResponse>(bytes));
    return true;
  };
  const auto ended = [this, record](const Reply& reply) {
    if (record == record_) stream_ = nullptr;
    if (reply.ok() || reply.code == absl::StatusCode::kInvalidArgument)
      stage_->Violate("Watches", "a node has ended a stream of watches: " + reply.message);
  };
  stream_ = stage_->Stream(Rpc::kEtcdWatch, request, page, ended, 60 * kSecond);
  stream_->input.ended = false;
  process_ = {stream_->node->number(), stream_->node->counters().starts};
  record->node = process_.first;
  record->creations[1] = {request.create_request(), journal_->Know(stage_->now(), process_)};
  watches_.clear();
  progress_ = 0;
}

void Watcher::Act() {
  if (stream_ == nullptr) return Open();
  const uint64_t choice = stage_->random.Below(8);
  if (choice < 4 && !watches_.empty()) return AskForProgress();
  pb::WatchRequest request;
  if (watches_.size() > 3) {
    request.mutable_cancel_request()->set_watch_id(*watches_.begin());
    watches_.erase(watches_.begin());
  } else {
    const auto id = static_cast<int64_t>(record_->creations.size()) + 1;
    *request.mutable_create_request() = requests_->Watch();
    request.mutable_create_request()->set_watch_id(id);
    record_->creations[id] = {request.create_request(), journal_->Know(stage_->now(), process_)};
  }
  stage_->Send(stream_.get(), request);
}

void Watcher::AskForProgress() {
  pb::WatchRequest request;
  request.mutable_progress_request();
  record_->progress_requests.push_back(journal_->Know(stage_->now(), process_));
  stage_->Send(stream_.get(), request);
}

void Watcher::OnResponse(const pb::WatchResponse& response) {
  if (stage_->cluster.scheduler().trace())
    stage_->cluster.scheduler().Note("a watcher got " + api::MessageText(response));
  const uint64_t snapshots = stream_->node->store_counters().snapshots_installed;
  if (snapshots > snapshots_ && !record_->responses.empty()) stage_->Hit(kWatchedSnapshot);
  snapshots_ = snapshots;
  record_->responses.emplace_back(stage_->now(), response);
  journal_->Show(stage_->now(), process_, response.header().revision());
  if (response.created()) watches_.insert(response.watch_id());
  if (response.canceled()) watches_.erase(response.watch_id());
  if (response.compact_revision() != 0) stage_->Hit(kWatchCompacted);
  if (response.watch_id() != -1) return;
  progress_ = response.header().revision();
  stage_->Hit(kProgressed);
}

std::string Watcher::Behind(int64_t revision) {
  if (stream_ == nullptr || stream_->node->retired() || watches_.empty() || progress_ >= revision)
    return "";
  AskForProgress();
  return absl::StrCat("the watches at store ", node() + 1, " do not reach revision ", revision);
}

}  // namespace rasputin::sim::collections::keyspace
