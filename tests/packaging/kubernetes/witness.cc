// Writes and reads through the C++ client while pods come and go, and looks at the replicas.
//
//   witness ENDPOINTS CERTS_DIR SECRET_FILE
//
// Each line on standard input is answered by a line of JSON, which names for each range the stores
// of the voters that have caught up. At the end of the input it reads every acknowledged write
// back, and prints the counts. The clients have the default options, and no call is repeated here.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/admin.h"
#include "client/client.h"

namespace rasputin::client {
namespace {

constexpr int kWriters = 4;
constexpr std::chrono::milliseconds kWritePause(25);
constexpr std::chrono::seconds kLookTimeout(2);

struct Counts {
  std::atomic<uint64_t> acknowledged{0};
  std::atomic<uint64_t> lost{0};
  std::atomic<uint64_t> failed{0};
  std::mutex gap_mutex;
  std::chrono::duration<double> gap{0};  // No writer went longer without an acknowledged write.
};

void NoteGap(std::chrono::steady_clock::time_point* since, Counts* counts) {
  const auto now = std::chrono::steady_clock::now();
  const std::lock_guard<std::mutex> lock(counts->gap_mutex);
  counts->gap = std::max<std::chrono::duration<double>>(counts->gap, now - *since);
  *since = now;
}

bool Succeeded(const absl::Status& status, Counts* counts) {
  if (status.ok()) return true;
  ++counts->failed;
  std::cerr << absl::StrCat("A call has failed: ", status.ToString(), "\n");
  return false;
}

void ReadBack(Client* client, const std::string& key, Counts* counts) {
  kv::v1::GetRequest get;
  get.set_key(key);
  const auto read = client->Get(get);
  if (Succeeded(read.status(), counts) && read->value() != "value of " + key) ++counts->lost;
}

// The first digit of a key spreads the writes over the ranges.
void Write(const ClientOptions& options, int writer, const std::atomic<bool>& stop,
           Counts* counts) {
  Client client(options);
  Admin admin(options);
  std::vector<std::string> keys;
  auto acknowledged_at = std::chrono::steady_clock::now();
  for (uint64_t number = 0; !stop; ++number) {
    kv::v1::SetRequest set;
    set.set_key(absl::StrCat(number % 10, "/", writer, "/", number));
    set.set_value("value of " + set.key());
    if (!Succeeded(client.Set(set).status(), counts)) continue;
    ++counts->acknowledged;
    NoteGap(&acknowledged_at, counts);
    keys.push_back(set.key());
    if (number % 3 == 0) ReadBack(&client, keys[keys.size() / 2], counts);
    // This call goes to the endpoint, which may be a pod that leaves, and not to a leader.
    if (number % 3 == 1) Succeeded(admin.GetCollection("default").status(), counts);
    std::this_thread::sleep_for(kWritePause);
  }
  NoteGap(&acknowledged_at, counts);
  for (const std::string& key : keys) ReadBack(&client, key, counts);
}

class ReplicaLook {
 public:
  explicit ReplicaLook(const ClientOptions& options) : admin_(options) {}

  // A range whose leader does not answer is left out.
  std::string Look() {
    Admin admin = admin_.With({kLookTimeout});
    const auto routes = admin.ListRanges("");
    if (!routes.ok()) return "{}";
    std::vector<std::string> fields;
    for (const admin::v1::RangeRoute& route : *routes) {
      const auto report = admin.DescribeRange(route.range().range_id());
      if (!report.ok() || !report->serving()) continue;
      fields.push_back(absl::StrCat("\"", route.range().range_id(), "\": [",
                                    absl::StrJoin(CaughtUp(*report), ", "), "]"));
    }
    return absl::StrCat("{", absl::StrJoin(fields, ", "), "}");
  }

 private:
  // A voter has caught up if it holds all that was committed at the look before.
  std::vector<uint64_t> CaughtUp(const admin::v1::DescribeRangeResponse& report) {
    uint64_t& committed = committed_[report.range().range_id()];
    std::vector<uint64_t> stores;
    for (const type::v1::ReplicaDescriptor& replica : report.range().replicas()) {
      bool has_all = replica.store_id() == report.store_id();
      for (const admin::v1::MemberStatus& member : report.members()) {
        has_all |= member.replica_id() == replica.replica_id() && !member.needs_snapshot() &&
                   member.match_index() >= committed;
      }
      if (has_all && replica.role() != type::v1::REPLICA_ROLE_LEARNER) {
        stores.push_back(replica.store_id());
      }
    }
    committed = report.committed_index();
    return stores;
  }

  Admin admin_;
  std::map<uint64_t, uint64_t> committed_;
};

void Run(const ClientOptions& options) {
  Counts counts;
  std::atomic<bool> stop{false};
  std::vector<std::thread> writers;
  writers.reserve(kWriters);
  for (int writer = 0; writer < kWriters; ++writer) {
    writers.emplace_back([&, writer] { Write(options, writer, stop, &counts); });
  }
  ReplicaLook replicas(options);
  for (std::string line; std::getline(std::cin, line);) std::cout << replicas.Look() << std::endl;
  stop = true;
  for (std::thread& writer : writers) writer.join();
  std::cout << "{\"acknowledged\": " << counts.acknowledged << ", \"lost\": " << counts.lost
            << ", \"failed\": " << counts.failed << ", \"gap_seconds\": " << counts.gap.count()
            << "}" << std::endl;
}

}  // namespace
}  // namespace rasputin::client

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  rasputin::client::ClientOptions options;
  options.endpoints = absl::StrSplit(argv[1], ',');
  options.certs_dir = argv[2];
  options.secret_file = argv[3];
  rasputin::client::Run(options);
  return 0;
}
