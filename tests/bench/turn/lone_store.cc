// See lone_store.h.

#include "tests/bench/turn/lone_store.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::bench {
namespace {

constexpr uint64_t kFirstRange = range::kMetaRangeId + 1;

// Returns a key of 16 bytes. Each range has the keys with one number.
std::string KeyOf(size_t range, size_t key) {
  return absl::StrCat(absl::Dec(range, absl::kZeroPad6), absl::Dec(key, absl::kZeroPad10));
}

std::string FullKey(const std::string& key) {
  return range::CollectionPrefix(range::kDefaultCollectionId) + key;
}

storage::v1::StoreManifest ManifestWith(size_t ranges) {
  storage::v1::StoreManifest manifest;
  manifest.set_cluster_id(1);
  manifest.set_store_id(1);
  auto* record = manifest.mutable_bootstrap();
  record->set_cluster_id(1);
  record->add_stores()->set_store_id(1);
  std::string start = range::CollectionPrefix(1);
  for (size_t i = 0; i <= ranges; ++i) {
    auto* descriptor = record->add_ranges();
    descriptor->set_range_id(range::kMetaRangeId + i);
    descriptor->set_generation(1);
    descriptor->set_collection_id(i == 0 ? 1 : range::kDefaultCollectionId);
    descriptor->set_start_key(start);
    start = FullKey(i == 0 ? "" : KeyOf(i, 0));
    if (i < ranges) descriptor->set_end_key(start);
    auto* replica = descriptor->add_replicas();
    replica->set_replica_id(1);
    replica->set_store_id(1);
    descriptor->set_next_replica_id(2);
  }
  auto* collection = record->add_collections();
  collection->set_id(range::kDefaultCollectionId);
  collection->set_name("default");
  collection->set_type(type::v1::COLLECTION_TYPE_KV);
  collection->set_ready(true);
  return manifest;
}

range::Request SetOf(size_t range, size_t key, std::string value) {
  kv::v1::SetRequest set;
  set.set_key(KeyOf(range, key));
  set.set_value(std::move(value));
  range::Request request;
  request.range = range::RangeId(kFirstRange + range);
  request.generation = range::Generation(1);
  request.operation = kv::Operation::kSet;
  request.first_key = request.last_key = FullKey(set.key());
  request.body = set.SerializeAsString();
  return request;
}

}  // namespace

LoneStore::LoneStore(const Load& load, kv::Engine* engine) : load_(load) {
  for (size_t key = 0; key < load.keys; ++key) {
    std::string value(load.value_bytes, '\0');
    for (char& byte : value) byte = static_cast<char>(random_());
    sets_.push_back(SetOf(key % load.ranges, key, std::move(value)));
  }
  std::shuffle(sets_.begin(), sets_.end(), random_);
  CHECK(range::Store::Bootstrap(&directory_, ManifestWith(load.ranges)).ok());
  const range::Ports ports{&directory_, engine, this, this, this};
  store_ = range::Store::Open({}, ports, Now()).value();
  while (store_->ListLed(Now()).size() <= load.ranges) {
    RunTurn();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

void LoneStore::Step() {
  const range::ClockReading now = Now();
  while (submitted_ - answered_ < load_.outstanding) {
    range::Request set = sets_[submitted_++ % sets_.size()];
    set.id = {/*client_id=*/1, submitted_, 0, static_cast<uint64_t>(now.wall_us / 1000)};
    set.completion = this;
    store_->Submit(now, std::move(set));
  }
  RunTurn();
}

void LoneStore::RunTurn() {
  const range::ClockReading now = Now();
  if (store_->NextLeaseDeadline() <= now.boot) store_->LeaseTick(now);
  CarryLeases(now);
  const absl::Status status = store_->RunTurn(now);
  CHECK(status.ok()) << status;
  if (const auto peers = store_->TakeLeasePeers()) store_->SetLeasePeers(*peers);
  std::unique_ptr<consensus::log::WriteJob> job = store_->log()->TakeWrite();
  if (job == nullptr) return;
  CHECK(store_->log()->Execute(job.get()).ok());
  const consensus::log::Lsn durable = store_->log()->FinishWrite(std::move(job));
  store_->LeaseLogDurable(now, consensus::DualInstant::At(now), durable);
  store_->OnLogDurable(now, durable);
}

void LoneStore::CarryLeases(const range::ClockReading& now) {
  range::Store::LeaseOutput output = store_->TakeLeaseOutput();
  CHECK(output.send.empty()) << "the store has no peers";
  if (!output.updates.empty()) store_->OnLeaseUpdates(now, std::move(output.updates));
}

range::ClockReading LoneStore::Now() {
  range::ClockReading now;
  now.boot = now.raw = consensus::Instant(std::chrono::steady_clock::now().time_since_epoch());
  const auto wall = std::chrono::system_clock::now().time_since_epoch();
  now.wall_us = std::chrono::duration_cast<std::chrono::microseconds>(wall).count();
  return now;
}

void LoneStore::Done(range::Response response) {
  ++answered_;
  if (response.outcome == range::Outcome::kOverloaded) return;
  CHECK(response.outcome == range::Outcome::kOk) << "a set failed: " << response.message;
  ++writes_;
}

}  // namespace rasputin::bench
