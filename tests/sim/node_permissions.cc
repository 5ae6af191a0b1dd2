// See node_permissions.h.

#include "tests/sim/node_permissions.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/identity/token.h"

namespace rasputin::sim {

NodePermissions::NodePermissions(Cluster* cluster, int node, const PermissionsTruth* truth,
                                 const Random& random)
    : cluster_(cluster), node_(&cluster->node(node)), truth_(truth), random_(random) {
  node_->FollowPermissions([this](server::FrontOptions* options) -> server::PermissionsPort* {
    StartProcess(options);
    return this;
  });
}

void NodePermissions::StartProcess(server::FrontOptions* options) {
  options->secret_number = [this] { return random_.Next(); };
  options->fresh_token = [this] {
    std::string bytes(api::kTokenRandomBytes, 0);
    for (char& byte : bytes) byte = static_cast<char>(random_.Next());
    const api::NewToken token = api::MakeToken(bytes);
    return server::FreshToken{token.text, token.id, token.secret_hash};
  };
  if (process_ != nullptr && enforced().value_or(0) > saved()) {
    cluster_->coverage().Hit(Situation::kPermissionsNotSaved);
  }
  if (saved() > 0 && random_.Chance(0.2)) {
    cluster_->coverage().Hit(Situation::kPermissionsFileLost);
    file_.reset();
  }
  process_ = std::make_shared<Process>();
  if (!file_.has_value()) return;
  process_->copy = server::PermissionsCopy(*file_);
  Enforce();
}

void NodePermissions::Later(RealTime mean, std::function<void()> work) {
  cluster_->scheduler().After(
      random_.ExponentialNs(mean), "rights", static_cast<uint64_t>(node_->number()),
      [this, process = std::weak_ptr<Process>(process_), work = std::move(work)] {
        if (!process.expired() && node_->alive()) work();
      });
}

void NodePermissions::OnPermissions(server::PermissionsUpdate update) {
  const int64_t read_at_seconds = update.read_at.wall_us / 1'000'000;
  process_->copy.Apply(std::move(update));
  Later(100 * kMicrosecond, [this, read_at_seconds] {
    Enforce();
    process_->holder.Confirm(read_at_seconds);
  });
}

void NodePermissions::Enforce() {
  storage::v1::AccessFile file;
  file.set_history(process_->copy.position().history());
  *file.mutable_book() = process_->copy.ToBook(0);
  const uint64_t revision = file.book().revision();
  if (revision > truth_->revision() ||
      file.book().SerializeAsString() != truth_->At(revision).SerializeAsString()) {
    return cluster_->checkers().Report(
        "True Rights", absl::StrCat("store ", node_->number() + 1,
                                    " enforces other rights than those of revision ", revision));
  }
  CheckNotBelow(revision, std::max(confirmed_, enforced().value_or(0)));
  if (enforced() == revision) return;
  process_->holder.Set(file.book());
  process_->enforced = revision;
  Later(random_.Chance(0.05) ? 200 * kMillisecond : 300 * kMicrosecond,
        [this, file] { Save(file); });
}

void NodePermissions::Save(const storage::v1::AccessFile& file) {
  if (file.book().revision() < saved()) return;
  if (node_->disk_full() || node_->disk_stalled() || node_->paused()) {
    return Later(kSecond, [this, file] { Save(file); });
  }
  file_ = file;
}

storage::v1::AccessPosition NodePermissions::Confirmed() const {
  storage::v1::AccessPosition position;
  if (!file_.has_value()) return position;
  position.set_history(file_->history());
  position.set_revision(file_->book().revision());
  return position;
}

void NodePermissions::OnConfirmed(uint64_t revision) {
  confirmed_ = std::max(confirmed_, revision);
  if (node_->alive()) CheckNotBelow(enforced().value_or(revision), revision);
}

void NodePermissions::CheckNotBelow(uint64_t revision, uint64_t floor) {
  if (revision >= floor) return;
  cluster_->checkers().Report(
      "Revocation", absl::StrCat("store ", node_->number() + 1, " enforces revision ", revision,
                                 " after it had confirmed or enforced revision ", floor));
}

}  // namespace rasputin::sim
