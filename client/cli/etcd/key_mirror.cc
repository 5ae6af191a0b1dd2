// See key_mirror.h.

#include "client/cli/etcd/key_mirror.h"

#include <utility>

namespace rasputin::client::etcd {
namespace {

bool IsSameState(const keyspace::v1::Key& old, const mvccpb::KeyValue& key) {
  return old.mod_revision() == key.mod_revision() && old.version() == key.version() &&
         old.create_revision() == key.create_revision() && old.lease() == key.lease() &&
         old.value() == key.value();
}

}  // namespace

KeyMirror::KeyMirror(EtcdLink* link, const Patience* patience, EtcdSource* source,
                     ImportTarget* target, LeaseMirror* leases, const ImportOptions* options,
                     Judge judge)
    : source_(source),
      target_(target),
      leases_(leases),
      options_(options),
      judge_(std::move(judge)),
      watch_(link, patience, [this](mvccpb::Event* event) { return Take(event); }) {}

absl::Status KeyMirror::Copy() {
  uncopied_.emplace();
  if (absl::Status status = target_->batch()->Flush(); !status.ok()) return status;
  absl::StatusOr<keyspace::v1::DumpResponse> old = target_->ReadPage("");
  if (!old.ok()) return old.status();
  old_ = *std::move(old);
  old_index_ = 0;
  absl::Status status = watch_.Begin();
  for (uint64_t done = 0; status.ok() && uncopied_.has_value();) {
    absl::StatusOr<etcdserverpb::RangeResponse> page = source_->ReadPage(*uncopied_);
    if (!page.ok()) return page.status();
    const uint64_t total = done + static_cast<uint64_t>(page->count());
    done += static_cast<uint64_t>(page->kvs_size());
    // The page comes first, because the watch may go beyond its revision.
    status = CopyPage(&*page);
    if (status.ok()) status = watch_.Reach(page->header().revision());
    options_->on_progress("keys imported", done, total);
  }
  return status;
}

absl::Status KeyMirror::CatchUp() {
  const absl::StatusOr<int64_t> present = source_->PresentRevision();
  return present.ok() ? watch_.Reach(*present) : present.status();
}

absl::StatusOr<bool> KeyMirror::PassOldKeys(const mvccpb::KeyValue* key) {
  while (true) {
    if (old_index_ == old_.keys_size()) {
      if (old_.resume_key().empty()) return false;
      absl::StatusOr<keyspace::v1::DumpResponse> page = target_->ReadPage(old_.resume_key());
      if (!page.ok()) return page.status();
      old_ = *std::move(page);
      old_index_ = 0;
      continue;
    }
    const keyspace::v1::Key& old = old_.keys(old_index_);
    if (key != nullptr && old.key() > key->key()) return false;
    ++old_index_;
    if (key != nullptr && old.key() == key->key()) return IsSameState(old, *key);
    if (absl::Status status = target_->batch()->Remove(old.key()); !status.ok()) return status;
  }
}

absl::Status KeyMirror::CopyPage(etcdserverpb::RangeResponse* page) {
  uncopied_.reset();
  if (page->more()) uncopied_ = page->kvs().rbegin()->key() + '\0';
  for (mvccpb::KeyValue& key : *page->mutable_kvs()) {
    target_->NotePairBytes(key.key().size() + key.value().size());
    const absl::StatusOr<bool> is_there = PassOldKeys(&key);
    if (!is_there.ok()) return is_there.status();
    if (*is_there) continue;
    if (absl::Status status = Store(&key); !status.ok()) return status;
  }
  return page->more() ? absl::OkStatus() : PassOldKeys(nullptr).status();
}

absl::Status KeyMirror::Take(mvccpb::Event* event) {
  if (absl::Status status = judge_(*event); !status.ok()) return status;
  const std::string& key = event->kv().key();
  // A later page has the key as this change, or a later one, has left it.
  if (uncopied_.has_value() && key >= *uncopied_) return absl::OkStatus();
  if (event->type() == mvccpb::Event::DELETE) return target_->batch()->Remove(key);
  target_->NotePairBytes(key.size() + event->kv().value().size());
  return Store(event->mutable_kv());
}

absl::Status KeyMirror::Store(mvccpb::KeyValue* given) {
  if (given->lease() != 0) {
    if (absl::Status status = leases_->Use(given->lease()); !status.ok()) return status;
  }
  keyspace::v1::Key key;
  key.set_key(given->key());
  key.set_create_revision(given->create_revision());
  key.set_mod_revision(given->mod_revision());
  key.set_version(given->version());
  key.set_value(std::move(*given->mutable_value()));
  key.set_lease(given->lease());
  return target_->batch()->Add(std::move(key));
}

}  // namespace rasputin::client::etcd
