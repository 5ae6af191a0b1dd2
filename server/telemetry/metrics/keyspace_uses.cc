// See keyspace_uses.h.

#include "server/telemetry/metrics/keyspace_uses.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

using admin::v1::KeyspaceUse;

constexpr struct {
  uint64_t (KeyspaceUse::*get)() const;
  const char* name;
  const char* help;
  bool needs_leader;
} kKeyspaceGauges[] = {
    {&KeyspaceUse::revision, "rasputin_etcd_revision",
     "Current revision of a keyspace that this store leads.", true},
    {&KeyspaceUse::compacted_revision, "rasputin_etcd_compacted_revision",
     "Revision below which a keyspace refuses reads.", true},
    {&KeyspaceUse::keys, "rasputin_etcd_keys", "Keys of a keyspace.", true},
    {&KeyspaceUse::live_bytes, "rasputin_etcd_live_bytes",
     "Size of a keyspace's current keys and values.", true},
    {&KeyspaceUse::old_bytes, "rasputin_etcd_old_bytes",
     "Size of what a compaction of a keyspace would free.", true},
    {&KeyspaceUse::leases, "rasputin_etcd_leases", "Leases of a keyspace.", true},
    {&KeyspaceUse::watches, "rasputin_etcd_watches", "Watches of a keyspace at this node.", false},
    {&KeyspaceUse::watch_lag, "rasputin_etcd_watch_lag_revisions",
     "Revisions by which this node's slowest watch is behind.", false},
};

}  // namespace

KeyspaceUses DescribeKeyspaceUses(const std::vector<KeyspaceReport>& reports,
                                  const range::Census& census) {
  KeyspaceUses uses;
  for (const KeyspaceReport& report : reports) {
    KeyspaceUse& use = uses[report.keyspace];
    use.set_watches(report.watches);
    use.set_watch_lag(report.watch_lag);
    if (census.collections.count(report.keyspace) == 0) continue;
    const storage::v1::KeyspaceState& state = report.state;
    use.set_revision(state.revision());
    use.set_compacted_revision(state.compacted());
    use.set_keys(state.keys());
    use.set_live_bytes(state.live_bytes());
    use.set_old_bytes(state.bytes() - std::min(state.bytes(), state.live_bytes()));
    use.set_leases(state.leases());
    use.set_loading(state.loading());
  }
  return uses;
}

// Two nodes may both have answered as the leader during a handover.
void AddKeyspaceUse(const KeyspaceUse& part, KeyspaceUse* sum) {
  const uint64_t watches = sum->watches() + part.watches();
  const uint64_t watch_lag = std::max(sum->watch_lag(), part.watch_lag());
  if (part.revision() > sum->revision()) *sum = part;
  sum->set_watches(watches);
  sum->set_watch_lag(watch_lag);
}

std::string RenderKeyspaceUses(const KeyspaceUses& uses) {
  std::string text;
  for (const auto& gauge : kKeyspaceGauges) {
    std::string series;
    for (const auto& [id, use] : uses) {
      if (gauge.needs_leader && use.revision() == 0) continue;
      absl::StrAppend(&series, gauge.name, "{collection=\"", id, "\"} ", (use.*gauge.get)(), "\n");
    }
    if (series.empty()) continue;
    absl::StrAppend(&text, "# HELP ", gauge.name, " ", gauge.help, "\n# TYPE ", gauge.name,
                    " gauge\n", series);
  }
  return text;
}

}  // namespace rasputin::server
