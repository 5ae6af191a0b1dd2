// Maps intervals of keys to values, and finds those that contain a key without looking at the rest.
//
// It is a treap in which each node knows the highest end beneath it. An interval is [start, end),
// and an empty end lies after all keys. Values never move. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_CHANGES_INTERVAL_MAP_H_
#define RASPUTIN_RANGE_CHANGES_INTERVAL_MAP_H_

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"

namespace rasputin::range {

inline bool IsBeforeEnd(absl::string_view key, absl::string_view end) {
  return end.empty() || key < end;
}
inline bool EndsBefore(absl::string_view end, absl::string_view other_end) {
  return !end.empty() && IsBeforeEnd(end, other_end);
}

template <typename Value>
class IntervalMap {
 public:
  bool empty() const { return root_ == nullptr; }

  // Returns the value of the interval, which it creates if need be.
  Value& At(absl::string_view start, absl::string_view end) {
    const Bounds bounds(start, end);
    for (Node* node = root_.get(); node != nullptr;) {
      if (bounds == node->bounds()) return node->value;
      node = (bounds < node->bounds() ? node->left : node->right).get();
    }
    auto node = std::make_unique<Node>();
    node->start = std::string(start);
    node->end = std::string(end);
    // These are the constants of Knuth's MMIX generator.
    node->priority = last_priority_ = last_priority_ * 6364136223846793005u + 1442695040888963407u;
    Value& value = node->value;
    auto [before, after] = Split(std::move(root_), bounds);
    root_ = Join(Join(std::move(before), Mended(std::move(node))), std::move(after));
    return value;
  }

  // Calls `visit(value)` for each interval that contains the key.
  template <typename Visit>
  void ForEachAt(absl::string_view key, const Visit& visit) {
    VisitAt(root_.get(), key, visit);
  }

  // Erases each interval for which `erases(end, value)` returns true.
  template <typename Erases>
  void EraseIf(const Erases& erases) {
    root_ = Filtered(std::move(root_), erases);
  }

  // Erases the interval, which must exist. The bounds may point into its value.
  void Erase(absl::string_view start, absl::string_view end) { EraseBelow(&root_, {start, end}); }

 private:
  using Bounds = std::pair<absl::string_view, absl::string_view>;
  struct Node;
  using Tree = std::unique_ptr<Node>;
  struct Node {
    Bounds bounds() const { return {start, end}; }

    std::string start;
    std::string end;
    absl::string_view highest_end;
    uint64_t priority = 0;
    Tree left;
    Tree right;
    Value value{};
  };

  static Tree Mended(Tree tree) {
    tree->highest_end = tree->end;
    for (const Node* child : {tree->left.get(), tree->right.get()}) {
      if (child != nullptr && EndsBefore(tree->highest_end, child->highest_end)) {
        tree->highest_end = child->highest_end;
      }
    }
    return tree;
  }

  static std::pair<Tree, Tree> Split(Tree tree, const Bounds& at) {
    if (tree == nullptr) return {};
    if (tree->bounds() < at) {
      auto [before, after] = Split(std::move(tree->right), at);
      tree->right = std::move(before);
      return {Mended(std::move(tree)), std::move(after)};
    }
    auto [before, after] = Split(std::move(tree->left), at);
    tree->left = std::move(after);
    return {std::move(before), Mended(std::move(tree))};
  }

  static Tree Join(Tree before, Tree after) {
    if (before == nullptr) return after;
    if (after == nullptr) return before;
    if (before->priority > after->priority) {
      before->right = Join(std::move(before->right), std::move(after));
      return Mended(std::move(before));
    }
    after->left = Join(std::move(before), std::move(after->left));
    return Mended(std::move(after));
  }

  static void EraseBelow(Tree* tree, const Bounds& bounds) {
    Node& node = **tree;
    if (bounds == node.bounds()) {
      *tree = Join(std::move(node.left), std::move(node.right));
      return;
    }
    EraseBelow(bounds < node.bounds() ? &node.left : &node.right, bounds);
    *tree = Mended(std::move(*tree));
  }

  template <typename Visit>
  static void VisitAt(Node* node, absl::string_view key, const Visit& visit) {
    for (; node != nullptr && IsBeforeEnd(key, node->highest_end); node = node->right.get()) {
      VisitAt(node->left.get(), key, visit);
      if (key < node->start) return;
      if (IsBeforeEnd(key, node->end)) visit(node->value);
    }
  }

  template <typename Erases>
  static Tree Filtered(Tree tree, const Erases& erases) {
    if (tree == nullptr) return nullptr;
    tree->left = Filtered(std::move(tree->left), erases);
    tree->right = Filtered(std::move(tree->right), erases);
    if (erases(tree->end, tree->value)) return Join(std::move(tree->left), std::move(tree->right));
    return Mended(std::move(tree));
  }

  Tree root_;
  uint64_t last_priority_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CHANGES_INTERVAL_MAP_H_
