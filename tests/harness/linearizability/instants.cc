// See instants.h.
//
// The life of a key is divided into *periods*, one for each version, and one before the first. In a
// period come the write, reads of its value, perhaps a deletion, then reads that find nothing.

#include "tests/harness/linearizability/instants.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace rasputin::linearizability {
namespace {

constexpr int kNone = -1;

// Who comes before whom.
class Order {
 public:
  int AddNode(const Operation* operation) {
    operations_.push_back(operation);
    return static_cast<int>(operations_.size()) - 1;
  }
  // Nothing if one of them is none.
  void Add(int before, int after) {
    if (before != kNone && after != kNone && before != after) edges_.emplace_back(before, after);
  }
  // Whoever returned before another one was called comes before it.
  void AddRealTime();
  // Operations of which each must come before the next, and the last before the first; empty: none.
  std::vector<const Operation*> FindCircle();

 private:
  std::vector<const Operation*> operations_;  // By node; null: a mere moment.
  std::vector<std::pair<int, int>> edges_;
};

void Order::AddRealTime() {
  std::vector<std::pair<int64_t, int>> returns;
  const int nodes = static_cast<int>(operations_.size());
  for (int node = 0; node < nodes; ++node) {
    const Operation* operation = operations_[node];
    if (operation == nullptr || operation->result != Result::kOk) continue;
    returns.emplace_back(operation->returned_ns, node);
  }
  std::sort(returns.begin(), returns.end());
  // One moment for each return, in a chain, so that there are not as many edges as pairs.
  std::vector<int> moments;
  for (const auto& [time, node] : returns) {
    const int moment = AddNode(nullptr);
    Add(node, moment);
    if (!moments.empty()) Add(moments.back(), moment);
    moments.push_back(moment);
  }
  for (int node = 0; node < nodes; ++node) {
    if (operations_[node] == nullptr) continue;
    const std::pair<int64_t, int> called(operations_[node]->called_ns, kNone);
    const auto later = std::lower_bound(returns.begin(), returns.end(), called);
    if (later != returns.begin()) Add(moments[later - returns.begin() - 1], node);
  }
}

std::vector<const Operation*> Order::FindCircle() {
  std::sort(edges_.begin(), edges_.end());
  std::vector<int> waits_for(operations_.size(), 0);
  std::vector<size_t> first(operations_.size() + 1, edges_.size());
  for (size_t i = edges_.size(); i-- > 0;) {
    ++waits_for[edges_[i].second];
    first[edges_[i].first] = i;
  }
  for (size_t node = operations_.size(); node-- > 0;) {
    first[node] = std::min(first[node], first[node + 1]);
  }
  std::vector<int> free;
  for (size_t node = 0; node < operations_.size(); ++node) {
    if (waits_for[node] == 0) free.push_back(static_cast<int>(node));
  }
  for (size_t done = 0; done < free.size(); ++done) {
    for (size_t i = first[free[done]]; i < first[free[done] + 1]; ++i) {
      if (--waits_for[edges_[i].second] == 0) free.push_back(edges_[i].second);
    }
  }
  if (free.size() == operations_.size()) return {};
  // Whoever waits still waits for another one that does: backwards until somebody comes again.
  std::vector<int> before(operations_.size(), kNone);
  for (const auto& [from, to] : edges_) {
    if (waits_for[from] > 0 && waits_for[to] > 0) before[to] = from;
  }
  int node = static_cast<int>(
      std::find_if(waits_for.begin(), waits_for.end(), [](int n) { return n > 0; }) -
      waits_for.begin());
  std::vector<bool> seen(operations_.size(), false);
  for (; !seen[node]; node = before[node]) seen[node] = true;
  std::vector<const Operation*> circle;
  int at = node;
  do {
    if (operations_[at] != nullptr) circle.push_back(operations_[at]);
    at = before[at];
  } while (at != node);
  std::reverse(circle.begin(), circle.end());
  return circle;
}

struct Seen {
  const Operation* operation;
  int node;
};

// A version of a key, and what was seen of it.
struct Period {
  std::vector<Seen> writes;
  std::vector<Seen> reads;
  std::optional<Seen> deletion;
  int begins = kNone;
  int ends = kNone;
  int64_t known_at = kNever;  // Somebody had returned who knew of this version, or of a later one.
};

bool Wrote(const Operation& operation) {
  return operation.kind == Kind::kSet || (operation.kind == Kind::kCas && operation.swapped);
}

// All that happened to one key.
class Life {
 public:
  void Add(const Operation& operation, int node) {
    if (operation.result == Result::kOk) {
      if (operation.version != 0) {
        const std::string& value = Wrote(operation) ? operation.value : *operation.observed;
        versions_.emplace(value, operation.version);
      }
      answered_.push_back({&operation, node});
    } else if (operation.kind == Kind::kDelete) {
      lost_deletion_ = std::min(lost_deletion_, operation.called_ns);
    } else if (operation.kind != Kind::kGet) {
      lost_writes_.push_back({&operation, node});
    }
  }

