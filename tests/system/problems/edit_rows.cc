// Makes one row of each given collection wrong in a stopped node's engine, with valid checksums.
//
// Usage: edit_rows STORAGE_DIR change|add|remove COLLECTION_ID...
// It takes the collection's largest row, and flips its last bit, copies it or deletes it.

#include <glog/logging.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <thread>

#include "kv/engine/engine.h"
#include "kv/format/key.h"
#include "server/os/disk/disk_engine.h"

namespace {

namespace kv = rasputin::kv;

void Edit(const kv::Engine& engine, const std::string& edit, uint64_t collection,
          kv::EngineBatch* batch) {
  const std::string begin = kv::DataKey(collection, "");
  const auto rows = engine.NewIterator(begin, kv::DataKey(collection + 1, ""));
  std::string key;
  std::string value;
  for (rows->Seek(begin); rows->Valid(); rows->Next()) {
    if (rows->value_size() <= value.size()) continue;
    key = std::string(rows->key());
    value = rows->TakeValue();
  }
  CHECK(!key.empty()) << "collection " << collection << " has no rows here";
  if (edit == "remove") return batch->Delete(key);
  if (edit == "add") return batch->Put(key + "+", value);
  CHECK_EQ(edit, "change");
  value.back() ^= 1;
  batch->Put(key, value);
}

}  // namespace

int main(int argc, char** argv) {
  CHECK_GE(argc, 4) << "usage: edit_rows STORAGE_DIR change|add|remove COLLECTION_ID...";
  kv::RocksOptions rocks;
  rocks.path = std::string(argv[1]) + "/state";
  const auto disk = rasputin::server::OpenDiskEngine(rocks, {}).value();
  kv::EngineBatch batch;
  for (int i = 3; i < argc; ++i) Edit(*disk->engine, argv[2], std::stoull(argv[i]), &batch);
  CHECK(disk->engine->Write(batch).ok() && disk->engine->StartFlush().ok());
  while (disk->engine->UnflushedBytes() > 0)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  return 0;
}
