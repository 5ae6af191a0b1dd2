// See keyspace_load.h.

#include "kv/etcd/keyspace_load.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "etcd/mvcc.pb.h"
#include "kv/etcd/keyspace_bodies.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_users.h"
#include "kv/etcd/skipped_revisions.h"

namespace rasputin::kv {
namespace {

using storage::v1::KeyspaceLoad;

// Loaded numbers stay below this, so that no later one overflows etcd's signed fields.
constexpr uint64_t kLoadedNumberEnd = uint64_t{1} << 62;

bool IsLoadable(const mvccpb::KeyValue& key) {
  const auto fits = [](int64_t number) { return static_cast<uint64_t>(number) < kLoadedNumberEnd; };
  if (key.key().empty() || !fits(key.mod_revision()) || !fits(key.version())) return false;
  return key.version() == 0 ||
         (key.create_revision() > 0 && key.create_revision() <= key.mod_revision());
}

Outcome RefuseLoadStep(const char* message) {
  return {OutcomeCode::kFailedPrecondition, {}, message};
}

class LoadStep {
 public:
  LoadStep(const KeyspaceLoad& load, KeyspaceWriter* writer, storage::v1::KeyspaceResult* result)
      : load_(load), writer_(writer), result_(result) {}

  std::optional<Outcome> Take() {
    if (load_.step() == KeyspaceLoad::STEP_BEGIN) return Begin();
    const bool ends = load_.step() == KeyspaceLoad::STEP_END;
    if (ends ? load_.revision() >= kLoadedNumberEnd : load_.step() != KeyspaceLoad::STEP_ADD) {
      return RefuseMalformedKeyspaceRequest();
    }
    if (state_.loading == 0) {
      if (ends && state_.swept >= std::max(load_.revision(), kSkippedRevisions))
        return std::nullopt;
      return RefuseLoadStep(
          "the keyspace is not being loaded: begin the load anew, into a new collection");
    }
    if (load_.loader() != 0 && state_.loader != 0 && state_.loader != load_.loader()) {
      return RefuseLoadStep(
          "another restore or import has taken this keyspace over; run only one at a time");
    }
    if (load_.loader() != 0 && load_.sequence() < state_.load_sequence) {
      return RefuseLoadStep("a later step of this load has overtaken this one");
    }
    if (ends) return End();
    std::optional<Outcome> failure = load_.has_users()               ? AddUsers()
                                     : !load_.ended_leases().empty() ? EndLeases()
                                                                     : AddKeys();
    if (load_.loader() != 0 && !failure.has_value() &&
        result_->refusal() == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) {
      state_.load_sequence = load_.sequence();
    }
    return failure;
  }

 private:
  std::optional<Outcome> Begin() {
    // Each change counts in `bytes` until a sweep removes it, and that raises `sweep_from`.
    if (state_.loading == 0 && ((state_.bytes | state_.leases) != 0 || state_.sweep_from > 1)) {
      return RefuseLoadStep("the keyspace has been written already: load into a new collection");
    }
    if (state_.loader != load_.loader()) state_.load_sequence = 0;
    state_.loader = load_.loader();
    state_.load_sequence = std::max(state_.load_sequence, load_.sequence());
    state_.loading = 1;
    RaiseTerm();
    return std::nullopt;
  }

  std::optional<Outcome> End() {
    if (state_.authenticates != 0 &&
        CheckKeyspaceRoot(&rows_) != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) {
      return RefuseLoadStep(
          "authentication is enabled, but no user root has the role root: load that user, or "
          "disable it");
    }
    state_.JumpTo(std::max(
        {state_.revision + kSkippedRevisions, load_.revision(), load_.remembered_revision()}));
    state_.loading = state_.loader = state_.load_sequence = 0;
    RaiseTerm();
    return std::nullopt;
  }

  void RaiseTerm() {
    if (writer_->unlimited()) state_.RaiseTerm(writer_->version() >> 16, writer_->scope().term);
  }

  std::optional<Outcome> AddUsers() {
    const std::optional<storage::v1::KeyspaceRefusal> refusal =
        LoadKeyspaceUsers(load_.users(), writer_);
    if (!refusal.has_value()) return RefuseMalformedKeyspaceRequest();
    result_->set_refusal(*refusal);
    return std::nullopt;
  }

  std::optional<Outcome> EndLeases() {
    bool has_keys = false;
    for (const int64_t id : load_.ended_leases()) {
      rows_.ForEachWhile(rows_.AttachedSpan(static_cast<uint64_t>(id), ""),
                         [&](absl::string_view, absl::string_view) {
                           has_keys = true;
                           return false;
                         });
    }
    if (has_keys) return RefuseLoadStep("a lease that is to end still has keys: remove them first");
    for (const int64_t ended : load_.ended_leases()) {
      const auto id = static_cast<uint64_t>(ended);
      if (rows_.Lease(id).has_value()) writer_->EraseLease(id);
    }
    return std::nullopt;
  }

  std::optional<Outcome> AddKeys() {
    std::vector<int64_t> ids;
    for (const storage::v1::KeyspaceLease& lease : load_.leases()) {
      if (lease.id() == 0) return RefuseMalformedKeyspaceRequest();
      ids.push_back(lease.id());
    }
    std::sort(ids.begin(), ids.end());
    std::vector<mvccpb::KeyValue> keys;
    for (const std::string& bytes : load_.keys()) {
      mvccpb::KeyValue& key = keys.emplace_back();
      if (!key.ParseFromString(bytes) || !IsLoadable(key)) return RefuseMalformedKeyspaceRequest();
      if (key.version() != 0 && key.lease() != 0 &&
          !std::binary_search(ids.begin(), ids.end(), key.lease()) &&
          !rows_.Lease(static_cast<uint64_t>(key.lease())).has_value()) {
        result_->set_refusal(storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND);
        return std::nullopt;
      }
    }
    for (const storage::v1::KeyspaceLease& lease : load_.leases()) {
      if (!rows_.Lease(static_cast<uint64_t>(lease.id())).has_value()) ++state_.leases;
      writer_->PutLease(lease);
    }
    for (const mvccpb::KeyValue& key : keys) {
      const KeyspaceKeyRow row = {static_cast<uint64_t>(key.version()),
                                  static_cast<uint64_t>(key.create_revision()),
                                  static_cast<uint64_t>(key.lease()),
                                  static_cast<uint64_t>(key.mod_revision()), key.value().size()};
      writer_->Load(key.key(), row.lives() ? row : KeyspaceKeyRow(), key.value());
      state_.revision = std::max(state_.revision, row.mod);
    }
    return std::nullopt;
  }

  const KeyspaceLoad& load_;
  KeyspaceWriter* const writer_;
  storage::v1::KeyspaceResult* const result_;
  KeyspaceRows& rows_ = writer_->rows();
  KeyspaceStateRow& state_ = writer_->state();
};

}  // namespace

std::optional<Outcome> LoadKeyspace(const KeyspaceLoad& load, KeyspaceWriter* writer,
                                    storage::v1::KeyspaceResult* result) {
  return LoadStep(load, writer, result).Take();
}

}  // namespace rasputin::kv
