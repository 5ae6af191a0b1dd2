// See import.h.

#include "client/etcd/import.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"

namespace rasputin::client::etcd {
namespace {

// etcd limits a page only by its number of keys, so that follows the size of the last page.
constexpr int64_t kFirstPageKeys = 64;
constexpr int64_t kPageKeysMax = 10'000;
constexpr int64_t kPageBytesWanted = 8 << 20;

absl::Status SourceError(const absl::Status& error) {
  if (error.ok()) return error;
  return absl::FailedPreconditionError(absl::StrCat(
      "cannot read from etcd: ", error.message(),
      absl::IsOutOfRange(error) ? "; switch its compaction off during the import"
                                : "; check --from, and the flags for TLS and the user"));
}

class Importer {
 public:
  Importer(EtcdLink* source, const backup::KeyspaceClient* target)
      : source_(source), target_(target), batch_(target) {}

  // The call needs the right to read all keys, so a lack of it shows before anything is changed.
  absl::StatusOr<int64_t> PresentRevision() {
    etcdserverpb::RangeRequest request = AllKeys();
    request.set_count_only(true);
    etcdserverpb::RangeResponse response;
    const absl::Status status = source_->Call("KV/Range", request, &response, nullptr);
    if (!status.ok()) return SourceError(status);
    return response.header().revision();
  }

  // Removes the keys of an earlier attempt. Its leases hold nothing then, and run out later.
  absl::Status Clear() {
    keyspace::v1::DumpRequest request;
    return target_->Dump(&request, [&](const keyspace::v1::DumpResponse& page) {
      request.clear_revision();
      for (const keyspace::v1::Key& key : page.keys()) {
        if (absl::Status status = batch_.Remove(key.key()); !status.ok()) return status;
      }
      return batch_.Flush();
    });
  }

  absl::Status CopyKeys(int64_t revision, const std::function<void(uint64_t, uint64_t)>& on_keys) {
    etcdserverpb::RangeRequest request = AllKeys();
    request.set_revision(revision);
    request.set_limit(kFirstPageKeys);
    for (uint64_t done = 0;;) {
      etcdserverpb::RangeResponse page;
      absl::Status status = source_->Call("KV/Range", request, &page, nullptr);
      if (absl::IsResourceExhausted(status) && request.limit() > 1) {
        request.set_limit(std::max<int64_t>(1, request.limit() / 8));
        continue;
      }
      if (!status.ok()) return SourceError(status);
      for (const mvccpb::KeyValue& key : page.kvs()) {
        if (status = Store(key); !status.ok()) return status;
      }
      on_keys(done + page.kvs_size(), done + page.count());
      done += page.kvs_size();
      if (!page.more()) return absl::OkStatus();
      if (page.kvs().empty()) return SourceError(absl::InternalError("a page has no keys"));
      request.set_key(page.kvs().rbegin()->key() + '\0');
      const int64_t fitting =
          kPageBytesWanted * page.kvs_size() / static_cast<int64_t>(page.ByteSizeLong());
      request.set_limit(
          std::clamp<int64_t>(std::min(fitting, 2 * request.limit()), 1, kPageKeysMax));
    }
  }

  // Also copies the leases that no key has.
  absl::Status CopyLeases() {
    etcdserverpb::LeaseLeasesResponse listed;
    const absl::Status status =
        source_->Call("Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest(), &listed, nullptr);
    if (!status.ok()) return SourceError(status);
    for (const etcdserverpb::LeaseStatus& lease : listed.leases()) {
      if (const absl::StatusOr<bool> lives = CopyLease(lease.id()); !lives.ok())
        return lives.status();
    }
    return absl::OkStatus();
  }

  // Every revision has an event, and a response has whole revisions.
  absl::Status CopyChanges(int64_t* reached, int64_t until) {
    if (*reached >= until) return batch_.Flush();
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest* const watch = request.mutable_create_request();
    watch->set_key(AllKeys().key());
    watch->set_range_end(AllKeys().range_end());
    watch->set_start_revision(*reached + 1);
    watch->set_prev_kv(true);
    etcdserverpb::WatchResponse response;
    absl::Status stored;
    const absl::Status watched = source_->Call("Watch/Watch", request, &response, [&] {
      if (response.compact_revision() != 0) {
        stored = SourceError(absl::OutOfRangeError("its latest changes have been compacted"));
      } else if (response.canceled()) {
        stored = SourceError(absl::CancelledError(response.cancel_reason()));
      }
      for (const mvccpb::Event& event : response.events()) {
        if (stored.ok()) stored = StoreChange(event);
        *reached = event.kv().mod_revision();
      }
      return stored.ok() && *reached < until;
    });
    stored.Update(SourceError(watched));
    return stored.ok() ? batch_.Flush() : stored;
  }

 private:
  static etcdserverpb::RangeRequest AllKeys() {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(1, '\0'));
    request.set_range_end(std::string(1, '\0'));
    return request;
  }

