// See program.h.

#include "tests/sim/program.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "range/meta/meta_state.h"
#include "range/startup/manifest.h"

namespace rasputin::sim {
namespace {

constexpr char kHoldFile[] = "HOLD";

}  // namespace

void Program::Record(uint32_t prepared, uint32_t in_force) {
  if (cluster_->scheduler().now() < busy_until_) return;
  Write([prepared, in_force](Node* node) {
    range::RecordVersions(node->directory(), prepared, in_force).IgnoreError();
  });
}

void Program::Hold(uint32_t version) {
  Write([version](Node* node) {
    node->directory()->ReplaceFile(kHoldFile, std::to_string(version)).IgnoreError();
  });
}

server::RecordedVersions Program::recorded() const {
  auto* directory = cluster_->node(node_).directory();
  const auto manifest = range::LoadManifest(directory).value();
  const int held_at = std::stoi(directory->ReadFile(kHoldFile).value_or("0"));
  return {manifest.format(), range::VersionOrFirst(manifest.cluster_version()), "",
          static_cast<uint32_t>(held_at)};
}

void Program::LoseHold() { cluster_->node(node_).directory()->Remove(kHoldFile).IgnoreError(); }

void Program::Write(std::function<void(Node*)> write) {
  Node* node = &cluster_->node(node_);
  const RealTime now = cluster_->scheduler().now();
  busy_until_ = std::max(busy_until_, now) + random_.Between(1, 400) * kMillisecond;
  cluster_->scheduler().After(busy_until_ - now, "manifest", 0,
                              [node, write = std::move(write), starts = node->counters().starts] {
                                if (node->alive() && node->counters().starts == starts) write(node);
                              });
}

storage::v1::MetaQueryResult StoresListedAt(const Node& node) {
  storage::v1::MetaQuery query;
  query.set_stores(true);
  const auto read = range::AnswerMetaQuery(absl::Cord(query.SerializeAsString()), node.engine());
  storage::v1::MetaQueryResult meta;
  CHECK(meta.ParseFromString(std::string(read.value().response)));
  return meta;
}

}  // namespace rasputin::sim