  // False: a key was absent at a time when nothing explains it.
  bool Relate(Order* order) {
    periods_[0];
    for (const Seen& seen : answered_) Place(seen);
    // Of a write of unknown outcome that somebody saw.
    for (const Seen& write : lost_writes_) {
      const auto version = versions_.find(write.operation->value);
      if (version != versions_.end()) periods_[version->second].writes.push_back(write);
    }
    for (auto& [version, period] : periods_) RelatePeriod(order, &period);
    int64_t known_at = kNever;
    for (auto it = periods_.rbegin(); it != periods_.rend(); ++it) {
      for (const auto* list : {&it->second.writes, &it->second.reads}) {
        for (const Seen& seen : *list) {
          if (seen.operation->result != Result::kOk) continue;
          known_at = std::min(known_at, seen.operation->returned_ns);
        }
      }
      it->second.known_at = known_at;
    }
    for (const auto& [version, period] : periods_) in_order_.push_back(&period);
    return std::all_of(absences_.begin(), absences_.end(),
                       [&](const Seen& absence) { return RelateAbsence(absence, order); });
  }

 private:
  void Place(const Seen& seen) {
    const Operation& operation = *seen.operation;
    if (!Wrote(operation) && !operation.observed.has_value()) {
      absences_.push_back(seen);
      return;
    }
    const std::string& value = Wrote(operation) ? operation.value : *operation.observed;
    const auto version = versions_.find(value);
    if (operation.version == 0 && version == versions_.end()) return;
    Period& period = periods_[operation.version != 0 ? operation.version : version->second];
    if (operation.kind == Kind::kDelete) {
      // A batch that writes, deletes and writes a key has one within its version, before the last.
      const bool is_first = !period.deletion.has_value() ||
                            operation.called_ns < period.deletion->operation->called_ns;
      if (is_first) period.deletion = seen;
    } else {
      (Wrote(operation) ? period.writes : period.reads).push_back(seen);
    }
  }

  void RelatePeriod(Order* order, Period* period) {
    period->begins = order->AddNode(nullptr);
    period->ends = order->AddNode(nullptr);
    order->Add(last_end_, period->begins);
    last_end_ = period->ends;
    // A batch may write a key several times in one version; then nothing is known of their order.
    const bool once = period->writes.size() <= 1;
    const int write = once && !period->writes.empty() ? period->writes[0].node : kNone;
    const int deletion = once && period->deletion.has_value() ? period->deletion->node : kNone;
    const auto within = [&](int node) {
      order->Add(period->begins, node);
      order->Add(node, period->ends);
    };
    for (const Seen& one : period->writes) within(one.node);
    if (period->deletion.has_value()) within(period->deletion->node);
    order->Add(write, deletion);
    for (const Seen& read : period->reads) {
      within(read.node);
      order->Add(write, read.node);
      order->Add(read.node, deletion);
    }
  }