  // Returns false if the lease has ended.
  absl::StatusOr<bool> CopyLease(int64_t id) {
    if (copied_leases_.count(id) != 0) return true;
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    etcdserverpb::LeaseTimeToLiveResponse response;
    absl::Status status = source_->Call("Lease/LeaseTimeToLive", request, &response, nullptr);
    if (!status.ok()) return SourceError(status);
    if (response.grantedttl() <= 0) return false;
    keyspace::v1::Lease lease;
    lease.set_id(id);
    lease.set_ttl_ms(static_cast<uint64_t>(response.grantedttl()) * 1000);
    if (status = batch_.Add(lease); !status.ok()) return status;
    copied_leases_.insert(id);
    return true;
  }

  absl::Status Store(const mvccpb::KeyValue& given) {
    if (given.lease() != 0) {
      const absl::StatusOr<bool> lives = CopyLease(given.lease());
      if (!lives.ok()) return lives.status();
      if (!*lives) return batch_.Remove(given.key());
    }
    keyspace::v1::Key key;
    key.set_key(given.key());
    key.set_create_revision(given.create_revision());
    key.set_mod_revision(given.mod_revision());
    key.set_version(given.version());
    key.set_value(given.value());
    key.set_lease(given.lease());
    return batch_.Add(std::move(key));
  }

  absl::Status StoreChange(const mvccpb::Event& event) {
    const bool deletes = event.type() == mvccpb::Event::DELETE;
    const bool existed = deletes || event.kv().version() > 1;
    if ((existed && event.prev_kv().lease() == 0) || (!deletes && event.kv().lease() == 0)) {
      return absl::FailedPreconditionError(
          absl::StrCat("a key without a lease has changed in etcd at revision ",
                       event.kv().mod_revision(), "; stop all programs that write to it"));
    }
    return Store(event.kv());
  }

  EtcdLink* const source_;
  const backup::KeyspaceClient* const target_;
  backup::KeyspaceBatch batch_;
  std::set<int64_t> copied_leases_;
};

}  // namespace

absl::Status Import(EtcdLink* source, const backup::KeyspaceClient& target,
                    const std::function<void(uint64_t, uint64_t)>& on_keys, Imported* result) {
  Importer importer(source, &target);
  const absl::StatusOr<int64_t> first = importer.PresentRevision();
  if (!first.ok()) return first.status();
  const auto before = target.Describe();
  if (!before.ok()) return before.status();
  if (absl::Status status = target.BeginLoad(); !status.ok()) return status;
  result->begun = true;
  absl::Status status = before->keys() == 0 ? absl::OkStatus() : importer.Clear();
  if (status.ok()) status = importer.CopyKeys(*first, on_keys);
  if (status.ok()) status = importer.CopyLeases();
  if (!status.ok()) return status;
  const absl::StatusOr<int64_t> last = importer.PresentRevision();
  if (!last.ok()) return last.status();
  int64_t reached = *first;
  if (status = importer.CopyChanges(&reached, *last); !status.ok()) return status;
  result->revision = static_cast<uint64_t>(reached);
  return target.EndLoad(result->revision + backup::kRevisionsSkipped);
}

}  // namespace rasputin::client::etcd