  // Whether the key may have been deleted in the period by the time the operation returned.
  bool MayBeGone(const Period& period, const Operation& by) const {
    if (period.deletion.has_value()) return period.deletion->operation->called_ns <= by.returned_ns;
    return lost_deletion_ <= by.returned_ns;
  }

  // In which of the periods it was absent is not always certain: then it is related to the earliest
  // and the latest that may be.
  bool RelateAbsence(const Seen& absence, Order* order) {
    const Operation& operation = *absence.operation;
    // Once the next version was known this one was over, and so were all before it.
    size_t at =
        static_cast<size_t>(std::partition_point(in_order_.begin() + 1, in_order_.end(),
                                                 [&](const Period* next) {
                                                   return next->known_at < operation.called_ns;
                                                 }) -
                            in_order_.begin() - 1);
    const Period* earliest = nullptr;
    const Period* latest = nullptr;
    for (; at < in_order_.size() && !IsWrittenAfter(*in_order_[at], operation); ++at) {
      if (at != 0 && !MayBeGone(*in_order_[at], operation)) continue;
      if (earliest == nullptr) earliest = in_order_[at];
      latest = in_order_[at];
    }
    if (earliest == nullptr) return false;
    order->Add(earliest->begins, absence.node);
    if (earliest->writes.size() <= 1) {
      if (!earliest->writes.empty()) order->Add(earliest->writes[0].node, absence.node);
      if (earliest->deletion.has_value()) order->Add(earliest->deletion->node, absence.node);
    }
    order->Add(absence.node, latest->ends);
    return true;
  }

  static bool IsWrittenAfter(const Period& period, const Operation& operation) {
    return std::any_of(period.writes.begin(), period.writes.end(), [&](const Seen& write) {
      return write.operation->called_ns > operation.returned_ns;
    });
  }

  std::map<std::string, uint64_t> versions_;  // By value.
  std::vector<Seen> answered_;
  std::vector<Seen> lost_writes_;
  std::vector<Seen> absences_;
  int64_t lost_deletion_ = kNever;      // When the first one of unknown outcome was called.
  std::map<uint64_t, Period> periods_;  // By version; 0: before the first.
  std::vector<const Period*> in_order_;
  int last_end_ = kNone;
};

}  // namespace

Verdict CheckInstants(const History& history) {
  Verdict verdict;
  Order order;
  std::map<std::string, Life> keys;
  std::map<uint64_t, int> instants;
  for (const Operation& operation : history) {
    if (operation.result == Result::kNotExecuted) continue;
    if (operation.result == Result::kUnknown && operation.kind == Kind::kGet) continue;
    int node = kNone;
    if (operation.instant != 0) {
      const auto [found, inserted] = instants.emplace(operation.instant, kNone);
      if (inserted) found->second = order.AddNode(&operation);
      node = found->second;
    } else {
      node = order.AddNode(&operation);
    }
    keys[operation.key].Add(operation, node);
    ++verdict.operations;
  }
  for (auto& [key, life] : keys) {
    if (life.Relate(&order)) continue;
    verdict.judgement = Judgement::kViolation;
    verdict.key = key;
    verdict.explanation = "it was absent, and nothing explains that";
    return verdict;
  }
  order.AddRealTime();
  const std::vector<const Operation*> circle = order.FindCircle();
  if (circle.empty()) return verdict;
  verdict.judgement = Judgement::kViolation;
  verdict.key = circle.front()->key;
  verdict.explanation = "each of these must come before the next, and the last before the first:\n";
  for (const Operation* operation : circle) {
    if (operation->instant != 0) {
      verdict.explanation += "  one instant, of several keys: ";
    } else {
      verdict.explanation += "  ";
    }
    verdict.explanation += ToString(*operation) + "\n";
  }
  return verdict;
}

}  // namespace rasputin::linearizability
